//! `cmq move`: receive at the source, store here, and only then delete at the source.
//!
//! The source keeps all state. After a kill, it redelivers the batches that were in flight, so a second run loses nothing.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{Args, value_parser};
use cmq_admin::{QueueDetails, QueueKind};
use futures_util::future::join_all;
use http::Uri;
use indicatif::ProgressBar;
use serde_json::json;
use tokio::signal::ctrl_c;
use tokio::sync::Notify;
use tokio::time::timeout;

use super::Outcome;
use crate::aws::sqs::{self, Sqs};
use crate::aws::{self, Attributes};
use crate::client::Path;
use crate::destination::Destination;
use crate::target::Target;
use crate::terminal::format::{count, place};
use crate::terminal::{Terminal, note, progress};
use crate::transport::parse_url;

const STANDARD_CONCURRENCY: u8 = 8;

#[derive(Args)]
#[command(after_help = aws::HELP)]
pub(crate) struct Move {
    /// Name of the destination queue
    queue: String,
    /// URL of the source queue
    #[arg(long, value_name = "QUEUE_URL", value_parser = parse_url)]
    from: Uri,
    #[command(flatten)]
    aws: aws::Options,
    /// Batches of ten messages in flight [default: 8, and 1 for FIFO]
    #[arg(long, value_name = "N", value_parser = value_parser!(u8).range(1..=32))]
    concurrency: Option<u8>,
    /// How long a batch is hidden at the source; after a kill, the next run waits this long
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = value_parser!(u32).range(1..=43_200))]
    visibility_timeout: u32,
}

impl Move {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect_to_queue(&mut self.queue).await?;
        let (source_url, queue) = (self.from.to_string(), self.queue.as_str());
        let destination: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
        let source = Sqs::of_queue(&self.from, &self.aws)?;
        let attributes = source.attributes(&source_url).await?;
        let is_fifo = destination.kind == QueueKind::Fifo;
        ensure!(
            attributes.is_true("FifoQueue") == is_fifo,
            "source and destination must both be FIFO, or both standard"
        );
        if attributes.get("RedrivePolicy").is_some() {
            note(
                "warning: the source may dead-letter messages while they are received; move its dead-letter queue afterwards",
            );
        }
        let total = backlog(&attributes)?;
        let (messages, broker) =
            (count(total, "message"), place(&client.broker().await?.name, destination.declared_by.as_ref()));
        terminal.confirm(format!(
            "This moves about {messages} to {queue} on {broker}, and deletes them from {source_url}."
        ))?;

        let transfer = Transfer {
            source,
            source_url,
            visibility_timeout: self.visibility_timeout,
            destination: Destination::new(client, queue, is_fifo, self.aws.retry()),
            unstored: RefCell::default(),
            progress: progress("{bar:30} {human_pos} of about {human_len} messages"),
            stopping: Cell::new(false),
            told_of_wait: Cell::new(false),
        };
        transfer.progress.set_length(total);
        // With one batch in flight, FIFO order does not depend on how strictly the source locks message groups.
        let result =
            transfer.run(self.concurrency.unwrap_or(if is_fifo { 1 } else { STANDARD_CONCURRENCY })).await;
        let (moved, complete) = (transfer.progress.position(), !transfer.stopping.get());
        drop(transfer);
        let rest = if complete { "The source is empty." } else { "Run the command again to continue." };
        let summary = format!("Moved {} to {queue}. {rest}", count(moved, "message"));
        terminal.show(&json!({ "moved": moved, "complete": complete }), [summary])?;
        result.map(|()| Outcome::success_if(complete))
    }
}

/// What the workers of a move share.
struct Transfer<'a> {
    source: Sqs,
    source_url: String,
    visibility_timeout: u32,
    destination: Destination<'a>,
    /// What each worker had in hand when it stopped.
    unstored: RefCell<Vec<Vec<sqs::Message>>>,
    progress: ProgressBar,
    /// Set by an error or by Ctrl-C. Workers finish their batch first, because a cancelled one would be moved twice.
    stopping: Cell<bool>,
    told_of_wait: Cell<bool>,
}

