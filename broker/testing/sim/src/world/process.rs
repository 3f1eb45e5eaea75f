//! Processes begin and end: as they wish, by force, or because their data cannot be trusted.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::faults::{self, Fault};
use cmq_replication::driver::Driver;
use cmq_replication::{Fatal, NodeId};
use cmq_storage::StoreError;

use super::node::{Process, Running};
use super::pacing::Meter;
use super::{Event, World};
use crate::disk::Loss;
use crate::guard::guarded;
use crate::history::Action;
use crate::plan::{member, pick};
use crate::tally::Sight;

/// Time between two attempts to be taken in anew, microseconds.
const ASK_US: u64 = 500_000;

impl World {
    /// Starts a process on a node, unless one runs or none may.
    pub(super) fn start(&mut self, id: NodeId) {
        let now_us = self.now_us;
        let node = self.node(id);
        if node.is_running() || node.is_out() || !node.is_invited {
            return;
        }
        if node.is_full || now_us < node.down_until_us {
            self.at(200_000, Event::Start(id));
            return;
        }
        let last_batch = match node.disk.open(faults::is_active(Fault::VoteAfterLostDisk)) {
            Ok(last_batch) => last_batch,
            Err(error) => return self.begin_anew(id, &error.to_string()),
        };
        self.install(id);
        let node = self.node(id);
        node.processes += 1;
        let (number, disk) = (node.processes, node.disk.clone());
        let (number_as_member, engine) = (node.number, node.engine);
        let config = self.plan.config_of(number_as_member, engine, &mut self.rng);
        let monotonic_base_ms = self.rng.u64(..1_000_000);
        let surroundings = self.surroundings(id, monotonic_base_ms);
        self.trace.mix(&[now_us, 1, id, number, last_batch]);
        self.trace.note(now_us, || format!("node {id} starts at batch {last_batch}"));
        match guarded(|| Driver::open(config, disk, last_batch, surroundings)) {
            Err(panic) => self.process_failed(id, "panic while it opened", &panic),
            Ok(Err(fatal)) => self.process_is_fatal(id, &fatal),
            Ok(Ok((mut driver, output))) => {
                driver.start_trace(|_| true);
                driver.read_apart();
                if let Some(limit) = self.plan.iops_limit().filter(|limit| limit.is_declared) {
                    driver.limit_iops(limit.iops);
                }
                if number > 1 {
                    self.tally.sight(Sight::Restart);
                }
                self.node(id).running = Running::Yes(Box::new(Process {
                    number,
                    driver,
                    inbox: Vec::new(),
                    reads: Vec::new(),
                    read_ended_us: 0,
                    completed: last_batch,
                    written: BTreeMap::new(),
                    meter: Meter::default(),
                    pending: BTreeSet::new(),
                    overdue: BTreeMap::new(),
                    started_us: now_us,
                    monotonic_base_ms,
                    turned_us: now_us,
                    turn_us: None,
                    paused_until_us: 0,
                    is_stopping: false,
                    idle_turns: 0,
                    doom: None,
                    compared: vec![None; usize::from(self.plan.shards) + 1],
                }));
                self.check_start(id, last_batch);
                self.carry_out(id, output);
                self.wake(id, now_us);
            }
        }
    }

    /// A process ends as it wished, or its time is over.
    pub(super) fn end_process(&mut self, id: NodeId, process: u64) {
        if self.node(id).is_process(process) {
            self.crash(id, Loss::None);
        }
    }

    /// A process ends by force.
    pub(super) fn crash(&mut self, id: NodeId, loss: Loss) {
        let now_us = self.now_us;
        if let Some(process) = self.node(id).process() {
            // Connections break at once.
            for operation in std::mem::take(&mut process.pending) {
                let delay_us = self.rng.u64(100..1_000);
                self.at(delay_us, Event::Over(operation));
            }
        }
        // When a process ends, its system says so to the others; a machine that is gone says nothing.
        if loss == Loss::None {
            for other in (1..=self.plan.machines).filter(|other| *other != id) {
                if !self.network.is_blocked(id, other) {
                    let (delay_us, peer) = (self.rng.u64(100..2_000), self.node(id).number);
                    self.at(delay_us, Event::Lost { node: other, peer });
                }
            }
        }
        let node = &mut self.nodes[id as usize - 1];
        if !node.is_out() {
            node.running = Running::No;
        }
        let last = node.disk.crash(loss, &mut self.rng);
        self.trace.mix(&[now_us, 5, id, last as u64]);
        self.trace.note(now_us, || format!("node {id} ends ({loss:?}, last batch {last:?})"));
        let delay_us = self.rng.u64(50_000..3_000_000);
        self.at(delay_us, Event::Start(id));
    }

    pub(super) fn process_is_fatal(&mut self, id: NodeId, fatal: &Fatal) {
        if matches!(fatal, Fatal::Store(StoreError::NewerEngine { .. })) && self.follow_advice(id) {
            return;
        }
        let is_damage = matches!(fatal, Fatal::Store(StoreError::Damaged { .. }));
        let is_odd = matches!(fatal, Fatal::Diverged { .. }) && self.node(id).is_odd;
        let number = self.node(id).number;
        let is_older = matches!(fatal, Fatal::LostTail { .. }) && self.rolled_back == Some(number);
        if is_odd || is_older || is_damage && self.node(id).disk.damage_found() {
            return self.begin_anew(id, &fatal.to_string());
        }
        self.find("a replica gives up", format!("node {id}: {fatal}"));
    }

    pub(super) fn process_failed(&mut self, id: NodeId, rule: &'static str, panic: &str) {
        if self.node(id).disk.damage_found() {
            return self.begin_anew(id, panic);
        }
        self.find(rule, format!("node {id}: {panic}"));
    }

    /// A replica whose data cannot be trusted asks the others for theirs. At most one at a time has been made so.
    pub(super) fn begin_anew(&mut self, id: NodeId, why: &str) {
        self.trace.note(self.now_us, || format!("node {id} does not use its data: {why}"));
        if !self.node(id).is_marked {
            return self.find("a replica gives up", format!("node {id}: {why}"));
        }
        self.crash(id, Loss::None);
        self.gave_up_us = self.now_us;
        let next_volume = member(id, self.now_us).volume;
        let node = self.node(id);
        (node.running, node.next_volume) = (Running::Out, next_volume);
        self.at(ASK_US, Event::AskAnew(id));
    }

    /// One whose data cannot be trusted tells another one, until it is taken in under a new number.
    pub(super) fn ask_anew(&mut self, id: NodeId) {
        let node = self.node(id);
        if !node.is_out() {
            return;
        }
        let action = Action::Replace { node: node.number, volume: node.next_volume };
        let running = self.running();
        if !running.is_empty() {
            let other = *pick(&mut self.rng, &running);
            self.ask(None, other, action);
        }
        self.at(ASK_US, Event::AskAnew(id));
    }
}
