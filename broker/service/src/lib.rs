//! The typed operations of the product: names become queues, handles become deliveries, and every wait for the log ends
//! in an outcome that a protocol can put into its own words.
//!
//! It never sees the bytes of a protocol. Start at [`Service`] and [`send`]; [`node`] opens the volume and starts the driver below it.

// Tests look at the driver directly.
#![cfg_attr(test, allow(clippy::disallowed_methods))]

pub mod account;
pub mod apply;
pub mod autoscaling;
pub mod backup;
pub mod claims;
mod cluster;
mod cmq_rules;
pub mod completion;
mod core;
mod creation;
pub mod declare;
mod directory;
pub mod dispatch;
pub mod envelope;
#[cfg(test)]
mod epoch_tests;
mod figures;
pub mod filter;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
pub mod grants;
mod handle;
pub mod handover;
mod manual_clock;
pub mod members;
mod messages;
pub mod names;
pub mod node;
pub mod omission;
mod place;
pub mod problems;
mod queues;
pub mod quotas;
mod rates;
#[cfg(test)]
mod receive_tests;
mod recording;
pub mod reference;
mod refusals;
mod replica;
mod room;
pub mod schedules;
mod scope;
pub mod send;
pub mod stats;
#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub mod testing;
pub mod topics;
pub mod trace;
pub mod trail;
pub mod trash;
pub mod triage;
pub mod types;
mod undo_time;
pub mod upgrade;
pub mod uuid;
pub mod view;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cmq_admin::access::Right;
use cmq_engine::attributes::DEAD_LETTER_SOURCES_MAX;
use cmq_engine::catalogue::{CatalogueEvent, QueueEntry};
use cmq_replication::membership::upgrade::EngineWait;
use cmq_replication::runtime::{AdvanceError, NodeHandle};

use self::core::{Core, failure, run_to_end};
use self::uuid::Uuids;
use directory::Directory;
use trail::{Object, Trail};
use types::ServiceError;

pub use account::{AccountId, InvalidAccountId};
pub use rates::Rates;
pub use scope::Scope;

/// What the service is told about the catalogue, before it can serve: hand [`Feed::apply`] to the driver.
#[derive(Clone, Debug, Default)]
pub struct Feed {
    directory: Directory,
}

impl Feed {
    /// Takes a change of the catalogue.
    pub fn apply(&self, event: CatalogueEvent) {
        self.directory.apply(event);
    }
}

/// How long the same call is refused after one that takes a while elsewhere (the hosted services: 10 to 60 seconds).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Waits {
    /// For so long after its deletion a name cannot be used again.
    pub recreate: Duration,
    /// For so long after a purge a queue cannot be purged again.
    pub purge: Duration,
}

/// What holds for the calls of clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// How long the same call is refused.
    pub waits: Waits,
    /// How often queues may be called.
    pub rates: Rates,
    /// Whether calls may create queues.
    pub creates_queues: bool,
    /// Whether the broker follows files that declare queues. If not, the queues that files once declared can be adopted.
    pub has_manifests: bool,
}

impl Default for Rules {
    /// Everything is allowed, at once and as often as one likes.
    fn default() -> Self {
        Self { waits: Waits::default(), rates: Rates::default(), creates_queues: true, has_manifests: true }
    }
}

/// Handle of the running broker for one caller, whose scope and rights apply to its methods; cheap to clone.
#[derive(Clone, Debug)]
pub struct Service {
    core: Arc<Core>,
    overseers: Arc<Overseers>,
    /// The queues that the caller may know of.
    directory: Directory,
    /// Sources of one dead-letter queue, for calls that bind one.
    sources_max: u16,
    account: AccountId,
    /// What an identity needs on each queue or topic that it looks up.
    right: Option<Right>,
    trail: Option<Trail>,
    /// None: the broker itself.
    caller: Option<trace::Caller>,
}

/// The shared state of the features that no other feature depends on, which therefore stays out of [`Core`].
#[derive(Debug, Default)]
struct Overseers {
    problems: problems::Surveyor,
    problem_sources: problems::Sources,
    trash: trash::TrashKeeper,
    creations: creation::Creations,
}

impl Service {
    /// The service of a node whose catalogue `feed` follows.
    pub fn new(node: NodeHandle, feed: Feed, rules: Rules) -> Self {
        Self {
            core: Arc::new(Core::new(node, feed.directory.clone(), rules)),
            overseers: Arc::default(),
            directory: feed.directory,
            sources_max: DEAD_LETTER_SOURCES_MAX,
            account: AccountId::default(),
            right: None,
            trail: None,
            caller: None,
        }
    }

