//! The loop of a worker: wait for the handler, receive one batch, hold its lease, and delete what has succeeded.
//!
//! Each receive counts towards the queue's dead-letter rule, so nothing is received for a handler that is not ready.

use std::future::pending;
use std::pin::pin;
use std::time::Duration;

use anyhow::Result;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::handler::{Handler, Verdict, new_id};
use super::metrics::Readiness;
use super::pool::Pool;
use super::queue::Batch;
use crate::aws::sqs::Message;
use crate::terminal::format::count;
use crate::terminal::note;

/// A handler stays ready for this long after a batch, so that a probe does not fail between two batches.
const READINESS_GRACE: Duration = Duration::from_secs(2);
/// The pause before a batch is offered again to a handler that had ended during the poll.
const REDELIVERY_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Worker<'a, H> {
    pool: &'a Pool<'a>,
    handler: H,
    readiness: Readiness<'a>,
}

impl<'a, H: Handler> Worker<'a, H> {
    pub(super) fn new(pool: &'a Pool<'a>, handler: H) -> Self {
        Self { pool, handler, readiness: pool.metrics.readiness() }
    }

    /// Works until the pool stops, or stops the pool with an error.
    pub(super) async fn run(mut self) -> Result<()> {
        let result = self.work().await.inspect_err(|_| self.pool.stop());
        self.readiness.set(false);
        self.handler.stop().await;
        result
    }

    async fn work(&mut self) -> Result<()> {
        let pool = self.pool;
        while self.wait_for_handler().await? {
            let batch = pool.queue.receive(pool.batch_size).await?;
            if batch.messages.is_empty() {
                continue;
            }
            let verdict = self.invoke(&batch).await?;
            if let Some(pause) = pool.breaker.record(&batch.messages, &verdict) {
                note(format_args!("Pausing for {pause:?}, because all new messages fail."));
                self.readiness.set(false);
                pool.unless_stopped(pool.breaker.pause(pause)).await;
            }
        }
        Ok(())
    }

    /// False if the pool stops first.
    async fn wait_for_handler(&mut self) -> Result<bool> {
        let mut ready = pin!(self.pool.unless_stopped(self.handler.ready()));
        let ready = match timeout(READINESS_GRACE, &mut ready).await {
            Ok(ready) => ready,
            Err(_) => {
                self.readiness.set(false);
                ready.await
            }
        };
        let is_ready = ready.transpose()?.is_some();
        self.readiness.set(is_ready);
        Ok(is_ready)
    }

    /// Has a batch handled, and deletes what has succeeded. The queue delivers the rest again after its lease and backoff.
    async fn invoke(&mut self, batch: &Batch) -> Result<Verdict> {
        let (pool, messages) = (self.pool, batch.messages.as_slice());
        let request_id = new_id();
        let ids = Vec::from_iter(messages.iter().map(|message| message.message_id.as_str())).join(",");
        let counts =
            Vec::from_iter(messages.iter().map(|message| message.receive_count().to_string())).join(",");
        note(format_args!("Started request_id={request_id} message_id={ids} receive_count={counts}"));

        let start = Instant::now();
        let verdict = self.handle_under_lease(&request_id, batch).await?;
        let duration = start.elapsed();
        let (result, reason) = match &verdict {
            Verdict::Handled { failed_ids } if failed_ids.is_empty() => ("ok", String::new()),
            Verdict::Handled { .. } => ("partial", "the handler lists it in batchItemFailures".into()),
            Verdict::Failed(reason) | Verdict::Unhealthy(reason) => ("error", reason.clone()),
            Verdict::TimedOut => {
                ("timeout", format!("its batch took longer than --timeout {:?}", pool.timeout))
            }
            Verdict::NotDelivered => {
                pool.queue.release(messages).await;
                note(format_args!(
                    "Released {} request_id={request_id}",
                    count(messages.len() as u64, "message")
                ));
                return Ok(verdict);
            }
        };
        let (finished, failed): (Vec<&Message>, Vec<&Message>) = messages.iter().partition(
            |message| matches!(&verdict, Verdict::Handled { failed_ids } if !failed_ids.contains(&message.message_id)),
        );
        for message in &failed {
            let (id, count) = (&message.message_id, message.receive_count());
            note(format_args!("Message {id} failed: {reason} request_id={request_id} receive_count={count}"));
        }
        pool.metrics.failed.inc_by(failed.len() as u64);
        pool.metrics.record_invocation(result, duration);
        pool.queue.delete(&finished).await?;
        pool.metrics.handled.inc_by(finished.len() as u64);
        note(format_args!(
            "Ended request_id={request_id} result={result} duration_ms={}",
            duration.as_millis()
        ));
        Ok(verdict)
    }

    async fn handle_under_lease(&mut self, request_id: &str, batch: &Batch) -> Result<Verdict> {
        let queue = self.pool.queue;
        let deadline = Instant::now() + self.pool.timeout;
        let lease_lost = async {
            let reason = format!("its lease was lost: {:#}", queue.extend_lease(batch).await);
            // In a FIFO queue the group has moved on. In any other, finishing can only save work.
            if !queue.is_fifo() {
                note(format_args!(
                    "warning: a batch may be handled twice, because {reason} request_id={request_id}"
                ));
                pending::<()>().await;
            }
            reason
        };
        let verdict = tokio::select! {
            biased;
            verdict = self.deliver(request_id, &batch.messages, deadline) => return verdict,
            reason = lease_lost => Verdict::Failed(reason),
            () = sleep_until(deadline) => Verdict::TimedOut,
        };
        self.handler.abort();
        Ok(verdict)
    }

    /// The handler may have ended during the poll. The batch then waits for the next one, unless the pool stops.
    async fn deliver(&mut self, request_id: &str, batch: &[Message], deadline: Instant) -> Result<Verdict> {
        loop {
            let time_left = deadline.saturating_duration_since(Instant::now());
            let verdict = self.handler.handle(request_id, batch, time_left).await;
            if !matches!(verdict, Verdict::NotDelivered) {
                return Ok(verdict);
            }
            sleep(REDELIVERY_PAUSE).await;
            if !self.wait_for_handler().await? {
                return Ok(verdict);
            }
        }
    }
}
