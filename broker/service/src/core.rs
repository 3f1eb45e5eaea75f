//! The broker without a caller: the state that all handles share, and its requests to the driver.
//!
//! A method of [`Core`] checks no right and sees every queue, unless it takes the [`Directory`] of a caller. Each module adds the
//! methods for its own part of the state. Whatever a caller's rights apply to is a method of [`Service`](crate::Service).

use std::mem::discriminant;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use cmq_admin::names::Naming;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, CatalogueOutcome};
use cmq_replication::runtime::{NodeHandle, QueryError};
use cmq_replication::{Reply, Request};
use futures_util::future::join_all;
use tokio::sync::{Mutex, RwLock, Semaphore};

use crate::claims::Protections;
use crate::directory::Directory;
use crate::handle::Handles;
use crate::rates::Limiter;
use crate::recording::{Caller, Notes, Recorder};
use crate::refusals::{Limit, RecentRefusals};
use crate::replica::Replica;
use crate::triage::WALKS_MAX;
use crate::types::ServiceError;
use crate::undo_time::UndoTime;
use crate::uuid::Uuids;
use crate::{Rules, grants, quotas, room, schedules, topics};

#[derive(Debug)]
pub(crate) struct Core {
    /// For requests. Reads go through `replica`.
    pub(crate) node: NodeHandle,
    pub(crate) replica: Replica,
    /// All queues, without a scope.
    pub(crate) directory: Directory,
    pub(crate) rules: Rules,
    pub(crate) naming: OnceLock<Naming>,
    pub(crate) protections: OnceLock<Protections>,
    pub(crate) limiter: Limiter,
    pub(crate) refusals: RecentRefusals,
    pub(crate) quotas: quotas::Quotas,
    /// Places for walks over messages.
    pub(crate) walks: Semaphore,
    /// Walks that sends with `cmq.completes` cause. They must leave places for operators.
    pub(crate) size_checks: Semaphore,
    pub(crate) denied: grants::DenyList,
    pub(crate) grant_observer: OnceLock<Arc<dyn grants::GrantObserver>>,
    pub(crate) credentials: OnceLock<Arc<dyn grants::Credentials>>,
    pub(crate) is_leaving: AtomicBool,
    pub(crate) topics: topics::TopicsState,
    pub(crate) dispatchers: topics::Dispatchers,
    /// Held during a clean-up of backlogs, because two at once would dead-letter the same copies.
    pub(crate) cleaning: Mutex<()>,
    /// Written during an advance of the manual clock, which alone decides at which of its stops ticks are sent.
    pub(crate) advancing: RwLock<()>,
    pub(crate) schedules: schedules::SchedulesState,
    pub(crate) room: room::Gauge,
    pub(crate) undo_time: UndoTime,
    pub(crate) recorder: Arc<Recorder>,
}

impl Core {
    pub(crate) fn new(node: NodeHandle, directory: Directory, rules: Rules) -> Self {
        Self {
            recorder: Recorder::attach(&node),
            limiter: Limiter::new(rules.rates, directory.clone()),
            replica: Replica::new(node.clone()),
            node,
            directory,
            rules,
            naming: OnceLock::new(),
            protections: OnceLock::new(),
            refusals: RecentRefusals::default(),
            quotas: quotas::Quotas::default(),
            size_checks: Semaphore::new(1),
            walks: Semaphore::new(WALKS_MAX),
            denied: grants::DenyList::default(),
            grant_observer: OnceLock::new(),
            credentials: OnceLock::new(),
            is_leaving: AtomicBool::new(false),
            topics: topics::TopicsState::default(),
            dispatchers: topics::Dispatchers::default(),
            cleaning: Mutex::default(),
            advancing: RwLock::default(),
            schedules: schedules::SchedulesState::default(),
            room: room::Gauge::default(),
            undo_time: UndoTime::default(),
        }
    }

    pub(crate) fn clock(&self) -> (u64, bool) {
        self.node.clock()
    }

    /// Has the list of problems show that a limit refuses calls.
    pub(crate) fn note_refusal(&self, limit: Limit) {
        self.refusals.note(limit, self.clock().0);
    }

    /// Notes that a queue or topic is called too often, and returns the error for the caller.
    pub(crate) fn refuse_for_rate(&self, place: QueueId) -> ServiceError {
        self.note_refusal(Limit::Rate(place));
        ServiceError::QueueRate
    }

    /// Learns of every change of queues that was answered before, by whichever node.
    pub(crate) async fn refresh(&self) -> Result<(), ServiceError> {
        match self.node.request(Request::Refresh).await {
            Reply::Refreshed => Ok(()),
            other => Err(failure(other)),
        }
    }

    pub(crate) async fn catch_up(&self) -> Result<(), ServiceError> {
        let shards = async {
            // A count waits for all shards, whether there is such a queue or not.
            match self.node.request(Request::Count(QueueId(0))).await {
                Reply::Counted(_) => Ok(()),
                other => Err(failure(other)),
            }
        };
        tokio::try_join!(self.refresh(), shards).map(drop)
    }

    /// Has a command applied to the catalogue.
    pub(crate) async fn apply_command(
        &self,
        command: CatalogueCommand,
    ) -> Result<CatalogueOutcome, ServiceError> {
        match self.node.request(Request::Catalogue(command)).await {
            Reply::Catalogue(outcome) => Ok(outcome),
            other => Err(failure(other)),
        }
    }

    /// Returns an outcome for each command. After an error, any of them may have been applied.
    pub(crate) async fn apply_commands(
        &self,
        commands: Vec<CatalogueCommand>,
    ) -> Result<Vec<CatalogueOutcome>, ServiceError> {
        join_all(commands.into_iter().map(|command| self.apply_command(command))).await.into_iter().collect()
    }

    /// Makes the catalogue keep what the next purge or deletion removes for as long as this broker is set to.
    pub(crate) async fn pass_on_undo_time(&self) -> Result<(), ServiceError> {
        if let Some(command) = self.undo_time.pending(&self.replica).await? {
            _ = self.apply_command(command.into()).await?;
        }
        Ok(())
    }

    /// The notes of a call about a queue, topic or subscription. None: it is not traced.
    pub(crate) fn notes<'a>(&'a self, caller: Option<&'a Caller>, place: QueueId) -> Option<Notes<'a>> {
        Notes::begin(&self.recorder, &self.node, caller, place)
    }

    pub(crate) fn uuids(&self) -> Result<Uuids, ServiceError> {
        Ok(Uuids::new(&self.handles()?))
    }

    pub(crate) fn handles(&self) -> Result<Handles, ServiceError> {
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
pub(crate) fn run_to_end<T: Send + 'static>(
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
pub(crate) fn failure(reply: Reply) -> ServiceError {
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
