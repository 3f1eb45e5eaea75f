//! Commands: what a log entry asks of a shard, and how it is written. Time comes in with the entry.

mod new_message;

use crate::attributes::QueueId;
use crate::catalogue::Change;
use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::{CHANGES_MAX, ENTRY_BODIES_MAX};
use crate::message::{DeliveryId, LaneId, QueueEpoch};
use crate::take::{Chosen, Fate};
use crate::version::EngineVersion;

pub use new_message::{NewMessage, Origin, PulledDeadLetter};

/// What a stale receipt handle does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StaleHandle {
    /// It is refused (CMQ, SQS FIFO).
    Refuse,
    /// It still works (SQS standard), unless very many leases ended at once. From engine version 2 on it also deletes or hides a message
    /// of a standard queue that was received again; [`Command::CompleteAndSend`] always needs the latest handle.
    Accept,
}

impl StaleHandle {
    fn encode(self, out: &mut Writer) -> &mut Writer {
        out.flag(self == Self::Accept)
    }

    fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(if from.flag()? { Self::Accept } else { Self::Refuse })
    }
}

/// One operation on a shard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Brings the shard's copy of the catalogue to `revision`.
    Catalogue {
        /// Revision of the catalogue that the shard has afterwards.
        revision: u64,
        /// Whether the changes are the whole catalogue: queues that they do not name are gone.
        is_complete: bool,
        /// In the order of their revisions.
        changes: Vec<Change>,
    },
    /// Stores messages, all or none.
    Send {
        /// Where to.
        queue: QueueId,
        /// 1 to [`ENTRY_BODIES_MAX`].
        messages: Vec<NewMessage>,
    },
    /// Hands out up to `max` messages.
    Receive {
        /// Where from.
        queue: QueueId,
        /// 1 to 16 for clients; dispatchers take more.
        max: u16,
        /// Bytes of their bodies at most: room that was set aside for them.
        max_bytes: u32,
        /// Length of the leases; None means the queue's own visibility timeout.
        visibility_ms: Option<u64>,
        /// Hash of an attempt id. Repeated with the same one, the command hands the same messages out again, under the same
        /// handles, as long as all of them are out as it left them, and for as long as a deduplication id is remembered. Only
        /// FIFO queues know it.
        attempt: Option<u128>,
    },
    /// Finishes messages that were handed out.
    ///
    /// From engine version 4 on, a single delivery of generation 0 needs no lease: it finishes a message that is ready. That is how the
    /// broker ends the move of a chosen message, once it has stored it elsewhere.
    Delete {
        /// Which deliveries, up to [`ENTRY_BODIES_MAX`].
        deliveries: Vec<DeliveryId>,
        /// What a handle does whose lease has ended.
        stale: StaleHandle,
    },
    /// Finishes a message that was handed out and stores the one that follows it: both or neither. Repeated with the same
    /// content, it answers as the first time, for as long as a deduplication id is remembered.
    ///
    /// From engine version 6 on, the new message is no duplicate of the finished one, nor of those that this has followed.
    CompleteAndSend {
        /// Which delivery is finished.
        finished: DeliveryId,
        /// What a handle does whose lease has ended.
        stale: StaleHandle,
        /// Where the next message goes.
        queue: QueueId,
        /// The next message.
        message: NewMessage,
        /// Hash of its text and attributes: with another one, the command is no repetition.
        content: u64,
    },
    /// Changes for how long messages that were handed out stay hidden.
    ChangeVisibility {
        /// Which deliveries, up to [`ENTRY_BODIES_MAX`], and for how many milliseconds from now; 0 makes a message ready.
        deliveries: Vec<(DeliveryId, u64)>,
        /// What a handle does whose lease has ended.
        stale: StaleHandle,
    },
    /// Does what is due: delays, leases and ages that end.
    Expire,
    /// Finishes a message whatever its state, as an operator asks. The generation does not matter, except that of [`DeliveryId::if_ready`].
    ///
    /// From engine version 4 on, it is counted as a removal, and the end of a segment of rewind history or trash names that whole segment.
    Remove {
        /// Which message.
        message: DeliveryId,
    },
    /// Sends a dead letter back, as an operator asks. It begins a new life there.
    Redrive {
        /// Which message. It must be ready.
        message: DeliveryId,
        /// Where to; None: to the queue that gave it up.
        target: Option<QueueId>,
    },
    /// Makes a message ready that is in flight or delayed, as an operator asks.
    Return {
        /// Which delivery of which message; generation 0 of one that is delayed.
        message: DeliveryId,
    },
    /// From here on, commands mean what a newer engine version says.
    Raise(EngineVersion),
    /// Gives chosen messages a fate, from engine version 6 on. Until then, the commands for single messages do that.
    Take {
        /// Their epoch, which is live or in the trash.
        queue: QueueEpoch,
        /// What becomes of them.
        fate: Fate,
        /// Up to [`TAKE_MESSAGES_MAX`](crate::limits::TAKE_MESSAGES_MAX). Those that move arrive in this order.
        messages: Vec<Chosen>,
    },
    /// Sets for how long messages are kept that expire or are discarded from now on. It needs engine version 6.
    KeepTrash {
        /// 0: not at all.
        seconds: u32,
    },
}

impl Command {
    /// How many bodies of the entry belong to this command.
    pub fn bodies(&self) -> usize {
        self.messages().len()
    }

    /// The messages that it stores, in the order of their bodies.
    pub fn messages(&self) -> &[NewMessage] {
        match self {
            Self::Send { messages, .. } => messages,
            Self::CompleteAndSend { message, .. } => std::slice::from_ref(message),
            _ => &[],
        }
    }

