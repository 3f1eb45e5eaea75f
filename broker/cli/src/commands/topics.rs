//! `cmq topics`.

use std::collections::HashMap;

use anyhow::Result;
use clap::Args;
use cmq_admin::topics::{
    ListedTopic, OtherSubscription, ReplayState, SubscriptionStatus, TopicPage, TopicRow,
};
use indicatif::HumanBytes;
use serde::{Deserialize, Serialize};

use super::Outcome;
use crate::client::Path;
use crate::quorum::Freshness;
use crate::subscription;
use crate::target::Target;
use crate::terminal::format::{cell, count, duration, labels, time, word};
use crate::terminal::{Terminal, note, table};

#[derive(Args)]
pub(crate) struct Topics {
    /// Show the archive of this topic, and its subscriptions with their matches, parked messages and last error
    #[arg(conflicts_with = "search")]
    topic: Option<String>,
    /// List only names that contain this text
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct TopicEntry {
    topic: ListedTopic,
    subscriptions: Vec<SubscriptionStatus>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    other_subscriptions: Vec<OtherSubscription>,
}

/// `TopicDetails` without the traffic, which brokers of the last release do not tell.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Described {
    #[serde(flatten)]
    topic: ListedTopic,
    #[serde(default)]
    other_subscriptions: Vec<OtherSubscription>,
}

impl Topics {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        match self.topic {
            Some(name) => show_one(target, terminal, name).await?,
            None => show_all(target, terminal, self.search).await?,
        }
        Ok(Outcome::Success)
    }
}

async fn show_one(target: &Target, terminal: &Terminal, mut name: String) -> Result<()> {
    let client = target.connect_to_topic(&mut name).await?;
    let Described { topic, other_subscriptions } = client.get(&Path::new(["topics", &name])).await?;
    let entry = TopicEntry {
        topic,
        other_subscriptions,
        subscriptions: subscription::list(&client, Path::new(["topics", &name, "subscriptions"])).await?,
    };
    let header =
        ["SUBSCRIPTION", "TARGET", "MATCHED", "FILTERED", "BACKLOG", "PARKED", "STATE", "LAST ERROR"];
    let freshness = Freshness::check(&client).await?;
    if entry.topic.closed {
        note(format_args!(
            "warning: {name} is closed: nobody declares it any more, so it refuses publishes."
        ));
    }
    let rows = entry.subscriptions.iter().map(|status| detailed_row(status, freshness));
    let mut lines = table(header, rows.chain(entry.other_subscriptions.iter().map(other_row)));
    lines.extend(archive_line(&entry.topic.row));
    terminal.show_all(&freshness.mark(&[entry]), lines)
}

/// What the archive of a topic keeps and holds. None: it has none.
pub(super) fn archive_line(topic: &TopicRow) -> Option<String> {
    let (archive, held) = topic.archive.zip(topic.archived)?;
    let limit = archive.max_bytes.map(|bytes| format!(", up to {}", HumanBytes(bytes))).unwrap_or_default();
    Some(format!(
        "Archive: keeps {}{limit}; has {} ({}) since {}",
        duration(archive.retention_seconds),
        count(held.messages, "message"),
        HumanBytes(held.bytes),
        time(held.beginning_ms),
    ))
}

async fn show_all(target: &Target, terminal: &Terminal, search: Option<String>) -> Result<()> {
    let client = target.connect().await?;
    let path = Path::new(["topics"]).with_optional("search", search);
    let topics = client.list(path, |page: TopicPage| (page.topics, page.cursor)).await?;
    let mut by_topic = HashMap::<_, Vec<_>>::new();
    for status in subscription::list(&client, Path::new(["subscriptions"])).await? {
        by_topic.entry(status.topic.clone()).or_default().push(status);
    }
    let entry = |topic: ListedTopic| TopicEntry {
        subscriptions: by_topic.remove(&topic.row.name).unwrap_or_default(),
        other_subscriptions: Vec::new(),
        topic,
    };
    let mut entries = Vec::from_iter(topics.into_iter().map(entry));
    entries.retain(|entry| {
        let is_own = |status| client.namespace().is_some_and(|namespace| namespace.has_subscription(status));
        client.lists(entry.topic.row.declared_by.as_ref(), entry.topic.created_by.as_ref())
            || entry.subscriptions.iter().any(is_own)
    });
    let header = ["TOPIC", "SUBSCRIPTION", "TARGET", "BACKLOG", "STATE"];
    let freshness = Freshness::check(&client).await?;
    let rows = entries.iter().flat_map(|entry| topic_rows(entry, freshness));
    terminal.show_all(&freshness.mark(&entries), table(header, rows))
}

