//! The failures that a replica cannot survive.

use std::fmt;

use cmq_storage::StoreError;

use crate::{GroupId, NodeId};

/// Why a replica must stop.
#[derive(Debug, thiserror::Error)]
pub enum Fatal {
    /// The storage failed, or what it holds is damaged.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Another member knows of entries that this replica acknowledged and does not have.
    #[error(
        "group {group} lost entries that it had acknowledged, perhaps because the volume is an older copy: entry {committed} \
         is committed, the log ends at {last}"
    )]
    LostTail {
        /// The group.
        group: u16,
        /// Index that the other says is committed here.
        committed: u64,
        /// Index of the newest entry.
        last: u64,
    },
    /// A cluster counts on this node, and its volume has data that went on apart from that cluster.
    #[error(
        "node {peer} is of a cluster that knows this broker with other data: the volume has a restored backup, or a copy \
         from before the cluster grew"
    )]
    Displaced {
        /// A member of that cluster.
        peer: NodeId,
    },
    /// Most replicas have another state than this one at the same index.
    #[error(
        "group {group} differs from node {peer} and most others at entry {index}: this replica's data cannot be trusted"
    )]
    Diverged {
        /// The group.
        group: u16,
        /// One of those that have the other state.
        peer: NodeId,
        /// Where.
        index: u64,
    },
    /// Another node sent what cannot be read.
    #[error("group {group}: another broker, perhaps of another version, sent what cannot be read: {detail}")]
    Unreadable {
        /// The group.
        group: u16,
        /// What is wrong with it.
        detail: String,
    },
    /// The stamps of the volume are of the time of day.
    #[error(
        "the data was made with the system clock: start without --clock manual, or on an empty data directory"
    )]
    RealClock,
    /// The stamps of the volume are of a clock that was turned.
    #[error(
        "the data was made by a clock for tests: start with --clock manual, or on an empty data directory"
    )]
    ManualClock,
    /// The Raft library refused.
    #[error("group {group}: {detail}")]
    Raft {
        /// The group.
        group: u16,
        /// What it said.
        detail: String,
    },
}

impl Fatal {
    pub(crate) fn raft(group: GroupId, detail: impl fmt::Display) -> Self {
        Self::Raft { group: group.0, detail: detail.to_string() }
    }

    /// An error in what another node sent. Corruption there says nothing about the data of this node.
    pub(crate) fn from_peer(group: GroupId, error: StoreError) -> Self {
        match error {
            StoreError::Damaged { .. } => Self::Unreadable { group: group.0, detail: error.to_string() },
            error => error.into(),
        }
    }

    /// A holder lacks bodies. Like any corruption, this makes it rejoin empty.
    pub(crate) fn missing_bodies(group: GroupId) -> Self {
        let detail = "this replica is to have bodies that it lacks".into();
        StoreError::Damaged { place: format!("group {}", group.0), detail }.into()
    }
}
