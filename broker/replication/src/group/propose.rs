//! From a request to a log entry.

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::Catalogue;
use cmq_engine::command::{Command, NewMessage};
use cmq_engine::limits::LOG_INDEX_MAX;
use cmq_storage::committer::SyncSpeed;

use super::Group;
use crate::consensus::RaftNode;
use crate::driver::OVERLAP_INTERVAL_US;
use crate::leadership::capacity;
use crate::requests::forwarder::{Call, CallId, PeerCall, Rejection, Work};
use crate::requests::pending::{Allowance, Operation, ReplyTo};
use crate::requests::waiters::Waiter;
use crate::shared::Shared;
use crate::state::machine::Machine;
use crate::{Fatal, NodeId, PeerBody, Reply, Token};

impl<T: Token> Group<T> {
    /// Takes the request of a local client, as leader.
    pub(crate) fn take(&mut self, Call { caller, work, .. }: Call<T>, shared: &mut Shared<T>) {
        match self.proposer.rejection(&work, || self.has_space_for(&work, shared)) {
            Some(Rejection::DiskFull) => shared.fail(caller, Reply::DiskFull),
            Some(Rejection::Busy) => shared.fail(caller, Reply::PENDING_FULL),
            None => self.proposer.admit(caller, work, shared.now_ms(), &shared.receives),
        }
    }

    /// Takes a local receive that has claimed its messages, as leader.
    pub(crate) fn take_receive(&mut self, waiter: Waiter<T>, command: Command, shared: &Shared<T>) {
        self.proposer.admit_receive(waiter, command, &shared.receives);
    }

    /// Takes a request that another node has forwarded.
    pub(super) fn take_call(&mut self, from: NodeId, call: PeerCall, shared: &mut Shared<T>) {
        let now_ms = shared.now_ms();
        if let Some(call) = self.proposer.screen_call(from, call, &self.raft, &shared.topology, now_ms) {
            self.admit_call(from, call, now_ms, shared);
        }
    }

    fn admit_call(&mut self, from: NodeId, call: PeerCall, came_ms: u64, shared: &mut Shared<T>) {
        let PeerCall { term, number, work, .. } = call;
        let caller = ReplyTo::Elsewhere(CallId { node: from, number });
        match self.proposer.rejection(&work, || self.has_space_for(&work, shared)) {
            Some(rejection) => shared.send(from, self.id, PeerBody::Rejected { term, number, rejection }),
            None => self.proposer.admit(caller, work, came_ms, &shared.receives),
        }
    }

    /// Whether the leader and a quorum have disk space, as far as this node can tell.
    pub(crate) fn accepts_sends(&self, shared: &Shared<T>) -> bool {
        capacity::accepts_sends(
            &self.raft,
            self.membership.caught_up_index(),
            shared.health.pulses(),
            shared.world,
        )
    }

    fn has_space_for(&self, work: &Work, shared: &Shared<T>) -> bool {
        let Work::Shard(command, _) = work else { return true };
        self.accepts_sends(shared)
            || command.messages().first().and_then(NewMessage::transfer).is_some_and(|transfer| {
                let caught_up_index = self.membership.caught_up_index();
                capacity::accepts_transfer(
                    transfer,
                    &self.raft,
                    caught_up_index,
                    &shared.health,
                    shared.world,
                )
            })
    }

    /// Whether one more receive of a queue may wait for an entry.
    pub(crate) fn accepts_receive(&self, queue: QueueId) -> bool {
        self.proposer.pending().has_room(queue, 0)
    }

    /// Whether a receive would get its messages only after its client has given up. Every retry would count as a delivery, until the
    /// messages are dead letters that nobody has seen. So receives wait outside the log, as they do without a leader. Those that got an
    /// entry before the stall showed still count once.
    pub(crate) fn holds_back_receives(&self, shared: &Shared<T>) -> bool {
        if self.is_serving() {
            self.proposer.is_commit_stalled(&self.raft, &shared.topology, shared.now_ms())
        } else {
            !self.is_in_touch()
        }
    }

    /// The leader's timestamp for now.
    pub(crate) fn stamp_ms(&mut self, shared: &Shared<T>) -> u64 {
        let floor_ms = self.proposer.stamp_floor_ms(self.machine.stamp_ms(), shared.newest_stamp_ms);
        if shared.config.is_clock_manual {
            return floor_ms.max(shared.world.wall_ms);
        }
        self.proposer.stamp_ms(floor_ms, shared.world, shared.health.pulses())
    }

    /// What the leader's clock shows. None: this node does not lead.
    pub(crate) fn term_clock_ms(&self, shared: &Shared<T>) -> Option<u64> {
        self.is_serving().then(|| self.proposer.term_clock_ms(shared.world))
    }

