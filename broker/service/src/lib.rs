//! The typed operations of the product: names become queues, handles become deliveries, and every wait for the log ends
//! in an outcome that a protocol can put into its own words.
//!
//! It never sees the bytes of a protocol. Start at [`Service`] and [`send`]; [`node`] opens the volume and starts the driver below it.

pub mod account;
pub mod apply;
pub mod autoscaling;
pub mod backup;
mod cluster;
mod cmq_rules;
pub mod declare;
mod directory;
pub mod dispatch;
pub mod envelope;
#[cfg(test)]
mod epoch_tests;
mod figures;
pub mod filter;
pub mod follow;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
pub mod grants;
mod handle;
pub mod handover;
pub mod members;
mod messages;
pub mod names;
pub mod node;
pub mod operator;
mod place;
pub mod problems;
mod queues;
pub mod quotas;
mod rates;
#[cfg(test)]
mod receive_tests;
pub mod reference;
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
pub mod types;
pub mod upgrade;
pub mod uuid;
pub mod view;

use std::mem::discriminant;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use cmq_admin::access::Right;
use cmq_admin::names::Naming;
use cmq_engine::attributes::{DEAD_LETTER_SOURCES_MAX, QueueId};
use cmq_engine::catalogue::{Catalogue, CatalogueEvent, QueueEntry};
use cmq_replication::driver::Driver;
use cmq_replication::runtime::{AdvanceError, NodeHandle, QUERIES_MAX, QueryError, Token};
use cmq_replication::upgrade::EngineWait;
use cmq_replication::{Reply, Request};
use tokio::sync::Semaphore;

use directory::Directory;
use handle::Handles;
use operator::WALKS_MAX;
use rates::Limiter;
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

/// Handle of the running broker; cheap to clone.
#[derive(Clone, Debug)]
pub struct Service {
    inner: Arc<Inner>,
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

#[derive(Debug)]
struct Inner {
    node: NodeHandle,
    rules: Rules,
    naming: OnceLock<Naming>,
    limiter: Limiter,
    quotas: quotas::Quotas,
    /// Places for walks over messages.
    walks: Semaphore,
    /// Queries of the driver that clients can cause. They must leave places for metrics.
    client_queries: Semaphore,
    /// Walks that sends with `cmq.completes` cause. They must leave places for operators.
    size_checks: Semaphore,
    denied: grants::DenyList,
    grant_observer: OnceLock<Arc<dyn grants::GrantObserver>>,
    credentials: OnceLock<Arc<dyn grants::Credentials>>,
    is_leaving: AtomicBool,
    topics: topics::Shared,
    schedules: schedules::Shared,
    problems: problems::Shared,
    recorder: Arc<trace::Recorder>,
}

impl Service {
    /// The service of a node whose catalogue `feed` follows.
    pub fn new(node: NodeHandle, feed: Feed, rules: Rules) -> Self {
        let limiter = Limiter::new(rules.rates, feed.directory.clone());
        let (directory, walks) = (feed.directory, Semaphore::new(WALKS_MAX));
        let is_leaving = AtomicBool::new(false);
        let inner = Inner {
            recorder: trace::Recorder::attach(&node),
            node,
            rules,
            limiter,
            naming: OnceLock::new(),
            quotas: quotas::Quotas::default(),
            size_checks: Semaphore::new(1),
            walks,
            client_queries: Semaphore::new(QUERIES_MAX / 4),
            denied: grants::DenyList::default(),
            grant_observer: OnceLock::new(),
            credentials: OnceLock::new(),
            is_leaving,
            topics: topics::Shared::default(),
            schedules: schedules::Shared::default(),
            problems: problems::Shared::default(),
        };
        Self {
            inner: Arc::new(inner),
            directory,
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
        if self.inner.limiter.manage() { Ok(()) } else { Err(ServiceError::ManageRate) }
    }

    /// Sends clients to the other brokers with their next calls; says whether there are any.
    pub fn leave(&self) -> bool {
        let has_others = !self.directory.wanted_beside(self.inner.node.id()).is_empty();
        self.inner.is_leaving.store(has_others, Ordering::Relaxed);
        has_others
    }

    /// Whether clients should call other brokers, because this one leaves or cannot serve them.
    pub fn sends_clients_away(&self) -> bool {
        self.inner.is_leaving.load(Ordering::Relaxed) || self.inner.node.sends_clients_away()
    }

    /// Shards of the broker, as far as this node has heard.
    pub fn shards(&self) -> u16 {
        self.directory.shards()
    }

    /// The time of queues, in Unix milliseconds, and whether it only moves when it is turned.
    pub fn clock(&self) -> (u64, bool) {
        self.inner.node.clock()
    }

    /// Turns the clock of queues forward, and answers what it shows when everything that became due is done.
    ///
    /// # Errors
    /// When this clock cannot be turned, or too much became due.
    pub async fn advance_clock(&self, by: Duration) -> Result<u64, AdvanceError> {
        schedules::advance(self, by.as_millis() as u64).await
    }

    /// What holds for the calls of clients.
    pub fn rules(&self) -> &Rules {
        &self.inner.rules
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
        let id = self.inner.node.query(|driver| driver.catalogue().map(Catalogue::cluster_id));
        let id = id.await?.ok_or(ServiceError::Busy("the catalogue is not here"))?;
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
        Ok(self.inner.node.query(|driver| driver.engine()).await?)
    }

    /// The queue of a name. Before it refuses, this node refreshes its catalogue: another may just have added the queue or a grant.
    ///
    /// # Errors
    /// Queue missing, the caller lacks the right of its call, or the broker cannot take the call now.
    pub async fn find(&self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        if let Ok(entry) = self.known_queue(name) {
            return Ok(entry);
        }
        self.refresh().await?;
        self.known_queue(name)
    }

    /// As [`Service::find`], with every change that was answered before, by whichever broker.
    ///
    /// # Errors
    /// As there.
    pub async fn find_latest(&self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        self.refresh().await?;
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
        self.refresh().await?;
        self.stored_queue(name)
    }

    /// The queue of a stored name, if the caller has the right of its call on it.
    fn stored_queue(&self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        self.add_to_trail(Object::Queue(name));
        let entry = self.directory.find(name).ok_or_else(|| ServiceError::QueueMissing(name.into()))?;
        self.authorize(&entry)?;
        Ok(entry)
    }

    /// Learns of every change of queues that was answered before, by whichever node.
    async fn refresh(&self) -> Result<(), ServiceError> {
        match self.inner.node.request(Request::Refresh).await {
            Reply::Refreshed => Ok(()),
            other => Err(failure(other)),
        }
    }

    /// Waits until this broker has everything that any of its cluster answered before.
    ///
    /// # Errors
    /// No majority answers in time, or the broker cannot take the call now.
    pub async fn catch_up(&self) -> Result<(), ServiceError> {
        let shards = async {
            // A count waits for all shards, whether there is such a queue or not.
            match self.inner.node.request(Request::Count(QueueId(0))).await {
                Reply::Counted(_) => Ok(()),
                other => Err(failure(other)),
            }
        };
        tokio::try_join!(self.refresh(), shards).map(drop)
    }

    async fn query_for_client<R: Send + 'static>(
        &self,
        look: impl FnOnce(&Driver<Token>) -> R + Send + 'static,
    ) -> Result<R, QueryError> {
        let _turn = self.inner.client_queries.acquire().await;
        self.inner.node.query(look).await
    }

