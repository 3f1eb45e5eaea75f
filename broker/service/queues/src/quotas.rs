//! Limits for each namespace: queues, send rate and stored bytes, and its share of the catalogue.
//!
//! Each broker enforces them for the calls that it receives, without coordination: its replicas count the bytes of all shards, and
//! the rate is divided equally. Only new messages and new queues are refused, so a namespace can always get below its quota again.

mod holdings;
pub mod ledger;
mod policy;
mod shares;
#[cfg(test)]
mod tests;

use std::sync::OnceLock;

use cmq_cluster::types::QuotaExceeded;
use cmq_engine::catalogue::QueueEntry;
use cmq_metrics::quotas::QuotaStats;
use parking_lot::{Mutex, MutexGuard};
use tokio::time::Instant;

use crate::QueueCore;
use ledger::Ledger;

pub use holdings::{Charge, Holdings, Reservation, Resource};
pub use ledger::Footprint;
#[cfg(feature = "test-support")]
pub use ledger::{ESTIMATE_TRUSTED_AFTER, HISTORY_DROPPED_AFTER, LOWERED_QUOTA_GRACE};
pub use policy::Policy;

/// The quota state of one broker. Without a policy, sends take no lock.
#[derive(Debug, Default)]
pub struct Quotas(OnceLock<Mutex<Ledger>>);

impl Quotas {
    /// Replaces the quotas at once. [`QueueCore::update_shares`] must follow.
    pub fn set_policy(&self, policy: Policy) {
        self.0.get_or_init(Mutex::default).lock().set_policy(policy);
    }

    /// Locks the ledger, for which sends then wait. None: no policy was ever set.
    pub fn ledger(&self) -> Option<MutexGuard<'_, Ledger>> {
        self.0.get().map(Mutex::lock)
    }

    /// Checks that a namespace with `existing` queues may have one more.
    pub fn admit_queue(&self, namespace: &str, existing: u64) -> Result<(), QuotaExceeded> {
        self.ledger().map_or(Ok(()), |mut ledger| ledger.admit_queue(namespace, existing))
    }

    /// Checks that a namespace is below its backlog quota.
    pub(crate) fn check_backlog(&self, namespace: &str) -> Result<(), QuotaExceeded> {
        self.ledger().map_or(Ok(()), |mut ledger| ledger.check_backlog(namespace))
    }

    /// The backlog quota of a namespace.
    pub fn backlog_bytes(&self, namespace: &str) -> Option<u64> {
        self.ledger()?.policy().limits(namespace).backlog_bytes
    }

    /// How near a namespace is to twice its backlog quota, which bounds what the quota itself does not refuse.
    pub fn hard_limit_percent(&self, namespace: &str) -> u32 {
        self.ledger().map_or(0, |ledger| ledger.hard_limit_percent(namespace))
    }

    /// The same without rewind history, which gives way. At 100, subscriptions to other teams' topics are suspended.
    pub fn undeleted_percent(&self, namespace: &str) -> u32 {
        self.ledger().map_or(0, |ledger| ledger.undeleted_percent(namespace))
    }

    /// One item for each limit in force, for the metrics.
    pub fn stats(&self) -> Vec<QuotaStats> {
        self.ledger().map(|ledger| ledger.stats()).unwrap_or_default()
    }
}

impl QueueCore {
    /// Charges new messages to the namespace of a queue or topic.
    pub fn admit_messages(&self, target: &QueueEntry, count: usize) -> Result<(), QuotaExceeded> {
        let Some((namespace, mut ledger)) = target.namespace().zip(self.quotas.ledger()) else {
            return Ok(());
        };
        ledger.check_backlog(namespace)?;
        ledger.take_rate(namespace, count, self.cluster.directory.wanted(), Instant::now())
    }

    /// How many messages the broker itself may send to a queue at once, so that producers keep room: half of what this broker admits
    /// for its namespace in a second, and at least one. None: there is no such quota.
    pub fn bulk_messages_max(&self, target: &QueueEntry) -> Option<usize> {
        let rate = self.quotas.ledger()?.policy().limits(target.namespace()?).sends_per_second?;
        Some((rate.get() as usize / (2 * self.cluster.directory.wanted()).max(1)).max(1))
    }

    /// As [`QueueCore::admit_messages`], without the rate.
    pub(crate) fn check_backlog_quota(&self, target: &QueueEntry) -> Result<(), QuotaExceeded> {
        target.namespace().map_or(Ok(()), |namespace| self.quotas.check_backlog(namespace))
    }

    /// Charges a message that completes one of `source`. A pipeline at its backlog quota must still drain, so within a namespace it may
    /// go on to twice the quota. Beyond that, shares admit only a message that `frees_as_much` as it takes.
    pub(crate) async fn admit_successor(
        &self,
        source: Option<&QueueEntry>,
        target: &QueueEntry,
        frees_as_much: impl Future<Output = bool>,
    ) -> Result<(), QuotaExceeded> {
        let Some(namespace) =
            target.namespace().filter(|own| source.and_then(QueueEntry::namespace) == Some(own))
        else {
            return self.admit_messages(target, 1);
        };
        let quotas = &self.quotas;
        quotas.ledger().map_or(Ok(()), |mut ledger| {
            ledger.take_rate(namespace, 1, self.cluster.directory.wanted(), Instant::now())
        })?;
        let is_far_over = self.has_shares() && quotas.hard_limit_percent(namespace) >= 100;
        if !is_far_over || frees_as_much.await {
            return Ok(());
        }
        quotas.ledger().map_or(Ok(()), |mut ledger| ledger.check_backlog(namespace))
    }
}