    /// Makes entries of the waiting requests and of the leader's own commands. A shard is told what it lacks of the `catalogue`.
    pub(crate) fn propose(
        &mut self,
        catalogue: Option<&Catalogue>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        if !self.is_serving() {
            return Ok(());
        }
        let now_ms = shared.now_ms();
        // Before the shard is told of the barrier, so that a backup which sees it there need expect no further removals.
        self.follow_barrier(shared);
        for early in self.proposer.take_early_calls(shared.topology.catalogue_revision(), now_ms) {
            self.admit_call(early.from, early.call, early.came_ms, shared);
        }
        let stamp_ms = self.stamp_ms(shared);
        self.queue_maintenance(catalogue, stamp_ms, shared);
        if self.gathers_until_us(shared).is_some() {
            return Ok(());
        }
        let is_pipelining = self.proposer.is_pipelining(now_ms);
        let mut allowance = Allowance::with_sends(self.proposer.send_capacity(&self.raft, &shared.topology));
        while self.proposer.can_draft(&allowance, &self.raft) {
            if self.raft.last_index() >= LOG_INDEX_MAX {
                return Err(Fatal::raft(self.id, "the log has no index left"));
            }
            let screen = |operation| screen_receive(operation, &self.raft, shared);
            let Some(draft) = self.proposer.draft(&mut allowance, &self.raft, stamp_ms, now_ms, screen)
            else {
                continue;
            };
            let data = draft.encode(self.machine.engine().number);
            shared.counters.proposed(draft.requests(), data.len(), is_pipelining);
            if !self.raft.propose(data, &mut shared.random)? {
                self.proposer
                    .dropped(draft)
                    .into_iter()
                    .for_each(|caller| shared.fail(caller, Reply::NoLeader));
                break;
            }
            self.proposer.appended(draft, &self.raft, &shared.topology, shared.now_us());
        }
        Ok(())
    }

    /// Holds removals back for a backup, or lets them go on. A node that is alone needs no barrier, and has no tick that would end one.
    fn follow_barrier(&mut self, shared: &Shared<T>) {
        let may_hold = !shared.is_stopping && !shared.topology.is_alone();
        self.proposer.hold_removals(shared.removals.held_by(shared.now_ms()).filter(|_| may_hold));
    }

    /// Until when requests wait behind the uncommitted entries, if they do. Where commits are slow, entries are pipelined.
    pub(super) fn gathers_until_us(&self, shared: &Shared<T>) -> Option<u64> {
        let spacing_us = match shared.batch.speed() {
            // The pace of overlapping batches spaces their entries.
            SyncSpeed::Slow => Some(0),
            SyncSpeed::Fast if self.latency.is_slow() => Some(OVERLAP_INTERVAL_US),
            _ => None,
        };
        self.proposer.gathers_until_us(&self.raft, &shared.topology, spacing_us, shared.now_us())
    }

    fn queue_maintenance(&mut self, catalogue: Option<&Catalogue>, stamp_ms: u64, shared: &Shared<T>) {
        let (config, now_ms) = (&shared.config, shared.now_ms());
        match &self.machine {
            Machine::Catalogue(own) => {
                self.proposer.maintain_catalogue(own, config, &shared.topology, &shared.upgrade, now_ms)
            }
            Machine::Shard(shard) => {
                if let Some(catalogue) = catalogue {
                    self.proposer.propose_catalogue(shard, catalogue);
                }
                // There would always be more to expire, and shutdown would never end.
                if !shared.is_stopping {
                    self.proposer.expire(shard, stamp_ms, config, now_ms);
                }
            }
        }
    }

    /// Fails the requests that have waited too long for their commit or for an entry.
    pub(crate) fn time_out_requests(&mut self, shared: &mut Shared<T>) {
        // A leader whose disk hangs proposes nothing, and what it holds must time out too.
        self.follow_barrier(shared);
        // Entries up to this one are applied later in this turn, which tells their outcome.
        let decided = if shared.is_batch_full() { 0 } else { self.raft.applicable() };
        for caller in self.proposer.time_out_proposals(decided, shared.now_ms()) {
            shared.fail(caller, Reply::Unknown);
        }
        for (caller, reply) in self.proposer.time_out_pending(&self.raft, &shared.topology, shared.now_ms()) {
            match caller {
                ReplyTo::Elsewhere(call) => reject_late(call, &self.raft, shared),
                caller => shared.fail(caller, reply),
            }
        }
    }
}

/// Keeps a receive out of the log if its messages would reach nobody: it is late, its client has left, or there is no memory for them.
fn screen_receive<T: Token>(
    mut operation: Operation<T>,
    raft: &RaftNode,
    shared: &mut Shared<T>,
) -> Option<Operation<T>> {
    let Command::Receive { max_bytes, .. } = operation.command else { return Some(operation) };
    match operation.caller {
        ReplyTo::Elsewhere(call) if operation.is_late(shared.now_ms()) => {
            reject_late(call, raft, shared);
            return None;
        }
        ReplyTo::Receive(mut waiter) => {
            if waiter.token.is_gone() || !waiter.token.set_aside(max_bytes as usize) {
                shared.turn_away(waiter, max_bytes as usize);
                return None;
            }
            operation.caller = ReplyTo::Receive(waiter);
        }
        _ => {}
    }
    Some(operation)
}

/// Tells another node that its request waited too long, and will not take effect.
fn reject_late<T: Token>(CallId { node, number }: CallId, raft: &RaftNode, shared: &mut Shared<T>) {
    shared.send(
        node,
        raft.group(),
        PeerBody::Rejected { term: raft.term(), number, rejection: Rejection::Busy },
    );
}
