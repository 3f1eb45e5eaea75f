//! Transfers: sends of messages that the broker has already, in a [relay](crate::attributes::QueueAttributes::is_relay). They need engine version 3.
//!
//! Source and target may be on different shards, so a transfer is a send and then a delete, and a crash between the two repeats the
//! send. A [`Sequence`] makes it idempotent, as a producer sequence does in Kafka: the target's shard keeps the highest number that it has
//! stored as a durable watermark, and ignores what is not above it.

use crate::attributes::QueueId;

/// The label in which a subscription keeps the cursors of its replay. They pass a record once its transfer is stored, as a delete would.
pub const REPLAY_LABEL: &str = "engine:replay";

/// What a transfer does to the stored bytes, once its source is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

    pub(crate) fn pack(self) -> u128 {
        u128::from(self.source.0) << 96 | u128::from(self.stream) << 64 | u128::from(self.number)
    }

    pub(crate) fn unpack(packed: u128) -> Self {
        Self::new(QueueId((packed >> 96) as u32), (packed >> 64) as u32, packed as u64)
    }
}
