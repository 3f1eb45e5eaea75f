//! What a turn wants done is done: rows to the disk, messages to peers, answers to clients.

use cmq_replication::bodies::fetch::{BodyFetch, BodyRows, Page};
use cmq_replication::{GroupId, Input, NodeId, Output, PeerBody, PeerMessage, Reply};
use cmq_storage::{Batch, Write};
use raft::eraftpb::MessageType;

use super::node::Doom;
use super::turn::machine;
use super::{Event, World};
use crate::disk::Loss;
use crate::history::{OperationId, Overtaken};
use crate::tally::{Blow, Sight};

/// Time between two writes of the side file, microseconds.
const SIDE_FILE_US: u64 = 1_000_000;

impl World {
    /// Does what a turn wants done. A crash may come in between.
    pub(super) fn carry_out(&mut self, id: NodeId, output: Output<OperationId>) {
        let Output { batch, mut messages, mut replies, events: _, damage: _, fatal: _ } = output;
        let Some(process) = self.node(id).process() else { return };
        let number = process.number;
        let doom = process.doom.filter(|_| batch.is_some());
        self.trace.mix(&[self.now_us, 2, id, messages.len() as u64, replies.len() as u64]);
        let mut is_submitted = false;
        if doom == Some(Doom::MidTurn) {
            // The committer, the network and the clients are other threads: each may have got a part.
            messages.truncate(self.rng.usize(..=messages.len()));
            replies.truncate(self.rng.usize(..=replies.len()));
        }
        if let Some((batch, is_synced)) = batch
            && (doom != Some(Doom::MidTurn) || self.rng.bool())
        {
            self.submit(id, number, batch, is_synced, doom);
            is_submitted = true;
        }
        for (to, message) in messages {
            self.send(id, to, message);
        }
        for (operation, reply) in replies {
            self.reply(id, operation, reply);
        }
        match doom {
            None => {}
            Some(Doom::OutOfSpace) => {
                self.node(id).is_full = true;
                self.crash(id, Loss::None);
            }
            Some(Doom::MidTurn | Doom::TornWrite) => {
                let kind = if is_submitted { Blow::TornWrite } else { Blow::MidTurn };
                self.tally.blow(kind);
                self.crash(id, Loss::Unsynced);
            }
        }
    }

    pub(super) fn submit(
        &mut self,
        id: NodeId,
        process: u64,
        batch: Batch,
        is_synced: bool,
        doom: Option<Doom>,
    ) {
        let number = batch.number;
        self.note_batch(id, number);
        self.trace.mix(&[3, number, batch.writes.len() as u64, u64::from(is_synced)]);
        self.trace.note(self.now_us, || format!("node {id} writes batch {number}"));
        for write in &batch.writes {
            let (verb, tree, key, value) = match write {
                Write::Put(tree, key, value) => ("puts", tree, key, &value[..]),
                Write::Delete(tree, key) => ("deletes", tree, key, &[][..]),
            };
            self.trace.mix_bytes(key);
            self.trace.mix_bytes(value);
            self.trace
                .note(self.now_us, || format!("    {verb} {tree:?} {:02x?} {} bytes", &key[..], value.len()));
        }
        let node = self.node(id);
        node.disk.submit(batch);
        if doom.is_some() {
            return;
        }
        let slow_us = node.write_delay_us + if is_synced { node.sync_delay_us } else { 0 };
        let most_us = if is_synced { self.plan.sync_us.1 } else { self.plan.sync_us.0 };
        let time_us =
            self.rng.u64(self.plan.sync_us.0 / 2..=most_us) + slow_us + self.queue_for_volume(id, number);
        let shown_us = self.rng.u64(..=time_us);
        self.at(shown_us, Event::Shown { node: id, process });
        self.at(time_us, Event::Written { node: id, process, number, is_synced });
    }

    pub(super) fn batch_is_written(&mut self, id: NodeId, process: u64, number: u64, is_synced: bool) {
        let now_us = self.now_us;
        let node = self.node(id);
        if !node.is_process(process) {
            return;
        }
        if let Some(left_us @ 1..) = node.hangs_until_us.checked_sub(now_us) {
            return self.at(left_us, Event::Written { node: id, process, number, is_synced });
        }
        // Overlapping syncs end in any order, and are reported in the order of their batches.
        let disk = node.disk.clone();
        let Some(running) = node.process() else { return };
        running.written.insert(number, is_synced);
        while let Some(is_synced) = running.written.remove(&(running.completed + 1)) {
            disk.complete(is_synced);
            running.completed += 1;
        }
        let completed = running.completed;
        if completed < number {
            return;
        }
        if node.side_file_us + SIDE_FILE_US <= now_us {
            node.side_file_us = now_us;
            node.disk.write_side_file();
        }
        self.input(id, Input::Persisted(completed));
    }

