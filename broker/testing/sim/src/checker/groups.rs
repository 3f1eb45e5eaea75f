//! Where a queue limits its message groups, no more messages of one are out at once.

use std::collections::BTreeMap;

use super::index::{Handed, Index};
use super::order::may_be_reversed;
use crate::finding::{Finding, Verdict};

pub(super) fn check(index: &Index<'_>) -> Verdict {
    let mut groups: BTreeMap<(usize, &str), Vec<&Handed<'_>>> = BTreeMap::new();
    for handed in &index.handed {
        let sent = index.sent(handed);
        if index.queue(handed.queue).attributes.settings.groups.is_some()
            && let Some(group) = sent.and_then(|sent| sent.group.as_deref())
        {
            groups.entry((handed.queue, group)).or_default().push(handed);
        }
    }
    for ((queue, group), mut handed) in groups {
        handed.sort_by_key(|one| (one.stamp_ms, one.operation, one.place));
        let limit = index.queue(queue).attributes.group_limit().unwrap_or(u32::MAX) as usize;
        for (at, one) in handed.iter().enumerate() {
            let is_out = |before: &&&Handed<'_>| {
                before.until_ms() > one.stamp_ms
                    && before.free_from_us >= one.answered_us
                    && !may_be_reversed(before, one)
            };
            let out = Vec::from_iter(handed[..at].iter().filter(is_out));
            if out.len() >= limit {
                let detail = format!("{one:?} of {group} went out beside {out:?}");
                return Err(Finding::new("a group keeps its limit", detail));
            }
        }
    }
    Ok(())
}
