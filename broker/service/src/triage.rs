//! What an operator looks at without consuming it, and does to single messages.

use cmq_engine::attributes::{DEAD_LETTER_SOURCES_MAX, QueueAttributes};
use cmq_engine::browse::{MessageState, MessageView, Visited};
use cmq_engine::catalogue::ObjectRef;
use cmq_engine::outcome::{Handled, Refusal};
use cmq_engine::shard::Counts;
use cmq_replication::runtime::browse::{BrowseError, LookedUp};
use cmq_replication::{GroupId, Reply, Request};

use super::reference::{Cursor, MessageRef};
use super::types::{MessageId, ServiceError};
use super::{Core, Service, failure, run_to_end};

mod blocked;
mod browse;
mod dead_letters;
pub(crate) mod decode;
mod moves;
mod newest;
mod redrive;
mod replace;
mod sieve;
mod stored;
mod walk;

pub(crate) use blocked::is_stuck;
pub use browse::MessageOrder;
pub use dead_letters::GROUPED_LOOKS_MAX;
pub use decode::{DECODED_BYTES_MAX, DECODED_DEPTH_MAX};
pub use newest::SortKey;
pub use redrive::Redriven;
pub use sieve::Selection;
pub(crate) use stored::StoredMessage;

/// Messages on one page.
pub const PAGE_MESSAGES_MAX: usize = 100;
/// Queues on one page.
pub const PAGE_QUEUES_MAX: usize = 100;
/// Messages that one call looks at before it answers with what it has and a cursor.
pub const CALL_LOOKS_MAX: usize = 65_536;
/// Bytes of bodies on one page; one message may be larger.
pub const PAGE_BODY_BYTES_MAX: usize = 4 << 20;
/// Messages whose bodies one call searches.
pub const SEARCHED_MESSAGES_MAX: usize = 4_096;
/// Bytes of bodies that one call searches.
pub const SEARCHED_BYTES_MAX: usize = 64 << 20;
/// Concurrent calls that scan messages. One more gets status 503.
pub const WALKS_MAX: usize = 4;

const TOO_MANY_HOLES: ServiceError =
    ServiceError::Busy("too many messages were removed from the middle of backlogs (receive or purge these)");

/// How much of a body is wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BodyPart {
    /// Nothing.
    None,
    /// So many bytes.
    Prefix(usize),
    /// All of it.
    Whole,
}

/// Which messages are looked at, and how many.
#[derive(Clone, Debug)]
pub struct MessageQuery {
    /// States.
    pub visited: Visited,
    /// 1 to [`PAGE_MESSAGES_MAX`].
    pub limit: usize,
    /// Where to go on; None: at the beginning.
    pub cursor: Option<Cursor>,
    /// Sent at this Unix millisecond or later.
    pub sent_after_ms: Option<u64>,
    /// Sent before this Unix millisecond.
    pub sent_before_ms: Option<u64>,
    /// Received so often, or more.
    pub min_receives: u32,
    /// This message.
    pub id: Option<MessageId>,
    /// Messages of this group.
    pub group: Option<String>,
    /// Messages whose body contains this.
    pub contains: Option<String>,
    /// How much of the bodies is wanted.
    pub body: BodyPart,
}

impl MessageQuery {
    /// Every message.
    pub fn all(limit: usize) -> Self {
        Self {
            visited: Visited::STORED,
            limit,
            cursor: None,
            sent_after_ms: None,
            sent_before_ms: None,
            min_receives: 0,
            id: None,
            group: None,
            contains: None,
            body: BodyPart::None,
        }
    }
}

/// A message that was looked at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeenMessage {
    /// Number of the message.
    pub id: MessageId,
    /// Names it for [`Service::remove_message`] and [`Service::return_message`].
    pub reference: MessageRef,
    /// What the queue knows of it.
    pub view: MessageView,
    /// What was asked for of its body, [`LookedUp::Found`] or [`LookedUp::Damaged`].
    pub body: Option<LookedUp>,
}

