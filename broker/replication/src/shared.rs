//! What all groups of a node share while they turn.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{Catalogue, CatalogueEvent};
use cmq_engine::faults::{self, Fault};
use cmq_storage::{Store, StoreError, Tree, Write};

use crate::bodies::BodyCache;
use crate::driver::{BATCH_BYTES, CATCH_UP_BYTES_MAX, Config, next_random};
use crate::figures::Counters;
use crate::leadership::fitness::Fitness;
use crate::leadership::pulse::{DiskState, PRESENT_MS, Pulses};
use crate::membership::placement::Placement;
use crate::membership::upgrade::Upgrade;
use crate::requests::forwarder::{CALL_WITHIN_MS, Call, Calls, Work};
use crate::requests::pending::Caller;
use crate::requests::reads::Reads;
use crate::requests::sizes::Sizes;
use crate::requests::waiters::{Waiter, Waiters};
use crate::snapshot::Activity;
use crate::{GroupId, NodeId, Output, PeerBody, PeerMessage, Reply, Token, World};

/// What is said when the shards of this node are new enough.
#[derive(Debug)]
pub(crate) enum Read<T> {
    /// That there is nothing to receive.
    Empty(Waiter<T>),
    /// Whether a receive repeats another one, which any node may have answered.
    Attempt(Waiter<T>),
    /// How many messages a queue has.
    Count(T, QueueId),
}

/// What is done when the catalogue of this node is new enough.
#[derive(Debug)]
pub(crate) struct Refresh<T> {
    pub(crate) token: T,
    /// What a shard has to do that this node did not have when the call came.
    pub(crate) work: Option<(GroupId, Work)>,
    /// The answer where there is no work, or no such shard.
    pub(crate) otherwise: Reply,
}

/// The receives of a queue that are on their way through the log of a shard.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Claims {
    pub(crate) receives: u64,
    /// How many they are likely to take.
    pub(crate) messages: u64,
}

/// A change that the catalogue did, and that is answered when the shards have it too: a delete, purge, rewind or redrive.
#[derive(Debug)]
pub(crate) struct WaitingChange<T> {
    pub(crate) revision: u64,
    pub(crate) token: T,
    pub(crate) queue: Option<QueueId>,
    pub(crate) until_ms: u64,
}

/// What all groups share.
pub(crate) struct Shared<T> {
    pub(crate) store: Arc<dyn Store + Send + Sync>,
    pub(crate) config: Config,
    pub(crate) world: World,
    pub(crate) bodies: BodyCache,
    pub(crate) sizes: Sizes,
    pub(crate) out: Output<T>,
    pub(crate) pulses: Pulses,
    pub(crate) fitness: Fitness,
    /// When this node last had no room for entries or a snapshot that the others go on from, monotonic milliseconds.
    pub(crate) stuck_ms: Option<u64>,
    pub(crate) snapshot_activity: Activity,
    /// Damage that this node could go on with, and when it was met, until the driver has decided.
    pub(crate) damage: Option<(StoreError, u64)>,
    /// Bytes of entries that were read from the disk in this turn. Raft owns the logs that count them.
    pub(crate) read_bytes: Arc<AtomicUsize>,
    /// The batch that is being built.
    pub(crate) writes: Vec<Write>,
    /// Bytes of the log's entries in it.
    pub(crate) entry_bytes: usize,
    pub(crate) must_sync: bool,
    pub(crate) next_batch: u64,
    pub(crate) persisted_batch: u64,
    /// Queues in which something may have become ready.
    pub(crate) woken: BTreeSet<QueueId>,
    pub(super) waiters: Waiters<T>,
    pub(super) claims: BTreeMap<(QueueId, GroupId), Claims>,
    /// The attempt ids of these receives, each with its shard.
    pub(super) attempts: BTreeMap<(QueueId, u128), GroupId>,
    /// Receives that were stopped by a bound and go on at once.
    pub(super) retries: Vec<Waiter<T>>,
    /// What clients of this node wait for from other nodes.
    pub(super) calls: Calls<T>,
    /// Requests that were surely not done, and go to whoever can do them now.
    pub(super) returned: Vec<Call<T>>,
    /// What may be said when the shards of this node are as new as the call.
    pub(super) reads: Reads<Read<T>>,
    /// Who waits for the catalogue of this node to be as new as the call.
    pub(super) refreshes: Reads<Refresh<T>>,
    pub(crate) catalogue_revision: u64,
    /// A revision of the catalogue that has the members of today.
    pub(crate) members_revision: u64,
    /// The newest stamp of all groups.
    pub(crate) newest_stamp_ms: u64,
    /// Shards that this node has.
    pub(crate) shards: u16,
    /// Changes of the catalogue whose answers wait for the shards, oldest first.
    pub(super) waiting_changes: VecDeque<WaitingChange<T>>,
    /// Queues of receives that were answered empty in this turn.
    pub(super) emptied: Vec<QueueId>,
    pub(crate) upgrade: Upgrade,
    pub(crate) counters: Counters,
    pub(crate) leadership_changed: bool,
    /// Whether this node is the whole Broker.
    pub(crate) is_alone: bool,
    /// Whether the members of a group, or those that are wanted, changed.
    pub(crate) members_changed: bool,
    pub(crate) placement: Placement,
    /// The voters of the catalogue at the last tick.
    pub(crate) catalogue_voters: Vec<NodeId>,
    /// When this node heard last which members are wanted, or saw one vote that is not.
    pub(crate) ordered_ms: u64,
    /// Whether this node is the whole Broker, and leads all groups: nobody can know more.
    pub(crate) knows_all: bool,
    /// Rounds of reads are numbered from here on.
    pub(crate) first_round: u64,
    pub(crate) is_stopping: bool,
    pub(super) random_state: u64,
}

