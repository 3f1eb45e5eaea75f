//! The cluster without a caller: the state that all layers share, and its requests to the driver.

use std::mem::discriminant;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use cmq_engine::attributes::{QueueId, QueueSettings};
use cmq_engine::catalogue::{CatalogueCommand, CatalogueOutcome, Labels};
use cmq_engine::codec::{Reader, Writer};
use cmq_engine::version::{RATE_SINCE, SOURCES_SINCE};
use cmq_replication::backup::NotNow;
use cmq_replication::runtime::{NodeHandle, QueryError};
use cmq_replication::{Reply, Request};
use futures_util::future::join_all;
use tokio::sync::{RwLock, Semaphore};

use crate::directory::Directory;
use crate::handle::Handles;
use crate::rates::Limiter;
use crate::recording::uses::Use;
use crate::recording::{CallerName, Notes, Recorder};
use crate::refusals::{Limit, RecentRefusals};
use crate::replica::Replica;
use crate::types::ServiceError;
use crate::types::refusal::catalogue_error;
use crate::undo_time::UndoTime;
use crate::uuid::Uuids;
use crate::walk::WALKS_MAX;
use crate::{Rules, room};

/// The state that all layers share. Its methods check no right, and see every queue.
#[derive(Debug)]
pub struct ClusterCore {
    /// For requests. Reads go through `replica`.
    pub node: NodeHandle,
    /// Reads this broker's replicas, which may lag.
    pub replica: Replica,
    /// All queues, without a scope.
    pub directory: Directory,
    /// What holds for the calls of clients.
    pub rules: Rules,
    /// Counts calls against the rates of `rules`.
    pub limiter: Limiter,
    /// The limits that have lately refused calls, for the list of problems.
    pub refusals: RecentRefusals,
    /// Places for walks over messages.
    pub(crate) walks: Semaphore,
    pub(crate) is_leaving: AtomicBool,
    /// Written during an advance of the manual clock, which alone decides at which of its stops ticks are sent.
    pub advancing: RwLock<()>,
    /// How much room is left for messages.
    pub room: room::Gauge,
    /// For how long this broker wants purges and deletions to be undoable.
    pub undo_time: UndoTime,
    /// Keeps the traces and the lists of consumers.
    pub recorder: Arc<Recorder>,
}

impl ClusterCore {
    /// The layer on a node whose catalogue `directory` follows.
    pub fn new(node: NodeHandle, directory: Directory, rules: Rules) -> Self {
        Self {
            recorder: Recorder::attach(&node),
            limiter: Limiter::new(rules.rates, directory.clone()),
            replica: Replica::new(node.clone()),
            node,
            directory,
            rules,
            refusals: RecentRefusals::default(),
            walks: Semaphore::new(WALKS_MAX),
            is_leaving: AtomicBool::new(false),
            advancing: RwLock::default(),
            room: room::Gauge::default(),
            undo_time: UndoTime::default(),
        }
    }

    /// The time of queues, in Unix milliseconds, and whether it only moves when it is turned.
    pub fn clock(&self) -> (u64, bool) {
        self.node.clock()
    }

    /// Has the list of problems show that a limit refuses calls.
    pub fn note_refusal(&self, limit: Limit) {
        self.refusals.note(limit, self.clock().0);
    }

    /// Learns of every change of queues that was answered before, by whichever node.
    pub async fn refresh(&self) -> Result<(), ServiceError> {
        match self.node.request(Request::Refresh).await {
            Reply::Refreshed => Ok(()),
            other => Err(failure(other)),
        }
    }

    /// As [`ClusterCore::refresh`], and also for what all shards answered before.
    pub async fn catch_up(&self) -> Result<(), ServiceError> {
        let shards = async {
            // A count waits for all shards, whether there is such a queue or not.
            match self.node.request(Request::Count(QueueId(0))).await {
                Reply::Counted(_) => Ok(()),
                other => Err(failure(other)),
            }
        };
        tokio::try_join!(self.refresh(), shards).map(drop)
    }

    /// Refuses the settings and labels that a member could not read under the engine version in force.
    pub async fn check_engine_knows(
        &self,
        settings: &QueueSettings,
        labels: &Labels,
    ) -> Result<(), ServiceError> {
        let link = labels.source().map(|_| "source").or(labels.drain_key().map(|_| "drainTo"));
        if let Some(field) = link
            && !self.replica.catalogue_has_reached(SOURCES_SINCE).await?
        {
            return Err(ServiceError::EngineWaits(field));
        }
        if settings.receives_per_second.is_some() && !self.replica.catalogue_has_reached(RATE_SINCE).await? {
            return Err(ServiceError::EngineWaits("receivesPerSecond"));
        }
        Ok(())
    }

