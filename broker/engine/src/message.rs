//! Addresses of messages: where the body is in the log, and what a delivery is called.

use crate::attributes::QueueId;
use crate::codec::{DecodeError, Reader, Writer};
use crate::limits::{ENTRY_BODIES_MAX, LOG_INDEX_MAX};
use crate::outcome::Digest;

const POSITION_BITS: u32 = ENTRY_BODIES_MAX.trailing_zeros();
/// Introduces [`DeadLetter::earlier_receives`] in a row. Engine version 1 never writes it.
const EARLIER_RECEIVES_TAG: u8 = 40;
/// Says in a row that the message was received or moved. It stands below the size.
const HAS_PAST: u64 = 1;
/// Says that [`Slot::due_after_seconds`] follows. It stands above the size, and only engine version 6 writes it.
const HAS_DUE: u64 = 1 << (u32::BITS + 1);

/// Address of a body in its shard's log, and so the number of the message in its shard. Grows with every send.
// Its padding would enlarge every slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(Rust, packed(4))]
pub struct BodyRef {
    /// Index of the log entry.
    pub index: u64,
    /// Position among the bodies of the entry.
    pub position: u16,
}

impl BodyRef {
    /// Both in 54 bits, in the order of addresses.
    pub fn packed(self) -> u64 {
        debug_assert!(self.index <= LOG_INDEX_MAX && usize::from(self.position) < ENTRY_BODIES_MAX);
        self.index << POSITION_BITS | u64::from(self.position)
    }

    /// The body that comes `offset` later in the same entry.
    ///
    /// # Panics
    /// When no entry has that many bodies.
    pub fn later(self, offset: usize) -> Self {
        let position = usize::from(self.position) + offset;
        assert!(position < ENTRY_BODIES_MAX, "an entry has at most {ENTRY_BODIES_MAX} bodies");
        Self { index: self.index, position: position as u16 }
    }

    /// The reverse of [`BodyRef::packed`].
    pub fn unpacked(packed: u64) -> Self {
        let position = (packed & (ENTRY_BODIES_MAX as u64 - 1)) as u16;
        Self { index: packed >> POSITION_BITS, position }
    }

    /// As [`BodyRef::unpacked`], for a number read from disk; None when it is out of range.
    pub fn checked(packed: u64) -> Option<Self> {
        let body = Self::unpacked(packed);
        (body.index <= LOG_INDEX_MAX).then_some(body)
    }
}

/// What a queue knows of a message in any state: one slot of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slot {
    /// Where the body is.
    pub body: BodyRef,
    /// Bytes of the body.
    pub bytes: u32,
    /// Receives so far. They go on in the dead-letter queue.
    pub receive_count: u32,
    /// Stamp of the send, which starts the retention clock. A dead letter keeps it, but in a FIFO queue it has that of its move.
    pub sent_ms: u64,
    /// Seconds from `sent_ms` until a receive could get it, rounded up. The end of a backoff and a move renew it. Engine versions
    /// before 6 leave it at 0, and so does the record of a message that is still delayed.
    pub due_after_seconds: u32,
    /// Stamp of the first receive; 0 before it.
    pub first_received_ms: u64,
    /// Where it was given up; None for a message that was sent to its queue.
    pub dead_letter: Option<DeadLetter>,
}

const _: () = assert!(size_of::<Slot>() <= 56, "a larger slot enlarges every record and chunk page");

/// How a message came into a dead-letter queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    /// The queue that gave it up. It may be gone by now.
    pub source: QueueId,
    /// Why it did.
    pub reason: DeadLetterReason,
    /// Stamp of the move.
    pub moved_ms: u64,
    /// Receives before the move, which do not count toward the dead-letter rule of the present queue; 0 if engine version 1 moved it.
    /// Saturates, because a wider number would enlarge every [`Slot`].
    pub earlier_receives: u16,
}

/// Why a queue gives a message up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeadLetterReason {
    /// It was received as often as the queue allows.
    ReceiveCount,
    /// It was not deleted in the time that the queue allows.
    TimeToLive,
}

impl Slot {
    /// A message that was just sent.
    pub const fn new(body: BodyRef, bytes: u32, sent_ms: u64) -> Self {
        Self {
            body,
            bytes,
            receive_count: 0,
            sent_ms,
            due_after_seconds: 0,
            first_received_ms: 0,
            dead_letter: None,
        }
    }

    /// Since when a receive could get it, or up to a second later.
    pub fn due_ms(&self) -> u64 {
        self.sent_ms.saturating_add(u64::from(self.due_after_seconds) * 1_000)
    }

    /// The same message, as if it was never hidden or received.
    #[must_use]
    pub(crate) fn unreceived(self) -> Self {
        let dead_letter = self.dead_letter.map(|moved| DeadLetter { earlier_receives: 0, ..moved });
        Self { receive_count: 0, due_after_seconds: 0, first_received_ms: 0, dead_letter, ..self }
    }

