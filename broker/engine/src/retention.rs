//! What keeps messages beyond the retention of their queue.

use crate::codec::{DecodeError, Reader, Writer};

/// The least time for which a queue keeps its messages, whatever its own retention is. It holds until the queue is empty.
///
/// A dead letter raises the floor of its new queue to the retention of its source, so that it does not expire on arrival. A restore
/// or a redrive can raise it to start every retention anew. The floor belongs to the queue, because a deadline for each message would enlarge every
/// slot.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionFloor {
    retention_seconds: u32,
    /// Older messages age from this stamp on.
    start_ms: u64,
}

impl RetentionFloor {
    pub(crate) fn starting_at(start_ms: u64) -> Self {
        Self { retention_seconds: 0, start_ms }
    }

    /// When a message expires in a queue that has this floor and `retention_seconds` of its own.
    pub fn expires_ms(self, retention_seconds: u32, sent_ms: u64) -> u64 {
        sent_ms.max(self.start_ms).saturating_add(self.retention_ms(retention_seconds))
    }

    pub(crate) fn start_ms(self) -> u64 {
        self.start_ms
    }

    pub(crate) fn retention_ms(self, retention_seconds: u32) -> u64 {
        u64::from(retention_seconds.max(self.retention_seconds)) * 1_000
    }

    /// The floor that keeps a message for as long as a queue with this one and `retention_seconds` of its own would.
    pub(crate) fn including(self, retention_seconds: u32) -> Self {
        self.max(Self { retention_seconds, start_ms: 0 })
    }

    pub(crate) fn max(self, other: Self) -> Self {
        Self {
            retention_seconds: self.retention_seconds.max(other.retention_seconds),
            start_ms: self.start_ms.max(other.start_ms),
        }
    }

    pub(crate) fn is_set(self) -> bool {
        self != Self::default()
    }

    pub(crate) fn encode(self, out: &mut Writer) {
        out.int(self.retention_seconds.into()).int(self.start_ms);
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { retention_seconds: from.int32()?, start_ms: from.int()? })
    }
}
