//! Pulses out and in.

use cmq_engine::version::MEMORY_BUDGET_SINCE;
use raft::eraftpb::MessageType;

use super::Driver;
use crate::group::Group;
use crate::leadership::fitness::SLOW_SYNC_MS;
use crate::leadership::pulse::{DiskSpace, Pulse};
use crate::offline::shards_row;
use crate::{GroupId, NodeId, PeerBody, Token};

/// Milliseconds without a write after which a slow disk is timed again.
const SLOW_DISK_TIMED_MS: u64 = 5_000;

impl<T: Token> Driver<T> {
    /// Tells the other members how this node is, when it is time.
    pub(super) fn send_pulses(&mut self) {
        if self.shared.health.take_pulse_turn(self.shared.world) {
            let (others, now_ms) = (self.groups[0].raft().others(), self.shared.now_ms());
            self.shared.health.review(&others, |pulses| Self::lags(&self.groups, pulses, now_ms));
            self.send_pulse(self.pulse(), &others);
            self.time_slow_disk();
        }
    }

    /// Writes a row again, if the disk counts as slow and is idle. Others may refuse sends for that, and then nothing else would
    /// show that it is fast again.
    fn time_slow_disk(&mut self) {
        let shared = &mut self.shared;
        let is_idle =
            !shared.batch.is_writing() && shared.batch.age_ms(shared.now_ms()) >= SLOW_DISK_TIMED_MS;
        let sync_ms = shared.health.fitness().sync_ms();
        let is_slow = sync_ms > SLOW_SYNC_MS || shared.health.is_slower_than_most(sync_ms, shared.now_ms());
        if is_idle && is_slow && !shared.topology.is_alone() {
            shared.batch.push_synced(shards_row(shared.topology.shards()));
        }
    }

    fn send_pulse(&mut self, pulse: Pulse, to: &[NodeId]) {
        to.iter().for_each(|node| self.shared.send(*node, GroupId::CATALOGUE, PeerBody::Pulse(pulse)));
    }

    /// Tells the others at once that this node stops, or balancing would return the shards that it hands over.
    pub(super) fn announce_stop(&mut self) {
        let others = self.groups[0].raft().others();
        self.send_pulse(self.pulse(), &others);
    }

    /// Answers a node that has just started: it must know the time before it leads, and an only voter asks for no votes first.
    pub(super) fn welcome(&mut self, node: NodeId) {
        let pulse = self.pulse();
        self.send_pulse(Pulse { hears: pulse.hears.with(node), ..pulse }, &[node]);
    }

    /// What a member, or this node, last reported of itself, and how many milliseconds ago.
    pub fn node_status(&self, node: NodeId) -> Option<(Pulse, u64)> {
        if node == self.shared.config.node {
            return Some((self.pulse(), 0));
        }
        self.shared.health.pulses().latest(node, self.shared.now_ms())
    }

    /// Sets the disk space that the next pulses report.
    pub(crate) fn report_space(&mut self, free_bytes: u64, total_bytes: u64) {
        self.shared.health.measured(DiskSpace { free_bytes, total_bytes });
    }

    /// Bytes of the smallest volume of all members; None: no size is known.
    pub fn smallest_volume(&self) -> Option<u64> {
        let health = &self.shared.health;
        health.pulses().spaces().chain(health.space()).map(|space| space.total_bytes).min()
    }

    pub(super) fn pulse(&self) -> Pulse {
        let (pulses, now_ms) = (self.shared.health.pulses(), self.shared.now_ms());
        Pulse {
            engine: *self.shared.config.engines.end(),
            state_bytes: if self.ruling_engine() >= MEMORY_BUDGET_SINCE {
                self.shared.config.state_bytes
            } else {
                0
            },
            upgraded_ms: self.shared.upgrade.elapsed_ms(self.ruling_engine()),
            wall_ms: self.shared.world.wall_ms,
            disk: self.shared.health.disk(self.shared.world),
            space: self.shared.health.space(),
            sync_ms: self.shared.health.fitness().sync_ms(),
            stall_ms: self.shared.health.fitness().stall_ms(),
            is_clock_off: self.shared.health.fitness().is_clock_off(),
            hears: pulses.present(now_ms, |_| true).collect(),
            lags: self.shared.health.reports_lag(now_ms),
            may_end: self.shared.is_stopping || self.shared.health.awaits_verdict(),
            is_damaged: self.groups.iter().any(Group::is_corrupt),
        }
    }

    /// Takes what a message says to the whole node, before its group gets it.
    pub(super) fn hear(&mut self, from: NodeId, body: &PeerBody) {
        let now_ms = self.shared.now_ms();
        match body {
            PeerBody::Pulse(pulse) if self.groups[0].raft().has_member(from) => {
                self.shared.health.hear(from, *pulse, now_ms);
                self.shared.upgrade.hear(from, pulse.engine, pulse.upgraded_ms, now_ms);
            }
            // It may have started a moment ago, and must know the time before it leads.
            PeerBody::Raft(message) if message.get_msg_type() == MessageType::MsgRequestVote => {
                self.send_pulse(self.pulse(), &[from])
            }
            _ => {}
        }
    }
}
