//! Inside a message group: nothing behind a message that is out, and messages in the order in which they were stored.

use std::collections::BTreeMap;

use super::index::{Handed, Index};
use crate::finding::{Finding, Verdict};

/// Shard, queue and group.
type GroupKey<'a> = (u16, usize, &'a str);

pub(super) fn check(index: &Index<'_>) -> Verdict {
    let mut groups: BTreeMap<GroupKey<'_>, Vec<&Handed<'_>>> = BTreeMap::new();
    for handed in index.handed.iter().filter(|handed| index.queue(handed.queue).is_fifo()) {
        let sent = index.sent(handed);
        let group = sent.and_then(|sent| sent.group.as_deref()).unwrap_or_default();
        groups.entry((handed.shard.0, handed.queue, group)).or_default().push(handed);
    }
    for ((_, queue, _), mut handed) in groups {
        handed.sort_by_key(|one| (one.stamp_ms, one.operation, one.place));
        check_locks(&handed)?;
        // What moved here, or back, came in the order of the moves.
        if !index.queue(queue).takes_dead_letters() && !index.may_be_redriven(queue, u64::MAX) {
            check_order(&handed)?;
        }
    }
    Ok(())
}

/// Of two receives that may have one stamp either may have been the first, if its messages were free again for the other.
pub(super) fn may_be_reversed(first: &Handed<'_>, second: &Handed<'_>) -> bool {
    first.operation != second.operation
        && second.earliest_stamp_ms() <= first.stamp_ms
        && (second.until_ms() <= first.stamp_ms || second.free_from_us < first.answered_us)
}

/// While a message of a group is out, none behind it is handed out.
fn check_locks(handed: &[&Handed<'_>]) -> Verdict {
    for (at, first) in handed.iter().enumerate() {
        for second in &handed[at + 1..] {
            if second.stamp_ms >= first.until_ms() {
                break;
            }
            let (one, other) = (&first.delivery.id, &second.delivery.id);
            let is_before = one.lane == other.lane && other.sequence < one.sequence;
            if first.operation != second.operation
                && !is_before
                && !may_be_reversed(first, second)
                && first.free_from_us >= second.answered_us
            {
                let detail = format!("{first:?} was out when {second:?} was handed out");
                return Err(Finding::new("a message that is out locks those behind it", detail));
            }
        }
    }
    Ok(())
}

/// When a message is handed out, all before it are finished, or in the same answer before it.
fn check_order(handed: &[&Handed<'_>]) -> Verdict {
    for (at, earlier) in handed.iter().enumerate() {
        for later in &handed[at + 1..] {
            // `later` was handed out later, so what is behind it in the group may follow, and nothing before it.
            if later.delivery.body >= earlier.delivery.body || may_be_reversed(earlier, later) {
                continue;
            }
            let is_in_the_answer = handed.iter().any(|one| {
                one.operation == earlier.operation && one.place < earlier.place && one.key() == later.key()
            });
            if !is_in_the_answer {
                let detail = format!("{earlier:?} was handed out before {later:?} was finished");
                return Err(Finding::new("order inside a group", detail));
            }
        }
    }
    Ok(())
}
