//! Members come and go: who runs the machines orders them, starts newcomers, and takes down those that have no vote any more.

use std::sync::Arc;

use cmq_engine::catalogue::{Catalogue, Member, REPLICATION_FACTORS, Seat};
use cmq_replication::driver::Driver;
use cmq_replication::requests::forwarder::CALL_WITHIN_MS;
use cmq_replication::{GroupId, NodeId};

use super::node::{Node, Running};
use super::{Event, World};
use crate::disk::Loss;
use crate::history::Action;
use crate::plan::{member, pick};
use crate::tally::Sight;

/// Time between two looks at the members, microseconds.
const VISIT_US: u64 = 200_000;
/// Time after which an order that was not answered can no longer come into force, microseconds.
const ORDER_US: u64 = 2 * CALL_WITHIN_MS * 1_000;

impl World {
    /// The members that are wanted, by the newest catalogue.
    fn seats(&self) -> Vec<Seat> {
        let newest =
            self.drivers().filter_map(Driver::catalogue).max_by_key(|catalogue| catalogue.revision());
        newest.into_iter().flat_map(Catalogue::members).cloned().collect()
    }

    /// Whether every group has the members that are wanted.
    pub(super) fn has_settled(&self) -> bool {
        (0..=self.shards).map(GroupId).all(|group| self.drivers().any(|driver| driver.has_settled(group)))
    }

    /// Whether a machine runs a member that is wanted.
    pub(super) fn is_member(&self, node: &Node) -> bool {
        self.plan.machines == self.plan.replicas || self.members.contains(&node.number)
    }

    /// Starts who is invited, with an empty volume where another one is expected, and ends who left and has no vote.
    pub(super) fn visit(&mut self) {
        self.at(VISIT_US, Event::Visit);
        let seats = self.seats();
        if seats.is_empty() {
            return;
        }
        self.members = seats.iter().map(Seat::node).collect();
        for seat in &seats {
            let machine = NodeId::from(seat.member.slot);
            let node = self.node(machine);
            if node.number <= seat.node() && node.volume != seat.member.volume {
                self.crash(machine, Loss::None);
                if self.node(machine).is_out() {
                    self.tally.sight(Sight::TakenAnew);
                }
                let node = self.node(machine);
                (node.number, node.volume) = (seat.node(), seat.member.volume);
                (node.running, node.is_new, node.is_odd) = (Running::No, true, false);
                node.disk = Arc::default();
                node.side_file_us = 0;
                self.renew(machine);
                self.trace.note(self.now_us, || format!("node {machine} has an empty volume: {seat:?}"));
            }
            let node = self.node(machine);
            if !node.is_invited {
                node.is_invited = true;
                // Its machine may have to be found first.
                self.node(machine).down_until_us =
                    self.now_us + self.rng.u64(..8_000_000).saturating_sub(3_000_000);
                self.renew(machine);
                self.at(1, Event::Start(machine));
            }
        }
        for machine in 1..=self.plan.machines {
            let number = self.node(machine).number;
            if self.node(machine).is_new && self.votes_everywhere(number) {
                // The next one may lose its data.
                let node = self.node(machine);
                (node.is_new, node.is_marked) = (false, false);
            }
        }
        for machine in 1..=self.plan.machines {
            let number = self.node(machine).number;
            let is_wanted = seats.iter().any(|seat| seat.node() == number);
            if self.node(machine).is_invited && !is_wanted && !self.is_needed(number) {
                self.trace.note(self.now_us, || format!("node {machine} has left"));
                self.crash(machine, Loss::None);
                let node = self.node(machine);
                node.is_invited = false;
                node.running = Running::No;
            }
        }
    }

    /// Whether a node has all data again, as far as that can be known from outside.
    fn votes_everywhere(&self, number: NodeId) -> bool {
        (0..=self.shards).map(GroupId).all(|group| {
            self.drivers().any(|driver| driver.has_settled(group) && driver.has_vote(group, number))
        })
    }

