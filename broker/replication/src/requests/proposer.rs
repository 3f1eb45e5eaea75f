//! The leader's side of a request: it is admitted, waits for an entry, is proposed with many others, and ends when that entry is
//! applied or overwritten.

mod admission;
mod maintenance;
mod outcomes;

use std::collections::{BTreeSet, VecDeque};
use std::mem;

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, Growth};
use cmq_engine::faults::{self, Fault};
use cmq_storage::options::SYNCS_MAX;

use super::flow::Window;
use super::forwarder::{CallId, SeenCalls, Work};
use super::pending::{Allowance, Operation, Pending, ReplyTo};
use crate::consensus::RaftNode;
use crate::driver::OVERLAP_WITHIN_MS;
use crate::leadership::clock::TermClock;
use crate::leadership::pulse::Pulses;
use crate::log::entry::{self, Commands};
use crate::log::id::LogId;
use crate::membership::topology::Topology;
use crate::{GroupId, NodeId, Token, World};
use admission::EarlyCall;
use maintenance::Maintenance;
pub(crate) use outcomes::Decided;

/// Uncommitted bytes at which nothing more is proposed.
///
/// Beyond it: requests wait.
const UNCOMMITTED_BYTES_MAX: usize = 32 << 20;
/// Milliseconds for which requests gather behind an uncommitted entry. Without this limit, slow disks and links would make each
/// request wait for two commits.
///
/// Beyond it: the requests get their own entry.
const GATHER_MS: u64 = 20;
/// Bytes of requests that are worth an entry at any time.
///
/// Beyond it: the requests get their own entry.
const GATHER_BYTES: usize = 256 << 10;

/// The contents of the next entry.
#[derive(Debug)]
pub(crate) struct Draft<T> {
    commands: Commands,
    /// One for each command.
    callers: Vec<ReplyTo<T>>,
    bodies: Vec<Bytes>,
    stamp_ms: u64,
}

impl<T> Draft<T> {
    /// The data of the entry. It names the forwarded requests, so that their nodes find the outcome in their own logs.
    pub(crate) fn encode(&self, engine: u32) -> Vec<u8> {
        let forwarded = (0..).zip(&self.callers).filter_map(|(position, caller)| match caller {
            ReplyTo::Elsewhere(call) if !faults::is_active(Fault::CallUnnamed) => Some((position, *call)),
            _ => None,
        });
        let forwarded: Vec<(u32, CallId)> = forwarded.collect();
        entry::encode(self.stamp_ms, engine, &self.commands, &forwarded, &self.bodies)
    }

    pub(crate) fn requests(&self) -> usize {
        self.callers.len()
    }
}

/// An entry that this node proposed, and has not applied.
#[derive(Debug)]
pub(crate) struct Proposal<T> {
    pub(crate) stamp_ms: u64,
    pub(crate) commands: Commands,
    /// One for each command; [`ReplyTo::Gone`] for those that have timed out.
    pub(crate) callers: Vec<ReplyTo<T>>,
    id: LogId,
    proposed_us: u64,
    /// The uncommitted bytes at that time, including its own.
    uncommitted_bytes: usize,
    /// The encoded entry, in case another leader overwrites it. Empty if there is no other node.
    data: Bytes,
}

/// State that is reset whenever leadership is won or lost.
#[derive(Debug, Default)]
struct Tenure {
    /// None: this node does not lead.
    term: Option<u64>,
    /// Starts when the first timestamp is needed.
    clock: Option<TermClock>,
    last_stamp_ms: u64,
    /// Since when requests have waited without any of them getting an entry.
    stalled_ms: Option<u64>,
    maintenance: Maintenance,
    window: Window,
    /// The newest entry that adds shards.
    growth_index: u64,
    seen: SeenCalls,
    early: Vec<EarlyCall>,
}

/// The requests that one group has taken as leader.
#[derive(Debug)]
pub(crate) struct Proposer<T> {
    pending: Pending<T>,
    proposals: VecDeque<Proposal<T>>,
    tenure: Tenure,
    /// The node that took requests at the last [`Self::observe_leader`].
    known_leader: Option<NodeId>,
    last_expire_ms: u64,
}