    /// Receives from the queue that holds the message now.
    pub(crate) fn receives_here(&self) -> u32 {
        self.receive_count.saturating_sub(self.dead_letter.map_or(0, |moved| moved.earlier_receives.into()))
    }

    /// The size, and whether anything happened to the message since it was sent: most have no more to say.
    fn bytes_and_flags(&self) -> u64 {
        let has_past = self.receive_count > 0 || self.first_received_ms > 0 || self.dead_letter.is_some();
        let due_flag = if self.due_after_seconds > 0 { HAS_DUE } else { 0 };
        due_flag | u64::from(self.bytes) << 1 | u64::from(has_past)
    }

    pub(crate) fn encode(&self, base: &Slot, out: &mut Writer) {
        let bytes_and_flags = self.bytes_and_flags();
        out.delta(self.body.packed(), base.body.packed())
            .delta(bytes_and_flags, base.bytes_and_flags())
            .delta(self.sent_ms, base.sent_ms);
        if bytes_and_flags & HAS_DUE != 0 {
            out.delta(self.due_after_seconds.into(), base.due_after_seconds.into());
        }
        if bytes_and_flags & HAS_PAST == 0 {
            return;
        }
        out.int(u64::from(self.receive_count)).delta(self.first_received_ms, self.sent_ms);
        match self.dead_letter {
            None => _ = out.u8(0),
            Some(DeadLetter { source, reason, moved_ms, earlier_receives }) => {
                if earlier_receives > 0 {
                    out.u8(EARLIER_RECEIVES_TAG).int(earlier_receives.into());
                }
                let reason = match reason {
                    DeadLetterReason::ReceiveCount => 1,
                    DeadLetterReason::TimeToLive => 2,
                };
                out.u8(reason).int(u64::from(source.0)).delta(moved_ms, self.sent_ms);
            }
        }
    }

    pub(crate) fn decode(base: &Slot, from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let body = BodyRef::checked(from.delta(base.body.packed())?).ok_or_else(|| from.error())?;
        let bytes_and_flags = from.delta(base.bytes_and_flags())?;
        let bytes = u32::try_from((bytes_and_flags & !HAS_DUE) >> 1).map_err(|_| from.error())?;
        let mut slot = Self::new(body, bytes, from.delta(base.sent_ms)?);
        if bytes_and_flags & HAS_DUE != 0 {
            let seconds = from.delta(base.due_after_seconds.into())?;
            slot.due_after_seconds = u32::try_from(seconds).map_err(|_| from.error())?;
        }
        if bytes_and_flags & HAS_PAST == 0 {
            return Ok(slot);
        }
        slot.receive_count = from.int32()?;
        slot.first_received_ms = from.delta(slot.sent_ms)?;
        let (earlier_receives, tag) = match from.u8()? {
            EARLIER_RECEIVES_TAG => (from.int16()?, from.u8()?),
            tag => (0, tag),
        };
        let reason = match tag {
            0 => None,
            1 => Some(DeadLetterReason::ReceiveCount),
            2 => Some(DeadLetterReason::TimeToLive),
            _ => return Err(from.error()),
        };
        if let Some(reason) = reason {
            let source = QueueId(from.int32()?);
            slot.dead_letter =
                Some(DeadLetter { source, reason, moved_ms: from.delta(slot.sent_ms)?, earlier_receives });
        }
        Ok(slot)
    }

    /// What the first slot of a list is encoded against.
    pub(crate) const ZERO: Slot = Slot::new(BodyRef { index: 0, position: 0 }, 0, 0);
}

/// One life of a queue: purging starts the next one, so that nothing of the old is ever taken for the new.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QueueEpoch {
    /// The queue.
    pub queue: QueueId,
    /// 0 after its creation, one more after each purge.
    pub epoch: u32,
}

/// Number of a lane, one message group of a queue; never used again in an epoch. Messages without a group are in lane 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LaneId(pub u64);

/// The lane of messages without a group.
pub const DEFAULT_LANE: LaneId = LaneId(0);

/// Names one delivery of one message: what a receipt handle holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DeliveryId {
    /// The queue and its epoch.
    pub queue: QueueEpoch,
    /// The lane.
    pub lane: LaneId,
    /// Sequence of the message in its lane.
    pub sequence: u64,
    /// One more with every delivery.
    pub generation: u32,
}

impl DeliveryId {
    /// The deduplication id of a message with this content that follows this delivery. Those of clients are hashes as well.
    pub(crate) fn successor_id(&self, content: u64) -> u128 {
        let half = |seed: u64| {
            let mut digest = Digest(seed);
            digest
                .add(u64::from(self.queue.queue.0) << 32 | u64::from(self.queue.epoch))
                .add(self.lane.0)
                .add(self.sequence)
                .add(u64::from(self.generation))
                .add(content);
            u128::from(digest.0)
        };
        half(1) << 64 | half(2)
    }
}
