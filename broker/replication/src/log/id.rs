//! The identity of a log entry.

use crate::integrity::tails::Tail;

/// Index and term of a log entry. The default is the position before the first entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogId {
    /// The position in the log.
    pub index: u64,
    /// The term of the leader that made the entry.
    pub term: u64,
}

impl LogId {
    pub(crate) fn of(entry: &raft::eraftpb::Entry) -> Self {
        Self { index: entry.index, term: entry.term }
    }

    /// Whether a log that ends here is less up to date than one that ends at `other`, by Raft's rule for elections.
    pub(crate) fn is_behind(self, other: Self) -> bool {
        (self.term, self.index) < (other.term, other.index)
    }
}

impl From<Tail> for LogId {
    fn from((index, term): Tail) -> Self {
        Self { index, term }
    }
}

impl From<LogId> for Tail {
    fn from(id: LogId) -> Self {
        (id.index, id.term)
    }
}
