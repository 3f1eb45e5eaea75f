//! Which node leads which shard: about as many for each, so that one that is lost costs few shards their leader.

use super::Driver;
use crate::group::Group;
use crate::leadership::balance::{self, Lead, Move};
use crate::leadership::probation::{Observation, Probation};
use crate::leadership::pulse::{Pulse, Slots};
use crate::{NodeId, Token};

/// Milliseconds for which another node must reach more members. Nodes do not notice at the same moment that one has come or gone.
///
/// Beyond it: the leader transfers its leadership.
const CUT_OFF_FOR_MS: u64 = 5_000;
/// Milliseconds without a change of leader before each round of balancing, so that all nodes plan from the same leaders.
const ROUND_MS: u64 = 500;

/// Who led the shards at the last look, and since when.
#[derive(Debug)]
pub(super) struct Leads {
    leaders: Vec<Option<NodeId>>,
    since_ms: u64,
    giving_way: GivingWay,
    probation: Probation,
}

impl Leads {
    pub(super) fn new(calm_ms: u64) -> Self {
        Self {
            leaders: Vec::new(),
            since_ms: 0,
            giving_way: GivingWay::No,
            probation: Probation::new(calm_ms),
        }
    }

    pub(super) fn disconnected(&mut self, node: NodeId) {
        self.probation.disconnected(node);
    }
}

/// Whether this node leaves the lead to others that reach more members.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum GivingWay {
    /// None reaches more.
    #[default]
    No,
    /// One does, and this node gives way from this time on, monotonic milliseconds.
    From(u64),
    /// One has for long enough, and this node reached these then.
    Yes(Slots),
    /// This node reaches more since it gave way. To lead may be what breaks the link, so it does not give way again before this time.
    NotBefore(u64),
}

impl GivingWay {
    /// The next state of a node that reaches `own`. `better` are the nodes that reach more.
    fn next(self, own: Slots, better: &[NodeId], now_ms: u64, calm_ms: u64) -> Self {
        match (self, better) {
            (Self::NotBefore(until_ms), _) if now_ms < until_ms => self,
            (Self::Yes(then), []) if !then.has_all(own) => Self::NotBefore(now_ms + calm_ms),
            (_, []) => Self::No,
            (Self::No | Self::NotBefore(_), _) => Self::From(now_ms + CUT_OFF_FOR_MS),
            (Self::From(from_ms), _) if from_ms <= now_ms => {
                tracing::warn!(nodes = ?better, "does not reach all members that these do, so they are to lead");
                Self::Yes(own)
            }
            _ => self,
        }
    }
}

impl<T: Token> Driver<T> {
    /// Looks at disk, clock and network, and says which nodes should lead instead of this one.
    pub(super) fn find_fitter(&mut self) -> Vec<NodeId> {
        let now_ms = self.shared.now_ms();
        let hung_ms = if self.disk_hangs() { self.shared.batch.age_ms(now_ms) } else { 0 };
        let fitter = self.shared.health.find_fitter(hung_ms, self.shared.world);
        let better_connected = self.find_better_connected();
        if fitter.is_empty() { better_connected } else { fitter }
    }

    /// Whether a node would keep a shard that it is given.
    fn is_fit(&self, pulse: &Pulse) -> bool {
        pulse.is_fit() && !self.shared.health.is_slower_than_most(pulse.sync_ms, self.shared.now_ms())
    }

    /// The fit nodes that reach all members that this one does, and more, once that lasts. A member that does not reach the leader of
    /// some shard cannot serve.
    fn find_better_connected(&mut self) -> Vec<NodeId> {
        let (pulses, now_ms) = (self.shared.health.pulses(), self.shared.now_ms());
        let own = pulses.reach(self.shared.config.node, now_ms);
        let reaches_more = |node: &NodeId| {
            let reach = pulses.reach(*node, now_ms);
            reach != own && reach.has_all(own)
        };
        let better = Vec::from_iter(
            pulses.present(now_ms, |pulse| self.is_fit(pulse) && !pulse.may_end).filter(reaches_more),
        );
        self.leads.giving_way = self.leads.giving_way.next(own, &better, now_ms, self.shared.config.calm_ms);
        if matches!(self.leads.giving_way, GivingWay::Yes(_)) { better } else { Vec::new() }
    }

