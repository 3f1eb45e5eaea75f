//! What the workers of one command share, and how they stop.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::join_all;
use tokio::sync::watch;

use super::breaker::Breaker;
use super::handler::Handler;
use super::metrics::Metrics;
use super::queue::Queue;
use super::worker::Worker;

pub(super) struct Pool<'a> {
    pub(super) queue: &'a Queue,
    pub(super) metrics: &'a Metrics,
    pub(super) batch_size: u16,
    pub(super) timeout: Duration,
    pub(super) breaker: Breaker,
    is_stopping: watch::Sender<bool>,
}

impl<'a> Pool<'a> {
    pub(super) fn new(queue: &'a Queue, metrics: &'a Metrics, batch_size: u16, timeout: Duration) -> Self {
        Self {
            queue,
            metrics,
            batch_size,
            timeout,
            breaker: Breaker::default(),
            is_stopping: watch::Sender::new(false),
        }
    }

    /// Runs a worker for each handler until the pool stops. The error of one worker stops the others too.
    pub(super) async fn run(&self, handlers: impl Iterator<Item: Handler>) -> Result<()> {
        join_all(handlers.map(|handler| Worker::new(self, handler).run())).await.into_iter().collect()
    }

    /// Lets each worker finish its poll and its batch.
    pub(super) fn stop(&self) {
        self.is_stopping.send_replace(true);
        self.queue.shorten_retries();
    }

    /// Cancels `wait` if the pool stops first.
    pub(super) async fn unless_stopped<T>(&self, wait: impl Future<Output = T>) -> Option<T> {
        let mut is_stopping = self.is_stopping.subscribe();
        tokio::select! {
            biased;
            _ = is_stopping.wait_for(|is_stopping| *is_stopping) => None,
            result = wait => Some(result),
        }
    }
}
