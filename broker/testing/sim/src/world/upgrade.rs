//! Whoever runs the machines installs a program that knows a newer engine version on one after the other, and sometimes goes back.

use std::collections::BTreeSet;

use cmq_engine::row::RowKey;
use cmq_engine::version::{ENGINE_VERSIONS, EngineVersion};
use cmq_replication::{GroupId, NodeId};

use super::node::Node;
use super::{Phase, World};
use crate::finding::{Finding, Verdict};
use crate::plan::Plan;
use crate::tally::Sight;

/// What the newer program knows.
const NEW: u32 = *ENGINE_VERSIONS.end();

/// Seeds in a row that have the same older program. A prime, because other choices go by small divisors of the seed.
const SEEDS_PER_OLD: u64 = 101;

/// What the older program knows: each earlier version in turn.
fn old_engine(plan: &Plan) -> u32 {
    let oldest = *ENGINE_VERSIONS.start();
    oldest + (plan.seed / SEEDS_PER_OLD % u64::from(NEW - oldest)) as u32
}

/// The newest version that the first program of a node knows. One seed in three has only old programs. The others have only new ones,
/// or, if there is an upgrade, founders of both kinds.
pub(super) fn first_engine(id: NodeId, plan: &Plan) -> u32 {
    if plan.begins_old() || plan.has_upgrade && !id.is_multiple_of(2) { old_engine(plan) } else { NEW }
}

impl World {
    /// Perhaps changes the program of a node that is about to start.
    pub(super) fn install(&mut self, id: NodeId) {
        if !self.plan.has_upgrade || self.phase == Phase::Founding {
            return;
        }
        let installed = self.node(id).engine;
        let engine = match installed {
            ..NEW if self.rng.bool() => NEW,
            NEW if self.phase == Phase::Storm && self.rng.u8(..6) == 0 => old_engine(&self.plan),
            _ => return,
        };
        self.set_engine(id, engine);
        self.tally.sight(Sight::Installed);
    }

    /// Newcomers get the newer program: nobody could tell an older one in time that it is too old.
    pub(super) fn renew(&mut self, id: NodeId) {
        if self.plan.has_upgrade {
            self.set_engine(id, NEW);
        }
    }

    /// The others do not wait for a node that has left, as the catalogue of this one has it. Should it be ordered back before it was taken
    /// down, its program may be too old, like that of one that went back.
    pub(super) fn note_who_left(&mut self, id: NodeId) {
        let catalogue = self.driver(id).and_then(|driver| driver.replicas().next());
        let Some(members) = catalogue.filter(|_| self.plan.has_upgrade).map(|it| it.members.clone()) else {
            return;
        };
        let present = [members.voters, members.voters_outgoing, members.learners].concat();
        for node in self.nodes.iter_mut().filter(|node| !present.contains(&node.number)) {
            node.newest_engine = NEW;
        }
    }

    fn set_engine(&mut self, id: NodeId, engine: u32) {
        self.trace.note(self.now_us, || format!("node {id} gets a program of engine version {engine}"));
        let node = self.node(id);
        node.engine = engine;
        node.newest_engine = node.newest_engine.max(engine);
    }

    /// A program says that it takes a newer one. That may only come of going back: false if the node never had a newer one.
    pub(super) fn follow_advice(&mut self, id: NodeId) -> bool {
        let node = self.node(id);
        if node.engine >= node.newest_engine {
            return false;
        }
        self.tally.sight(Sight::TooOld);
        self.set_engine(id, NEW);
        self.crash(id, crate::disk::Loss::None);
        true
    }

    /// In the end all groups are ruled by one version: by the newer one, if all members know it.
    pub(super) fn check_engines(&mut self) -> Verdict {
        let members: Vec<&Node> = self.nodes.iter().filter(|node| self.is_member(node)).collect();
        let known = members.iter().map(|node| node.engine).min();
        let rows = members.iter().filter_map(|node| node.driver()).flat_map(|driver| {
            let groups = (0..=self.shards).map(GroupId);
            groups.filter_map(|group| driver.state(group)).flat_map(|(_, _, rows)| rows)
        });
        let machines = rows.filter(|(key, _)| *key == RowKey::Machine);
        let ruling: BTreeSet<Option<u32>> =
            machines.map(|(_, row)| EngineVersion::of_row(&row).ok().map(|version| version.number)).collect();
        if self.plan.has_upgrade && ruling.contains(&Some(NEW)) {
            self.tally.sight(Sight::EngineRaised);
        }
        // One that went back too late runs the newer program again by now.
        if ruling == BTreeSet::from([known]) {
            return Ok(());
        }
        Err(Finding::new("another engine version rules", format!("{ruling:?}, all members know {known:?}")))
    }
}
