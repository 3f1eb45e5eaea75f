//! What operators remove is gone and what they return was out; closed queues take nothing, and go with nothing.

use cmq_engine::outcome::Handled;

use super::index::{Attempt, BodyKey, Handed, Index, MessageKey, Operated};
use crate::finding::{Finding, Verdict};
use crate::history::Action;

pub(super) fn check(index: &Index<'_>) -> Verdict {
    for removal in &index.removals {
        check_removal(index, removal)?;
    }
    for (key, returns) in &index.returns {
        for one in returns {
            check_return(index, key, one)?;
        }
    }
    check_closed(index)
}

/// The removals of the message of a body that may have happened, in any queue.
pub(super) fn removals<'a>(index: &'a Index<'_>, body: BodyKey) -> impl Iterator<Item = &'a Operated> {
    let is_of = move |removal: &&Operated| (removal.meant.shard.0, removal.meant.body) == body;
    index.removals.iter().filter(is_of).filter(|removal| removal.may_be_done())
}

/// Whether an operator may have ended the delay of a message before a delivery, perhaps in another queue or life: what was
/// removed and came back by a rewind waits for nothing.
pub(super) fn may_have_ended_delay(index: &Index<'_>, handed: &Handed<'_>) -> bool {
    index.returns.values().flatten().chain(&index.removals).any(|one| {
        (one.meant.shard.0, one.meant.body) == handed.body_key()
            && one.meant.message.generation == 0
            && one.may_be_done()
            && one.asked_us < handed.answered_us
    })
}

/// Whether an undo may have taken a discarded message back before a delivery.
fn may_be_undone(index: &Index<'_>, removal: &Operated, handed: &Handed<'_>) -> bool {
    let undoes = |undo: &Operated| {
        (undo.meant.shard.0, undo.meant.body) == handed.body_key()
            && undo.may_be_done()
            && undo.asked_us < handed.answered_us
    };
    matches!(index.history.operation(removal.operation).action, Action::RemoveOne(_))
        && index.undos.iter().any(undoes)
}

/// What was removed does not come out again, in no queue; but by an undo, or before engine version 6 by a rewind.
fn check_removal(index: &Index<'_>, removal: &Operated) -> Verdict {
    let meant = removal.meant;
    if removal.verdict == Some(Handled::Done)
        && (meant.is_by_take || !index.queue(meant.queue).keeps_deleted())
    {
        let handed = index.of_body(&(meant.shard.0, meant.body));
        let is_later =
            |one: &&Handed<'_>| one.asked_us > removal.answered_us && !may_be_undone(index, removal, one);
        if let Some(later) = handed.iter().find(is_later) {
            return Err(Finding::new("nothing removed comes back", format!("{removal:?}, {later:?}")));
        }
    }
    let delivery = current(index, &super::index::key(meant.shard, &meant.message), removal);
    if let Some(delivery) = delivery.filter(|_| removal.verdict == Some(Handled::Missing))
        && delivery.delivery.body == meant.body
        && is_alone(index, &delivery.key(), removal)
    {
        return Err(Finding::new("what is there can be removed", format!("{removal:?} of {delivery:?}")));
    }
    Ok(())
}

fn check_return(index: &Index<'_>, key: &MessageKey, one: &Operated) -> Verdict {
    let handed = index.of_message(key);
    let generation = one.meant.message.generation;
    match one.verdict {
        Some(Handled::Done) => {
            let is_newer = |later: &&Handed<'_>| {
                later.delivery.id.generation > generation && later.answered_us < one.asked_us
            };
            if let Some(newer) = handed.iter().find(is_newer) {
                return Err(Finding::new(
                    "only the latest delivery is returned",
                    format!("{one:?}, {newer:?}"),
                ));
            }
        }
        Some(Handled::Missing | Handled::Unsuited) => {
            if let Some(delivery) = current(index, key, one)
                && delivery.delivery.id.generation == generation
                && is_alone(index, key, one)
            {
                return Err(Finding::new("what is out can be returned", format!("{one:?} of {delivery:?}")));
            }
        }
        None => {}
    }
    Ok(())
}

/// The delivery whose lease lasts for certain while an operator asks, if there is one.
fn current<'a, 'h>(index: &'a Index<'h>, key: &MessageKey, one: &Operated) -> Option<&'a Handed<'h>> {
    let handed = index.by_message.get(key)?.last()?;
    let is_before = handed.answered_us < one.asked_us;
    let lasts = index.stamp_until(one.answered_us) < handed.until_ms();
    // A call that was made later, at another broker, may be done first.
    let is_returned = index.may_be_returned(key, handed.delivery.id.generation, one.answered_us);
    (is_before && lasts && !is_returned && index.is_never_cleared(handed.queue)).then_some(handed)
}

/// Whether nobody else may have finished the message before.
fn is_alone(index: &Index<'_>, key: &MessageKey, one: &Operated) -> bool {
    let is_itself_or_later =
        |attempt: &Attempt| attempt.operation == one.operation || attempt.asked_us > one.answered_us;
    index.attempts(key).iter().all(is_itself_or_later)
}

/// From when on every shard knows that a queue is closed, it takes no message. It still answers a duplicate.
fn check_closed(index: &Index<'_>) -> Verdict {
    let first_send_us = super::deduplication::first_sends(index);
    for one in &index.acknowledged {
        let closed_us = index.queue(one.queue).closed_us;
        if closed_us.is_some_and(|closed_us| first_send_us(one) > closed_us) {
            return Err(Finding::new("a closed queue takes nothing", format!("{one:?} after {closed_us:?}")));
        }
    }
    Ok(())
}
