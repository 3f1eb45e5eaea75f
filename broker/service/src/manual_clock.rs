//! Advances the clock for tests, with the effects that so much real time would have.
//!
//! What becomes due can start another timer, as a failed push does. So the clock does not jump: it stops at each timer, and goes on when
//! shards, schedules and dispatchers have nothing left to do there.

use std::time::Duration;

use cmq_queues::schedules;
use cmq_replication::runtime::{ADVANCE_WITHIN, AdvanceError};
use cmq_topics::{DELIVER_WITHIN, dispatch};
use tokio::time::timeout;

use crate::Service;
use crate::layers::Cores;

/// Timers at which one advance of the manual clock stops, beside the ticks of schedules.
///
/// Beyond it: the broker logs a warning, and the clock jumps over the remaining timers.
const TIMER_STOPS_MAX: usize = 2_000;

/// Why the clock stops. No ticks are sent at a timer, so that the ticks of a frequent schedule do not depend on other queues.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stop {
    Tick,
    Timer,
}

impl Service {
    /// Turns the clock of queues forward, and answers what it shows when everything that became due is done.
    ///
    /// # Errors
    /// When this clock cannot be turned, or too much became due.
    pub async fn advance_clock(&self, by: Duration) -> Result<u64, AdvanceError> {
        advance(self, by.as_millis() as u64).await
    }
}

async fn advance(service: &Service, by_ms: u64) -> Result<u64, AdvanceError> {
    let core = &service.cores.cluster;
    let (_, true) = core.clock() else { return Err(AdvanceError::NotManual) };
    let _alone = core.advancing.write().await;
    // What becomes due must meet the attributes that were set before the call.
    _ = core.catch_up().await;
    let now_ms = core.clock().0;
    let end_ms = now_ms.saturating_add(by_ms);
    if let Err(error) = walk(service, now_ms, end_ms).await {
        // The caller counts on the new time, and can wait for the rest with an advance of zero. Only ticks would be missed for good.
        for stop_ms in schedules::stops(service.queues(), core.clock().0, end_ms).into_iter().chain([end_ms])
        {
            _ = core.node.advance(stop_ms.saturating_sub(core.clock().0)).await;
            _ = timeout(ADVANCE_WITHIN, schedules::send_due_ticks(service.queues())).await;
        }
        return Err(error);
    }
    Ok(end_ms)
}

async fn walk(service: &Service, mut now_ms: u64, end_ms: u64) -> Result<(), AdvanceError> {
    let (mut ticks, mut timer_stops) = (schedules::stops(service.queues(), now_ms, end_ms), 0);
    // A push that is under way must end first, or it would lose its lease and be repeated.
    let mut timer_ms = step(service, 0, Stop::Tick).await?;
    while now_ms < end_ms {
        let mut stop_ms = ticks.first().copied().unwrap_or(end_ms);
        if let Some(timer_ms) = timer_ms.filter(|timer_ms| *timer_ms < stop_ms) {
            match timer_stops {
                ..TIMER_STOPS_MAX => stop_ms = timer_ms.max(now_ms + 1),
                TIMER_STOPS_MAX => tracing::warn!(
                    "the clock has stopped at {TIMER_STOPS_MAX} timers, and jumps over the others: advance it in shorter spans"
                ),
                _ => {}
            }
            timer_stops += 1;
        }
        let stop = if ticks.remove(&stop_ms) || stop_ms == end_ms { Stop::Tick } else { Stop::Timer };
        timer_ms = step(service, stop_ms - now_ms, stop).await?;
        now_ms = stop_ms;
    }
    service.cores.topics.report_health().await;
    Ok(())
}

/// Moves the clock, does what is due then, and returns the time of the next timer.
async fn step(service: &Service, by_ms: u64, stop: Stop) -> Result<Option<u64>, AdvanceError> {
    let (cores, core) = (&*service.cores, &service.cores.cluster);
    let now_ms = core.node.advance(by_ms).await?;
    let work = async {
        if stop == Stop::Tick {
            schedules::send_due_ticks(service.queues()).await;
        }
        let pause = cores.topics.let_dispatchers_catch_up().await?;
        if cores.topics.dispatchers.are_supervised() {
            dispatch::catch_up(&cores.topics).await;
            _ = cores.triage.trash.sweep(&cores.triage).await;
        }
        next_timer_ms(cores, now_ms, pause).await
    };
    timeout(ADVANCE_WITHIN, work).await.map_err(|_| AdvanceError::StillDue)?
}

async fn next_timer_ms(
    cores: &Cores,
    now_ms: u64,
    pause: Option<Duration>,
) -> Result<Option<u64>, AdvanceError> {
    let outboxes = Vec::from_iter(cores.topics.index.subscriptions().iter().map(|it| it.id));
    let has_backlog = cores.cluster.replica.counts(&outboxes).await?.iter().any(|counts| counts.active > 0);
    let due_ms = cores.cluster.replica.next_due_ms().await?;
    // No timer marks the age at which a backlog moves to its dead-letter queue, and that must happen before it expires.
    let spans = pause.into_iter().chain(has_backlog.then_some(DELIVER_WITHIN));
    Ok(spans.map(|span| now_ms + span.as_micros().div_ceil(1_000) as u64).chain(due_ms).min())
}
