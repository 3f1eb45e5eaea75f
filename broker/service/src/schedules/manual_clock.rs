//! Advances the clock for tests, with a stop at each tick that one jump would miss.

use std::collections::BTreeSet;

use cmq_replication::runtime::{ADVANCE_WITHIN, AdvanceError};
use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::propose::Attempt;
use super::state::State;
use super::timer::PAUSE_MIN;
use crate::Service;

/// A schedule with more ticks in one advance takes it as an outage, so a jump of a year is no long loop.
const TICKS_MAX: usize = 100;
/// Stops of one advance, for all schedules.
const STOPS_MAX: usize = 1_000;

/// Returns the new time when all that became due is done.
pub(crate) async fn advance(service: &Service, by_ms: u64) -> Result<u64, AdvanceError> {
    let (mut now_ms, true) = service.clock() else { return Err(AdvanceError::NotManual) };
    let end_ms = now_ms.saturating_add(by_ms);
    for stop_ms in stops(service, now_ms, end_ms).into_iter().take(STOPS_MAX) {
        // A step that fails has still moved the clock, which must reach its end.
        _ = step(service, stop_ms - now_ms).await;
        now_ms = stop_ms;
    }
    step(service, end_ms - now_ms).await
}

fn stops(service: &Service, now_ms: u64, end_ms: u64) -> BTreeSet<u64> {
    let mut stops = BTreeSet::new();
    for state in service.directory.scheduled_queues().iter().flat_map(|queue| State::all_of(queue)) {
        let (Ok(cron), false) = (state.cron(), state.schedule.suspend) else { continue };
        let deadline_ms = u64::from(state.schedule.starting_deadline_seconds) * 1_000;
        let ticks = || cron.ticks_after(now_ms).take_while(|tick_ms| *tick_ms <= end_ms);
        if ticks().nth(TICKS_MAX).is_none() {
            stops.extend(ticks().filter(|tick_ms| tick_ms + deadline_ms < end_ms));
        }
    }
    stops
}

async fn step(service: &Service, by_ms: u64) -> Result<u64, AdvanceError> {
    let now_ms = service.core.node.advance(by_ms).await?;
    let queues = Vec::from_iter(service.directory.scheduled_queues().iter().map(|queue| queue.id));
    let all = queues.into_iter().map(|id| async move {
        loop {
            match service.core.propose_ticks(&service.directory, id).await {
                Ok(Attempt::Moved) => {}
                Ok(Attempt::WaitsFor(_)) => return,
                Err(_) => sleep(PAUSE_MIN).await,
            }
        }
    });
    timeout(ADVANCE_WITHIN, join_all(all)).await.map_err(|_| AdvanceError::StillDue)?;
    Ok(now_ms)
}
