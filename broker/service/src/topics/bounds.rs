//! How much a subscription may hold, and what a publish does beyond that. No I/O and no clock.
//!
//! Frameworks delete temporary queues and leave their subscriptions behind. Such an *abandoned* backlog, like parked copies, must never
//! fail a publish or fill a volume. So each of the two kinds has a pool of bytes, which its subscriptions share.

use std::collections::BTreeMap;
use std::time::Duration;

use cmq_admin::topics::WhenBacklogFull;
use cmq_engine::shard::Counts;
use cmq_storage::options::RESERVE_BYTES;

use super::{BACKLOG_MESSAGES_MAX, DELIVER_WITHIN, FailureCause, OUTBOX_IN_FLIGHT_MAX};

/// Copies of all outboxes that wait for a retry, each of which takes memory. An outbox may have as many as it leaves free.
///
/// Beyond it: the other copies of the subscription wait.
pub const RETRYING_MAX: u64 = 200_000;
/// A pool has this part of a volume.
const POOLS_IN_VOLUME: u64 = 8;
/// An abandoned backlog gets this part of the pool even if older ones have taken the rest.
const LEAST_PART: u64 = 256;
/// For how long the hosted service retries an endpoint that has no delivery policy.
const SNS_RETRIES: Duration = Duration::from_secs(60);

/// What holds for all subscriptions of a broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bounds {
    /// Of one backlog, and of the parked copies of one subscription.
    pub(super) messages: u64,
    pub(super) pool_bytes: u64,
}

impl Bounds {
    pub(super) fn of_volume(bytes: Option<u64>) -> Self {
        let pool_bytes = bytes.unwrap_or(u64::MAX).saturating_sub(RESERVE_BYTES) / POOLS_IN_VOLUME;
        Self { messages: BACKLOG_MESSAGES_MAX, pool_bytes }
    }

    /// Divides what is shared among all subscriptions.
    pub(super) fn allowances(self, all: &[Usage]) -> impl Iterator<Item = Allowance> {
        // A backlog can be large before it is abandoned, and must not take the pool from the others then.
        let pooled = move |one: &Usage| one.backlog.bytes.min(self.pool_bytes / 2);
        let backlogs = all.iter().filter(|one| one.is_pooled()).map(pooled);
        let least =
            self.pool_bytes / LEAST_PART.max(backlogs.clone().filter(|bytes| *bytes > 0).count() as u64);
        let backlogs: u64 = backlogs.sum();
        let mut by_tenant: BTreeMap<_, PoolUse> = BTreeMap::new();
        for one in all.iter().filter(|one| !one.is_strict()) {
            by_tenant.entry(one.tenant).or_default().add(one.parked.bytes);
        }
        let mut tenants = PoolUse::default();
        by_tenant.values().for_each(|tenant| tenants.add(tenant.bytes));
        let retrying: u64 = all.iter().map(|one| one.backlog.in_flight).sum();
        let left_by_others = move |all: u64, own: u64| self.pool_bytes.saturating_sub(all - own);
        all.iter().map(move |one| Allowance {
            messages: self.messages,
            backlog_bytes: one.is_pooled().then(|| (left_by_others(backlogs, pooled(one)) / 2).max(least)),
            // Tenants come first, or one with many subscriptions would shrink the parts of all others.
            parked_bytes: by_tenant
                .get(&one.tenant)
                .filter(|_| !one.is_strict())
                .map(|tenant| tenant.part(tenants.part(self.pool_bytes, tenant.bytes), one.parked.bytes)),
            may_lease: one.backlog.in_flight
                < RETRYING_MAX.saturating_sub(retrying).max(OUTBOX_IN_FLIGHT_MAX.into()),
        })
    }
}

/// What the users of a pool hold together.
#[derive(Default)]
struct PoolUse {
    users: u64,
    bytes: u64,
}

impl PoolUse {
    fn add(&mut self, bytes: u64) {
        self.users += u64::from(bytes > 0);
        self.bytes += bytes;
    }

    /// What a user that holds `own` may keep. Nothing is dropped until the pool is full, and then only from those above an equal part.
    fn part(&self, pool_bytes: u64, own: u64) -> u64 {
        pool_bytes.saturating_sub(self.bytes - own).max(pool_bytes / self.users.max(1))
    }
}

/// One subscription's part of the [`Bounds`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Allowance {
    pub(super) messages: u64,
    /// None: it is not in the pool, and its quota bounds it.
    pub(super) backlog_bytes: Option<u64>,
    /// Likewise.
    pub(super) parked_bytes: Option<u64>,
    /// Whether more of its copies may begin their attempts.
    pub(super) may_lease: bool,
}

