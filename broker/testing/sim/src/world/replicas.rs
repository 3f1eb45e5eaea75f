//! What makes a change of members safe. Clients would see it broken only after several more faults at the worst moments.

use std::collections::BTreeMap;

use cmq_replication::log::keys;
use cmq_replication::membership::roles::Role;
use cmq_replication::{GroupId, NodeId, decode_hard_state};
use cmq_storage::Tree;
use raft::eraftpb::{ConfState, Message, MessageType};

use super::{Event, Phase, World};
use crate::tally::Blow;

/// Time within which a node may be killed that sees a change of voters begin, microseconds: about as long as the change takes.
const JOINT_US: u64 = 1_200_000;

/// What was seen of all replicas.
#[derive(Debug, Default)]
pub(super) struct Replicas {
    /// The members of each group at applied entries.
    members: BTreeMap<GroupId, BTreeMap<u64, ConfState>>,
    /// The newest entry of a group that a node has acknowledged to a leader.
    acknowledged: BTreeMap<(GroupId, NodeId), u64>,
    /// What a machine had applied of each group when a batch left.
    batches: BTreeMap<(NodeId, u64), Vec<u64>>,
}

impl Replicas {
    /// The newest entry of each group that any node has applied.
    pub(super) fn applied(&self) -> Vec<u64> {
        self.members.values().map(|members| members.last_key_value().map_or(0, |(index, _)| *index)).collect()
    }

    /// Looks at a message that a node sends.
    pub(super) fn hear(&mut self, group: GroupId, message: &Message) {
        if message.get_msg_type() == MessageType::MsgAppendResponse && !message.reject {
            let newest = self.acknowledged.entry((group, message.from)).or_default();
            *newest = message.index.max(*newest);
        }
    }
}

fn sorted(mut members: ConfState) -> ConfState {
    let ConfState { voters, learners, voters_outgoing, learners_next, .. } = &mut members;
    [voters, learners, voters_outgoing, learners_next].into_iter().for_each(|nodes| nodes.sort_unstable());
    members
}

impl World {
    /// Replicas have the same members after the same entry, and nobody gets a vote who lacks bodies, or the log up to the
    /// change before.
    pub(super) fn compare_members(&mut self, id: NodeId, group: GroupId) {
        let driver = self.nodes[id as usize - 1].driver();
        let Some(replica) = driver.and_then(|driver| driver.replicas().nth(usize::from(group.0))) else {
            return;
        };
        let (index, own) = (replica.applied, sorted(replica.members.clone()));
        let known = self.replicas.members.entry(group).or_default();
        if index == 0 {
            return;
        }
        let before = known.range(..index).next_back().map_or(&own, |(_, before)| before);
        let is_behind = |node: &NodeId| {
            let earlier = known.range(..index).rfind(|(_, members)| *members != before);
            let acknowledged = self.replicas.acknowledged.get(&(group, *node)).copied().unwrap_or(0);
            acknowledged <= earlier.map_or(0, |(index, _)| *index)
        };
        let is_early = own.voters.iter().filter(|node| !before.voters.contains(node)).any(is_behind);
        let mut voters = own.voters.iter().chain(&own.voters_outgoing);
        let is_early = is_early || voters.any(|node| replica.roles.of(*node) != Role::Holder);
        let begins_change = before.voters_outgoing.is_empty() && !own.voters_outgoing.is_empty();
        let detail = || format!("node {id}, group {}, entry {index}: {own:?}", group.0);
        if *known.entry(index).or_insert_with(|| own.clone()) != own {
            self.find("replicas have other members", detail());
        } else if is_early {
            self.find("a vote without data", detail());
        } else if begins_change && self.phase == Phase::Storm && self.rng.u8(..8) == 0 {
            // Faults at random seldom meet this moment.
            let (process, delay_us) = (self.node(id).processes, self.rng.u64(..JOINT_US));
            self.at(delay_us, Event::End { node: id, process });
            self.tally.blow(Blow::Kill);
        }
    }

    /// After a crash, a leader would otherwise have an older term than the entries that it has sent.
    pub(super) fn check_term_is_stored(&mut self, id: NodeId, group: GroupId, term: u64) {
        let rows = self.node(id).disk.rows(Tree::Meta);
        let row = rows.iter().find(|(key, _)| *key == keys::hard_state(group));
        if row.and_then(|(_, row)| decode_hard_state(row).ok()).is_none_or(|stored| stored.term < term) {
            self.find("a leader's term is not on disk", format!("node {id}, group {}, term {term}", group.0));
        }
    }

    pub(super) fn note_batch(&mut self, id: NodeId, batch: u64) {
        let Some(driver) = self.driver(id) else { return };
        let applied = Vec::from_iter(driver.replicas().map(|replica| replica.applied));
        self.replicas.batches.insert((id, batch), applied);
    }

    /// A process knows as committed what the one before had applied at its last batch. Members change when an entry is applied,
    /// so it could otherwise be two changes behind its own log, and be elected by voters that are no majority any more.
    pub(super) fn check_start(&mut self, id: NodeId, last_batch: u64) {
        let Some(driver) = self.driver(id) else { return };
        let committed = Vec::from_iter(driver.replicas().map(|replica| replica.committed));
        let applied = self.replicas.batches.get(&(id, last_batch)).cloned().unwrap_or_default();
        if committed.iter().zip(&applied).any(|(committed, applied)| committed < applied) {
            self.find(
                "a restart forgets what is committed",
                format!("node {id}: {committed:?} of {applied:?}"),
            );
        }
        (0..committed.len() as u16).for_each(|group| self.compare_members(id, GroupId(group)));
    }
}
