//! The end of a run: everything heals, comes to rest, is counted, emptied and compared.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::Catalogue;
use cmq_engine::disposition::CONFIRMATION_WITHIN_MS;
use cmq_engine::row::RowKey;
use cmq_replication::driver::Driver;
use cmq_replication::log::keys::KeyPrefix;
use cmq_replication::membership::roles::Role;
use cmq_replication::{GroupId, NodeId, Reply};
use cmq_storage::Tree;

use super::node::Node;
use super::request::labels;
use super::turn::machine;
use super::{Event, Phase, World};
use crate::clients::remove_again;
use crate::finding::{Finding, Verdict};
use crate::history::{Action, KnownQueue, QueueNumber};
use crate::tally::Sight;

/// Time in which nodes start again and elect, microseconds.
const HEALING_US: u64 = 2_000_000;
/// Time for which clients work without any fault, microseconds.
const FAIR_US: u64 = 6_000_000;
/// Time after which every lease, delay, short retention and wait for a confirmation is over, microseconds.
const REST_US: u64 = 5_000_000 + CONFIRMATION_WITHIN_MS * 1_000;
/// Time in which a healed broker must be ready and its replicas level, microseconds.
const LEVEL_US: u64 = 60_000_000;
/// Time in which a broker that nobody uses must have written its last checkpoint, microseconds.
const CHECKPOINT_US: u64 = 3_000_000;

impl World {
    pub(super) fn end(&mut self) -> Verdict {
        self.phase = Phase::Calm;
        self.calm();
        self.run_for(HEALING_US)?;
        self.come_level()?;
        self.note_closed();
        self.phase = Phase::Fair;
        self.run_for(FAIR_US)?;
        self.be_away()?;
        self.roll_back()?;
        self.slow_disks_down()?;
        self.saturate_rate()?;
        self.create_many();
        self.phase = Phase::Clearing;
        self.run_until("queues are removed", |world| remove_again(&world.history).is_none())?;
        self.phase = Phase::Calm;
        self.run_for(REST_US)?;
        self.come_level()?;
        self.check_leads()?;
        self.check_all_answered()?;
        self.check_bodies()?;
        self.check_trash()?;
        self.history.rest_us = Some(self.now_us);
        let stored = self.stored()?;
        let drained = self.drain()?;
        if stored != drained {
            let detail = format!("{stored} messages were counted at rest, {drained} came out");
            return Err(Finding::new("counts are wrong", detail));
        }
        self.phase = Phase::Closing;
        let has_closing = |world: &Self| world.history.queues.iter().any(KnownQueue::is_closing);
        self.run_until("closed queues are deleted", |world| !has_closing(world))?;
        self.phase = Phase::Forgetting;
        self.run_until("rewinding is off", |world| world.keeping().is_none())?;
        self.run_until("the trash is dropped", |world| world.drop_trash().is_none())?;
        self.phase = Phase::Calm;
        self.run_for(CHECKPOINT_US)?;
        self.come_level()?;
        self.come_to_rest()?;
        self.check_replicas()?;
        self.check_redrives()?;
        self.check_discards()?;
        self.check_engines()?;
        self.check_disks()
    }

    /// Ends all faults and starts all nodes that may run.
    fn calm(&mut self) {
        self.trace.note(self.now_us, || "calm".into());
        self.network.calm();
        self.silent_until_us = 0;
        for id in 1..=self.plan.machines {
            let node = self.node(id);
            node.sync_delay_us = 0;
            // Clocks still differ, but by so little that all are fit to lead.
            node.skew_ms /= 2;
            node.has_room = true;
            node.is_full = false;
            if let Some(process) = node.process() {
                process.doom = None;
            }
            self.at(0, Event::Start(id));
        }
    }

    pub(super) fn running(&self) -> Vec<NodeId> {
        self.nodes
            .iter()
            .filter(|node| node.is_running() && self.is_member(node))
            .map(|node| node.id)
            .collect()
    }

    fn is_quiet(&mut self) -> bool {
        let running = self.running();
        running.iter().all(|id| self.node(*id).process().is_some_and(|process| process.driver.is_quiet()))
    }

