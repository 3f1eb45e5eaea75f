//! The limits for which this broker has lately refused calls. Such a limit refuses only at moments, so no count shows it afterwards.

use std::collections::BTreeMap;

use cmq_engine::attributes::QueueId;
use cmq_engine::outcome::Refusal;
use parking_lot::Mutex;

/// For how long a refusal stays a problem.
pub const REFUSAL_SHOWN_MS: u64 = 5 * 60_000;

/// A limit, with the queue or topic that has met it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Limit {
    /// The queue has as many delayed messages as it allows.
    Delayed(QueueId),
    /// A send did not fit into the state memory.
    Memory(QueueId),
    /// A shard has reached one of its bounds.
    Shard(QueueId),
    /// The queue or topic is called too often (`--queue-rate`).
    Rate(QueueId),
    /// Calls about queues come too often (`--manage-rate`).
    ManageRate,
}

impl Limit {
    /// None: the refusal is the caller's mistake, or the state of the queue shows its cause.
    pub fn of(refusal: Refusal, queue: QueueId) -> Option<Self> {
        match refusal {
            Refusal::TooManyDelayed => Some(Self::Delayed(queue)),
            Refusal::MemoryFull => Some(Self::Memory(queue)),
            Refusal::ShardFull => Some(Self::Shard(queue)),
            Refusal::QueueMissing
            | Refusal::DelayTooLong
            | Refusal::HeapFull
            | Refusal::TooManyInFlight
            | Refusal::QueueClosed => None,
        }
    }

    /// The queue or topic. None: the limit is that of the whole broker.
    pub fn place(self) -> Option<QueueId> {
        match self {
            Self::Delayed(id) | Self::Memory(id) | Self::Shard(id) | Self::Rate(id) => Some(id),
            Self::ManageRate => None,
        }
    }
}

/// The time of the latest refusal for each limit. The survey of problems, which runs every minute, drops the old ones.
#[derive(Debug, Default)]
pub struct RecentRefusals(Mutex<BTreeMap<Limit, u64>>);

impl RecentRefusals {
    pub(crate) fn note(&self, limit: Limit, now_ms: u64) {
        self.0.lock().insert(limit, now_ms);
    }

    /// Those of the last [`REFUSAL_SHOWN_MS`], each with its time.
    pub fn at(&self, now_ms: u64) -> Vec<(Limit, u64)> {
        let mut latest = self.0.lock();
        latest.retain(|_, at_ms| now_ms < *at_ms + REFUSAL_SHOWN_MS);
        latest.iter().map(|(limit, at_ms)| (*limit, *at_ms)).collect()
    }
}
