//! The driver turns all groups of a node: inputs in, one batch for the disk, messages and answers out.
//!
//! The batch on its way to the disk is the batching window: while it is synced, requests gather, and the next turn makes
//! one entry a group of them. With several replicas the window also lasts until the entry before is committed. A request
//! that comes alone waits for nothing. Where commits are slow, several entries are on their way, and where syncs are slow,
//! [several batches](Driver::report_syncs).

pub mod browse;
mod budget;
mod copy;
mod damage;
mod leads;
mod limits;
mod lineage;
mod orders;
mod pacing;
mod pulses;
mod rates;
mod reads;
mod receives;
mod reports;
mod requests;
mod shards;
mod speculation;
mod upgrade;
mod view;

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use cmq_engine::catalogue::{Catalogue, Member};
use cmq_engine::faults::{self, Fault};
use cmq_engine::row::RowKey;
use cmq_engine::version::ENGINE_VERSIONS;
use cmq_storage::Store;

use crate::backup::KEPT_MAX;
use crate::group::Group;
use crate::integrity::tails::Tails;
use crate::offline::clock_row_at;
use crate::shared::Shared;
use crate::trace::{Report, Selector};
use crate::{Fatal, GroupId, Input, NodeId, Output, Token, World};
use leads::Leads;

/// Milliseconds between two ticks of the Raft protocol.
pub const TICK_MS: u64 = 50;
/// Ticks that are made up for after a pause; more would let every follower stand for election at once.
const TICKS_MAX: u64 = 3;
/// The usual `farewell_ms` of a node.
pub const FAREWELL_MS: u64 = 30_000;
/// Bytes of log that the shards of a node keep for members that are behind.
///
/// Beyond it: those members get a snapshot. The broker keeps less if this is more than a tenth of its volume.
pub const KEPT_LOG_BYTES_MAX: u64 = 1 << 30;
/// Bytes of entries that one turn reads from the disk for them, about.
pub const CATCH_UP_BYTES_MAX: usize = 4 << 20;
/// Shards whose bodies a node fetches at once.
///
/// Beyond it: the other shards wait.
pub const FETCHING_MAX: usize = 4;
/// Messages of Raft, and sets of them, that wait for the disk. With so many, a group says and hears nothing until the disk answers.
pub const UNSENT_MAX: usize = 16_384;
/// Batches a second while syncs overlap, and entries a second while those are pipelined: half of the operations that common cloud volumes allow.
///
/// Beyond it: requests gather for the next sync.
pub const OVERLAPS_PER_SECOND: u64 = 1_500;
pub(crate) const OVERLAP_INTERVAL_US: u64 = 1_000_000_u64.div_ceil(OVERLAPS_PER_SECOND);
/// Bytes in flight from which no further batch joins them: the disk's bandwidth is the limit then, and not its latency.
pub const OVERLAP_BYTES_MAX: usize = 1 << 20;
/// Milliseconds after which a sync or commit may have stalled. Receives that entered the log behind it might reach nobody.
pub const OVERLAP_WITHIN_MS: u64 = 100;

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
    /// Memory for the delays, message groups and deduplication ids of all shards, bytes.
    pub state_bytes: usize,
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
    /// Milliseconds after a fault for which a node is given no shard to lead, at most.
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
            state_bytes: cmq_storage::budget::STATE_BYTES_DEFAULT as usize,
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
            calm_ms: 60_000,
            farewell_ms: FAREWELL_MS,
            engines: ENGINE_VERSIONS,
            upgrade_wait_ms: crate::membership::upgrade::UPGRADE_WAIT_HOURS * 3_600_000,
            is_clock_manual: false,
        }
    }

    /// Whether this node may go on with a catalogue. That of another cluster has to stay as it is.
    pub(crate) fn is_meant_for(&self, catalogue: &Catalogue) -> bool {
        self.cluster_id.is_none_or(|id| catalogue.is_founded() && catalogue.cluster_id() == id)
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
    /// The shard that was chosen last for a send, counted from 0.
    last_shard: usize,
    /// Memory that the sends of this turn will take once they are applied.
    admitted_bytes: usize,
    has_shares: bool,
    tenant_memory: budget::TenantMemory,
    leads: Leads,
    clock_kept: Option<KeptClock>,
}

