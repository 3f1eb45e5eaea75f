//! `cmq search`.

use std::num::NonZeroUsize;

use anyhow::{Result, ensure};
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use cmq_admin::{ListedMessage, MessageCounts, QueueList};
use serde::Serialize;

use super::Outcome;
use super::peek::PREVIEW_BYTES;
use crate::client::{ApiError, Client, Path};
use crate::listing::{Pages, messages_of};
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, message, note, progress};

#[derive(Args)]
pub(crate) struct Search {
    /// Find this text in decoded bodies, attributes and groups, ignoring case
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    text: String,
    /// Show up to this many messages of each queue
    #[arg(short, long, value_name = "N", default_value = "10")]
    limit: NonZeroUsize,
}

#[derive(Serialize)]
struct Match<'a> {
    queue: &'a str,
    #[serde(flatten)]
    message: &'a ListedMessage,
}

impl Search {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect().await?;
        ensure!(
            client.broker().await?.shows_bodies,
            "this broker hides bodies (--admin-bodies off); `cmq trace ID` finds a message by its id"
        );
        let size = |counts: &MessageCounts| counts.ready + counts.in_flight + counts.delayed;
        let mut queues =
            client.list(Path::new(["queues"]), |page: QueueList| (page.queues, page.cursor)).await?;
        queues.retain(|queue| {
            size(&queue.counts) > 0 && client.lists(queue.declared_by.as_ref(), queue.created_by.as_ref())
        });
        // Short queues come first, so that one long backlog does not hold up their matches.
        queues.sort_by_key(|queue| size(&queue.counts));
        let mut found = 0;
        for queue in &queues {
            match self.search(&client, &queue.name, target, terminal).await {
                Err(error) if ApiError::code_of(&error) == Some("queue_not_found") => {}
                matches => found += matches?,
            }
        }
        if found == 0 {
            note(format_args!(
                "No message found in {} with messages. Deleted messages, and those that subscriptions hold, are not searched.",
                count(queues.len() as u64, "queue")
            ));
        }
        Ok(Outcome::success_if(found > 0))
    }

    /// Shows the matches of one queue, and returns their number.
    async fn search(
        &self,
        client: &Client,
        queue: &str,
        target: &Target,
        terminal: &Terminal,
    ) -> Result<usize> {
        let path = messages_of(queue).with("search", &self.text).with("body", "full").with("decode", true);
        let mut pages = Pages::new(client, path).up_to(self.limit.get());
        let (progress, mut found) = (progress("{msg}"), 0);
        while let Some(messages) = pages.next().await? {
            progress.set_message(format!("{queue}: {}", pages.progress()));
            let matches = Vec::from_iter(messages.iter().map(|message| Match { queue, message }));
            let lines = messages.iter().flat_map(|listed| {
                let mut lines = message::stored(listed, Some(PREVIEW_BYTES));
                lines[0] = format!("{queue}  {}", lines[0]);
                lines
            });
            progress.suspend(|| terminal.show_all(&matches, lines))?;
            found += messages.len();
        }
        if pages.has_more() {
            let command =
                target.command_line(client, &["peek", queue, &format!("--search={}", self.text), "--all"]);
            note(format_args!("{queue} may have more: {command}"));
        }
        Ok(found)
    }
}
