//! Messages that have lost their place by damage, and what entries and rows, however old, tell of them.

use crate::attributes::QueueId;
use crate::chunk::Chunk;
use crate::command::Command;
use crate::lane::Lane;
use crate::message::{BodyRef, Slot};
use crate::queue::priority_of;
use crate::row::RowKey;

/// A message whose body is there, and that no lane has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stray {
    /// Where it was last; None: nothing tells.
    pub queue: Option<QueueId>,
    /// The newest epoch of that queue that a row names.
    pub epoch: u32,
    /// Body, send and receives.
    pub slot: Slot,
    /// Message group.
    pub group: Option<Box<str>>,
    /// Priority.
    pub priority: u8,
    /// Hidden for so long after its send; None means the queue's own delay.
    pub delay_ms: Option<u64>,
}

impl Stray {
    /// The messages that the commands of an entry send.
    pub fn all_in_entry(commands: &[Command], index: u64, stamp_ms: u64) -> Vec<Self> {
        let messages =
            commands.iter().flat_map(|command| command.messages().iter().map(|sent| (command.queue(), sent)));
        let strays = messages.zip(0..).map(|((queue, message), position)| Self {
            queue,
            epoch: 0,
            slot: Slot::new(BodyRef { index, position }, message.bytes, stamp_ms),
            group: message.group.clone(),
            priority: message.priority(),
            delay_ms: message.delay_ms,
        });
        strays.collect()
    }

    /// The messages that a row of a shard names, as far as it can be read.
    pub fn all_in_row(key: &RowKey, row: &[u8]) -> Vec<Self> {
        let (epoch, lane, slots) = match *key {
            RowKey::Lane(epoch, id) => {
                let slots = |lane: Lane| Vec::from_iter(lane.open_slots().map(|(_, slot)| (slot, 0)));
                (epoch, id, Lane::decode(row).map(slots).unwrap_or_default())
            }
            RowKey::Records(epoch, id, number) => (epoch, id, Lane::slots_of_records(number, row)),
            RowKey::Chunk(key) => {
                let slots = |chunk: Chunk| Vec::from_iter(chunk.slots().iter().map(|slot| (*slot, 0)));
                (key.queue, key.lane, Chunk::decode(row).map(slots).unwrap_or_default())
            }
            RowKey::Machine
            | RowKey::Queue(_)
            | RowKey::Deduplication(..)
            | RowKey::DeduplicationBlock(..) => return Vec::new(),
        };
        let (queue, priority) = (Some(epoch.queue), priority_of(lane));
        let stray = |(slot, delay_ms)| Self {
            queue,
            epoch: epoch.epoch,
            slot,
            group: None,
            priority,
            delay_ms: Some(delay_ms),
        };
        slots.into_iter().map(stray).collect()
    }

    /// Takes what another row tells of the same message, if that is newer.
    pub fn learn(&mut self, other: Self) {
        let progress = |stray: &Self| {
            let Slot { sent_ms, dead_letter, receive_count, .. } = stray.slot;
            let moved_ms = dead_letter.map(|dead_letter| dead_letter.moved_ms);
            // A record knows the delay. An entry may only say that it was that of the queue, and a chunk says nothing.
            let delay = (stray.delay_ms != Some(0), stray.delay_ms.is_some());
            stray.queue.map(|_| (sent_ms, moved_ms, receive_count, delay))
        };
        let newest = (self.queue == other.queue).then_some(self.epoch.max(other.epoch));
        if progress(&other) > progress(self) {
            *self = Self { group: self.group.take().or(other.group), ..other };
        }
        self.epoch = newest.unwrap_or(self.epoch);
    }
}