/// One page of a walk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessagePage {
    /// Perhaps none, for a bound may have stopped the search.
    pub messages: Vec<SeenMessage>,
    /// Where to go on; None: the walk is over.
    pub cursor: Option<Cursor>,
    /// Messages that were looked at.
    pub looked_at: usize,
}

/// How an operator names a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageName {
    /// By where it stands: found at once.
    Reference(MessageRef),
    /// By its number, which has to be searched for.
    Id(MessageId),
}

/// A queue in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueOverview {
    /// Name on the wire.
    pub name: String,
    /// All attributes.
    pub attributes: QueueAttributes,
    /// The manifest or object that declares it.
    pub owner: Option<ObjectRef>,
    /// Counts, summed over all shards.
    pub counts: Counts,
}

/// What is known of a queue beside its description.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueDetails {
    /// The manifest or object that declares it.
    pub owner: Option<ObjectRef>,
    /// Counts on each shard.
    pub shards: Vec<(GroupId, Counts)>,
    /// Queues whose dead letters it takes.
    pub dead_letter_sources: Vec<String>,
}

/// Why an operator's call was refused.
#[derive(Debug, thiserror::Error)]
pub enum TriageError {
    /// For a reason that every call can have.
    #[error(transparent)]
    Service(#[from] ServiceError),
    /// The cursor is of another queue.
    #[error("the cursor is of another queue")]
    CursorElsewhere,
    /// The queue was purged since the walk began.
    #[error("the queue was purged after the first page: list it again without a cursor")]
    CursorOutdated,
    /// No such message, any more.
    #[error("the message is deleted, expired or moved, has another ref now, or never was in this queue")]
    MessageMissing,
    /// The message may be there, but was not found.
    #[error(
        "the message is not among the first {CALL_LOOKS_MAX} messages and groups of the queue: list the messages with id=… and \
         follow the cursor, then use the ref of the message"
    )]
    NotFoundWithinBound,
    /// It is ready already, or was handed out again.
    #[error("the message is ready already, or was handed out again since it was listed: list it again")]
    WrongState,
    /// It is no dead letter, is in flight, or its queue takes it no more.
    #[error(
        "the broker cannot move the message: it must be ready, and its source, or the queue in \"to\", must exist, be of the same kind and \
         take messages"
    )]
    CannotGo,
    /// The one before is not over.
    #[error("a redrive of this queue is running: wait for its end, or stop it")]
    RedriveRunning,
}

impl From<BrowseError> for TriageError {
    fn from(error: BrowseError) -> Self {
        Self::Service(match error {
            BrowseError::Query(error) => error.into(),
            BrowseError::NoHolder => ServiceError::Busy("no broker that stores the messages answers"),
            BrowseError::Store(error) => ServiceError::internal(format!("cannot read messages: {error}")),
        })
    }
}

impl Service {
    /// Lists queues whose name contains `search` and comes behind `after`, in the order of names; answers also whether
    /// there are more.
    ///
    /// # Errors
    /// When the broker cannot take the call now.
    pub async fn overview(
        &self,
        search: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<QueueOverview>, bool), TriageError> {
        let (entries, has_more) =
            self.directory.page_after(after, limit.min(PAGE_QUEUES_MAX), |entry| entry.name.contains(search));
        let ids: Vec<_> = entries.iter().map(|entry| entry.id).collect();
        let counts = self.core.replica.counts(&ids).await.map_err(ServiceError::from)?;
        let queues = entries.iter().zip(counts).map(|(entry, counts)| QueueOverview {
            name: entry.name.to_string(),
            attributes: entry.attributes.clone(),
            owner: entry.owner.as_ref().map(|owner| owner.object.clone()),
            counts,
        });
        Ok((queues.collect(), has_more))
    }

    /// What is known of a queue beside [`Service::describe_queue`].
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn details(&self, queue: &str) -> Result<QueueDetails, TriageError> {
        let entry = self.find(queue).await?;
        let id = entry.id;
        let shards = self.core.replica.counts_by_shard(&[id]).await.map_err(ServiceError::from)?.concat();
        let sources = self.directory.list_sources(id, "", 0, DEAD_LETTER_SOURCES_MAX.into());
        Ok(QueueDetails {
            owner: entry.owner.as_ref().map(|owner| owner.object.clone()),
            shards,
            dead_letter_sources: sources.queues.into_iter().map(|queue| queue.name).collect(),
        })
    }