    /// The queue that it is for; None: for none, or for whatever is due.
    pub fn queue(&self) -> Option<QueueId> {
        match self {
            Self::Send { queue, .. } | Self::Receive { queue, .. } | Self::CompleteAndSend { queue, .. } => {
                Some(*queue)
            }
            Self::Delete { deliveries, .. } => deliveries.first().map(|first| first.queue.queue),
            Self::ChangeVisibility { deliveries, .. } => {
                deliveries.first().map(|(first, _)| first.queue.queue)
            }
            Self::Remove { message } | Self::Return { message } | Self::Redrive { message, .. } => {
                Some(message.queue.queue)
            }
            Self::Take { queue, .. } => Some(queue.queue),
            Self::Catalogue { .. } | Self::Expire | Self::Raise(_) | Self::KeepTrash { .. } => None,
        }
    }

    /// Appends the command to an entry.
    pub fn encode(&self, out: &mut Writer) {
        match self {
            Self::Catalogue { revision, is_complete, changes } => {
                out.u8(1).int(*revision).flag(*is_complete).list(changes, Change::encode);
            }
            Self::Send { queue, messages } => {
                out.u8(2).int(u64::from(queue.0)).list(messages, NewMessage::encode);
            }
            Self::Receive { queue, max, max_bytes, visibility_ms, attempt } => {
                out.u8(if attempt.is_some() { 12 } else { 3 });
                out.int(u64::from(queue.0)).int(u64::from(*max)).int(u64::from(*max_bytes));
                out.int_option(*visibility_ms);
                out.bytes.extend(attempt.iter().flat_map(|attempt| attempt.to_be_bytes()));
            }
            Self::Delete { deliveries, stale } => {
                stale.encode(out.u8(4)).list(deliveries, DeliveryId::encode);
            }
            Self::ChangeVisibility { deliveries, stale } => {
                stale.encode(out.u8(6)).list(deliveries, |(delivery, visibility_ms), out| {
                    delivery.encode(out);
                    out.int(*visibility_ms);
                });
            }
            Self::CompleteAndSend { finished, stale, queue, message, content } => {
                finished.encode(stale.encode(out.u8(11)).int(u64::from(queue.0)).int(*content));
                message.encode(out);
            }
            Self::Expire => _ = out.u8(5),
            Self::Raise(version) => _ = version.encode(out.u8(7)),
            Self::Remove { message } => message.encode(out.u8(8)),
            Self::Return { message } => message.encode(out.u8(9)),
            Self::Redrive { message, target } => {
                message.encode(out.u8(10).int_option(target.map(|target| u64::from(target.0))));
            }
            Self::Take { queue, fate, messages } => {
                fate.encode(out.u8(13).int(queue.queue.0.into()).int(queue.epoch.into()));
                Chosen::encode_all(messages, out);
            }
            Self::KeepTrash { seconds } => _ = out.u8(14).int((*seconds).into()),
        }
    }

    /// Takes a command from an entry.
    ///
    /// # Errors
    /// When the bytes are damaged or from a newer version.
    pub fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match from.u8()? {
            1 => {
                let revision = from.int()?;
                let is_complete = from.flag()?;
                Self::Catalogue { revision, is_complete, changes: from.list(CHANGES_MAX, Change::decode)? }
            }
            2 => Self::Send {
                queue: QueueId(from.int32()?),
                messages: from.list(ENTRY_BODIES_MAX, NewMessage::decode)?,
            },
            kind @ (3 | 12) => Self::Receive {
                queue: QueueId(from.int32()?),
                max: u16::try_from(from.int()?).map_err(|_| from.error())?,
                max_bytes: from.int32()?,
                visibility_ms: from.int_option()?,
                attempt: if kind == 12 { Some(u128::from_be_bytes(from.array()?)) } else { None },
            },
            4 => {
                let stale = StaleHandle::decode(from)?;
                Self::Delete { deliveries: from.list(ENTRY_BODIES_MAX, DeliveryId::decode)?, stale }
            }
            5 => Self::Expire,
            6 => {
                let stale = StaleHandle::decode(from)?;
                let changed = |from: &mut Reader<'_>| Ok((DeliveryId::decode(from)?, from.int()?));
                Self::ChangeVisibility { deliveries: from.list(ENTRY_BODIES_MAX, changed)?, stale }
            }
            7 => Self::Raise(EngineVersion::decode(from)?),
            8 => Self::Remove { message: DeliveryId::decode(from)? },
            9 => Self::Return { message: DeliveryId::decode(from)? },
            10 => {
                let target = from.int32_option()?.map(QueueId);
                Self::Redrive { message: DeliveryId::decode(from)?, target }
            }
            11 => {
                let (stale, queue) = (StaleHandle::decode(from)?, QueueId(from.int32()?));
                let (content, finished) = (from.int()?, DeliveryId::decode(from)?);
                Self::CompleteAndSend { finished, stale, queue, message: NewMessage::decode(from)?, content }
            }
            13 => Self::Take {
                queue: QueueEpoch { queue: QueueId(from.int32()?), epoch: from.int32()? },
                fate: Fate::decode(from)?,
                messages: Chosen::decode_all(from)?,
            },
            14 => Self::KeepTrash { seconds: from.int32()? },
            _ => return Err(from.error()),
        })
    }
}

impl DeliveryId {
    pub(crate) fn encode(&self, out: &mut Writer) {
        out.int(u64::from(self.queue.queue.0))
            .int(u64::from(self.queue.epoch))
            .int(self.lane.0)
            .int(self.sequence)
            .int(u64::from(self.generation));
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            queue: QueueEpoch { queue: QueueId(from.int32()?), epoch: from.int32()? },
            lane: LaneId(from.int()?),
            sequence: from.int()?,
            generation: from.int32()?,
        })
    }
}
