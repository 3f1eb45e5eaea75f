//! What an operator does with copies that were given up: list them, send them to their subscriber again, or purge them.

use std::collections::BTreeMap;

use cmq_admin::topics::{CopiesDone, MessageList};
use cmq_engine::browse::Visited;
use cmq_engine::catalogue::QueueEntry;

use super::Subscription;
use super::copy::{MessageCopy, Source};
use super::deliver::retryable;
use crate::Service;
use crate::operator::{BodyPart, MessageOrder, MessageQuery, OperatorError, StoredMessage};
use crate::types::ServiceError;

impl Service {
    /// As [`Service::list_messages`], for the parked copies of a subscription.
    ///
    /// # Errors
    /// As there.
    pub async fn parked_messages(
        &self,
        subscription: &Subscription,
        query: MessageQuery,
        order: MessageOrder,
    ) -> Result<MessageList, OperatorError> {
        self.catch_up().await?;
        let Some(parked) = subscription.parked_queue() else { return Ok(MessageList::default()) };
        self.browse_entry(parked, &query, order).await
    }

    /// Moves one page of parked copies back to the outbox, where their retries begin anew.
    ///
    /// # Errors
    /// A cursor that does not fit, or the broker cannot take the call now. A copy may then be both sent and still parked.
    pub async fn redrive_parked(
        &self,
        subscription: &Subscription,
        query: MessageQuery,
    ) -> Result<CopiesDone, OperatorError> {
        self.catch_up().await?;
        let Some(parked) = subscription.parked_queue() else { return Ok(CopiesDone::default()) };
        let (page, progress) = self.step(parked, query, BodyPart::Whole).await?;
        self.redrive_page(parked, Some(subscription), page, progress).await
    }

    /// Moves the dead letters on one page of a queue back to their subscriptions, or `only` those of one. Other messages stay.
    ///
    /// # Errors
    /// Queue missing, or as [`Service::redrive_parked`].
    pub async fn redrive_dead_copies(
        &self,
        queue: &str,
        only: Option<&Subscription>,
        query: MessageQuery,
    ) -> Result<CopiesDone, OperatorError> {
        self.catch_up().await?;
        let queue = self.find(queue).await?;
        let (page, progress) = self.step(&queue, query, BodyPart::Whole).await?;
        self.redrive_page(&queue, only, page, progress).await
    }

    /// Deletes one page of parked copies.
    ///
    /// # Errors
    /// A cursor that does not fit, or the broker cannot take the call now.
    pub async fn purge_parked(
        &self,
        subscription: &Subscription,
        query: MessageQuery,
    ) -> Result<CopiesDone, OperatorError> {
        self.catch_up().await?;
        let Some(parked) = subscription.parked_queue() else { return Ok(CopiesDone::default()) };
        let (page, mut progress) = self.step(parked, query, BodyPart::None).await?;
        progress.done = self.remove_all(&page).await? as u64;
        Ok(progress)
    }

    /// The ready messages of one page, and where the next step goes on.
    async fn step(
        &self,
        queue: &QueueEntry,
        query: MessageQuery,
        body: BodyPart,
    ) -> Result<(Vec<StoredMessage>, CopiesDone), OperatorError> {
        let mut progress = CopiesDone::default();
        progress.sent_before_ms = match query.sent_before_ms {
            Some(given_ms) => given_ms,
            None => self.newest_stamp_ms().await? + 1,
        };
        let visited = Visited { in_flight: false, ..Visited::STORED };
        let query = MessageQuery { visited, body, sent_before_ms: Some(progress.sent_before_ms), ..query };
        let (page, cursor) = self.stored_messages(queue, &query).await?;
        progress.cursor = cursor.map(|cursor| cursor.encode());
        Ok((page, progress))
    }

    /// No stored message is newer. The clock of this broker may be behind those of the leaders.
    async fn newest_stamp_ms(&self) -> Result<u64, ServiceError> {
        Ok(self
            .inner
            .node
            .query(|driver| driver.shard_machines().map(|shard| shard.stamp_ms()).max())
            .await?
            .unwrap_or(0))
    }

    async fn redrive_page(
        &self,
        queue: &QueueEntry,
        only: Option<&Subscription>,
        page: Vec<StoredMessage>,
        mut progress: CopiesDone,
    ) -> Result<CopiesDone, OperatorError> {
        let mut by_origin: BTreeMap<_, (Vec<MessageCopy>, Vec<StoredMessage>)> = BTreeMap::new();
        for message in page {
            let Some((copy, origin)) =
                message.body().and_then(|body| MessageCopy::from_given_up(&message.head, body))
            else {
                progress.kept += u64::from(queue.parks_for().is_some());
                continue;
            };
            if only.is_none_or(|only| only.topic_name == origin.topic && only.name == origin.subscription) {
                let (copies, messages) = by_origin.entry((origin.topic, origin.subscription)).or_default();
                copies
                    .push(MessageCopy { source: Some(Source::unordered(queue.id, message.seen.id)), ..copy });
                messages.push(message);
            }
        }
        for ((topic, name), (copies, messages)) in by_origin {
            let found = self.index().topic(&topic).and_then(|topic| {
                self.visible_subscriptions(&topic).into_iter().find(|one| one.name == name)
            });
            let Some(subscription) = found.filter(|one| takes_redrive(one, queue)) else {
                progress.kept += copies.len() as u64;
                continue;
            };
            self.add_to_trail(format_args!("subscription/{topic}/{name}"));
            let (usage, allowance) = subscription.activity.measurement();
            if usage.backlog_excess(&allowance) > 0 {
                return Err(ServiceError::Busy(
                    "the backlog of the subscription is nearly full, and must shrink first",
                )
                .into());
            }
            let form = |copy: &MessageCopy| copy.for_outbox(subscription.is_fifo());
            self.send_copies(&subscription, &subscription.entry, &copies, form).await.map_err(retryable)?;
            progress.done += self.remove_all(&messages).await? as u64;
        }
        Ok(progress)
    }
}

fn takes_redrive(subscription: &Subscription, from: &QueueEntry) -> bool {
    // Under engine version 2 nobody reads the outboxes of a FIFO topic.
    let is_read = subscription.has_relays() || !subscription.is_fifo();
    // Only its own parked copies keep a draining subscription from being deleted while they move.
    let stays = !subscription.is_draining() || from.parks_for().is_some();
    is_read && stays && !subscription.settings.is_pending
}
