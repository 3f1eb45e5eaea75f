//! What each namespace has used, and the decisions by it. No I/O and no clock.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use cmq_cluster::types::QuotaExceeded;
use cmq_engine::shard::Counts;
use cmq_metrics::quotas::{QuotaStats, Resource};
use tokio::time::Instant;

use super::Policy;

/// A token bucket holds the messages of this period.
const BURST: Duration = Duration::from_secs(1);
/// Measurements in a row, one a second, at twice the backlog quota, after which rewind history is dropped.
pub const HISTORY_DROPPED_AFTER: u32 = 10;
/// Measurements in a row after which an estimate of the undeleted bytes may suspend subscriptions. History has given way by then, and
/// the estimate is nearly exact.
pub const ESTIMATE_TRUSTED_AFTER: u32 = 3 * HISTORY_DROPPED_AFTER;

/// Measurements for which no history is dropped after a quota was lowered, so that somebody can correct a typing error.
pub const LOWERED_QUOTA_GRACE: u32 = 900;

/// What a namespace stores.
#[derive(Clone, Copy, Debug, Default)]
pub struct Footprint {
    /// Those that count against its quota of queues.
    pub queues: u64,
    /// What counts against its backlog quota, rewind history included.
    pub bytes: u64,
    /// Whether any of its queues keeps deleted messages for a rewind.
    pub can_rewind: bool,
    /// Deleted messages that are kept for a rewind.
    pub history_messages: u64,
    /// The part of `bytes` that those take, estimated by the ratio of messages in each queue.
    pub(super) history_bytes: u64,
}

impl Footprint {
    /// Adds the bytes and the history of a queue, hidden or not. It leaves `queues` as it is.
    pub fn add(&mut self, queue: &Counts) {
        let messages = queue.active + queue.in_flight + queue.delayed + queue.rewindable;
        self.bytes += queue.bytes;
        self.history_messages += queue.rewindable;
        self.history_bytes += part_of(queue.bytes, queue.rewindable, messages);
    }

    /// About how many messages of history can stay if the namespace is to store at most so many bytes.
    pub fn history_messages_within(&self, bytes: u64) -> u64 {
        let room = bytes.saturating_sub(self.undeleted_bytes()).min(self.history_bytes);
        part_of(self.history_messages, room, self.history_bytes)
    }

    fn undeleted_bytes(&self) -> u64 {
        self.bytes - self.history_bytes
    }
}

/// `part` must be at most `whole`.
fn part_of(amount: u64, part: u64, whole: u64) -> u64 {
    (u128::from(amount) * u128::from(part) / u128::from(whole.max(1))) as u64
}

/// The quotas, with each namespace's latest measurement, token bucket and refusals.
#[derive(Debug, Default)]
pub struct Ledger {
    policy: Arc<Policy>,
    accounts: HashMap<String, Account>,
}

#[derive(Debug, Default)]
struct Account {
    /// As last measured.
    footprint: Footprint,
    /// Measurements in a row at twice the backlog quota, since history was last due.
    times_over: u32,
    /// Measurements in a row at which the undeleted bytes alone were there.
    times_undeleted_over: u32,
    /// What is left of the [`LOWERED_QUOTA_GRACE`].
    grace: u32,
    /// When the token bucket is full again.
    full_at: Option<Instant>,
    refused_queues: u64,
    refused_for_rate: u64,
    refused_for_backlog: u64,
}

impl Ledger {
    /// The quotas in force.
    pub fn policy(&self) -> Arc<Policy> {
        self.policy.clone()
    }

    /// Refills all buckets, so that a raised rate applies at once.
    pub(super) fn set_policy(&mut self, policy: Policy) {
        let before = std::mem::replace(&mut self.policy, Arc::new(policy));
        for (namespace, account) in &mut self.accounts {
            account.full_at = None;
            let backlog = |policy: &Policy| policy.limits(namespace).backlog_bytes.unwrap_or(u64::MAX);
            if backlog(&self.policy) < backlog(&before) {
                account.grace = LOWERED_QUOTA_GRACE;
            }
        }
    }

    /// Takes a measurement of all namespaces, and forgets those that are gone.
    pub fn record(&mut self, footprints: &BTreeMap<String, Footprint>) {
        self.accounts.retain(|namespace, _| footprints.contains_key(namespace));
        for (namespace, footprint) in footprints {
            let (hard_limit, account) = (self.hard_limit(namespace), self.account(namespace));
            let in_a_row = |times: u32, bytes: u64| {
                if hard_limit.is_some_and(|limit| bytes >= limit) { times.saturating_add(1) } else { 0 }
            };
            account.times_over = in_a_row(account.times_over, footprint.bytes);
            account.times_undeleted_over =
                in_a_row(account.times_undeleted_over, footprint.undeleted_bytes());
            account.grace = account.grace.saturating_sub(1);
            account.footprint = *footprint;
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

    /// Goes by the latest measurement.
    pub(super) fn check_backlog(&mut self, namespace: &str) -> Result<(), QuotaExceeded> {
        self.check_backlog_of(
            namespace,
            self.accounts.get(namespace).map_or(0, |account| account.footprint.bytes),
        )
    }

    /// Refuses a namespace if `bytes` reach its backlog quota, and counts the refusal.
    pub fn check_backlog_of(&mut self, namespace: &str, bytes: u64) -> Result<(), QuotaExceeded> {
        let Some(limit) = self.policy.limits(namespace).backlog_bytes.filter(|limit| bytes >= *limit) else {
            return Ok(());
        };
        self.account(namespace).refused_for_backlog += 1;
        Err(QuotaExceeded::Backlog(namespace.into(), limit))
    }

    /// What a namespace stores, in percent of twice its backlog quota. 0: it has no such quota.
    pub(super) fn hard_limit_percent(&self, namespace: &str) -> u32 {
        self.accounts.get(namespace).map_or(0, |account| self.percent(namespace, account.footprint.bytes))
    }

    /// The same without its history. An estimate stays below 100 until it has lasted.
    pub(super) fn undeleted_percent(&self, namespace: &str) -> u32 {
        let Some(Account { footprint, times_undeleted_over, .. }) = self.accounts.get(namespace) else {
            return 0;
        };
        let percent = self.percent(namespace, footprint.undeleted_bytes());
        if footprint.can_rewind && *times_undeleted_over < ESTIMATE_TRUSTED_AFTER {
            percent.min(99)
        } else {
            percent
        }
    }

    /// The namespaces whose history must give way, each with twice its backlog quota. They are due again only after as long a wait, in
    /// which the dropped bytes are freed.
    pub fn take_history_due(&mut self) -> Vec<(String, u64)> {
        let mut due = Vec::new();
        for (namespace, account) in &mut self.accounts {
            if account.times_over >= HISTORY_DROPPED_AFTER
                && account.grace == 0
                && account.footprint.history_messages > 0
            {
                account.times_over = 0;
                due.push(namespace.clone());
            }
        }
        due.into_iter()
            .filter_map(|namespace| self.hard_limit(&namespace).map(|limit| (namespace, limit)))
            .collect()
    }

    fn hard_limit(&self, namespace: &str) -> Option<u64> {
        self.policy.limits(namespace).backlog_bytes.map(|quota| quota.saturating_mul(2))
    }

    fn percent(&self, namespace: &str, bytes: u64) -> u32 {
        let percent = self.hard_limit(namespace).map_or(0, |limit| bytes.saturating_mul(100) / limit);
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
            let (limits, Footprint { queues, bytes, .. }) =
                (self.policy.limits(namespace), account.footprint);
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
