//! One Raft group of this node: its protocol state, its state machine, and the requests that wait for it.

mod apply;
mod borrow;
mod clock;
mod damage;
mod figures;
mod fill;
mod flow;
mod hashes;
mod heirs;
pub(crate) mod hold;
mod housework;
mod lag;
mod members;
mod propose;
mod ready;
mod roles;
mod room;
mod snapshots;
mod spent;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use cmq_engine::chunk::ChunkKey;
use cmq_engine::codec::DecodeError;
use cmq_engine::faults::{self, Fault};
use cmq_engine::row::RowKey;
use cmq_engine::version::EngineVersion;
use cmq_storage::{ScanLimit, StoreError, Tree};
use raft::ReadOnlyOption::{LeaseBased, Safe};
use raft::eraftpb::{ConfState, Message, MessageType};
use raft::{RawNode, StateRole};

use crate::integrity::tails::Tail;
use crate::log::GroupLog;
use crate::log::entry::Commands;
use crate::log::keys::{self, KeyPrefix};
use crate::membership::upgrade::check_engine;
use crate::offline::row_name;
use crate::requests::forwarder::{PeerCall, SeenCalls};
use crate::requests::pending::{Caller, Pending};
use crate::requests::reads::Rounds;
use crate::shared::Shared;
use crate::snapshot::{Ack, Receiving, Sending, SnapshotId};
use crate::state::machine::Machine;
use crate::state::pages::{PageCache, Peeked};
use crate::{Fatal, GroupId, NodeId, PeerBody, Token};
use borrow::Borrowers;
use clock::TermClock;
use fill::Fill;
use flow::{APPENDS_AHEAD, Window};
use hashes::Hashes;
use heirs::Offers;
use hold::Hold;
use lag::Lag;

/// Ticks of silence after which a follower stands for election.
const ELECTION_TICKS: usize = 12;
/// How many times as long the time-out gets at most, while elections do not end.
const ELECTION_STRETCH_MAX: u64 = 6;
/// Ticks within which followers stand for election whose leader is gone for certain.
const LOST_LEADER_TICKS: u64 = 4;
/// Ticks between two heartbeats.
const HEARTBEAT_TICKS: usize = 2;
/// Committed entries that a replica may have yet to apply when it stands for election. Raft reads them all at once, and there is no
/// checkpoint during a backup.
pub(super) const UNAPPLIED_MAX: u64 = 16_384;
/// Rows of a checkpoint that are read at once at a start.
const RESTORED_AT_ONCE: ScanLimit = ScanLimit { rows: 4_096, bytes: 4 << 20 };

/// An entry that this node proposed as leader.
#[derive(Debug)]
struct Proposal<T> {
    index: u64,
    term: u64,
    proposed_ms: u64,
    /// Bytes that were uncommitted then, with its own.
    uncommitted: usize,
    stamp_ms: u64,
    commands: Commands,
    /// One for each command.
    callers: Vec<Caller<T>>,
    /// The entry, for the case that another leader overwrites it; empty where there is no other.
    data: Bytes,
}

/// What this node knows as the leader of one term. It begins anew whenever the lead is won or lost.
#[derive(Debug, Default)]
struct Lead {
    /// None: this node does not lead.
    term: Option<u64>,
    /// None: nobody has asked for the time yet.
    clock: Option<TermClock>,
    last_stamp_ms: u64,
    offers: Offers,
    /// Since when requests wait, and none of them got into an entry.
    stalled_ms: Option<u64>,
    proposed: Proposed,
    window: Window,
    /// The newest entry that adds shards.
    growth_index: u64,
    /// Calls of other nodes that came.
    seen: SeenCalls,
    /// Those of them that know a newer catalogue than this node, and when they came, in monotonic milliseconds.
    early: Vec<(NodeId, PeerCall, u64)>,
}

/// The leader's own operations. Where they may not come through, they are proposed again: each does nothing the second time.
#[derive(Debug, Default)]
struct Proposed {
    revision: u64,
    engine: u32,
    founding: bool,
    shards: u16,
    expire: bool,
}

/// What has changed since the last checkpoint.
#[derive(Debug, Default)]
struct Dirty {
    /// When the first change was made.
    since_ms: Option<u64>,
    entries: u64,
    bytes: usize,
}

