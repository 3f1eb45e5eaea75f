//! What can be seen of a driver from outside, between two turns.

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{Catalogue, Seat};
use cmq_engine::faults::{self, Fault};
use cmq_engine::shard::{Counts, RedriveProgress, Shard};

use super::{Driver, GroupState, KeptClock};
use crate::figures::{DriverFigures, Replica, SURVEY_QUEUES, Standing, SurveyCursor, SurveyPage};
use crate::group::Group;
use crate::leadership::fitness::DISK_HANGS_MS;
use crate::leadership::pulse::Pulses;
use crate::membership::roles::Role;
use crate::shared::Shared;
use crate::{GroupId, NodeId, Token};

impl<T: Token> Driver<T> {
    /// Whether the cluster is founded, and every group has a leader that answers and can be followed. On a single replica that is the end
    /// of the recovery.
    pub fn is_ready(&self) -> bool {
        let shared = &self.shared;
        // Nobody founds a catalogue that is not the expected one: the start is refused when it has recovered.
        let is_founded = |known: &Catalogue| known.is_founded() || !shared.config.is_meant_for(known);
        let has_begun = self.catalogue().is_some_and(|known| {
            is_founded(known) && shared.topology.shards_due(known, &shared.config).is_none()
        });
        has_begun && self.groups.iter().all(Group::is_in_touch) && !shared.health.is_left_behind(shared.world)
    }

    /// Whether this node cannot answer in time, while others could. If all lag or stall, each of them is still better than none.
    pub fn is_held_up(&self) -> bool {
        let (health, world) = (&self.shared.health, self.shared.world);
        health.is_held_up(|| Self::lags(&self.groups, health.pulses(), world.monotonic_ms), world)
    }

    /// Whether clients had better go to another node. A shard without a leader is no reason: it has none for any node.
    pub fn sends_clients_away(&self) -> bool {
        self.is_held_up() || !self.groups.iter().any(Group::is_in_touch)
    }

    /// Whether this node is far behind a leader, is not heard by one, or gets no bodies.
    pub(super) fn lags(groups: &[Group<T>], pulses: &Pulses, now_ms: u64) -> bool {
        let is_unheard = |leader| pulses.is_unheard_by(leader, now_ms);
        groups.iter().any(|group| group.lags() || group.raft().leader_elsewhere().is_some_and(is_unheard))
    }

    pub(super) fn disk_hangs(&self) -> bool {
        let is_late = self.shared.batch.age_ms(self.shared.now_ms()) >= DISK_HANGS_MS;
        self.shared.batch.is_writing()
            && is_late
            && !self.shared.topology.is_alone()
            && !faults::is_active(Fault::HungLeaderStays)
    }

    /// Whether everything is done that was due at `now_ms` of a clock that is turned, and the clock is on disk.
    pub fn is_level_with(&self, now_ms: u64) -> bool {
        let is_kept = |kept: KeptClock| kept.shown_ms >= now_ms && self.shared.batch.is_durable(kept.batch);
        let is_due = |shard: &Shard| shard.next_due_ms().is_some_and(|due_ms| due_ms <= now_ms);
        self.clock_kept.is_some_and(is_kept) && !self.shard_machines().any(is_due)
    }

    /// Whether all requests are answered and everything is on disk.
    pub fn is_quiet(&self) -> bool {
        let is_settled = |group: &Group<T>| group.is_idle() && group.is_written();
        self.has_answered() && self.shared.batch.is_all_durable() && self.groups.iter().all(is_settled)
    }

    /// Whether the process may end after it was told to stop: its clients are answered, and what it leads somebody else does,
    /// if there is anybody. A broker that is alone has written a last checkpoint besides.
    pub fn may_end(&self) -> bool {
        if self.shared.topology.is_alone() {
            return self.is_quiet();
        }
        let has_left =
            |group: &Group<T>| group.is_idle() && (!group.raft().leads() || group.raft().has_only_vote());
        // A follower with a slow disk always has a batch in flight under load. It waits only for its votes, which a successor may need.
        let has_written = !self.is_writing()
            || self.shared.batch.is_costly()
                && !self.shared.batch.is_stalled(self.shared.now_ms())
                && self.groups.iter().all(Group::is_vote_durable);
        has_written && self.has_answered() && self.groups.iter().all(has_left)
    }

    fn has_answered(&self) -> bool {
        let Shared { forwarder, operations, barrier, .. } = &self.shared;
        forwarder.is_idle() && operations.is_empty() && !barrier.awaits_round() && !barrier.awaits_revision()
    }

