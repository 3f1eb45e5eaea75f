//! What each namespace has used, and the decisions by it. No I/O and no clock.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use cmq_metrics::quotas::{QuotaStats, Resource};
use tokio::time::Instant;

use super::{Policy, QuotaExceeded};

/// A token bucket holds the messages of this period.
const BURST: Duration = Duration::from_secs(1);

/// What a namespace stores.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Footprint {
    pub(super) queues: u64,
    pub(super) bytes: u64,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    policy: Arc<Policy>,
    accounts: HashMap<String, Account>,
}

#[derive(Debug, Default)]
struct Account {
    /// As last measured.
    footprint: Footprint,
    /// When the token bucket is full again.
    full_at: Option<Instant>,
    refused_queues: u64,
    refused_for_rate: u64,
    refused_for_backlog: u64,
}

impl Ledger {
    pub(super) fn policy(&self) -> Arc<Policy> {
        self.policy.clone()
    }

    /// Refills all buckets, so that a raised rate applies at once.
    pub(super) fn set_policy(&mut self, policy: Policy) {
        self.policy = Arc::new(policy);
        self.accounts.values_mut().for_each(|account| account.full_at = None);
    }

    /// Takes a measurement of all namespaces, and forgets those that are gone.
    pub(super) fn record(&mut self, footprints: &BTreeMap<String, Footprint>) {
        self.accounts.retain(|namespace, _| footprints.contains_key(namespace));
        for (namespace, footprint) in footprints {
            self.account(namespace).footprint = *footprint;
        }
    }

    pub(super) fn admit_queue(&mut self, namespace: &str, existing: u64) -> Result<(), QuotaExceeded> {
        let Some(limit) = self.policy.limits(namespace).queues else { return Ok(()) };
        if existing < limit.into() {
            return Ok(());
        }
        self.account(namespace).refused_queues += 1;
        Err(QuotaExceeded::Queues(namespace.into(), limit))
    }

    pub(super) fn check_backlog(&mut self, namespace: &str) -> Result<(), QuotaExceeded> {
        let Some(limit) = self.policy.limits(namespace).backlog_bytes else { return Ok(()) };
        let account = self.account(namespace);
        if account.footprint.bytes < limit {
            return Ok(());
        }
        account.refused_for_backlog += 1;
        Err(QuotaExceeded::Backlog(namespace.into(), limit))
    }

    /// What a namespace stores, in percent of twice its backlog quota. 0: it has no such quota.
    pub(super) fn hard_limit_percent(&self, namespace: &str) -> u32 {
        let (limit, account) = (self.policy.limits(namespace).backlog_bytes, self.accounts.get(namespace));
        let percent = limit
            .zip(account)
            .map_or(0, |(limit, account)| account.footprint.bytes.saturating_mul(50) / limit);
        percent.try_into().unwrap_or(u32::MAX)
    }

    /// Takes tokens from the share of one of `brokers`. A full bucket admits a batch of any size, and goes into debt for it.
    pub(super) fn take_rate(
        &mut self,
        namespace: &str,
        messages: usize,
        brokers: usize,
        now: Instant,
    ) -> Result<(), QuotaExceeded> {
        let Some(limit) = self.policy.limits(namespace).sends_per_second else { return Ok(()) };
        let account = self.account(namespace);
        let spent = account.full_at.map_or(Duration::ZERO, |at| at.saturating_duration_since(now));
        let cost = Duration::from_secs((messages * brokers) as u64) / limit.get();
        if spent.is_zero() || spent + cost <= BURST {
            account.full_at = Some(now + spent + cost);
            return Ok(());
        }
        account.refused_for_rate += 1;
        Err(QuotaExceeded::Rate(namespace.into(), limit.get()))
    }

    /// One item for each limit in force.
    pub(super) fn stats(&self) -> Vec<QuotaStats> {
        let mut stats = Vec::new();
        for (namespace, account) in &self.accounts {
            let (limits, Footprint { queues, bytes }) = (self.policy.limits(namespace), account.footprint);
            let rate = limits.sends_per_second.map(|rate| u64::from(rate.get()));
            for (resource, limit, used, refusals) in [
                (Resource::Queues, limits.queues.map(u64::from), Some(queues), account.refused_queues),
                (Resource::SendRate, rate, None, account.refused_for_rate),
                (Resource::Backlog, limits.backlog_bytes, Some(bytes), account.refused_for_backlog),
            ] {
                stats.extend(limit.map(|limit| QuotaStats {
                    namespace: namespace.clone(),
                    resource,
                    limit,
                    used,
                    refusals,
                }));
            }
        }
        stats
    }

    /// Unlike `entry`, this allocates only for a new namespace.
    fn account(&mut self, namespace: &str) -> &mut Account {
        if !self.accounts.contains_key(namespace) {
            self.accounts.insert(namespace.into(), Account::default());
        }
        self.accounts.get_mut(namespace).expect("the account was just inserted")
    }
}
