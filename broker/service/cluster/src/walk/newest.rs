//! Messages in the order of their sends, the newest first.
//!
//! A queue has no index by time: its messages are spread over shards and lanes, and dead letters arrive in any order. So each page scans
//! the metadata and sorts it. Of a lane that is too long for that, it scans the end, where new messages are.

use std::collections::{BTreeMap, HashMap};

use cmq_engine::browse::MessageView;
use cmq_engine::catalogue::QueueEntry;
use cmq_replication::GroupId;
use cmq_replication::runtime::browse::{STEP_LOOKS_MAX, Stretch, Walk};

use super::page::Page;
use crate::ClusterCore;
use crate::types::{MessageId, ServiceError};
use crate::walk::{CALL_LOOKS_MAX, MessageQuery, SEARCHED_MESSAGES_MAX, TriageError};

/// The position of a message in the order of sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SortKey {
    sent_ms: u64,
    id: MessageId,
}

impl SortKey {
    pub(super) fn of(shard: GroupId, message: &MessageView) -> Self {
        Self { sent_ms: message.slot.sent_ms, id: MessageId::of(shard, message.slot.body) }
    }

    /// The cursor of a page that goes on with older messages.
    pub fn encode(self) -> String {
        format!("{}-{}", self.sent_ms, self.id.0)
    }

    /// Reads the cursor of a page.
    pub fn decode(cursor: &str) -> Option<Self> {
        let (sent_ms, id) = cursor.split_once('-')?;
        Some(Self { sent_ms: sent_ms.parse().ok()?, id: MessageId::parse(id)? })
    }

    fn shard(self) -> GroupId {
        self.id.place().0
    }
}

/// The newest messages below a key: as many as one page can consider.
#[derive(Default)]
struct Scan {
    below: Option<SortKey>,
    newest: BTreeMap<SortKey, MessageView>,
    /// The oldest message that matches, which `newest` may have evicted.
    oldest: Option<SortKey>,
    /// The last stretch of each shard, which tells where its bodies are.
    stretches: HashMap<GroupId, Stretch>,
    looked_at: usize,
    is_partial: bool,
}

impl Scan {
    fn add(&mut self, shard: GroupId, mut stretch: Stretch) {
        self.looked_at += stretch.looked_at;
        if stretch.found.is_empty() {
            return;
        }
        for message in std::mem::take(&mut stretch.found) {
            let key = SortKey::of(shard, &message);
            if self.below.is_none_or(|below| key < below) {
                self.oldest = Some(self.oldest.map_or(key, |oldest| oldest.min(key)));
                self.newest.insert(key, message);
            }
            if self.newest.len() > SEARCHED_MESSAGES_MAX {
                self.newest.pop_first();
            }
        }
        self.stretches.insert(shard, stretch);
    }

    /// Removes up to `max` of the newest messages, as long as they are of one shard.
    fn next_run(&mut self, max: usize) -> Option<(GroupId, Stretch)> {
        let shard = self.newest.last_key_value()?.0.shard();
        let mut run = self.stretches[&shard].clone();
        while run.found.len() < max
            && let Some(last) = self.newest.last_entry()
            && last.key().shard() == shard
        {
            run.found.push(last.remove());
        }
        Some((shard, run))
    }
}

impl ClusterCore {
    /// Fills a page. Returns the cursor of the next one, and whether the scan left messages out.
    pub async fn fill_newest(
        &self,
        entry: &QueueEntry,
        query: &MessageQuery,
        below: Option<SortKey>,
        page: &mut Page<'_>,
    ) -> Result<(Option<SortKey>, bool), TriageError> {
        let mut scan = Scan { below, ..Scan::default() };
        for shard in (1..=self.directory.shards()).map(GroupId) {
            self.scan_shard(query.walk(entry, shard), &mut scan).await?;
        }
        page.looked_at = scan.looked_at;
        while let Some((shard, run)) = scan.next_run(page.wanted()) {
            if self.put_on_page(shard, &run, page).await?.is_some() {
                break;
            }
        }
        Ok((page.last_considered.filter(|last| Some(*last) != scan.oldest), scan.is_partial))
    }

    async fn scan_shard(&self, mut walk: Walk, scan: &mut Scan) -> Result<(), TriageError> {
        let mut budget = CALL_LOOKS_MAX / usize::from(self.directory.shards());
        let step = STEP_LOOKS_MAX.min(budget / 8);
        let mut measured_lane = None;
        while budget >= step {
            let stretch = self.node.browse(walk.clone(), step, step).await?;
            let next = stretch.next;
            budget = budget.saturating_sub(stretch.looked_at);
            scan.add(walk.shard, stretch);
            let Some(next) = next else { return Ok(()) };
            walk.from = next;
            // A lane gets half of the remaining budget. Messages in other states than ready may be anywhere in it.
            if walk.visited.ready
                && walk.epoch.is_none()
                && measured_lane.replace(next.lane) != Some(next.lane)
            {
                let end = self.replica.lane_end(walk.shard, walk.queue, walk.from.lane).await;
                let first = end.map_err(ServiceError::from)?.saturating_sub(budget as u64 / 2);
                scan.is_partial |= first > next.sequence;
                walk.from.sequence = next.sequence.max(first);
            }
        }
        scan.is_partial = true;
        Ok(())
    }
}
