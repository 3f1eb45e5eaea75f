//! No message is handed out by a shard that has one of a higher priority ready.

use std::collections::BTreeMap;

use super::emptiness::first_of;
use super::index::{Acknowledged, Handed, Index};
use crate::finding::{Finding, Verdict};

/// An urgent message with its first delivery.
type Urgent<'a> = (u8, &'a Acknowledged, &'a Handed<'a>);

pub(super) fn check(index: &Index<'_>) -> Verdict {
    let priority = |origin| index.history.sent(origin).map_or(0, |sent| sent.priority);
    let mut urgent: BTreeMap<(usize, u16), Vec<Urgent<'_>>> = BTreeMap::new();
    for one in index.acknowledged.iter().filter(|one| priority(one.origin) > 0) {
        if let Some(first) = first_of(index, one) {
            urgent.entry((one.queue, one.body.0)).or_default().push((priority(one.origin), one, first));
        }
    }
    for later in &index.handed {
        let own = later.origin.map_or(0, priority);
        let waited = |(priority, sent, first): &&Urgent<'_>| {
            *priority > own && sent.answered_us < later.asked_us && later.stamp_ms < first.stamp_ms
        };
        let of_shard = urgent.get(&(later.queue, later.shard.0));
        if let Some((priority, _, first)) = of_shard.and_then(|urgent| urgent.iter().find(waited)) {
            let detail = format!("{later:?} of priority {own} came before {first:?} of {priority}");
            return Err(Finding::new("urgent messages come first", detail));
        }
    }
    Ok(())
}
