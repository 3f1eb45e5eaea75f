//! How much a subscription may hold, and what a publish does beyond that. No I/O and no clock.
//!
//! A declared subscription of the topic's own team *misses nothing*, and neither does any of a topic with `Refuse`. At its bound it blocks
//! the topic, and its room is its team's (`teams`).
//!
//! Frameworks delete temporary queues and leave their subscriptions behind. Such an *abandoned* backlog of any other subscription, like
//! its parked copies, must never fail a publish or fill a volume. So both kinds share one common pool of bytes.
//!
//! A bound only stops intake: it takes no copy out.

mod teams;

use std::time::Duration;

use cmq_admin::topics::WhenBacklogFull;
use cmq_cluster::types::stored;
use cmq_engine::limits::SUBSCRIPTIONS_MAX;
use cmq_engine::shard::Counts;

use crate::{BACKLOG_MESSAGES_MAX, DELIVER_WITHIN, FailureCause, OUTBOX_IN_FLIGHT_MAX};
use teams::TeamPools;

/// Copies of all outboxes that wait for a retry, each of which takes memory. An outbox may have as many as it leaves free.
///
/// Beyond it: the other copies of the subscription wait.
pub const RETRYING_MAX: u64 = 200_000;
/// The common pool, and each pool of a team, has this part of a volume.
const POOLS_IN_VOLUME: u64 = 4;
/// A subscription gets this part of the pool even if older ones have taken the rest.
const LEAST_PART: u64 = 256;
/// Abandoned subscriptions get only their [last share](Bounds::last_share_bytes) once they hold so many percent of the pool.
const POOL_FULL_PERCENT: u32 = 125;
/// For how long the hosted service retries an endpoint that has no delivery policy.
const SNS_RETRIES: Duration = Duration::from_secs(60);

/// What the [room](cmq_cluster::room) of the cluster is to its pool.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Space {
    pub(crate) volume_bytes: u64,
    /// None: sends are refused.
    pub(crate) free_bytes: Option<u64>,
}

/// What holds for all subscriptions of a broker.
#[derive(Clone, Copy, Debug)]
pub struct Bounds {
    /// Of one backlog.
    pub messages: u64,
    /// Of each pool, unless its part of the volume is smaller.
    pub pool_bytes: u64,
}

impl Bounds {
    pub(crate) const HIGHEST: Self = Self { messages: BACKLOG_MESSAGES_MAX, pool_bytes: u64::MAX };

    fn pool_bytes(self, space: Space) -> u64 {
        self.pool_bytes.min(space.volume_bytes / POOLS_IN_VOLUME)
    }

    /// A backlog can be large before it is abandoned, and must not take the pool from the others then.
    fn counted_bytes(self, space: Space, one: &Usage) -> u64 {
        one.common_bytes().min(self.pool_bytes(space) / 2)
    }

    fn abandoned_bytes(self, space: Space, all: &[Usage]) -> u64 {
        all.iter().filter(|one| one.is_abandoned()).map(|one| self.counted_bytes(space, one)).sum()
    }

    /// What each abandoned subscription may hold in a full pool, so that a queue which is missing for a moment misses nothing. All these
    /// shares together are a quarter of the pool.
    pub(crate) fn last_share_bytes(self, space: Space) -> u64 {
        self.pool_bytes(space) / 4 / SUBSCRIPTIONS_MAX as u64
    }

    pub(crate) fn is_pool_full(self, space: Space, all: &[Usage]) -> bool {
        percent(self.abandoned_bytes(space, all), self.pool_bytes(space)) >= POOL_FULL_PERCENT
    }

