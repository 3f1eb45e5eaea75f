//! Inside its window and its scope a deduplication id stores one message, outside it stores another.

use std::collections::BTreeMap;

use cmq_engine::attributes::{DeduplicationScope, QueueKind};
use cmq_engine::limits::DEDUPLICATION_WINDOW_MS;
use cmq_replication::Reply;

use super::index::{Acknowledged, BodyKey, Index};
use crate::finding::{Finding, Verdict};
use crate::history::{Action, History, Origin};
use crate::tally::{Sight, Tally};

/// A deduplication id, with the message group where that is its scope.
type Scoped<'a> = (u128, Option<&'a str>);

/// What is known of one stored message with a deduplication id.
#[derive(Debug, Default)]
struct Stored {
    /// Its stamp, if it was handed out.
    sent_ms: Option<u64>,
    /// Acknowledgements that named it: when they were asked for and answered.
    acknowledged: Vec<(Origin, u64, u64)>,
}

#[derive(Debug, Default)]
struct Id {
    /// When somebody used it first.
    first_asked_us: Option<u64>,
    /// The same among the sends of which nobody knows what they did.
    first_in_doubt_us: Option<u64>,
    stored: BTreeMap<BodyKey, Stored>,
}

pub(super) fn check(index: &Index<'_>, tally: &mut Tally) -> Verdict {
    let mut owners = BTreeMap::new();
    for (id, known) in collect(index) {
        for (body, stored) in &known.stored {
            if let Some(other) = owners.insert(*body, id) {
                let detail = format!("{other:x?} and {id:x?} name one message: {stored:?}");
                return Err(Finding::new("deduplication keeps to its scope", detail));
            }
            for _ in 1..stored.acknowledged.len() {
                tally.sight(Sight::Duplicate);
            }
            check_forgotten(index, id, stored)?;
        }
        check_window(index, id, &known)?;
    }
    Ok(())
}

/// Tells of an acknowledged message when the first send began that may have stored it.
pub(super) fn first_sends<'a>(index: &Index<'a>) -> impl Fn(&Acknowledged) -> u64 + 'a {
    let (history, ids) = (index.history, collect(index));
    move |one| {
        let Some(id) = scoped(history, one.origin).map(|id| &ids[&id]) else { return one.asked_us };
        let acknowledged = id.stored[&one.body].acknowledged.iter().map(|(_, asked_us, _)| *asked_us);
        acknowledged.chain(id.first_in_doubt_us).fold(one.asked_us, u64::min)
    }
}

fn scoped(history: &History, origin: Origin) -> Option<Scoped<'_>> {
    let sent = history.sent(origin)?;
    let Action::Send { queue, .. } = history.operation(origin.operation).action else { return None };
    let by_group = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    let group = sent.group.as_deref().filter(|_| history.queues[queue].attributes.kind == by_group);
    Some((sent.deduplication?, group))
}

fn collect<'a>(index: &Index<'a>) -> BTreeMap<Scoped<'a>, Id> {
    let mut ids: BTreeMap<Scoped<'a>, Id> = BTreeMap::new();
    let id_of = |origin| scoped(index.history, origin);
    for (operation, asked) in (0..).zip(&index.history.operations) {
        let origins = (0..).map(|place| Origin { operation, place });
        for id in origins.take_while(|origin| index.history.sent(*origin).is_some()).filter_map(id_of) {
            let id = ids.entry(id).or_default();
            id.first_asked_us.get_or_insert(asked.asked_us);
            if matches!(asked.reply, None | Some(Reply::Unknown)) {
                id.first_in_doubt_us.get_or_insert(asked.asked_us);
            }
        }
    }
    for one in &index.acknowledged {
        if let Some(id) = id_of(one.origin) {
            let stored = ids.entry(id).or_default().stored.entry(one.body).or_default();
            stored.acknowledged.push((one.origin, one.asked_us, one.answered_us));
        }
    }
    for handed in &index.handed {
        if let Some(id) = handed.origin.and_then(id_of) {
            let stored = ids.entry(id).or_default().stored.entry(handed.body_key()).or_default();
            if index.has_first_stamp(handed) {
                stored.sent_ms = Some(handed.delivery.sent_ms);
            }
        }
    }
    ids
}

/// Two messages with one id were surely stored a window apart.
fn check_window(index: &Index<'_>, id: Scoped<'_>, known: &Id) -> Verdict {
    let earliest_ms = index.stamp_from(known.first_asked_us.unwrap_or(0));
    let stored: Vec<_> = known.stored.iter().collect();
    for pair in stored.windows(2) {
        let ((first_place, first), (second_place, second)) = (pair[0], pair[1]);
        let from_ms = first.sent_ms.unwrap_or(earliest_ms);
        let acknowledged_ms =
            second.acknowledged.iter().map(|(_, _, answered_us)| index.stamp_until(*answered_us)).min();
        let Some(until_ms) = second.sent_ms.or(acknowledged_ms) else { continue };
        if until_ms < from_ms + DEDUPLICATION_WINDOW_MS {
            let detail = format!("id {id:x?}: {first_place:?} {first:?} and {second_place:?} {second:?}");
            return Err(Finding::new("deduplication inside its window", detail));
        }
    }
    Ok(())
}

/// A send after the window was not taken for a duplicate.
fn check_forgotten(index: &Index<'_>, id: Scoped<'_>, stored: &Stored) -> Verdict {
    let Some(sent_ms) = stored.sent_ms else { return Ok(()) };
    let late = stored
        .acknowledged
        .iter()
        .find(|(_, asked_us, _)| index.stamp_from(*asked_us) >= sent_ms + DEDUPLICATION_WINDOW_MS);
    match late {
        None => Ok(()),
        Some(late) => {
            let detail = format!("id {id:x?}: {late:?} was taken for a duplicate of {stored:?}");
            Err(Finding::new("deduplication ends with its window", detail))
        }
    }
}
