//! Whether the dispatchers have done all that they can do at the present time. Only a manual clock asks, so nothing is kept without one.
//!
//! A dispatcher is idle when it holds no lease, and either waits in a receive on a queue that has no message for it, or pauses.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use cmq_engine::attributes::QueueId;
use cmq_replication::runtime::QueryError;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::{Job, TopicCore};

/// Pause between two looks at dispatchers that are busy.
const LOOK_PAUSE: Duration = Duration::from_millis(1);

/// The dispatchers of one broker.
#[derive(Debug, Default)]
pub struct Dispatchers {
    /// Counts the steps of the clock. Each one ends all pauses.
    steps: watch::Sender<u64>,
    /// The jobs for which dispatchers were started. None: no supervisor runs.
    jobs: Mutex<Option<BTreeMap<QueueId, Job>>>,
    running: Mutex<Vec<Weak<Running>>>,
}

/// Keeps a dispatcher among the [`Dispatchers`] while its task runs.
#[derive(Debug)]
pub(crate) struct Running(Arc<Progress>);

/// What one dispatcher is doing.
#[derive(Debug)]
pub(crate) struct Progress {
    queue: QueueId,
    steps: watch::Receiver<u64>,
    /// What the clock showed at the start.
    started_ms: u64,
    state: Mutex<State>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct State {
    /// Two equal states have the same count only if nothing happened between them.
    changes: u64,
    leases: usize,
    pause: Option<Pause>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Pause {
    /// The step of the clock in which it began.
    step: u64,
    /// Its end by [`Progress::now`], if the clock has to stop there.
    until: Option<Instant>,
}

/// Undoes a change of the state when it is dropped.
#[derive(Debug)]
pub(crate) struct StateGuard(Arc<Progress>, fn(&mut State));

impl Drop for StateGuard {
    fn drop(&mut self) {
        self.0.change(self.1);
    }
}

impl Progress {
    /// None: the clock is not manual.
    pub(crate) fn new(core: &TopicCore, queue: QueueId) -> Option<Arc<Self>> {
        let (started_ms, is_manual) = core.cluster.clock();
        let steps = || core.dispatchers.steps.subscribe();
        is_manual.then(|| Arc::new(Self { queue, steps: steps(), started_ms, state: Mutex::default() }))
    }

    /// Real time, plus all advances of the clock.
    pub(crate) fn now(&self, core: &TopicCore) -> Instant {
        Instant::now() + Duration::from_millis(core.cluster.clock().0 - self.started_ms)
    }

    pub(crate) fn hold_lease(self: &Arc<Self>) -> StateGuard {
        self.change(|state| state.leases += 1);
        StateGuard(self.clone(), |state| state.leases -= 1)
    }

    /// Counts as a pause until the next step of the clock ends it. If that step has brought `until` already, it ends at once.
    pub(crate) async fn pause(self: &Arc<Self>, core: &TopicCore, until: Option<Instant>) {
        let mut steps = self.steps.clone();
        let step = *steps.borrow_and_update();
        if until.is_none_or(|until| self.now(core) < until) {
            self.change(|state| state.pause = Some(Pause { step, until }));
            let _held = StateGuard(self.clone(), |state| state.pause = None);
            _ = steps.changed().await;
        }
    }

    fn change(&self, change: impl FnOnce(&mut State)) {
        let mut state = self.state.lock();
        change(&mut state);
        state.changes += 1;
    }
}

impl Dispatchers {
    /// Has a dispatcher waited for until the result is dropped.
    pub(crate) fn enter(&self, progress: Arc<Progress>) -> Arc<Running> {
        let (entry, mut running) = (Arc::new(Running(progress)), self.running.lock());
        running.retain(|entry| entry.strong_count() > 0);
        running.push(Arc::downgrade(&entry));
        entry
    }

    /// Says which jobs have a dispatcher. None: the supervisor has ended.
    pub(crate) fn set_jobs(&self, jobs: Option<BTreeMap<QueueId, Job>>) {
        *self.jobs.lock() = jobs;
    }

    pub fn are_supervised(&self) -> bool {
        self.jobs.lock().is_some()
    }
}

impl TopicCore {
    /// Ends all pauses, and waits until all dispatchers are idle. Returns what is left of the shortest pause that holds back a push.
    pub async fn let_dispatchers_catch_up(&self) -> Result<Option<Duration>, QueryError> {
        self.dispatchers.steps.send_modify(|step| *step += 1);
        loop {
            if let Some(before) = self.dispatchers_without_work() {
                let (queues, now_ms) =
                    (Vec::from_iter(before.iter().map(|(it, _)| it.queue)), self.cluster.clock().0);
                let seen = self.cluster.replica.receivable(&queues, now_ms);
                let all = Vec::from_iter(before.iter().zip(seen.await?));
                // A lease that came and went during the query may have left a message behind.
                let is_idle = all.iter().all(|((progress, state), (is_receiving, has_message))| {
                    *progress.state.lock() == *state
                        && (state.pause.is_some() || *is_receiving && !has_message)
                });
                if is_idle {
                    let pauses = all.iter().filter_map(|((progress, state), (_, has_message))| {
                        let until = state.pause?.until.filter(|_| *has_message)?;
                        Some(until.saturating_duration_since(progress.now(self)))
                    });
                    return Ok(pauses.min());
                }
            }
            sleep(LOOK_PAUSE).await;
        }
    }

    /// All dispatchers with their states. None: one is still to be started, holds a lease, or has not noticed the last step.
    fn dispatchers_without_work(&self) -> Option<Vec<(Arc<Progress>, State)>> {
        let Dispatchers { steps, jobs, running } = &self.dispatchers;
        let (step, wanted) = (*steps.borrow(), self.jobs());
        if jobs.lock().as_ref().is_some_and(|jobs| *jobs != wanted) {
            return None;
        }
        let without_work = |entry: Arc<Running>| {
            let state = *entry.0.state.lock();
            (state.leases == 0 && state.pause.is_none_or(|pause| pause.step == step))
                .then(|| (entry.0.clone(), state))
        };
        running.lock().iter().filter_map(Weak::upgrade).map(without_work).collect()
    }
}