    fn send(&mut self, from: NodeId, to: NodeId, mut message: PeerMessage) {
        if let PeerBody::Hash { hash, .. } = &mut message.body {
            // As if the rows of one of the two were wrong: it tells another hash, and hears another one than its own.
            *hash ^= u64::from(self.node(from).is_odd || self.node(machine(to)).is_odd);
        }
        if let PeerBody::Raft(raft) = &message.body {
            self.trace.mix(&[4, to, u64::from(message.group.0), raft.msg_type as u64, raft.term, raft.index]);
            self.replicas.hear(message.group, raft);
            let speaks_as_leader = matches!(
                raft.get_msg_type(),
                MessageType::MsgAppend | MessageType::MsgHeartbeat | MessageType::MsgSnapshot
            );
            if speaks_as_leader {
                self.check_election(from, message.group, raft.term);
            }
        }
        if let PeerBody::SnapshotPage(page) = &message.body
            && page.last.is_some()
        {
            self.tally.sight(Sight::Snapshot);
        }
        if let PeerBody::Transfer(transfer) = &message.body {
            match &**transfer {
                BodyFetch::Rows(rows) => self.note_lent(machine(to), message.group, rows),
                BodyFetch::Page(Page { next: None, .. }) => self.tally.sight(Sight::Filled),
                _ => {}
            }
        }
        self.trace.note(self.now_us, || {
            format!("node {from} tells {to} in group {}: {}", message.group.0, gist(&message.body))
        });
        let number = self.node(from).number;
        self.check_forward(number, to, &message);
        let arrivals = self.network.arrivals(from, machine(to), self.now_us);
        for (message, at_us) in std::iter::repeat_n(message, arrivals.len()).zip(arrivals) {
            self.at(at_us - self.now_us, Event::Peer { from: number, to, message: Box::new(message) });
        }
    }

    fn note_lent(&mut self, witness: NodeId, shard: GroupId, rows: &BodyRows) {
        self.tally.sight(Sight::Lent);
        for (body, _) in rows.iter().filter(|(_, row)| row.is_empty()) {
            self.trace.note(self.now_us, || format!("{body:?} is finished before node {witness} has it"));
            self.history.overtaken.push(Overtaken { witness, message: (shard, *body), told_us: self.now_us });
        }
    }

    fn check_election(&mut self, from: NodeId, group: GroupId, term: u64) {
        match self.led.insert((group, term), from) {
            None => {
                self.tally.sight(Sight::Election);
                self.check_term_is_stored(from, group, term);
                self.forward_again(from, group);
            }
            Some(before) if before != from => {
                let detail = format!("nodes {before} and {from} both lead group {} in term {term}", group.0);
                self.find("two leaders in one term", detail);
            }
            Some(_) => {}
        }
    }

    fn reply(&mut self, id: NodeId, operation: OperationId, reply: Reply) {
        let Some(process) = self.node(id).process() else { return };
        if !process.pending.remove(&operation) {
            return self
                .find("an answer nobody waits for", format!("node {id}, operation {operation}: {reply:?}"));
        }
        self.answered(id, operation, reply);
    }
}

/// What a message says, without the data that it carries.
fn gist(body: &PeerBody) -> String {
    match body {
        PeerBody::Raft(raft) => {
            let (kind, term, index, commit) = (raft.msg_type, raft.term, raft.index, raft.commit);
            let (entries, verdict) = (raft.entries.len(), if raft.reject { ", rejected" } else { "" });
            format!("{kind:?}, term {term}, index {index}, commit {commit}, {entries} entries{verdict}")
        }
        PeerBody::SnapshotPage(page) => format!("page {} of {:?}", page.number, page.id),
        PeerBody::Call(call) => format!("call {} for term {}", call.number, call.term),
        PeerBody::Transfer(transfer) => match &**transfer {
            BodyFetch::Rows(rows) => {
                format!("bodies {:?}", Vec::from_iter(rows.iter().map(|(body, _)| body)))
            }
            BodyFetch::Page(Page { range, rows, next, deleted_to }) => {
                format!("{} bodies of {range:?}, next {next:?}, deleted to {deleted_to}", rows.len())
            }
            other => format!("{other:?}"),
        },
        other => format!("{other:?}"),
    }
}
