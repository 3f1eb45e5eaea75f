//! Snapshots: how a replica that is too far behind gets the state of a group, page by page.
//!
//! The sender captures the rows of the state machine at one applied index, then streams what never changes, chunk rows and
//! bodies, in key order without a view of its own: deletes of chunk rows wait meanwhile (`sender.rs`). Chunk rows
//! that the state does not need, used up before or closed after it, are left out by the receiver. A body that is deleted
//! meanwhile belongs to a message that the receiver will find finished when it replays the log. The receiver fills the
//! next incarnation of the group and switches to it with one row. Some pages are on their way at once, and each is
//! acknowledged when it is durable. One that got lost is sent again; nothing before it is. It may take any time:
//! what was received is given up when the log was quicker, or the sender falls silent.
//!
//! A witness gets no bodies. Snapshots share the one connection between two brokers: only about four pages of 1 MiB are in flight, or
//! one for each of many snapshots, so a log entry waits for no more than that.

mod incoming;
pub(crate) mod outgoing;
pub(crate) mod receiver;
pub(crate) mod sender;

use std::collections::BTreeMap;

use bytes::Bytes;
use cmq_storage::Tree;
use raft::eraftpb::Message;

use crate::NodeId;

/// Milliseconds without a sign of the other side after which either gives up. Progress of another snapshot between the two is such a sign:
/// their pages take turns on one connection.
pub const SILENCE_MS: u64 = 30_000;
/// Milliseconds for which a receiver begins no snapshot after one that did not fit. They double with each further one.
pub const PAUSE_MS_MIN: u64 = 10_000;
/// The longest such pause. A receiver that has got room meanwhile stays behind until it is over, even if its shard needs its vote.
pub const PAUSE_MS_MAX: u64 = 120_000;
/// Pages that wait for their acknowledgement. The snapshots of a node share them; each has one at least.
pub const PAGES_AHEAD: usize = 4;

/// Names a snapshot on its way.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotId {
    /// Index of the entry.
    pub index: u64,
    /// Term of the entry.
    pub term: u64,
    /// Tells one attempt from another. Bodies are deleted meanwhile, so their pages do not begin at the same places.
    pub attempt: u64,
}

/// A page of rows.
#[derive(Clone, Debug)]
pub struct Page {
    /// The snapshot.
    pub id: SnapshotId,
    /// Pages are numbered from 0.
    pub number: u64,
    /// How many bodies the whole snapshot has, about: those of purged queues may come on top. 0 only where it has none for certain.
    pub bodies: u64,
    /// Tree, key behind the prefix of the group, value.
    pub rows: Vec<(Tree, Bytes, Bytes)>,
    /// On the last page: what the Raft protocol says of the snapshot.
    pub last: Option<Message>,
}

impl Page {
    /// Bytes of its keys and values.
    pub(super) fn bytes(&self) -> usize {
        self.rows.iter().map(|(_, key, row)| key.len() + row.len()).sum()
    }
}

/// What became of a page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ack {
    /// The snapshot.
    pub id: SnapshotId,
    /// What the receiver has.
    pub receipt: Receipt,
}

/// What a receiver has of a snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Receipt {
    /// All pages up to this one.
    Page(u64),
    /// All that it needs: its own state is as new.
    Enough,
    /// Nothing, for it was started again meanwhile, or takes another snapshot. No page behind the first helps it.
    Nothing,
}

/// When a snapshot from or to each node last got further, monotonic milliseconds.
#[derive(Debug, Default)]
pub(crate) struct Activity(BTreeMap<NodeId, u64>);

impl Activity {
    pub(crate) fn note(&mut self, node: NodeId, now_ms: u64) {
        self.0.retain(|_, moved_ms| now_ms < *moved_ms + SILENCE_MS);
        self.0.insert(node, now_ms);
    }

    /// 0: not lately.
    pub(crate) fn last_ms(&self, node: NodeId) -> u64 {
        self.0.get(&node).copied().unwrap_or(0)
    }
}