impl Default for Allowance {
    /// What holds until the first measurement.
    fn default() -> Self {
        Self { messages: BACKLOG_MESSAGES_MAX, backlog_bytes: None, parked_bytes: None, may_lease: true }
    }
}

/// What a publish does with a message that matches a subscription.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Intake {
    #[default]
    Open,
    /// The subscription misses it.
    Suspended,
    /// Nobody gets it.
    Refused,
}

/// What one subscription holds, and how it is doing.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Usage {
    /// The hash of the namespace that answers for it. None: there is none, or the broker has no shares.
    pub(super) tenant: Option<u64>,
    pub(super) policy: Option<WhenBacklogFull>,
    /// What its namespace stores, in percent of twice its quota. Set only on another team's topic, whose publishes that quota cannot refuse.
    pub(super) quota_percent: u32,
    pub(super) backlog: Counts,
    pub(super) parked: Counts,
    /// Of the oldest copy in the backlog.
    pub(super) age: Duration,
    /// Why the target does not take copies, and for how long.
    pub(super) failure: Option<(FailureCause, Duration)>,
    pub(super) is_of_sns_client: bool,
    pub(super) is_fifo: bool,
    pub(super) is_pushed: bool,
    /// Whether it is an SNS endpoint with default settings, which the hosted service retries for a minute only.
    pub(super) has_longer_retries: bool,
    /// Whether it names a dead-letter queue that exists.
    pub(super) has_dead_letter_queue: bool,
}

impl Usage {
    /// Whether the topic's owner prefers a refused publish to any loss.
    fn is_strict(&self) -> bool {
        self.policy == Some(WhenBacklogFull::Refuse)
    }

    /// Whether its target seems to be gone for good.
    pub(super) fn is_abandoned(&self) -> bool {
        match self.failure {
            _ if self.is_strict() || self.has_dead_letter_queue => false,
            Some((FailureCause::QueueMissing, _)) => {
                self.is_of_sns_client || self.is_fifo || self.age > DELIVER_WITHIN
            }
            Some((_, lasts)) => self.is_pushed && lasts.min(self.age) > DELIVER_WITHIN,
            None => false,
        }
    }

    /// Whether its backlog is mostly copies that the endpoint has refused for longer than the hosted service would try.
    fn outlasts_sns_retries(&self) -> bool {
        // An endpoint that is down has few copies in retry, because its circuit breaker is open.
        let many = stored(&self.backlog).div_ceil(2).min(OUTBOX_IN_FLIGHT_MAX.into());
        self.has_longer_retries
            && !self.is_strict()
            && self.age > SNS_RETRIES
            && self.backlog.in_flight >= many
    }

    /// Whether it holds copies that release 0.2.0 drops. Programs rely on those costing them nothing.
    fn is_pooled(&self) -> bool {
        self.is_abandoned() || self.outlasts_sns_retries()
    }

    /// For how long a push is retried. Where refused copies pile up they are parked early, so that the others still get through.
    pub(super) fn retry_time(&self, allowance: &Allowance) -> Duration {
        let is_crowded = stored(&self.backlog) >= allowance.messages / 20
            || allowance.backlog_bytes.is_some_and(|most| self.backlog.bytes >= most);
        if is_crowded && self.outlasts_sns_retries() { SNS_RETRIES } else { DELIVER_WITHIN }
    }

    pub(super) fn backlog_percent(&self, allowance: &Allowance) -> u32 {
        let messages = stored(&self.backlog) + if self.is_strict() { stored(&self.parked) } else { 0 };
        let bytes = allowance.backlog_bytes.filter(|_| self.is_abandoned());
        percent(messages, allowance.messages)
            .max(bytes.map_or(0, |most| percent(self.backlog.bytes, most)))
            .max(self.quota_percent)
    }

    pub(super) fn parked_percent(&self, allowance: &Allowance) -> u32 {
        let Some(most) = allowance.parked_bytes.filter(|_| !self.is_strict()) else { return 0 };
        percent(stored(&self.parked), allowance.messages).max(percent(self.parked.bytes, most))
    }

    pub(super) fn intake(&self, allowance: &Allowance) -> Intake {
        if self.backlog_percent(allowance) < 100 {
            Intake::Open
        } else if self.policy == Some(WhenBacklogFull::Suspend) || self.is_pooled() {
            Intake::Suspended
        } else {
            Intake::Refused
        }
    }

    /// Copies that should go to the dead-letter queue, so that the backlog stays a tenth below its bound.
    pub(super) fn backlog_excess(&self, allowance: &Allowance) -> u64 {
        stored(&self.backlog).saturating_sub(allowance.messages * 9 / 10)
    }

