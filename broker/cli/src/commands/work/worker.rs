//! The loop of a worker: wait for the handler, receive one batch, hold its lease, and delete what has clearly succeeded.
//!
//! Each receive counts towards the queue's dead-letter rule, so nothing is received for a handler that is not ready.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::future::pending;
use std::time::Duration;

use anyhow::Result;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::handler::{Handler, Verdict};
use super::queue::Queue;
use crate::aws::sqs::Message;
use crate::retry::Failure;
use crate::terminal::note;

const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// What the workers of one command share.
pub(super) struct Pool<'a> {
    queue: &'a Queue,
    batch_size: u16,
    timeout: Duration,
    is_stopping: watch::Sender<bool>,
    handled: Cell<u64>,
    failed: Cell<u64>,
}

impl<'a> Pool<'a> {
    pub(super) fn new(queue: &'a Queue, batch_size: u16, timeout: Duration) -> Self {
        let is_stopping = watch::Sender::new(false);
        Self { queue, batch_size, timeout, is_stopping, handled: 0.into(), failed: 0.into() }
    }

    /// Works until the pool stops. An error stops the other workers too.
    pub(super) async fn run_worker(&self, handler: impl Handler) -> Result<()> {
        let mut worker = Worker { pool: self, handler, backoff: Backoff::new() };
        let result = worker.run().await.inspect_err(|_| self.stop());
        worker.handler.stop().await;
        result
    }

    /// Lets each worker finish its poll and its batch.
    pub(super) fn stop(&self) {
        self.is_stopping.send_replace(true);
        self.queue.shorten_retries();
    }

    /// How many deliveries have succeeded, and how many have failed.
    pub(super) fn counts(&self) -> (u64, u64) {
        (self.handled.get(), self.failed.get())
    }

    /// Leaves a message to the queue, which delivers it again after its lease and backoff.
    fn fail(&self, message: &Message, reason: &str) {
        self.failed.update(|failed| failed + 1);
        note(format_args!("Message {} failed: {reason}", message.message_id));
    }

    /// Deletes what a handler has finished. Messages behind a failed one of their FIFO group stay, so that they follow it again.
    async fn acknowledge(&self, batch: &[Message], failed_ids: &[String]) -> Result<()> {
        let (mut finished, mut blocked_groups) = (Vec::new(), BTreeSet::new());
        for message in batch {
            let group = message.attributes.get("MessageGroupId").filter(|_| self.queue.is_fifo());
            if failed_ids.contains(&message.message_id) {
                blocked_groups.extend(group);
                self.fail(message, "the handler lists it in batchItemFailures");
            } else if group.is_some_and(|group| blocked_groups.contains(group)) {
                self.fail(message, "an earlier message of its group has failed");
            } else {
                finished.push(message);
            }
        }
        self.queue.delete(&finished).await?;
        self.handled.update(|handled| handled + finished.len() as u64);
        Ok(())
    }
}

struct Worker<'a, H> {
    pool: &'a Pool<'a>,
    handler: H,
    backoff: Backoff,
}

impl<H: Handler> Worker<'_, H> {
    async fn run(&mut self) -> Result<()> {
        let pool = self.pool;
        while self.wait_for_handler().await? {
            let batch = pool.queue.receive(pool.batch_size).await?;
            if batch.is_empty() {
                continue;
            }
            match self.handle_under_lease(&batch).await? {
                Verdict::Handled { failed_ids } => {
                    self.backoff.reset();
                    pool.acknowledge(&batch, &failed_ids).await?;
                }
                Verdict::Failed(reason) => {
                    self.backoff.reset();
                    batch.iter().for_each(|message| pool.fail(message, &reason));
                }
                Verdict::Unhealthy(reason) => {
                    batch.iter().for_each(|message| pool.fail(message, &reason));
                    self.backoff.pause();
                }
                Verdict::NotDelivered => pool.queue.release(&batch).await,
            }
        }
        Ok(())
    }

    /// False if the pool stops first.
    async fn wait_for_handler(&mut self) -> Result<bool> {
        let mut is_stopping = self.pool.is_stopping.subscribe();
        let ready = async {
            loop {
                self.backoff.wait().await;
                match self.handler.ready().await {
                    Ok(()) => return Ok(true),
                    Err(Failure::Permanent(error)) => return Err(error),
                    Err(Failure::Transient(error)) => {
                        note(format_args!("The handler is not ready: {error:#}"))
                    }
                }
                self.backoff.pause();
            }
        };
        tokio::select! {
            biased;
            _ = is_stopping.wait_for(|is_stopping| *is_stopping) => Ok(false),
            ready = ready => ready,
        }
    }

    async fn handle_under_lease(&mut self, batch: &[Message]) -> Result<Verdict> {
        let (queue, timeout) = (self.pool.queue, self.pool.timeout);
        let deadline = Instant::now() + timeout;
        let lease_lost = async {
            let reason = format!("its lease was lost: {:#}", queue.extend_lease(batch).await);
            // In a FIFO queue the group has moved on. In any other, finishing can only save work.
            if !queue.is_fifo() {
                note(format_args!("warning: a batch may be handled twice, because {reason}"));
                pending::<()>().await;
            }
            reason
        };
        let verdict = tokio::select! {
            biased;
            verdict = self.deliver(batch, deadline) => return verdict,
            reason = lease_lost => Verdict::Failed(reason),
            () = sleep_until(deadline) => {
                Verdict::Unhealthy(format!("its batch took longer than --timeout {timeout:?}"))
            }
        };
        self.handler.abort();
        Ok(verdict)
    }

    /// The handler may have ended during the poll. The batch then waits for the next one, unless the pool stops.
    async fn deliver(&mut self, batch: &[Message], deadline: Instant) -> Result<Verdict> {
        loop {
            let verdict =
                self.handler.handle(batch, deadline.saturating_duration_since(Instant::now())).await;
            if !matches!(verdict, Verdict::NotDelivered) {
                return Ok(verdict);
            }
            self.backoff.pause();
            if !self.wait_for_handler().await? {
                return Ok(verdict);
            }
        }
    }
}

/// Pauses that double while a handler stays unhealthy.
struct Backoff {
    next: Duration,
    paused_until: Option<Instant>,
}

impl Backoff {
    fn new() -> Self {
        Self { next: PAUSE_MIN, paused_until: None }
    }

    fn reset(&mut self) {
        *self = Self::new();
    }

    fn pause(&mut self) {
        note(format_args!("Pausing for {:?}.", self.next));
        *self = Self { next: PAUSE_MAX.min(self.next * 2), paused_until: Some(Instant::now() + self.next) };
    }

    async fn wait(&self) {
        if let Some(until) = self.paused_until {
            sleep_until(until).await;
        }
    }
}
