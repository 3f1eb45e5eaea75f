//! Queue subscribers and their troubles.

use std::sync::Arc;
use std::time::Duration;

use cmq_base::testing::share;
use cmq_engine::command::StaleHandle;
use tokio::time::sleep;

use crate::cluster::{Cluster, SECOND};
use crate::history::{Event, Message, Phase, SMALL_BYTES};
use crate::plan::{Kind, Subscriber};
use crate::queue::{AMPLE, Queue};

/// The consumer and owner of one queue.
pub(crate) struct Consumer {
    cluster: Arc<Cluster>,
    subscriber: Subscriber,
    depth: usize,
    queue: Queue,
}

impl Consumer {
    pub(crate) fn new(cluster: &Arc<Cluster>, subscriber: Subscriber, depth: usize) -> Self {
        Self {
            cluster: cluster.clone(),
            subscriber,
            depth,
            queue: Queue::new(cluster, subscriber.queue(depth)),
        }
    }

    pub(crate) async fn run(self) {
        let has_troubles = !self.subscriber.is_healthy && self.subscriber.kind == Kind::Queue;
        while has_troubles && self.cluster.history.phase() < Phase::Drain {
            self.trouble().await;
            self.queue.limit(AMPLE, AMPLE).await;
            self.note("is well");
            for _ in 0..self.cluster.rng().u8(..6) {
                self.consume(16, SECOND).await;
            }
        }
        loop {
            self.consume(16, 20 * SECOND).await;
        }
    }

    async fn trouble(&self) {
        match self.cluster.rng().u8(..6) {
            0 => {
                self.queue.limit(4, AMPLE).await;
                self.endure("is full", None).await;
            }
            1 => {
                self.queue.limit(20, AMPLE).await;
                self.endure("is slow", Some(1)).await;
            }
            2 => {
                self.empty().await;
                self.queue.purge().await;
                self.note("is purged");
            }
            3 => {
                self.queue.limit(AMPLE, SMALL_BYTES).await;
                self.endure("takes only small messages", Some(16)).await;
            }
            _ => {
                self.empty().await;
                self.queue.delete().await;
                self.endure("is deleted", None).await;
                self.queue.create(AMPLE).await;
                self.cluster.history.add(Event::Recreated(self.subscriber.name));
            }
        }
    }

    /// Consumes so many messages a round, until the trouble is over.
    async fn endure(&self, what: &'static str, messages: Option<usize>) {
        self.note(what);
        while self.cluster.history.trouble_lasts(&mut self.cluster.rng()) {
            if let Some(messages) = messages {
                self.consume(messages, Duration::ZERO).await;
            }
            sleep(SECOND).await;
        }
    }

    /// Lets nothing in, and consumes the rest. A purge or a deletion then takes no message, so the checker need excuse no loss.
    async fn empty(&self) {
        self.queue.limit(0, AMPLE).await;
        while self.queue.messages().await > 0 {
            self.consume(16, SECOND).await;
        }
    }

    async fn consume(&self, max: usize, wait: Duration) {
        let (by, depth, queue) = (self.subscriber.name, self.depth, self.subscriber.queue(self.depth));
        let service = self.cluster.service().await;
        let Ok(batch) = service.queues().receive(&queue, max, Some(wait), None, &mut share()).await else {
            return sleep(SECOND / 2).await;
        };
        let mut handles = Vec::new();
        for received in &batch {
            let message = Message::parse(&received.body);
            self.cluster.history.add(Event::Received { by, depth, message, id: received.id });
            // In a chain, the number of a message says how deep it must sink.
            if message.number % self.subscriber.queues() <= depth {
                self.cluster.history.add(Event::Accepted(by, message));
                handles.push(received.receipt_handle.as_str());
            }
        }
        // After a failure the messages come again, under the same ids.
        _ = service.queues().delete(&queue, &handles, StaleHandle::Refuse).await;
    }

    fn note(&self, what: &'static str) {
        self.cluster.history.note(self.subscriber.name, what);
    }
}

/// Lets the dead-letter queue of a subscription be missing, then soon full, and then well. Nobody consumes it.
pub(crate) async fn provide_dead_letter_queue(cluster: Arc<Cluster>, subscriber: Subscriber) {
    let Some(name) = subscriber.dead_letter_queue() else { return };
    let (queue, mut rng) = (Queue::new(&cluster, name), cluster.rng());
    let mut endure = async || {
        while cluster.history.trouble_lasts(&mut rng) {
            sleep(3 * SECOND).await;
        }
    };
    endure().await;
    queue.create(4).await;
    cluster.history.note(subscriber.name, "has a small dead-letter queue");
    endure().await;
    queue.limit(AMPLE, AMPLE).await;
    cluster.history.note(subscriber.name, "has a large dead-letter queue");
}
