//! Looks at messages without consuming them, and takes chosen ones out of a queue.
//!
//! Several layers above walk over messages, so the walk is here. It checks no right, and leaves searching and decoding to a [`Sieve`].

pub mod moves;
mod newest;
pub mod page;
mod sieve;
mod stored;

use cmq_engine::browse::{MessageState, MessageView, Visited};
use cmq_replication::GroupId;
use cmq_replication::runtime::browse::{BrowseError, LookedUp};

use crate::reference::{Cursor, MessageRef};
use crate::types::{MessageId, ServiceError};

pub use moves::IfInFlight;
pub use newest::SortKey;
pub use page::Page;
pub use sieve::{Findings, Sieve, Spent};
pub use stored::StoredMessage;

/// Messages on one page.
pub const PAGE_MESSAGES_MAX: usize = 100;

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

/// The error when a shard refuses to take one more message out of the middle of a backlog.
pub const TOO_MANY_HOLES: ServiceError =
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
            body: BodyPart::None,
        }
    }
}

/// A message that was looked at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SeenMessage {
    /// Number of the message.
    pub id: MessageId,
    /// Names it in a later call, such as one that removes or returns it.
    pub reference: MessageRef,
    /// What the queue knows of it.
    pub view: MessageView,
    /// What was asked for of its body, [`LookedUp::Found`] or [`LookedUp::Damaged`].
    pub body: Option<LookedUp>,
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