    /// The same service for a protocol that lets fewer than [`DEAD_LETTER_SOURCES_MAX`] queues share a dead-letter queue.
    #[must_use]
    pub fn with_dead_letter_sources(&self, sources_max: u16) -> Self {
        Self { sources_max, ..self.clone() }
    }

    /// Counts a client's call that is about queues rather than messages.
    ///
    /// # Errors
    /// There are more of them than the broker is meant to take.
    pub fn admit_management(&self) -> Result<(), ServiceError> {
        if self.core.limiter.manage() {
            return Ok(());
        }
        self.core.note_refusal(refusals::Limit::ManageRate);
        Err(ServiceError::ManageRate)
    }

    /// Sends clients to the other brokers with their next calls; says whether there are any.
    pub fn leave(&self) -> bool {
        let has_others = !self.directory.wanted_beside(self.core.node.id()).is_empty();
        self.core.is_leaving.store(has_others, Ordering::Relaxed);
        has_others
    }

    /// Whether clients should call other brokers, because this one leaves or cannot serve them.
    pub fn sends_clients_away(&self) -> bool {
        self.core.is_leaving.load(Ordering::Relaxed) || self.core.node.sends_clients_away()
    }

    /// Shards of the broker, as far as this node has heard.
    pub fn shards(&self) -> u16 {
        self.directory.shards()
    }

    /// The time of queues, in Unix milliseconds, and whether it only moves when it is turned.
    pub fn clock(&self) -> (u64, bool) {
        self.core.node.clock()
    }

    /// Turns the clock of queues forward, and answers what it shows when everything that became due is done.
    ///
    /// # Errors
    /// When this clock cannot be turned, or too much became due.
    pub async fn advance_clock(&self, by: Duration) -> Result<u64, AdvanceError> {
        manual_clock::advance(self, by.as_millis() as u64).await
    }

    /// What holds for the calls of clients.
    pub fn rules(&self) -> &Rules {
        &self.core.rules
    }

    /// How many queues exist.
    pub fn queue_count(&self) -> usize {
        self.directory.len()
    }

    /// Identity of the cluster, which its volumes remember; None: the catalogue of this volume was never founded.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn founded(&self) -> Result<Option<u128>, ServiceError> {
        let id =
            self.core.replica.cluster_id().await?.ok_or(ServiceError::Busy("the catalogue is not here"))?;
        Ok(Some(id).filter(|id| *id != 0))
    }

    /// Identity of the cluster.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn cluster_id(&self) -> Result<u128, ServiceError> {
        self.founded().await?.ok_or(ServiceError::Busy("the cluster is being founded"))
    }

    /// The engine version that rules, and what a newer one waits for.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn engine(&self) -> Result<(u32, Option<EngineWait>), ServiceError> {
        Ok(self.core.replica.engine().await?)
    }

    /// What makes UUIDs of numbers.
    ///
    /// # Errors
    /// The cluster is not founded yet.
    pub fn uuids(&self) -> Result<Uuids, ServiceError> {
        self.core.uuids()
    }

    /// The queue of a name. Before it refuses, this node refreshes its catalogue: another may just have added the queue or a grant.
    ///
    /// # Errors
    /// Queue missing, the caller lacks the right of its call, or the broker cannot take the call now.
    pub async fn find(&self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        if let Ok(entry) = self.known_queue(name) {
            return Ok(entry);
        }
        self.core.refresh().await?;
        self.known_queue(name)
    }

    /// As [`Service::find`], with every change that was answered before, by whichever broker.
    ///
    /// # Errors
    /// As there.
    pub async fn find_latest(&self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        self.core.refresh().await?;
        self.known_queue(name)
    }

    fn known_queue(&self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        Ok(self.keep_alias(self.stored_queue(&self.stored_queue_name(name))?, name))
    }

    /// As [`Service::find`], for a name that is resolved already.
    async fn find_stored(&self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        if let Ok(entry) = self.stored_queue(name) {
            return Ok(entry);
        }
        self.core.refresh().await?;
        self.stored_queue(name)
    }

    /// The queue of a stored name, if the caller has the right of its call on it.
    fn stored_queue(&self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        self.add_to_trail(Object::Queue(name));
        let entry = self.directory.find(name).ok_or_else(|| ServiceError::QueueMissing(name.into()))?;
        self.authorize(&entry)?;
        Ok(entry)
    }

    /// Waits until this broker has everything that any of its cluster answered before.
    ///
    /// # Errors
    /// No majority answers in time, or the broker cannot take the call now.
    pub async fn catch_up(&self) -> Result<(), ServiceError> {
        self.core.catch_up().await
    }
}