impl<T> Shared<T> {
    pub(crate) fn random(&mut self) -> u64 {
        next_random(&mut self.random_state)
    }

    pub(crate) fn send(&mut self, to: NodeId, group: GroupId, body: PeerBody) {
        self.out.messages.push((to, PeerMessage { group, body }));
    }

    /// Whether clients have to go to other nodes: this one would not learn from its log what became of their calls.
    pub(crate) fn is_left_behind(&self) -> bool {
        let mut level = self.pulses.present(self.world.monotonic_ms, |pulse| pulse.disk != DiskState::Stuck);
        self.disk() == DiskState::Stuck && level.next().is_some()
    }

    /// Whether a member has not been heard for some time.
    pub(crate) fn is_away(&self, node: NodeId) -> bool {
        node != self.config.node && !self.pulses.is_present(node, self.world.monotonic_ms)
    }

    /// How the disk of this node is.
    pub(crate) fn disk(&self) -> DiskState {
        match self.stuck_ms {
            _ if self.world.has_room => DiskState::HasRoom,
            // Its leader offers it again every second.
            Some(refused_ms) if self.world.monotonic_ms < refused_ms + PRESENT_MS => DiskState::Stuck,
            _ => DiskState::Full,
        }
    }

    /// Memory for the chunk pages of one shard, bytes.
    pub(crate) fn page_bytes(&self) -> usize {
        self.config.page_bytes / usize::from(self.shards)
    }

    /// Whether the start goes on with this catalogue. Another one has to stay as it is.
    pub(crate) fn is_meant_for(&self, catalogue: &Catalogue) -> bool {
        self.config.cluster_id.is_none_or(|id| catalogue.is_founded() && catalogue.cluster_id() == id)
    }

    /// The shards that a catalogue is to grow to without an order: those that it begins with, or lost by a repair.
    pub(crate) fn shards_due(&self, catalogue: &Catalogue) -> Option<u16> {
        let decides =
            self.is_meant_for(catalogue) && (self.config.members.is_empty() || !catalogue.is_founded());
        let shards = if decides { self.shards.max(self.config.shards) } else { self.shards };
        (shards > catalogue.shards()).then_some(shards)
    }

    /// Whether the batch that is being built has all that it may have.
    pub(crate) fn is_batch_full(&self) -> bool {
        self.writes.len() >= self.config.batch_rows || self.entry_bytes >= BATCH_BYTES
    }

    /// Number of the batch with which everything that was written so far is durable.
    pub(crate) fn building_batch(&self) -> u64 {
        self.next_batch - u64::from(self.writes.is_empty())
    }

    /// Whether this turn may read more from the disk for other nodes.
    pub(crate) fn may_read(&self) -> bool {
        self.read_bytes.load(Ordering::Relaxed) < CATCH_UP_BYTES_MAX
    }

