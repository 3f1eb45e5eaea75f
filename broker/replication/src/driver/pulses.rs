//! Pulses out and in.

use raft::eraftpb::MessageType;

use super::Driver;
use crate::group::Group;
use crate::leadership::fitness::SLOW_SYNC_MS;
use crate::leadership::pulse::Pulse;
use crate::offline::shards_row;
use crate::{GroupId, NodeId, PeerBody, Token};

/// Milliseconds without a write after which a slow disk is timed again.
const SLOW_DISK_TIMED_MS: u64 = 5_000;

impl<T: Token> Driver<T> {
    /// Tells the other members how this node is, when it is time.
    pub(super) fn send_pulses(&mut self) {
        let disk = (self.shared.disk(), self.shared.fitness.hangs());
        if self.shared.pulses.take_turn(disk, self.shared.world.monotonic_ms) {
            let others = self.groups[0].others();
            self.shared.pulses.keep(&others);
            let lags = self.lags();
            match (std::mem::replace(&mut self.shared.pulses.lags, lags), lags) {
                (false, true) => {
                    tracing::warn!("is far behind a leader, is not heard by one, or gets no bodies")
                }
                (true, false) => tracing::info!("keeps up again"),
                _ => {}
            }
            self.send_pulse(self.pulse(), &others);
            self.time_slow_disk();
        }
    }

    /// Writes a row again, if the disk counts as slow and is idle. Others may refuse sends for that, and then nothing else would
    /// show that it is fast again.
    fn time_slow_disk(&mut self) {
        let shared = &mut self.shared;
        let is_idle = !shared.is_writing() && self.left_ms + SLOW_DISK_TIMED_MS <= shared.world.monotonic_ms;
        if is_idle && !shared.is_alone && shared.fitness.sync_ms() > SLOW_SYNC_MS {
            shared.writes.push(shards_row(shared.shards));
            shared.must_sync = true;
        }
    }

    fn send_pulse(&mut self, pulse: Pulse, to: &[NodeId]) {
        to.iter().for_each(|node| self.shared.send(*node, GroupId::CATALOGUE, PeerBody::Pulse(pulse)));
    }

    /// Answers a node that has just started: it must know the time before it leads, and an only voter asks for no votes first.
    pub(super) fn welcome(&mut self, node: NodeId) {
        let pulse = self.pulse();
        self.send_pulse(Pulse { hears: pulse.hears.with(node), ..pulse }, &[node]);
    }

    fn pulse(&self) -> Pulse {
        let (pulses, now_ms) = (&self.shared.pulses, self.shared.world.monotonic_ms);
        Pulse {
            engine: *self.shared.config.engines.end(),
            upgraded_ms: self.shared.upgrade.elapsed_ms(self.ruling_engine()),
            wall_ms: self.shared.world.wall_ms,
            disk: self.shared.disk(),
            sync_ms: self.shared.fitness.sync_ms(),
            stall_ms: self.shared.fitness.stall_ms(),
            is_clock_off: self.shared.fitness.is_clock_off(),
            hears: pulses.present(now_ms, |_| true).collect(),
            // Who hears nobody does not know how far behind it is, and is no better place for clients.
            lags: pulses.lags || pulses.present(now_ms, |_| true).next().is_none(),
            may_end: self.shared.is_stopping || self.shared.damage.is_some(),
            is_damaged: self.groups.iter().any(Group::is_damaged),
        }
    }

    /// Takes what a message says to the whole node, before its group gets it.
    pub(super) fn hear(&mut self, from: NodeId, body: &PeerBody) {
        let now_ms = self.shared.world.monotonic_ms;
        match body {
            PeerBody::Pulse(pulse) if self.groups[0].has_member(from) => {
                self.shared.pulses.hear(from, *pulse, now_ms);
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
