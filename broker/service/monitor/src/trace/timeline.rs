//! Picks the records of a query, and joins events to the notes that name their callers. There is no index: each step is a scan.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use cmq_admin::trace::Event;
use cmq_cluster::recording::record::{Kind, Record};
use cmq_cluster::types::MessageId;
use cmq_engine::attributes::QueueId;

use super::view::View;
use super::{AnyId, EVENTS_MAX, describe};

#[derive(Default)]
pub(super) struct Timeline {
    pub(super) events: Vec<Event>,
    pub(super) omitted: u64,
    /// The time of the send or publish, if that is the first event.
    pub(super) began_ms: Option<u64>,
    /// Where the message has been.
    pub(super) places: BTreeSet<QueueId>,
    /// Each message, with the queue that was last seen to have it.
    pub(super) messages: BTreeMap<u64, QueueId>,
}

impl Timeline {
    /// Of a publish with all its copies, or of a message with the part of a publish that led to it.
    pub(super) fn of_id(view: &View, id: AnyId) -> Self {
        let histories = view.histories();
        let all = || view.records(&histories);
        let is_of_publish = |record: &Record<'_>| record.publish.is_some_and(|it| it.number() == id.publish);
        let asked = id.message.map(|id| id.0).filter(|id| *id != 0);
        let (mut messages, mut origin) = (BTreeSet::from_iter(asked), None);
        for copy in all().filter(|record| record.publish.is_some() && record.message != 0) {
            if is_of_publish(&copy) {
                messages.insert(copy.message);
            } else if Some(copy.message) == asked && !copy.kind.is_call() {
                origin = Some((copy.publish, [copy.place, view.root(copy.place)]));
            }
        }
        let (mut deliveries, mut places) = (BTreeSet::new(), BTreeSet::new());
        for record in all().filter(|record| messages.contains(&record.message)) {
            deliveries.extend(Some(record.delivery).filter(|key| *key != 0));
            places.extend(record.to.into_iter().chain([record.place]));
        }
        let own = all().filter(|record| {
            messages.contains(&record.message)
                || deliveries.contains(&record.delivery)
                || is_of_publish(record)
                || origin.is_some_and(|(publish, places)| {
                    record.publish == publish && places.contains(&record.place)
                })
        });
        let (mut records, omitted) =
            ends(own.filter(|it| !it.kind.is_of_whole_queue()), EVENTS_MAX / 2, EVENTS_MAX / 2);
        date_causes_first(&mut records);
        let first = records.first().map(order);
        let of_queues = all().filter(|it| {
            it.kind.is_of_whole_queue() && places.contains(&it.place) && Some(order(it)) > first
        });
        records.extend(ends(of_queues, EVENTS_MAX, EVENTS_MAX).0);
        records.sort_unstable_by_key(order);
        let messages = keep_related(&mut records);
        let (records, displaced) = ends(records.into_iter(), EVENTS_MAX / 2, EVENTS_MAX / 2);
        let places = records.iter().flat_map(|it| it.to.or(it.source()).into_iter().chain([it.place]));
        Self {
            began_ms: records
                .first()
                .filter(|it| matches!(it.kind, Kind::Sent | Kind::Published))
                .map(|it| it.at_ms),
            places: places.filter(|id| view.entry(*id).is_some()).collect(),
            events: joined(view, records, all()),
            omitted: omitted + displaced,
            messages,
        }
    }

    /// Of a topic, or of a queue with the dead letters that come to it or back.
    pub(super) fn latest(view: &View, of: QueueId, limit: usize) -> Self {
        let mut histories = view.histories();
        let feeds = |source: QueueId, target| view.entry(source).is_some_and(|it| it.is_source_of(target));
        histories.retain(|id| *id == of || feeds(*id, of) || feeds(of, *id));
        let places = BTreeSet::from_iter(view.ids().filter(|id| view.root(*id) == of));
        // Each shard reports a purge or rewind.
        let mut seen = HashSet::new();
        let own = view.records(&histories).filter(|it| {
            (places.contains(&it.place) || it.to == Some(of))
                && (!it.kind.is_of_whole_queue() || seen.insert((it.kind, it.place, it.number)))
        });
        let (records, omitted) = ends(own, 0, limit);
        Self { events: joined(view, records, view.records(&histories)), omitted, ..Self::default() }
    }
}

