//! The room of subscriptions that miss nothing. Each team divides pools of its own, so no other team's backlog makes a publish fail.
//!
//! A team has one pool for its abandoned subscriptions and one for the others, so that a dead endpoint takes nothing from a live one.

use std::collections::HashMap;

use super::{Allowance, LEAST_PART, Usage, percent};

/// A pool that some subscriptions divide: each may take half of what the others leave.
#[derive(Clone, Copy, Debug)]
struct Division {
    pool_bytes: u64,
    taken_bytes: u64,
    least_bytes: u64,
}

impl Division {
    fn new(pool_bytes: u64, held: &[u64]) -> Self {
        let users = held.iter().filter(|bytes| **bytes > 0).count() as u64;
        Self {
            pool_bytes,
            taken_bytes: held.iter().map(|bytes| (*bytes).min(pool_bytes / 2)).sum(),
            least_bytes: pool_bytes / LEAST_PART.max(users),
        }
    }

    fn share_bytes(self, held_bytes: u64) -> u64 {
        let others = self.taken_bytes - held_bytes.min(self.pool_bytes / 2);
        (self.pool_bytes.saturating_sub(others) / 2).max(self.least_bytes)
    }
}

/// The team, whether its subscriptions are abandoned, and their quota.
type Pool = (usize, bool, Option<u64>);

fn pool_of(one: &Usage) -> Pool {
    (one.team, one.is_abandoned(), one.quota_bytes)
}

/// What all teams hold.
#[derive(Debug)]
pub(super) struct TeamPools {
    /// Of the volume, and of the quota.
    divisions: HashMap<Pool, (Division, Option<Division>)>,
    /// None: the free space is not known.
    pressure_percent: Option<u32>,
    /// The share of everybody while the volume is nearly full of backlogs. The pools of many teams add up to more than a volume.
    short_share_bytes: Option<u64>,
}

impl TeamPools {
    pub(super) fn new(pool_bytes: u64, free_bytes: Option<u64>, all: &[Usage]) -> Self {
        let mut held = HashMap::<Pool, Vec<u64>>::new();
        for one in all.iter().filter(|one| one.misses_nothing()) {
            held.entry(pool_of(one)).or_default().push(one.pooled_bytes());
        }
        let divide = |(pool @ (.., quota_bytes), held): (Pool, Vec<u64>)| {
            (pool, (Division::new(pool_bytes, &held), quota_bytes.map(|bytes| Division::new(bytes, &held))))
        };
        let pooled = Vec::from_iter(all.iter().map(Usage::pooled_bytes));
        let (free_bytes, pooled_bytes) = (free_bytes.filter(|bytes| *bytes < u64::MAX), pooled.iter().sum());
        let is_short = free_bytes.is_some_and(|bytes| bytes < (pool_bytes / 2).min(pooled_bytes));
        Self {
            divisions: held.into_iter().map(divide).collect(),
            pressure_percent: free_bytes.map(|bytes| percent(pooled_bytes, bytes)),
            short_share_bytes: is_short.then(|| Division::new(pool_bytes, &pooled).least_bytes),
        }
    }

    /// `common` with the shares of a subscription that misses nothing.
    pub(super) fn allowance(&self, one: &Usage, common: Allowance) -> Allowance {
        let ((of_volume, of_quota), held_bytes) = (self.divisions[&pool_of(one)], one.pooled_bytes());
        // An upgrade is a restart, after which the free space is not known for a minute. That must not pass for room.
        let assumed_percent = if one.has_inherited_suspension { 100 } else { 0 };
        Allowance {
            share_bytes: Some(self.short_share_bytes.unwrap_or_else(|| of_volume.share_bytes(held_bytes))),
            quota_share_bytes: of_quota.map(|division| division.share_bytes(held_bytes)),
            pressure_percent: self.pressure_percent.unwrap_or(assumed_percent),
            ..common
        }
    }
}

#[cfg(test)]
mod tests {
    use cmq_admin::topics::WhenBacklogFull;

    use super::*;
    use crate::bounds::Intake::{Open, Refused, Suspended};
    use crate::bounds::tests::{counts, each, each_with_free, left_behind, parked};

