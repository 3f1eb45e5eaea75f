//! Carries out what Raft asks for: rows go to the batch, messages and snapshots to the peers, committed entries to the state machine.

use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use raft::Ready;
use raft::eraftpb::{Entry, Message, MessageType, Snapshot};

use super::Group;
use crate::bodies::BodyCache;
use crate::driver::UNSENT_MAX;
use crate::leadership::pulse::DiskState;
use crate::log::entry;
use crate::membership::roles::Role;
use crate::shared::Shared;
use crate::snapshot::Page;
use crate::snapshot::outgoing::Source;
use crate::snapshot::receiver::{Admission, Destination};
use crate::snapshot::sender::Polled;
use crate::state::pages::PageCache;
use crate::trace::Report;
use crate::{Fatal, GroupId, NodeId, PeerBody, Reply, Token};

impl<T: Token> Group<T> {
    /// Handles readies until there are no more, or the batch is full.
    pub(crate) fn drain_ready(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        while !shared.is_batch_full()
            && let Some(ready) = self.raft.ready()
        {
            self.handle_ready(ready, shared)?;
        }
        self.rounds.applied(self.raft.applied().index);
        self.membership.release_former_voters(&self.raft, &self.pipeline);
        self.observe_leadership(shared);
        self.raft.take_send_failure().or_else(|error| self.survive(error, shared))?;
        Ok(self.raft.log().take_failure()?)
    }

    fn handle_ready(&mut self, mut ready: Ready, shared: &mut Shared<T>) -> Result<(), Fatal> {
        for state in ready.take_read_states() {
            if let Some(round) = self.raft.round_of(&state.request_ctx) {
                self.rounds.answer(round, state.index);
            }
        }
        if !ready.snapshot().is_empty() {
            self.install_snapshot(ready.snapshot(), shared)?;
        }
        if faults::is_active(Fault::ReadUncommittedBody) && self.id != GroupId::CATALOGUE {
            cache_bodies(self.id, ready.entries(), &mut shared.bodies)?;
        }

        let appended = ready.entries().last().map(|entry| entry.index);
        self.latency.observe(appended, self.raft.committed(), shared.now_us());
        self.note_arrivals(ready.entries(), shared);

        let entry_bytes = ready.entries().iter().map(|entry| entry.data.len()).sum();
        self.checkpointer.appended(entry_bytes);
        shared.batch.count_entries(entry_bytes);
        let durability = self.raft.write(&mut ready, &mut shared.batch)?;

        let (number, committed) = (ready.number(), ready.take_committed_entries());
        let messages =
            self.pipeline.push(number, durability, ready.take_messages(), ready.take_persisted_messages());
        self.send_all(messages, shared);
        self.raft.advance(ready);
        if self.pipeline.is_idle() {
            self.release_ready(number, shared);
        }

        for entry in committed {
            self.apply(&entry, shared)?;
        }
        self.raft.advance_apply();
        Ok(())
    }

    /// The open batch has gone to the disk as `batch`.
    pub(crate) fn submitted(&mut self, batch: u64) {
        self.pipeline.submitted(batch);
        self.deleted.submitted(batch, self.deletes_issued_to());
    }

    /// All batches up to `batch` are durable.
    pub(crate) fn persisted(&mut self, batch: u64, shared: &mut Shared<T>) {
        self.pages.persisted(batch);
        self.deleted.persisted(batch);
        self.acknowledge_pages(batch, shared);
        if let Some(number) = self.pipeline.persisted(batch) {
            self.release_ready(number, shared);
        }
    }

    fn release_ready(&mut self, number: u64, shared: &mut Shared<T>) {
        self.raft.persisted(number, &mut shared.random);
        let messages = self.pipeline.release(number);
        self.send_all(messages, shared);
    }

    fn send_all(&mut self, messages: Vec<Message>, shared: &mut Shared<T>) {
        for message in messages {
            let to = message.to;
            if message.get_msg_type() == MessageType::MsgSnapshot {
                self.begin_snapshot(message, shared);
            } else if let Some(body) = self.raft.outgoing(message) {
                shared.send(to, self.id, body);
            }
        }
    }

    /// The messages, and sets of them, that wait for the disk. While it hangs, each heartbeat adds one.
    pub(crate) fn unsent(&self) -> usize {
        self.raft.queued_messages() + self.pipeline.backlog()
    }

    /// A congested group neither sends nor accepts Raft messages until the disk responds.
    pub(super) fn is_congested(&self) -> bool {
        self.unsent() >= UNSENT_MAX
    }

    fn begin_snapshot(&mut self, request: Message, shared: &mut Shared<T>) {
        if !self.snapshot_sender.should_begin(&request, &self.raft) {
            return;
        }
        let source = Source {
            prefix: self.prefix(),
            machine: &self.machine,
            finished: (self.raft.role(request.to) != Role::Witness)
                .then(|| self.backup.kept_bodies().collect()),
            after_batch: shared.batch.fence(),
            page_bytes: shared.config.snapshot_page_bytes,
        };
        self.snapshot_sender.begin(request, source, &self.raft, shared.random.draw(), shared.now_ms());
    }