/// A note about a publish is made after what it caused, and has the time before.
fn order(record: &Record<'_>) -> (u64, bool, bool, u64) {
    let is_publish = matches!(record.kind, Kind::Published | Kind::PublishFailed);
    (record.at_ms, !is_publish, record.publish.is_none(), record.serial)
}

/// Moves the notes of a publish to before the sends that they caused. Notes have the time of their broker and sends the stamps of their
/// shard, and the two clocks differ. `records` are in order, before and after.
fn date_causes_first(records: &mut [Record<'_>]) {
    let sends = records.iter().filter(|it| it.kind == Kind::Sent);
    let mut sent_ms = BTreeMap::from_iter(sends.map(|it| (it.message, it.at_ms)));
    let mut notes = Vec::from_iter(records.iter_mut().filter(|it| it.publish.is_some()));
    for copy in notes.iter_mut().filter(|it| it.to.is_some()) {
        copy.at_ms = copy.at_ms.min(sent_ms.remove(&copy.message).unwrap_or(u64::MAX));
    }
    let mut next_ms = u64::MAX;
    for note in notes.into_iter().rev() {
        next_ms = next_ms.min(note.at_ms);
        note.at_ms = next_ms;
    }
    records.sort_by_key(order);
}

/// The `first` and the `last` events in order, and the number of those between.
fn ends<'a>(records: impl Iterator<Item = Record<'a>>, first: usize, last: usize) -> (Vec<Record<'a>>, u64) {
    let (mut kept, mut omitted) = (Vec::new(), 0);
    let mut events = records.filter(|record| !record.kind.is_call()).peekable();
    while events.peek().is_some() {
        kept.extend(events.by_ref().take(4 * EVENTS_MAX));
        kept.sort_by_key(order);
        if kept.len() > first + last {
            omitted += kept.drain(first..kept.len() - last).len() as u64;
        }
    }
    (kept, omitted)
}

/// Keeps the events of a whole queue that met one of the messages there, and returns the last queue of each message.
fn keep_related(records: &mut Vec<Record<'_>>) -> BTreeMap<u64, QueueId> {
    let mut latest: BTreeMap<u64, (QueueId, Kind)> = BTreeMap::new();
    let shard = |message| MessageId(message).place().0;
    records.retain(|record| {
        if !record.kind.is_of_whole_queue() {
            if matches!(record.kind, Kind::Delivered | Kind::Pushed | Kind::Parked | Kind::GivenUp) {
                latest.retain(|_, (outbox, _)| *outbox != record.place);
            }
            if record.message != 0 && !matches!(record.kind, Kind::Deduplicated | Kind::Replaced) {
                latest.insert(record.message, (record.to.unwrap_or(record.place), record.kind));
            }
            return true;
        }
        let met = latest.iter_mut().filter(|(message, (queue, last))| {
            let is_affected = match last {
                Kind::Deleted | Kind::Removed => record.kind == Kind::Rewound,
                Kind::Expired | Kind::Purged => false,
                _ => record.kind != Kind::Rewound,
            };
            is_affected
                && *queue == record.place
                && (record.message == 0 || shard(**message) == shard(record.message))
        });
        met.fold(false, |_, (_, (_, last))| {
            // Only a later receive shows that a rewind has reached the message.
            if record.kind != Kind::Rewound {
                *last = record.kind;
            }
            true
        })
    });
    latest.into_iter().map(|(message, (queue, _))| (message, queue)).collect()
}

