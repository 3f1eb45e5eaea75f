//! One subscription's copy of a message, and its form in a queue and in an outbox.

mod format;
pub(crate) mod origin;
mod oversize;

use bytes::Bytes;
use cmq_cluster::types::{MessageId, Outgoing, PublishId};
use cmq_engine::attributes::{QueueId, QueueKind};
use cmq_engine::catalogue::{QueueEntry, Role};
use cmq_engine::head::{ATTRIBUTES_MAX, Attribute, MessageHead};
use cmq_engine::message::DEFAULT_LANE;
use cmq_engine::transfer::Sequence;
use cmq_replication::{GroupId, Received};
use xxhash_rust::xxh3::xxh3_128_with_seed;

use crate::envelope::Contents;
use crate::{Format, Subscription};

/// Sets the stream of a replay apart from that of the outbox on the same shard.
const REPLAY_STREAM: u32 = 1 << u16::BITS;
/// In an outbox, precedes the number of the order that a copy waits for.
const WAITS_FOR: char = '#';

/// What an endpoint gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PushMessage {
    /// The same for all subscribers and tries.
    pub id: PublishId,
    /// What the body is.
    pub kind: MessageKind,
    /// In the format that the subscription had at the publish, or at the redrive.
    pub body: Bytes,
    /// Tags of CMQ, or the one for [`PushMessage::topic_arn`].
    pub tags: Vec<Box<str>>,
}

/// What the body of a copy is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageKind {
    /// A notification, as it was published.
    Raw,
    /// A notification in the JSON of SNS or CMQ.
    Envelope,
    /// The request to confirm a subscription.
    SubscriptionConfirmation,
    /// The notice that a subscription is gone.
    UnsubscribeConfirmation,
}

impl MessageKind {
    const ALL: [Self; 4] =
        [Self::Raw, Self::Envelope, Self::SubscriptionConfirmation, Self::UnsubscribeConfirmation];

    fn of_label(label: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.label() == label)
    }

    /// How an outbox stores it.
    fn label(self) -> &'static str {
        match self {
            Self::Raw => "raw",
            Self::Envelope => "envelope",
            Self::SubscriptionConfirmation => "subscribe",
            Self::UnsubscribeConfirmation => "unsubscribe",
        }
    }
}

/// The stored message that a copy is made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Source {
    pub(crate) queue: QueueId,
    id: MessageId,
    /// Whether it leaves its queue in the order of ids, so that a watermark can recognise it. Otherwise a hash does, for five minutes.
    pub(crate) is_sequenced: bool,
    /// Hash of the content that an operator gave the copy; 0 if it is not edited.
    edit: u64,
    /// Its number in the stream of its subscription's replays, if it is a record of the archive.
    pub(crate) replayed: Option<u64>,
}

impl Source {
    pub(crate) fn of(Received { shard, delivery, .. }: &Received) -> Self {
        let id = MessageId::of(*shard, delivery.body);
        Self {
            is_sequenced: delivery.id.lane == DEFAULT_LANE,
            ..Self::unordered(delivery.id.queue.queue, id)
        }
    }

    /// A record of an archive. The outbox keeps the watermarks, because those of two subscriptions to one queue must differ.
    pub(crate) fn replayed(subscription: QueueId, record: MessageId, number: u64) -> Self {
        Self { is_sequenced: true, replayed: Some(number), ..Self::unordered(subscription, record) }
    }

    /// A source whose messages may come in any order, as those of a redrive do.
    pub fn unordered(queue: QueueId, id: MessageId) -> Self {
        Self::edited(queue, id, 0)
    }

    /// An edit is no repetition of the original, or of another edit.
    pub fn edited(queue: QueueId, id: MessageId, edit: u64) -> Self {
        Self { queue, id, is_sequenced: false, edit, replayed: None }
    }

    pub(crate) fn id(self) -> MessageId {
        self.id
    }

    pub(crate) fn shard(self) -> GroupId {
        self.id.place().0
    }

    pub(crate) fn sequence(self) -> Option<Sequence> {
        let (shard, body) = self.id.place();
        let (stream, number) = self.replayed.map_or((0, body.packed()), |number| (REPLAY_STREAM, number));
        self.is_sequenced.then(|| Sequence::new(self.queue, stream | u32::from(shard.0), number))
    }

    pub(crate) fn hash(self, subscription: &Subscription) -> u128 {
        xxh3_128_with_seed(subscription.uuid.as_bytes(), self.id.0 ^ self.edit)
    }
}

