//! One queue for a person at a terminal: whether it works, what it holds, who consumes it, and what it has lost.

use cmq_admin::problems::{ProblemList, Severity};
use cmq_admin::removals::{RemovalCause, RemovalCount};
use cmq_admin::trace::Consumers;
use cmq_admin::triage::BlockedGroups;
use cmq_admin::{DeadLetterPolicy, QueueDetails, QueueKind};
use indicatif::{HumanBytes, HumanCount};

use super::moving;
use crate::client::{Client, Path};
use crate::commands::blocked;
use crate::terminal::format::{age, count, duration, labels, time};

/// Dead-letter sources that are named.
const SOURCES_SHOWN_MAX: usize = 5;

/// What takes further calls is left out if they fail, as they do without the right.
pub(super) async fn lines(client: &Client, queue: &QueueDetails) -> Vec<String> {
    let (counts, counters, settings) = (&queue.counts, &queue.counters, &queue.attributes.settings);
    let consumers = client.get(&Path::new(["queues", &queue.name, "consumers"])).await.ok();
    let blocked = match queue.kind {
        QueueKind::Fifo => blocked::fetch(client, &queue.name, 1).await.ok(),
        QueueKind::Standard => None,
    };
    let [ready, in_flight, delayed, sent, received, deleted] =
        [counts.ready, counts.in_flight, counts.delayed, counters.sent, counters.received, counters.deleted]
            .map(HumanCount);
    let limits = format!(
        "{} of up to {}, {} in flight",
        count(settings.max_messages, "message"),
        HumanBytes(settings.max_message_bytes.into()),
        HumanCount(settings.max_in_flight.into())
    );
    let problems = client.get::<ProblemList>(&Path::new(["problems"]).with("queue", &queue.name)).await;
    let problems = Vec::from_iter(problems.iter().flat_map(|list| &list.problems).filter(|problem| {
        problem.subject.queue.as_ref() == Some(&queue.name) && problem.severity != Severity::Note
    }));
    let state = state(queue, blocked)
        .unwrap_or_else(|| if problems.is_empty() { "ok" } else { "needs attention" }.into());
    let rows = [
        ("Queue", Some(title(queue))),
        ("State", Some(state)),
        ("Messages", Some(format!("{ready} ready, {in_flight} in flight, {delayed} delayed"))),
        ("Oldest", counts.oldest_age_ms.map(|ms| format!("sent {} ago", age(ms)))),
        ("Longest wait", counts.longest_wait_ms.map(age)),
        ("Consumers", consumers.as_ref().map(describe_consumers)),
        (
            "Traffic",
            Some(format!("{sent} sent, {received} received, {deleted} deleted since this broker started")),
        ),
        ("Dead letters", Some(dead_letters(client, queue).await)),
        ("Dead letters of", sources(&queue.dead_letter_sources)),
        ("Removed", Some(removals(&queue.removals))),
        ("Delivery", Some(delivery(queue))),
        ("Retention", Some(retention(queue))),
        ("Limits", Some(limits)),
        ("URL", Some(queue.url.clone())),
        ("ARN", Some(queue.arn.clone())),
    ];
    rows.into_iter()
        .chain(moving::rows(queue))
        .chain(problems.iter().map(|problem| ("Problem", Some(problem.summary.clone()))))
        .filter_map(|(label, text)| Some(format!("{:17}{}", format!("{label}:"), text?)))
        .collect()
}

fn title(queue: &QueueDetails) -> String {
    let kind = if queue.kind == QueueKind::Fifo { "FIFO" } else { "standard" };
    let owner = match (&queue.declared_by, &queue.created_by) {
        (Some(object), _) => format!(", declared by {}/{}", object.namespace, object.name),
        (None, Some(creator)) => format!(", created by namespace {}", creator.namespace),
        (None, None) => String::new(),
    };
    format!("{} ({kind}{owner})", queue.name)
}

