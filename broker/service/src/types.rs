//! What the wire protocols ask of the service and what it answers, free of any protocol.

pub(crate) mod causes;
mod publish_id;

use std::time::Duration;

use bytes::Bytes;
use cmq_engine::attributes::{DelayError, QueueAttributes, QueueId, VISIBILITY_TIMEOUT_SECONDS};
use cmq_engine::catalogue::{Labels, MEMBERS_MAX};
use cmq_engine::head::{Attribute, MessageHead};
use cmq_engine::limits::{LABELS_ALL_BYTES_MAX, LABELS_BYTES_MAX};
use cmq_engine::message::BodyRef;
use cmq_engine::shard::Counts;
use cmq_replication::GroupId;
use cmq_replication::keys::{message_number, message_place};

pub use causes::BusyCause;
pub use publish_id::PublishId;

/// Messages of one send, receive or delete at most.
///
/// Beyond it: the caller gets code 4000, module 10370.
pub const BATCH_MESSAGES_MAX: usize = 16;
/// Queues that one page of a listing holds at most.
pub const LIST_PAGE_MAX: usize = 50;
/// Bytes of a name that a call may ask for: it may go into the log. No protocol makes a queue with a longer one.
pub const NAME_BYTES_MAX: usize = 512;

/// Messages that are ready, in flight or delayed.
pub(crate) fn stored(counts: &Counts) -> u64 {
    counts.active + counts.in_flight + counts.delayed
}

/// Number of a message: shard, log index and position in the entry, in 63 bits. Kept over a dead-letter move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MessageId(pub u64);

impl MessageId {
    /// The number of the message with this body.
    pub(super) fn of(shard: GroupId, body: BodyRef) -> Self {
        Self(message_number(shard, body))
    }

    /// The shard and the body that it names.
    pub(super) fn place(self) -> (GroupId, BodyRef) {
        message_place(self.0)
    }
}

/// One row of a queue listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueSummary {
    /// Number of the queue.
    pub id: QueueId,
    /// Name on the wire.
    pub name: String,
}

/// One page of a queue listing, in the order of names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueuePage {
    /// How many queues match, on all pages.
    pub total: usize,
    /// The queues of this page.
    pub queues: Vec<QueueSummary>,
}

/// Everything that is known of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueDescription {
    /// Number of the queue.
    pub id: QueueId,
    /// Name on the wire.
    pub name: String,
    /// The settable attributes.
    pub attributes: QueueAttributes,
    /// Texts that clients keep with the queue.
    pub labels: Labels,
    /// Name of the dead-letter queue, where one is set.
    pub dead_letter_queue: Option<String>,
    /// Unix milliseconds of the creation.
    pub created_ms: u64,
    /// Unix milliseconds of the last change of an attribute or label.
    pub modified_ms: u64,
    /// Counts, summed over all shards.
    pub counts: Counts,
}

/// What a deletion does if other queues send their dead letters to the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfInUse {
    /// The queue stays.
    Refuse,
    /// They go on without a dead-letter queue, until one of the same name is created.
    Unbind,
}

/// A message that was handed out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReceivedMessage {
    /// Number of the message.
    pub id: MessageId,
    /// Names this delivery; matches `^[A-Za-z0-9_-]{1,256}$`.
    pub receipt_handle: String,
    /// The body as it was sent.
    pub body: Bytes,
    /// What came beside the body.
    pub head: MessageHead,
    /// Unix milliseconds of the send.
    pub sent_ms: u64,
    /// Unix milliseconds of the first receive.
    pub first_received_ms: u64,
    /// Unix milliseconds at which this delivery's lease ends.
    pub visible_again_ms: u64,
    /// How often the message was received, this time included.
    pub receive_count: u32,
    /// The queue that gave it up; None for a message that was sent to its queue.
    pub dead_letter_source: Option<QueueId>,
}

/// A message to send.
#[derive(Clone, Debug, Default)]
pub struct Outgoing {
    /// Not empty.
    pub body: Bytes,
    /// None: the queue's own delay.
    pub delay: Option<Duration>,
    /// See [`cmq_engine::command::NewMessage::priority`].
    pub priority: u8,
    /// What it carries beside its text; None: nothing.
    pub head: Option<Box<MessageHead>>,
}

impl Outgoing {
    /// Nothing but a text.
    pub fn text(body: impl Into<Bytes>) -> Self {
        Self { body: body.into(), ..Self::default() }
    }

