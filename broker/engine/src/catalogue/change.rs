//! Changes of the catalogue, as the shards take them.

use crate::attributes::{QueueAttributes, QueueId};
use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::REWINDS_MAX;

/// Deleted messages of a queue came back. Each shard does each rewind once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rewind {
    /// Counts from 1 in the life of a queue.
    pub number: u64,
    /// Those that were sent at this stamp or later came back.
    pub start_ms: u64,
}

impl Rewind {
    pub(crate) fn encode(&self, out: &mut Writer) {
        out.int(self.number).int(self.start_ms);
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { number: from.int()?, start_ms: from.int()? })
    }
}

/// Dead letters of a queue go back to where they came from, or did. Each shard begins each redrive once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Redrive {
    /// Counts from 1 in the life of a queue.
    pub number: u64,
    /// Where they go; None: each to the queue that gave it up.
    pub target: Option<QueueId>,
    /// Whether it was ordered by somebody who reaches only the queues of some namespaces. Without a target, they then go only to
    /// queues whose dead letters still come here.
    pub is_by_owner: bool,
    /// Whether what has not gone yet stays.
    pub is_stopped: bool,
    /// Stamp of the order.
    pub started_ms: u64,
    /// Messages a second at most, of all shards together; None: as many as the broker can move.
    pub rate: Option<u16>,
    /// Shards that had messages to give then. Each gives an equal part of the rate.
    pub shards: u16,
}

impl Redrive {
    pub(crate) fn encode(redrive: Option<&Self>, out: &mut Writer) {
        out.int(redrive.map_or(0, |redrive| redrive.number));
        if let Some(Self { number: _, target, is_by_owner, is_stopped, started_ms, rate, shards }) = redrive {
            out.flag(*is_stopped).int_option(target.map(|target| u64::from(target.0)));
            out.int(*started_ms).int_option(rate.map(u64::from)).int(u64::from(*shards));
            out.flag(*is_by_owner);
        }
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Option<Self>, DecodeError> {
        let number = from.int()?;
        if number == 0 {
            return Ok(None);
        }
        Ok(Some(Self {
            number,
            is_stopped: from.flag()?,
            target: from.int32_option()?.map(QueueId),
            started_ms: from.int()?,
            rate: from.int16_option()?,
            shards: from.int16()?,
            is_by_owner: from.flag()?,
        }))
    }
}

/// A redrive that was over when the next one began.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PastRedrive {
    /// What was ordered.
    pub order: Redrive,
    /// Messages that were ready when it began.
    pub total: u64,
    /// Messages that went to another queue.
    pub moved: u64,
    /// Messages that could not go.
    pub kept: u64,
}

impl PastRedrive {
    pub(crate) fn encode(&self, out: &mut Writer) {
        Redrive::encode(Some(&self.order), out);
        out.int(self.total).int(self.moved).int(self.kept);
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let order = Redrive::decode(from)?.ok_or_else(|| from.error())?;
        Ok(Self { order, total: from.int()?, moved: from.int()?, kept: from.int()? })
    }
}

/// One change of the catalogue, as shards take it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// The queue exists with these attributes.
    ///
    /// From engine version 4 on, a command may have several changes of one queue in a row. The last says what the queue is now. Each of
    /// the others names an earlier epoch that stays in the trash, and its redrive is the return of that epoch's messages.
    Put {
        /// Its number.
        queue: QueueId,
        /// One more after each purge. What an older epoch holds is gone.
        epoch: u32,
        /// The latest rewinds, oldest first, up to [`REWINDS_MAX`].
        rewinds: Vec<Rewind>,
        /// The latest redrive.
        redrive: Option<Redrive>,
        /// All attributes.
        attributes: QueueAttributes,
    },
    /// The queue is deleted.
    Remove {
        /// Its number.
        queue: QueueId,
    },
}

impl Change {
    /// The queue that changes.
    pub fn queue(&self) -> QueueId {
        match self {
            Self::Put { queue, .. } | Self::Remove { queue } => *queue,
        }
    }

    pub(crate) fn encode(&self, out: &mut Writer) {
        match self {
            Self::Put { queue, epoch, rewinds, redrive, attributes } => {
                out.u8(1).int(u64::from(queue.0)).int(u64::from(*epoch)).list(rewinds, Rewind::encode);
                Redrive::encode(redrive.as_ref(), out);
                attributes.encode(out);
            }
            Self::Remove { queue } => _ = out.u8(2).int(u64::from(queue.0)),
        }
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let tag = from.u8()?;
        let queue = QueueId(from.int32()?);
        match tag {
            1 => Ok(Self::Put {
                queue,
                epoch: from.int32()?,
                rewinds: from.list(REWINDS_MAX, Rewind::decode)?,
                redrive: Redrive::decode(from)?,
                attributes: QueueAttributes::decode(from)?,
            }),
            2 => Ok(Self::Remove { queue }),
            _ => Err(from.error()),
        }
    }
}
