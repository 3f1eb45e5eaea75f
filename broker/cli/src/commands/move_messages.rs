//! `cmq move`: receive at the source, store at the destination, and only then delete at the source.
//!
//! The source keeps all state. After a kill, it redelivers the batches that were in flight, so a second run loses nothing.
//! [`workers`] has the loop, and [`batch`] its sends; [`inbound`] and [`outbound`] give it its two ends.

mod batch;
mod inbound;
mod outbound;
mod workers;

use anyhow::{Result, ensure};
use clap::{ArgGroup, Args, value_parser};
use cmq_admin::people::Role;
use cmq_admin::{QueueDetails, QueueKind};
use http::Uri;
use serde_json::json;

use super::Outcome;
use crate::aws;
use crate::aws::sqs::Sqs;
use crate::client::Path;
use crate::destination::Destination;
use crate::target::Target;
use crate::terminal::format::{count, place};
use crate::terminal::{Terminal, note};
use crate::transport::parse_url;
use inbound::Inbound;
use outbound::Outbound;
use workers::{Direction, End, Source, Workers};

const STANDARD_CONCURRENCY: u8 = 8;
/// Long, because each restart receives the held batches again. Finite, because an expired certificate looks like an outage.
const FOLLOW_RETRY_SECONDS: u32 = 3_600;

#[derive(Args)]
#[command(after_help = aws::HELP, group(ArgGroup::new("direction").required(true).args(["from", "to"])))]
pub(crate) struct Move {
    /// Name of the queue on this broker
    queue: String,
    /// Move the messages of this SQS queue here
    #[arg(long, value_name = "QUEUE_URL", value_parser = parse_url)]
    from: Option<Uri>,
    /// Move the messages from here to this SQS queue
    #[arg(long, value_name = "QUEUE_URL", value_parser = parse_url)]
    to: Option<Uri>,
    /// Keep moving new messages until Ctrl-C or SIGTERM; the default of --retry-for becomes an hour
    #[arg(long)]
    follow: bool,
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
        if self.follow {
            self.aws.retry_by_default_for(FOLLOW_RETRY_SECONDS);
        }
        let client = target.connect_to_queue(&mut self.queue).await?;
        client.require_role(Role::Operate, "a move").await?;
        let queue: QueueDetails = client.get(&Path::new(["queues", self.queue.as_str()])).await?;
        let url = self.from.as_ref().or(self.to.as_ref()).expect("clap requires one of the two");
        let (sqs, url) = (Sqs::of_queue(url, &self.aws)?, url.to_string());
        let attributes = sqs.attributes(&url).await?;
        let is_fifo = queue.kind == QueueKind::Fifo;
        ensure!(
            attributes.is_true("FifoQueue") == is_fifo,
            "source and destination must both be FIFO, or both standard"
        );
        let broker = place(&client.broker().await?.name, queue.declared_by.as_ref());
        let here = format!("{} on {broker}", self.queue);

        if self.from.is_some() {
            let dead_letters = attributes.get("RedrivePolicy").is_some();
            let source = Source { backlog: inbound::backlog(&attributes)?, is_fifo, dead_letters };
            self.warn(dead_letters);
            terminal.confirm(self.consequence(source.backlog, &url, &here))?;
            let destination = Destination::new(client, &self.queue, is_fifo, self.aws.retry());
            self.move_queue(&Inbound::new(sqs, url, destination), source, terminal).await
        } else {
            ensure!(
                !queue.attributes.settings.paused,
                "{here} is paused, and delivers no messages; stop its consumers, and resume it"
            );
            let dead_letters = queue.dead_letter.is_some();
            let source = Source { backlog: outbound::backlog(&queue), is_fifo, dead_letters };
            self.warn(dead_letters);
            terminal.confirm(self.consequence(source.backlog, &here, &url))?;
            let direction = Outbound::new(&self, client, &queue, sqs, url, &attributes);
            self.move_queue(&direction, source, terminal).await
        }
    }

    fn warn(&self, source_dead_letters: bool) {
        if source_dead_letters {
            note(
                "warning: the source may dead-letter messages while they are received; move its dead-letter queue afterwards",
            );
        }
        if self.follow || self.to.is_some() {
            note("warning: stop any move in the opposite direction, or the messages circle for ever");
        }
    }

    fn consequence(&self, total: u64, source: &str, destination: &str) -> String {
        let (messages, later) =
            (count(total, "message"), if self.follow { " and all later ones" } else { "" });
        format!("This moves about {messages}{later} to {destination}, and deletes them from {source}.")
    }

    async fn move_queue(
        &self,
        direction: &impl Direction,
        source: Source,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        // With one batch in flight, FIFO order does not depend on how strictly the source locks message groups.
        let concurrency = self.concurrency.unwrap_or(if source.is_fifo { 1 } else { STANDARD_CONCURRENCY });
        let workers = Workers::new(direction, self.visibility_timeout, self.follow, source);
        let end = workers.run(concurrency).await;
        let (moved, complete) = (workers.finish(), matches!(end, Ok(End::Drained)));
        let rest = if complete { "The source is empty." } else { "Run the command again to continue." };
        let summary = format!("Moved {} to {}. {rest}", count(moved, "message"), direction.destination());
        terminal.show(&json!({ "moved": moved, "complete": complete }), [summary])?;
        Ok(match end? {
            End::Drained => Outcome::Success,
            // A signal is the regular end of `--follow`, and a supervisor must not count it as a failure.
            End::Stopped => Outcome::success_if(self.follow),
            End::Aborted => Outcome::Negative,
        })
    }
}
