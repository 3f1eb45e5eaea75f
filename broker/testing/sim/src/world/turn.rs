//! A process turns: it takes what came in since the last time.

mod reads;

use cmq_replication::driver::TICK_MS;
use cmq_replication::{GroupId, Input, NodeId, PeerMessage, World as Surroundings};
use cmq_storage::committer::SyncSpeed;

use super::ledgers::CHECK_EVERY;
use super::{Event, Phase, World};
use crate::guard::guarded;
use crate::history::OperationId;
use crate::tally::Sight;

/// The machine of a node.
pub(super) fn machine(node: NodeId) -> NodeId {
    node & 0xff
}

/// Time between an input and the turn that takes it at most, microseconds. Inputs gather meanwhile.
const TURN_DELAY_US: u64 = 300;
/// Turns without input or output in a row that are taken for spinning. Leases and delays may make some.
const IDLE_TURNS_MAX: u32 = 500;
/// Disks whose syncs may take longer than this count as slow, microseconds.
const SLOW_SYNC_US: u64 = 2_000;

impl World {
    pub(super) fn surroundings(&self, node: NodeId, monotonic_ms: u64) -> Surroundings {
        let node = &self.nodes[node as usize - 1];
        let is_on_last_reserve = !node.has_room && node.last_reserve_us <= self.now_us;
        Surroundings {
            monotonic_ms,
            wall_ms: node.wall_ms(self.now_us),
            has_room: node.has_room,
            is_on_last_reserve,
        }
    }

    /// The verdict on a slow disk changes now and then, also while batches are in flight.
    fn sync_speed(&self, monotonic_ms: u64) -> SyncSpeed {
        match monotonic_ms / 250 % 16 {
            _ if self.plan.sync_us.1 <= SLOW_SYNC_US => SyncSpeed::Fast,
            0 => SyncSpeed::Fast,
            8 => SyncSpeed::Saturated,
            _ => SyncSpeed::Slow,
        }
    }

    /// Hands an input to the process of a node, if there is one.
    pub(super) fn input(&mut self, id: NodeId, input: Input<OperationId>) -> bool {
        let delay_us = self.rng.u64(1..=TURN_DELAY_US);
        let at_us = self.now_us + delay_us;
        let Some(process) = self.node(id).process() else { return false };
        process.inbox.push(input);
        process.idle_turns = 0;
        self.wake(id, at_us);
        true
    }

    /// Lets the process turn at `at_us` at the latest.
    pub(super) fn wake(&mut self, id: NodeId, at_us: u64) {
        let Some(process) = self.node(id).process() else { return };
        if process.turn_us.is_some_and(|turn_us| turn_us <= at_us) {
            return;
        }
        process.turn_us = Some(at_us);
        let number = process.number;
        self.at(at_us.saturating_sub(self.now_us), Event::Turn { node: id, process: number });
    }

    pub(super) fn message_arrives(&mut self, from: NodeId, to: NodeId, message: PeerMessage) {
        if self.is_withheld(machine(to), &message) {
            return;
        }
        // A machine with another volume is another node.
        if !self.network.is_blocked(machine(from), machine(to)) && self.node(machine(to)).number == to {
            self.input(machine(to), Input::Peer(from, message));
        }
    }

    /// One turn of a process.
    pub(super) fn turn(&mut self, id: NodeId, number: u64) {
        let now_us = self.now_us;
        let Some(process) = self.node(id).process().filter(|process| process.number == number) else {
            return;
        };
        if process.turn_us.is_none_or(|turn_us| turn_us > now_us) {
            return;
        }
        process.turn_us = None;
        if process.paused_until_us > now_us {
            let until_us = process.paused_until_us;
            return self.wake(id, until_us);
        }
        let inputs = std::mem::take(&mut process.inbox);
        let monotonic_ms = process.monotonic_ms(now_us);
        let is_idle = inputs.is_empty();
        let requests = inputs.iter().filter(|input| matches!(input, Input::Request(..))).count();
        let surroundings = self.surroundings(id, monotonic_ms);
        self.end_reads(id, surroundings);
        let speed = self.sync_speed(monotonic_ms);
        let Some(process) = self.node(id).process() else { return };
        process.driver.report_clock(process.monotonic_us(now_us));
        process.driver.report_syncs(speed);
        let output = match guarded(|| process.driver.turn(inputs, surroundings)) {
            Ok(output) => output,
            Err(panic) => return self.process_failed(id, "panic", &panic),
        };
        // A node that nobody knows yet only ticks.
        let is_early = now_us < process.turned_us + TICK_MS * 1_000;
        process.turned_us = now_us;
        let is_idle = is_idle && is_early && output.batch.is_none() && output.messages.is_empty();
        process.idle_turns = if is_idle { process.idle_turns + 1 } else { 0 };
        let is_spinning = process.idle_turns > IDLE_TURNS_MAX;
        if let Some(row) = self.node(id).disk.misread() {
            return self
                .find("a row is read while a batch in flight touches it", format!("node {id}: {row}"));
        }
        if let Some(fatal) = &output.fatal {
            return self.process_is_fatal(id, fatal);
        }
        if output.damage.is_some() && !self.node(id).disk.damage_found() {
            return self.find(
                "a replica gives up",
                format!("node {id} goes on with damage that is not of its disk"),
            );
        }
        if is_spinning {
            return self.find("spinning", format!("node {id} turns again and again without anything to do"));
        }
        if requests > 1 {
            self.tally.sight(Sight::Batching);
        }
        self.collect_trace(id);
        self.note_shards(id);
        self.compare_hashes(id);
        self.carry_out(id, output);
        self.note_pacing(id, speed);
        self.begin_reads(id);
        if self.phase == Phase::Fair {
            self.check_waiters(id);
        }
        self.plan_next_turn(id);
    }

    fn plan_next_turn(&mut self, id: NodeId) {
        let now_us = self.now_us;
        let Some(process) = self.node(id).process() else { return };
        match guarded(|| process.driver.next_wake_us()) {
            Ok(Some(wake_us)) => {
                let at_us = process.time_of(wake_us).max(now_us + TURN_DELAY_US);
                self.wake(id, at_us);
            }
            Ok(None) => {}
            Err(panic) => return self.process_failed(id, "panic", &panic),
        }
        let Some(process) = self.node(id).process() else { return };
        if process.is_stopping && process.pending.is_empty() && process.driver.may_end() {
            let number = process.number;
            self.end_process(id, number);
        }
    }

    /// Replicas that applied the same entries must have the same state.
    fn compare_hashes(&mut self, id: NodeId) {
        for group in (0..=self.shards).map(GroupId) {
            let Some(process) = self.node(id).process() else { return };
            let Some((index, hash)) = process.driver.hash(group) else { continue };
            let before = process.compared[usize::from(group.0)].replace((index, hash));
            if before == Some((index, hash)) {
                continue;
            }
            if before.is_none_or(|(before, _)| before / CHECK_EVERY != index / CHECK_EVERY) {
                self.check_ledgers(id, group, index);
                self.note_waits(id, group, index);
            }
            self.compare_members(id, group);
            if group == GroupId::CATALOGUE {
                self.note_who_left(id);
            }
            let (first, by) = *self.hashes.entry((group, index)).or_insert((hash, id));
            if first != hash {
                let detail = format!("nodes {by} and {id} differ in group {} at entry {index}", group.0);
                self.find("replicas differ", detail);
            }
        }
    }
}
