//! `cmq rewind`.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Args;
use cmq_admin::{QueueDetails, QueueDone, RewindRequest};
use jiff::{Span, SpanRelativeTo, Timestamp};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::Outcome;
use crate::client::{Client, Path};
use crate::target::Target;
use crate::terminal::Terminal;
use crate::terminal::format::{count, place, time};

const LOOK_PAUSE: Duration = Duration::from_millis(250);
const COUNT_PATIENCE: Duration = Duration::from_secs(3);

#[derive(Args)]
pub(crate) struct Rewind {
    /// Name of the queue
    queue: String,
    /// Bring back the messages that were sent since then; give an age such as 10m or 2d, or a time such as 2030-01-31T03:00:00Z
    #[arg(long, value_name = "WHEN", value_parser = Since::parse)]
    since: Since,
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
        let start = match self.since {
            Since::UnixSeconds(start) => start,
            Since::SecondsAgo(age) => (broker.now_ms / 1_000).saturating_sub(age),
        };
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

#[derive(Clone, Copy, Debug, PartialEq)]
enum Since {
    UnixSeconds(u64),
    SecondsAgo(u64),
}

impl Since {
    fn parse(text: &str) -> Result<Self> {
        let time = || text.parse::<Timestamp>().ok()?.as_second().try_into().ok().map(Self::UnixSeconds);
        let age = || {
            // `14:00:00` parses as a span, but the user means a time of day.
            let span = text.parse::<Span>().ok().filter(|_| !text.contains(':'))?;
            let age = span.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?;
            Some(Self::SecondsAgo(age.as_secs().unsigned_abs()))
        };
        time()
            .or_else(age)
            .context("expected an age such as 10m, or a time with an offset such as 2030-01-31T03:00:00Z")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unambiguous_times_are_accepted() {
        assert_eq!(Since::parse("1h30m").unwrap(), Since::SecondsAgo(5_400));
        assert_eq!(Since::parse("2d").unwrap(), Since::SecondsAgo(172_800));
        assert_eq!(Since::parse("1970-01-01T03:00:00+02:00").unwrap(), Since::UnixSeconds(3_600));
        for text in ["", "600", "14:00:00", "1 month", "2030-01-31T03:00:00", "1969-01-01T00:00:00Z"] {
            assert!(Since::parse(text).is_err(), "{text}");
        }
    }
}
