//! Accounts for every message of a queue: it is held, a consumer has deleted it, it has moved on, or it is counted as removed.
//!
//! Ledgers are replicated state, and change in the step that changes the queue. So every replica shows the same counts, also after a
//! restart or a restore. They begin with engine version [`LEDGER_SINCE`](crate::version::LEDGER_SINCE).

use crate::attributes::QueueId;
use crate::codec::{DecodeError, Reader, Writer};

/// Why a message went although no consumer had deleted it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RemovalCause {
    /// It reached the end of its retention.
    Expired,
    /// Its queue was purged.
    Purged,
    /// An operator discarded it.
    Removed,
    /// Its queue was deleted.
    QueueDeleted,
    /// A repair could not read it.
    Corrupted,
    /// A consumer had deleted it, and it left the rewind history before its time.
    HistoryDropped,
    /// It had expired or was discarded, and left the trash before its time.
    TrashDropped,
}

impl RemovalCause {
    /// All causes. Rows store a cause as its position here.
    pub const ALL: &[Self] = &[
        Self::Expired,
        Self::Purged,
        Self::Removed,
        Self::QueueDeleted,
        Self::Corrupted,
        Self::HistoryDropped,
        Self::TrashDropped,
    ];
}

/// How many messages went for one cause, and when the latest did.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// How many.
    pub messages: u64,
    /// The stamp of the latest removal; 0 if there was none.
    pub latest_ms: u64,
}

impl Tally {
    fn plus(self, other: Self) -> Self {
        Self { messages: self.messages + other.messages, latest_ms: self.latest_ms.max(other.latest_ms) }
    }

    /// Saturates, because a command may give any number.
    pub(crate) fn add(&mut self, messages: u64, latest_ms: u64) {
        *self = Self { messages: self.messages.saturating_add(messages), latest_ms };
    }

    pub(crate) fn encode(self, out: &mut Writer) {
        out.int(self.messages).int(self.latest_ms);
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { messages: from.int()?, latest_ms: from.int()? })
    }
}

/// A [`Tally`] for each cause.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Removals([Tally; RemovalCause::ALL.len()]);

impl Removals {
    /// The removals of one cause.
    pub fn of(&self, cause: RemovalCause) -> Tally {
        self.0[cause as usize]
    }

    /// The sum of both, such as those of two shards.
    #[must_use]
    pub fn plus(&self, other: &Self) -> Self {
        Self(std::array::from_fn(|at| self.0[at].plus(other.0[at])))
    }

    /// How many messages went unconsumed: all but those that had left their queue before.
    pub fn messages(&self) -> u64 {
        self.all()
            - self.of(RemovalCause::HistoryDropped).messages
            - self.of(RemovalCause::TrashDropped).messages
    }

    pub(crate) fn all(&self) -> u64 {
        self.0.iter().map(|tally| tally.messages).sum()
    }

    pub(crate) fn add(&mut self, cause: RemovalCause, messages: u64, latest_ms: u64) {
        if messages > 0 {
            self.0[cause as usize] = self.of(cause).plus(Tally { messages, latest_ms });
        }
    }

    pub(crate) fn encode(&self, out: &mut Writer) {
        let counted = Vec::from_iter((0..).zip(self.0).filter(|(_, tally)| tally.messages > 0));
        out.list(&counted, |(cause, tally), out| _ = out.u8(*cause).int(tally.messages).int(tally.latest_ms));
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let mut removals = Self::default();
        for _ in 0..from.int()? {
            let tally = removals.0.get_mut(usize::from(from.u8()?)).ok_or_else(|| from.error())?;
            *tally = Tally { messages: decode_count(from)?, latest_ms: from.int()? };
        }
        Ok(removals)
    }
}

/// What became of the messages of one queue on one shard. It outlives purges.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Ledger {
    /// Messages that were sent, moved in or brought back by a rewind, and those that the queue held when the ledger began.
    pub entered: u64,
    /// Messages that a consumer deleted. The broker is the consumer of those that it has stored anew in another queue, and of an archive.
    pub deleted: u64,
    /// Messages that moved to another queue of the shard, as dead letters or by a redrive.
    pub moved: u64,
    /// All others that are gone.
    pub removals: Removals,
}

impl Ledger {
    /// Whether it accounts for every message, given how many the queue holds.
    pub fn balances(&self, held: u64) -> bool {
        self.entered == held + self.left()
    }

    /// Takes what the queue holds as the opening balance.
    pub(crate) fn open(&mut self, held: u64) {
        self.entered = held + self.left();
    }

    fn left(&self) -> u64 {
        self.deleted + self.moved + self.removals.messages()
    }

    pub(crate) fn encode(&self, out: &mut Writer) {
        self.removals.encode(out.int(self.entered).int(self.deleted).int(self.moved));
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (entered, deleted, moved) = (decode_count(from)?, decode_count(from)?, decode_count(from)?);
        Ok(Self { entered, deleted, moved, removals: Removals::decode(from)? })
    }
}

/// Refuses a count that no shard can reach, so that sums of damaged rows cannot overflow.
fn decode_count(from: &mut Reader<'_>) -> Result<u64, DecodeError> {
    let count = from.int()?;
    if count < 1 << 56 { Ok(count) } else { Err(from.error()) }
}

/// A queue that held messages when it was deleted. [`Catalogue::removed_queue`](crate::catalogue::Catalogue::removed_queue) has its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeletedQueue {
    /// Which.
    pub queue: QueueId,
    /// How many messages it held on this shard.
    pub messages: u64,
    /// The stamp of its deletion.
    pub at_ms: u64,
}

impl DeletedQueue {
    pub(crate) fn encode(&self, out: &mut Writer) {
        out.int(self.queue.0.into()).int(self.messages).int(self.at_ms);
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { queue: QueueId(from.int32()?), messages: decode_count(from)?, at_ms: from.int()? })
    }
}

/// When the oldest message of a queue expires, unless it is deleted before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Expiry {
    /// The stamp at which it does.
    pub at_ms: u64,
    /// The retention in force, which dead letters may have raised above that of the queue.
    pub retention_ms: u64,
}