    /// Deletes a message whatever its state. A handle of it is stale afterwards.
    ///
    /// # Errors
    /// Queue or message missing, or the broker cannot take the call now.
    pub async fn remove_message(&self, queue: &str, name: MessageName) -> Result<MessageRef, TriageError> {
        let found = self.locate(queue, name).await?;
        let log = move |queue: &str| {
            tracing::info!(queue, reference = %found.encode(), "message deleted by an operator");
        };
        self.core
            .operate(queue, Request::Remove { shard: found.shard, message: found.delivery }, log)
            .await?;
        Ok(found)
    }

    /// Makes a message ready that is in flight or delayed. The handle of that delivery is stale afterwards.
    ///
    /// # Errors
    /// Queue or message missing, the message is in another state, or the broker cannot take the call now.
    pub async fn return_message(&self, queue: &str, name: MessageName) -> Result<MessageRef, TriageError> {
        let found = self.locate(queue, name).await?;
        let log = move |queue: &str| {
            tracing::info!(queue, reference = %found.encode(), "message returned by an operator");
        };
        self.core
            .operate(queue, Request::Return { shard: found.shard, message: found.delivery }, log)
            .await?;
        Ok(found)
    }

    /// Finds out where a message stands.
    async fn locate(&self, queue: &str, name: MessageName) -> Result<MessageRef, TriageError> {
        let entry = self.find(queue).await?;
        match name {
            MessageName::Reference(found) if found.delivery.queue.queue == entry.id => Ok(found),
            MessageName::Reference(_) => Err(TriageError::MessageMissing),
            MessageName::Id(id) => {
                let query = MessageQuery { id: Some(id), ..MessageQuery::all(1) };
                let page = self.messages(queue, query).await?;
                match (page.messages.first(), page.cursor) {
                    (Some(seen), _) => Ok(seen.reference),
                    (None, None) => Err(TriageError::MessageMissing),
                    (None, Some(_)) => Err(TriageError::NotFoundWithinBound),
                }
            }
        }
    }
}

impl Core {
    /// Changes a message, and then calls `log` with the name of its queue. Both go on when the caller leaves.
    async fn operate(
        &self,
        queue: &str,
        request: Request,
        log: impl FnOnce(&str) + Send + 'static,
    ) -> Result<(), TriageError> {
        let (node, name) = (self.node.clone(), queue.to_owned());
        let change = async move {
            let reply = node.request(request).await;
            if matches!(reply, Reply::Handled(Handled::Done)) {
                log(&name);
            }
            reply
        };
        match run_to_end(change).await? {
            Reply::Handled(Handled::Done) => Ok(()),
            Reply::Handled(Handled::Missing) => Err(TriageError::MessageMissing),
            Reply::Handled(Handled::Unsuited) => Err(TriageError::WrongState),
            Reply::Refused(Refusal::QueueMissing) => Err(ServiceError::QueueMissing(queue.into()).into()),
            Reply::Refused(_) => Err(TOO_MANY_HOLES.into()),
            other => Err(failure(other).into()),
        }
    }
}

impl SeenMessage {
    /// A message as the engine shows it, with its body if that was read.
    pub fn new(shard: GroupId, view: MessageView, body: Option<LookedUp>) -> Self {
        Self {
            id: MessageId::of(shard, view.slot.body),
            reference: MessageRef { shard, delivery: view.id },
            view,
            body,
        }
    }

    /// `ready`, `in_flight`, `delayed` or `deleted`.
    pub fn state(&self) -> &'static str {
        match self.view.state {
            MessageState::Ready => "ready",
            MessageState::InFlight { .. } => "in_flight",
            MessageState::Delayed { .. } => "delayed",
            MessageState::Deleted => "deleted",
        }
    }
}