    fn dead(team: usize, bytes: u64) -> Usage {
        Usage { is_own_declared: true, team, ..left_behind(bytes) }
    }

    fn live(team: usize, bytes: u64) -> Usage {
        Usage { is_own_declared: true, team, backlog: counts(1, bytes), ..Usage::default() }
    }

    #[test]
    fn only_a_written_policy_suspends_at_a_bound() {
        let by_count = Usage { backlog: counts(100, 1), ..dead(0, 0) };
        let by_parked = Usage { is_own_declared: true, ..parked(20_000) };
        for one in [dead(0, 12_800), by_count, by_parked] {
            assert_eq!(each_with_free(19_000, &[one], Usage::intake), [Refused]);
            let yielding = Usage { policy: Some(WhenBacklogFull::Suspend), ..one };
            assert_eq!(each_with_free(19_000, &[yielding], Usage::intake), [Suspended]);
        }
    }

    #[test]
    fn other_teams_and_clients_do_not_lower_a_share() {
        for (bytes, intake) in [(12_799, Open), (12_800, Refused)] {
            let others = [dead(1, 30_000), dead(1, 30_000), live(2, 30_000), parked(30_000)];
            let all = [&[dead(0, bytes)][..], &others, &[30_000; 3].map(left_behind)].concat();
            assert_eq!(each_with_free(12_800, &all, Usage::intake)[0], intake);
        }
    }

    #[test]
    fn a_team_lowers_no_share_of_the_common_pool() {
        let all = [left_behind(12_799), dead(0, 30_000), dead(1, 30_000), dead(2, 30_000)];
        assert_eq!(each(&all, Usage::intake)[0], Open);
    }

    #[test]
    fn the_dead_endpoints_of_a_team_share_its_pool_and_spare_its_live_ones() {
        let all = [dead(0, 12_800), dead(0, 6_400), live(0, 12_799)];
        assert_eq!(each_with_free(20_000, &all, Usage::intake), [Refused, Refused, Open]);
    }

    #[test]
    fn a_live_backlog_may_pass_its_share_until_it_holds_as_much_as_is_free() {
        let strict = Usage { policy: Some(WhenBacklogFull::Refuse), ..left_behind(50_000) };
        for one in [live(0, 50_000), strict] {
            let at = |free_bytes| each_with_free(free_bytes, &[one], Usage::intake)[0];
            assert_eq!([at(50_001), at(50_000)], [Open, Refused]);
        }
    }

    #[test]
    fn a_backlog_leaves_half_of_a_quota_to_the_queues_of_its_team() {
        for usage in [dead, live] {
            let at = |bytes| each(&[Usage { quota_bytes: Some(1_000), ..usage(0, bytes) }], Usage::intake)[0];
            assert_eq!([at(499), at(500)], [Open, Refused]);
        }
    }

    #[test]
    fn many_teams_together_leave_an_eighth_of_the_volume() {
        let mut all = Vec::from_iter((0..9).map(|team| dead(team, 10_000)));
        all.push(live(9, 99));
        assert_eq!(each_with_free(12_800, &all, Usage::intake), [Open; 10]);
        assert_eq!(each_with_free(12_799, &all, Usage::intake), [&[Refused; 9][..], &[Open]].concat());
    }

    #[test]
    fn an_inherited_suspension_lasts_until_there_surely_is_room() {
        let inherited = |one| Usage { has_inherited_suspension: true, ..one };
        assert_eq!(each(&[inherited(dead(0, 12_800))], Usage::intake), [Suspended]);
        assert_eq!(each(&[inherited(dead(0, 12_799))], Usage::intake), [Open]);
        let all = [inherited(Usage { is_own_declared: true, ..parked(20_000) })];
        let at = |free_bytes| each_with_free(free_bytes, &all, Usage::intake)[0];
        assert_eq!([at(u64::MAX), at(20_000), at(20_001)], [Suspended, Suspended, Open]);
        let strict = Usage { policy: Some(WhenBacklogFull::Refuse), ..all[0] };
        assert_eq!(each_with_free(20_000, &[strict], Usage::intake), [Refused]);
    }
}
