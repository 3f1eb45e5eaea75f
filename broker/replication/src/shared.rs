//! The parts of a node that all its groups use, and the few steps that involve several of them.

use std::sync::Arc;

use cmq_engine::catalogue::{Catalogue, CatalogueEvent};
use cmq_engine::faults::{self, Fault};
use cmq_storage::{Store, StoreError, Tree};

use crate::backup::cut::Removals;
use crate::bodies::BodyCache;
use crate::driver::Config;
use crate::figures::Counters;
use crate::leadership::health::Health;
use crate::log::batch::BatchBuilder;
use crate::log::budget::ReadBudget;
use crate::log::keys;
use crate::membership::topology::Topology;
use crate::membership::upgrade::Upgrade;
use crate::random::Random;
use crate::requests::barrier::{Read, ReadBarrier};
use crate::requests::forwarder::{CALL_WITHIN_MS, Call, Forwarder};
use crate::requests::operations::Operations;
use crate::requests::pending::ReplyTo;
use crate::requests::receives::Receives;
use crate::requests::throttle::Throttles;
use crate::requests::waiters::Waiter;
use crate::snapshot::Activity;
use crate::trace::Tracing;
use crate::{GroupId, NodeId, Output, PeerBody, PeerMessage, Reply, Token, World};

/// What the driver lends to a group for each call. Only those two see it; every other type gets just the parts that it needs.
pub(crate) struct Shared<T> {
    pub(crate) config: Config,
    pub(crate) world: World,
    /// The monotonic clock as it was last reported, more finely than in `world`.
    pub(crate) clock_us: u64,
    pub(crate) is_stopping: bool,
    /// The newest timestamp that any group has applied.
    pub(crate) newest_stamp_ms: u64,
    pub(crate) random: Random,
    pub(crate) out: Output<T>,
    pub(crate) counters: Counters,
    pub(crate) tracing: Tracing,

    pub(crate) store: Arc<dyn Store + Send + Sync>,
    pub(crate) batch: BatchBuilder,
    pub(crate) read_budget: ReadBudget,
    pub(crate) bodies: BodyCache,

    pub(crate) receives: Receives<T>,
    pub(crate) throttles: Throttles,
    pub(crate) forwarder: Forwarder<T>,
    pub(crate) operations: Operations<T>,
    pub(crate) barrier: ReadBarrier<T>,
    pub(crate) removals: Removals,

    pub(crate) topology: Topology,
    pub(crate) health: Health,
    pub(crate) upgrade: Upgrade,
    pub(crate) snapshot_activity: Activity,
}

impl<T: Token> Shared<T> {
    pub(crate) fn open(
        config: Config,
        store: Arc<dyn Store + Send + Sync>,
        last_batch: u64,
        world: World,
    ) -> Result<Self, StoreError> {
        let mut random = Random::new(config.seed);
        let timer = store.get(Tree::Meta, keys::UPGRADE)?;
        let forwarder = Forwarder::new(random.draw());
        Ok(Self {
            world,
            clock_us: 0,
            is_stopping: false,
            newest_stamp_ms: 0,
            out: Output::default(),
            counters: Counters::default(),
            tracing: Tracing::default(),
            store,
            batch: BatchBuilder::after(last_batch),
            read_budget: ReadBudget::default(),
            bodies: BodyCache::new(config.body_bytes),
            receives: Receives::new(),
            throttles: Throttles::default(),
            operations: Operations::new(config.node, forwarder.first()),
            forwarder,
            barrier: ReadBarrier::new(random.draw()),
            removals: Removals::default(),
            topology: Topology::new(&config),
            health: Health::new(config.node),
            upgrade: Upgrade::open(
                config.engines.clone(),
                config.upgrade_wait_ms,
                timer.as_deref(),
                world.monotonic_ms,
            ),
            snapshot_activity: Activity::default(),
            random,
            config,
        })
    }

    /// The monotonic time of this turn.
    pub(crate) fn now_ms(&self) -> u64 {
        self.world.monotonic_ms
    }

    /// The same in microseconds, for the pace of entries and batches.
    pub(crate) fn now_us(&self) -> u64 {
        self.clock_us.max(1_000 * self.now_ms())
    }

    /// The clock that refills the throttles. It must run as fast as the timestamps that refill the buckets of the shards.
    pub(crate) fn rate_clock_ms(&self) -> u64 {
        if self.config.is_clock_manual { self.world.wall_ms } else { self.now_ms() }
    }

    /// Until when a request that arrives now may wait for other nodes.
    pub(crate) fn deadline_ms(&self) -> u64 {
        self.now_ms() + CALL_WITHIN_MS
    }

