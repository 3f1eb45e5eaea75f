//! Tells apart the refusals that share a variant of [`ServiceError`], which is released and cannot grow.

use super::ServiceError;

/// Why a send beyond the memory budget is refused.
pub(crate) const MEMORY_FULL: &str = "this queue, with its dead-letter queue or its namespace, has used up its share of the memory that all queues have \
    for delayed messages, message groups and deduplication ids (raise --state-memory, or the memory limit of the pods)";

/// Why a declaration is in force without its schedules, or without its change of the trace.
pub const NEEDS_UPGRADE: &str = "schedules and changes of spec.trace wait for the upgrade to engine version 3; finish it: POST /api/v1/upgrade/finish";

/// Why the broker is busy, where callers act on the difference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum BusyCause {
    /// The queue has used up its share of the state memory.
    MemoryFull,
    /// A part of a declaration waits for the next engine version, so a retry helps only after the upgrade.
    NeedsUpgrade,
    /// Any other bound.
    Other,
}

impl ServiceError {
    /// None: it is not [`ServiceError::Busy`]. No other code may match the text of that variant.
    pub fn busy_cause(&self) -> Option<BusyCause> {
        match *self {
            Self::Busy(MEMORY_FULL) => Some(BusyCause::MemoryFull),
            Self::Busy(NEEDS_UPGRADE) => Some(BusyCause::NeedsUpgrade),
            Self::Busy(_) => Some(BusyCause::Other),
            _ => None,
        }
    }
}

/// Why a quota refuses a call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QuotaExceeded {
    /// The namespace, and the queues that it may declare.
    #[error(
        "namespace {0} has reached its quota of {1} queues on this broker; delete one, or have the quota raised"
    )]
    Queues(Box<str>, u32),
    /// The namespace, and the messages per second that all brokers together admit.
    #[error(
        "namespace {0} exceeds its quota of {1} messages a second, which the brokers share equally; retry later, or have the quota raised"
    )]
    Rate(Box<str>, u32),
    /// The namespace, and the bytes that it may store.
    #[error(
        "namespace {0} has reached its backlog quota of {1} bytes; consume its messages, lower rewindSeconds if set, or have the quota raised"
    )]
    Backlog(Box<str>, u64),
}