fn state(queue: &QueueDetails, blocked: Option<BlockedGroups>) -> Option<String> {
    let (counts, settings) = (&queue.counts, &queue.attributes.settings);
    let blocked = blocked.filter(|blocked| blocked.blocked_groups > 0).as_ref().map(blocked::summary);
    let late = counts.late_work_seconds.map(|seconds| {
        format!("consumers take up to {}, which exceeds the visibility timeout", duration(seconds))
    });
    labels([
        (queue.closed, "closed (it refuses sends, and is deleted once it is empty)"),
        (settings.paused, "paused (receives get nothing)"),
        (
            counts.ready + counts.in_flight + counts.delayed >= settings.max_messages,
            "full (it refuses sends)",
        ),
        (counts.in_flight >= settings.max_in_flight.into(), "at its limit of messages in flight"),
        (!queue.dead_letter_sources.is_empty() && counts.ready > 0, "holds dead letters"),
        (blocked.is_some(), blocked.as_deref().unwrap_or_default()),
        (late.is_some(), late.as_deref().unwrap_or_default()),
    ])
}

fn describe_consumers(Consumers { consumers, now_ms, since_ms, .. }: &Consumers) -> String {
    let Some(last_call_ms) = consumers.iter().map(|consumer| consumer.last_call_ms).max() else {
        return format!("none in the last {}", age(now_ms.saturating_sub(*since_ms)));
    };
    let activity = match consumers.iter().map(|consumer| consumer.waiting).sum() {
        0 => format!("last call {} ago", age(now_ms.saturating_sub(last_call_ms))),
        waiting => format!("with {}", count(waiting, "waiting receive")),
    };
    format!("{}, {activity}", consumers.len())
}

async fn dead_letters(client: &Client, queue: &QueueDetails) -> String {
    let Some(DeadLetterPolicy { queue: Some(target), max_receive_count, max_time_to_live_seconds }) =
        &queue.dead_letter
    else {
        return "no dead-letter queue".into();
    };
    let receives = max_receive_count.map(|receives| count(receives.into(), "receive"));
    let limit = receives.or(max_time_to_live_seconds.map(duration)).unwrap_or_default();
    let held = client.get::<QueueDetails>(&Path::new(["queues", target])).await.map(|target| {
        let messages = target.counts.ready + target.counts.in_flight + target.counts.delayed;
        format!(", which holds {}", count(messages, "message"))
    });
    format!("after {limit} to {target}{}", held.unwrap_or_default())
}

fn sources(names: &[String]) -> Option<String> {
    let (shown, others) = names.split_at(names.len().min(SOURCES_SHOWN_MAX));
    let others = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
    (!shown.is_empty()).then(|| shown.join(", ") + &others)
}

/// The messages that no consumer got to finish.
fn removals(removals: &[RemovalCount]) -> String {
    let describe = |removal: &RemovalCount| {
        let cause = match removal.cause {
            RemovalCause::Expired => "expired",
            RemovalCause::Purged => "purged",
            RemovalCause::Removed => "deleted by hand",
            RemovalCause::QueueDeleted => "deleted with the queue",
            RemovalCause::Corrupted => "corrupt",
            RemovalCause::HistoryDropped => "dropped from the rewind history",
            RemovalCause::TrashDropped => "dropped from the trash",
            RemovalCause::Other => "for another cause",
        };
        format!("{} {cause}, the latest at {}", HumanCount(removal.messages), time(removal.latest_ms))
    };
    let causes = Vec::from_iter(removals.iter().filter(|removal| removal.messages > 0).map(describe));
    if causes.is_empty() { "nothing expired or purged".into() } else { causes.join("; ") }
}

fn delivery(queue: &QueueDetails) -> String {
    let settings = &queue.attributes.settings;
    let mut text = format!("visibility timeout {}", duration(settings.visibility_timeout_seconds));
    text.extend(
        (settings.delay_seconds > 0).then(|| format!(", delay {}", duration(settings.delay_seconds))),
    );
    text.extend(settings.retry_backoff.as_ref().map(|backoff| {
        format!(", retries after {} to {}", duration(backoff.min_seconds), duration(backoff.max_seconds))
    }));
    text.extend(
        settings
            .receives_per_second
            .map(|rate| format!(", at most {} a second", count(rate.into(), "message"))),
    );
    text
}

fn retention(queue: &QueueDetails) -> String {
    let settings = &queue.attributes.settings;
    let mut text = duration(settings.retention_seconds);
    let longer =
        Some(queue.retention_in_force_seconds).filter(|seconds| *seconds > settings.retention_seconds);
    text.extend(longer.map(|seconds| format!(", but {} are in force", duration(seconds))));
    text.extend(
        (settings.rewind_seconds > 0)
            .then(|| format!("; rewind up to {}", duration(settings.rewind_seconds))),
    );
    text
}
