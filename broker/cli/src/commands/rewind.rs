//! `cmq rewind`.

use std::time::Duration;

use anyhow::{Result, ensure};
use clap::Args;
use cmq_admin::{QueueDetails, QueueDone, RewindRequest};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::Outcome;
use crate::client::{Client, Path};
use crate::target::Target;
use crate::terminal::Terminal;
use crate::terminal::format::{count, place, time};
use crate::when::When;

const LOOK_PAUSE: Duration = Duration::from_millis(250);
const COUNT_PATIENCE: Duration = Duration::from_secs(3);

#[derive(Args)]
pub(crate) struct Rewind {
    /// Name of the queue
    queue: String,
    /// Bring back the messages that were sent since then; give an age such as 10m or 2d, or a time such as 2030-01-31T03:00:00Z
    #[arg(long, value_name = "WHEN", value_parser = When::parse)]
    since: When,
}

impl Rewind {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect_to_queue(&mut self.queue).await?;
        let queue = &self.queue;
        let details: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
        ensure!(
            details.attributes.settings.rewind_seconds > 0,
            "{queue} keeps no deleted messages; set its rewindSeconds"
        );
        let broker = client.broker().await?;
        let start = self.since.unix_ms(broker.now_ms) / 1_000;
        let (messages, since) = (count(details.counts.rewindable, "deleted message"), time(start * 1_000));
        terminal.confirm(format!(
            "This redelivers up to {messages} of {queue} on {}: those sent since {since}.",
            place(&broker.name, details.declared_by.as_ref())
        ))?;
        // The question may have been open for long.
        let before: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
        let done: QueueDone =
            client.post(&Path::new(["queues", queue, "rewind"]), &RewindRequest { start }).await?;
        // The rewind is done, so a failure to count must not make anybody repeat it.
        let (messages, line) = match brought_back(&client, queue, &before).await {
            Ok((messages, is_exact)) => {
                let (about, counted) = (if is_exact { "" } else { "about " }, count(messages, "message"));
                (Some(messages), format!("Rewound {queue} to {since}, which brought back {about}{counted}."))
            }
            Err(_) => (None, format!("Rewound {queue} to {since}.")),
        };
        terminal.show(&json!({"queue": done.queue, "done": done.done, "messages": messages}), [line])?;
        Ok(Outcome::Success)
    }
}

/// How many messages have left the rewind history since `before`, and whether the queue was quiet enough for an exact count.
async fn brought_back(client: &Client, queue: &str, before: &QueueDetails) -> Result<(u64, bool)> {
    let (mut previous, until) = (None, Instant::now() + COUNT_PATIENCE);
    loop {
        sleep(LOOK_PAUSE).await;
        let now: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
        let deleted = now.counters.deleted.saturating_sub(before.counters.deleted);
        let messages = (before.counts.rewindable + deleted).saturating_sub(now.counts.rewindable);
        // A rewind takes whole segments of the history, and then puts back what was sent before its start.
        let is_settled = previous.replace(messages) == Some(messages);
        if is_settled || Instant::now() > until {
            return Ok((messages, is_settled && deleted == 0));
        }
    }
}
