//! The driver turns all groups of a node: inputs in, one batch for the disk, messages and answers out.
//!
//! The batch on its way to the disk is the batching window: while it is synced, requests gather, and the next turn makes
//! one entry a group of them. With several replicas the window also lasts until the entry before is committed. A request
//! that comes alone waits for nothing.

pub mod browse;
mod copy;
mod damage;
mod leads;
mod limits;
mod lineage;
mod orders;
mod pulses;
mod reports;
mod requests;
mod shards;
mod upgrade;
mod view;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use cmq_engine::catalogue::Member;
use cmq_engine::faults::{self, Fault};
use cmq_engine::row::RowKey;
use cmq_engine::version::ENGINE_VERSIONS;
use cmq_storage::{Batch, Store, Tree};

use crate::backup::KEPT_MAX;
use crate::bodies::BodyCache;
use crate::figures::Counters;
use crate::group::Group;
use crate::integrity::tails::Tails;
use crate::leadership::fitness::Fitness;
use crate::leadership::pulse::Pulses;
use crate::log::keys;
use crate::membership::placement::Placement;
use crate::membership::upgrade::Upgrade;
use crate::offline::clock_row_at;
use crate::requests::forwarder::Calls;
use crate::requests::reads::Reads;
use crate::requests::sizes::Sizes;
use crate::requests::waiters::Waiters;
use crate::shared::Shared;
use crate::snapshot::Activity;
use crate::{Fatal, GroupId, Input, NodeId, Output, Token, World};
use leads::Leads;

/// Milliseconds between two ticks of the Raft protocol.
pub const TICK_MS: u64 = 50;
/// Ticks that are made up for after a pause; more would let every follower stand for election at once.
const TICKS_MAX: u64 = 3;
/// Milliseconds after which rows that nobody waits for are written.
const FLUSH_MS: u64 = 1_000;
/// The usual `farewell_ms` of a node.
pub const FAREWELL_MS: u64 = 30_000;
/// Bytes of entries that one batch for the disk may have, about.
pub(super) const BATCH_BYTES: usize = 64 << 20;
/// Bytes of log that the shards of a node keep for members that are behind.
pub const KEPT_LOG_BYTES_MAX: u64 = 1 << 30;
/// Bytes of entries that one turn reads from the disk for them, about.
pub const CATCH_UP_BYTES_MAX: usize = 4 << 20;
/// Shards whose bodies a node fetches at once.
pub const FETCHING_MAX: usize = 4;
/// Messages of Raft, and sets of them, that wait for the disk. With so many, a group says and hears nothing until the disk answers.
pub const UNSENT_MAX: usize = 16_384;

/// What a driver is, fixed for its life.
#[derive(Clone, Debug)]
pub struct Config {
    /// This member.
    pub node: NodeId,
    /// The nodes that the Broker was founded with: the members of the catalogue and of the first shard before their first entry.
    pub founders: Vec<NodeId>,
    /// The same, as the catalogue will know them, should this node found the cluster. None: it runs alone.
    pub members: Vec<Member>,
    /// Shards of a cluster that this node founds. A broker that runs alone also grows to so many.
    pub shards: u16,
    /// Cluster id and handle key, should this node found the cluster. Random.
    pub entropy: (u128, [u8; 32]),
    /// The only cluster that this node is meant for: it founds none, and adds no members or shards to another. None: any.
    pub cluster_id: Option<u128>,
    /// Whether a person let this node go on, although it may lack what it had acknowledged.
    pub accepts_loss: bool,
    /// Seeds the election time-outs.
    pub seed: u64,
    /// Memory for bodies, bytes.
    pub body_bytes: usize,
    /// Memory for chunk pages of all shards, bytes.
    pub page_bytes: usize,
    /// Bodies of queues with a longer backlog are not cached when they are sent.
    pub cached_backlog_max: u64,
    /// Applied entries whose header rows are kept for followers.
    pub log_keep: u64,
    /// Bytes of header rows that all shards keep at most, in equal parts. The catalogue may keep as much as a shard.
    pub log_bytes: u64,
    /// Milliseconds between a change and the checkpoint that holds it.
    pub checkpoint_interval_ms: u64,
    /// Entries after which a checkpoint is due.
    pub checkpoint_entries: u64,
    /// Bytes of entries after which a checkpoint is due. Bounds what a restart replays.
    pub checkpoint_bytes: usize,
    /// Rows that one batch for the disk may have, about. With so many, or 64 MiB of entries, nothing more is taken in until it leaves.
    pub batch_rows: usize,
    /// Finished messages, or changed rows, that a group keeps for a backup at most.
    pub kept_max: usize,
    /// Bytes of one page of a snapshot; at least one row goes into each.
    pub snapshot_page_bytes: usize,
    /// Rows of deleted and purged queues that a shard frees in one turn, about.
    pub freed_rows: usize,
    /// Milliseconds in which no leader changed, before leads are shared out.
    pub calm_ms: u64,
    /// Milliseconds after its last vote in which a node that leaves goes on learning, unless it ends. Until then its
    /// clients are served.
    pub farewell_ms: u64,
    /// The engine versions that this node knows.
    pub engines: RangeInclusive<u32>,
    /// Milliseconds for which all members must know a newer engine version before it comes into force. Until then each of them can
    /// go back to an older program.
    pub upgrade_wait_ms: u64,
    /// Whether the time of queues is [`World::wall_ms`] as it is, which may stand still. Only for a node that runs alone.
    pub is_clock_manual: bool,
}

