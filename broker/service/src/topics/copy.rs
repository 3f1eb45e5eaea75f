//! One subscription's copy of a message, and its form in a queue and in an outbox.

use bytes::Bytes;
use cmq_engine::attributes::QueueKind;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::head::{Attribute, MessageHead};

use super::PublishId;
use crate::types::{MessageId, Outgoing};

/// What an endpoint gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PushMessage {
    /// The same for all subscribers and tries.
    pub id: PublishId,
    /// What the body is.
    pub kind: MessageKind,
    /// In the format that the subscription had at the publish.
    pub body: Bytes,
    /// Tags of CMQ.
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

/// A rendered message on its way to one subscription.
#[derive(Clone, Debug)]
pub(super) struct MessageCopy {
    pub(super) message: PushMessage,
    /// What a queue gets beside the body.
    pub(super) head: MessageHead,
    /// The message in the queue of a FIFO topic that it is a copy of.
    pub(super) source: Option<MessageId>,
    /// Whether it could not be rendered as its target wants it.
    pub(super) is_unfit: bool,
}

impl MessageCopy {
    pub(super) fn new(message: PushMessage) -> Self {
        Self { message, head: MessageHead::default(), source: None, is_unfit: false }
    }

    /// Bytes that count against the limit of a queue.
    pub(super) fn size(&self) -> usize {
        self.message.body.len() + self.head.attributes.iter().map(Attribute::size).sum::<usize>()
    }

    pub(super) fn fits(&self, queue: &QueueEntry) -> bool {
        self.size() <= queue.attributes.max_message_bytes as usize
    }

    pub(super) fn for_queue(&self, queue: &QueueEntry) -> Outgoing {
        let mut head = self.head.clone();
        if queue.attributes.kind == QueueKind::Standard {
            head.deduplication_id = None;
            // As in SNS, only a standard topic passes groups on to a standard queue.
            head.group.take_if(|_| self.source.is_some());
        }
        let head = (head != MessageHead::default()).then(|| Box::new(head));
        Outgoing { head, ..Outgoing::text(self.message.body.clone()) }
    }

    /// An outbox has no use for a deduplication id or a sender, so these hold the publish id and the kind. All ten attributes stay free.
    pub(super) fn for_outbox(&self) -> Outgoing {
        let head = MessageHead {
            deduplication_id: Some(self.message.id.to_string().into()),
            sender: Some(self.message.kind.label().into()),
            tags: self.message.tags.clone(),
            ..self.head.clone()
        };
        Outgoing { head: Some(Box::new(head)), ..Outgoing::text(self.message.body.clone()) }
    }

    /// Reads what [`MessageCopy::for_outbox`] made.
    pub(super) fn from_outbox(head: &[u8], body: Bytes) -> Option<Self> {
        let mut head = MessageHead::decode(head).ok()?;
        let (id, label) = (PublishId::parse(&head.deduplication_id.take()?)?, head.sender.take()?);
        let kind = MessageKind::ALL.into_iter().find(|kind| kind.label() == &*label)?;
        let tags = std::mem::take(&mut head.tags);
        Some(Self { head, ..Self::new(PushMessage { id, kind, body, tags }) })
    }
}
