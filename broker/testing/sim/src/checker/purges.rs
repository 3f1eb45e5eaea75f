//! Nothing that was sent before a purge comes out after it.

use super::index::{Acknowledged, Index};
use crate::finding::{Finding, Verdict};

pub(super) fn check(index: &Index<'_>) -> Verdict {
    for purge in &index.purges {
        let Some(done_us) = purge.answered_us else { continue };
        let sent = index.acknowledged.iter();
        for one in sent.filter(|one| one.queue == purge.queue && one.answered_us < purge.asked_us) {
            let handed = index.of_body(&one.body);
            if let Some(later) = handed.iter().find(|handed| handed.asked_us > done_us) {
                let detail = format!("{one:?}, {purge:?}, {later:?}");
                return Err(Finding::new("nothing comes out after a purge", detail));
            }
        }
    }
    Ok(())
}

/// Whether a purge may have dropped a message: one that was asked for later, or was still on its way.
pub(super) fn may_be_purged(index: &Index<'_>, one: &Acknowledged) -> bool {
    index.purges.iter().any(|purge| {
        purge.queue == one.queue && purge.answered_us.is_none_or(|until_us| one.asked_us < until_us)
    })
}