impl Config {
    /// A broker of one replica.
    pub fn standalone(shards: u16, entropy: (u128, [u8; 32])) -> Self {
        Self {
            node: 1,
            founders: vec![1],
            members: Vec::new(),
            shards,
            entropy,
            cluster_id: None,
            accepts_loss: false,
            seed: 1,
            body_bytes: 32 << 20,
            page_bytes: 8 << 20,
            cached_backlog_max: 4_096,
            log_keep: 4_096,
            log_bytes: KEPT_LOG_BYTES_MAX,
            checkpoint_interval_ms: 1_000,
            checkpoint_entries: 8_192,
            checkpoint_bytes: 16 << 20,
            batch_rows: 16_384,
            kept_max: KEPT_MAX,
            freed_rows: 4_096,
            snapshot_page_bytes: 1 << 20,
            // A node whose disk hangs again and again gets few back.
            calm_ms: 60_000,
            farewell_ms: FAREWELL_MS,
            engines: ENGINE_VERSIONS,
            upgrade_wait_ms: crate::membership::upgrade::UPGRADE_WAIT_HOURS * 3_600_000,
            is_clock_manual: false,
        }
    }
}

/// Applied index and state hash of a group, and all rows of its state machine but closed chunks.
pub type GroupState = (u64, u64, Vec<(RowKey, Vec<u8>)>);

/// All groups of a node. `T` is the caller's token for an answer.
pub struct Driver<T> {
    groups: Vec<Group<T>>,
    shared: Shared<T>,
    tails: Tails,
    started_ms: u64,
    next_tick_ms: u64,
    /// When the newest batch left.
    left_ms: u64,
    /// When the oldest row that nobody waits for was written into the batch.
    lazy_since_ms: Option<u64>,
    /// The shard that was chosen last for a send, counted from 0.
    last_shard: usize,
    /// The round of the catalogue that belongs to the newest round of the shards.
    catalogue_round: u64,
    leads: Leads,
    /// What a clock showed that is turned, and the batch with which that is on disk.
    clock_kept: Option<(u64, u64)>,
}

impl<T> std::fmt::Debug for Driver<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Driver").field("groups", &self.groups).finish_non_exhaustive()
    }
}