    fn is_level(&mut self) -> bool {
        let running = self.running();
        let members = self.nodes.iter().filter(|node| self.is_member(node));
        let now_us = self.now_us;
        let hangs = self.nodes.iter().any(|node| node.hangs_until_us > now_us);
        if members.count() > running.len() || !self.has_settled() || hangs {
            return false;
        }
        for group in (0..=self.shards).map(GroupId) {
            let mut positions = BTreeSet::new();
            for id in &running {
                let Some(process) = self.node(*id).process() else { return false };
                if !process.driver.is_ready() || process.is_stopping || process.paused_until_us > now_us {
                    return false;
                }
                positions.insert(process.driver.hash(group));
            }
            if positions.len() > 1 {
                return false;
            }
        }
        self.is_led()
    }

    /// Waits until all replicas have applied the same entries, and everything is on disk.
    pub(super) fn come_level(&mut self) -> Verdict {
        let limit_us = self.now_us + LEVEL_US;
        loop {
            if self.is_level() {
                return Ok(());
            }
            if self.now_us > limit_us {
                let state: Vec<String> = self.nodes.iter().map(Node::describe).collect();
                let detail = format!("a healed broker does not come level: {}", state.join("; "));
                return Err(Finding::new("no progress", detail));
            }
            self.run_for(100_000)?;
        }
    }

    /// Waits until the last checkpoint is on disk: what is due by itself may just have been done.
    fn come_to_rest(&mut self) -> Verdict {
        for _ in 0..1_000 {
            if self.is_quiet() {
                return Ok(());
            }
            self.run_for(100_000)?;
        }
        let state: Vec<String> = self.nodes.iter().map(Node::describe).collect();
        let detail = format!("a broker that nobody uses does not come to rest: {}", state.join("; "));
        Err(Finding::new("no progress", detail))
    }

    /// A node that is lost costs few shards their leader.
    fn check_leads(&self) -> Verdict {
        let leaders = self.leaders();
        let led = |id: &NodeId| leaders[1..].iter().filter(|leaders| leaders.contains(id)).count();
        let running = self.running();
        let driver = running.first().and_then(|id| self.driver(*id));
        let sole =
            driver.into_iter().flat_map(Driver::replicas).filter(|replica| replica.members.voters.len() == 1);
        let sole = BTreeSet::from_iter(sole.map(|replica| replica.members.voters[0]));
        if sole.len() > 1 {
            return Err(Finding::new("one node has all single votes", format!("{sole:?}")));
        }
        // Only voters can lead, and shards may have different ones.
        for (shard, leaders) in driver.into_iter().flat_map(Driver::replicas).zip(&leaders).skip(1) {
            let of_voters = Vec::from_iter(shard.members.voters.iter().map(|node| led(&machine(*node))));
            if leaders.iter().any(|leader| of_voters.iter().any(|other| other + 1 < led(leader))) {
                return Err(Finding::new(
                    "leads are not shared out",
                    format!("{of_voters:?} shards by voter"),
                ));
            }
        }
        Ok(())
    }

    /// All holders of a shard have the same bodies, and its witnesses none. A drain would show only those of the nodes that it asks.
    fn check_bodies(&mut self) -> Verdict {
        self.come_to_rest()?;
        if !self.is_level() {
            return Ok(());
        }
        self.tally.sight(Sight::BodiesCompared);
        let mut held = BTreeMap::new();
        for id in self.running() {
            let node = &self.nodes[id as usize - 1];
            let log = node.disk.rows(Tree::Log);
            for (group, replica) in (0_u16..).zip(node.driver().into_iter().flat_map(Driver::replicas)) {
                let rows = log.iter().filter(|(key, _)| key.starts_with(&group.to_be_bytes()));
                let bodies = BTreeSet::from_iter(rows.filter_map(|(key, _)| KeyPrefix::body_of(key)));
                let (role, none) = (replica.roles.of(node.number), BTreeSet::new());
                let expected = if role == Role::Holder {
                    &*held.entry(group).or_insert_with(|| bodies.clone())
                } else {
                    &none
                };
                let needed = if role == Role::Holder { replica.bodies } else { 0 };
                if (bodies.len() as u64) < needed {
                    let detail =
                        format!("node {id} has {} of {needed} bodies of group {group}", bodies.len());
                    return Err(Finding::new("holders have all bodies, and witnesses none", detail));
                }
                if let Some(body) = bodies.symmetric_difference(expected).next() {
                    let detail = format!("node {id}, {role:?} of group {group}, differs in {body:?}");
                    return Err(Finding::new("holders have all bodies, and witnesses none", detail));
                }
            }
        }
        Ok(())
    }

