//! Who finishes a message and sends the next one, and asks again, gets the answer of the first time.

use cmq_engine::limits::DEDUPLICATION_WINDOW_MS;
use cmq_replication::Reply;

use super::index::Index;
use crate::finding::{Finding, Verdict};
use crate::history::Action;

/// Whether two calls finish the same delivery and send the same message to the same queue. Its size stands for its content.
pub(super) fn is_repeated(one: &Action, other: &Action) -> bool {
    let parts = |action: &Action| match action {
        Action::Follow { shard, handle, queue, message, .. } => {
            Some((*shard, handle.id, *queue, message.bytes))
        }
        _ => None,
    };
    parts(one).is_some() && parts(one) == parts(other)
}

pub(super) fn check(index: &Index<'_>) -> Verdict {
    let all = index.history.operations.iter().enumerate();
    let follows = Vec::from_iter(all.filter(|(_, one)| matches!(one.action, Action::Follow { .. })));
    for (id, first) in &follows {
        let (Action::Follow { queue, .. }, Some(Reply::Sent(..))) = (&first.action, &first.reply) else {
            continue;
        };
        if !index.is_never_cleared(*queue) {
            continue;
        }
        let same = || {
            follows.iter().map(|(_, other)| other).filter(|other| is_repeated(&first.action, &other.action))
        };
        // The first of them may have had no answer.
        let begun_us = same().map(|one| one.asked_us).min().unwrap_or(first.asked_us);
        let until_ms = index.stamp_from(begun_us) + DEDUPLICATION_WINDOW_MS;
        let later = same().filter(|later| {
            later.asked_us > first.answered_us && index.stamp_until(later.answered_us) < until_ms
        });
        for later in later {
            // Others say that the broker could not look.
            if matches!(later.reply, Some(Reply::Sent(..) | Reply::Deleted(_))) && later.reply != first.reply
            {
                let detail =
                    format!("operation {id} was answered {:?}, later {:?}", first.reply, later.reply);
                return Err(Finding::new("a repeated call is answered as the first time", detail));
            }
        }
    }
    Ok(())
}