impl<T: Token> Driver<T> {
    /// Opens all groups on a volume whose newest batch is `last_batch`. The first output holds the catalogue as events.
    ///
    /// # Errors
    /// When the storage fails, or what it holds does not fit together.
    pub fn open(
        config: Config,
        store: Arc<dyn Store + Send + Sync>,
        last_batch: u64,
        world: World,
    ) -> Result<(Self, Output<T>), Fatal> {
        let mut random = config.seed.max(1);
        let (first_call, first_round) = (next_random(&mut random), next_random(&mut random) >> 1);
        let timer = store.get(Tree::Meta, keys::UPGRADE)?;
        let upgrade = Upgrade::open(
            config.engines.clone(),
            config.upgrade_wait_ms,
            timer.as_deref(),
            world.monotonic_ms,
        );
        let mut shared = Shared {
            store,
            world,
            bodies: BodyCache::new(config.body_bytes),
            sizes: Sizes::default(),
            out: Output::default(),
            pulses: Pulses::of(config.node),
            fitness: Fitness::default(),
            stuck_ms: None,
            snapshot_activity: Activity::default(),
            damage: None,
            read_bytes: Arc::default(),
            writes: Vec::new(),
            entry_bytes: 0,
            must_sync: false,
            next_batch: last_batch + 1,
            persisted_batch: last_batch,
            woken: BTreeSet::new(),
            waiters: Waiters::default(),
            claims: BTreeMap::new(),
            attempts: BTreeMap::new(),
            retries: Vec::new(),
            calls: Calls::new(first_call),
            returned: Vec::new(),
            reads: Reads::new(first_round),
            refreshes: Reads::new(first_round),
            catalogue_revision: 0,
            members_revision: 0,
            newest_stamp_ms: 0,
            shards: 0,
            waiting_changes: VecDeque::new(),
            emptied: Vec::new(),
            upgrade,
            counters: Counters::default(),
            leadership_changed: false,
            is_alone: config.founders == [config.node],
            members_changed: true,
            placement: Placement::default(),
            catalogue_voters: Vec::new(),
            ordered_ms: world.monotonic_ms,
            knows_all: false,
            first_round,
            is_stopping: false,
            random_state: random,
            config,
        };
        let groups = Self::open_groups(&mut shared)?;
        if let Some(catalogue) = groups[0].machine.catalogue() {
            shared.reload_catalogue(catalogue);
        }
        let out = std::mem::take(&mut shared.out);
        let next_tick_ms = world.monotonic_ms + TICK_MS;
        let mut driver = Self {
            tails: reports::read_tails(&*shared.store)?,
            started_ms: world.monotonic_ms,
            groups,
            shared,
            next_tick_ms,
            left_ms: 0,
            lazy_since_ms: None,
            last_shard: 0,
            catalogue_round: first_round,
            leads: Leads::default(),
            clock_kept: None,
        };
        driver.advance_upgrade();
        Ok((driver, out))
    }

    /// Takes inputs and says what has to be done about them.
    pub fn turn(&mut self, inputs: impl IntoIterator<Item = Input<T>>, world: World) -> Output<T> {
        self.shared.world = world;
        self.shared.read_bytes.store(0, Ordering::Relaxed);
        if let Err(fatal) = self.try_turn(inputs) {
            return Output { fatal: Some(fatal), ..Output::default() };
        }
        self.withhold_from_unheard();
        std::mem::take(&mut self.shared.out)
    }

    fn try_turn(&mut self, inputs: impl IntoIterator<Item = Input<T>>) -> Result<(), Fatal> {
        self.keep_clock();
        for input in inputs {
            match input {
                Input::Request(token, request) => self.request(token, request),
                Input::Left(queue, ticket) => _ = self.shared.waiters.remove(queue, ticket),
                Input::Peer(from, message) => {
                    if !self.admit(from, &message)? {
                        continue;
                    }
                    self.hear(from, &message.body);
                    if let Some(group) = self.groups.get_mut(usize::from(message.group.0)) {
                        group.step(from, message.body, &mut self.shared)?;
                    }
                }
                Input::Lost(peer) => {
                    self.groups.iter_mut().for_each(|group| group.lost(peer, &mut self.shared));
                }
                Input::Persisted(batch) => self.persisted(batch),
                Input::Stop => self.stop(),
            }
        }
        self.tick()?;
        while let Some(waiter) = self.shared.waiters.pop_due(self.shared.world.monotonic_ms) {
            self.shared.answer_empty(waiter);
        }
        self.pass()?;
        let snapshots = self.groups.iter().map(Group::snapshots).sum();
        for group in &mut self.groups {
            group.send_snapshots(snapshots, &mut self.shared)?;
            group.housework(&mut self.shared)?;
        }
        self.end_if_damaged()?;
        self.do_chores()?;
        self.drain_ready()?;
        self.count_empty_receives();
        self.emit();
        if faults::is_active(Fault::AnswerBeforeSync)
            && let Some((batch, _)) = &self.shared.out.batch
        {
            let number = batch.number;
            for group in &mut self.groups {
                group.persisted(number, &mut self.shared);
                group.drain_ready(&mut self.shared)?;
            }
        }
        Ok(())
    }