    /// Parked copies beyond their bound, about.
    pub(super) fn parked_excess(&self, allowance: &Allowance) -> u64 {
        let Some(most) = allowance.parked_bytes.filter(|_| !self.is_strict()) else { return 0 };
        let (messages, bytes) = (stored(&self.parked), self.parked.bytes);
        let mean_bytes = (bytes / messages.max(1)).max(1);
        messages.saturating_sub(allowance.messages).max(bytes.saturating_sub(most).div_ceil(mean_bytes))
    }
}

pub(super) fn stored(counts: &Counts) -> u64 {
    counts.active + counts.in_flight + counts.delayed
}

pub(super) fn percent(part: u64, whole: u64) -> u32 {
    u32::try_from(part.saturating_mul(100) / whole.max(1)).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUNDS: Bounds = Bounds { messages: 100, pool_bytes: 25_600 };

    fn counts(active: u64, bytes: u64) -> Counts {
        Counts { active, bytes, ..Counts::default() }
    }

    fn left_behind(bytes: u64) -> Usage {
        let failure = Some((FailureCause::QueueMissing, Duration::ZERO));
        Usage { backlog: counts(1, bytes), failure, is_of_sns_client: true, ..Usage::default() }
    }

    fn each<T>(all: &[Usage], ask: fn(&Usage, &Allowance) -> T) -> Vec<T> {
        all.iter().zip(BOUNDS.allowances(all)).map(|(one, allowance)| ask(one, &allowance)).collect()
    }

    #[test]
    fn abandoned_backlogs_share_a_pool_and_leave_room_for_a_newcomer() {
        use Intake::{Open, Suspended};
        assert_eq!(each(&[left_behind(12_799)], Usage::intake), [Open]);
        assert_eq!(each(&[12_800, 6_000].map(left_behind), Usage::intake), [Suspended, Open]);
        assert_eq!(each(&[30_000, 30_000, 99, 100].map(left_behind), Usage::intake)[2..], [Open, Suspended]);
        assert_eq!(each(&[60_000, 6_000].map(left_behind), Usage::intake), [Suspended, Open]);
        assert_eq!(
            each(&[Usage { policy: Some(WhenBacklogFull::Refuse), ..left_behind(60_000) }], Usage::intake),
            [Open]
        );
    }

    #[test]
    fn an_endpoint_is_abandoned_after_a_day_and_parks_early_if_it_refuses_too_much() {
        let hook = |hours: u64, in_flight, has_longer_retries| Usage {
            backlog: Counts { in_flight, ..counts(5_000, 1) },
            age: 3 * DELIVER_WITHIN,
            failure: Some((FailureCause::EndpointFailing, Duration::from_secs(hours * 3_600))),
            is_pushed: true,
            has_longer_retries,
            ..Usage::default()
        };
        let cases = [hook(1, 10, true), hook(1, 5_000, false), hook(1, 5_000, true), hook(25, 10, false)];
        assert_eq!(cases.map(|one| one.is_abandoned()), [false, false, false, true]);
        assert_eq!(each(&cases[..3], Usage::retry_time), [DELIVER_WITHIN, DELIVER_WITHIN, SNS_RETRIES]);
        let refuses_one = Usage { backlog: Counts { in_flight: 1, ..counts(0, 60_000) }, ..hook(0, 0, true) };
        assert_eq!(each(&[refuses_one], Usage::intake), [Intake::Open]);
    }

    #[test]
    fn parked_copies_are_dropped_only_from_a_full_pool_and_from_its_largest_users() {
        let parked = |count: u64| Usage { parked: counts(count, count * 1_000), ..Usage::default() };
        assert_eq!(each(&[24, 1].map(parked), Usage::parked_excess), [0, 0]);
        assert_eq!(each(&[24, 5].map(parked), Usage::parked_excess), [4, 0]);
    }

    #[test]
    fn a_tenant_with_many_subscriptions_evicts_only_its_own_parked_copies() {
        let parked = |(tenant, count)| Usage {
            tenant: Some(tenant),
            parked: counts(count, count * 1_000),
            ..Usage::default()
        };
        let all = [(1, 12), (2, 5), (2, 5), (2, 5), (2, 5)].map(parked);
        assert_eq!(each(&all, Usage::parked_excess), [0, 2, 2, 2, 2]);
    }

    #[test]
    fn retries_of_one_outbox_leave_room_for_the_others() {
        let retrying =
            |in_flight| Usage { backlog: Counts { in_flight, ..Counts::default() }, ..Usage::default() };
        let may_lease = |all: [u64; 2]| each(&all.map(retrying), |_, allowance| allowance.may_lease);
        assert_eq!([may_lease([99_000, 0]), may_lease([200_000, 999])], [[true, true], [false, true]]);
    }
}