    /// Makes this node's part of the transfers that even out the leaders.
    pub(super) fn share_leads(&mut self) {
        if self.shared.topology.is_alone() || self.shared.is_stopping {
            return;
        }
        let leaders = Vec::from_iter(self.groups[1..].iter().map(|group| group.raft().leader()));
        let (seen, now_ms) = (self.observe_members(), self.shared.now_ms());
        self.leads.probation.observe(seen, &leaders, now_ms);
        if leaders != self.leads.leaders {
            (self.leads.leaders, self.leads.since_ms) = (leaders, now_ms);
        }
        if now_ms < self.leads.since_ms + ROUND_MS {
            return;
        }
        self.leads.since_ms = now_ms;
        for planned in self.plan_moves() {
            if self.leads.probation.allows(planned, now_ms)
                && self.groups[usize::from(planned.shard.0)].rebalance(planned.to, &mut self.shared)
            {
                self.leads.probation.tried(planned, now_ms);
            }
        }
    }

    fn observe_members(&self) -> Observation {
        let (pulses, own, now_ms) =
            (self.shared.health.pulses(), self.shared.config.node, self.shared.now_ms());
        let (own_pulse, own_reach) = (self.pulse(), pulses.reach(own, now_ms));
        let nodes = |is_so: &dyn Fn(&Pulse) -> bool| {
            Vec::from_iter(pulses.present(now_ms, is_so).chain(is_so(&own_pulse).then_some(own)))
        };
        let silent = self.groups.iter().filter_map(|group| group.raft().silent_leader());
        // Nodes do not learn at the same moment of those that join or leave.
        let is_partitioned = |node: &NodeId| {
            !pulses.reach(*node, now_ms).has_all(own_reach)
                && self.groups[0].has_settled(self.shared.topology.placement())
        };
        Observation {
            healthy: nodes(&|pulse| self.is_fit(pulse) && !pulse.lags && !pulse.may_end),
            faulty: nodes(&|pulse| !pulse.is_fit()).into_iter().chain(silent).collect(),
            partitioned: nodes(&|_| true).into_iter().filter(is_partitioned).collect(),
        }
    }

    /// The next transfers of all nodes; none during an election. A transferee must reach every member that the leader does.
    fn plan_moves(&self) -> Vec<Move> {
        let (pulses, placement) = (self.shared.health.pulses(), self.shared.topology.placement());
        let (shards, now_ms) = (&self.groups[1..], self.shared.now_ms());
        let is_trusted = |node: &NodeId| self.leads.probation.trusts(*node, now_ms);
        let lead = |group: &Group<T>| {
            let leader = group.raft().leader()?;
            let (reach, may_move) = (pulses.reach(leader, now_ms), group.has_planned_voters(placement));
            let voters = group.raft().log().members.voters.iter().copied();
            let able = voters
                .filter(|node| may_move && is_trusted(node) && pulses.reach(*node, now_ms).has_all(reach));
            Some(Lead { shard: group.id(), leader, candidates: able.collect() })
        };
        let leads = shards.iter().map(lead).collect::<Option<Vec<_>>>().unwrap_or_default();
        let mut moves = balance::direct_moves(&leads);
        // An indirect transfer gains nothing unless other nodes continue it, and during faults or changes they may plan otherwise.
        if moves.is_empty()
            && placement.wanted().iter().all(is_trusted)
            && shards.iter().all(|group| group.has_planned_voters(placement))
        {
            moves.extend(balance::indirect_move(&leads));
        }
        moves
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_gives_way_only_after_a_while_and_not_again_if_that_healed_its_link() {
        let (two, three) = (Slots::from_iter([1, 2]), Slots::from_iter([1, 2, 3]));
        let mut state = GivingWay::No;
        let mut gives_way = |own, better: &[NodeId], now_ms| {
            state = state.next(own, better, now_ms, 60_000);
            state == GivingWay::Yes(two)
        };
        assert!(!gives_way(two, &[2], 0));
        assert!(!gives_way(two, &[], 4_000), "the other one has lost that member too");
        assert!(!gives_way(two, &[2], 5_000));
        assert!(!gives_way(two, &[2], 9_999));
        assert!(gives_way(two, &[2], 10_000));
        assert!(!gives_way(three, &[], 11_000));
        for now_ms in [12_000, 70_999, 71_000, 75_999] {
            assert!(!gives_way(two, &[2], now_ms), "at {now_ms}");
        }
        assert!(gives_way(two, &[2], 76_000));
    }
}