    /// Has a command applied to the catalogue. A refusal is part of the outcome.
    pub async fn apply_command(&self, command: CatalogueCommand) -> Result<CatalogueOutcome, ServiceError> {
        if let CatalogueCommand::Put { attributes, labels, .. } = &command {
            self.check_engine_knows(&attributes.settings, labels).await?;
        }
        match self.node.request(Request::Catalogue(command)).await {
            Reply::Catalogue(outcome) => Ok(outcome),
            other => Err(failure(other)),
        }
    }

    /// Returns an outcome for each command. After an error, any of them may have been applied.
    pub async fn apply_commands(
        &self,
        commands: Vec<CatalogueCommand>,
    ) -> Result<Vec<CatalogueOutcome>, ServiceError> {
        join_all(commands.into_iter().map(|command| self.apply_command(command))).await.into_iter().collect()
    }

    /// Makes the catalogue keep what the next purge or deletion removes for as long as this broker is set to.
    pub async fn pass_on_undo_time(&self) -> Result<(), ServiceError> {
        if let Some(command) = self.undo_time.pending(&self.replica).await? {
            _ = self.apply_command(command.into()).await?;
        }
        Ok(())
    }

    /// The notes of a call about a queue, topic or subscription. None: it is not traced.
    pub fn notes<'a>(&'a self, caller: Option<&'a CallerName>, place: QueueId) -> Option<Notes<'a>> {
        Notes::begin(&self.recorder, &self.node, caller, place)
    }

    /// Counts a caller among the users of a queue or topic. The broker itself is none.
    pub fn note_use(&self, caller: Option<&CallerName>, place: QueueId, kind: Use) {
        if let Some(caller) = caller {
            self.recorder.uses().note(place, caller.identity(), kind, self.clock().0);
        }
    }

    /// What makes UUIDs of message numbers. Fails until the cluster is founded.
    pub fn uuids(&self) -> Result<Uuids, ServiceError> {
        Ok(Uuids::new(&self.handles()?))
    }

    /// What makes and checks receipt handles now. Fails until the cluster is founded.
    pub fn handles(&self) -> Result<Handles, ServiceError> {
        self.directory.handles().ok_or(ServiceError::Busy("the cluster is being founded"))
    }

    /// Notes that a queue or topic is called too often, and returns the error for the caller.
    pub fn refuse_for_rate(&self, place: QueueId) -> ServiceError {
        self.note_refusal(Limit::Rate(place));
        ServiceError::QueueRate
    }

    /// As [`ClusterCore::apply_command`], with a refusal as the caller's error. Returns the queue that the command is about.
    pub async fn carry_out(&self, command: CatalogueCommand) -> Result<Option<QueueId>, ServiceError> {
        let [name, target] =
            [command.queue(), command.target()].map(|name| name.unwrap_or_default().to_owned());
        check_readable(&command)?;
        self.apply_command(command)
            .await?
            .map_err(|refusal| catalogue_error(refusal, name, target, self.rules.waits))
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
pub fn run_to_end<T: Send + 'static>(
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
pub fn failure(reply: Reply) -> ServiceError {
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

/// Refuses a command that goes beyond a bound of its decoder. In the log it would pass for damage, at every broker that reads it.
fn check_readable(command: &CatalogueCommand) -> Result<(), ServiceError> {
    let mut out = Writer::default();
    command.encode(&mut out);
    let read = CatalogueCommand::decode(&mut Reader::new(&out.bytes, "a change of the catalogue"));
    read.map(drop).map_err(|error| ServiceError::internal(error.to_string()))
}

impl From<NotNow> for ServiceError {
    fn from(error: NotNow) -> Self {
        match error {
            NotNow::Busy => Self::Busy("another backup is being made"),
            NotNow::Behind => Self::Busy("it is behind the others, or has not finished the previous backup"),
            NotNow::Removals => Self::Busy(
                "it follows the others too slowly to capture all shards between two deletes; ask another broker",
            ),
            NotNow::Holder => Self::Busy(
                "a broker that stores one of the shards is making another backup, or does not answer",
            ),
            NotNow::Query(error) => error.into(),
        }
    }
}
