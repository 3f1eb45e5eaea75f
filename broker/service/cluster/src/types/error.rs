//! Why a call was refused, and the class by which protocols choose their code.

use cmq_engine::attributes::{DelayError, VISIBILITY_TIMEOUT_SECONDS};
use cmq_engine::catalogue::MEMBERS_MAX;
use cmq_engine::limits::{LABELS_ALL_BYTES_MAX, LABELS_BYTES_MAX};
use cmq_model::memory::Shortfall;

/// The kind of an error. Each protocol has a code for each class, and names only the errors for which it has a better one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// What the call is about does not exist.
    Missing,
    /// What the call would create exists.
    Exists,
    /// An argument is wrong.
    Invalid,
    /// The caller may not do that.
    Denied,
    /// The state of the object or of the broker does not allow the call.
    Conflict,
    /// A number or a size has reached its limit, so somebody must make room.
    OverLimit,
    /// Calls come too fast.
    Throttled,
    /// The broker cannot take the call now, and may later.
    Unavailable,
    /// The call may have been done, or not.
    Unknown,
    /// The broker has met damage or a bug.
    Internal,
}

/// Why a call was refused.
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
    /// More queues or shards would not fit into the memory of the smallest member.
    #[error(transparent)]
    QueueMemoryFull(Shortfall),
    /// Calls may not create queues (`--api-queues deny`).
    #[error("queue {0} does not exist, and this broker takes only declared queues (--api-queues deny)")]
    QueuesAreDeclared(String),
    /// Not for a caller that has a [`Scope`](crate::Scope).
    #[error("this access key is for the queues of some namespaces, and may not {0}")]
    OutOfScope(&'static str),
    /// An identity lacks a right, or is denied. The text has the remedy.
    #[error("{0}")]
    AccessDenied(String),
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
    #[error("dead-letter queue {0} would close a cycle, or form a chain where none is allowed")]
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
    /// The queue has a setting, named here, that members of the last release could not read.
    #[error(
        "{0} needs engine version 6, which begins by itself after the upgrade; leave it out until then, or run `cmq upgrade finish`"
    )]
    EngineWaits(&'static str),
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
    /// A send to this FIFO queue could overtake a message that is still at its source.
    #[error(
        "FIFO queue {0} takes no sends until its source is known to be empty, so that none overtakes a message there; retry later. \
         `cmq queues` shows the source. To send at once, remove the source from the Queue"
    )]
    SourceNotDrained(String),
    /// The namespace of the queue or topic has reached a quota (`--quotas`).
    #[error(transparent)]
    Quota(#[from] QuotaExceeded),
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
    /// The queue has used up its share of the state memory.
    #[error(
        "the broker is busy: this queue, with its dead-letter queue or its namespace, has used up its share of the memory that all queues \
         have for delayed messages, message groups and deduplication ids (raise --state-memory, or the memory limit of the pods); retry"
    )]
    MemoryFull,
    /// A bound of the broker is reached; the same call may succeed in a moment. A cause that code must recognize gets a variant instead.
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
    /// Its kind.
    pub fn class(&self) -> Class {
        match self {
            Self::QueueMissing(_) => Class::Missing,
            Self::QueueExists(_) => Class::Exists,
            Self::DeadLetterQueueMissing(_)
            | Self::DeadLetterNesting(_)
            | Self::DeadLetterTooManySources(_)
            | Self::DeadLetterKind(_)
            | Self::RewindOff(_)
            | Self::RewindTime { .. }
            | Self::RewindFifo(_)
            | Self::RewindAboveRetention(_)
            | Self::TimeToLiveNotBelowRetention(_)
            | Self::RedriveTargetMissing(_)
            | Self::RedriveKind(_)
            | Self::RedriveOfSource(_)
            | Self::MembersWrong
            | Self::NoMemberStays
            | Self::NoMajorityStays
            | Self::MessageTooLarge { .. }
            | Self::DelayTooLong(_)
            | Self::HandleInvalid
            | Self::HandleStale
            | Self::MessageGone
            | Self::HiddenTooLong => Class::Invalid,
            Self::OutOfScope(_) | Self::AccessDenied(_) => Class::Denied,
            Self::QueuesAreDeclared(_)
            | Self::RecreatedTooSoon(_)
            | Self::InUseAsDeadLetterQueue(_)
            | Self::PurgedTooSoon(..)
            | Self::KindIsFixed(_)
            | Self::EngineWaits(_)
            | Self::Declared(..)
            | Self::QueueChanged(_)
            | Self::QueueClosed(_) => Class::Conflict,
            Self::TooManyQueues(_)
            | Self::QueueMemoryFull(_)
            | Self::LabelsTooLarge(_)
            | Self::HeapFull
            | Self::TooManyInFlightOrDelayed
            | Self::Quota(QuotaExceeded::Queues(..) | QuotaExceeded::Backlog(..)) => Class::OverLimit,
            Self::QueueRate
            | Self::SourceNotDrained(_)
            | Self::ManageRate
            | Self::Quota(QuotaExceeded::Rate(..)) => Class::Throttled,
            Self::BacklogFull(_) | Self::MemoryFull | Self::Busy(_) | Self::DiskFull | Self::Stopping => {
                Class::Unavailable
            }
            Self::Unknown => Class::Unknown,
            Self::Internal(_) => Class::Internal,
        }
    }

    /// An internal error, with its line in the log.
    pub fn internal(reason: impl Into<String>) -> Self {
        let reason = reason.into();
        tracing::error!(reason, "a call failed with an internal error");
        Self::Internal(reason)
    }
}

/// Why a quota refuses a call.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QuotaExceeded {
    /// The namespace, and the queues that it may declare.
    #[error(
        "namespace {0} has reached its quota of {1} queues on this broker; delete one, or have the quota raised"
    )]
    Queues(Box<str>, u32),
    /// The namespace, and the messages per second that all brokers together admit.
    #[error(
        "namespace {0} exceeds its quota of {1} messages a second, which the brokers share equally; retry later, or have the quota raised"
    )]
    Rate(Box<str>, u32),
    /// The namespace, and the bytes that it may store.
    #[error(
        "namespace {0} has reached its backlog quota of {1} bytes; consume its messages, lower rewindSeconds if set, or have the quota raised"
    )]
    Backlog(Box<str>, u64),
}
