//! Transfers: sends of messages that the broker has already, in a [relay](QueueAttributes::is_relay). They need engine version 3.
//!
//! Source and target may be on different shards, so a transfer is a send and then a delete, and a crash between the two repeats the
//! send. A [`Sequence`] makes it idempotent, as a producer sequence does in Kafka: the target's shard keeps the highest number that it has
//! stored as a durable watermark, and ignores what is not above it.
//!
//! [`NewMessage`] and [`QueueAttributes`] are released types, so both marks are values outside the range of an existing field.

use crate::attributes::{QueueAttributes, QueueId};
use crate::command::NewMessage;

/// Bits of [`NewMessage::priority`]. A transfer has no priority.
const TRANSFER: u8 = 0x80;
const FAN_OUT: u8 = 0x01;
/// [`NewMessage::deduplication`] holds a [`Sequence`].
const SEQUENCED: u8 = 0x02;
/// The [`QueueAttributes::group_max_in_flight`] of a relay.
pub(crate) const RELAY: Option<u32> = Some(u32::MAX);

/// What a transfer does to the stored bytes, once its source is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Transfer {
    /// It frees as much as it takes.
    Move,
    /// It is one of several copies.
    FanOut,
}

/// The position of a message in an ordered stream.
///
/// The messages of one send must be of one stream, in rising order, and a send must wait until all earlier messages for its queue and
/// shard are stored somewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sequence {
    pub(crate) source: QueueId,
    pub(crate) stream: u32,
    pub(crate) number: u64,
}

impl Sequence {
    /// A position in one of the streams of `source`. Its watermarks are deleted with that queue.
    pub fn new(source: QueueId, stream: u32, number: u64) -> Self {
        Self { source, stream, number }
    }
}

impl NewMessage {
    /// Makes it a transfer. A `sequence` replaces its deduplication id.
    pub fn set_transfer(&mut self, transfer: Transfer, sequence: Option<Sequence>) {
        self.priority = TRANSFER | if transfer == Transfer::FanOut { FAN_OUT } else { 0 };
        if let Some(Sequence { source, stream, number }) = sequence {
            self.priority |= SEQUENCED;
            self.deduplication =
                Some(u128::from(source.0) << 96 | u128::from(stream) << 64 | u128::from(number));
        }
    }

    /// None: a client sends it.
    pub fn transfer(&self) -> Option<Transfer> {
        let kind = if self.priority & FAN_OUT == 0 { Transfer::Move } else { Transfer::FanOut };
        (self.priority & !(FAN_OUT | SEQUENCED) == TRANSFER).then_some(kind)
    }

    pub(crate) fn sequence(&self) -> Option<Sequence> {
        let packed = self.deduplication.filter(|_| self.is_sequenced())?;
        Some(Sequence::new(QueueId((packed >> 96) as u32), (packed >> 64) as u32, packed as u64))
    }

    /// The hash for the deduplication window.
    pub(crate) fn deduplication_hash(&self) -> Option<u128> {
        self.deduplication.filter(|_| !self.is_sequenced() && self.tick().is_none())
    }

    /// The priority that decides its lane.
    pub(crate) fn lane_priority(&self) -> u8 {
        if self.transfer().is_some() || self.tick().is_some() { 0 } else { self.priority }
    }

    fn is_sequenced(&self) -> bool {
        self.priority & !FAN_OUT == TRANSFER | SEQUENCED
    }
}

impl QueueAttributes {
    /// Whether this is a hidden queue of engine version 3. It ignores message groups, so its backlog takes no state memory, and a FIFO
    /// relay hands out the messages of a shard in the order of their addresses.
    ///
    /// Lanes that an upgrade or a repair left in a FIFO relay go first, and their messages have no place in that order.
    pub fn is_relay(&self) -> bool {
        self.group_max_in_flight == RELAY
    }
}