    /// Whether a group has the vote of a node, or has no leader that could say so.
    fn is_needed(&self, number: NodeId) -> bool {
        (0..=self.shards).map(GroupId).any(|group| {
            let mut leaders = self.drivers().filter(|driver| driver.serves(group)).peekable();
            leaders.peek().is_none() || leaders.any(|driver| driver.has_vote(group, number))
        })
    }

    /// Now and then, the members without one that runs and has no vote in any shard yet, or with another volume in its place.
    fn withdraw_newcomer(&mut self, seats: &[Seat]) -> Option<Vec<Member>> {
        let has_joined = |seat: &Seat| {
            let mut shards = (1..=self.shards).map(GroupId);
            shards.any(|shard| self.drivers().any(|driver| driver.has_vote(shard, seat.node())))
        };
        let at = seats.iter().position(|seat| !has_joined(seat)).filter(|_| seats.len() > 1)?;
        // Its successor is empty, so all others must have their data, and none of them may be leaving.
        let is_sound = |node: &Node| {
            node.number == seats[at].node() || !node.is_new && seats.iter().any(|it| it.node() == node.number)
        };
        let may_replace = seats.len() >= 3 && self.nodes.iter().filter(|node| node.is_invited).all(is_sound);
        let mut members = Vec::from_iter(seats.iter().map(|seat| seat.member.clone()));
        match self.rng.u8(..4) {
            0 => _ = members.remove(at),
            1 if may_replace => members[at] = member(u64::from(members[at].slot), self.now_us),
            _ => return None,
        }
        Some(members)
    }

    /// An order of other members; one in five replaces the volume of one that is there. Some others come before the one before is
    /// carried out, take that one back, or only change how many store each message.
    pub(super) fn order_members(&mut self) -> Option<Action> {
        let seats = self.seats();
        let has_settled = self.has_settled();
        let withdrawal = if has_settled { None } else { self.withdraw_newcomer(&seats) };
        let is_well = (has_settled || withdrawal.is_some() || self.rng.u8(..8) == 0)
            && self.nodes.iter().all(|node| !node.is_invited || node.is_running());
        // Two orders at once could replace the volumes of a majority.
        let recent = self.history.operations.iter().rev();
        let recent = recent.take_while(|operation| operation.asked_us + ORDER_US > self.now_us);
        let is_ordered = recent
            .filter(|operation| operation.reply.is_none())
            .any(|operation| matches!(operation.action, Action::Members(_)));
        if seats.is_empty() || !is_well || is_ordered {
            return None;
        }
        if let Some(members) = withdrawal {
            return Some(Action::Members(members));
        }
        let current: Vec<Member> = seats.into_iter().map(|seat| seat.member).collect();
        if current.len() > 3 && self.rng.u8(..5) == 0 {
            return Some(Action::ReplicationFactor(*pick(&mut self.rng, &REPLICATION_FACTORS)));
        }
        if has_settled && current.len() >= 3 && self.rng.u8(..5) == 0 {
            let lost = self.rng.usize(..current.len());
            let mut members = current;
            members[lost] = member(u64::from(members[lost].slot), self.now_us);
            return Some(Action::Members(members));
        }
        let stays = current[self.rng.usize(..current.len())].clone();
        let known = |machine: u64| {
            let seats = self.drivers().filter_map(Driver::catalogue).flat_map(|catalogue| catalogue.seats());
            // The volume with which it left.
            let seat =
                seats.filter(|seat| u64::from(seat.member.slot) == machine).max_by_key(|seat| seat.life);
            seat.map_or(member(machine, 0), |seat| seat.member.clone())
        };
        let others: Vec<Member> =
            (1..=self.plan.machines).filter(|machine| *machine != u64::from(stays.slot)).map(known).collect();
        let mut members = vec![stays];
        members.extend(others.into_iter().filter(|_| self.rng.u8(..3) > 0));
        Some(Action::Members(members))
    }
}