    /// Divides what is shared among all subscriptions.
    pub(crate) fn allowances(self, space: Space, all: &[Usage]) -> impl Iterator<Item = Allowance> {
        let (pool_bytes, counted) =
            (self.pool_bytes(space), move |one: &Usage| self.counted_bytes(space, one));
        let users = all.iter().filter(|one| one.common_bytes() > 0).count() as u64;
        let (least, all_counted) = (pool_bytes / LEAST_PART.max(users), all.iter().map(counted).sum::<u64>());
        // A full disk refuses every publish, which its publisher can repeat. A suspension would acknowledge the message and miss it.
        let pressure_percent = space
            .free_bytes
            .map_or(0, |free_bytes| percent(all.iter().map(Usage::common_bytes).sum(), free_bytes));
        let retrying: u64 = all.iter().map(|one| one.backlog.in_flight).sum();
        let (abandoned, is_pool_full) = (self.abandoned_bytes(space, all), self.is_pool_full(space, all));
        let share = move |one: &Usage| {
            if one.is_abandoned() && is_pool_full {
                return self.last_share_bytes(space);
            }
            // Nothing bounds the parked copies of live subscriptions while the disks have room, so until then they shrink no abandoned one's share.
            let taken = if one.is_abandoned() && pressure_percent < 100 { abandoned } else { all_counted };
            (pool_bytes.saturating_sub(taken - counted(one)) / 2).max(least)
        };
        let teams = TeamPools::new(pool_bytes, space.free_bytes, all);
        all.iter().map(move |one| {
            let may_lease = one.backlog.in_flight
                < RETRYING_MAX.saturating_sub(retrying).max(OUTBOX_IN_FLIGHT_MAX.into());
            let common = Allowance { messages: self.messages, may_lease, ..Allowance::default() };
            if one.misses_nothing() {
                teams.allowance(one, common)
            } else {
                Allowance { share_bytes: Some(share(one)), is_pool_full, pressure_percent, ..common }
            }
        })
    }
}

/// One subscription's part of the [`Bounds`].
#[derive(Clone, Copy, Debug)]
pub struct Allowance {
    pub(crate) messages: u64,
    /// Its share of its pool. None: it was not measured yet.
    pub(crate) share_bytes: Option<u64>,
    /// Its share of [`Usage::quota_bytes`].
    quota_share_bytes: Option<u64>,
    pub(crate) is_pool_full: bool,
    /// What the pools hold, in percent of the free space.
    pressure_percent: u32,
    /// Whether more of its copies may begin their attempts.
    pub(crate) may_lease: bool,
}

impl Default for Allowance {
    /// What holds until the first measurement.
    fn default() -> Self {
        Self {
            messages: BACKLOG_MESSAGES_MAX,
            share_bytes: None,
            quota_share_bytes: None,
            is_pool_full: false,
            pressure_percent: 0,
            may_lease: true,
        }
    }
}

/// What a publish does with a message that matches a subscription.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Intake {
    #[default]
    Open,
    /// The subscription misses it.
    Suspended,
    /// Nobody gets it.
    Refused,
}

/// What one subscription holds, and how it is doing.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    pub(crate) policy: Option<WhenBacklogFull>,
    /// Whether it is declared, and by the team of its topic.
    pub(crate) is_own_declared: bool,
    /// Tells the namespaces of one measurement apart.
    pub(crate) team: usize,
    /// The backlog quota of its namespace, in which the queues must keep room. Set only if it `is_own_declared`.
    pub(crate) quota_bytes: Option<u64>,
    /// Whether it has been suspended since a release that did so by default. An upgrade must not make the publishes fail.
    pub(crate) has_inherited_suspension: bool,
    /// The undeleted messages of its namespace, in percent of twice its quota. Set only on another team's topic, whose publishes that
    /// quota cannot refuse.
    pub(crate) quota_percent: u32,
    pub(crate) backlog: Counts,
    pub(crate) parked: Counts,
    /// What this broker's publishers have had for it since it was abandoned in a full pool, whether it took that or not.
    pub(crate) offered_bytes: u64,
    /// Of the oldest copy in the backlog.
    pub(crate) age: Duration,
    /// Why the target does not take copies, and for how long.
    pub(crate) failure: Option<(FailureCause, Duration)>,
    pub(crate) is_of_sns_client: bool,
    /// Whether the broker has shares, so that the namespace of its target queue pays for it.
    pub(crate) is_charged_to_recipient: bool,
    pub(crate) is_fifo: bool,
    pub(crate) is_pushed: bool,
    /// Whether it is an SNS endpoint with default settings, which the hosted service retries for a minute only.
    pub(crate) has_longer_retries: bool,
    /// Whether it names a dead-letter queue that exists.
    pub(crate) has_dead_letter_queue: bool,
}

