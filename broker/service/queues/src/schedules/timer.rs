//! When ticks are proposed: each queue with schedules has a task, and one timer tells them all the minute.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cmq_engine::attributes::QueueId;
use cmq_engine::tick::MINUTE_MS;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{sleep, timeout};

use super::propose::Attempt;
use crate::QueueCore;
use crate::schedules::status::scheduled_queues;

/// How often the timer reads the clock, which may jump.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// Pause in which changes of the catalogue gather.
const RECONCILE_PAUSE: Duration = Duration::from_millis(100);
/// The first pause before a tick is proposed again; each further one is twice as long.
pub(super) const PAUSE_MIN: Duration = Duration::from_millis(100);
/// The longest pause, well within the shortest deadline.
const PAUSE_MAX: Duration = Duration::from_secs(4);

/// Sends ticks until it is dropped.
pub async fn run(core: &Arc<QueueCore>) {
    let mut changes = core.cluster.directory.schedule_changes();
    let (minute, mut tasks) = (watch::Sender::new(0), JoinSet::new());
    let mut running: BTreeMap<QueueId, (u64, AbortHandle)> = BTreeMap::new();
    loop {
        let revisions = BTreeMap::from_iter(
            scheduled_queues(&core.cluster.directory).iter().map(|it| (it.id, it.revision)),
        );
        for (id, (_, task)) in running.extract_if(.., |id, (revision, _)| revisions.get(id) != Some(revision))
        {
            task.abort();
            core.schedules.problems().remove(&id);
        }
        for (id, revision) in revisions {
            running.entry(id).or_insert_with(|| {
                (revision, tasks.spawn(run_schedules_of(core.clone(), id, minute.subscribe())))
            });
        }
        while tasks.try_join_next().is_some() {}
        loop {
            let pause = if running.is_empty() { Duration::MAX } else { announce(core, &minute).await };
            if timeout(pause, changes.changed()).await.is_ok() {
                break;
            }
        }
        sleep(RECONCILE_PAUSE).await;
    }
}

/// Publishes the start of the current minute, and returns when to look again.
async fn announce(core: &QueueCore, minute: &watch::Sender<u64>) -> Duration {
    let now_ms = core.time_of_day_ms().await;
    let start_ms = now_ms - now_ms % MINUTE_MS;
    minute.send_if_modified(|shown_ms| std::mem::replace(shown_ms, start_ms) != start_ms);
    // A manual clock may stand just before a minute.
    Duration::from_millis(start_ms + MINUTE_MS - now_ms).clamp(PAUSE_MIN, LOOK_EVERY)
}

async fn run_schedules_of(core: Arc<QueueCore>, queue: QueueId, mut minute: watch::Receiver<u64>) {
    let mut pause = PAUSE_MIN;
    loop {
        let attempt = {
            let _no_advance = core.cluster.advancing.read().await;
            core.propose_ticks(&core.cluster.directory, queue).await
        };
        match attempt {
            Ok(Attempt::Moved) => pause = PAUSE_MIN,
            Ok(Attempt::WaitsFor(tick_ms)) if tick_ms > *minute.borrow() => {
                pause = PAUSE_MIN;
                if minute.wait_for(|minute_ms| *minute_ms >= tick_ms).await.is_err() {
                    return;
                }
            }
            Ok(Attempt::WaitsFor(_)) | Err(_) => {
                sleep(pause).await;
                pause = PAUSE_MAX.min(2 * pause);
            }
        }
    }
}
