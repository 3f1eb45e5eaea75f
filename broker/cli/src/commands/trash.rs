//! `cmq trash`.

use anyhow::Result;
use clap::{Args, Subcommand};
use serde_json::json;

use super::Outcome;
use crate::client::Client;
use crate::target::Target;
use crate::terminal::format::{cell, count, time, word};
use crate::terminal::{Terminal, note, table};
use crate::trash::{self, Content, Item};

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
    let items = trash::items(client).await?;
    if items.is_empty() {
        note(match trash.undo_seconds {
            0 => "This broker keeps no trash: its --undo-seconds is 0.",
            _ => "The trash is empty.",
        });
        return Ok(Outcome::Success);
    }
    let row = |item: &Item| {
        let (what, removed, until, id) = match &item.content {
            Content::Entry(entry) => {
                let until = if entry.returning { "returning".into() } else { time(entry.until_ms) };
                (word(&entry.kind), Some(time(entry.removed_ms)), Some(until), Some(entry.id))
            }
            Content::Place(place) if place.of_topic => {
                (format!("{} (topic)", word(&place.kind)), None, None, None)
            }
            Content::Place(place) => (word(&place.kind), None, None, None),
        };
        let (name, namespace) = (item.shown_name.clone(), cell(item.namespace.as_ref()));
        [name, what, item.messages.to_string(), cell(removed), cell(until), namespace, cell(id)]
    };
    let values = items.iter().map(|item| match &item.content {
        Content::Entry(entry) => json!(entry),
        Content::Place(place) => {
            json!({"kind": place.kind, "name": place.name, "namespace": place.namespace, "messages": place.messages})
        }
    });
    let header = ["NAME", "WHAT", "MESSAGES", "REMOVED", "UNTIL", "NAMESPACE", "ID"];
    terminal.show_all(&Vec::from_iter(values), table(header, items.iter().map(row)))?;
    Ok(Outcome::Success)
}

async fn empty(client: &Client, name: Option<&str>, terminal: &Terminal) -> Result<Outcome> {
    let mut all = trash::items(client).await?;
    all.retain(|item| item.entry().is_none_or(|entry| !entry.returning));
    let mut items = name.map_or_else(|| Ok(all.iter().collect()), |name| trash::named(&all, name))?;
    let mut shown = name.and(items.first()).map(|item| item.shown_name.as_str());
    if let Some(name) = name.filter(|_| items.is_empty()) {
        items = trash::of_topic(&all, name)?;
        shown = items.first().and_then(|item| item.topic());
    }
    if !items.is_empty() {
        let messages = count(items.iter().map(|item| item.messages).sum(), "message");
        let of = shown.map(|name| format!(" of {name}")).unwrap_or_default();
        let broker = client.broker().await?.name;
        terminal.confirm(format!(
            "This erases {messages}{of} from the trash of {broker}. It cannot be undone."
        ))?;
    }
    // The answer does not cover purges and deletions that came while the question was open.
    let messages = trash::erase(client, &items).await?;
    terminal.show(&json!({"messages": messages}), [format!("Erased {}.", count(messages, "message"))])?;
    Ok(Outcome::success_if(name.is_none() || !items.is_empty()))
}
