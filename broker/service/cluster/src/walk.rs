//! Looks at messages without consuming them, and takes chosen ones out of a queue.
//!
//! Several layers above walk over messages, so the walk is here. It checks no right, and leaves searching and decoding to a [`Sieve`].

mod horizon;
mod newest;
pub mod page;
mod sieve;
mod stored;
mod take;

use std::collections::BTreeSet;
use std::sync::Arc;

use cmq_engine::browse::{MessageState, MessageView, Visited};
use cmq_engine::ledger::RemovalCause;
use cmq_engine::message::LaneId;
use cmq_replication::GroupId;
use cmq_replication::runtime::browse::{BrowseError, LookedUp};

use crate::reference::{Cursor, MessageRef};
use crate::types::{MessageId, ServiceError};

pub use horizon::Horizon;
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
    /// An epoch of the queue that is in the trash. None: the present one.
    pub epoch: Option<u32>,
    /// States.
    pub visited: Visited,
    /// 1 to [`PAGE_MESSAGES_MAX`] for a list, and up to [`TAKE_MESSAGES_MAX`](cmq_engine::limits::TAKE_MESSAGES_MAX) for a take.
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
    /// These messages.
    pub ids: Option<Arc<BTreeSet<MessageId>>>,
    /// Messages that were stored by then.
    pub horizon: Option<Horizon>,
    /// Also those beyond the horizon that name no sender, and so may be copies of an earlier publish.
    pub finds_late_copies: bool,
    /// Messages of this group.
    pub group: Option<String>,
    /// How much of the bodies is wanted.
    pub body: BodyPart,
}

impl MessageQuery {
    /// Every message.
    pub fn all(limit: usize) -> Self {
        Self {
            epoch: None,
            visited: Visited::STORED,
            limit,
            cursor: None,
            sent_after_ms: None,
            sent_before_ms: None,
            min_receives: 0,
            id: None,
            ids: None,
            horizon: None,
            finds_late_copies: false,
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

    /// In a FIFO queue, this stands for its group.
    pub fn lane(&self) -> (GroupId, LaneId) {
        (self.reference.shard, self.view.id.lane)
    }

    /// `ready`, `in_flight`, `delayed`, `deleted`, `expired` or `discarded`.
    pub fn state(&self) -> &'static str {
        match self.view.state {
            MessageState::Ready => "ready",
            MessageState::InFlight { .. } => "in_flight",
            MessageState::Delayed { .. } => "delayed",
            MessageState::Deleted => "deleted",
            MessageState::Trashed { cause: RemovalCause::Expired, .. } => "expired",
            MessageState::Trashed { .. } => "discarded",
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
    /// No message of the place can go there. The text says what to do instead.
    #[error("{0}")]
    NoWay(&'static str),
    /// The engine version in force cannot do it.
    #[error(
        "this needs engine version 6, which begins by itself after the upgrade; to begin it now, run `cmq upgrade finish`"
    )]
    UpgradeUnfinished,
    /// The one before is not over.
    #[error("a redrive of this queue is running: wait for its end, or stop it")]
    RedriveRunning,
}

impl From<BrowseError> for ServiceError {
    fn from(error: BrowseError) -> Self {
        match error {
            BrowseError::Query(error) => error.into(),
            BrowseError::NoHolder => Self::Busy("no broker that stores the messages answers"),
            BrowseError::Store(error) => Self::internal(format!("cannot read messages: {error}")),
        }
    }
}

impl From<BrowseError> for TriageError {
    fn from(error: BrowseError) -> Self {
        Self::Service(error.into())
    }
}