    /// Moves everything on as far as it goes without the disk: what is committed is applied, who can be served is woken,
    /// what waits is proposed.
    fn pass(&mut self) -> Result<(), Fatal> {
        self.drain_ready()?;
        if std::mem::take(&mut self.shared.members_changed) {
            self.advance_upgrade();
            let own = self.shared.config.node;
            let is_only = self.groups.iter().all(|group| group.is_only(own));
            let is_all = self.shared.placement.wanted().iter().all(|node| *node == own);
            // Without a leader time has to go on, or there would never be one.
            self.shared.is_alone = is_only && is_all && self.groups.iter().all(Group::leads);
        }
        self.shared.knows_all = self.shared.is_alone && self.groups.iter().all(Group::is_serving);
        for call in std::mem::take(&mut self.shared.returned) {
            self.place(call);
        }
        self.answer_changes();
        self.answer_reads();
        self.wake();
        let fresh = self.shared.calls.take_fresh();
        self.send_calls(fresh);
        if self.shared.is_writing() {
            return Ok(());
        }
        self.propose()?;
        self.drain_ready()
    }

    /// Goes on with what new roles have left to do, in few shards at once: clients are served meanwhile.
    fn do_chores(&mut self) -> Result<(), Fatal> {
        let shared = &mut self.shared;
        let fetching = self.groups.iter_mut().filter(|group| group.has_to_fetch());
        fetching.take(FETCHING_MAX).for_each(|group| group.fetch(shared));
        let sweeping =
            self.groups.iter_mut().find(|group| !shared.is_writing() && group.has_to_sweep(shared));
        sweeping.map_or(Ok(()), |group| group.sweep(shared))
    }

    /// Has every group that this node leads make entries of what waits.
    fn propose(&mut self) -> Result<(), Fatal> {
        let Some((catalogue, shards)) = self.groups.split_first_mut() else { return Ok(()) };
        catalogue.propose(None, &mut self.shared)?;
        let catalogue = catalogue.machine.catalogue();
        shards.iter_mut().try_for_each(|shard| shard.propose(catalogue, &mut self.shared))
    }

    /// Notes what a clock shows that is turned: the next start goes on from there.
    fn keep_clock(&mut self) {
        let shown_ms = self.shared.world.wall_ms;
        if !self.shared.config.is_clock_manual
            || self.clock_kept.is_some_and(|(kept_ms, _)| kept_ms == shown_ms)
        {
            return;
        }
        self.shared.writes.push(clock_row_at(shown_ms));
        self.shared.must_sync = true;
        self.clock_kept = Some((shown_ms, self.shared.building_batch()));
    }

    fn tick(&mut self) -> Result<(), Fatal> {
        let now_ms = self.shared.world.monotonic_ms;
        for _ in 0..TICKS_MAX {
            if self.next_tick_ms > now_ms {
                return Ok(());
            }
            self.next_tick_ms += TICK_MS;
            self.shared.catalogue_voters.clone_from(&self.groups[0].replica().members.voters);
            let fitter = self.find_fitter();
            self.share_leads();
            self.send_pulses();
            self.send_reports();
            self.advance_upgrade();
            let (staying, voting) = (self.staying(), self.leavers_with_votes());
            if !voting.is_empty() {
                self.shared.ordered_ms = now_ms;
            }
            for group in &mut self.groups {
                let staying = if group.id == GroupId::CATALOGUE { &staying } else { &voting };
                group.settle_members(staying, &mut self.shared)?;
                group.hold_back(&fitter, &mut self.shared);
                group.tick(&mut self.shared);
                if self.shared.is_stopping {
                    group.hand_over(&mut self.shared);
                } else {
                    group.give_way(&fitter, &mut self.shared);
                }
            }
            self.look_after_calls();
        }
        self.next_tick_ms = self.next_tick_ms.max(now_ms + 1);
        Ok(())
    }

