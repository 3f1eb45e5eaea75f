//! What the wire protocols ask of the service and what it answers, free of any protocol.

mod error;
mod publish_id;
pub mod refusal;

use std::time::Duration;

use bytes::Bytes;
use cmq_engine::attributes::{QueueAttributes, QueueId};
use cmq_engine::catalogue::Labels;
use cmq_engine::head::{Attribute, MessageHead};
use cmq_engine::message::BodyRef;
use cmq_engine::shard::Counts;
use cmq_replication::GroupId;
use cmq_replication::log::keys::{message_number, message_place};

pub use error::{Class, QuotaExceeded, ServiceError};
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
pub fn stored(counts: &Counts) -> u64 {
    counts.active + counts.in_flight + counts.delayed
}

/// Number of a message: shard, log index and position in the entry, in 63 bits. Kept over a dead-letter move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MessageId(pub u64);

impl MessageId {
    /// The number of the message with this body.
    pub fn of(shard: GroupId, body: BodyRef) -> Self {
        Self(message_number(shard, body))
    }

    /// The shard and the body that it names.
    pub fn place(self) -> (GroupId, BodyRef) {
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
    /// Unix milliseconds of the send. For a message that was pulled, that is its send to the source.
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
    /// See [`cmq_engine::command::Origin::Client`].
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
