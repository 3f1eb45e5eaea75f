//! `cmq move`: receive at the source, store here, and only then delete at the source.
//!
//! The source keeps all state. After a kill, it redelivers the batches that were in flight, so a second run loses nothing.

use std::cell::Cell;

use anyhow::{Context, Result, ensure};
use clap::{Args, value_parser};
use cmq_admin::{
    Attribute, Body, MessagePage, NewMessage, QueueDetails, QueueKind, SendRequest, SendResponse, SendResult,
};
use futures_util::future::join_all;
use http::Uri;
use indicatif::ProgressBar;
use serde_json::json;
use tokio::signal::ctrl_c;

use super::Outcome;
use crate::aws::sqs::{self, Sqs};
use crate::aws::{self, Attributes};
use crate::client::{ApiError, Client, Path};
use crate::kubernetes::Subject;
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, note, progress};
use crate::transport::parse_url;

const STANDARD_CONCURRENCY: u8 = 8;
/// Bytes of messages in one send. JSON escapes can double them, and a request has at most 16 MiB.
const SEND_BYTES_MAX: usize = 6 << 20;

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
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let (source_url, queue) = (self.from.to_string(), self.queue.as_str());
        let client = target.connect(Subject::Queue(queue)).await?;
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
        let (messages, broker) = (count(total, "message"), client.broker().await?.name);
        terminal.confirm(format!(
            "This moves about {messages} to {queue} on {broker}, and deletes them from {source_url}."
        ))?;

        let transfer = Transfer {
            source,
            source_url,
            visibility_timeout: self.visibility_timeout,
            client,
            queue,
            is_fifo,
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
    client: Client,
    queue: &'a str,
    is_fifo: bool,
    progress: ProgressBar,
    /// Set by an error or by Ctrl-C. Workers finish their batch first, because a cancelled one would be moved twice.
    stopping: Cell<bool>,
    told_of_wait: Cell<bool>,
}

impl Transfer<'_> {
    async fn run(&self, concurrency: u8) -> Result<()> {
        let workers =
            (0..concurrency).map(|_| async { self.drain().await.inspect_err(|_| self.stopping.set(true)) });
        let interrupts = async {
            ctrl_c().await?;
            self.stopping.set(true);
            self.progress.suspend(|| note("Finishing the current batches. Press Ctrl-C again to abort."));
            ctrl_c().await
        };
        tokio::select! {
            biased;
            aborted = interrupts => Ok(aborted?),
            results = join_all(workers) => results.into_iter().collect(),
        }
    }

    async fn drain(&self) -> Result<()> {
        while !self.stopping.get() {
            let batch = self.source.receive(&self.source_url, self.visibility_timeout).await?;
            let Some(largest) = batch.iter().map(sqs::Message::bytes).max() else {
                if self.is_source_empty().await? {
                    break;
                }
                continue;
            };
            if self.progress.position() == 0 {
                self.refuse_loop(&batch[0]).await?;
            }
            for part in batch.chunks((SEND_BYTES_MAX / largest.max(1)).max(1)) {
                self.move_batch(part).await?;
            }
        }
        Ok(())
    }

    /// An empty receive is not enough: messages may be delayed, or still in flight from a run that was killed.
    async fn is_source_empty(&self) -> Result<bool> {
        let hidden = backlog(&self.source.attributes(&self.source_url).await?)?;
        if hidden > 0 && !self.told_of_wait.replace(true) {
            let messages = count(hidden, "message");
            self.progress
                .suspend(|| note(format_args!("Waiting for {messages} delayed or in flight at the source.")));
        }
        Ok(hidden == 0)
    }

    /// URLs cannot tell whether both ends are one queue, but the id of a received message can.
    async fn refuse_loop(&self, message: &sqs::Message) -> Result<()> {
        let path = Path::new(["queues", self.queue, "messages"])
            .with("state", "in_flight")
            .with("id", &message.message_id);
        // The broker may refuse the id of a foreign server as malformed. Other errors recur at the send.
        let Ok(page) = self.client.get::<MessagePage>(&path).await else { return Ok(()) };
        let is_here = page.messages.iter().any(|found| found.sqs_id == message.message_id);
        ensure!(!is_here, "source and destination are the same queue");
        Ok(())
    }

    async fn move_batch(&self, batch: &[sqs::Message]) -> Result<()> {
        let request = SendRequest { messages: batch.iter().map(|message| self.convert(message)).collect() };
        let not_stored = || format!("cannot store messages in {}; they stay at the source", self.queue);
        let path = Path::new(["queues", self.queue, "messages"]);
        let response: SendResponse = self.client.post(&path, &request).await.with_context(not_stored)?;
        let (mut stored, mut refusal) = (Vec::new(), None);
        for (message, result) in batch.iter().zip(response.results) {
            match result {
                SendResult::Sent(_) => stored.push(message),
                SendResult::Error(error) => refusal = refusal.or(Some(ApiError(error))),
            }
        }
        if !stored.is_empty() {
            let deleted = self.source.delete(&self.source_url, &stored).await;
            deleted.context("messages were stored here, but cannot be deleted at the source")?;
            self.progress.inc(stored.len() as u64);
        }
        refusal.map_or(Ok(()), Err).with_context(not_stored)
    }

    fn convert(&self, message: &sqs::Message) -> NewMessage {
        let attributes = message.message_attributes.iter().map(|(name, attribute)| Attribute {
            name: name.clone(),
            data_type: attribute.data_type.clone(),
            value: attribute.value().to_owned(),
        });
        NewMessage {
            body: Body::Text(message.body.clone()),
            attributes: attributes.collect(),
            group: message.attributes.get("MessageGroupId").map(String::from),
            // Producers may reuse a deduplication id after five minutes. A move brings such messages close together, and
            // the later one would be dropped. The message id is unique, and stays the same when a batch is redelivered.
            deduplication_id: self.is_fifo.then(|| message.message_id.clone()),
            // The message has already waited at the source. FIFO messages cannot override the delay of their queue.
            delay_seconds: (!self.is_fifo).then_some(0),
            trace_header: message.attributes.get("AWSTraceHeader").map(String::from),
        }
    }
}

/// Messages of an SQS queue in all states.
fn backlog(attributes: &Attributes) -> Result<u64> {
    let in_state =
        |state| Ok(attributes.number(&format!("ApproximateNumberOfMessages{state}"))?.unwrap_or(0));
    ["", "NotVisible", "Delayed"].into_iter().map(in_state).sum()
}
