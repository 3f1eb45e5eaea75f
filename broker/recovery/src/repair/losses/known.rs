//! The bodies that a shard names. Rows of different times may name one twice, and then only one of its messages may stay.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::browse::{MessageState, MessageView, Seen};
use cmq_engine::message::BodyRef;
use cmq_replication::offline::GroupImage;
use cmq_storage::offline::Image;

/// Each list is packed and in order.
#[derive(Default)]
pub(super) struct Known {
    stored: Vec<u64>,
    /// Those that a rewind could bring back.
    deleted: Vec<u64>,
    /// Those in trash lanes.
    trashed: Vec<u64>,
    /// Those of them that are also stored, because an undo has brought them back.
    undone: BTreeSet<BodyRef>,
}

impl Known {
    pub(super) fn of(group: &GroupImage, image: &Image) -> Self {
        let mut known = Self::default();
        group.survey(image, |seen| {
            let Seen::Message(message) = seen else { return };
            let list = match message.state {
                MessageState::Deleted => &mut known.deleted,
                MessageState::Trashed { .. } => &mut known.trashed,
                _ => &mut known.stored,
            };
            list.push(message.slot.body.packed());
        });
        for list in [&mut known.stored, &mut known.deleted, &mut known.trashed] {
            list.sort_unstable();
        }
        if known.trashed.iter().any(|body| known.stored.binary_search(body).is_ok()) {
            known.undone = known.find_undone(group, image);
        }
        known
    }

    /// An undo gives a message a new send time. With the same time, the trash has it last.
    fn find_undone(&self, group: &GroupImage, image: &Image) -> BTreeSet<BodyRef> {
        let mut latest = BTreeMap::new();
        group.survey(image, |seen| {
            if let Seen::Message(MessageView { slot, state, .. }) = seen
                && times(&self.stored, slot.body) > 0
                && times(&self.trashed, slot.body) > 0
            {
                let life = (slot.sent_ms, matches!(state, MessageState::Trashed { .. }));
                latest.entry(slot.body).and_modify(|latest| *latest = life.max(*latest)).or_insert(life);
            }
        });
        latest.into_iter().filter(|(_, (_, is_trashed))| !is_trashed).map(|(body, _)| body).collect()
    }

    /// How many times a body is named that was named before.
    pub(super) fn repeated(self) -> usize {
        let mut all = [self.stored, self.deleted, self.trashed].concat();
        all.sort_unstable();
        all.windows(2).filter(|pair| pair[0] == pair[1]).count()
    }

    pub(super) fn has(&self, body: BodyRef) -> bool {
        [&self.stored, &self.deleted, &self.trashed].into_iter().any(|list| times(list, body) > 0)
    }

    /// Whether another message keeps this body. Two with one body would stop the broker when the first is deleted. `met` counts the
    /// repeated bodies during one survey.
    pub(super) fn is_outdated(&self, message: &MessageView, met: &mut BTreeMap<BodyRef, usize>) -> bool {
        let body = message.slot.body;
        let mut meet = || *met.entry(body).and_modify(|met| *met += 1).or_insert(1);
        let is_in_trash = times(&self.trashed, body) > 0 && !self.undone.contains(&body);
        let (list, is_elsewhere) = match message.state {
            MessageState::Deleted => {
                // Its whole segment goes with it, so the newest one stays, which is met last.
                let times = times(&self.deleted, body);
                return times > 1 && meet() < times;
            }
            MessageState::Trashed { .. } => (&self.trashed, !is_in_trash),
            _ => (&self.stored, is_in_trash),
        };
        is_elsewhere || times(&self.deleted, body) > 0 || times(list, body) > 1 && meet() > 1
    }
}

fn times(sorted: &[u64], body: BodyRef) -> usize {
    let first = sorted.partition_point(|other| *other < body.packed());
    sorted[first..].iter().take_while(|other| **other == body.packed()).count()
}
