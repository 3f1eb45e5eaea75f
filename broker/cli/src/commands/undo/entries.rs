//! The undo of whole purges and deletions, which the broker carries out by itself.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use cmq_admin::trash::{TrashEntry, TrashKind, UndoRequest, Undone};
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::client::{Client, Path};
use crate::commands::Outcome;
use crate::terminal::format::{count, place_in, time};
use crate::terminal::{Terminal, note, progress};
use crate::trash;

const POLL_PAUSE: Duration = Duration::from_millis(200);
/// For so long the command waits without progress. A full backlog can hold up the copies of a subscription.
const PATIENCE: Duration = Duration::from_secs(10);
/// Other entries of the same name that the question describes.
const OTHERS_NAMED_MAX: usize = 5;

/// What the user has asked for.
pub(super) struct Entries<'a> {
    pub(super) name: &'a str,
    /// Empty: the latest.
    pub(super) ids: &'a [String],
    pub(super) new_name: Option<String>,
}

impl Entries<'_> {
    /// `all` are the entries of the name, newest first.
    pub(super) async fn undo(
        self,
        client: &Client,
        all: &[&TrashEntry],
        terminal: &Terminal,
    ) -> Result<Outcome> {
        let entries = self.choose(all)?;
        let (first, messages) = (entries[0], entries.iter().map(|entry| entry.messages).sum());
        let is_other = |it: &&TrashEntry| {
            (&it.name, &it.namespace) == (&first.name, &first.namespace)
                && !it.returning
                && !entries.contains(it)
        };
        let others = Vec::from_iter(all.iter().copied().rev().filter(is_other));
        let mut removals = Vec::from_iter(entries.iter().map(|entry| format!("its {}", removal(entry))));
        removals.dedup();
        terminal.confirm(format!(
            "This brings back {} that {} on {} lost by {}.{}",
            count(messages, "message"),
            first.shown_name(),
            place_in(&client.broker().await?.name, first.namespace.as_deref()),
            removals.join(" and "),
            offer(&entries, &others),
        ))?;
        let (mut request, mut undone) = (UndoRequest::default(), Undone::default());
        request.new_name = self.new_name;
        let mut restored = false;
        for entry in &entries {
            undone = client.post(&Path::new(["trash", &entry.id.to_string(), "undo"]), &request).await?;
            restored |= undone.restored;
        }
        let name = undone.name;
        let (left, is_returning) = wait(client, &entries).await?;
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
            note(format!("The trash still has {left}, which are held up. They follow by themselves."));
        } else if left > 0 {
            note(format!(
                "{name} was purged or removed meanwhile, so the trash still has {}.",
                count(left, "message")
            ));
        }
        for other in others {
            let (messages, id) = (count(other.messages, "message"), other.id);
            // The entries of a restored queue have its new name.
            let name = if restored && other.queue_id == first.queue_id { &name } else { other.shown_name() };
            note(format!(
                "The trash also has {messages} from {}: run `cmq undo {name} --id {id}`.",
                time(other.removed_ms)
            ));
        }
        Ok(Outcome::success_if(left == 0))
    }

    /// The entries with the ids, or else those of the latest purge or deletion; oldest first. A subscription has one for its backlog, and
    /// one for its parked copies.
    fn choose<'a>(&self, all: &[&'a TrashEntry]) -> Result<Vec<&'a TrashEntry>> {
        let (name, mut entries) = (self.name, all.to_vec());
        if let Some(id) = self.ids.iter().find(|id| all.iter().all(|entry| entry.id.to_string() != **id)) {
            bail!(
                "the trash has no messages of {name} with the id {id}; `cmq trash` lists what it has. For the id of a message, add --in all"
            );
        }
        let Some(latest) = all.first() else {
            bail!("the trash has no messages of {name}; `cmq trash` lists what it has");
        };
        ensure!(
            self.ids.len() < 2 || self.new_name.is_none(),
            "--new-name restores one deleted queue; give one id"
        );
        let is_of_subscription = matches!(latest.kind, TrashKind::Backlog | TrashKind::Parked);
        entries.retain(|entry| match self.ids.is_empty() {
            true => entry.id == latest.id || is_of_subscription && entry.removed_ms == latest.removed_ms,
            false => self.ids.contains(&entry.id.to_string()),
        });
        // Parked copies left the backlog of their subscription before those that are still in it.
        entries.sort_by_key(|entry| (entry.removed_ms, entry.kind != TrashKind::Parked, entry.id));
        Ok(entries)
    }
}

fn removal(entry: &TrashEntry) -> String {
    let cause = if entry.kind == TrashKind::PurgedQueue { "purge" } else { "deletion" };
    format!("{cause} at {}", time(entry.removed_ms))
}

/// The end of the question. It names the entries that would stay, and offers their order while it can still be kept.
fn offer(chosen: &[&TrashEntry], others: &[&TrashEntry]) -> String {
    let describe = |it: &&TrashEntry| {
        format!(" The trash also has {} of its {}.", count(it.messages, "message"), removal(it))
    };
    let mut text = String::from_iter(others.iter().take(OTHERS_NAMED_MAX).map(describe));
    if let unnamed @ 1.. = others.len().saturating_sub(OTHERS_NAMED_MAX) {
        text += &format!(" `cmq trash` lists {unnamed} more.");
    }
    if others.iter().any(|other| chosen.iter().any(|entry| other.id < entry.id)) {
        let ids = BTreeSet::from_iter(chosen.iter().chain(others).map(|entry| entry.id));
        let ids = Vec::from_iter(ids.iter().map(u64::to_string)).join(",");
        let is_deleted = chosen.iter().chain(others).any(|entry| entry.kind == TrashKind::DeletedQueue);
        let first = if is_deleted { "create the queue again if it is missing, and " } else { "" };
        text +=
            &format!(" To keep the order of each message group, {first}undo them together with --id {ids}.");
    }
    text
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
        if left == 0 || !is_returning || Instant::now() > until {
            return Ok((left, is_returning && left > 0));
        }
        bar.set_position(left);
        sleep(POLL_PAUSE).await;
    }
}
