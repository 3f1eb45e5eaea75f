//! What clients send.

use cmq_engine::attributes::{DeduplicationScope, QueueKind};
use cmq_engine::limits::PRIORITY_MAX;
use xxhash_rust::xxh3::xxh3_128;

use super::{Clients, home_of};
use crate::history::{Action, BODY_BYTES_MIN, History, KnownQueue, QueueNumber, SentMessage};
use crate::plan::pick;

/// Deduplication ids of a queue that may be used again.
const IDS_KEPT: usize = 30;
const GROUPS: &[&str] = &["a", "b", "c", "d", "e"];

impl Clients {
    pub(super) fn send(&mut self, history: &History) -> Option<Action> {
        // A dead-letter queue only gets what its sources give up.
        let queue = self.used_queue(history, |queue| !queue.takes_dead_letters())?;
        let known = &history.queues[queue];
        let count = match self.rng.u8(..60) {
            0 if self.has_bulk => self.rng.usize(100..=600),
            1..20 => self.rng.usize(2..=10),
            _ => 1,
        };
        let mut messages: Vec<SentMessage> = Vec::with_capacity(count);
        for _ in 0..count {
            let first_group = messages.first().and_then(|first| first.group.clone());
            messages.push(self.message(queue, known, first_group, count > 10));
        }
        let home = home_of(queue, &known.attributes, messages[0].group.as_deref());
        Some(Action::Send { queue, messages, home })
    }

    /// Finishes a message and sends the next one, or asks so once more, or sends another one as if it were the next.
    pub(super) fn follow(&mut self, history: &History) -> Option<Action> {
        if self.rng.u8(..3) == 0 {
            let mut latest = history.operations.iter().rev().map(|operation| &operation.action);
            let mut again = latest.find(|action| matches!(action, Action::Follow { .. })).cloned();
            if let Some(Action::Follow { message, .. }) = &mut again {
                message.bytes += u32::from(self.rng.u8(..3) == 0);
            }
            return again;
        }
        let is_standard = |queue: &KnownQueue| !queue.is_fifo() && !queue.takes_dead_letters();
        let queue = self.live_queue(history, is_standard)?;
        let mut message = self.message(queue, &history.queues[queue], None, false);
        if history.queues[queue].attributes.settings.groups.is_some() {
            // A group has its own shard there, which may not be that of the finished message. The service refuses that.
            message.group = None;
        }
        let Some(Action::Delete { shard, mut handles, stale }) = self.delete() else { return None };
        Some(Action::Follow { shard, handle: handles.swap_remove(0), stale, queue, message })
    }

    fn message(
        &mut self,
        queue: QueueNumber,
        known: &KnownQueue,
        first_group: Option<Box<str>>,
        is_bulk: bool,
    ) -> SentMessage {
        let bytes = match self.rng.u8(..20) {
            _ if is_bulk => BODY_BYTES_MIN,
            0 => self.rng.u32(2_000..20_000),
            1..5 => self.rng.u32(100..2_000),
            _ => self.rng.u32(BODY_BYTES_MIN..100),
        };
        let delay_ms = match self.rng.u8(..12) {
            0 => Some(self.rng.u64(100..4_000)),
            1 => Some(0),
            _ => None,
        };
        let mut group: Option<Box<str>> = Some((*pick(&mut self.rng, GROUPS)).into());
        if is_bulk {
            // One long backlog.
            group = Some(GROUPS[0].into());
        }
        let mut deduplication = None;
        match known.attributes.kind {
            QueueKind::Standard => {
                let is_limited = known.attributes.settings.groups.is_some();
                if is_limited && let Some(first) = &first_group {
                    // What goes to one shard is one call.
                    group = Some(first.clone());
                } else if !is_limited && self.rng.u8(..5) > 0 {
                    group = None;
                }
            }
            QueueKind::Fifo { deduplication: scope } => {
                // What goes to one shard is one call.
                let is_by_group = scope == DeduplicationScope::MessageGroup;
                if is_by_group && first_group.is_some() {
                    group = first_group;
                }
                if !is_bulk && self.rng.bool() {
                    deduplication = Some(self.deduplication_id(queue));
                }
            }
        }
        let is_urgent =
            known.attributes.kind == QueueKind::Standard && group.is_none() && self.rng.u8(..4) == 0;
        let priority = if is_urgent { self.rng.u8(1..=PRIORITY_MAX) } else { 0 };
        SentMessage { group, deduplication, delay_ms, bytes, priority }
    }

    /// A new id, or one that was used before, in any message group.
    fn deduplication_id(&mut self, queue: QueueNumber) -> u128 {
        let ids = self.deduplication_ids.entry(queue).or_default();
        if self.rng.u8(..5) < 2 && !ids.is_empty() {
            return *pick(&mut self.rng, ids);
        }
        self.next_deduplication_id += 1;
        let hash = xxh3_128(format!("{queue} {}", self.next_deduplication_id).as_bytes());
        if ids.len() >= IDS_KEPT {
            ids.swap_remove(self.rng.usize(..ids.len()));
        }
        ids.push(hash);
        hash
    }
}
