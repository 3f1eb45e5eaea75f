//! The trash as the user of a command sees it.

use anyhow::{Context, Result, bail};
use cmq_admin::QueueDetails;
use cmq_admin::names::qualify;
use cmq_admin::trash::{Erased, Trash, TrashEntry};
use http::Method;
use serde::Deserialize;

use crate::client::{ApiError, Client, Path, UnknownCall};
use crate::kubernetes::Namespace;
use crate::terminal::format::age;

/// The trash, with the entries that belong to the user's namespace. A broker from before the trash has an empty one.
pub(crate) async fn read(client: &Client) -> Result<Trash> {
    let mut trash: Trash = match client.get(&Path::new(["trash"])).await {
        Err(error) if error.is::<UnknownCall>() => Trash::default(),
        response => response?,
    };
    if let Some(own) = client.namespace().and_then(Namespace::confinement) {
        trash.entries.retain(|entry| entry.namespace.as_deref() == Some(own));
    }
    Ok(trash)
}

/// The entries that a name means, newest first. A short name counts only if no entry has exactly that name, and one namespace has it.
pub(crate) fn named<'a>(entries: &'a [TrashEntry], name: &str) -> Result<Vec<&'a TrashEntry>> {
    let is_short_for = |entry: &&TrashEntry| {
        let Some(own) = &entry.namespace else { return false };
        match (entry.shown_name().split_once('/'), name.split_once('/')) {
            (Some((topic, stored)), Some((given_topic, given))) => {
                qualify(own, topic) == qualify(own, given_topic)
                    && (qualify(own, stored) == qualify(own, given) || stored == format!("{own}.{given}"))
            }
            _ => qualify(own, &entry.name) == qualify(own, name),
        }
    };
    let mut found =
        Vec::from_iter(entries.iter().filter(|entry| entry.name == name || entry.shown_name() == name));
    if found.is_empty() {
        found.extend(entries.iter().filter(is_short_for));
    }
    let is_of_topic = |entry: &&TrashEntry| {
        let own = entry.namespace.as_deref().unwrap_or_default();
        entry.name.split_once('/').is_some_and(|(topic, _)| qualify(own, topic) == qualify(own, name))
    };
    if let Some(entry) = entries.iter().find(is_of_topic).filter(|_| found.is_empty()) {
        bail!(
            "the trash has the topic {name} by its subscriptions; name one, such as {}",
            entry.shown_name()
        );
    }
    if let Some(other) = found.iter().find(|entry| entry.shown_name() != found[0].shown_name()) {
        let (one, other) = (found[0].shown_name(), other.shown_name());
        bail!("{name} may mean {one} or {other}; give the whole name");
    }
    Ok(found)
}

/// Erases entries for good, and returns how many messages they held.
pub(crate) async fn erase(client: &Client, entries: &[&TrashEntry]) -> Result<u64> {
    let mut messages = 0;
    for entry in entries {
        match client.call::<Erased>(Method::DELETE, &Path::new(["trash", &entry.id.to_string()])).await {
            Err(error) if ApiError::code_of(&error) == Some("entry_not_found") => {}
            erased => messages += erased?.messages,
        }
    }
    Ok(messages)
}

/// Erases all that the trash has of a queue, and nothing of an earlier queue of its name.
pub(crate) async fn erase_queue(client: &Client, details: &QueueDetails) -> Result<()> {
    let queue = &details.name;
    let erase_all = async {
        let entries = read(client).await?.entries;
        erase(client, &Vec::from_iter(entries.iter().filter(|entry| entry.queue_id == details.id))).await
    };
    let remedy = || format!("the messages may still be in the trash; run `cmq trash empty {queue}`");
    erase_all.await.map(drop).with_context(remedy)
}

/// The sentence that ends the question before a purge or deletion of so many messages. The trash keeps nothing that is empty.
pub(crate) async fn prospect(client: &Client, messages: u64, erases: bool) -> Result<String> {
    /// A broker from before the trash lacks the field.
    #[derive(Default, Deserialize)]
    #[serde(default, rename_all = "camelCase")]
    struct Status {
        undo_seconds: u64,
    }
    Ok(match client.get::<Status>(&Path::new(["broker"])).await?.undo_seconds {
        1.. if erases => "It also erases what the trash has of this queue, and cannot be undone.".into(),
        seconds @ 1.. if messages > 0 => {
            format!("`cmq undo` can bring the messages back for up to {}.", age(seconds * 1_000))
        }
        _ => "It cannot be undone.".into(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_means_the_entries_of_one_queue_or_subscription() {
        let stored =
            ["shop__orders", "bank__orders", "shop__jobs", "shop__jobs", "shop__events/shop.mail", "jobs"];
        let entries = Vec::from_iter(stored.into_iter().zip(1..).map(|(name, id)| {
            let mut entry = TrashEntry::default();
            (entry.id, entry.name) = (id, name.into());
            entry.namespace = name.split_once("__").map(|(namespace, _)| namespace.into());
            entry
        }));
        let ids =
            |entries, name| named(entries, name).map(|all| Vec::from_iter(all.iter().map(|it| it.id))).ok();
        assert_eq!(ids(&entries, "jobs"), Some(vec![6]));
        assert_eq!(ids(&entries[..5], "jobs"), Some(vec![3, 4]));
        assert_eq!(ids(&entries, "bank__orders"), Some(vec![2]));
        assert_eq!(ids(&entries, "events/mail"), Some(vec![5]));
        assert_eq!(ids(&entries, "mail"), Some(vec![]));
        assert_eq!(ids(&entries, "events"), None);
        assert_eq!(ids(&entries, "orders"), None);
    }
}