impl Dirty {
    fn add_entry(&mut self, now_ms: u64) {
        self.since_ms.get_or_insert(now_ms);
        self.entries += 1;
    }
}

/// Rows of another incarnation that have to go.
#[derive(Debug)]
struct Remains {
    tree: Tree,
    from: Bytes,
    end: Bytes,
    /// All of them can be seen when this batch is durable.
    after_batch: u64,
}

/// The time after a snapshot that did not fit. Deleting it makes room, which the next one would fill again.
#[derive(Debug, Default)]
struct Pause {
    length_ms: u64,
    /// Monotonic milliseconds before which no snapshot with bodies is begun.
    until_ms: u64,
}

pub(crate) struct Group<T> {
    pub(crate) id: GroupId,
    raw: RawNode<GroupLog>,
    pub(crate) machine: Machine,
    pub(crate) pending: Pending<T>,
    proposals: VecDeque<Proposal<T>>,
    /// Messages that may leave when the ready of this number is durable.
    held: VecDeque<(u64, Vec<Message>)>,
    /// The newest ready in the batch that is being built.
    building: Option<u64>,
    /// Whether any of those must be synced before it counts as durable.
    building_syncs: bool,
    /// Batches on their way, and the newest ready in each.
    persisting: VecDeque<(u64, u64)>,
    pages: PageCache,
    lead: Lead,
    /// Whether this node lets fitter ones stand for election first.
    holds_back: bool,
    /// Ticks so far, also those that Raft did not get.
    ticks: u64,
    /// Who takes requests, as the driver was last told.
    known_leader: Option<NodeId>,
    last_expire_ms: u64,
    hashes: Hashes,
    dirty: Dirty,
    sending: BTreeMap<NodeId, Sending>,
    /// Keys of chunk rows that stay for those, each with the entry from which on the state does without it.
    spent: VecDeque<(u64, Bytes)>,
    /// Bytes of log that were written during a snapshot. They stay on top of the bound, until its receiver has caught up.
    snapshot_log_bytes: u64,
    /// The entry up to which the leader has cut its log off.
    leader_floor: u64,
    receiving: Option<Receiving>,
    /// The latest snapshot for which there was no room, until a page is taken again.
    refused: Option<SnapshotId>,
    pause: Pause,
    /// See [`Self::pauses_after_damage`]; monotonic milliseconds.
    damaged_until_ms: u64,
    /// Whether the lead has yet to go to another voter for that. Once is enough: the other may be damaged too.
    leaves_lead: bool,
    /// Whether damage was met again after a pause.
    is_damaged_again: bool,
    /// Bytes that came by snapshots and by fetching, since this process started.
    copied_bytes: usize,
    /// From this entry on, the state has the bodies of all its messages. Those that others had finished before came without.
    whole_from: u64,
    /// What a backup still has to read.
    hold: Option<Hold>,
    /// Bodies that were kept for a backup, and can go now.
    released: Vec<u64>,
    remains: VecDeque<Remains>,
    next_incarnation: u32,
    /// The newest ready that is durable, and the one with the newest term, vote and voters.
    persisted_ready: u64,
    vote_durable_at: u64,
    /// The voters before the latest change, as long as a crash of the new ones could make them needed again.
    former_voters: Vec<NodeId>,
    rounds: Rounds,
    /// What was committed some time ago, and when: a member that has it is level.
    level: Option<(u64, u64)>,
    /// The sample before that one, which may be only a moment old.
    level_before: u64,
    /// When followers that are stuck were last sent entries.
    probed_ms: BTreeMap<NodeId, u64>,
    /// Pages of a snapshot that wait for a batch, and who sent them.
    page_acks: VecDeque<(u64, NodeId, Ack)>,
    borrowers: Borrowers<T>,
    fill: Fill,
    lag: Lag,
    /// Members that say they have fetched all bodies, each with the entry since which it is filling.
    filled: BTreeSet<(NodeId, u64)>,
    /// The entry up to which all finished bodies are off the disk.
    deleted_to: u64,
    /// The same, once the batch on its way is durable.
    deleted_with_batch_to: u64,
}

impl<T> std::fmt::Debug for Group<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let raft = &self.raw.raft;
        f.debug_struct("Group")
            .field("id", &self.id)
            .field("term", &raft.term)
            .field("role", &raft.state)
            .field("committed", &raft.raft_log.committed)
            .field("members", &self.raw.store().members)
            .finish_non_exhaustive()
    }
}

