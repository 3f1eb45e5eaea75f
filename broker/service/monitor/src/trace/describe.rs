//! The words of a trace. They say what is known, and never that something did not happen.

use cmq_admin::MessageState;
use cmq_admin::trace::{Event, Gap, Location, Place, Trace};
use cmq_cluster::recording::caller;
use cmq_cluster::recording::record::{Kind, Record};
use cmq_cluster::recording::store::Cause;
use cmq_cluster::types::MessageId;

use super::view::View;

const OFF: &str = "the trace is off; set spec.trace: true, or without a manifest run `cmq trace --on` with --queue or --topic";
/// Queues and topics without a trace that one gap names.
const UNTRACED_NAMED_MAX: usize = 5;

/// `nobody` stands for a caller that the record lacks.
pub(super) fn event(view: &View, record: &Record<'_>, nobody: &str) -> Event {
    use Kind::*;
    let mut event = Event {
        at_ms: record.at_ms,
        place: view.place(record.place),
        kind: record.kind.name().into(),
        ..Event::default()
    };
    let message =
        (record.message != 0 && !record.kind.is_of_whole_queue()).then_some(MessageId(record.message));
    (event.id, event.sqs_id) = message.map(|id| (id.0.to_string(), view.uuids.of(id))).unzip();
    event.publish_id = record.publish.map(|id| id.to_string());
    event.to = record.to.and_then(|id| view.place(view.entry(id)?.id).queue);
    if record.kind == Replaced && event.to.is_some() {
        event.edit_id = Some(view.uuids.of(MessageId(record.number)));
    }
    event.caller = caller::shown(record.caller);
    if matches!(record.kind, Sent | Deduplicated | SendCall | Published)
        && view.shows_bodies
        && !record.text.is_empty()
    {
        event.trace_id = Some(record.text.into());
    }
    event.warning = matches!(
        record.kind,
        TimedOut | Expired | DeadLettered | Purged | QueueDeleted | LateDelete | LateVisibilityChange
    ) || matches!(record.kind, PublishFailed | Missed | PushFailed | Parked | GivenUp);
    event.title = match record.kind {
        Received => format!("received #{}", record.number),
        DeadLettered => "dead-lettered".into(),
        QueueDeleted if event.place.subscription.is_some() => "subscription deleted".into(),
        QueueDeleted if event.place.topic.is_some() => "topic deleted".into(),
        other => other.name().replace('_', " "),
    };
    // The caller of a duplicate publish has an event of its own.
    let nobody = if event.place.queue.is_some() { nobody } else { "" };
    let parts = [
        event.caller.as_ref().map_or(nobody.into(), ToString::to_string),
        circumstances(view, record, &event),
    ];
    event.detail = Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join(": ");
    event
}

fn circumstances(view: &View, record: &Record<'_>, event: &Event) -> String {
    use Kind::*;
    let (Record { number, text, .. }, to) = (*record, event.to.as_deref().unwrap_or("another queue"));
    match record.kind {
        Sent if number > 0 => format!("delayed by {} s", number / 1_000),
        Deduplicated => "a duplicate of this message was not stored".into(),
        VisibilityChanged => format!("hidden for {} s", number / 1_000),
        TimedOut => "its visibility timeout ended".into(),
        Expired => "its retention ended".into(),
        DeadLettered | GivenUp => format!("to {to}: {text}"),
        Redriven | Delivered => format!("to {to}"),
        Removed if event.place.queue.is_none() => "by a redrive, a purge or a bound of the backlog".into(),
        Removed => "deleted or replaced by an operator".into(),
        Replaced => match &event.edit_id {
            Some(id) => format!("the edited message went to {to} as {id}"),
            None if text.is_empty() => format!("the edited message went to {to}"),
            None => format!("the edited message went to {text}"),
        },
        MadeReady => "by an operator".into(),
        MovedIn if record.source() == Some(record.place) => "from the trash, by an undo".into(),
        MovedIn => format!(
            "from {}",
            record.source().and_then(|id| view.entry(id)).map_or("another queue", |it| &it.name)
        ),
        Purged => "the queue was purged of all that it had then".into(),
        PublishedAgain => "a duplicate, which had no effect".into(),
        Rewound => "the queue was rewound; deleted messages within the range came back".into(),
        LateDelete | LateVisibilityChange => "had no effect".into(),
        Published => format!("for {number} subscription{}", if number == 1 { "" } else { "s" }),
        FilteredOut => "the filter does not match".into(),
        Missed => "the subscription is suspended or revoked".into(),
        Queued => "in the backlog".into(),
        Pushed => format!("attempt {number}"),
        PushFailed => format!("attempt {number}: {text}"),
        PublishFailed | Parked => text.into(),
        _ => String::new(),
    }
}

