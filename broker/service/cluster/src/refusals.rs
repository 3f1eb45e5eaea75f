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
    Delayed(QueueId),
    Memory(QueueId),
    Shard(QueueId),
    Rate(QueueId),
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
