//! Dispatchers: the tasks that deliver what waits in outboxes and FIFO topics.
//!
//! Every broker runs one for each hidden queue, and they compete like any consumers. So nothing is assigned, and nothing fails over.
//! Only replays, which take no lease, are left to the leader of the catalogue.

mod fifo;
mod forward;
mod replay;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cmq_engine::attributes::QueueId;
use futures_util::FutureExt;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::{CopySender, FifoTopic, Job, Outbox, Progress, PushSettings, TopicCore};

/// Pause after the dispatchers were reconciled, in which further changes gather.
const RECONCILE_PAUSE: Duration = Duration::from_millis(100);
/// The first pause before a queue is tried again; each further one is twice as long.
const PAUSE_MIN: Duration = Duration::from_millis(100);
/// The longest pause, well within a lease.
const PAUSE_MAX: Duration = Duration::from_secs(4);
/// Pause between two measurements of the backlogs, and between two clean-ups.
const MEASURE_EVERY: Duration = Duration::from_secs(1);
/// Pause between two reports to the catalogue.
const REPORT_EVERY: Duration = Duration::from_secs(1);
/// Pause between two searches for pending subscriptions that have expired, and for queues whose dead copies have gone.
const SWEEP_EVERY: Duration = Duration::from_secs(60);
/// How long dispatchers have to finish or hand back their messages when the broker stops.
const STOP_WITHIN: Duration = Duration::from_secs(2);

/// Runs the dispatchers until `stop`. `push` makes the dispatcher of an HTTP subscription, which must end when its
/// outbox is closed.
pub async fn run<F: Future<Output = ()> + Send + 'static>(
    core: &Arc<TopicCore>,
    push: impl Fn(Outbox, PushSettings) -> F,
    stop: impl Future<Output = ()>,
) {
    let sender = core.copy_sender();
    let mut supervisor =
        Supervisor { sender: sender.clone(), running: BTreeMap::new(), tasks: JoinSet::new() };
    tokio::select! {
        biased;
        () = supervisor.supervise(push) => {}
        () = replay::supervise(&sender) => {}
        () = measure(core) => {}
        () = clean_up(&sender) => {}
        () = report(core) => {}
        () = sweep(core) => {}
        () = stop => {}
    }
    _ = timeout(STOP_WITHIN, supervisor.stop()).await;
    _ = timeout(REPORT_EVERY, core.report_health()).await;
}

/// Keeps one dispatcher running for each job.
struct Supervisor {
    sender: CopySender,
    /// Dropping the channel tells the dispatcher to end.
    running: BTreeMap<QueueId, (Job, watch::Sender<()>)>,
    tasks: JoinSet<()>,
}

impl Supervisor {
    async fn supervise<F: Future<Output = ()> + Send + 'static>(
        &mut self,
        push: impl Fn(Outbox, PushSettings) -> F,
    ) {
        let mut changes = self.sender.core.index.changes();
        loop {
            self.reconcile(&push);
            sleep(RECONCILE_PAUSE).await;
            if changes.changed().await.is_err() {
                return;
            }
        }
    }

    fn reconcile<F: Future<Output = ()> + Send + 'static>(
        &mut self,
        push: impl Fn(Outbox, PushSettings) -> F,
    ) {
        let mut jobs = self.sender.core.jobs();
        self.running.retain(|queue, (job, _)| jobs.get(queue) == Some(job));
        jobs.retain(|queue, _| !self.running.contains_key(queue));
        for (queue, job) in jobs {
            let (sender, (keep_open, open)) = (self.sender.clone(), watch::channel(()));
            match &job {
                Job::FanOut => {
                    let topic = FifoTopic::new(sender, queue, open);
                    self.spawn(topic.progress(), fifo::run(topic));
                }
                Job::Forward => {
                    let outbox = Outbox::new(sender, queue, job.clone(), open);
                    self.spawn(outbox.progress(), forward::run(outbox));
                }
                Job::Push(settings) => {
                    let outbox = Outbox::new(sender, queue, job.clone(), open);
                    self.spawn(outbox.progress(), push(outbox, PushSettings::clone(settings)));
                }
            }
            self.running.insert(queue, (job, keep_open));
        }
        while self.tasks.try_join_next().is_some() {}
        if let (_, true) = self.sender.core.cluster.clock() {
            let jobs = self.running.iter().map(|(queue, (job, _))| (*queue, job.clone()));
            self.sender.core.dispatchers.set_jobs(Some(jobs.collect()));
        }
    }

    fn spawn(
        &mut self,
        progress: Option<Arc<Progress>>,
        dispatcher: impl Future<Output = ()> + Send + 'static,
    ) {
        let running = progress.map(|progress| self.sender.core.dispatchers.enter(progress));
        self.tasks.spawn(dispatcher.map(move |()| drop(running)));
    }

    async fn stop(mut self) {
        self.sender.core.dispatchers.set_jobs(None);
        self.running.clear();
        drain_to(&mut self.tasks, 0).await;
    }
}

async fn measure(core: &TopicCore) {
    let mut holds = BTreeSet::new();
    loop {
        // After a failure the last measurement stays in force.
        _ = core.cluster.room.measure(&core.cluster.replica).await;
        _ = core.measure_backlogs().await;
        holds = core.log_new_holds(&holds);
        sleep(MEASURE_EVERY).await;
    }
}

async fn clean_up(sender: &CopySender) {
    loop {
        sleep(MEASURE_EVERY).await;
        clean_up_once(sender).await;
    }
}

/// Only the leader of the catalogue cleans up, because two brokers would dead-letter the same copies.
async fn clean_up_once(sender: &CopySender) {
    let core = &sender.core;
    if !core.index.is_empty() && core.cluster.replica.leads_catalogue().await == Ok(true) {
        let _alone = core.cleaning.lock().await;
        _ = core.drop_excess_history().await;
        core.note_admissions().await;
        _ = core.trim_archives().await;
        sender.dead_letter_overflows().await;
        _ = core.finish_removals().await;
    }
}

/// Does at once what [`run`] does periodically, for a manual clock that has moved.
pub async fn catch_up(core: &Arc<TopicCore>) {
    _ = core.measure_backlogs().await;
    clean_up_once(&core.copy_sender()).await;
    _ = core.expire_pending_subscriptions().await;
    _ = core.end_dead_copies().await;
}

async fn report(core: &TopicCore) {
    loop {
        sleep(REPORT_EVERY).await;
        core.report_health().await;
    }
}

async fn sweep(core: &TopicCore) {
    loop {
        sleep(SWEEP_EVERY).await;
        // What fails is left for the next sweep.
        _ = core.expire_pending_subscriptions().await;
        _ = core.end_dead_copies().await;
    }
}

/// Waits until at most `left` of the tasks run, and frees those that have ended.
async fn drain_to(tasks: &mut JoinSet<()>, left: usize) {
    while tasks.try_join_next().is_some() {}
    while tasks.len() > left {
        tasks.join_next().await;
    }
}