    fn check_all_answered(&mut self) -> Verdict {
        for id in self.running() {
            let Some(process) = self.node(id).process() else { continue };
            if let Some(operation) = process.pending.first() {
                let detail = format!("node {id} never answered operation {operation}");
                return Err(Finding::new("a request without an answer", detail));
            }
        }
        Ok(())
    }

    /// Messages in all queues, as every node counts them.
    fn stored(&mut self) -> Result<u64, Finding> {
        let mut stored = 0;
        let mut rewindable: BTreeMap<QueueNumber, u64> = BTreeMap::new();
        let live = self.history.queues.iter().enumerate();
        let live = live.filter(|(_, queue)| queue.removal_asked_us.is_none());
        let ids: Vec<_> = live.filter_map(|(number, queue)| Some((number, queue.id?))).collect();
        // All replicas are level.
        for node in self.running().into_iter().take(1) {
            for (number, id) in &ids {
                let Some(process) = self.node(node).process() else { continue };
                let counts = process.driver.counts(*id);
                if counts.in_flight + counts.delayed > 0 {
                    let detail = format!("at rest {counts:?} of queue {} on node {node}", id.0);
                    return Err(Finding::new("counts are wrong", detail));
                }
                self.trace.note(self.now_us, || format!("node {node} has {counts:?} of queue {}", id.0));
                stored += counts.active;
                if self.history.queues[*number].keeps_deleted() {
                    *rewindable.entry(*number).or_default() += counts.rewindable;
                }
            }
        }
        self.history.rewindable = rewindable.into_iter().collect();
        Ok(stored)
    }

    /// Receives and deletes everything; answers how many messages there were.
    fn drain(&mut self) -> Result<u64, Finding> {
        self.trace.note(self.now_us, || "drain".into());
        self.phase = Phase::Drain;
        self.clients.forget_handles();
        let first = self.history.operations.len();
        // A message group may give out one message after the other.
        let messages = self.stored_now().unwrap_or(0);
        let limit_us = self.now_us + 600_000_000 + messages * 1_000_000;
        while !self.undrained.is_empty() || !self.clients.has_no_handles() || self.stored_now() != Some(0) {
            if self.now_us > limit_us {
                return Err(Finding::new(
                    "not empty after a drain",
                    format!("{:?} are left", self.stored_now()),
                ));
            }
            self.undrained = self.stores();
            self.run_for(50_000)?;
        }
        let mut drained = BTreeSet::new();
        for operation in &self.history.operations[first..] {
            if let (Action::Receive { .. }, Some(Reply::Received(received))) =
                (&operation.action, &operation.reply)
            {
                drained.extend(received.iter().map(|one| (one.shard, one.delivery.body)));
            }
        }
        Ok(drained.len() as u64)
    }

    /// Queues that have messages to hand out, as any node sees it.
    fn stores(&self) -> Vec<QueueNumber> {
        let members: Vec<&Node> = self.nodes.iter().filter(|node| self.is_member(node)).collect();
        let has_some = |id: QueueId| members.iter().any(|node| node.counts(id).active > 0);
        self.history.queues_where(|queue| queue.is_live() && queue.id.is_some_and(has_some))
    }

    /// Messages in all queues, in whatever state, by the node that knows of the most; None while a group has no leader.
    fn stored_now(&mut self) -> Option<u64> {
        if !self.is_led() {
            return None;
        }
        let live = self.history.queues.iter().filter(|queue| queue.removal_asked_us.is_none());
        let ids: Vec<_> = live.filter_map(|queue| queue.id).collect();
        let stored_on = |node: &Node| {
            let counts = ids.iter().map(|id| node.counts(*id));
            counts.map(|counts| counts.active + counts.in_flight + counts.delayed).sum::<u64>()
        };
        self.nodes.iter().filter(|node| self.is_member(node)).map(stored_on).max()
    }