pub(super) fn gap(place: Place, cause: Cause, from_ms: Option<u64>, to_ms: Option<u64>) -> Gap {
    let (cause, detail) = match cause {
        Cause::Off => ("off", OFF),
        Cause::NotStarted => ("not_started", "the trace or this broker had not started"),
        Cause::Evicted => ("evicted", "newer events took their memory; raise --trace-memory"),
        Cause::Behind => {
            ("behind", "a shard has no leader that this broker reaches, so the newest may be unknown")
        }
        Cause::Snapshot => ("snapshot", "this broker was behind, and skipped them; ask another broker"),
        Cause::Peer => {
            ("peer", "callers, publishes and pushes at another broker may not have reached this one")
        }
    };
    Gap { place, from_ms, to_ms, cause: cause.into(), detail: detail.into() }
}

/// The one gap for all queues and topics without a trace. None: there are none.
pub(super) fn untraced(places: impl Iterator<Item = Place>) -> Option<Gap> {
    let mut names = Vec::from_iter(places.map(|place| place.to_string()));
    names.sort_unstable();
    let others = names.len().saturating_sub(UNTRACED_NAMED_MAX);
    names.truncate(UNTRACED_NAMED_MAX);
    let rest = if others > 0 { format!(" and {others} more") } else { String::new() };
    let mut gap = gap(Place::default(), Cause::Off, None, None);
    gap.detail = format!("for {}{rest}, {OFF}", names.join(", "));
    (!names.is_empty()).then_some(gap)
}

/// `blocker` is the id of the message that holds up the one that was found.
pub(super) fn summary(trace: &Trace, is_publish: bool, blocker: Option<String>) -> String {
    let subject = if is_publish { "A copy" } else { "The message" };
    let is_own = |event: &&Event| event.id.is_some() || event.publish_id.is_some();
    let mut text = match (&trace.locations[..], trace.events.iter().rfind(is_own)) {
        ([only], _) => format!("{subject} is {}.", whereabouts(only, blocker)),
        ([], Some(last @ Event { title, place, .. })) => {
            let later = trace.events.last().filter(|last| !is_own(last));
            let later = later.map(|it| format!(" Later came \"{}\" for all of {}.", it.title, it.place));
            format!("It was not found in a queue. Its last known event is \"{title}\" in {place}.")
                + &later.unwrap_or_default()
                + &way_back(last).unwrap_or_default()
        }
        ([], None) => {
            "No message with this id was found, and this broker has no events of it. It may have been \
                       deleted, purged or expired. To find text in messages: cmq search TEXT."
                .into()
        }
        (copies, _) => format!("{} copies were found.", copies.len()),
    };
    if let Some((to, id)) = trace.events.iter().rev().find_map(|it| it.to.as_ref().zip(it.edit_id.as_ref())) {
        text += &format!(" It was edited, and went on in {to} as {id}.");
    }
    if is_publish && trace.events.iter().all(|event| event.publish_id.is_none()) {
        text += " Raw copies can be found only with a trace of the topic or of their queue.";
    }
    if trace.partial {
        text += " The search is incomplete; retry, or name a queue or topic to narrow it.";
    }
    text
}

/// How to find a message whose last event may have put it into the trash.
fn way_back(last: &Event) -> Option<String> {
    let queue = last.place.queue.as_ref()?;
    let (_, lane) = [(Kind::Expired, "expired"), (Kind::Removed, "discarded")]
        .into_iter()
        .find(|(kind, _)| kind.name() == last.kind)?;
    Some(format!(" The trash may still have it: cmq peek {queue} --in {lane}."))
}

fn whereabouts(
    Location { place, parked, message, holder, .. }: &Location,
    blocker: Option<String>,
) -> String {
    let state = match message.state {
        _ if *parked => return format!("parked at {place}"),
        _ if place.queue.is_none() => return format!("in the backlog of {place}"),
        MessageState::Ready if blocker.is_some() => "blocked",
        MessageState::Ready => "ready",
        MessageState::InFlight => "in flight",
        MessageState::Delayed => "delayed",
        MessageState::Deleted => "deleted",
        MessageState::Expired => "expired",
        MessageState::Discarded => "discarded",
    };
    let source = message
        .given_up
        .as_ref()
        .and_then(|it| it.by.as_ref())
        .map(|by| format!(", as a dead letter of {by}"));
    let holder = holder.as_ref().map(|holder| format!(", held by {holder}"));
    let holder = holder.or(blocker.map(|id| format!(", behind message {id} of its group")));
    format!("{state} in queue {place}{}{}", source.unwrap_or_default(), holder.unwrap_or_default())
}
