//! One Raft group on this node. Its parts own the state and make the decisions; [`Group`] calls them in the right order.
//!
//! A request goes through [`propose`], [`ready`] and [`apply`], and a receive then gets its [`bodies`]. Ticks drive [`leadership`], and
//! [`background`] work runs at the end of each turn.

mod apply;
mod background;
mod bodies;
mod dispositions;
mod leadership;
mod operations;
mod propose;
mod rates;
mod ready;
mod speculation;

use std::fmt;

use cmq_engine::chunk::ChunkKey;
use cmq_storage::StoreError;
use raft::eraftpb::{ConfState, Message, MessageType};

use crate::backup::pin::BackupPin;
use crate::bodies::backfill::{Backfill, DeletionWatermark};
use crate::bodies::remote::RemoteReads;
use crate::consensus::RaftNode;
use crate::consensus::latency::CommitLatency;
use crate::consensus::pipeline::ReadyPipeline;
use crate::figures::{GroupFigures, Replica};
use crate::integrity::corruption::Corruption;
use crate::integrity::hashes::{Hashes, StateHash};
use crate::integrity::tails::Report;
use crate::leadership::capacity;
use crate::leadership::lag::Lag;
use crate::leadership::leader_transfer::Offers;
use crate::log::GroupLog;
use crate::log::keys::KeyPrefix;
use crate::membership::Membership;
use crate::membership::placement::Placement;
use crate::requests::dispositions::Dispositions;
use crate::requests::proposer::Proposer;
use crate::requests::reads::Rounds;
use crate::shared::Shared;
use crate::snapshot::receiver::SnapshotReceiver;
use crate::snapshot::sender::SnapshotSender;
use crate::state::checkpoint::Checkpointer;
use crate::state::machine::Machine;
use crate::state::pages::{PageCache, Peeked};
use crate::state::stale::StaleRows;
use crate::{Fatal, GroupId, NodeId, PeerBody, Token};

/// This node's replica of the catalogue or of a shard.
pub(crate) struct Group<T> {
    id: GroupId,
    raft: RaftNode,
    pipeline: ReadyPipeline,
    latency: CommitLatency,
    proposer: Proposer<T>,
    rounds: Rounds,
    dispositions: Dispositions,
    /// What this follower has appended since the driver last looked.
    arrivals: speculation::Arrivals,

    machine: Machine,
    pages: PageCache,
    checkpointer: Checkpointer,
    stale_rows: StaleRows,
    backup: BackupPin,

    snapshot_sender: SnapshotSender,
    snapshot_receiver: SnapshotReceiver,
    remote_reads: RemoteReads<T>,
    backfill: Backfill,
    deleted: DeletionWatermark,

    membership: Membership,
    offers: Offers,
    lag: Lag,
    hashes: Hashes,
    corruption: Corruption,
}

impl<T> fmt::Debug for Group<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Group").field("id", &self.id).field("raft", &self.raft).finish_non_exhaustive()
    }
}

impl<T: Token> Group<T> {
    /// Reads the state at the checkpoint and the log after it. Without a checkpoint the group has the `first` members.
    pub(crate) fn open(id: GroupId, first: &ConfState, shared: &mut Shared<T>) -> Result<Self, Fatal> {
        let (store, config) = (&shared.store, &shared.config);
        let log = GroupLog::open(store.clone(), id, first, config.body_bytes, shared.read_budget.clone())?;
        let mut group = Self {
            id,
            pipeline: ReadyPipeline::default(),
            latency: CommitLatency::default(),
            proposer: Proposer::new(),
            rounds: shared.barrier.new_rounds(),
            dispositions: Dispositions::default(),
            arrivals: speculation::Arrivals::new(),
            machine: Machine::read(log.prefix(), &**store, &config.engines)?,
            pages: PageCache::default(),
            checkpointer: Checkpointer::default(),
            stale_rows: StaleRows::open(&log),
            backup: BackupPin::default(),
            snapshot_receiver: SnapshotReceiver::new(log.prefix()),
            raft: RaftNode::open(config.node, log)?,
            snapshot_sender: SnapshotSender::open(id, &**store)?,
            remote_reads: RemoteReads::new(),
            backfill: Backfill::default(),
            deleted: DeletionWatermark::default(),
            membership: Membership::default(),
            offers: Offers::default(),
            lag: Lag::default(),
            hashes: Hashes::default(),
            corruption: Corruption::default(),
        };
        // Entries after the checkpoint may have deleted bodies that it names.
        group.backup.postpone_to(group.raft.committed());
        group.raft.start(&mut shared.random)?;
        Ok(group)
    }

