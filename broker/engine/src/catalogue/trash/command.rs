//! What a log entry asks of the trash.

use crate::attributes::QueueId;
use crate::codec::{DecodeError, Reader, Writer};

/// One operation on the trash. `id` is that of a [`TrashEntry`](super::TrashEntry).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TrashCommand {
    /// Says for how long the entries of later purges and deletions stay. Those that exist keep their time.
    KeepFor {
        /// 0, as at first: purges and deletions make no entries.
        seconds: u32,
    },
    /// Makes a deleted queue exist again, with its id and its messages. Nobody declares it.
    Restore {
        /// The entry.
        id: u64,
        /// A name that is free.
        name: Box<str>,
    },
    /// Puts the messages of an entry behind those of a queue or subscription of the same tenant. A purge of that queue ends it.
    Return {
        /// The entry.
        id: u64,
        /// Where to. While the queue of the entry exists, it must be that one.
        target: QueueId,
    },
    /// Drops an entry with its messages.
    Erase {
        /// The entry.
        id: u64,
    },
    /// Drops an entry if its time is over, unless its messages are returning.
    Expire {
        /// The entry.
        id: u64,
    },
    /// Drops an entry to make room, unless its messages are returning, and counts them.
    Evict {
        /// The entry.
        id: u64,
        /// How many messages the sender found in it.
        messages: u64,
    },
}

impl TrashCommand {
    pub(in crate::catalogue) fn encode(&self, out: &mut Writer) {
        match self {
            Self::KeepFor { seconds } => out.u8(1).int((*seconds).into()),
            Self::Restore { id, name } => out.u8(2).int(*id).blob(name.as_bytes()),
            Self::Return { id, target } => out.u8(3).int(*id).int(target.0.into()),
            Self::Erase { id } => out.u8(4).int(*id),
            Self::Expire { id } => out.u8(5).int(*id),
            Self::Evict { id, messages } => out.u8(6).int(*id).int(*messages),
        };
    }

    pub(in crate::catalogue) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match from.u8()? {
            1 => Self::KeepFor { seconds: from.int32()? },
            2 => Self::Restore { id: from.int()?, name: from.text()?.into() },
            3 => Self::Return { id: from.int()?, target: QueueId(from.int32()?) },
            4 => Self::Erase { id: from.int()? },
            5 => Self::Expire { id: from.int()? },
            6 => Self::Evict { id: from.int()?, messages: from.int()? },
            _ => return Err(from.error()),
        })
    }
}
