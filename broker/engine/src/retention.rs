//! What keeps messages beyond the retention of their queue.

use crate::codec::{DecodeError, Reader, Writer};

/// How often in one retention a floor may follow its queue's oldest message. Each step rebuilds the timers of the queue.
const STEPS: u64 = 16;

/// The least time for which a queue keeps its messages, whatever its own retention is. It holds until the queue is empty.
///
/// A dead letter raises the floor of its new queue to the retention of its source, so that it does not expire on arrival. A restore
/// or a redrive can raise it to start every retention anew. The floor belongs to the queue, because a deadline for each message would enlarge every
/// slot.
///
/// Dead letters arrive in any order of age, and a queue sees only the heads of its lanes. So the floor also follows the oldest message in
/// sight. An older one behind it ages from there, and cannot expire before the queue has warned of an expiry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionFloor {
    retention_seconds: u32,
    /// Older messages age from this stamp on.
    start_ms: u64,
    /// The latest send time that the oldest message in sight has had, rounded down to a step. Older messages age from it too.
    head_ms: u64,
}

impl RetentionFloor {
    pub(crate) fn starting_at(start_ms: u64) -> Self {
        Self { start_ms, ..Self::default() }
    }

    /// When a message expires in a queue that has this floor and `retention_seconds` of its own.
    pub fn expires_ms(self, retention_seconds: u32, sent_ms: u64) -> u64 {
        sent_ms.max(self.start_ms()).saturating_add(self.retention_ms(retention_seconds))
    }

    pub(crate) fn start_ms(self) -> u64 {
        self.start_ms.max(self.head_ms)
    }

    pub(crate) fn retention_ms(self, retention_seconds: u32) -> u64 {
        u64::from(retention_seconds.max(self.retention_seconds)) * 1_000
    }

    /// The floor that keeps a message for as long as a queue with this one and `retention_seconds` of its own would.
    pub(crate) fn including(self, retention_seconds: u32) -> Self {
        self.max(Self { retention_seconds, ..Self::default() })
    }

    /// The floor that a dead letter of the age `age_ms` takes from a queue with this one and `retention_seconds` of its own.
    pub(crate) fn passed_on(self, retention_seconds: u32, age_ms: u64) -> Self {
        // A young message needs no head start. If each passed one on, nothing would ever expire at the end of a chain.
        let head_ms = if age_ms < self.retention_ms(retention_seconds) / 2 { 0 } else { self.head_ms };
        Self { head_ms, ..self.including(retention_seconds) }
    }

    /// This floor in a queue whose oldest message in sight was sent at `oldest_ms`. It changes only where dead letters have arrived.
    pub(crate) fn following(self, retention_seconds: u32, oldest_ms: u64) -> Self {
        if self.retention_seconds == 0 {
            return self;
        }
        let step_ms = self.retention_ms(retention_seconds) / STEPS;
        Self { head_ms: self.head_ms.max(oldest_ms - oldest_ms % step_ms), ..self }
    }

    pub(crate) fn max(self, other: Self) -> Self {
        Self {
            retention_seconds: self.retention_seconds.max(other.retention_seconds),
            start_ms: self.start_ms.max(other.start_ms),
            head_ms: self.head_ms.max(other.head_ms),
        }
    }

    pub(crate) fn is_set(self) -> bool {
        self != Self::default()
    }

    pub(crate) fn encode(self, out: &mut Writer) {
        out.int(self.retention_seconds.into()).int(self.start_ms).int(self.head_ms);
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { retention_seconds: from.int32()?, start_ms: from.int()?, head_ms: from.int()? })
    }
}
