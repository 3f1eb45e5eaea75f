//! Who is told that there is nothing is told the truth: no message was ready for the whole time of the call, unless the rate held it back.

use std::collections::BTreeMap;

use cmq_replication::Reply;

use super::index::{Acknowledged, Handed, Index};
use crate::finding::{Finding, Verdict};
use crate::history::{Action, QueueNumber};

/// A message that was ready from its send until a receive that nobody had asked for before.
#[derive(Debug)]
struct Ready {
    from_us: u64,
    until_us: u64,
}

pub(super) fn check(index: &Index<'_>) -> Verdict {
    let mut ready: BTreeMap<QueueNumber, Vec<Ready>> = BTreeMap::new();
    for one in &index.acknowledged {
        if let Some(first) = first_of(index, one) {
            let message = Ready { from_us: one.answered_us, until_us: first.asked_us };
            ready.entry(one.queue).or_default().push(message);
        }
    }
    for ready in ready.values_mut() {
        // Only those count that stayed longer than all before them.
        ready.sort_by_key(|message| message.from_us);
        ready.dedup_by(|later, earlier| later.until_us <= earlier.until_us);
    }
    for (id, operation) in index.history.operations.iter().enumerate() {
        let (Action::Receive { queue, .. }, Some(Reply::Received(received))) =
            (&operation.action, &operation.reply)
        else {
            continue;
        };
        let ready = ready.get(queue).map_or(&[][..], Vec::as_slice);
        let before = &ready[..ready.partition_point(|message| message.from_us < operation.asked_us)];
        let missed = before.last().filter(|message| operation.answered_us < message.until_us);
        if received.is_empty()
            && !index.observations.throttled.contains(&(id as u64))
            && let Some(missed) = missed
        {
            let detail = format!(
                "operation {id}, asked at {} and answered at {}, missed a message: {missed:?}",
                operation.asked_us, operation.answered_us
            );
            return Err(Finding::new("empty means empty", detail));
        }
    }
    Ok(())
}

/// The first delivery of a message, where nothing but receives decided when it was ready.
pub(super) fn first_of<'a>(index: &'a Index<'_>, one: &Acknowledged) -> Option<&'a Handed<'a>> {
    let queue = index.queue(one.queue);
    let sent = index.history.sent(one.origin)?;
    let is_delayed = sent.delay_ms.unwrap_or(u64::from(queue.attributes.settings.delay_seconds) * 1_000) > 0;
    let is_plain = !queue.locks_groups() && !queue.is_changing() && !queue.keeps_deleted() && !is_delayed;
    let handed = index.of_body(&one.body);
    let first = handed.iter().find(|first| first.delivery.receive_count == 1 && first.queue == one.queue)?;
    (is_plain
        && !index.was_released(first)
        && !super::purges::may_be_purged(index, one)
        && !index.may_be_redriven(one.queue, first.answered_us))
    .then_some(first)
}
