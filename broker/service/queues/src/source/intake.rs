//! How pulled messages enter their queue.
//!
//! A FIFO source hands out a group from its oldest message that is not deleted, and only what is stored gets deleted. Of each group, a
//! batch stores a beginning and never anything behind a gap, and the queue drops what it has already. So the order holds whichever
//! broker gets a batch, and however often.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use cmq_admin::names::split;
use cmq_cluster::types::{Outgoing, ServiceError};
use cmq_cluster::{failure, moving};
use cmq_engine::attributes::{QueueId, QueueKind};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::command::{NewMessage, Origin, PulledDeadLetter};
use cmq_replication::{GroupId, Reply};
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::Progress;
use crate::QueueCore;
use crate::send::{check, home, parts};

/// For how long after its start an intake holds back a dead letter whose origin it cannot find. A dead-letter queue is declared
/// before the queues that use it.
const ORIGIN_AWAITED: Duration = Duration::from_mins(1);
/// With room for so many messages, a queue is counted only once in [`AMPLE_ROOM_TRUSTED`].
const AMPLE_ROOM: u64 = 100_000;
const AMPLE_ROOM_TRUSTED: Duration = Duration::from_secs(1);

/// A message of a source.
#[derive(Clone, Debug, Default)]
pub struct Pulled {
    /// Its id there, by which a FIFO queue drops a repetition.
    pub id: String,
    /// What is to be stored.
    pub message: Outgoing,
    /// For a dead letter, the name of the queue that gave it up.
    pub origin: Option<String>,
    /// Why no queue can take it.
    pub flaw: Option<&'static str>,
}

/// What became of a pulled message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// It is durable, so it can be deleted at the source.
    Stored,
    /// Not now, or nobody knows. It can be tried again.
    Later(String),
    /// The queue refuses it, or an earlier message of its FIFO group.
    Refused,
}

/// The way into one queue.
#[derive(Debug)]
pub struct Intake {
    core: Arc<QueueCore>,
    queue: QueueId,
    namespace: Option<String>,
    progress: Arc<Progress>,
    started: Instant,
    had_ample_room: Mutex<Option<Instant>>,
}

impl Intake {
    pub(super) fn new(core: Arc<QueueCore>, queue: &QueueEntry, progress: Arc<Progress>) -> Self {
        Self {
            core,
            queue: queue.id,
            namespace: queue.namespace().map(str::to_owned),
            progress,
            started: Instant::now(),
            had_ample_room: Mutex::default(),
        }
    }

    /// The queue.
    pub fn queue(&self) -> QueueId {
        self.queue
    }

    /// The namespace that owns the queue.
    pub fn namespace(&self) -> Option<&str> {
        self.namespace.as_deref()
    }

    /// What takes the observations of the source.
    pub fn progress(&self) -> &Progress {
        &self.progress
    }

    /// Whether a receipt handle is of this very queue. No URL could tell that, because a Broker has many addresses.
    pub fn has_issued(&self, handle: &str) -> bool {
        let delivery = self.core.cluster.handles().ok().and_then(|handles| handles.decode(handle));
        delivery.is_some_and(|(_, delivery)| delivery.queue.queue == self.queue)
    }

