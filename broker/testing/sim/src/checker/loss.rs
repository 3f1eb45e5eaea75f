//! Nothing acknowledged is lost: in the end every message was deleted, or its time was over, or its queue is gone.

use cmq_engine::outcome::Handled;

use super::index::{Acknowledged, Attempt, Index, Operated};
use super::operator::removals;
use crate::finding::{Finding, Verdict};

pub(super) fn check(index: &Index<'_>) -> Verdict {
    let end_us = index.end_us();
    for one in &index.acknowledged {
        let queue = index.queue(one.queue);
        let retention_ms = u64::from(queue.attributes.settings.retention_seconds) * 1_000;
        let may_be_over = index.stamp_until(end_us) >= index.stamp_from(one.asked_us) + retention_ms;
        let is_exempt = queue.is_changing() || super::purges::may_be_purged(index, one);
        // One that goes when it is empty goes with nothing.
        let is_there = queue.removal_asked_us.is_none() || queue.goes_empty();
        if is_there && !is_exempt && !may_be_over && !is_finished(index, one) {
            let handed = index.of_body(&one.body).len();
            let detail = format!("{one:?}, handed out {handed} times");
            return Err(Finding::new("nothing acknowledged is lost", detail));
        }
    }
    index.undos.iter().try_for_each(|undo| check_undo(index, undo))
}

/// What an undo has taken back is handed out, unless it is removed again or its new time is over.
fn check_undo(index: &Index<'_>, undo: &Operated) -> Verdict {
    let (queue, body) = (index.queue(undo.meant.queue), (undo.meant.shard.0, undo.meant.body));
    let retention_ms = u64::from(queue.attributes.settings.retention_seconds) * 1_000;
    let may_be_over = index.stamp_until(index.end_us()) >= index.stamp_from(undo.asked_us) + retention_ms;
    let is_exempt = may_be_over || queue.is_changing() || !index.is_never_cleared(undo.meant.queue);
    let has_left = index.of_body(&body).iter().any(|handed| handed.answered_us > undo.asked_us)
        || removals(index, body).any(|one| one.verdict.is_none() || one.answered_us > undo.asked_us);
    if undo.verdict == Some(Handled::Done) && !is_exempt && !has_left {
        return Err(Finding::new("what is undone comes back", format!("{undo:?}")));
    }
    Ok(())
}

/// Whether a delete of the message succeeded, or may have.
fn is_finished(index: &Index<'_>, one: &Acknowledged) -> bool {
    let mut attempts = index.of_body(&one.body).iter().flat_map(|handed| index.attempts(&handed.key()));
    removals(index, one.body).next().is_some() || attempts.any(Attempt::may_be_done)
}