    /// Opens a shard that is new on this volume.
    pub(crate) fn begin(id: GroupId, first: &ConfState, shared: &mut Shared<T>) -> Result<Self, Fatal> {
        let mut group = Self::open(id, first, shared)?;
        group.raft.log().write_progress(&mut shared.batch);
        // Empty receives wait for its leader. So the voters take turns to stand as soon as the others have the shard too.
        if first.voters.iter().cycle().nth(usize::from(id.0)) == Some(&shared.config.node) {
            group.raft.stand_soon();
        }
        Ok(group)
    }

    /// Handles a message from a peer.
    pub(crate) fn step(&mut self, from: NodeId, body: PeerBody, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let now_ms = shared.now_ms();
        match body {
            PeerBody::Raft(message) => self.step_raft(*message, shared)?,
            PeerBody::SnapshotPage(page) => self.take_snapshot_page(from, *page, shared)?,
            PeerBody::SnapshotAck(ack) => {
                self.snapshot_sender.acknowledge(from, ack, &mut shared.snapshot_activity, now_ms)
            }
            PeerBody::Hash { index, hash } => {
                self.hashes.hear(from, StateHash { index, hash });
                self.compare_hashes(index, shared)?;
            }
            PeerBody::Transfer(transfer) => self.take_fetch(from, *transfer, shared)?,
            PeerBody::Call(call) => self.take_call(from, *call, shared),
            PeerBody::Rejected { term, number, rejection } => {
                if let Some(call) = shared.forwarder.settle_rejected(number, term) {
                    shared.fail(call.caller, rejection.into());
                }
            }
            PeerBody::Pulse(_) | PeerBody::Report(_) | PeerBody::Relay(_) => {}
        }
        Ok(())
    }

    fn step_raft(&mut self, mut message: Message, shared: &mut Shared<T>) -> Result<(), Fatal> {
        if !self.raft.verify_commit(&message, shared.config.accepts_loss, &mut shared.random)?
            || self.is_congested()
        {
            return Ok(());
        }
        let kind = message.get_msg_type();
        if kind == MessageType::MsgPropose && self.id == GroupId::CATALOGUE {
            return self.take_proposal(&message, shared);
        }
        if kind == MessageType::MsgAppend && !message.entries.is_empty() {
            if shared.is_batch_full() {
                // The disk is slower than the leader, which sends the entries again.
                return Ok(());
            }
            capacity::trim_append(&mut message, &self.raft, &mut shared.health, shared.world);
            if message.entries.is_empty() {
                return Ok(());
            }
        }
        let is_behind = message.entries.first().is_some_and(|first| first.index <= message.commit);
        if is_behind || kind == MessageType::MsgSnapshot {
            self.backup.postpone_to(message.commit);
        }
        self.raft.step(message, shared.health.pulses(), shared.now_ms(), &mut shared.random)
    }

    /// Takes what a member reports about its replica of this group.
    pub(crate) fn hear_report(&mut self, from: NodeId, report: &Report, now_ms: u64) {
        let at = usize::from(self.id.0);
        if let Some(floor) = report.floors.get(at) {
            self.checkpointer.hear_floor(from, *floor, &self.raft);
        }
        if let Some((applied, _)) = report.own.get(at) {
            self.lag.hear_applied(from, *applied, &self.raft, now_ms);
        }
    }

    /// Asks the leader to confirm a read index round. Asking again does no harm.
    pub(crate) fn begin_round(&mut self, round: u64, shared: &mut Shared<T>) {
        self.rounds.ask(round);
        if !self.is_congested() {
            self.raft.read_index(round, &mut shared.random);
        }
    }