/// A rendered message on its way to one subscription.
#[derive(Clone, Debug)]
pub struct MessageCopy {
    /// What the subscriber gets.
    pub message: PushMessage,
    /// What a queue gets beside the body.
    pub head: MessageHead,
    /// None: it is being published.
    pub source: Option<Source>,
    /// Whether a fan-out of engine version 2 may have delivered it. It then keeps the hash of its source on its way through the outbox.
    pub is_in_doubt: bool,
    /// The number of the order whose replay must be over before this live copy leaves the outbox of a FIFO topic.
    pub waits_for: Option<u32>,
    /// Set if no queue could store its envelope, so that it is raw and must be parked: the error that tells the subscriber so.
    pub oversize: Option<&'static str>,
    /// The tries to deliver it, including the present one.
    pub attempts: u32,
}

impl MessageCopy {
    /// A copy of a publish on its first try, with an empty head.
    pub fn new(message: PushMessage) -> Self {
        Self {
            message,
            head: MessageHead::default(),
            source: None,
            is_in_doubt: false,
            waits_for: None,
            oversize: None,
            attempts: 1,
        }
    }

    /// Bytes of the body and the attributes.
    pub fn size(&self) -> usize {
        self.message.body.len() + self.head.attributes.iter().map(Attribute::size).sum::<usize>()
    }

    /// Whether the message, as it was published, is within the size limits of a queue. No protocol lets consumers expect an empty body.
    pub fn fits(&self, queue: &QueueEntry) -> bool {
        let limit = queue.attributes.settings.max_message_bytes as usize;
        !self.message.body.is_empty()
            && (self.counted_size() <= limit
                || self.contents().is_some_and(|contents| contents.size() <= limit))
    }

    /// Whether it fits its target queue, in the format of its subscription.
    pub fn suits(&self, subscription: &Subscription, queue: &QueueEntry) -> bool {
        let can_be_raw = || self.contents().is_none_or(|contents| contents.attributes() <= ATTRIBUTES_MAX);
        self.oversize.is_none()
            && self.fits(queue)
            && (subscription.settings.format != Format::Raw || can_be_raw())
    }

    fn contents(&self) -> Option<Contents> {
        if self.message.kind == MessageKind::Envelope { Contents::of(&self.message.body) } else { None }
    }

    pub(crate) fn for_queue(&self, subscription: &Subscription, queue: &QueueEntry) -> Outgoing {
        let mut head = self.head.clone();
        if queue.attributes.kind == QueueKind::Standard && queue.role == Role::Queue {
            head.deduplication_id = None;
            // As in SNS, only a standard topic passes groups on to a standard queue.
            head.group.take_if(|_| subscription.is_fifo());
        }
        let head = (head != MessageHead::default()).then(|| Box::new(head));
        Outgoing { head, ..Outgoing::text(self.message.body.clone()) }
    }

    /// All ten attributes stay free: the sender holds the kind, and the deduplication id the publish id. On a FIFO topic, the source that
    /// is in doubt or the order that it waits for, and then the real deduplication id, follow that, each after a space.
    pub fn for_outbox(&self, is_fifo: bool) -> Outgoing {
        let mut ids = self.message.id.to_string();
        if is_fifo {
            let in_doubt = self.source.filter(|_| self.is_in_doubt).map(|source| source.id.0.to_string());
            let waits_for = self.waits_for.map(|order| format!("{WAITS_FOR}{order}"));
            ids.extend([
                " ",
                &waits_for.or(in_doubt).unwrap_or_default(),
                " ",
                self.head.deduplication_id.as_deref().unwrap_or_default(),
            ]);
        }
        let head = MessageHead {
            deduplication_id: Some(ids.into()),
            sender: Some(self.message.kind.label().into()),
            tags: self.message.tags.clone(),
            ..self.head.clone()
        };
        Outgoing { head: Some(Box::new(head)), ..Outgoing::text(self.message.body.clone()) }
    }

    /// Reads what [`MessageCopy::for_outbox`] made.
    pub fn from_outbox(head: &[u8], body: Bytes, source: Source) -> Option<Self> {
        let mut head = MessageHead::decode(head).ok()?;
        let (ids, kind) = (head.deduplication_id.take()?, MessageKind::of_label(&head.sender.take()?)?);
        let mut ids = ids.splitn(3, ' ');
        let id = PublishId::parse(ids.next()?)?;
        let note = ids.next().unwrap_or_default();
        let in_doubt = note.parse().ok().map(|id| Source::unordered(source.queue, MessageId(id)));
        let waits_for = note.strip_prefix(WAITS_FOR).and_then(|order| order.parse().ok());
        head.deduplication_id = ids.next().filter(|id| !id.is_empty()).map(Into::into);
        let tags = std::mem::take(&mut head.tags);
        Some(Self {
            head,
            source: in_doubt.or(Some(source)),
            waits_for,
            ..Self::new(PushMessage { id, kind, body, tags })
        })
    }
}
