//! What keeps messages beyond the retention of their queue.

use crate::codec::{DecodeError, Reader, Writer};

/// How often in one retention a floor may move. Each step rebuilds the timers of the queue.
const STEPS: u64 = 16;

/// The least time for which a queue keeps its messages, whatever its own retention is. It ends when the queue is empty.
///
/// A dead letter raises the floor of its new queue to the retention of its source, so that it does not expire on arrival. A restore can raise
/// it to start every retention anew. The floor belongs to the queue, because a deadline for each message would enlarge every slot.
///
/// Dead letters arrive in any order of age, and nobody can receive one that waits behind others. So the floor also follows the oldest head of a
/// lane. An older message behind it gets a *head start*: it ages from there, and cannot expire before the queue has warned of an expiry. A redrive
/// gives all messages a head start, so that they do not expire while they wait for their turn.
///
/// From engine version 5 on, a floor is *bounded*. A head start is at most one retention, so no message stays for more than two. The retention
/// of another queue therefore holds for twice its length after the last message that brought it. A lowered retention clears the floor.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RetentionFloor {
    /// The longest retention that messages have brought, and a shorter one that outlasts it.
    holds: [Hold; 2],
    /// Older messages age from this stamp on.
    start_ms: u64,
    /// The stamp up to which messages get a head start.
    head_ms: u64,
    is_bounded: bool,
}

/// The retention of another queue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Hold {
    seconds: u32,
    /// It keeps no message beyond this stamp.
    until_ms: u64,
}

impl RetentionFloor {
    /// The floor that keeps messages for so many seconds.
    pub(crate) fn of(seconds: u32) -> Self {
        Self::default().with(Hold { seconds, until_ms: u64::MAX })
    }

    pub(crate) fn starting_at(start_ms: u64) -> Self {
        Self { start_ms, ..Self::default() }
    }

    /// The bounded floor that gives a head start to all that was sent before `head_ms`.
    pub(crate) fn with_head_start(head_ms: u64) -> Self {
        Self { head_ms, is_bounded: true, ..Self::default() }
    }

    /// When a message expires in a queue that has this floor and `retention_seconds` of its own.
    pub fn expires_ms(self, retention_seconds: u32, sent_ms: u64) -> u64 {
        let end_ms = |seconds: u32| self.ages_from_ms(seconds, sent_ms).saturating_add(milliseconds(seconds));
        let held = self.holds.iter().take_while(|hold| hold.seconds > retention_seconds);
        held.map(|hold| end_ms(hold.seconds).min(hold.until_ms)).fold(end_ms(retention_seconds), u64::max)
    }

    /// The retention in force in a queue that has this floor and `retention_seconds` of its own.
    pub fn retention_seconds(self, retention_seconds: u32) -> u32 {
        retention_seconds.max(self.holds[0].seconds)
    }

    /// The stamp from which a retention of so many seconds counts for a message.
    pub(crate) fn ages_from_ms(self, seconds: u32, sent_ms: u64) -> u64 {
        let start_ms = sent_ms.max(self.start_ms);
        let latest_ms =
            if self.is_bounded { start_ms.saturating_add(milliseconds(seconds)) } else { u64::MAX };
        self.head_ms.clamp(start_ms, latest_ms)
    }

    /// What a dead letter of the age `age_ms` takes along of this floor, from a queue that has `retention_seconds` of its own.
    pub(crate) fn passed_on(self, retention_seconds: u32, age_ms: u64) -> Self {
        // A young message needs no head start. If each passed one on, nothing would ever expire at the end of a chain.
        let is_young = age_ms < milliseconds(self.retention_seconds(retention_seconds)) / 2;
        Self { head_ms: if is_young { 0 } else { self.head_ms }, ..self }
    }

    /// This floor in a queue whose oldest head of a lane was sent at `oldest_ms`. It changes only where dead letters have arrived.
    pub(crate) fn following(self, retention_seconds: u32, oldest_ms: u64) -> Self {
        if self.holds[0].seconds == 0 {
            return self;
        }
        let step_ms = milliseconds(self.retention_seconds(retention_seconds)) / STEPS;
        Self { head_ms: self.head_ms.max(oldest_ms - oldest_ms % step_ms), ..self }
    }

    /// This floor as a bounded one at a stamp, without the holds that have ended. No message that the queue has now expires earlier by that.
    pub(crate) fn bounded(self, retention_seconds: u32, stamp_ms: u64) -> Self {
        let start_ms = if self.is_bounded { self.start_ms } else { self.start_ms.max(self.head_ms) };
        let mut floor = Self { holds: Default::default(), start_ms, is_bounded: true, ..self };
        for mut hold in self.holds.into_iter().filter(|hold| hold.until_ms > stamp_ms) {
            if !self.is_bounded {
                let retention_ms = milliseconds(retention_seconds.max(hold.seconds));
                let until_ms = stamp_ms.saturating_add(2 * retention_ms);
                hold.until_ms = until_ms.checked_next_multiple_of(retention_ms / STEPS).unwrap_or(until_ms);
            }
            floor = floor.with(hold);
        }
        floor
    }

    /// Whether a bounded floor keeps nothing any more in a queue that has `retention_seconds` of its own.
    pub(crate) fn has_ended(self, retention_seconds: u32, stamp_ms: u64) -> bool {
        let ends_ms = self.start_ms.max(self.head_ms).saturating_add(milliseconds(retention_seconds));
        self.is_bounded && self.holds[0].seconds == 0 && (ends_ms <= stamp_ms || !self.is_set())
    }

    /// Both floors must be bounded, or neither.
    pub(crate) fn max(self, other: Self) -> Self {
        Self {
            start_ms: self.start_ms.max(other.start_ms),
            head_ms: self.head_ms.max(other.head_ms),
            is_bounded: self.is_bounded || other.is_bounded,
            ..other.holds.into_iter().fold(self, Self::with)
        }
    }

    /// A shorter retention does not renew a longer one.
    fn with(mut self, new: Hold) -> Self {
        let hold = &mut self.holds[usize::from(new.seconds < self.holds[0].seconds)];
        *hold = Hold { seconds: hold.seconds.max(new.seconds), until_ms: hold.until_ms.max(new.until_ms) };
        if self.holds[1].until_ms <= self.holds[0].until_ms {
            self.holds[1] = Hold::default();
        }
        self
    }

    /// Whether it can keep any message for longer than its queue would.
    pub fn is_set(self) -> bool {
        self.holds[0].seconds > 0 || self.start_ms > 0 || self.head_ms > 0
    }

    pub(crate) fn is_bounded(self) -> bool {
        self.is_bounded
    }

    pub(crate) fn encode(self, out: &mut Writer) {
        let [longest, next] = self.holds;
        out.int(longest.seconds.into()).int(self.start_ms).int(self.head_ms);
        if self.is_bounded {
            out.int(longest.until_ms).int(next.seconds.into()).int(next.until_ms);
        }
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let held = Some(from.int32()?).filter(|seconds| *seconds > 0).map(Self::of).unwrap_or_default();
        Ok(Self { start_ms: from.int()?, head_ms: from.int()?, ..held })
    }

    pub(crate) fn decode_bounded(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut floor = Self { is_bounded: true, ..Self::decode(from)? };
        floor.holds[0].until_ms = from.int()?;
        floor.holds[1] = Hold { seconds: from.int32()?, until_ms: from.int()? };
        Ok(floor)
    }
}

fn milliseconds(seconds: u32) -> u64 {
    u64::from(seconds) * 1_000
}