    /// Bytes that count against the limit of the queue: the text, and names, types and values of the attributes.
    pub fn size(&self) -> usize {
        let attributes = self.head.iter().flat_map(|head| &head.attributes);
        self.body.len() + attributes.map(Attribute::size).sum::<usize>()
    }
}

/// Why a call was refused. Every protocol maps each of these to its own code and text.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ServiceError {
    /// No queue of this name.
    #[error("queue {0} does not exist")]
    QueueMissing(String),
    /// A queue of this name, or of one that differs only in case, exists.
    #[error("queue {0} exists already")]
    QueueExists(String),
    /// As many queues as the Broker takes.
    #[error("the limit of {0} queues is reached")]
    TooManyQueues(usize),
    /// Calls may not create queues (`--api-queues deny`).
    #[error("queue {0} does not exist, and this broker takes only declared queues (--api-queues deny)")]
    QueuesAreDeclared(String),
    /// Not for a caller that has a [`Scope`](super::Scope).
    #[error("this access key is for the queues of some namespaces, and may not {0}")]
    OutOfScope(&'static str),
    /// An identity lacks a right, or is denied. The text has the remedy.
    #[error("{0}")]
    AccessDenied(String),
    /// A declaration has grants while engine version 1 is in force.
    #[error(
        "grants need engine version 2, which begins when all brokers have run this release for 24 hours (--upgrade-wait). To begin now, \
         and give up the rollback, finish the upgrade: POST /api/v1/upgrade/finish, or the Broker annotation cmq.dev/finish-upgrade"
    )]
    GrantsNeedUpgrade,
    /// The name was in use until a moment ago (`--recreate-wait`).
    #[error("queue {0} was deleted a moment ago")]
    RecreatedTooSoon(String),
    /// The queue serves others as dead-letter queue.
    #[error("queue {0} is the dead-letter queue of another queue")]
    InUseAsDeadLetterQueue(String),
    /// The named dead-letter queue does not exist, or is closed.
    #[error("dead-letter queue {0} does not exist, or is being deleted")]
    DeadLetterQueueMissing(String),
    /// Dead-letter queues would form a cycle, or a chain where none is allowed.
    #[error(
        "dead-letter queue {0} would close a cycle, or form a chain before the upgrade from 0.1 is finished"
    )]
    DeadLetterNesting(String),
    /// The dead-letter queue is used by as many queues as allowed.
    #[error("dead-letter queue {0} is used by as many queues as allowed")]
    DeadLetterTooManySources(String),
    /// The queue was purged less than so many seconds ago (`--purge-wait`).
    #[error("queue {0} was purged a moment ago")]
    PurgedTooSoon(String, u64),
    /// The queue keeps no deleted messages.
    #[error("queue {0} cannot be rewound: it keeps no deleted messages; set rewindSeconds above 0")]
    RewindOff(String),
    /// The start lies before the reach of rewinding, or in the future.
    #[error("the start of a rewind must be between {earliest} and now, in Unix seconds")]
    RewindTime {
        /// Unix seconds of the earliest start that would do.
        earliest: u64,
    },
    /// A FIFO queue cannot keep deleted messages.
    #[error("queue {0} is FIFO, so its rewind time must be 0")]
    RewindFifo(String),
    /// A FIFO queue needs a FIFO dead-letter queue, a standard queue a standard one.
    #[error("dead-letter queue {0} is FIFO and the queue is not, or the reverse")]
    DeadLetterKind(String),
    /// Whether a queue is FIFO is fixed when it is created.
    #[error("queue {0} exists, and whether it is FIFO cannot be changed, nor the scope of its deduplication")]
    KindIsFixed(String),
    /// Deleted messages would be kept longer than messages live.
    #[error("queue {0} has a rewind time above its retention time")]
    RewindAboveRetention(String),
    /// Messages would expire before they are old enough for the dead-letter queue.
    #[error("messages of queue {0} would expire before they are old enough for the dead-letter queue")]
    TimeToLiveNotBelowRetention(String),
    /// The labels of the queue, or of all queues, would have more bytes than allowed.
    #[error(
        "the tags and other texts of queue {0} are too long: a queue may have {own} KiB of them, and all queues {all} MiB, \
         of which each namespace has a share",
        own = LABELS_BYTES_MAX >> 10,
        all = LABELS_ALL_BYTES_MAX >> 20
    )]
    LabelsTooLarge(String),
    /// The queue is declared by a manifest or a cluster object, which owns it.
    #[error("queue {0} is declared by {1}; change that object, or its file, instead")]
    Declared(String, String),
    /// The queue that a redrive names does not exist, is the same queue, or is closed.
    #[error("queue {0} cannot take the messages: it does not exist, is the same queue, or is being deleted")]
    RedriveTargetMissing(String),
    /// Where one of the two queues is FIFO, messages only go back to the queue that gave them up.
    #[error("queue {0} cannot take the messages: from or to a FIFO queue, they only go to their source")]
    RedriveKind(String),
    /// Its messages would only change their order.
    #[error("queue {0} has a dead-letter queue: redrive that one, or name a target if it is not FIFO")]
    RedriveOfSource(String),
    /// A list of members names a slot twice, or one that there cannot be.
    #[error("each member needs its own slot, from 1 to {MEMBERS_MAX}")]
    MembersWrong,
    /// A list of members has none that has data.
    #[error("keep at least one current member, with the same volume: the others get their data from it")]
    NoMemberStays,
    /// A list of members would leave too few in reach to take another one.
    #[error(
        "most of the members that vote must be there, and keep their slot, volume and address: change one, and wait until it votes. \
         An address cannot change while a member is removed"
    )]
    NoMajorityStays,
    /// The queue changed while the call was on its way.
    #[error("queue {0} changed meanwhile; look at it again")]
    QueueChanged(String),
    /// Nobody declares the queue any more: it takes no messages, and goes when it is empty.
    #[error("queue {0} accepts no messages: it will be deleted when it is empty")]
    QueueClosed(String),
    /// A body is larger than the queue allows.
    #[error("the message has {size} bytes, the queue allows {limit}")]
    MessageTooLarge {
        /// Bytes of the body.
        size: usize,
        /// What the queue allows.
        limit: u32,
    },
    /// A message would be gone before its delay ends.
    #[error(transparent)]
    DelayTooLong(DelayError),
    /// The queue holds as many messages as it may.
    #[error("the queue has as many messages as allowed: raise its maxMessages (maxMsgHeapNum in CMQ)")]
    HeapFull,
    /// As many messages are out or delayed as the queue allows.
    #[error(
        "too many messages are in flight or delayed: raise maxInFlight of the queue for receives, or maxDelayed for sends"
    )]
    TooManyInFlightOrDelayed,
    /// The queue is called more often than it may be (`--queue-rate`).
    #[error("too many calls of this queue")]
    QueueRate,
    /// The namespace of the queue or topic has reached a quota (`--quotas`).
    #[error(transparent)]
    Quota(#[from] causes::QuotaExceeded),
    /// Calls about queues come more often than they may (`--manage-rate`).
    #[error("too many calls that manage queues")]
    ManageRate,
    /// The handle was not made here, or names no message of this queue.
    #[error("the receipt handle is invalid")]
    HandleInvalid,
    /// The lease of this handle has ended, or a later receive replaced it, or the message is deleted.
    #[error("the receipt handle is no longer valid")]
    HandleStale,
    /// The message of this handle is deleted or moved away.
    #[error("the message does not exist any more")]
    MessageGone,
    /// The message would be hidden for longer than it may be after one receive.
    #[error("a message may be hidden for {} s in all after a receive", VISIBILITY_TIMEOUT_SECONDS.end())]
    HiddenTooLong,
    /// A subscription that misses nothing is at its bound, so no subscriber got the message. The text names it, or its namespace.
    #[error(
        "the message was not published, because the backlog of {0} is full. Repair its target, and redrive its parked messages; \
         `cmq status` says why it fails. To let it miss messages instead, set whenBacklogFull: Suspend on the topic"
    )]
    BacklogFull(String),
    /// A bound of the broker is reached; the same call may succeed in a moment.
    #[error("the broker is busy: {0}; retry")]
    Busy(&'static str),
    /// What became of the call is not known: most often, other brokers did not say it in time.
    #[error(
        "the call may have been done, or not: the broker could not find out; look before you repeat what must not happen twice"
    )]
    Unknown,
    /// The disk has no room for more messages; receives and deletes go on.
    #[error("the disk is full; retry when messages have been deleted")]
    DiskFull,
    /// The broker is stopping; another one, or this one after its start, takes the call.
    #[error("the broker is stopping; retry")]
    Stopping,
    /// The broker met damage or a bug; its log has the details.
    #[error("internal error: {0}")]
    Internal(String),
}

impl ServiceError {
    /// An internal error, with its line in the log.
    pub(super) fn internal(reason: impl Into<String>) -> Self {
        let reason = reason.into();
        tracing::error!(reason, "a call failed with an internal error");
        Self::Internal(reason)
    }
}
