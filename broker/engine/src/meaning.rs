//! What commands mean, where that depends on the engine version or on the state, so that their decoding cannot say it.
//!
//! Logs hold these meanings as values that a field otherwise never has. Only this module knows them, and the list is closed.
//!
//! | Stored as | Means | From engine version |
//! |---|---|--:|
//! | a delete of one delivery with generation 0 | [`Action::FinishMove`] | 4 |
//! | a removal with generation `u32::MAX` | [`Action::RemoveIfReady`] | 3 |
//! | a removal of a place behind all messages of a segment | [`Action::RemoveSegment`] | 4 |
//! | further puts of a queue before its own change | its [`TrashedEpoch`]s; the target of a redrive is where one returns | 4 |
//! | a patch of certain labels alone | [a relabelling](crate::catalogue::CatalogueCommand::is_relabelling), which owners allow | 2 |

mod catalogue;

use crate::attributes::QueueId;
use crate::catalogue::Change;
use crate::command::{Command, NewMessage, Origin, StaleHandle};
use crate::message::{DeliveryId, LaneId, QueueEpoch};
use crate::take::{Chosen, Fate};
use crate::tick::Tick;
use crate::version::EngineVersion;

pub(crate) use catalogue::{QueueUpdate, TrashedEpoch};

/// No delivery has this generation.
const UNLEASED: u32 = 0;
/// No message is delivered so often.
const IF_READY: u32 = u32::MAX;

/// What a shard does for a [`Command`]. The fields are those of the command.
pub(crate) enum Action<'a> {
    /// Brings the shard's copy of the catalogue to a revision.
    Catalogue { revision: u64, is_complete: bool, changes: &'a [Change] },
    /// Raises the engine version.
    Raise(&'a EngineVersion),
    /// Stores the messages of a client or of a transfer.
    Send { queue: QueueId, messages: &'a [NewMessage] },
    /// Stores the message of a schedule and moves its watermark, or neither.
    Tick { queue: QueueId, tick: Tick, message: &'a NewMessage },
    /// Leases messages.
    Receive { queue: QueueId, max: u16, max_bytes: u32, visibility_ms: Option<u64>, attempt: Option<u128> },
    /// Finishes messages by their receipt handles.
    Delete { deliveries: &'a [DeliveryId], stale: StaleHandle },
    /// Finishes a ready message that the broker has stored elsewhere.
    FinishMove(&'a DeliveryId),
    /// Finishes one message and stores another, or neither.
    CompleteAndSend {
        finished: &'a DeliveryId,
        stale: StaleHandle,
        queue: QueueId,
        message: &'a NewMessage,
        content: u64,
    },
    /// Extends or shortens leases.
    ChangeVisibility { deliveries: &'a [(DeliveryId, u64)], stale: StaleHandle },
    /// Does what is due.
    Expire,
    /// Discards a message in any state.
    Remove(&'a DeliveryId),
    /// Discards a message unless it is in flight or delayed.
    RemoveIfReady(&'a DeliveryId),
    /// Discards a whole segment of rewind history or trash.
    RemoveSegment { queue: QueueEpoch, segment: LaneId },
    /// Sends a dead letter back.
    Redrive { message: &'a DeliveryId, target: Option<QueueId> },
    /// Makes a message ready before its time.
    Return(&'a DeliveryId),
    /// Gives chosen messages a fate.
    Take { queue: QueueEpoch, fate: Fate, messages: &'a [Chosen] },
    /// Sets for how long trash lanes keep a message.
    KeepTrash(u32),
}

impl Command {
    /// `ends_segment` says whether a place is behind all messages of a segment.
    pub(crate) fn meaning(
        &self,
        engine: &EngineVersion,
        ends_segment: impl Fn(&DeliveryId) -> bool,
    ) -> Action<'_> {
        match *self {
            Self::Catalogue { revision, is_complete, ref changes } => {
                Action::Catalogue { revision, is_complete, changes }
            }
            Self::Raise(ref version) => Action::Raise(version),
            Self::Send { queue, ref messages } => match &messages[..] {
                [message] if let Origin::Tick(tick) = message.origin => Action::Tick { queue, tick, message },
                _ => Action::Send { queue, messages },
            },
            Self::Receive { queue, max, max_bytes, visibility_ms, attempt } => {
                Action::Receive { queue, max, max_bytes, visibility_ms, attempt }
            }
            Self::Delete { ref deliveries, stale } => match &deliveries[..] {
                [message] if message.generation == UNLEASED && engine.has_ledgers() => {
                    Action::FinishMove(message)
                }
                _ => Action::Delete { deliveries, stale },
            },
            Self::CompleteAndSend { ref finished, stale, queue, ref message, content } => {
                Action::CompleteAndSend { finished, stale, queue, message, content }
            }
            Self::ChangeVisibility { ref deliveries, stale } => {
                Action::ChangeVisibility { deliveries, stale }
            }
            Self::Expire => Action::Expire,
            Self::Remove { ref message } => {
                if engine.has_ledgers() && ends_segment(message) {
                    Action::RemoveSegment { queue: message.queue, segment: message.lane }
                } else if engine.has_conditional_remove() && message.generation == IF_READY {
                    Action::RemoveIfReady(message)
                } else {
                    Action::Remove(message)
                }
            }
            Self::Redrive { ref message, target } => Action::Redrive { message, target },
            Self::Return { ref message } => Action::Return(message),
            Self::Take { queue, fate, ref messages } => Action::Take { queue, fate, messages },
            Self::KeepTrash { seconds } => Action::KeepTrash(seconds),
        }
    }
}

impl DeliveryId {
    /// Names the message for a [`Command::Remove`] that spares it unless it is ready. Engine versions before 3 remove it in any state.
    #[must_use]
    pub fn if_ready(self) -> Self {
        Self { generation: IF_READY, ..self }
    }

    /// Names a ready message for a [`Command::Delete`] of it alone, which ends its move. It needs engine version 4.
    #[must_use]
    pub fn unleased(self) -> Self {
        Self { generation: UNLEASED, ..self }
    }

    /// Names a whole segment for a [`Command::Remove`]. If a rewind brings the segment back first, no message is in this place.
    pub(crate) fn of_segment(queue: QueueEpoch, segment: LaneId) -> Self {
        Self { queue, lane: segment, sequence: u64::MAX, generation: UNLEASED }
    }
}
