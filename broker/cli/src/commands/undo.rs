//! `cmq undo`.

use std::time::Duration;

use anyhow::{Context, Result};
use clap::Args;
use cmq_admin::trash::{TrashEntry, TrashKind, UndoRequest, Undone};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::Outcome;
use crate::client::{Client, Path};
use crate::target::Target;
use crate::terminal::format::{count, place_in, time};
use crate::terminal::{Terminal, note, progress};
use crate::trash;

const POLL_PAUSE: Duration = Duration::from_millis(200);
/// For so long the command waits without progress. Delays and visibility timeouts can last for hours.
const PATIENCE: Duration = Duration::from_secs(10);

#[derive(Args)]
pub(crate) struct Undo {
    /// Name of the queue, or TOPIC/SUBSCRIPTION
    name: String,
    /// Undo the entry with this id of `cmq trash`, instead of the latest
    #[arg(long)]
    id: Option<u64>,
    /// Restore a deleted queue under this name
    #[arg(long, value_name = "QUEUE")]
    new_name: Option<String>,
}

impl Undo {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect().await?;
        let all = trash::read(&client).await?.entries;
        let entries = self.choose(&all)?;
        let (first, messages) = (entries[0], entries.iter().map(|entry| entry.messages).sum());
        terminal.confirm(format!(
            "This brings back {} that {} on {} lost by its {} at {}.",
            count(messages, "message"),
            first.shown_name(),
            place_in(&client.broker().await?.name, first.namespace.as_deref()),
            if first.kind == TrashKind::PurgedQueue { "purge" } else { "deletion" },
            time(first.removed_ms),
        ))?;
        let (mut request, mut undone) = (UndoRequest::default(), Undone::default());
        request.new_name = self.new_name;
        for entry in &entries {
            undone = client.post(&Path::new(["trash", &entry.id.to_string(), "undo"]), &request).await?;
        }
        let Undone { name, restored, .. } = undone;
        let (left, is_returning) = wait(&client, &entries).await?;
        let returned = messages.saturating_sub(left);
        let line = match restored {
            true => format!("Restored {name} with {}.", count(returned, "message")),
            false => format!("Returned {} to {name}.", count(returned, "message")),
        };
        terminal
            .show(&json!({"name": name, "restored": restored, "returned": returned, "left": left}), [line])?;
        if restored && first.namespace.is_some() {
            note(
                "Nothing declares the queue now. Declare it again to give it back its grants and schedules.",
            );
        } else if is_returning {
            let left = count(left, "message");
            note(format!(
                "The trash still has {left}, which are delayed, in flight or held up. They follow by themselves."
            ));
        } else if left > 0 {
            note(format!(
                "{name} was purged or removed meanwhile, so the trash still has {}.",
                count(left, "message")
            ));
        }
        let is_other = |it: &&TrashEntry| it.name == first.name && !it.returning && !entries.contains(it);
        for other in all.iter().filter(is_other) {
            let (messages, id) = (count(other.messages, "message"), other.id);
            note(format!("The trash also has {messages} from {}: add --id {id}.", time(other.removed_ms)));
        }
        Ok(Outcome::success_if(left == 0))
    }

    /// The entries of one purge or deletion. A subscription has one for its backlog, and one for its parked copies.
    fn choose<'a>(&self, all: &'a [TrashEntry]) -> Result<Vec<&'a TrashEntry>> {
        let mut entries = trash::named(all, &self.name)?;
        let chosen = entries.iter().copied().find(|entry| self.id.is_none_or(|id| entry.id == id));
        let chosen = chosen.with_context(|| {
            let with_id = self.id.map(|id| format!(" with the id {id}")).unwrap_or_default();
            format!("the trash has no messages of {}{with_id}; `cmq trash` lists what it has", self.name)
        })?;
        let is_of_subscription =
            self.id.is_none() && matches!(chosen.kind, TrashKind::Backlog | TrashKind::Parked);
        entries.retain(|entry| {
            entry.id == chosen.id || is_of_subscription && entry.removed_ms == chosen.removed_ms
        });
        Ok(entries)
    }
}

/// Waits while messages return. Returns how many are left, and whether they are still on their way.
async fn wait(client: &Client, entries: &[&TrashEntry]) -> Result<(u64, bool)> {
    let (bar, mut fewest, mut until) = (progress("{human_pos} messages left"), u64::MAX, Instant::now());
    loop {
        let mut now = trash::read(client).await?.entries;
        now.retain(|entry| entries.iter().any(|own| own.id == entry.id));
        let (left, is_returning) =
            (now.iter().map(|it| it.messages).sum(), now.iter().any(|it| it.returning));
        if left < fewest {
            (fewest, until) = (left, Instant::now() + PATIENCE);
        }
        if !is_returning || Instant::now() > until {
            return Ok((left, is_returning));
        }
        bar.set_position(left);
        sleep(POLL_PAUSE).await;
    }
}