    /// Memory for the chunk pages of one shard.
    pub(crate) fn page_bytes(&self) -> usize {
        self.config.page_bytes / usize::from(self.topology.shards())
    }

    pub(crate) fn is_batch_full(&self) -> bool {
        self.batch.is_full(self.config.batch_rows)
    }

    pub(crate) fn send(&mut self, to: NodeId, group: GroupId, body: PeerBody) {
        self.out.messages.push((to, PeerMessage { group, body }));
    }

    pub(crate) fn reply(&mut self, token: T, reply: Reply) {
        self.out.replies.push((token, reply));
    }

    /// Tells a local client that its request did not take effect, or that the outcome is unknown.
    pub(crate) fn fail(&mut self, caller: ReplyTo<T>, reply: Reply) {
        match caller {
            ReplyTo::Own | ReplyTo::Gone | ReplyTo::Elsewhere(_) => {}
            ReplyTo::Client(token) => self.reply(token, reply),
            // It took nothing, and its client has only asked to wait.
            ReplyTo::Receive(waiter) if waiter.speculates_until_ms.is_some() && reply != Reply::Unknown => {
                self.receives.release(&waiter);
                self.wait_on(waiter);
            }
            ReplyTo::Receive(waiter) => {
                self.receives.release(&waiter);
                self.reply(waiter.token, reply);
            }
        }
    }

    /// Has a local request routed again that certainly did not take effect.
    pub(crate) fn reroute(&mut self, call: Call<T>) {
        match call.caller {
            ReplyTo::Own | ReplyTo::Gone | ReplyTo::Elsewhere(_) => {}
            ReplyTo::Client(_) => self.forwarder.reroute(call),
            ReplyTo::Receive(waiter) => {
                self.receives.release(&waiter);
                self.receives.retry(waiter);
            }
        }
    }

    /// Ends a receive whose client has left, or has no memory for messages of so many bytes.
    pub(crate) fn turn_away(&mut self, waiter: Waiter<T>, body_bytes: usize) {
        self.receives.release(&waiter);
        if !waiter.token.is_gone() {
            self.reply(waiter.token, Reply::NoMemory(body_bytes));
        }
    }

    /// Lets a receive that found nothing wait at its old place, unless its time is over.
    pub(crate) fn wait_on(&mut self, mut waiter: Waiter<T>) {
        waiter.claim = None;
        waiter.token.release();
        if waiter.deadline_ms <= self.now_ms() || self.is_stopping {
            self.confirm_empty(waiter);
        } else {
            self.out.replies.extend(self.receives.park(waiter));
        }
    }

    /// Asks all leaders before a receive ends empty: any of them may have a message that this node has not heard of.
    pub(crate) fn confirm_empty(&mut self, waiter: Waiter<T>) {
        if self.is_stopping || faults::is_active(Fault::EmptyUnconfirmed) {
            self.out.replies.push(self.receives.end_empty(waiter));
        } else {
            self.barrier.read(Read::Empty(waiter), self.now_ms());
        }
    }

    /// Passes on a command that the catalogue has applied.
    pub(crate) fn on_catalogue_event(&mut self, catalogue: &Catalogue, event: Option<CatalogueEvent>) {
        self.topology.on_catalogue_event(catalogue, event.as_ref(), self.now_ms());
        match &event {
            Some(CatalogueEvent::Removed(queue)) => self.receives.wake(queue.id),
            Some(CatalogueEvent::Reloaded(_)) => self.receives.wake_all(),
            _ => {}
        }
        if let Some(event) = &event {
            self.removals.on_catalogue_event(catalogue, event, self.now_ms());
            self.tracing.on_catalogue_event(event);
        }
        self.out.events.extend(event);
    }

    /// Passes on a catalogue that was read from disk or from a snapshot.
    pub(crate) fn reload_catalogue(&mut self, catalogue: &Catalogue) {
        self.topology.reload(catalogue, self.now_ms());
        self.receives.wake_all();
        self.announce_handle_key(catalogue);
        self.out.events.push(CatalogueEvent::Members(catalogue.seats().to_vec()));
        self.out.events.push(CatalogueEvent::Shards(catalogue.shards()));
        let reloaded = catalogue.reloaded();
        self.tracing.on_catalogue_event(&reloaded);
        self.out.events.push(reloaded);
    }

    pub(crate) fn announce_handle_key(&mut self, catalogue: &Catalogue) {
        let key = catalogue.is_founded().then(|| CatalogueEvent::HandleKey(*catalogue.handle_key()));
        self.out.events.extend(key);
    }
}
