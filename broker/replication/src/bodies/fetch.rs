//! What members of a shard say to each other about bodies that one of them does not store.

use bytes::Bytes;
use cmq_engine::message::BodyRef;

/// Body rows with their addresses. An empty row is that of a message which is finished.
pub type BodyRows = Vec<(BodyRef, Bytes)>;

/// A question to a holder, or its answer. Whoever gets no answer asks again, perhaps another holder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BodyFetch {
    /// Asks for these bodies.
    Ask(Vec<BodyRef>),
    /// All that were asked for, in their order. The leader also sends those of a receive without being asked.
    Rows(BodyRows),
    /// Asks for the next bodies of a range.
    AskPage(Range),
    /// The first bodies of a range.
    Page(Page),
    /// To the leader: the sender has all bodies on its disk. It has been filling since this entry.
    Filled(u64),
}

/// The bodies that a member has yet to fetch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Range {
    /// The first address.
    pub from: BodyRef,
    /// The last entry.
    pub last: u64,
}

/// The first bodies of a range.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Page {
    /// What was asked for.
    pub range: Range,
    /// The bodies.
    pub rows: BodyRows,
    /// Where the range goes on; None: these were all.
    pub next: Option<BodyRef>,
    /// No body is among them whose message was finished up to this entry.
    pub deleted_to: u64,
}

impl BodyFetch {
    /// Bytes of the addresses and rows in it.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Ask(bodies) => size_of_val(&bodies[..]),
            Self::Rows(rows) | Self::Page(Page { rows, .. }) => {
                size_of_val(&rows[..]) + rows.iter().map(|(_, row)| row.len()).sum::<usize>()
            }
            Self::AskPage(_) | Self::Filled(_) => 0,
        }
    }
}
