//! Jobs that go round for ever. Each worker has its result acknowledged, and only then ends its input.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use cmq_base::testing::share;
use cmq_cluster::types::{Outgoing, ReceivedMessage};
use cmq_engine::command::StaleHandle;
use cmq_service::Service;
use cmq_service::testing::topics;
use cmq_topics::Publication;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, SECOND};
use crate::queue::{AMPLE, Queue};

const JOBS: usize = 12;
const WORKERS_PER_QUEUE: usize = 3;
/// Step N of a job is in queue N modulo their number.
const QUEUES: [&str; 3] = ["first", "second", "third.fifo"];
/// The workers of this queue end their input by a completing send, to [`NOTES`].
const COMPLETED: &str = QUEUES[0];
const NOTES: &str = "notes";
/// This queue is fed through [`TOPIC`], so that the broker's own transfers are a part of the ring.
const SUBSCRIBED: &str = QUEUES[2];
const TOPIC: &str = "results.fifo";
/// Longer than any delete waits.
const LEASE: Duration = Duration::from_secs(4);

/// For each job, the newest step whose send is acknowledged.
pub(super) type Steps = [usize; JOBS];

pub(super) struct Ring {
    cluster: Arc<Cluster>,
    acknowledged: RefCell<Steps>,
    longest_delete: Cell<Duration>,
}

impl Ring {
    /// Creates the queues, with each job at step 0.
    pub(super) async fn create(cluster: &Arc<Cluster>) -> Rc<Self> {
        for name in QUEUES.into_iter().chain([NOTES]) {
            Queue::new(cluster, name.into()).create(AMPLE).await;
        }
        let service = cluster.service().await;
        topics::topic(&service, TOPIC).await;
        topics::subscribe(&service, TOPIC, SUBSCRIBED, |_| ()).await;
        for job in 0..JOBS {
            cluster.retry(async |service| send(&service, job, 0).await.ok_or("it is not acknowledged")).await;
        }
        Rc::new(Self {
            cluster: cluster.clone(),
            acknowledged: RefCell::default(),
            longest_delete: Cell::default(),
        })
    }

    /// They end when the result is dropped.
    pub(super) fn start_workers(self: &Rc<Self>) -> JoinSet<()> {
        let mut workers = JoinSet::new();
        for queue in QUEUES.repeat(WORKERS_PER_QUEUE) {
            workers.spawn_local(self.clone().work(queue));
        }
        workers
    }

    pub(super) fn acknowledged(&self) -> Steps {
        *self.acknowledged.borrow()
    }

    pub(super) fn longest_delete(&self) -> Duration {
        self.longest_delete.get()
    }

    async fn work(self: Rc<Self>, queue: &'static str) {
        loop {
            let service = self.cluster.service().await;
            match service.queues().receive(queue, 1, Some(SECOND), Some(LEASE), &mut share()).await {
                Ok(inputs) => {
                    for input in &inputs {
                        self.process(queue, input).await;
                    }
                }
                Err(_) => sleep(SECOND / 2).await,
            }
        }
    }

    /// After a failure, the input comes again.
    async fn process(&self, queue: &str, input: &ReceivedMessage) {
        let (job, step) = parse(input);
        // Duplicates must not go round too: they would hide a loss.
        if self.acknowledged()[job] <= step {
            let Some(()) = send(&self.cluster.service().await, job, step + 1).await else { return };
            let newest = &mut self.acknowledged.borrow_mut()[job];
            *newest = (*newest).max(step + 1);
        }
        let (service, began) = (self.cluster.service().await, Instant::now());
        if queue == COMPLETED {
            _ = service
                .queues()
                .complete_and_send(NOTES, &input.receipt_handle, Outgoing::text("done"))
                .await;
        } else {
            _ = service.queues().delete(queue, &[&input.receipt_handle], StaleHandle::Accept).await;
        }
        self.longest_delete.set(self.longest_delete().max(began.elapsed()));
    }
}

/// None: it is not acknowledged.
async fn send(service: &Service, job: usize, step: usize) -> Option<()> {
    let (queue, body) = (QUEUES[step % QUEUES.len()], format!("{job} {step}"));
    if queue != SUBSCRIBED {
        return service.queues().send(queue, vec![Outgoing::text(body)]).await.ok().map(drop);
    }
    let publication =
        Publication { body: body.into(), group: Some(job.to_string().into()), ..Publication::default() };
    service
        .topics()
        .publisher(TOPIC)
        .await
        .ok()?
        .publish(vec![publication])
        .await
        .ok()?
        .remove(0)
        .ok()
        .map(drop)
}

fn parse(message: &ReceivedMessage) -> (usize, usize) {
    let (job, step) = str::from_utf8(&message.body).unwrap().split_once(' ').unwrap();
    (job.parse().unwrap(), step.parse().unwrap())
}

/// Deletes all messages of the ring that are ready, and returns their jobs and steps.
pub(super) async fn take_ready(service: &Service) -> Vec<(usize, usize)> {
    let mut found = Vec::new();
    for queue in QUEUES {
        while let Ok(messages) =
            service.queues().receive(queue, 16, Some(Duration::ZERO), None, &mut share()).await
            && !messages.is_empty()
        {
            let handles = Vec::from_iter(messages.iter().map(|message| message.receipt_handle.as_str()));
            service.queues().delete(queue, &handles, StaleHandle::Accept).await.unwrap();
            found.extend(messages.iter().map(parse));
        }
    }
    found
}
