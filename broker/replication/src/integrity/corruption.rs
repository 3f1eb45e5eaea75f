//! Corruption in rows that a replica can do without: bodies that another holder has too, rows that it reads for another replica, and
//! rows that it reads only to delete them.
//!
//! A new replica often replaces one that has just failed, and filling it reads rows that nobody has read for long. If the sender gave up
//! its data too, no quorum would be left to admit either. So it pauses and lets another node lead, while
//! [`Health`](crate::leadership::health::Health) decides whether the cluster can spare it.

use crate::consensus::RaftNode;
use crate::leadership::fitness::DAMAGE_PAUSE_MS;

/// How often a replica has found corruption. Findings within one pause count once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Severity {
    First,
    Repeated,
}

/// The corruption that one replica has found since the process started.
#[derive(Debug, Default)]
pub(crate) struct Corruption {
    paused_until_ms: Option<u64>,
    /// Set while a leadership transfer is pending because of it.
    transfer: Option<Severity>,
}

impl Corruption {
    /// Records a finding, and returns whether it begins a pause.
    pub(crate) fn record(&mut self, now_ms: u64) -> bool {
        if self.is_paused(now_ms) {
            return false;
        }
        self.transfer = Some(if self.was_found() { Severity::Repeated } else { Severity::First });
        self.paused_until_ms = Some(now_ms + DAMAGE_PAUSE_MS);
        true
    }

    pub(crate) fn was_found(&self) -> bool {
        self.paused_until_ms.is_some()
    }

    /// While paused, a replica scans no rows, neither to send nor to delete them.
    pub(crate) fn is_paused(&self, now_ms: u64) -> bool {
        self.paused_until_ms.is_some_and(|until_ms| now_ms < until_ms)
    }

    /// Ends the transfer once leadership has moved or the pause is over. One transfer is enough: the transferee may be corrupt too.
    pub(crate) fn review_leader_transfer(&mut self, raft: &RaftNode, now_ms: u64) {
        if !raft.leads() || !self.is_paused(now_ms) {
            self.transfer = None;
        }
    }

    pub(crate) fn pending_leader_transfer(&self) -> Option<Severity> {
        self.transfer
    }
}