fn topic_rows(entry: &TopicEntry, freshness: Freshness) -> Vec<[String; 5]> {
    let archived = entry.topic.row.archived.map(|held| count(held.messages, "archived message"));
    let others = u64::from(entry.topic.row.subscriptions).saturating_sub(entry.subscriptions.len() as u64);
    let state = labels([
        (entry.topic.closed, "closed"),
        (entry.subscriptions.is_empty() && others == 0, "no subscriptions"),
        (others > 0, &format!("{} of other teams", count(others, "subscription"))),
        (archived.is_some(), archived.as_deref().unwrap_or_default()),
    ]);
    let own = state.map(|state| [entry.topic.row.name.as_str(), "-", "-", "-", &state].map(String::from));
    own.into_iter().chain(entry.subscriptions.iter().map(|status| brief_row(status, freshness))).collect()
}

fn brief_row(status: &SubscriptionStatus, freshness: Freshness) -> [String; 5] {
    let mut state = state(status, freshness);
    state.extend(status.failure.as_ref().map(|failure| format!(": {}", failure.last_error)));
    state.extend((status.parked > 0).then(|| format!("; {}", count(status.parked, "parked message"))));
    [
        status.topic.clone(),
        status.shown_name().into(),
        status.endpoint.clone(),
        status.backlog.to_string(),
        state,
    ]
}

fn detailed_row(status: &SubscriptionStatus, freshness: Freshness) -> [String; 8] {
    // A filter that has seen no message must not read as one that matches none.
    let is_counted = status.matched > 0 || status.filtered > 0;
    [
        status.shown_name().into(),
        status.endpoint.clone(),
        cell(is_counted.then_some(status.matched)),
        cell(is_counted.then_some(status.filtered)),
        status.backlog.to_string(),
        status.parked.to_string(),
        state(status, freshness),
        cell(status.failure.as_ref().map(|failure| &failure.last_error)),
    ]
}

fn other_row(other: &OtherSubscription) -> [String; 8] {
    let name = other.namespace.as_ref().zip(other.object.as_ref());
    let target = if other.pushes { "an endpoint" } else { "a queue" };
    let team = other.namespace.as_ref().map_or_else(|| "the platform".into(), |it| format!("team {it}"));
    [
        cell(name.map(|(namespace, object)| format!("{namespace}.{object}"))),
        format!("{target} of {team}"),
        "-".into(),
        "-".into(),
        other.backlog.to_string(),
        "-".into(),
        word(&other.state),
        "-".into(),
    ]
}

fn state(status: &SubscriptionStatus, freshness: Freshness) -> String {
    let replay = status.replay.as_ref();
    let replay_state = replay.map(|replay| replay.state);
    let parts = [
        labels([
            freshness.label(),
            (status.pending, "unconfirmed"),
            (status.paused, if status.paused_by_broker { "paused by the broker" } else { "paused" }),
            (status.draining, "draining"),
            (status.blocks_topic, "blocks the topic"),
            (matches!(replay_state, Some(ReplayState::Pending | ReplayState::InProgress)), "replaying"),
            (replay_state == Some(ReplayState::Failed), "replay failed"),
            (replay.is_some_and(|replay| replay.span.ends_delivery), "delivery ends with its replay"),
        ]),
        subscription::matches_nothing(status)
            .then(|| format!("filter matched 0 of {}", count(status.filtered, "message"))),
        status.suspended_since_ms.map(|since| format!("suspended since {}", time(since))),
        (status.missed > 0).then(|| format!("missed {}", count(status.missed, "message"))),
        status.failure.as_ref().map(|failure| format!("failing since {}", time(failure.failing_since_ms))),
    ];
    let parts = Vec::from_iter(parts.into_iter().flatten());
    match parts[..] {
        [] if status.parked > 0 => "needs a redrive".into(),
        [] => "ok".into(),
        _ => parts.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use cmq_admin::topics::ReplayStatus;

    use super::*;

    #[test]
    fn only_a_completed_replay_is_ok() {
        let shown = [ReplayState::InProgress, ReplayState::Failed, ReplayState::Completed].map(|stage| {
            let replay = Some(ReplayStatus { state: stage, ..ReplayStatus::default() });
            state(&SubscriptionStatus { replay, ..SubscriptionStatus::default() }, Freshness::default())
        });
        assert_eq!(shown, ["replaying", "replay failed", "ok"]);
    }

    #[test]
    fn no_state_hides_another() {
        let mut status = SubscriptionStatus::default();
        assert_eq!(state(&status, Freshness::default()), "ok");
        status.parked = 1;
        assert_eq!(state(&status, Freshness::default()), "needs a redrive");
        (status.paused, status.suspended_since_ms, status.missed) = (true, Some(0), 3);
        assert_eq!(
            state(&status, Freshness::default()),
            "paused, suspended since 1970-01-01T00:00:00Z, missed 3 messages"
        );
        (status.suspended_since_ms, status.blocks_topic) = (None, true);
        assert!(state(&status, Freshness::default()).starts_with("paused, blocks the topic, "));
        status.paused_by_broker = true;
        assert!(state(&status, Freshness::default()).starts_with("paused by the broker, "));
    }
}
