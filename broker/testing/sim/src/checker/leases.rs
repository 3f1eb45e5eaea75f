//! No message is out under two live leases, or before its back-off is over.

use cmq_engine::outcome::VisibilityChange;

use super::index::{Handed, Index};
use crate::finding::{Finding, Verdict};

const RULE: &str = "no two live leases";

pub(super) fn check(index: &Index<'_>) -> Verdict {
    for handed in index.by_message.values() {
        for pair in handed.windows(2) {
            check_pair(index, &pair[0], &pair[1])?;
            check_changes(index, &pair[0], &pair[1])?;
        }
        for one in handed {
            // A message that moved was received elsewhere before.
            if one.delivery.receive_count < one.delivery.id.generation && !index.was_released(one) {
                return Err(Finding::new(RULE, format!("more deliveries than receives: {one:?}")));
            }
        }
    }
    Ok(())
}

/// What its receiver said last of a delivery holds for the next one.
fn check_changes(index: &Index<'_>, first: &Handed<'_>, second: &Handed<'_>) -> Verdict {
    let (key, generation) = (first.key(), first.delivery.id.generation);
    let changes = || index.changes.get(&key).into_iter().flatten().filter(|one| one.generation == generation);
    let done = changes()
        .filter(|one| one.verdict == Some(VisibilityChange::Done) && one.answered_us < second.asked_us);
    let Some(last) = done.max_by_key(|one| one.asked_us) else { return Ok(()) };
    // One in doubt may have been done at any time.
    let is_before = |one: &super::index::Change| one.verdict.is_some() && one.answered_us < last.asked_us;
    let is_alone = changes().all(|one| is_before(one) || one.asked_us == last.asked_us);
    let is_returned = index.returns.contains_key(&key);
    if is_alone && !is_returned && second.stamp_ms < index.stamp_from(last.asked_us) + last.visibility_ms {
        let detail = format!("{second:?} in spite of {last:?} of {first:?}");
        return Err(Finding::new("a changed visibility timeout holds", detail));
    }
    Ok(())
}

fn check_pair(index: &Index<'_>, first: &Handed<'_>, second: &Handed<'_>) -> Verdict {
    let wrong = |what: &str| Err(Finding::new(RULE, format!("{what}: {first:?} and {second:?}")));
    let (before, after) = (first.delivery, second.delivery);
    if before.id.generation == after.id.generation {
        return wrong("one delivery in two answers");
    }
    let is_returned = index.may_be_returned(&first.key(), before.id.generation, second.answered_us);
    if first.until_ms() > second.stamp_ms && !is_returned {
        return wrong("handed out while a lease lasted");
    }
    if let Some(backoff) = index.queue(first.queue).attributes.settings.retry_backoff {
        let seconds = (backoff.min_seconds << (before.receive_count - 1).min(16)).min(backoff.max_seconds);
        if first.until_ms() + u64::from(seconds) * 1_000 > second.stamp_ms && !is_returned {
            return Err(Finding::new("a retry waits", format!("{seconds} s: {first:?} and {second:?}")));
        }
    }
    // The same in the time that clients know, as far as the clocks agree.
    let lease_ms = first.until_ms() - first.earliest_stamp_ms();
    if index.stamp_until(second.answered_us) < index.stamp_from(first.asked_us) + lease_ms && !is_returned {
        return wrong("handed out before the time of a lease had passed");
    }
    if (before.body, before.bytes, before.sent_ms, before.first_received_ms)
        != (after.body, after.bytes, after.sent_ms, after.first_received_ms)
    {
        return wrong("one message with two stories");
    }
    Ok(())
}