    /// The queue, without a query.
    ///
    /// # Errors
    /// It is paused, closed or gone.
    pub fn open_queue(&self) -> Result<Arc<QueueEntry>, &'static str> {
        match self.core.cluster.directory.find_id(self.queue) {
            Some(queue) if queue.attributes.settings.paused => Err("the queue is paused"),
            Some(queue) if !queue.attributes.closed => Ok(queue),
            _ => Err("the queue is being deleted"),
        }
    }

    /// How many more messages the queue takes at least, which is one or more.
    ///
    /// # Errors
    /// Why it takes none.
    pub async fn room(&self) -> Result<u64, String> {
        let queue = self.open_queue()?;
        self.core.check_backlog_quota(&queue).map_err(|quota| quota.to_string())?;
        if self.had_ample_room.lock().is_some_and(|at| at.elapsed() < AMPLE_ROOM_TRUSTED) {
            return Ok(AMPLE_ROOM);
        }
        let counts = self.core.cluster.replica.counts(&[queue.id]).await;
        let counts = counts.map_err(|error| ServiceError::from(error).to_string())?[0];
        let held = counts.active + counts.in_flight + counts.delayed;
        let room = queue.attributes.settings.max_messages.saturating_sub(held);
        *self.had_ample_room.lock() = (room >= AMPLE_ROOM).then(Instant::now);
        if room == 0 { Err(ServiceError::HeapFull.to_string()) } else { Ok(room) }
    }

    /// The time that so many messages should take, so that producers keep half of a rate quota. None: there is no such quota.
    pub fn pace(&self, messages: usize) -> Option<Duration> {
        let queue = self.core.cluster.directory.find_id(self.queue)?;
        let per_second = self.core.bulk_messages_max(&queue)?;
        Some(Duration::from_secs_f64(messages as f64 / per_second as f64))
    }

    /// Stores the messages of one receive, and returns an outcome for each, in order.
    pub async fn store(&self, batch: &[&Pulled]) -> Vec<Outcome> {
        let Some(queue) = self.core.cluster.directory.find_id(self.queue) else {
            return vec![Outcome::Refused; batch.len()];
        };
        let is_fifo = queue.attributes.kind != QueueKind::Standard;
        let has_dead_letters = batch.iter().any(|pulled| pulled.origin.is_some());
        let origins = if has_dead_letters { self.origins(&queue) } else { Vec::new() };
        let mut outcomes = vec![Outcome::Stored; batch.len()];
        let mut held: HashMap<Option<&str>, Outcome> = HashMap::new();
        let mut sends: BTreeMap<Option<GroupId>, (Vec<usize>, Vec<_>)> = BTreeMap::new();
        for (at, pulled) in batch.iter().enumerate() {
            let group = pulled.message.head.as_ref().and_then(|head| head.group.as_deref());
            let behind = held.get(&group).filter(|_| is_fifo).cloned();
            match behind.map_or_else(|| self.prepare(&queue, pulled, &origins), Err) {
                Ok((shard, message)) => {
                    let (places, messages) = sends.entry(shard).or_default();
                    places.push(at);
                    messages.push(message);
                }
                Err(outcome) => {
                    held.insert(group, outcome.clone());
                    outcomes[at] = outcome;
                }
            }
        }
        let queue = &*queue;
        let sends = sends.into_iter().map(|(shard, (places, messages))| async move {
            (places, self.send(queue, shard, messages).await)
        });
        for (places, sent) in join_all(sends).await {
            for at in places {
                match &sent {
                    Ok(()) => self.progress.stored(&batch[at].id),
                    Err(error) => outcomes[at] = Outcome::Later(error.to_string()),
                }
            }
        }
        outcomes
    }

    /// The shard that a message must go to, and what is sent there.
    fn prepare(
        &self,
        queue: &QueueEntry,
        pulled: &Pulled,
        origins: &[Arc<QueueEntry>],
    ) -> Result<(Option<GroupId>, (NewMessage, Bytes)), Outcome> {
        let refuse = |why: &str| {
            self.progress.refused(&pulled.id, why);
            Outcome::Refused
        };
        if let Some(flaw) = pulled.flaw {
            return Err(refuse(flaw));
        }
        // Its delay is over.
        let mut message = Outgoing { delay: Some(Duration::ZERO), ..pulled.message.clone() };
        if queue.attributes.kind != QueueKind::Standard {
            let Some(head) = message.head.as_mut().filter(|head| head.group.is_some()) else {
                return Err(refuse("it has no message group, which a FIFO queue needs"));
            };
            head.deduplication_id = Some(pulled.id.as_str().into());
        }
        check(queue, &message).map_err(|error| refuse(&error.to_string()))?;
        let origin = pulled.origin.as_deref().and_then(|name| origin_named(origins, name));
        if origin.is_none() && pulled.origin.is_some() && self.started.elapsed() < ORIGIN_AWAITED {
            let why = "dead letters wait up to a minute for the queue that they came from to be declared";
            return Err(Outcome::Later(why.into()));
        }
        // A dead letter is on the shard that its group has in its origin, because a redrive does not leave the shard.
        let shard = home(origin.unwrap_or(queue), &message);
        let (mut new, body) = parts(queue, message);
        if let Some(origin) = origin {
            new.origin = Origin::DeadLetter(PulledDeadLetter::new(origin.id, new.deduplication()));
        }
        Ok((shard, (new, body)))
    }

    /// The queues to which a redrive may take a pulled dead letter. A source can claim any origin, so these are only the team's own
    /// whose dead letters come here anyway.
    fn origins(&self, queue: &QueueEntry) -> Vec<Arc<QueueEntry>> {
        let is_one = |it: &QueueEntry| it.is_source_of(queue.id) && it.namespace() == queue.namespace();
        self.core.cluster.directory.page_after(None, usize::MAX, is_one).0
    }

    async fn send(
        &self,
        queue: &QueueEntry,
        shard: Option<GroupId>,
        messages: Vec<(NewMessage, Bytes)>,
    ) -> Result<(), ServiceError> {
        self.core.admit_messages(queue, messages.len())?;
        let (messages, bodies) = messages.into_iter().unzip();
        match self.core.cluster.node.send(queue.id, messages, bodies, shard).await {
            Reply::Sent(..) => Ok(()),
            Reply::Refused(refusal) => {
                Err(self.core.refused(&self.core.cluster.directory, refusal, queue).await)
            }
            other => Err(failure(other)),
        }
    }
}

/// The queue that drains a queue of this name, or else the one that has the name.
fn origin_named<'a>(origins: &'a [Arc<QueueEntry>], name: &str) -> Option<&'a QueueEntry> {
    let is_meant = |other: &str| short(other) == short(name);
    let drains_it = |queue: &&Arc<QueueEntry>| {
        moving::source(queue)
            .is_some_and(|it| it.url.rsplit('/').find(|it| !it.is_empty()).is_some_and(is_meant))
    };
    let found = origins.iter().find(drains_it).or_else(|| origins.iter().find(|queue| is_meant(&queue.name)));
    found.map(Arc::as_ref)
}

fn short(name: &str) -> &str {
    split(name).map_or(name, |(_, short)| short)
}