impl Transfer<'_> {
    async fn run(&self, concurrency: u8) -> Result<()> {
        let workers = (0..concurrency).map(|_| async { self.drain().await.inspect_err(|_| self.stop()) });
        let interrupts = async {
            ctrl_c().await?;
            self.stop();
            note("Finishing the current batches. Press Ctrl-C again to abort.");
            ctrl_c().await
        };
        let work = async {
            let results = join_all(workers).await;
            self.release().await;
            results
        };
        tokio::select! {
            biased;
            aborted = interrupts => Ok(aborted?),
            results = work => results.into_iter().collect(),
        }
    }

    fn stop(&self) {
        self.stopping.set(true);
        self.source.retry().shorten();
    }

    async fn drain(&self) -> Result<()> {
        while !self.stopping.get() {
            let batch = self.source.receive(&self.source_url, self.visibility_timeout).await?;
            if !batch.is_empty() {
                self.move_batch(&Vec::from_iter(&batch)).await?;
            } else if self.is_source_empty().await? {
                break;
            }
        }
        Ok(())
    }

    /// An empty receive is not enough: messages may be delayed, or still in flight from a run that was killed.
    async fn is_source_empty(&self) -> Result<bool> {
        let hidden = backlog(&self.source.attributes(&self.source_url).await?)?;
        if hidden > 0 && !self.told_of_wait.replace(true) {
            let messages = count(hidden, "message");
            note(format_args!("Waiting for {messages} delayed or in flight at the source."));
        }
        Ok(hidden == 0)
    }

    /// Keeps the batch hidden at the source for as long as its move takes. Otherwise another worker would move it too.
    async fn move_batch(&self, batch: &[&sqs::Message]) -> Result<()> {
        let (finished, is_hidden) = (Notify::new(), Cell::new(true));
        let heartbeat = async {
            let interval = Duration::from_secs(self.visibility_timeout.into()) / 3;
            while timeout(interval, finished.notified()).await.is_err() {
                let extended =
                    self.source.change_visibility(&self.source_url, batch, self.visibility_timeout).await;
                extended.inspect_err(|_| is_hidden.set(false))?;
            }
            anyhow::Ok(())
        };
        let mut pending = batch.to_vec();
        let work = async {
            let moved = self.store_and_delete(&mut pending, || is_hidden.get() && !self.stopping.get()).await;
            finished.notify_one();
            moved
        };
        let (moved, extended) = tokio::join!(work, heartbeat);
        if pending.is_empty() {
            return moved;
        }
        self.unstored.borrow_mut().push(pending.into_iter().cloned().collect());
        moved?;
        extended.context("cannot keep messages hidden at the source until the destination takes them; allow sqs:ChangeMessageVisibility, or raise --visibility-timeout")
    }

    /// Leaves in `pending` what is not stored.
    async fn store_and_delete(
        &self,
        pending: &mut Vec<&sqs::Message>,
        may_wait: impl Fn() -> bool,
    ) -> Result<()> {
        if self.progress.position() == 0 {
            self.destination.refuse_loop(pending[0]).await?;
        }
        let mut stored = pending.clone();
        let result = self.destination.store(pending, may_wait).await;
        stored.retain(|message| pending.iter().all(|left| left.message_id != message.message_id));
        let deleted = self.source.delete(&self.source_url, &stored).await;
        deleted.context("messages were stored here, but cannot be deleted at the source")?;
        self.progress.inc(stored.len() as u64);
        result.with_context(|| {
            format!("cannot store messages in {}; they stay at the source", self.destination.queue())
        })
    }

    /// Makes unstored messages visible again. No worker may poll any more: each receive brings them closer to a dead-letter queue.
    async fn release(&self) {
        for batch in self.unstored.take() {
            if let Err(error) =
                self.source.change_visibility(&self.source_url, &Vec::from_iter(&batch), 0).await
            {
                let (messages, seconds) = (count(batch.len() as u64, "message"), self.visibility_timeout);
                note(format_args!(
                    "warning: the source hides {messages} for up to {seconds}s more: {error:#}"
                ));
            }
        }
    }
}

/// Messages of an SQS queue in all states.
fn backlog(attributes: &Attributes) -> Result<u64> {
    let in_state =
        |state| Ok(attributes.number(&format!("ApproximateNumberOfMessages{state}"))?.unwrap_or(0));
    ["", "NotVisible", "Delayed"].into_iter().map(in_state).sum()
}