impl<T: Token> Proposer<T> {
    pub(crate) fn new() -> Self {
        Self {
            pending: Pending::default(),
            proposals: VecDeque::new(),
            tenure: Tenure::default(),
            known_leader: None,
            last_expire_ms: 0,
        }
    }

    pub(crate) fn pending(&self) -> &Pending<T> {
        &self.pending
    }

    /// Whether no request waits for an entry or for its commit.
    pub(crate) fn is_idle(&self) -> bool {
        self.proposals.is_empty() && self.pending.is_empty() && !self.pending.has_held()
    }

    /// See [`Pending::hold_removals`].
    pub(crate) fn hold_removals(&mut self, barrier: Option<QueueId>) {
        self.pending.hold_removals(barrier);
    }

    /// Returns whether a new leader takes requests since the last call.
    pub(crate) fn observe_leader(&mut self, raft: &RaftNode) -> bool {
        let leader = if raft.is_serving() { Some(raft.node()) } else { raft.leader_elsewhere() };
        let is_new = mem::replace(&mut self.known_leader, leader) != leader && leader.is_some();
        if is_new && !raft.is_sole_member() {
            tracing::info!(group = raft.group().0, leader, term = raft.term(), "has a new leader");
        }
        is_new
    }

    /// If this node has won or lost leadership, returns the requests without an entry, to be routed again. The log decides the others.
    pub(crate) fn observe_term(&mut self, raft: &RaftNode) -> Option<Vec<(ReplyTo<T>, Work)>> {
        let term = raft.leads().then(|| raft.term());
        (term != self.tenure.term).then(|| {
            self.tenure = Tenure { term, ..Tenure::default() };
            self.pending.drain()
        })
    }

    /// The earliest timestamp that the next entry may have, given the newest applied ones of this group and of the whole node.
    pub(crate) fn stamp_floor_ms(&self, group_ms: u64, node_ms: u64) -> u64 {
        match group_ms.max(self.tenure.last_stamp_ms) {
            // Older groups may be ahead of the clock, and timestamps are compared across shards.
            0 => node_ms,
            own_ms => own_ms,
        }
    }

    /// The timestamp for now, by the clock of this term.
    pub(crate) fn stamp_ms(&mut self, floor_ms: u64, world: World, pulses: &Pulses) -> u64 {
        let clock = self.tenure.clock.get_or_insert_with(|| TermClock::new(world, pulses, floor_ms));
        clock.stamp_ms(world.monotonic_ms, floor_ms)
    }

    pub(crate) fn term_clock_ms(&self, world: World) -> u64 {
        self.tenure.clock.as_ref().map_or(world.wall_ms, |clock| clock.read_ms(world.monotonic_ms))
    }

    pub(crate) fn check_clock(&mut self, group: GroupId, world: World, pulses: &Pulses) {
        if let Some(clock) = &mut self.tenure.clock {
            clock.compare(group, world, pulses);
        }
    }

    /// The bytes of sends that flow control lets into the log now.
    pub(crate) fn send_capacity(&self, raft: &RaftNode, topology: &Topology) -> usize {
        if topology.is_alone() { usize::MAX } else { self.tenure.window.room(raft.uncommitted_bytes()) }
    }

    /// Until when requests wait for the previous entry to commit, if they do. Every entry costs each replica a sync and some messages,
    /// so a leader would waste them on many small ones. With `spacing_us`, an entry may follow uncommitted ones after that time.
    pub(crate) fn gathers_until_us(
        &self,
        raft: &RaftNode,
        topology: &Topology,
        spacing_us: Option<u64>,
        now_us: u64,
    ) -> Option<u64> {
        let has_room = self.proposals.len() < SYNCS_MAX && self.commits_promptly(now_us / 1_000);
        let wait_us = spacing_us.filter(|_| has_room).unwrap_or(1_000 * GATHER_MS);
        let until_us = self.proposals.back()?.proposed_us + wait_us;
        let is_worth_an_entry =
            self.pending.bytes() >= GATHER_BYTES && self.send_capacity(raft, topology) > 0;
        (now_us < until_us && !self.pending.is_empty() && !is_worth_an_entry).then_some(until_us)
    }

    /// Whether an entry would now follow an uncommitted one that requests could also gather behind.
    pub(crate) fn is_pipelining(&self, now_ms: u64) -> bool {
        self.pending.bytes() < GATHER_BYTES
            && self.proposals.back().is_some_and(|last| now_ms < last.proposed_ms() + GATHER_MS)
    }

