//! Engine version 6: what expires or is discarded stays in the trash for a time, where no client finds it.

use cmq_engine::attributes::QueueId;
use cmq_engine::browse::{MessageState, MessageView};
use cmq_engine::ledger::RemovalCause;
use cmq_engine::message::BodyRef;
use cmq_engine::shard::TrashLanes;

use super::{Kept, Message, Model, Queue};

/// A message that an undo could bring back.
#[derive(Clone, Debug)]
pub(super) struct Trashed {
    /// It is lost if its segment was dropped.
    pub(super) kept: Kept,
    cause: RemovalCause,
    at_ms: u64,
    until_ms: u64,
}

impl Queue {
    fn undoable(&self) -> impl Iterator<Item = &Trashed> {
        self.trash.iter().filter(|trashed| !trashed.kept.is_lost)
    }

    /// Nothing is due any more.
    pub(super) fn check_trash_in_time(&self, now: u64) {
        let late = self.trash.iter().find(|trashed| trashed.kept.is_lost || trashed.until_ms <= now);
        assert!(late.is_none(), "{late:?} is still in the trash at {now}");
    }
}

impl Model {
    pub(crate) fn has_takes(&self) -> bool {
        self.version_6_from.is_some()
    }

    pub(crate) fn keep_trash(&mut self, seconds: u32) {
        self.trash_seconds = self.has_takes().then_some(seconds);
    }

    pub(crate) fn trash_seconds(&self) -> u32 {
        if self.has_takes() { self.trash_seconds.unwrap_or(86_400) } else { 0 }
    }

    /// Counts a message that was taken out of its queue, and keeps it. Returns its body if the shard keeps no trash.
    pub(super) fn put_in_trash(
        &mut self,
        id: QueueId,
        message: &Message,
        cause: RemovalCause,
        now: u64,
    ) -> Option<BodyRef> {
        self.count_removed(id, cause, 1, now);
        let until_ms = now + u64::from(self.trash_seconds()) * 1_000;
        if until_ms == now {
            return Some(message.body);
        }
        let trashed = Trashed { kept: message.to_kept(), cause, at_ms: now, until_ms };
        self.queues.get_mut(&id).expect("it had the message").trash.push(trashed);
        None
    }

    /// Forgets a message of the trash, and checks that it had to go; answers whether there is one.
    pub(super) fn forget_trashed(&mut self, body: &BodyRef, now: u64) -> bool {
        for queue in self.queues.values_mut() {
            if let Some(at) = queue.trash.iter().position(|trashed| trashed.kept.body == *body) {
                let trashed = queue.trash.remove(at);
                assert!(trashed.kept.is_lost || trashed.until_ms <= now, "{trashed:?} was freed at {now}");
                return true;
            }
        }
        false
    }

    /// The messages of a segment give way, and are counted.
    pub(super) fn drop_trash(&mut self, id: QueueId, segment: &[MessageView], now: u64) {
        let trash = &mut self.queues.get_mut(&id).expect("a queue with trash is there").trash;
        for view in segment {
            let trashed = trash.iter_mut().find(|trashed| trashed.kept.body == view.slot.body);
            trashed.expect("it was in the trash").kept.is_lost = true;
        }
        self.count_removed(id, RemovalCause::TrashDropped, segment.len() as u64, now);
    }

    pub(crate) fn trashed_bodies(&self, id: QueueId) -> impl Iterator<Item = BodyRef> {
        self.queues.get(&id).into_iter().flat_map(|queue| &queue.trash).map(|trashed| trashed.kept.body)
    }

    pub(crate) fn check_trash_sums(&self, id: QueueId, lanes: TrashLanes) {
        let queue = &self.queues[&id];
        let count = |cause| queue.undoable().filter(|trashed| trashed.cause == cause).count() as u64;
        let bytes = queue.undoable().map(|trashed| u64::from(trashed.kept.bytes)).sum();
        let expected = (count(RemovalCause::Expired), count(RemovalCause::Removed), bytes);
        assert_eq!((lanes.expired, lanes.discarded, lanes.bytes), expected);
        let first_ms = queue.undoable().map(|trashed| trashed.at_ms).min();
        assert_eq!(lanes.oldest.is_some(), first_ms.is_some());
        assert!(lanes.oldest.map(|oldest| oldest.removed_ms) <= first_ms, "{lanes:?} hides {first_ms:?}");
    }

    /// Checks a walk over the trash of a queue. It shows the messages of one cause and priority in the order of their removal.
    pub(crate) fn check_trash_walk(&self, id: QueueId, seen: &[MessageView]) {
        let shown = |view: &MessageView| {
            let (MessageState::Trashed { cause, at_ms, priority }, slot) = (view.state, view.slot) else {
                panic!("{view:?} is not in the trash");
            };
            ((cause, priority), at_ms, slot.body, slot.bytes, slot.sent_ms, slot.dead_letter)
        };
        let known = |Trashed { kept, cause, at_ms, .. }: &Trashed| {
            ((*cause, kept.line.priority()), *at_ms, kept.body, kept.bytes, kept.sent_ms, kept.dead_letter)
        };
        let mut shown = Vec::from_iter(seen.iter().map(shown));
        let mut known = Vec::from_iter(self.queues.get(&id).into_iter().flat_map(Queue::undoable).map(known));
        shown.sort_by_key(|it| it.0);
        known.sort_by_key(|it| it.0);
        assert_eq!(shown, known);
    }
}
