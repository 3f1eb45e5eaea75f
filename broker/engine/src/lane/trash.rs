//! A lane of messages that have expired or were discarded, in the order of their removal.
//!
//! Such a lane ages like any other, but from the removal. So its slots have that stamp in place of the send time, which moves to the field of
//! the first receive.

use super::{Lane, LaneKind};
use crate::codec::{DecodeError, Reader, Writer};
use crate::faults::{self, Fault};
use crate::ledger::RemovalCause;
use crate::limits::PRIORITY_MAX;
use crate::message::Slot;

/// What the messages of a trash lane have in common, and their sums. Its padding would enlarge every lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(Rust, packed)]
pub(crate) struct Trashed {
    /// [`RemovalCause::Expired`] or [`RemovalCause::Removed`].
    pub(crate) cause: RemovalCause,
    pub(crate) priority: u8,
    /// For how long it keeps a message.
    pub(crate) seconds: u32,
    /// Bytes of the bodies.
    pub(crate) bytes: u64,
    /// The most bytes that the queue held while the lane filled.
    pub(crate) peak_bytes: u64,
}

impl Trashed {
    /// When a message goes that was removed at a stamp.
    pub(crate) fn until_ms(&self, removed_ms: u64) -> u64 {
        let seconds = if faults::is_active(Fault::TrashEndsEarly) { 1 } else { self.seconds };
        removed_ms.saturating_add(u64::from(seconds) * 1_000)
    }

    pub(super) fn encode<'a>(&self, out: &'a mut Writer) -> &'a mut Writer {
        out.flag(self.cause == RemovalCause::Expired).u8(self.priority).int(self.seconds.into());
        out.int(self.bytes).int(self.peak_bytes)
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            cause: if from.flag()? { RemovalCause::Expired } else { RemovalCause::Removed },
            priority: Some(from.u8()?).filter(|it| *it <= PRIORITY_MAX).ok_or_else(|| from.error())?,
            seconds: from.int32()?,
            bytes: from.int()?,
            peak_bytes: from.int()?,
        })
    }
}

impl Slot {
    /// The form that a message has in a trash lane.
    pub(crate) fn into_trash(self, removed_ms: u64) -> Self {
        Self { sent_ms: removed_ms, first_received_ms: self.sent_ms, ..self.unreceived() }
    }

    /// The reverse, except that the receives are forgotten.
    pub(crate) fn out_of_trash(self) -> Self {
        Self { sent_ms: self.first_received_ms, first_received_ms: 0, ..self }
    }
}

impl Lane {
    /// None: it is no trash lane.
    pub(crate) fn trashed(&self) -> Option<Trashed> {
        if let LaneKind::Trash(trashed) = self.role { Some(trashed) } else { None }
    }
}
