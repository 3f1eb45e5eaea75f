//! What an advance of the manual clock needs of the schedules.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use tokio::time::sleep;

use super::propose::Attempt;
use super::state::State;
use super::timer::PAUSE_MIN;
use crate::Queues;
use crate::schedules::status::scheduled_queues;

/// A schedule with more ticks in one advance takes it as an outage, so a jump of a year is no long loop.
const TICKS_MAX: usize = 100;
/// Stops of one advance, for all schedules.
const STOPS_MAX: usize = 1_000;

/// The ticks that one jump to `end_ms` could miss.
pub fn stops(queues: Queues<'_>, now_ms: u64, end_ms: u64) -> BTreeSet<u64> {
    let mut stops = BTreeSet::new();
    for state in scheduled_queues(&queues.caller.directory).iter().flat_map(|queue| State::all_of(queue)) {
        let (Ok(cron), false) = (state.cron(), state.schedule.suspend) else { continue };
        let deadline_ms = u64::from(state.window_seconds()) * 1_000;
        let ticks = || cron.ticks_after(now_ms).take_while(|tick_ms| *tick_ms <= end_ms);
        if ticks().nth(TICKS_MAX).is_none() {
            stops.extend(ticks().filter(|tick_ms| tick_ms + deadline_ms < end_ms));
        }
    }
    stops.into_iter().take(STOPS_MAX).collect()
}

/// Returns when all ticks up to the present time are stored, refused or missed.
pub async fn send_due_ticks(queues: Queues<'_>) {
    let ids = Vec::from_iter(scheduled_queues(&queues.caller.directory).iter().map(|queue| queue.id));
    let all = ids.into_iter().map(|id| async move {
        loop {
            match queues.core.propose_ticks(&queues.caller.directory, id).await {
                Ok(Attempt::Moved) => {}
                Ok(Attempt::WaitsFor(_)) => return,
                Err(_) => sleep(PAUSE_MIN).await,
            }
        }
    });
    join_all(all).await;
}
