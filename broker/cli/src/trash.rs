//! The trash as the user of a command sees it.

use anyhow::{Context, Result, bail};
use cmq_admin::names::qualify;
use cmq_admin::places::{Place, PlaceKind, Places, Selection};
use cmq_admin::topics::SubscriptionStatus;
use cmq_admin::trash::{Erased, Trash, TrashEntry};
use cmq_admin::{BrokerStatus, QueueDetails};
use cmq_engine::version::TAKE_SINCE;
use http::Method;
use indicatif::HumanBytes;

use crate::client::{ApiError, Client, Path, UnknownCall};
use crate::job::{Action, Job};
use crate::kubernetes::Namespace;
use crate::terminal::format::{age, count, namespace_of};
use crate::terminal::note;
use crate::{places, subscription};

pub(crate) const ERASE_NOTICE: &str =
    "It also erases what the trash has under this name, and cannot be undone.";
const FINAL_NOTICE: &str = "It cannot be undone.";

/// What the trash has of a queue, topic or subscription, for one reason.
pub(crate) struct Item {
    /// The queue, the topic or `TOPIC/SUBSCRIPTION`.
    pub(crate) name: String,
    /// Its alias, or else its name.
    pub(crate) shown_name: String,
    pub(crate) namespace: Option<String>,
    pub(crate) messages: u64,
    pub(crate) content: Content,
}

pub(crate) enum Content {
    /// A purge or deletion.
    Entry(TrashEntry),
    /// Expired or discarded messages.
    Place(Place),
}

impl Item {
    fn of_entry(entry: TrashEntry) -> Self {
        Self {
            name: entry.name.clone(),
            shown_name: entry.shown_name().into(),
            namespace: entry.namespace.clone(),
            messages: entry.messages,
            content: Content::Entry(entry),
        }
    }

    pub(crate) fn entry(&self) -> Option<&TrashEntry> {
        if let Content::Entry(entry) = &self.content { Some(entry) } else { None }
    }

    pub(crate) fn place(&self) -> Option<&Place> {
        if let Content::Place(place) = &self.content { Some(place) } else { None }
    }

    /// Whether it has expired in a topic or its archive. A queue may have the same name.
    pub(crate) fn is_of_topic(&self) -> bool {
        self.place().is_some_and(|place| place.of_topic)
    }

    pub(crate) fn topic(&self) -> Option<&str> {
        if self.is_of_topic() { Some(self.name.as_str()) } else { Some(self.name.split_once('/')?.0) }
    }
}

/// The trash, with the entries that belong to the user's namespace.
pub(crate) async fn read(client: &Client) -> Result<Trash> {
    let mut trash: Trash = client.get(&Path::new(["trash"])).await?;
    if let Some(own) = client.namespace().and_then(Namespace::confinement) {
        trash.entries.retain(|entry| entry.namespace.as_deref() == Some(own));
    }
    Ok(trash)
}

/// All that the trash has of the user's namespace: the entries, newest first, and then expired and discarded messages.
pub(crate) async fn items(client: &Client) -> Result<Vec<Item>> {
    let mut items = Vec::from_iter(read(client).await?.entries.into_iter().map(Item::of_entry));
    let mut places = match places::list(client, None).await {
        // The trash of 0.5.0 has only entries.
        Err(error) if error.is::<UnknownCall>() => Vec::new(),
        listed => listed?.places,
    };
    places.retain(|place| matches!(place.kind, PlaceKind::Expired | PlaceKind::Discarded));
    // A place has no alias, but the entries of its name and its subscription do.
    let mut aliases = Vec::from_iter(items.iter().map(|item| (item.name.clone(), item.shown_name.clone())));
    if places.iter().any(|place| place.name.contains('/')) {
        let all = subscription::list(client, Path::new(["subscriptions"])).await?;
        aliases
            .extend(all.iter().map(|it| {
                (format!("{}/{}", it.topic, it.name), format!("{}/{}", it.topic, it.shown_name()))
            }));
    }
    items.extend(places.into_iter().map(|place| {
        Item {
            name: place.name.clone(),
            shown_name: aliases
                .iter()
                .find(|(name, _)| *name == place.name)
                .map_or(&place.name, |(_, alias)| alias)
                .clone(),
            namespace: place.namespace.clone(),
            messages: place.messages,
            content: Content::Place(place),
        }
    }));
    Ok(items)
}

/// The items of a queue or subscription. A short name counts only if no item has exactly that name, and one namespace has it.
pub(crate) fn named<'a>(items: &'a [Item], name: &str) -> Result<Vec<&'a Item>> {
    let is_short_for = |item: &&Item| {
        let Some(own) = &item.namespace else { return false };
        match (item.shown_name.split_once('/'), name.split_once('/')) {
            (Some((topic, stored)), Some((given_topic, given))) => {
                qualify(own, topic) == qualify(own, given_topic)
                    && (qualify(own, stored) == qualify(own, given) || stored == format!("{own}.{given}"))
            }
            _ => qualify(own, &item.name) == qualify(own, name),
        }
    };
    let items = items.iter().filter(|item| !item.is_of_topic());
    let mut found = Vec::from_iter(items.clone().filter(|item| item.name == name || item.shown_name == name));
    if found.is_empty() {
        found.extend(items.filter(is_short_for));
    }
    if let Some(other) = found.iter().find(|item| item.shown_name != found[0].shown_name) {
        bail!("{name} may mean {} or {}; give the whole name", found[0].shown_name, other.shown_name);
    }
    Ok(found)
}

