//! The form of a copy that was given up. Its origin is one tag of its head: no protocol shows or sets the tags of a queue's message.

use bytes::Bytes;
use cmq_admin::topics::CopyOrigin;
use cmq_cluster::origin::{MARK, Stored};
use cmq_cluster::types::{Outgoing, PublishId};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::head::MessageHead;

use super::{MessageCopy, MessageKind, PushMessage};
use crate::activity::printable;
use crate::{GiveUpReason, Subscription};

impl MessageCopy {
    pub(crate) fn given_up(
        &self,
        subscription: &Subscription,
        queue: &QueueEntry,
        reason: GiveUpReason,
        error: &str,
    ) -> Outgoing {
        let origin = CopyOrigin {
            topic: subscription.topic_name.clone(),
            subscription: subscription.name.clone(),
            alias: None,
            publish_id: self.message.id.to_string(),
            attempts: self.attempts,
            reason: reason.label().into(),
            last_error: printable(error),
        };
        let stored = Stored {
            origin,
            kind: self.message.kind.label().into(),
            tags: self.message.tags.clone(),
            group: self.head.group.clone(),
            deduplication_id: self.head.deduplication_id.clone(),
        };
        let json = serde_json::to_string(&stored).expect("it has only text keys");
        let mut outgoing = self.for_queue(subscription, queue);
        outgoing.head.get_or_insert_default().tags = vec![format!("{MARK}{json}").into()];
        outgoing
    }

    /// Reads a copy that was given up, with its origin.
    pub fn from_given_up(head: &[u8], body: Bytes) -> Option<(Self, CopyOrigin)> {
        let mut head = MessageHead::decode(head).ok()?;
        let Stored { origin, kind, tags, group, deduplication_id } = Stored::take(&mut head)?;
        let message = PushMessage {
            id: PublishId::parse(&origin.publish_id)?,
            kind: MessageKind::of_label(&kind)?,
            body,
            tags,
        };
        Some((Self { head: MessageHead { group, deduplication_id, ..head }, ..Self::new(message) }, origin))
    }
}