/// A duplicate on a FIFO topic gets the id of the original, and its broker cannot tell. Its routing had no effect.
fn fold_duplicates(records: &mut Vec<Record<'_>>) {
    // The time of each original, and the serials that its notes can have.
    let mut originals = HashMap::new();
    for record in records.iter_mut().filter(|record| record.kind == Kind::Published) {
        let (_, serials) = originals.entry(record.publish).or_insert((record.at_ms, record.serial..u64::MAX));
        if record.serial != serials.start {
            record.kind = Kind::PublishedAgain;
            serials.end = if serials.contains(&record.serial) { record.serial } else { serials.end };
        }
    }
    records.retain(|record| {
        let original = originals
            .get(&record.publish)
            .filter(|_| matches!(record.kind, Kind::FilteredOut | Kind::Missed));
        original.is_none_or(|(at_ms, serials)| record.at_ms == *at_ms && serials.contains(&record.serial))
    });
}

/// What an event and the note of its call have in common.
fn call_key(record: &Record<'_>) -> Option<(u64, u8)> {
    Some((if record.delivery == 0 { record.message } else { record.delivery }, record.kind.call()? as u8))
}

/// The events of one key, and the time, caller and trace id of its notes.
#[derive(Default)]
struct Calls<'a> {
    serials: Vec<u64>,
    notes: Vec<(u64, &'a [u8], &'a str)>,
}

fn joined<'a>(view: &View, mut shown: Vec<Record<'a>>, all: impl Iterator<Item = Record<'a>>) -> Vec<Event> {
    fold_duplicates(&mut shown);
    let mut calls = BTreeMap::from_iter(shown.iter().filter_map(call_key).map(|key| (key, Calls::default())));
    let late = shown.iter().filter(|record| record.message == 0 && record.delivery != 0);
    let mut messages: HashMap<u64, u64> = late.map(|record| (record.delivery, 0)).collect();
    for record in all {
        if record.kind == Kind::Received {
            messages.entry(record.delivery).and_modify(|message| *message = record.message);
        }
        match call_key(&record).and_then(|key| calls.get_mut(&key)) {
            Some(calls) if !record.kind.is_call() => calls.serials.push(record.serial),
            Some(calls) if calls.notes.len() < EVENTS_MAX => {
                calls.notes.push((record.at_ms, record.caller, record.text))
            }
            _ => {}
        }
    }
    // With a note missing, the others could go to the wrong events.
    calls.retain(|_, calls| calls.notes.len() == calls.serials.len());
    calls.values_mut().for_each(|calls| calls.notes.sort_by_key(|(at_ms, ..)| *at_ms));
    let event = |mut record: Record<'a>| {
        record.message = record.message.max(messages.get(&record.delivery).copied().unwrap_or_default());
        let note = call_key(&record).and_then(|key| {
            let calls = calls.get(&key)?;
            calls.notes.get(calls.serials.binary_search(&record.serial).ok()?)
        });
        if let Some((_, caller, text)) = note {
            (record.caller, record.text) = (caller, text);
        }
        describe::event(view, &record, if record.kind.call().is_some() { "caller unknown" } else { "" })
    };
    shown.into_iter().map(event).collect()
}

#[cfg(test)]
mod tests {
    use cmq_cluster::types::PublishId;

    use super::*;

    #[test]
    fn a_publish_precedes_its_copy_on_a_shard_whose_clock_is_behind() {
        let (topic, queue, publish) = (QueueId(1), QueueId(2), Some(PublishId::random()));
        let mut records = [
            Record { message: 7, ..Record::new(Kind::Sent, queue, 10) },
            Record { publish, ..Record::new(Kind::Published, topic, 11) },
            Record { publish, message: 7, to: Some(queue), ..Record::new(Kind::Delivered, topic, 12) },
            Record { publish, ..Record::new(Kind::Pushed, topic, 20) },
        ];
        date_causes_first(&mut records);
        let shown = records.map(|it| (it.kind.name(), it.at_ms));
        assert_eq!(shown, [("published", 10), ("delivered", 10), ("sent", 10), ("pushed", 20)]);
    }
}