/// The items of a topic, and of all its subscriptions.
pub(crate) fn of_topic<'a>(items: &'a [Item], name: &str) -> Result<Vec<&'a Item>> {
    let is_short_for = |item: &&Item| {
        let own = item.namespace.as_deref().unwrap_or_default();
        item.topic().is_some_and(|topic| qualify(own, topic) == qualify(own, name))
    };
    let mut found = Vec::from_iter(items.iter().filter(|item| item.topic() == Some(name)));
    if found.is_empty() {
        found.extend(items.iter().filter(is_short_for));
    }
    if let Some(other) = found.iter().find(|item| item.topic() != found[0].topic()) {
        let [one, other] = [found[0], other].map(|item| item.topic().unwrap_or_default());
        bail!("{name} may mean {one} or {other}; give the whole name");
    }
    Ok(found)
}

/// All messages of those items that are places.
pub(crate) fn job<'a>(client: &'a Client, items: &[&Item]) -> Job<'a> {
    let places = items.iter().filter_map(|item| item.place()).cloned().collect();
    Job::new(client, Places { places, ..Places::default() }, Selection::default())
}

/// Erases items for good, and returns how many messages they held.
pub(crate) async fn erase(client: &Client, items: &[&Item]) -> Result<u64> {
    // In the trash a delete is final, and unlike an erase it needs no right to read content.
    let mut messages = job(client, items).run(Action::Delete).await?.done;
    for entry in items.iter().filter_map(|item| item.entry()) {
        match client.call::<Erased>(Method::DELETE, &Path::new(["trash", &entry.id.to_string()])).await {
            Err(error) if ApiError::code_of(&error) == Some("entry_not_found") => {}
            erased => messages += erased?.messages,
        }
    }
    Ok(messages)
}

/// Erases all that the trash has of a queue, and of earlier queues of its name and namespace.
pub(crate) async fn erase_queue(client: &Client, details: &QueueDetails) -> Result<()> {
    let is_same = |item: &Item| item.entry().is_some_and(|entry| entry.queue_id == details.id);
    let is_named = |item: &Item| item.name == details.name && !item.is_of_topic() || is_same(item);
    let is_own = |item: &Item| is_same(item) || item.namespace.as_deref() == namespace_of(details);
    erase_named(client, &details.name, is_named, is_own).await
}

/// The same for a subscription.
pub(crate) async fn erase_subscription(client: &Client, status: &SubscriptionStatus) -> Result<()> {
    let name = format!("{}/{}", status.topic, status.name);
    erase_named(client, &name, |item| item.name == name, |item| item.namespace == status.tenant).await
}

/// Erases the items of a name in each namespace where one of them `is_own`, and tells of those that stay.
pub(crate) async fn erase_named(
    client: &Client,
    name: &str,
    is_named: impl Fn(&Item) -> bool,
    is_own: impl Fn(&Item) -> bool,
) -> Result<()> {
    let erase_all = async {
        let mut items = items(client).await?;
        items.retain(is_named);
        let namespaces = Vec::from_iter(items.iter().filter(|item| is_own(item)).map(|item| &item.namespace));
        let (own, others): (Vec<_>, Vec<_>) =
            items.iter().partition(|item| namespaces.contains(&&item.namespace));
        erase(client, &own).await?;
        if let Some(other) = others.first() {
            let messages = count(others.iter().map(|item| item.messages).sum(), "message");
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
        (1.., _) if erases => ERASE_NOTICE.into(),
        (1.., Some(bytes)) if messages > 0 => {
            format!(
                "Disk space is short, so it cannot be undone if the messages take over {}.",
                HumanBytes(bytes)
            )
        }
        (1.., None) if messages > 0 => way_back(undo_seconds),
        _ => FINAL_NOTICE.into(),
    })
}

/// The same before single messages are deleted, or made to expire.
pub(crate) fn discard_notice(broker: &BrokerStatus) -> String {
    let is_kept = broker.undo_seconds > 0 && broker.info.engine.version >= TAKE_SINCE;
    if is_kept { way_back(broker.undo_seconds) } else { FINAL_NOTICE.into() }
}

fn way_back(undo_seconds: u64) -> String {
    format!("`cmq undo` can bring the messages back for up to {}.", age(undo_seconds * 1_000))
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
            Item::of_entry(TrashEntry { id, name: name.into(), namespace, ..TrashEntry::default() })
        }));
        let ids_of = |all: Vec<&Item>| Vec::from_iter(all.iter().map(|it| it.entry().unwrap().id));
        let ids = |entries, name| named(entries, name).map(ids_of).ok();
        assert_eq!(ids(&entries, "jobs"), Some(vec![6]));
        assert_eq!(ids(&entries[..5], "jobs"), Some(vec![3, 4]));
        assert_eq!(ids(&entries, "bank__orders"), Some(vec![2]));
        assert_eq!(ids(&entries, "events/mail"), Some(vec![5]));
        assert_eq!(ids(&entries, "mail"), Some(vec![]));
        assert_eq!(ids(&entries, "events"), Some(vec![]));
        assert_eq!(ids_of(of_topic(&entries, "events").unwrap()), [5]);
        assert_eq!(ids(&entries, "orders"), None);
    }
}