    fn compare_hashes(&mut self, index: u64, shared: &mut Shared<T>) -> Result<(), Fatal> {
        if let Some(own) = self.hashes.compare(self.id, index, &self.raft.members().voters)? {
            self.broadcast_hash(own, shared);
        }
        Ok(())
    }

    fn broadcast_hash(&self, StateHash { index, hash }: StateHash, shared: &mut Shared<T>) {
        for peer in self.raft.others() {
            shared.send(peer, self.id, PeerBody::Hash { index, hash });
        }
    }

    /// Records a read that failed because of corruption, and goes on. Any other failure is fatal.
    fn survive(&mut self, error: StoreError, shared: &mut Shared<T>) -> Result<(), Fatal> {
        if !error.is_damage() {
            return Err(error.into());
        }
        if self.corruption.record(shared.now_ms()) {
            shared.health.found_corruption(error.clone(), shared.now_ms());
            shared.out.damage = Some(error);
        }
        Ok(())
    }

    pub(crate) fn id(&self) -> GroupId {
        self.id
    }

    pub(crate) fn raft(&self) -> &RaftNode {
        &self.raft
    }

    pub(crate) fn machine(&self) -> &Machine {
        &self.machine
    }

    pub(crate) fn prefix(&self) -> KeyPrefix {
        self.raft.log().prefix()
    }

    /// A chunk page that is in memory.
    pub(crate) fn peek_page(&self, key: &ChunkKey) -> Option<Peeked> {
        self.pages.peek(key)
    }

    /// The newest read index round that this replica has completed.
    pub(crate) fn round(&self) -> u64 {
        self.rounds.over
    }

    /// Whether this node leads the group and takes its requests.
    pub(crate) fn is_serving(&self) -> bool {
        self.raft.is_serving()
    }

    /// Whether this node serves, or hears the leader. A replica without data does not count: it could not learn a request's outcome.
    pub(crate) fn is_in_touch(&self) -> bool {
        let has_data = !self.snapshot_receiver.is_receiving() && self.raft.applied().index > 0;
        has_data && (self.is_serving() || self.raft.hears_leader())
    }

    /// Whether corruption was found since the start.
    pub(crate) fn is_corrupt(&self) -> bool {
        self.corruption.was_found()
    }

    /// Whether the current term, vote and voters are on disk.
    pub(crate) fn is_vote_durable(&self) -> bool {
        self.pipeline.is_vote_durable()
    }

    /// Whether no request waits for an entry or for bodies, and no release could be proposed.
    pub(crate) fn is_idle(&self) -> bool {
        self.proposer.is_idle() && self.remote_reads.is_empty() && self.dispositions_due_ms().is_none()
    }

    /// Whether everything is on disk, and a checkpoint would write nothing.
    pub(crate) fn is_written(&self) -> bool {
        self.pipeline.is_idle() && self.machine.dirty_rows() == 0
    }

    pub(crate) fn replica(&self) -> Replica<'_> {
        Replica {
            committed: self.raft.committed(),
            applied: self.raft.applied().index,
            members: &self.raft.log().members,
            roles: &self.raft.log().roles,
            revision: self.machine.shard().map(|shard| shard.revision()),
            bodies: self.machine.shard().map_or(0, |shard| shard.bodies()),
        }
    }

    pub(crate) fn figures(&self, placement: &Placement) -> GroupFigures {
        let (applied, dirty) = (self.raft.applied().index, self.checkpointer.dirty());
        GroupFigures {
            is_serving: self.is_serving(),
            is_changing: !placement.wanted().is_empty() && !self.has_settled(placement),
            has_differed: self.hashes.has_differed(),
            copied_bytes: self.snapshot_receiver.received_bytes() + self.backfill.fetched_bytes(),
            term: self.raft.term(),
            applied,
            unapplied: self.raft.last_index().saturating_sub(applied),
            entries_since_checkpoint: dirty.entries,
            bytes_since_checkpoint: dirty.bytes,
            waiting_bytes: self.proposer.pending().bytes(),
            page_bytes: self.pages.bytes(),
            sizes: self.machine.shard().map(|shard| shard.sizes()).unwrap_or_default(),
        }
    }
}