    /// The number of outgoing snapshots.
    pub(crate) fn snapshots(&self) -> usize {
        self.snapshot_sender.count()
    }

    /// Sends the pages that are due, while all groups of this node send `total` snapshots.
    pub(crate) fn send_snapshots(&mut self, total: usize, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let (activity, now_ms) = (&shared.snapshot_activity, shared.now_ms());
        if self.corruption.is_paused(now_ms) {
            return Ok(());
        }
        let Polled { pages, ended, failure } =
            self.snapshot_sender.poll(total, &self.raft, &*shared.store, &shared.batch, activity, now_ms);
        pages.into_iter().for_each(|(to, page)| shared.send(to, self.id, PeerBody::SnapshotPage(page)));
        ended.into_iter().for_each(|(to, status)| self.raft.report_snapshot(to, status));
        failure.map_or(Ok(()), |error| self.survive(error, shared))
    }

    pub(super) fn take_snapshot_page(
        &mut self,
        from: NodeId,
        page: Page,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        if self.raft.is_installing() || self.is_congested() {
            // The sender tries again.
            return Ok(());
        }
        let (applied, now_ms) = (self.raft.applied().index, shared.now_ms());
        let destination = Destination {
            applied,
            is_blocked: self.stale_rows.blocks_snapshot(self.prefix(), &self.corruption),
            page_bytes: shared.config.snapshot_page_bytes,
            shards: shared.topology.shards(),
        };
        match self.snapshot_receiver.admit(from, &page, destination, shared.world) {
            Admission::Ignore => {}
            Admission::Decline(ack) => shared.send(from, self.id, PeerBody::SnapshotAck(ack)),
            Admission::Supersedes(abandoned) => self.stale_rows.discard(abandoned, &shared.batch),
            Admission::NoSpace => {
                // An empty replica knows only the initial voters, which may be gone.
                if applied == 0
                    || self.raft.is_quorum(shared.health.pulses().with_disk(DiskState::HasRoom, now_ms))
                {
                    shared.health.ran_out_of_space(now_ms);
                }
            }
            Admission::Take => {
                let (batch, activity) = (&mut shared.batch, &mut shared.snapshot_activity);
                let last =
                    self.snapshot_receiver.take(page, &shared.config.engines, batch, activity, now_ms)?;
                if shared.batch.is_all_durable() {
                    self.acknowledge_pages(shared.batch.fence(), shared);
                }
                if let Some(message) = last {
                    self.step_raft(message, shared)?;
                }
            }
        }
        Ok(())
    }

    fn acknowledge_pages(&mut self, durable: u64, shared: &mut Shared<T>) {
        while let Some((to, ack)) = self.snapshot_receiver.take_ack(durable) {
            shared.send(to, self.id, PeerBody::SnapshotAck(ack));
        }
    }

    /// Switches to a snapshot that was received, and resets everything that described the old state.
    fn install_snapshot(&mut self, snapshot: &Snapshot, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let replaced = self.prefix();
        let machine = self.snapshot_receiver.install(snapshot, self.raft.log_mut(), &mut shared.batch)?;
        if self.id != GroupId::CATALOGUE {
            shared
                .tracing
                .report(Report::Skipped { from_ms: self.machine.stamp_ms(), to_ms: machine.stamp_ms() });
        }
        self.machine.replace(machine);
        self.pages = PageCache::default();
        self.stale_rows.discard(replaced, &shared.batch);
        self.backup.invalidate();
        shared.removals.skipped();
        self.backfill.restart(&mut shared.batch);
        self.hashes.clear();
        self.checkpointer.written();
        shared.topology.invalidate();
        shared.receives.shard_changed();

        // The outcomes of these requests were in the entries that the snapshot skips.
        let forwarded = shared.forwarder.settle_sent(self.id).into_iter().map(|call| call.caller);
        for caller in self.proposer.abandon_proposals().into_iter().chain(forwarded) {
            shared.fail(caller, Reply::Unknown);
        }
        if let Some(catalogue) = self.machine.catalogue() {
            shared.reload_catalogue(catalogue);
        }
        Ok(())
    }
}

/// The planted fault [`Fault::ReadUncommittedBody`].
fn cache_bodies(group: GroupId, entries: &[Entry], cache: &mut BodyCache) -> Result<(), Fatal> {
    for entry in entries.iter().filter(|entry| !entry.data.is_empty()) {
        let (_, rows) = entry::decode(&entry.data, group, entry.index)?;
        for (position, row) in (0_u16..).zip(rows) {
            cache.insert(group, BodyRef { index: entry.index, position }, row);
        }
    }
    Ok(())
}