    pub(crate) fn note_read(&self, bytes: usize) {
        self.read_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Whether a batch is on its way to the disk.
    pub(crate) fn is_writing(&self) -> bool {
        self.persisted_batch + 1 < self.next_batch
    }

    pub(crate) fn put(&mut self, tree: Tree, key: Bytes, value: Bytes) {
        self.writes.push(Write::Put(tree, key, value));
    }

    /// Monotonic milliseconds until which a request of now may wait for other nodes.
    pub(super) fn patience_ms(&self) -> u64 {
        self.world.monotonic_ms + CALL_WITHIN_MS
    }

    /// Answers a client that a request was not done, or perhaps.
    pub(super) fn answer(&mut self, caller: Caller<T>, reply: Reply) {
        match caller {
            Caller::Own | Caller::Elsewhere(_) => {}
            Caller::Client(token) => self.out.replies.push((token, reply)),
            Caller::Receive(waiter) => {
                self.release_claim(&waiter);
                self.out.replies.push((waiter.token, reply));
            }
        }
    }

    /// Takes back what was surely not done, to try it again.
    pub(super) fn give_back(&mut self, call: Call<T>)
    where
        T: Token,
    {
        match call.caller {
            Caller::Own | Caller::Elsewhere(_) => {}
            Caller::Client(_) => self.returned.push(call),
            Caller::Receive(waiter) => {
                self.release_claim(&waiter);
                self.retry(waiter);
            }
        }
    }

    /// Puts a receive into an entry, if there is memory for what it will be answered and somebody still waits for it.
    pub(crate) fn admit(&mut self, mut waiter: Waiter<T>, body_bytes: usize) -> Option<Caller<T>>
    where
        T: Token,
    {
        if !waiter.token.is_gone() && waiter.token.set_aside(body_bytes) {
            return Some(Caller::Receive(waiter));
        }
        self.turn_away(waiter, body_bytes);
        None
    }

    /// Ends a receive whose client has left, or has no memory for messages of so many bytes.
    pub(crate) fn turn_away(&mut self, waiter: Waiter<T>, body_bytes: usize)
    where
        T: Token,
    {
        self.release_claim(&waiter);
        if !waiter.token.is_gone() {
            self.out.replies.push((waiter.token, Reply::NoMemory(body_bytes)));
        }
    }

    /// What was set aside for a receive may go to others that wait.
    pub(crate) fn release_claim(&mut self, waiter: &Waiter<T>) {
        self.woken.insert(waiter.queue);
        if let Some(attempt) = waiter.attempt {
            self.attempts.remove(&(waiter.queue, attempt));
        }
        if let Some((shard, messages)) = waiter.claim
            && let Some(claimed) = self.claims.get_mut(&(waiter.queue, shard))
            && !faults::is_active(Fault::ClaimKept)
        {
            claimed.receives -= 1;
            claimed.messages -= messages;
            if claimed.receives == 0 {
                self.claims.remove(&(waiter.queue, shard));
            }
        }
    }

    /// A receive was stopped by a bound, and goes on at once. It keeps its memory, for which it may have waited long.
    pub(crate) fn retry(&mut self, mut waiter: Waiter<T>) {
        waiter.claim = None;
        self.retries.push(waiter);
    }

    /// A receive found nothing: it waits on at its old place, or its time is over.
    pub(crate) fn wait_on(&mut self, mut waiter: Waiter<T>)
    where
        T: Token,
    {
        waiter.claim = None;
        waiter.token.release();
        if waiter.deadline_ms <= self.world.monotonic_ms || self.is_stopping {
            self.answer_empty(waiter);
        } else {
            self.park(waiter);
        }
    }

    /// A receive finds nothing. Another shard may have a message, or other nodes may know of one that this node has not heard
    /// of, so all are asked.
    pub(super) fn answer_empty(&mut self, waiter: Waiter<T>) {
        if self.is_stopping || faults::is_active(Fault::EmptyUnconfirmed) {
            self.say_empty(waiter);
        } else {
            let until_ms = self.patience_ms();
            self.reads.wait(Read::Empty(waiter), until_ms);
        }
    }

    /// There is nothing to receive, and that is certain.
    pub(super) fn say_empty(&mut self, waiter: Waiter<T>) {
        self.emptied.push(waiter.queue);
        self.out.replies.push((waiter.token, Reply::Received(Vec::new())));
    }

    /// Lets a receive wait for a message, without memory for its answer: others need it.
    pub(super) fn park(&mut self, mut waiter: Waiter<T>)
    where
        T: Token,
    {
        waiter.token.release();
        self.woken.insert(waiter.queue);
        if faults::is_active(Fault::ForgottenWaiter) && self.waiters.of(waiter.queue) > 0 {
            return;
        }
        if let Err(waiter) = self.waiters.push(waiter) {
            self.out.replies.push((waiter.token, Reply::Busy("too many receives wait")));
        }
    }

    pub(crate) fn note_members(&mut self, catalogue: &Catalogue) {
        self.members_changed = true;
        self.ordered_ms = self.world.monotonic_ms;
        self.members_revision = catalogue.revision();
        self.placement = Placement::of(catalogue);
    }

    pub(crate) fn note_handle_key(&mut self, catalogue: &Catalogue) {
        let key = catalogue.is_founded().then(|| CatalogueEvent::HandleKey(*catalogue.handle_key()));
        self.out.events.extend(key);
    }

    pub(crate) fn reload_catalogue(&mut self, catalogue: &Catalogue) {
        self.catalogue_revision = catalogue.revision();
        self.note_members(catalogue);
        self.woken.extend(self.waiters.queues());
        self.note_handle_key(catalogue);
        self.out.events.push(CatalogueEvent::Members(catalogue.seats().to_vec()));
        self.out.events.push(CatalogueEvent::Shards(catalogue.shards()));
        self.out.events.push(catalogue.reloaded());
    }
}
