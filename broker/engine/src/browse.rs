//! Looking at messages without taking them: a walk over the lanes of a queue, a bounded step at a time.
//!
//! A message keeps its place in its queue, lane and sequence, or moves to a later one. So a walk in that order, which goes on
//! where it stopped, sees every message that is there from its beginning to its end, whatever happens to the messages
//! meanwhile. It sees one twice whose delay ended in between, or whose lease did together with many others.

use crate::chunk::ChunkKey;
use crate::ledger::RemovalCause;
use crate::message::{DEFAULT_LANE, DeliveryId, LaneId, QueueEpoch, Slot};

/// A place in a queue: a message stands there, or stood, or will.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    /// The lane.
    pub lane: LaneId,
    /// Sequence in the lane.
    pub sequence: u64,
}

impl Place {
    /// Where a walk begins.
    pub const FIRST: Self = Self { lane: DEFAULT_LANE, sequence: 0 };
}

/// Which messages a walk visits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Visited {
    /// Those that a receive may find.
    pub ready: bool,
    /// Those that are out under a lease.
    pub in_flight: bool,
    /// Those that are hidden by a delay.
    pub delayed: bool,
    /// Those that were deleted, and that a rewind could bring back.
    pub deleted: bool,
    /// Those that have expired, and are in the trash.
    pub expired: bool,
    /// Those that a person has deleted, and that are in the trash.
    pub discarded: bool,
}

impl Visited {
    /// No message.
    pub const NONE: Self = Self {
        ready: false,
        in_flight: false,
        delayed: false,
        deleted: false,
        expired: false,
        discarded: false,
    };
    /// All that their queue counts.
    pub const STORED: Self = Self { ready: true, in_flight: true, delayed: true, ..Self::NONE };
    /// All that can be received, or brought back.
    pub const ALL: Self = Self { deleted: true, expired: true, discarded: true, ..Self::STORED };

    /// Whether it visits any message that its queue counts.
    pub fn has_stored(self) -> bool {
        self.ready || self.in_flight || self.delayed
    }
}

/// The state of a message, as far as its end was noticed: a lease or a delay that ended a moment ago may still be shown.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageState {
    /// A receive may find it.
    Ready,
    /// It is out under a lease.
    InFlight {
        /// Stamp at which the lease ends.
        until_ms: u64,
    },
    /// It is hidden by a delay.
    Delayed {
        /// Stamp at which the delay ends.
        due_ms: u64,
    },
    /// It was deleted; a rewind could bring it back.
    Deleted,
    /// It has expired or was discarded; an undo could bring it back.
    Trashed {
        /// [`RemovalCause::Expired`] or [`RemovalCause::Removed`].
        cause: RemovalCause,
        /// Stamp of the removal.
        at_ms: u64,
        /// The priority with which it was sent.
        priority: u8,
    },
}

/// What a survey meets.
#[derive(Clone, Debug)]
pub enum Seen {
    /// A message.
    Message(MessageView),
    /// Messages of which nothing is known but their places, for their chunk cannot be read.
    Unknown {
        /// The chunk.
        chunk: ChunkKey,
        /// The places of those that are not finished.
        sequences: Vec<u64>,
    },
}

/// What can be seen of a message without its body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageView {
    /// Names the message and its latest delivery; generation 0 before the first.
    pub id: DeliveryId,
    /// Body, send and receives.
    pub slot: Slot,
    /// State.
    pub state: MessageState,
    /// Message group. None also in a [shared lane](crate::shared_lanes), the rewind history and the trash, where only the head of the message has it.
    pub group: Option<Box<str>>,
}

impl MessageView {
    /// The priority with which it was sent.
    pub fn priority(&self) -> u8 {
        match self.state {
            MessageState::Trashed { priority, .. } => priority,
            _ => crate::queue::priority_of(self.id.lane),
        }
    }
}

/// A message group of a FIFO queue whose messages wait for its first one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Blockage {
    /// The first message: in flight, delayed, or ready again after it has failed repeatedly.
    pub blocker: MessageView,
    /// Ready messages behind it; 0 if all are in flight with a blocker that has failed.
    pub waiting: u64,
    /// Its leases in this queue that have ended.
    pub failures: u32,
    /// Stamp at which its present lease began.
    pub leased_ms: Option<u64>,
}

impl Blockage {
    /// Where a search for them begins.
    pub const FIRST: LaneByAge = (0, DEFAULT_LANE);
}

/// A lane, behind the stamp of its oldest message.
pub type LaneByAge = (u64, LaneId);

/// One step of a walk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Browsed {
    /// The epoch of the queue: places of another one mean nothing.
    pub epoch: QueueEpoch,
    /// What was found.
    pub found: Vec<MessageView>,
    /// Where to go on; None at the end of the queue.
    pub next: Option<Place>,
    /// Messages and lanes that were looked at.
    pub looked_at: usize,
    /// The chunk pages that going on needs first; none where a bound stopped the step. A page that is not on disk any more
    /// is not needed any more either.
    pub pages: Vec<ChunkKey>,
}

/// Bounds of one step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrowseBounds {
    /// Messages in the answer.
    pub found_max: usize,
    /// Messages and lanes looked at.
    pub looks_max: usize,
    /// Pages asked for.
    pub pages_max: usize,
    /// Only this lane.
    pub lane: Option<LaneId>,
}
