//! A receive that is repeated by its attempt id gets the same messages, as long as nobody touched them.

use cmq_engine::limits::DEDUPLICATION_WINDOW_MS;
use cmq_engine::message::DeliveryId;
use cmq_engine::outcome::Deleted;
use cmq_replication::Reply;

use super::index::{Index, key};
use crate::finding::{Finding, Verdict};
use crate::history::{Action, Operation, OperationId};
use crate::tally::{Sight, Tally};

pub(super) fn check(index: &Index<'_>, tally: &mut Tally) -> Verdict {
    for one in &index.repeated {
        tally.sight(Sight::Repeated);
        let is_before = |verdict, answered_us| verdict == Some(Deleted::Done) && answered_us < one.asked_us;
        if let Some(delete) =
            index.attempts(&one.key()).iter().find(|delete| is_before(delete.verdict, delete.answered_us))
        {
            return Err(Finding::new("nothing deleted comes back", format!("{delete:?}, but {one:?}")));
        }
    }
    for operations in index.by_attempt.values() {
        let operations = operations.operations.iter().map(|id| (*id, index.history.operation(*id)));
        check_operations(index, &Vec::from_iter(operations))?;
    }
    Ok(())
}

fn deliveries(operation: &Operation) -> Option<Vec<DeliveryId>> {
    match &operation.reply {
        Some(Reply::Received(received)) => Some(received.iter().map(|one| one.delivery.id).collect()),
        _ => None,
    }
}

/// Compares receives with one attempt id, in the order in which they were asked for.
fn check_operations(index: &Index<'_>, all: &[(OperationId, &Operation)]) -> Verdict {
    let begun_us = all.first().map_or(0, |(_, first)| first.asked_us);
    for (id, first) in all {
        let Some(got) = deliveries(first).filter(|got| !got.is_empty()) else { continue };
        // What was on its way at the same time may have got others, from another shard.
        let is_clear = |(other, operation): &(OperationId, &Operation)| {
            let is_over = operation.reply.is_some() && operation.answered_us < first.asked_us;
            other == id || is_over || operation.asked_us > first.answered_us
        };
        let later = all.iter().filter(|(_, later)| later.asked_us > first.answered_us);
        for (again, later) in later {
            let lasts = holds(index, first, later)
                && index.stamp_until(later.answered_us)
                    < index.stamp_from(begun_us) + DEDUPLICATION_WINDOW_MS;
            let is_answered = matches!(later.reply, Some(Reply::Received(_) | Reply::Refused(_)));
            if lasts && is_answered && all.iter().all(is_clear) && deliveries(later).as_ref() != Some(&got) {
                let detail = format!("operation {id} got {got:?}, operation {again} got {:?}", later.reply);
                return Err(Finding::new("a repeated receive gets the same messages", detail));
            }
        }
    }
    Ok(())
}

/// Whether all messages of an answer were surely out until a later call was answered.
fn holds(index: &Index<'_>, first: &Operation, later: &Operation) -> bool {
    let (Action::Receive { queue, .. }, Some(Reply::Received(received))) = (&first.action, &first.reply)
    else {
        return false;
    };
    index.is_never_cleared(*queue)
        && received.iter().all(|one| {
            let key = key(one.shard, &one.delivery.id);
            let mut touched = index.attempts(&key).iter().map(|delete| delete.asked_us);
            index.stamp_until(later.answered_us) < one.delivery.visible_again_ms
                && touched.all(|asked_us| asked_us > later.answered_us)
                && !index.may_be_changed(&key, later.answered_us)
        })
}