    /// Whether all that waits fits the next entry, and nothing suggests that its commit will be late.
    pub(crate) fn proposes_promptly(&self, raft: &RaftNode, topology: &Topology, now_ms: u64) -> bool {
        self.can_draft(&Allowance::default(), raft)
            && self.commits_promptly(now_ms)
            && self.pending.bytes() < self.send_capacity(raft, topology).min(GATHER_BYTES)
    }

    fn commits_promptly(&self, now_ms: u64) -> bool {
        self.proposals.front().is_none_or(|oldest| now_ms < oldest.proposed_ms() + OVERLAP_WITHIN_MS)
    }

    /// Whether there is work for another entry in this turn, and Raft would take it.
    pub(crate) fn can_draft(&self, allowance: &Allowance, raft: &RaftNode) -> bool {
        // An entry that adds shards names the catalogue's members, so these must not be about to change.
        let awaits_members = raft.group() == GroupId::CATALOGUE && raft.has_pending_change();
        self.pending.has_more(allowance)
            && raft.transferee().is_none()
            && raft.uncommitted_bytes() <= UNCOMMITTED_BYTES_MAX
            && !awaits_members
    }

    /// Takes the requests for the next entry. `screen` may drop operations of a shard at this last moment. None: none is left.
    pub(crate) fn draft(
        &mut self,
        allowance: &mut Allowance,
        raft: &RaftNode,
        stamp_ms: u64,
        now_ms: u64,
        screen: impl FnMut(Operation<T>) -> Option<Operation<T>>,
    ) -> Option<Draft<T>> {
        self.tenure.stalled_ms = None;
        let (mut callers, mut bodies) = (Vec::new(), Vec::new());
        let commands = if raft.group() == GroupId::CATALOGUE {
            let mut commands = Vec::new();
            for (caller, mut command) in self.pending.take_catalogue() {
                if let CatalogueCommand::Grow(growth) = &mut command {
                    self.name_first_members(growth, raft);
                }
                callers.push(caller);
                commands.push(command);
            }
            Commands::Catalogue(commands)
        } else {
            let mut commands = Vec::new();
            for operation in self.pending.take(allowance, now_ms).into_iter().filter_map(screen) {
                callers.push(operation.caller);
                commands.push(operation.command);
                bodies.extend(operation.bodies);
            }
            Commands::Shard(commands)
        };
        (!callers.is_empty()).then_some(Draft { commands, callers, bodies, stamp_ms })
    }

    /// New shards begin with the members that the catalogue has at their entry, so all replicas begin alike. A quorum of those voters
    /// is present when it commits, and no node gets a vote after it has given up all votes and may be gone.
    fn name_first_members(&mut self, growth: &mut Growth, raft: &RaftNode) {
        let (voters, nodes) = (raft.members().voters, BTreeSet::from_iter(raft.nodes()));
        (growth.voters, growth.learners) = nodes.into_iter().partition(|node| voters.contains(node));
        self.tenure.growth_index = raft.last_index() + 1;
    }

    /// Whether an entry of this leader that adds shards has yet to be applied.
    pub(crate) fn is_adding_shards(&self, raft: &RaftNode) -> bool {
        raft.applied().index < self.tenure.growth_index
    }

    /// Tracks a draft that Raft has just appended.
    pub(crate) fn appended(&mut self, draft: Draft<T>, raft: &RaftNode, topology: &Topology, now_us: u64) {
        let Draft { commands, callers, stamp_ms, .. } = draft;
        self.tenure.last_stamp_ms = stamp_ms;
        self.proposals.push_back(Proposal {
            stamp_ms,
            commands,
            callers,
            id: raft.last(),
            proposed_us: now_us,
            uncommitted_bytes: raft.uncommitted_bytes(),
            data: if topology.is_alone() { Bytes::new() } else { raft.proposed_data() },
        });
    }

    /// Returns the callers of a draft that Raft dropped.
    pub(crate) fn dropped(&mut self, draft: Draft<T>) -> Vec<ReplyTo<T>> {
        self.tenure.maintenance = Maintenance::default();
        draft.callers
    }
}