impl<T: Token> Group<T> {
    /// Opens a group: reads its state at the checkpoint and the log behind it. Without a checkpoint it has the `first` members.
    pub(crate) fn open(id: GroupId, first: &ConfState, shared: &mut Shared<T>) -> Result<Self, Fatal> {
        let log = GroupLog::open(
            shared.store.clone(),
            id,
            first,
            shared.config.body_bytes,
            shared.read_bytes.clone(),
        )?;
        let prefix = log.prefix();
        let machine = read_machine(prefix, shared)?;
        let config = raft::Config {
            id: shared.config.node,
            election_tick: ELECTION_TICKS,
            heartbeat_tick: HEARTBEAT_TICKS,
            applied: log.progress.applied.0,
            max_size_per_msg: 1 << 20,
            max_inflight_msgs: APPENDS_AHEAD,
            check_quorum: true,
            pre_vote: true,
            // `skip_bcast_commit` stays off: followers answer their clients when they hear of the commit.
            read_only_option: if faults::is_active(Fault::LeadUnconfirmed) { LeaseBased } else { Safe },
            max_uncommitted_size: 64 << 20,
            max_committed_size_per_ready: 4 << 20,
            ..raft::Config::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raw = RawNode::new(&config, log, &logger).map_err(|error| raft_failure(id, &error))?;
        // Entries after the checkpoint may have deleted bodies that it names. The state is whole once they are applied again.
        let whole_from = raw.raft.raft_log.committed;
        let mut group = Self {
            id,
            raw,
            machine,
            pending: Pending::default(),
            proposals: VecDeque::new(),
            held: VecDeque::new(),
            building: None,
            building_syncs: false,
            persisting: VecDeque::new(),
            pages: PageCache::default(),
            lead: Lead::default(),
            holds_back: false,
            ticks: 0,
            known_leader: None,
            last_expire_ms: 0,
            hashes: Hashes::default(),
            dirty: Dirty::default(),
            sending: BTreeMap::new(),
            spent: VecDeque::new(),
            snapshot_log_bytes: 0,
            leader_floor: 0,
            receiving: None,
            refused: None,
            pause: Pause::default(),
            damaged_until_ms: 0,
            leaves_lead: false,
            is_damaged_again: false,
            copied_bytes: 0,
            whole_from,
            hold: None,
            released: Vec::new(),
            remains: VecDeque::new(),
            next_incarnation: prefix.incarnation + 1,
            persisted_ready: 0,
            vote_durable_at: 0,
            former_voters: Vec::new(),
            rounds: Rounds::new(shared.first_round),
            level: None,
            level_before: 0,
            probed_ms: BTreeMap::new(),
            page_acks: VecDeque::new(),
            borrowers: Borrowers::new(),
            fill: Fill::default(),
            lag: Lag::default(),
            filled: BTreeSet::new(),
            deleted_to: 0,
            deleted_with_batch_to: 0,
        };
        group.find_remains();
        group.find_spent(shared)?;
        group.randomize_election(shared);
        if group.is_only(shared.config.node) && group.may_stand() {
            group.raw.campaign().map_err(|error| raft_failure(id, &error))?;
        }
        Ok(group)
    }

    /// Opens a shard that is new on this volume.
    pub(crate) fn begin(id: GroupId, first: &ConfState, shared: &mut Shared<T>) -> Result<Self, Fatal> {
        let mut group = Self::open(id, first, shared)?;
        shared.put(Tree::Meta, keys::progress(id), group.raw.store().progress.encode());
        // Empty answers wait for its leader. So the voters take turns to stand as soon as the others have the shard too.
        if first.voters.iter().cycle().nth(usize::from(id.0)) == Some(&shared.config.node) && !group.leads() {
            let raft = &mut group.raw.raft;
            raft.election_elapsed = raft.randomized_election_timeout() - HEARTBEAT_TICKS;
        }
        Ok(group)
    }

    /// Raft draws its election time-outs from the thread's random source; they must come from the seed.
    fn randomize_election(&mut self, shared: &mut Shared<T>) {
        let ticks = ELECTION_TICKS + (shared.random() % ELECTION_TICKS as u64) as usize;
        self.raw.raft.set_randomized_election_timeout(ticks);
    }

    fn with_raft<R>(&mut self, shared: &mut Shared<T>, step: impl FnOnce(&mut RawNode<GroupLog>) -> R) -> R {
        let before = (self.raw.raft.term, self.raw.raft.state);
        let result = step(&mut self.raw);
        if (self.raw.raft.term, self.raw.raft.state) != before {
            self.randomize_election(shared);
        }
        result
    }

    pub(crate) fn leader(&self) -> Option<NodeId> {
        Some(self.raw.raft.leader_id).filter(|leader| *leader != raft::INVALID_ID)
    }

    /// Whether this node leads and has applied everything that was committed before its term.
    pub(crate) fn is_serving(&self) -> bool {
        self.raw.raft.state == StateRole::Leader && self.raw.store().applied.1 == self.raw.raft.term
    }

    /// The node that leads, where it is another one, and its term.
    pub(crate) fn leader_elsewhere(&self) -> Option<(NodeId, u64)> {
        let raft = &self.raw.raft;
        let is_elsewhere = raft.leader_id != raft::INVALID_ID && raft.leader_id != raft.id;
        is_elsewhere.then_some((raft.leader_id, raft.term))
    }

    /// Whether this node leads and answers, or has heard lately from the one that leads. Not before it has its first data: it
    /// could not tell what became of a call.
    pub(crate) fn is_in_touch(&self) -> bool {
        if self.receiving.is_some() || self.applied().0 == 0 {
            return false;
        }
        // A node without a vote keeps its leader for ever, because it never asks for votes.
        let raft = &self.raw.raft;
        let has_heard = raft.election_elapsed < 2 * raft.election_timeout();
        self.is_serving() || has_heard && self.leader_elsewhere().is_some()
    }

    /// Asks the leader how far the log is committed, for answers that wait for this round. Asking again does no harm.
    pub(crate) fn begin_round(&mut self, round: u64, shared: &mut Shared<T>) {
        self.rounds.ask(round);
        if self.leads_without_vote() || self.is_backed_up() {
            return;
        }
        let context = unique(&context_of(round, shared.config.node), shared);
        self.with_raft(shared, |raw| raw.read_index(context));
    }

    /// Such a leader answers no round. Where one voter is left, Raft takes the leader for that one, and asks nobody.
    fn leads_without_vote(&self) -> bool {
        self.leads() && !self.raw.raft.promotable()
    }

    /// The newest round of reads that this replica is through with.
    pub(crate) fn round(&self) -> u64 {
        self.rounds.over
    }

    pub(crate) fn applied(&self) -> (u64, u64) {
        self.raw.store().applied
    }

    /// The newest entry that is committed, and on this disk. None is named while a snapshot is on its way there.
    pub(crate) fn tail(&self) -> Tail {
        if self.raw.raft.raft_log.applied == self.applied().0 { self.applied() } else { (0, 0) }
    }

    /// The newest entry of the log.
    pub(crate) fn last(&self) -> Tail {
        (self.raw.raft.raft_log.last_index(), self.raw.raft.raft_log.last_term())
    }

    /// A chunk page that is in memory.
    pub(crate) fn peek_page(&self, key: &ChunkKey) -> Option<Peeked> {
        self.pages.peek(key)
    }

    /// Lets go of pages beyond the share of this group.
    pub(crate) fn shrink_pages(&mut self, shared: &Shared<T>) {
        self.pages.shrink(shared.page_bytes());
    }

    pub(crate) fn prefix(&self) -> KeyPrefix {
        self.raw.store().prefix()
    }

    pub(crate) fn tick(&mut self, shared: &mut Shared<T>) {
        self.ticks += 1;
        if !shared.is_alone && !self.is_backed_up() && self.ticks.is_multiple_of(self.election_stretch()) {
            if !self.may_stand() {
                let latest = self.raw.raft.randomized_election_timeout().saturating_sub(2);
                self.raw.raft.election_elapsed = self.raw.raft.election_elapsed.min(latest);
            }
            self.with_raft(shared, RawNode::tick);
        }
        if let Some(clock) = &mut self.lead.clock {
            clock.compare(self.id, shared.world, &shared.pulses);
        }
        self.look_at_lag(shared.world.monotonic_ms);
        self.announce_hash(shared);
        self.report_filled(shared);
    }

    /// Raft gets one in so many ticks. An election takes a sync of the candidate, and then one of a voter: with slow disks, each would
    /// time out before its votes come. So from the third term without an entry on, each takes longer. Two may be a split vote.
    fn election_stretch(&self) -> u64 {
        let raft = &self.raw.raft;
        match self.leader() {
            Some(_) => 1,
            None => raft.term.saturating_sub(raft.raft_log.last_term() + 1).clamp(1, ELECTION_STRETCH_MAX),
        }
    }

    /// Whether this replica can stand for election. Raft would panic while a snapshot is on its way to the disk, or entries of a
    /// sole voter, which wins at once.
    fn may_stand(&self) -> bool {
        let log = &self.raw.raft.raft_log;
        let would_win_early = !self.leads() && log.persisted < log.last_index() && self.has_only_vote();
        let is_far_behind = log.committed > log.applied + UNAPPLIED_MAX;
        log.applied >= self.raw.store().progress.truncated.0 && !would_win_early && !is_far_behind
    }

    /// The connection of a peer broke. If it leads, somebody else soon stands for election; should it live, the others will
    /// not vote against it.
    pub(crate) fn lost(&mut self, peer: NodeId, shared: &mut Shared<T>) {
        if self.raw.raft.state == StateRole::Leader {
            self.raw.report_unreachable(peer);
        } else if self.leader() == Some(peer) {
            let ticks = 1 + (shared.random() % LOST_LEADER_TICKS) as usize;
            self.raw.raft.set_randomized_election_timeout(ELECTION_TICKS + ticks);
            self.raw.raft.election_elapsed = ELECTION_TICKS;
        }
    }

    /// Takes what a peer says.
    pub(crate) fn step(&mut self, from: NodeId, body: PeerBody, shared: &mut Shared<T>) -> Result<(), Fatal> {
        match body {
            PeerBody::Raft(message) => self.step_raft(*message, shared),
            PeerBody::SnapshotPage(page) => self.take_page(from, *page, shared),
            PeerBody::SnapshotAck(ack) => {
                let now_ms = shared.world.monotonic_ms;
                if self.sending.get_mut(&from).is_some_and(|sending| sending.acknowledge(ack, now_ms)) {
                    shared.snapshot_activity.note(from, now_ms);
                }
                Ok(())
            }
            PeerBody::Hash { index, hash } => self.hear_hash(from, index, hash, shared),
            PeerBody::Transfer(transfer) => self.take_transfer(from, *transfer, shared),
            PeerBody::Pulse(_) | PeerBody::Report(_) | PeerBody::Relay(_) => Ok(()),
            PeerBody::Call(call) => {
                self.take_call(from, *call, shared);
                Ok(())
            }
            PeerBody::Rejected { term, number, rejection } => {
                if let Some(call) = shared.calls.settle_rejected(number, term) {
                    shared.answer(call.caller, rejection.into());
                }
                Ok(())
            }
        }
    }

    fn step_raft(&mut self, mut message: Message, shared: &mut Shared<T>) -> Result<(), Fatal> {
        if message.get_msg_type() == MessageType::MsgHeartbeat && message.term >= self.raw.raft.term {
            // A leader names as committed only what this replica acknowledged. Raft panics if that is missing, and compares no terms.
            let log = &self.raw.raft.raft_log;
            let last = log.last_index();
            let is_missing = message.commit > last;
            if is_missing && !shared.config.accepts_loss {
                return Err(Fatal::LostTail { group: self.id.0, committed: message.commit, last });
            }
            // An older copy may end with entries that this leader has overwritten since.
            let may_differ = message.commit > log.committed && log.last_term() < message.term;
            if shared.config.accepts_loss && (is_missing || may_differ) {
                // The leader remembers what this replica acknowledged until its term ends. A higher term in the next answer ends it.
                self.with_raft(shared, |raw| raw.raft.become_follower(message.term + 1, raft::INVALID_ID));
                return Ok(());
            }
        }
        if self.is_backed_up() {
            return Ok(());
        }
        if message.get_msg_type() == MessageType::MsgTimeoutNow && !self.may_stand() {
            // Whoever wanted to hand over the lead keeps it.
            return Ok(());
        }
        let acknowledged = self.raw.raft.prs().get(message.from).map_or(0, |follower| follower.matched);
        if message.get_msg_type() == MessageType::MsgAppendResponse
            && message.reject
            && message.term == self.raw.raft.term
            && message.reject_hint < acknowledged
        {
            // It is late. Raft would go back to entries that the log does not keep any more, and send a snapshot.
            return Ok(());
        }
        if message.get_msg_type() == MessageType::MsgReadIndex {
            if self.leads_without_vote() {
                return Ok(());
            }
            message
                .entries
                .iter_mut()
                .for_each(|context| context.data = unique(&context.data, shared).into());
        }
        let brings_entries = message.get_msg_type() == MessageType::MsgAppend && !message.entries.is_empty();
        if brings_entries && shared.is_batch_full() {
            // The disk is slower than the leader, which sends them again.
            return Ok(());
        }
        if brings_entries && !self.keep_what_fits(&mut message, shared) {
            return Ok(());
        }
        let is_behind = message.entries.first().is_some_and(|first| first.index <= message.commit);
        if is_behind || message.get_msg_type() == MessageType::MsgSnapshot {
            self.whole_from = self.whole_from.max(message.commit);
        }
        match self.step_paced(message, shared) {
            // Votes and replies that came too late, or from a stranger; and what no peer may say.
            Ok(())
            | Err(raft::Error::StepPeerNotFound | raft::Error::StepLocalMsg | raft::Error::ProposalDropped) => {
                Ok(())
            }
            Err(error) => Err(raft_failure(self.id, &error)),
        }
    }

    /// Whether nobody waits for an entry, or for bodies.
    pub(crate) fn is_settled(&self) -> bool {
        self.proposals.is_empty() && self.pending.is_empty() && !self.has_borrowers()
    }

    /// Whether everything is on disk, and a checkpoint would write nothing.
    pub(crate) fn is_written(&self) -> bool {
        self.building.is_none() && self.persisting.is_empty() && self.machine.dirty_rows() == 0
    }

    pub(crate) fn leads(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
    }
}

/// The state machine of a group as its last checkpoint has it.
fn read_machine<T>(prefix: KeyPrefix, shared: &Shared<T>) -> Result<Machine, StoreError> {
    let id = prefix.group;
    let mut machine = Machine::new(id);
    let mut from = prefix.first();
    loop {
        let rows = shared.store.scan(Tree::State, &from, &prefix.chunks(), RESTORED_AT_ONCE)?;
        let Some((last, _)) = rows.last() else { break };
        from = keys::after(last);
        for (key, row) in &rows {
            let damaged = |what: String, error: &DecodeError| StoreError::Damaged {
                place: format!("state of group {}, {what}", id.0),
                detail: error.to_string(),
            };
            let key = RowKey::decode(KeyPrefix::strip(key))
                .map_err(|error| damaged("a row without a proper key".to_owned(), &error))?;
            if key == RowKey::Machine {
                // The others may be ones that cannot be read.
                let ruling = EngineVersion::of_row(row).map_err(|error| damaged(row_name(&key), &error))?;
                check_engine(id, &ruling, &shared.config.engines)?;
            }
            machine.restore(&key, row).map_err(|error| damaged(row_name(&key), &error))?;
        }
    }
    machine.finish_restore();
    Ok(machine)
}

/// What names a round of reads to the Raft protocol: no two nodes may use the same.
fn context_of(round: u64, node: NodeId) -> Vec<u8> {
    [node.to_be_bytes(), round.to_be_bytes()].concat()
}

/// A context that Raft has never seen. Were one used again, a late confirmation of its first use would count for the second, and
/// for all reads that came in between: a leader that was replaced meanwhile would answer them.
fn unique<T>(context: &[u8], shared: &mut Shared<T>) -> Vec<u8> {
    [context, &shared.random().to_be_bytes()].concat()
}

fn round_of(context: &[u8], node: NodeId) -> Option<u64> {
    let (of, round) = context.split_first_chunk::<8>()?;
    (*of == node.to_be_bytes()).then_some(u64::from_be_bytes(*round.first_chunk()?))
}

/// What is wrong with what another node sent says nothing about the data of this one.
fn unreadable(group: GroupId, error: StoreError) -> Fatal {
    match error {
        StoreError::Damaged { .. } => Fatal::Unreadable { group: group.0, detail: error.to_string() },
        error => error.into(),
    }
}

fn raft_failure(group: GroupId, error: &raft::Error) -> Fatal {
    Fatal::Raft { group: group.0, detail: error.to_string() }
}
