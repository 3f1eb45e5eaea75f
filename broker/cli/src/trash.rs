//! The trash as the user of a command sees it.

use anyhow::{Context, Result, bail};
use cmq_admin::names::qualify;
use cmq_admin::topics::SubscriptionStatus;
use cmq_admin::trash::{Erased, Trash, TrashEntry};
use cmq_admin::{BrokerStatus, QueueDetails};
use http::Method;
use indicatif::HumanBytes;

use crate::client::{ApiError, Client, Path};
use crate::kubernetes::Namespace;
use crate::terminal::format::{age, count, namespace_of};
use crate::terminal::note;

/// The trash, with the entries that belong to the user's namespace.
pub(crate) async fn read(client: &Client) -> Result<Trash> {
    let mut trash: Trash = client.get(&Path::new(["trash"])).await?;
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
    if let Some(other) = found.iter().find(|entry| entry.shown_name() != found[0].shown_name()) {
        let (one, other) = (found[0].shown_name(), other.shown_name());
        bail!("{name} may mean {one} or {other}; give the whole name");
    }
    Ok(found)
}

/// The entries of all subscriptions of a topic.
pub(crate) fn of_topic<'a>(entries: &'a [TrashEntry], name: &str) -> Result<Vec<&'a TrashEntry>> {
    let is_short_for = |entry: &&TrashEntry| {
        let own = entry.namespace.as_deref().unwrap_or_default();
        topic_of(entry).is_some_and(|topic| qualify(own, topic) == qualify(own, name))
    };
    let mut found = Vec::from_iter(entries.iter().filter(|entry| topic_of(entry) == Some(name)));
    if found.is_empty() {
        found.extend(entries.iter().filter(is_short_for));
    }
    if let Some(other) = found.iter().find(|entry| topic_of(entry) != topic_of(found[0])) {
        let [one, other] = [found[0], other].map(|entry| topic_of(entry).unwrap_or_default());
        bail!("{name} may mean {one} or {other}; give the whole name");
    }
    Ok(found)
}

pub(crate) fn topic_of(entry: &TrashEntry) -> Option<&str> {
    Some(entry.name.split_once('/')?.0)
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

/// Erases all that the trash has of a queue, and of earlier queues of its name and namespace.
pub(crate) async fn erase_queue(client: &Client, details: &QueueDetails) -> Result<()> {
    let namespace = namespace_of(details);
    let is_named = |entry: &TrashEntry| entry.name == details.name || entry.queue_id == details.id;
    let is_own = |entry: &TrashEntry| entry.queue_id == details.id || entry.namespace.as_deref() == namespace;
    erase_named(client, &details.name, is_named, is_own).await
}

/// The same for a subscription.
pub(crate) async fn erase_subscription(client: &Client, status: &SubscriptionStatus) -> Result<()> {
    let name = format!("{}/{}", status.topic, status.name);
    erase_named(client, &name, |entry| entry.name == name, |entry| entry.namespace == status.tenant).await
}

/// Erases the entries of a name in each namespace where one of them `is_own`, and tells of those that stay.
pub(crate) async fn erase_named(
    client: &Client,
    name: &str,
    is_named: impl Fn(&TrashEntry) -> bool,
    is_own: impl Fn(&TrashEntry) -> bool,
) -> Result<()> {
    let erase_all = async {
        let mut entries = read(client).await?.entries;
        entries.retain(is_named);
        let namespaces =
            Vec::from_iter(entries.iter().filter(|entry| is_own(entry)).map(|entry| &entry.namespace));
        let (own, others): (Vec<_>, Vec<_>) =
            entries.iter().partition(|entry| namespaces.contains(&&entry.namespace));
        erase(client, &own).await?;
        if let Some(other) = others.first() {
            let messages = count(others.iter().map(|entry| entry.messages).sum(), "message");
            let place =
                other.namespace.as_ref().map_or("no namespace".into(), |it| format!("namespace {it}"));
            note(format!(
                "The trash keeps {messages} that {name} had in {place}; `cmq trash empty {name}` erases them."
            ));
        }
        anyhow::Ok(())
    };
    let remedy = || format!("the messages may still be in the trash; run `cmq trash empty {name}`");
    erase_all.await.with_context(remedy)
}

/// The sentence that ends the question before a purge or deletion of so many messages. The trash keeps nothing that is empty.
pub(crate) async fn undo_notice(client: &Client, messages: u64, erases: bool) -> Result<String> {
    let BrokerStatus { undo_seconds, undo_bytes_max, .. } = client.broker().await?;
    Ok(match (undo_seconds, undo_bytes_max) {
        (1.., _) if erases => {
            "It also erases what the trash has under this name, and cannot be undone.".into()
        }
        (1.., Some(bytes)) if messages > 0 => {
            format!(
                "Disk space is short, so it cannot be undone if the messages take over {}.",
                HumanBytes(bytes)
            )
        }
        (1.., None) if messages > 0 => {
            format!(
                "`cmq undo` can bring the messages back for up to {}, while their retention lasts.",
                age(undo_seconds * 1_000)
            )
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
            let namespace = name.split_once("__").map(|(namespace, _)| namespace.into());
            TrashEntry { id, name: name.into(), namespace, ..TrashEntry::default() }
        }));
        let ids =
            |entries, name| named(entries, name).map(|all| Vec::from_iter(all.iter().map(|it| it.id))).ok();
        assert_eq!(ids(&entries, "jobs"), Some(vec![6]));
        assert_eq!(ids(&entries[..5], "jobs"), Some(vec![3, 4]));
        assert_eq!(ids(&entries, "bank__orders"), Some(vec![2]));
        assert_eq!(ids(&entries, "events/mail"), Some(vec![5]));
        assert_eq!(ids(&entries, "mail"), Some(vec![]));
        assert_eq!(ids(&entries, "events"), Some(vec![]));
        assert_eq!(of_topic(&entries, "events").unwrap(), [&entries[4]]);
        assert_eq!(ids(&entries, "orders"), None);
    }
}