    /// The nodes that are wanted, and those that have not left yet; and whether nothing is on its way any more. All as far as this node
    /// has heard.
    pub fn membership(&self) -> (Vec<Standing>, bool) {
        let (placement, seats) =
            (self.shared.topology.placement(), self.catalogue().map(Catalogue::seats).unwrap_or_default());
        let standing = |seat: &Seat| {
            let node = seat.node();
            let count = |is_so: &dyn Fn(&Group<T>) -> bool| {
                self.groups.iter().filter(|group| is_so(group)).count() as u16
            };
            // Who is told that a leaving node has no votes deletes its volume. So it must not get one afterwards.
            let leaves = !seat.is_wanted && self.groups[0].raft().has_member(node);
            let votes = count(&|group| {
                group.needs_vote_of(node)
                    || leaves && self.shared.topology.has_newer_members_than(group.machine())
            });
            let follows = count(&|group| group.raft().members().learners.contains(&node));
            let count_shards = |is_so: &dyn Fn(&Group<T>) -> bool| {
                count(&|group| group.id() != GroupId::CATALOGUE && is_so(group))
            };
            let shard_votes = count_shards(&|group| group.raft().has_vote(node));
            // A new volume has the role of a holder from the start, but it has the bodies only when it has caught up.
            let is_behind = self.node_status(node).is_none_or(|(pulse, _)| pulse.lags);
            let awaits_copy = |group: &Group<T>| {
                let is_present = |leader| !self.shared.health.pulses().is_away(leader, self.shared.now_ms());
                is_behind && !group.raft().has_vote(node) && group.raft().leader().is_some_and(is_present)
            };
            let holds = count_shards(&|group| {
                group.raft().has_member(node)
                    && group.raft().role(node) == Role::Holder
                    && !awaits_copy(group)
            });
            let fills = count_shards(&|group| match group.raft().role(node) {
                Role::Holder => awaits_copy(group) && placement.holders(group.id()).contains(&node),
                Role::Filling => group.raft().has_member(node),
                Role::Witness => placement.holders(group.id()).contains(&node),
            });
            let is_reachable = node == self.shared.config.node
                || self.shared.health.pulses().is_present(node, self.shared.now_ms());
            let leads = self
                .groups
                .iter()
                .filter(|group| group.raft().leader() == Some(node))
                .map(|group| group.id());
            (seat.is_wanted || votes + follows > 0).then(|| Standing {
                seat: seat.clone(),
                votes,
                shard_votes,
                follows,
                holds,
                fills,
                is_reachable,
                leads: leads.collect(),
            })
        };
        let is_settled =
            !placement.wanted().is_empty() && self.groups.iter().all(|group| group.has_settled(placement));
        (seats.iter().filter_map(standing).collect(), is_settled)
    }

    /// Whether some group has a voter whose volume was replaced: it cannot spare another one.
    pub fn has_lost_voter(&self) -> bool {
        let seats = self.catalogue().map(Catalogue::seats).unwrap_or_default();
        let is_lost = |node: &NodeId| !seats.is_empty() && seats.iter().all(|seat| seat.node() != *node);
        self.groups
            .iter()
            .any(|group| group.raft().nodes().filter(is_lost).any(|node| group.raft().has_vote(node)))
    }

    /// Whether this node leads a group, and the group has the members that the catalogue names, each in its role.
    pub fn has_settled(&self, group: GroupId) -> bool {
        let group = self.groups.get(usize::from(group.0));
        group.is_some_and(|group| group.is_serving() && group.has_settled(self.shared.topology.placement()))
    }

    /// Whether a group, as its leader here knows it, has the vote of a node, or needs it until its members have changed.
    pub fn has_vote(&self, group: GroupId, node: NodeId) -> bool {
        let group = self.groups.get(usize::from(group.0));
        group.is_some_and(|group| group.is_serving() && group.needs_vote_of(node))
    }

    /// How many receives wait at this node for a message of a queue.
    pub fn waiting_receives(&self, queue: QueueId) -> usize {
        self.shared.receives.waiters().of(queue)
    }

    /// The state machines of all shards on this node, from shard 1 on.
    pub fn shard_machines(&self) -> impl Iterator<Item = &Shard> + Clone {
        self.groups.iter().filter_map(|group| group.machine().shard())
    }

    /// How many messages of a queue are in which state, as far as this node has heard.
    pub fn counts(&self, queue: QueueId) -> Counts {
        let shards = self.shard_machines().filter_map(|shard| shard.counts(queue));
        shards.fold(Counts::default(), |sum, counts| sum.plus(&counts))
    }