impl Usage {
    /// Whether the topic's owner prefers a refused publish to any loss.
    pub(crate) fn is_strict(&self) -> bool {
        self.policy == Some(WhenBacklogFull::Refuse)
    }

    /// Whether each of its bounds refuses publishes.
    pub(crate) fn misses_nothing(&self) -> bool {
        self.is_strict() || self.is_own_declared && self.policy.is_none()
    }

    /// Whether its target seems to be gone for good.
    pub(crate) fn is_abandoned(&self) -> bool {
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
    pub(crate) fn has_leftover_backlog(&self) -> bool {
        self.is_abandoned() || self.outlasts_sns_retries()
    }

    /// What it holds of its pool.
    fn pooled_bytes(&self) -> u64 {
        self.parked.bytes + if self.is_backlog_in_pool() { self.backlog.bytes } else { 0 }
    }

    fn is_backlog_in_pool(&self) -> bool {
        self.misses_nothing() || self.has_leftover_backlog()
    }

    /// What it holds of the common pool.
    fn common_bytes(&self) -> u64 {
        if self.misses_nothing() { 0 } else { self.pooled_bytes() }
    }

    /// How near its pool is to stopping it. A live subscription keeps its intake beyond its share while the disks have room.
    fn pool_percent(&self, allowance: &Allowance) -> u32 {
        let bytes = self.pooled_bytes().max(self.offered_bytes);
        let [of_share, of_quota] = [allowance.share_bytes, allowance.quota_share_bytes]
            .map(|share| share.map_or(0, |share| percent(bytes, share)));
        of_quota.max(if self.is_abandoned() { of_share } else { of_share.min(allowance.pressure_percent) })
    }

    /// For how long a push is retried. Where refused copies pile up they are parked early, so that the others still get through.
    pub(crate) fn retry_time(&self, allowance: &Allowance) -> Duration {
        let is_crowded = stored(&self.backlog) >= allowance.messages / 20
            || allowance.share_bytes.is_some_and(|most| self.backlog.bytes >= most);
        if is_crowded && self.outlasts_sns_retries() { SNS_RETRIES } else { DELIVER_WITHIN }
    }

    pub(crate) fn backlog_percent(&self, allowance: &Allowance) -> u32 {
        let messages = stored(&self.backlog) + if self.is_strict() { stored(&self.parked) } else { 0 };
        percent(messages, allowance.messages).max(self.backlog_bytes_percent(allowance))
    }

    /// How near its pool, or the quota of its namespace, is to stopping its intake.
    pub(crate) fn backlog_bytes_percent(&self, allowance: &Allowance) -> u32 {
        let of_pool = if self.is_backlog_in_pool() { self.pool_percent(allowance) } else { 0 };
        of_pool.max(self.quota_percent)
    }

    pub(crate) fn parked_percent(&self, allowance: &Allowance) -> u32 {
        if stored(&self.parked) > 0 { self.pool_percent(allowance) } else { 0 }
    }

    pub(crate) fn intake(&self, allowance: &Allowance) -> Intake {
        let is_backlog_full = self.backlog_percent(allowance) >= 100;
        let refuses = match self.policy {
            Some(policy) => policy == WhenBacklogFull::Refuse,
            None if self.is_own_declared => !self.has_inherited_suspension,
            None => !self.has_leftover_backlog(),
        };
        if is_backlog_full && refuses {
            Intake::Refused
        } else if is_backlog_full || self.parked_percent(allowance) >= 100 {
            Intake::Suspended
        } else {
            Intake::Open
        }
    }

    /// Copies that should go to the dead-letter queue, so that the backlog stays a tenth below its bound.
    pub fn backlog_excess(&self, allowance: &Allowance) -> u64 {
        stored(&self.backlog).saturating_sub(allowance.messages * 9 / 10)
    }
}

pub(crate) fn percent(part: u64, whole: u64) -> u32 {
    u32::try_from(part.saturating_mul(100) / whole.max(1)).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOUNDS: Bounds = Bounds { messages: 100, pool_bytes: 25_600 };

    pub(crate) fn counts(active: u64, bytes: u64) -> Counts {
        Counts { active, bytes, ..Counts::default() }
    }

    pub(crate) fn left_behind(bytes: u64) -> Usage {
        let failure = Some((FailureCause::QueueMissing, Duration::ZERO));
        Usage { backlog: counts(1, bytes), failure, is_of_sns_client: true, ..Usage::default() }
    }

    pub(crate) fn parked(bytes: u64) -> Usage {
        Usage { parked: counts(bytes.min(1), bytes), ..Usage::default() }
    }

    pub(crate) fn each<T>(all: &[Usage], ask: fn(&Usage, &Allowance) -> T) -> Vec<T> {
        each_with_free(u64::MAX, all, ask)
    }

    pub(crate) fn each_with_free<T>(
        free_bytes: u64,
        all: &[Usage],
        ask: fn(&Usage, &Allowance) -> T,
    ) -> Vec<T> {
        let free_bytes = Some(free_bytes).filter(|bytes| *bytes > 0);
        let allowances = BOUNDS.allowances(Space { volume_bytes: u64::MAX, free_bytes }, all);
        all.iter().zip(allowances).map(|(one, allowance)| ask(one, &allowance)).collect()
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
    fn any_number_of_newcomers_stays_near_the_pool() {
        let mut all = Vec::new();
        for _ in 0..400 {
            all.push(left_behind(0));
            while each(&all, Usage::intake).pop() == Some(Intake::Open) {
                let is_full = all.iter().map(Usage::pooled_bytes).sum::<u64>() >= 32_000;
                all.last_mut().unwrap().backlog.bytes += if is_full { 1 } else { 50 };
            }
        }
        assert!((32_000..32_400).contains(&all.iter().map(Usage::pooled_bytes).sum::<u64>()));
        all.push(parked(1));
        assert_eq!(each_with_free(1, &all, Usage::intake).pop(), Some(Intake::Open), "a live subscription");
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
    fn parked_copies_suspend_a_live_subscription_only_beyond_its_share_and_the_free_space() {
        use Intake::{Open, Suspended};
        let all = [20_000, 1_000, 0].map(parked);
        assert_eq!(each_with_free(21_001, &all, Usage::intake), [Open, Open, Open]);
        assert_eq!(each_with_free(20_999, &all, Usage::intake), [Suspended, Open, Open]);
        assert_eq!(each_with_free(42_000, &all, Usage::parked_percent), [50, 15, 0]);
        assert_eq!(
            each_with_free(0, &all, Usage::intake),
            [Open, Open, Open],
            "a full disk refuses publishes"
        );
    }

    #[test]
    fn parked_copies_of_others_suspend_nobody_while_the_disks_have_room() {
        let all = [parked(20_000), parked(20_000), left_behind(6_000)];
        assert_eq!(each(&all, Usage::intake), [Intake::Open; 3]);
        assert_eq!(each_with_free(40_000, &all, Usage::intake), [Intake::Suspended; 3]);
    }

    #[test]
    fn parked_copies_and_an_abandoned_backlog_count_against_one_share() {
        let both = |bytes| Usage { parked: counts(1, bytes), ..left_behind(6_400) };
        assert_eq!(each(&[both(6_399)], Usage::intake), [Intake::Open]);
        assert_eq!(each(&[both(6_400)], Usage::intake), [Intake::Suspended]);
    }

    #[test]
    fn parked_copies_refuse_a_publish_only_if_the_topic_asks_for_that() {
        let many = |policy| Usage { parked: counts(100, 60_000), policy, ..Usage::default() };
        let all = [many(None), many(Some(WhenBacklogFull::Refuse))];
        assert_eq!(each_with_free(1, &all, Usage::intake), [Intake::Suspended, Intake::Refused]);
    }

    #[test]
    fn retries_of_one_outbox_leave_room_for_the_others() {
        let retrying =
            |in_flight| Usage { backlog: Counts { in_flight, ..Counts::default() }, ..Usage::default() };
        let may_lease = |all: [u64; 2]| each(&all.map(retrying), |_, allowance| allowance.may_lease);
        assert_eq!([may_lease([99_000, 0]), may_lease([200_000, 999])], [[true, true], [false, true]]);
    }
}