    /// The nodes that are to leave, and still vote in some group. That may last as long as others fetch a shard, and they need all
    /// groups to serve their clients.
    fn leavers_with_votes(&self) -> BTreeSet<NodeId> {
        let leavers = self.groups[0].nodes().filter(|node| !self.shared.placement.wanted().contains(node));
        leavers
            .filter(|node| {
                !self.shared.is_alone && self.groups.iter().any(|group| group.needs_vote_of(*node))
            })
            .collect()
    }

    /// The nodes that may not leave the catalogue's group yet. Who has left hears no more of the members, and one that still
    /// led a shard would not hand it over. A replica that is behind may not know yet of a member.
    fn staying(&self) -> BTreeSet<NodeId> {
        let (catalogue, shards) = (&self.groups[0], &self.groups[1..]);
        let may_have = |shard: &Group<T>, node| shard.has_member(node) || !shard.is_informed(&self.shared);
        catalogue.nodes().filter(|node| shards.iter().any(|shard| may_have(shard, *node))).collect()
    }

    fn persisted(&mut self, batch: u64) {
        let now_ms = self.shared.world.monotonic_ms;
        self.shared.fitness.synced(now_ms - self.left_ms, now_ms);
        self.shared.persisted_batch = batch;
        for group in &mut self.groups {
            group.persisted(batch, &mut self.shared);
        }
    }

    fn stop(&mut self) {
        self.shared.is_stopping = true;
        for waiter in self.shared.waiters.drain() {
            self.shared.answer_empty(waiter);
        }
        for group in &mut self.groups {
            group.hand_over(&mut self.shared);
        }
    }

    fn emit(&mut self) {
        let shared = &mut self.shared;
        if shared.is_writing() || shared.writes.is_empty() {
            return;
        }
        let now_ms = shared.world.monotonic_ms;
        let since_ms = *self.lazy_since_ms.get_or_insert(now_ms);
        let is_due = since_ms + FLUSH_MS <= now_ms || shared.is_batch_full() || shared.is_stopping;
        if !shared.must_sync && !is_due {
            return;
        }
        let number = shared.next_batch;
        shared.next_batch += 1;
        shared.entry_bytes = 0;
        let writes = std::mem::take(&mut shared.writes);
        shared.out.batch = Some((Batch { number, writes }, std::mem::take(&mut shared.must_sync)));
        self.left_ms = now_ms;
        self.lazy_since_ms = None;
        for group in &mut self.groups {
            group.batch_leaves(number);
        }
    }

    /// Monotonic milliseconds at which a turn is due though nothing comes in; None: never.
    pub fn next_wake_ms(&mut self) -> Option<u64> {
        let waits = !self.shared.calls.is_empty()
            || !self.shared.reads.is_empty()
            || !self.shared.refreshes.is_empty()
            || self.groups.iter().any(Group::has_borrowers);
        let mut wakes = [
            (!self.shared.is_alone || waits).then_some(self.next_tick_ms),
            self.shared.waiters.next_due_ms(),
            self.upgrade_wake_ms(),
            self.lazy_since_ms.filter(|_| !self.shared.is_writing()).map(|since_ms| since_ms + FLUSH_MS),
        ]
        .into_iter()
        .flatten()
        .min();
        if !self.shared.woken.is_empty() || self.has_reads_to_answer() {
            return Some(self.shared.world.monotonic_ms);
        }
        if self.shared.is_writing() {
            // Everything else moves on when the batch is durable.
            return wakes;
        }
        for group in &mut self.groups {
            let wake_ms = group.next_wake_ms(&self.shared);
            wakes = [wakes, wake_ms].into_iter().flatten().min();
        }
        wakes
    }

    /// Whether a batch is on its way: until it is durable, new requests only gather.
    pub fn is_outstanding(&self) -> bool {
        self.shared.is_writing()
    }

    /// Applied index and state hash of a group, for comparing replicas.
    pub fn hash(&self, group: GroupId) -> Option<(u64, u64)> {
        let group = self.groups.get(usize::from(group.0))?;
        Some((group.applied().0, group.machine.hash()))
    }
}

/// The next of a row of numbers that differ from node to node. Xorshift: nobody has to be surprised by them.
pub(super) fn next_random(state: &mut u64) -> u64 {
    *state ^= *state << 13;
    *state ^= *state >> 7;
    *state ^= *state << 17;
    *state
}

#[cfg(test)]
mod tests;