    /// All replicas have the same rows, and the queues what clients gave them to keep.
    fn check_replicas(&mut self) -> Verdict {
        for group in (0..=self.shards).map(GroupId) {
            let mut first = None;
            for id in self.running() {
                let Some(state) = self.node(id).process().and_then(|process| process.driver.state(group))
                else {
                    continue;
                };
                let (by, expected) = first.get_or_insert_with(|| (id, state.clone()));
                if *expected != state {
                    let detail = format!(
                        "group {} on nodes {by} and {id}: {}",
                        group.0,
                        difference(&expected.2, &state.2)
                    );
                    return Err(Finding::new("replicas differ", detail));
                }
            }
        }
        let catalogue = self.drivers().find_map(Driver::catalogue);
        let mut queues = catalogue.into_iter().flat_map(Catalogue::queues);
        match queues.find(|queue| labels(&queue.name).iter().ne(queue.labels.of_clients())) {
            Some(queue) => {
                Err(Finding::new("labels are wrong", format!("{}: {:?}", queue.name, queue.labels)))
            }
            None => Ok(()),
        }
    }

    /// Nothing is on disk that is not part of the state: no body of a finished message, no chunk that was used up, no
    /// copy that was given up.
    fn check_disks(&mut self) -> Verdict {
        for id in self.running() {
            let disk = self.node(id).disk.clone();
            let state = disk.rows(Tree::State);
            for group in (0..=self.shards).map(GroupId) {
                let Some(process) = self.node(id).process() else { continue };
                let Some((_, _, rows)) = process.driver.state(group) else { continue };
                let of_group = group.0.to_be_bytes();
                let on_disk = state.iter().filter(|(key, _)| key.starts_with(&of_group));
                let found: Result<Vec<(RowKey, Vec<u8>)>, _> = on_disk
                    .map(|(key, row)| RowKey::decode(KeyPrefix::strip(key)).map(|key| (key, row.to_vec())))
                    .collect();
                let found = found.map_err(|error| Finding::new("a strange row", error.to_string()))?;
                if found != rows {
                    let detail = format!("node {id}, group {}: {}", group.0, difference(&rows, &found));
                    return Err(Finding::new("the disk holds another state", detail));
                }
            }
            let log = disk.rows(Tree::Log);
            let is_body = |key: &[u8]| KeyPrefix::log_position(key).is_none_or(|(_, position)| position > 0);
            let bodies: Vec<_> = log.iter().filter(|(key, _)| is_body(key)).collect();
            if let Some((key, _)) = bodies.first() {
                let detail =
                    format!("node {id} keeps {} bodies of finished messages, first {key:?}", bodies.len());
                return Err(Finding::new("space that does not come back", detail));
            }
            self.check_log(id, &log)?;
        }
        Ok(())
    }

    /// Every group has its log in one copy.
    fn check_log(&mut self, id: NodeId, log: &[(bytes::Bytes, bytes::Bytes)]) -> Verdict {
        let mut copies: BTreeMap<&[u8], BTreeSet<&[u8]>> = BTreeMap::new();
        for (key, _) in log {
            copies.entry(&key[..2]).or_default().insert(&key[2..6]);
        }
        match copies.iter().find(|(_, copies)| copies.len() > 1) {
            None => Ok(()),
            Some((group, copies)) => {
                let detail = format!("node {id} has copies {copies:?} of the log of group {group:?}");
                Err(Finding::new("space that does not come back", detail))
            }
        }
    }
}

type Rows = [(RowKey, Vec<u8>)];

/// Says in which row two states differ first.
fn difference(expected: &Rows, found: &Rows) -> String {
    let expected: BTreeMap<&RowKey, &Vec<u8>> = expected.iter().map(|(key, row)| (key, row)).collect();
    let found: BTreeMap<&RowKey, &Vec<u8>> = found.iter().map(|(key, row)| (key, row)).collect();
    let keys: BTreeSet<&RowKey> = expected.keys().chain(found.keys()).copied().collect();
    match keys.into_iter().find(|key| expected.get(key) != found.get(key)) {
        None => "the rows are equal, in another order".into(),
        Some(key) => format!("{key:?} is {:?} and not {:?}", found.get(key), expected.get(key)),
    }
}
