//! What an operator does with copies that were given up: list them, and send them to their subscriber again.

use std::collections::BTreeMap;

use bytes::Bytes;
use cmq_admin::MessageList;
use cmq_admin::places::Stepped;
use cmq_admin::topics::CopyOrigin;
use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::{SeenMessage, StoredMessage, TriageError};
use cmq_engine::catalogue::QueueEntry;
use cmq_topics::copy::{MessageCopy, Source};
use cmq_topics::deliver::retryable;
use cmq_topics::{Subscription, Target};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::places::{DAMAGED, keep};
use crate::{MessageOrder, Selection, Triage, TriageCore};

const NO_SUBSCRIPTION: &str =
    "Its subscription is deleted, or is not active. Subscribe again, or name a queue for it.";

impl Triage<'_> {
    /// As [`Triage::list_messages`], for the parked copies of a subscription.
    ///
    /// # Errors
    /// As there.
    pub async fn parked_messages(
        self,
        subscription: &Subscription,
        selection: impl Into<Selection>,
        order: MessageOrder,
    ) -> Result<MessageList, TriageError> {
        self.cluster().catch_up().await?;
        let Some(parked) = subscription.parked_queue() else { return Ok(MessageList::default()) };
        self.browse_entry(parked, selection, order).await
    }

    /// Returns the given-up copies in a page of `queue` to their outboxes, or just those of `only`, and adds them to `progress`.
    pub async fn redrive_page(
        self,
        queue: &QueueEntry,
        only: Option<&Subscription>,
        page: Vec<StoredMessage>,
        mut progress: Stepped,
    ) -> Result<Stepped, TriageError> {
        let mut by_origin: BTreeMap<_, (Vec<MessageCopy>, Vec<StoredMessage>)> = BTreeMap::new();
        for message in page {
            let Some((copy, origin)) =
                message.body().and_then(|body| MessageCopy::from_given_up(&message.head, body))
            else {
                keep(&mut progress, 1, DAMAGED);
                continue;
            };
            if only.is_none_or(|only| only.gave_up(&origin)) {
                let (copies, messages) = by_origin.entry((origin.topic, origin.subscription)).or_default();
                copies
                    .push(MessageCopy { source: Some(Source::unordered(queue.id, message.seen.id)), ..copy });
                messages.push(message);
            }
        }
        for ((topic, name), (copies, messages)) in by_origin {
            let found = self.topics().visible_subscription(&topic, &name);
            let Some(subscription) = found.filter(|one| one.takes_redrive(queue)) else {
                keep(&mut progress, copies.len(), NO_SUBSCRIPTION);
                continue;
            };
            let render = |(copy, message): (MessageCopy, &StoredMessage)| {
                self.core.topics.in_current_format(&subscription, copy, message.seen.view.slot.sent_ms)
            };
            let copies = Vec::from_iter(copies.into_iter().zip(&messages).map(render));
            self.return_to_outbox(&subscription, &copies).await?;
            progress.done += self.core.cluster.finish_moves(&messages).await? as u64;
        }
        Ok(progress)
    }

    /// Sends a dead letter to its subscription with another head and body. The original stays.
    pub(crate) async fn send_edited_copy(
        self,
        queue: &QueueEntry,
        original: &SeenMessage,
        head: &[u8],
        body: Bytes,
    ) -> Result<CopyOrigin, TriageError> {
        let source = Some(Source::edited(queue.id, original.id, xxh3_64_with_seed(&body, xxh3_64(head))));
        let (copy, origin) = MessageCopy::from_given_up(head, body).ok_or(TriageError::CannotGo)?;
        let found = self.topics().visible_subscription(&origin.topic, &origin.subscription);
        let subscription = found.filter(|it| it.takes_redrive(queue)).ok_or(TriageError::CannotGo)?;
        let copy = self.core.topics.in_current_format(&subscription, copy, original.view.slot.sent_ms);
        if let Some(target) = self.core.topics.target_queue(&subscription).filter(|target| !copy.fits(target))
        {
            let (size, limit) = (copy.size(), target.attributes.settings.max_message_bytes);
            return Err(ServiceError::MessageTooLarge { size, limit }.into());
        }
        if self.core.target_obstacle(&subscription, &copy).is_some() {
            return Err(TriageError::CannotGo);
        }
        self.return_to_outbox(&subscription, &[MessageCopy { source, ..copy }]).await?;
        Ok(origin)
    }

    pub(crate) async fn return_to_outbox(
        self,
        subscription: &Subscription,
        copies: &[MessageCopy],
    ) -> Result<(), ServiceError> {
        self.caller
            .add_to_trail(format_args!("subscription/{}/{}", subscription.topic_name, subscription.name));
        let (usage, allowance) = subscription.activity.measurement();
        if usage.backlog_excess(&allowance) > 0 {
            return Err(ServiceError::Busy(
                "the backlog of the subscription is nearly full, and must shrink first",
            ));
        }
        let form = |copy: &MessageCopy| copy.for_outbox(subscription.is_fifo());
        self.core
            .topics
            .copy_sender()
            .send_copies(subscription, &subscription.entry, copies, form)
            .await
            .map_err(retryable)
    }

    /// Why its subscription would give up a dead letter again, for people.
    pub(crate) fn copy_obstacle(self, message: &StoredMessage) -> Option<&'static str> {
        let (copy, origin) = MessageCopy::from_given_up(&message.head, message.body()?)?;
        let subscription = self.topics().visible_subscription(&origin.topic, &origin.subscription)?;
        let copy = self.core.topics.in_current_format(&subscription, copy, message.seen.view.slot.sent_ms);
        self.core.target_obstacle(&subscription, &copy)
    }
}

impl TriageCore {
    /// Past failures do not count: only the next delivery shows that a subscriber is repaired.
    fn target_obstacle(&self, subscription: &Subscription, copy: &MessageCopy) -> Option<&'static str> {
        match self.topics.target_queue(subscription) {
            Some(target) => (!copy.suits(subscription, &target)).then_some(
                "At least one still does not fit the target queue. Raise its maxMessageBytes, or edit the message.",
            ),
            None => matches!(subscription.settings.target, Target::Queue(_))
                .then_some("The target queue of their subscription is missing. Create it first."),
        }
    }
}