    fn handles(&self) -> Result<Handles, ServiceError> {
        self.directory.handles().ok_or(ServiceError::Busy("the cluster is being founded"))
    }
}

impl From<QueryError> for ServiceError {
    fn from(error: QueryError) -> Self {
        match error {
            QueryError::Busy => Self::Busy("too many look at it at once"),
            QueryError::Hangs => Self::Busy("its disk does not answer"),
            QueryError::Stopping => Self::Stopping,
        }
    }
}

/// Runs a change with its log line to the end, also when the caller leaves: a command cannot be taken back.
fn run_to_end<T: Send + 'static>(
    change: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = Result<T, ServiceError>> {
    // Unboxed, a change would take kilobytes in the future of every call of its protocol, also of each long poll.
    let change = Box::pin(change);
    async move {
        // A process that was frozen reads calls whose clients gave up long ago, and have gone on at another broker. A purge would drop what
        // they sent since. Here the connection finds that it is closed, and drops the call.
        tokio::task::yield_now().await;
        tokio::spawn(change).await.map_err(|error| ServiceError::internal(error.to_string()))
    }
}

/// What an answer means that fits every request.
fn failure(reply: Reply) -> ServiceError {
    match reply {
        Reply::DiskFull => ServiceError::DiskFull,
        Reply::NoLeader => ServiceError::Busy("no majority of the brokers answers at the moment"),
        Reply::Unknown => ServiceError::Unknown,
        Reply::Busy(bound) => ServiceError::Busy(bound),
        Reply::NoMemory(_) => ServiceError::Busy("there is no memory for the answer"),
        Reply::Stopping => ServiceError::Stopping,
        // Not all of it is shown: it may hold messages.
        other => {
            ServiceError::internal(format!("unexpected answer of the driver, {:?}", discriminant(&other)))
        }
    }
}