    /// How far the latest redrive of a queue is, as far as this node has heard.
    pub fn redrive_progress(&self, queue: QueueId) -> RedriveProgress {
        let shards = self.shard_machines().filter_map(|shard| shard.redrive_progress(queue));
        shards.fold(RedriveProgress::default(), |sum, progress| sum.plus(&progress))
    }

    /// Whether a queue is closed, and empty for good: every shard knows that nothing comes any more, and holds no message of
    /// it. What is so on one replica is so on all, sooner or later.
    pub fn is_drained(&self, queue: QueueId) -> bool {
        let closing = self.catalogue().and_then(|catalogue| catalogue.closing_revision(queue));
        closing.is_some_and(|revision| {
            self.groups[1..].iter().all(|group| self.has_drained(group.id(), queue, revision))
        })
    }

    /// Whether a shard has the catalogue's `revision` and holds no message of the queue.
    pub fn has_drained(&self, shard: GroupId, queue: QueueId, revision: u64) -> bool {
        let shard = self.groups.get(usize::from(shard.0)).and_then(|group| group.machine().shard());
        shard.is_some_and(|shard| {
            let counts = shard.counts(queue).unwrap_or_default();
            let is_level = shard.revision() >= revision || faults::is_active(Fault::ClosingUnfenced);
            is_level && counts.active + counts.in_flight + counts.delayed == 0
        })
    }

    /// How far each group is on this node.
    pub fn replicas(&self) -> impl Iterator<Item = Replica<'_>> {
        self.groups.iter().map(Group::replica)
    }

    /// One look at the driver and its groups.
    pub fn figures(&self) -> DriverFigures {
        let mut figures = DriverFigures {
            groups: self.groups.iter().map(|group| group.figures(self.shared.topology.placement())).collect(),
            waiters: self.shared.receives.waiters().len(),
            body_bytes: self.shared.bodies.bytes(),
            state_budget_bytes: self.state_budget(),
            ..DriverFigures::default()
        };
        for shard in self.groups.iter().filter_map(|group| group.machine().shard()) {
            figures.totals += shard.all_totals();
        }
        self.shared.counters.fill(&mut figures);
        figures
    }

    /// What up to [`SURVEY_QUEUES`] queues hold and what happened on them. A queue comes once for each shard.
    pub fn survey(&self, from: SurveyCursor) -> SurveyPage {
        let SurveyCursor { group: at, after } = from;
        let Some(shard) = self.groups.get(at).and_then(|group| group.machine().shard()) else {
            return SurveyPage::default();
        };
        let figures = |queue: QueueId| Some((queue, shard.counts(queue)?, shard.totals(queue)?));
        let queues: Vec<_> = shard.queues_after(after).take(SURVEY_QUEUES).filter_map(figures).collect();
        let next = match queues.last() {
            Some((last, ..)) => Some(SurveyCursor { group: at, after: Some(*last) }),
            None if at + 1 < self.groups.len() => Some(SurveyCursor { group: at + 1, after: None }),
            None => None,
        };
        SurveyPage { queues, is_serving: self.groups[at].is_serving(), next }
    }

    /// The state machine of the catalogue on this node.
    pub fn catalogue(&self) -> Option<&Catalogue> {
        self.groups[0].machine().catalogue()
    }

    /// Who leads each group, as far as this node knows.
    pub fn leaders(&self) -> Vec<Option<NodeId>> {
        self.groups.iter().map(|group| group.raft().leader()).collect()
    }

    /// Whether this node leads a group and answers for it.
    pub fn serves(&self, group: GroupId) -> bool {
        self.groups.get(usize::from(group.0)).is_some_and(Group::is_serving)
    }

    /// The time of day at the last turn, by the clocks of most brokers.
    pub fn time_of_day_ms(&self) -> u64 {
        self.shared.health.pulses().agreed_ms(self.shared.world, self.shared.newest_stamp_ms)
    }

    /// How far the timestamps of a group are ahead of that. They follow no jump of a system clock. Only the group's leader knows.
    pub fn drift_ms(&self, group: GroupId) -> Option<i64> {
        let stamp_ms = self.groups.get(usize::from(group.0))?.term_clock_ms(&self.shared)?;
        Some(stamp_ms.wrapping_sub(self.time_of_day_ms()).cast_signed())
    }

    /// Applied index, state hash and all rows but closed chunks of a group, for comparing replicas.
    pub fn state(&self, group: GroupId) -> Option<GroupState> {
        let group = self.groups.get(usize::from(group.0))?;
        Some((group.raft().applied().index, group.machine().hash(), group.machine().capture().collect()))
    }
}