/// The last value of the manual clock, and the batch that persists it.
#[derive(Clone, Copy, Debug)]
struct KeptClock {
    shown_ms: u64,
    batch: u64,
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
        let mut shared = Shared::open(config, store, last_batch, world)?;
        let groups = Self::open_groups(&mut shared)?;
        if let Some(catalogue) = groups[0].machine().catalogue() {
            shared.reload_catalogue(catalogue);
        }
        let out = std::mem::take(&mut shared.out);
        let next_tick_ms = world.monotonic_ms + TICK_MS;
        let mut driver = Self {
            tails: reports::read_tails(&*shared.store)?,
            started_ms: world.monotonic_ms,
            leads: Leads::new(shared.config.calm_ms),
            groups,
            shared,
            next_tick_ms,
            last_shard: 0,
            admitted_bytes: 0,
            has_shares: false,
            tenant_memory: budget::TenantMemory::default(),
            clock_kept: None,
        };
        driver.advance_upgrade();
        Ok((driver, out))
    }

    /// Takes inputs and says what has to be done about them.
    pub fn turn(&mut self, inputs: impl IntoIterator<Item = Input<T>>, world: World) -> Output<T> {
        self.shared.world = world;
        self.shared.read_budget.renew();
        self.admitted_bytes = 0;
        if let Err(fatal) = self.try_turn(inputs) {
            return Output { fatal: Some(fatal), ..Output::default() };
        }
        self.withhold_from_unheard();
        std::mem::take(&mut self.shared.out)
    }

    fn try_turn(&mut self, inputs: impl IntoIterator<Item = Input<T>>) -> Result<(), Fatal> {
        self.keep_clock();
        self.serve_throttled();
        for input in inputs {
            match input {
                Input::Request(token, request) => self.request(token, request),
                Input::Left(queue, ticket) => self.shared.receives.cancel(queue, ticket),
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
                    self.leads.disconnected(peer);
                    self.groups.iter_mut().for_each(|group| group.disconnected(peer, &mut self.shared));
                }
                Input::Persisted(batch) => self.persisted(batch),
                Input::Stop => self.stop(),
            }
        }
        self.tick()?;
        while let Some(waiter) = self.shared.receives.pop_due(self.shared.now_ms()) {
            self.shared.confirm_empty(waiter);
        }
        self.pass()?;
        self.groups[0].propose_operations(&mut self.shared)?;
        let snapshots = self.groups.iter().map(Group::snapshots).sum();
        for group in &mut self.groups {
            group.send_snapshots(snapshots, &mut self.shared)?;
            group.propose_dispositions(&mut self.shared)?;
            group.maintain(&mut self.shared)?;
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
        if self.shared.topology.refresh(self.shared.config.node, self.groups.iter().map(Group::raft)) {
            self.advance_upgrade();
        }
        for call in self.shared.forwarder.take_rerouted() {
            self.place(call);
        }
        self.answer_changes();
        self.answer_reads();
        self.wake();
        self.speculate(Group::take_appended_arrivals);
        let fresh = self.shared.forwarder.take_fresh();
        self.send_calls(fresh);
        if self.is_outstanding() {
            return Ok(());
        }
        self.speculate(|group, shared| group.pending_arrivals(shared));
        self.propose()?;
        self.drain_ready()
    }

    /// Goes on with what new roles have left to do, in few shards at once: clients are served meanwhile.
    fn do_chores(&mut self) -> Result<(), Fatal> {
        let shared = &mut self.shared;
        let fetching = self.groups.iter_mut().filter(|group| group.has_to_fetch());
        fetching.take(FETCHING_MAX).for_each(|group| group.fetch(shared));
        let sweeping = self
            .groups
            .iter_mut()
            .find(|group| !shared.batch.is_blocked(shared.now_us()) && group.has_to_sweep(shared));
        sweeping.map_or(Ok(()), |group| group.sweep(shared))
    }

    /// Has every group that this node leads make entries of what waits.
    fn propose(&mut self) -> Result<(), Fatal> {
        let Some((catalogue, shards)) = self.groups.split_first_mut() else { return Ok(()) };
        catalogue.propose(None, &mut self.shared)?;
        let catalogue = catalogue.machine().catalogue();
        shards.iter_mut().try_for_each(|shard| shard.propose(catalogue, &mut self.shared))
    }

    /// Notes what a clock shows that is turned: the next start goes on from there.
    fn keep_clock(&mut self) {
        let shown_ms = self.shared.world.wall_ms;
        if !self.shared.config.is_clock_manual
            || self.clock_kept.is_some_and(|kept| kept.shown_ms == shown_ms)
        {
            return;
        }
        self.shared.batch.push_synced(clock_row_at(shown_ms));
        self.clock_kept = Some(KeptClock { shown_ms, batch: self.shared.batch.fence() });
    }

    fn tick(&mut self) -> Result<(), Fatal> {
        let now_ms = self.shared.now_ms();
        for _ in 0..TICKS_MAX {
            if self.next_tick_ms > now_ms {
                return Ok(());
            }
            self.next_tick_ms += TICK_MS;
            self.shared.topology.observe_voters(self.groups[0].raft());
            let fitter = self.find_fitter();
            self.share_leads();
            self.send_pulses();
            self.send_reports();
            self.advance_upgrade();
            let (staying, voting) = (self.staying(), self.leavers_with_votes());
            if !voting.is_empty() {
                self.shared.topology.extend_farewell(now_ms);
            }
            for group in &mut self.groups {
                let staying = if group.id() == GroupId::CATALOGUE { &staying } else { &voting };
                group.tick(staying, &fitter, &mut self.shared)?;
            }
            self.look_after_calls();
        }
        self.next_tick_ms = self.next_tick_ms.max(now_ms + 1);
        Ok(())
    }

    /// The nodes that are to leave, and still vote in some group. That may last as long as others fetch a shard, and they need all
    /// groups to serve their clients.
    fn leavers_with_votes(&self) -> BTreeSet<NodeId> {
        let leavers = self.groups[0]
            .raft()
            .nodes()
            .filter(|node| !self.shared.topology.placement().wanted().contains(node));
        leavers
            .filter(|node| {
                !self.shared.topology.is_alone() && self.groups.iter().any(|group| group.needs_vote_of(*node))
            })
            .collect()
    }

    /// The nodes that may not leave the catalogue's group yet. Who has left hears no more of the members, and one that still
    /// led a shard would not hand it over. A replica that is behind may not know yet of a member.
    fn staying(&self) -> BTreeSet<NodeId> {
        let (catalogue, shards) = (&self.groups[0], &self.groups[1..]);
        let may_have = |shard: &Group<T>, node| {
            shard.raft().has_member(node) || !self.shared.topology.is_known_to(shard.machine())
        };
        catalogue.raft().nodes().filter(|node| shards.iter().any(|shard| may_have(shard, *node))).collect()
    }

    fn persisted(&mut self, batch: u64) {
        let batch =
            if faults::is_active(Fault::SyncsConfused) { self.shared.batch.number() - 1 } else { batch };
        let now_ms = self.shared.now_ms();
        self.shared.health.synced(self.shared.batch.age_ms(now_ms), now_ms);
        self.shared.batch.persisted(batch, self.shared.now_us());
        for group in &mut self.groups {
            group.persisted(batch, &mut self.shared);
        }
    }

    fn stop(&mut self) {
        self.shared.is_stopping = true;
        self.announce_stop();
        for waiter in self.shared.receives.drain() {
            self.shared.confirm_empty(waiter);
        }
        for group in &mut self.groups {
            group.resign(&mut self.shared);
        }
    }

    fn emit(&mut self) {
        let shared = &mut self.shared;
        shared.out.batch = shared.batch.submit(shared.is_batch_full() || shared.is_stopping, shared.now_us());
        if let Some((batch, _)) = &shared.out.batch {
            self.groups.iter_mut().for_each(|group| group.submitted(batch.number));
        }
    }

    /// Traces the selected queues from the next turn on. The caller must then take the reports after each turn.
    pub fn start_trace(&mut self, selector: Selector) {
        self.shared.tracing.start(selector);
    }

    /// The reports since the last call.
    pub fn take_trace(&mut self) -> Vec<Report> {
        self.shared.tracing.take()
    }

    /// Applied index and state hash of a group, for comparing replicas.
    pub fn hash(&self, group: GroupId) -> Option<(u64, u64)> {
        let group = self.groups.get(usize::from(group.0))?;
        Some((group.raft().applied().index, group.machine().hash()))
    }
}

#[cfg(test)]
mod tests;
