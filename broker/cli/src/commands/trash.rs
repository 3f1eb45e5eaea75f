//! `cmq trash`.

use anyhow::Result;
use clap::{Args, Subcommand};
use cmq_admin::trash::TrashEntry;
use serde_json::json;

use super::Outcome;
use crate::client::Client;
use crate::target::Target;
use crate::terminal::format::{cell, count, time, word};
use crate::terminal::{Terminal, note, table};
use crate::trash;

#[derive(Args)]
pub(crate) struct Trash {
    #[command(subcommand)]
    action: Option<Action>,
}

#[derive(Subcommand)]
enum Action {
    /// Erase the trash for good
    Empty {
        /// Erase only what it has of this queue, topic or TOPIC/SUBSCRIPTION
        name: Option<String>,
    },
}

impl Trash {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect().await?;
        match self.action {
            None => list(&client, terminal).await,
            Some(Action::Empty { name }) => empty(&client, name.as_deref(), terminal).await,
        }
    }
}

async fn list(client: &Client, terminal: &Terminal) -> Result<Outcome> {
    let trash = trash::read(client).await?;
    if let Some(evicted_ms) = trash.evicted_ms {
        let messages = count(trash.evicted_messages, "message");
        note(format!("{messages} left the trash early to make room, the latest at {}.", time(evicted_ms)));
    }
    if trash.entries.is_empty() {
        note(match trash.undo_seconds {
            0 => "This broker keeps no trash: its --undo-seconds is 0.",
            _ => "The trash is empty.",
        });
        return Ok(Outcome::Success);
    }
    let row = |entry: &TrashEntry| {
        [
            entry.shown_name().into(),
            word(&entry.kind),
            entry.messages.to_string(),
            time(entry.removed_ms),
            if entry.returning { "returning".into() } else { time(entry.until_ms) },
            cell(entry.namespace.as_ref()),
            entry.id.to_string(),
        ]
    };
    let header = ["NAME", "WHAT", "MESSAGES", "REMOVED", "UNTIL", "NAMESPACE", "ID"];
    terminal.show_all(&trash.entries, table(header, trash.entries.iter().map(row)))?;
    Ok(Outcome::Success)
}

async fn empty(client: &Client, name: Option<&str>, terminal: &Terminal) -> Result<Outcome> {
    let mut all = trash::read(client).await?.entries;
    all.retain(|entry| !entry.returning);
    let mut entries = name.map_or_else(|| Ok(all.iter().collect()), |name| trash::named(&all, name))?;
    let mut shown = name.and(entries.first()).map(|entry| entry.shown_name());
    if let Some(name) = name.filter(|_| entries.is_empty()) {
        entries = trash::of_topic(&all, name)?;
        shown = entries.first().and_then(|entry| trash::topic_of(entry));
    }
    if !entries.is_empty() {
        let messages = count(entries.iter().map(|entry| entry.messages).sum(), "message");
        let of = shown.map(|name| format!(" of {name}")).unwrap_or_default();
        let broker = client.broker().await?.name;
        terminal.confirm(format!(
            "This erases {messages}{of} from the trash of {broker}. It cannot be undone."
        ))?;
    }
    // The answer does not cover what came into the trash while the question was open.
    let messages = trash::erase(client, &entries).await?;
    terminal.show(&json!({"messages": messages}), [format!("Erased {}.", count(messages, "message"))])?;
    Ok(Outcome::success_if(name.is_none() || !entries.is_empty()))
}
