//! Moves the copies of a backlog that is too old or nearly full to the dead-letter queue. One broker does it for the cluster.
//!
//! A backlog without a dead-letter queue stays until the retention of its outbox ends, which the engine counts.

use std::sync::Arc;
use std::time::Duration;

use cmq_cluster::walk::{BodyPart, MessageQuery, PAGE_MESSAGES_MAX, StoredMessage};
use cmq_engine::shard::Counts;
use cmq_engine::take::Fate;
use tokio::task::coop::consume_budget;

use crate::bounds::{Allowance, Usage};
use crate::copy::{MessageCopy, Source};
use crate::faults::Fault;
use crate::{
    BACKLOG_RETENTION, CopySender, DELIVER_WITHIN, FailureCause, GiveUpReason, MessageKind, Subscription,
    Target, TopicCore,
};

/// Pages for one subscription, after which the others have their turn.
const PAGES_AT_ONCE: usize = 256;

/// The copies of a backlog that are due for the dead-letter queue.
#[derive(Debug)]
struct Overflow {
    stored_before_ms: u64,
    at_most: u64,
    reason: GiveUpReason,
}

impl TopicCore {
    fn overflow(
        &self,
        subscription: &Subscription,
        usage: &Usage,
        allowance: &Allowance,
    ) -> Option<Overflow> {
        let is_for_queue = matches!(subscription.settings.target, Target::Queue(_));
        // A queue that takes its backlog gets all of it, and a dead-letter queue that is missing is waited for.
        if is_for_queue && usage.failure.is_none() || !usage.has_dead_letter_queue {
            return None;
        }
        let (age_max, reason) = match usage.failure {
            _ if usage.is_fifo || !is_for_queue => (BACKLOG_RETENTION, GiveUpReason::Expired),
            Some((FailureCause::QueueMissing, _)) => (DELIVER_WITHIN, GiveUpReason::QueueMissing),
            _ => (DELIVER_WITHIN, GiveUpReason::QueueFull),
        };
        let (stored_before_ms, at_most, reason) = match usage.backlog_excess(allowance) {
            _ if usage.age >= age_max => (self.stamp_before(age_max), u64::MAX, reason),
            excess @ 1.. => (self.oldest_part(&usage.backlog)?, excess, GiveUpReason::BacklogFull),
            0 => return None,
        };
        Some(Overflow { stored_before_ms, at_most, reason })
    }

    fn stamp_before(&self, age: Duration) -> u64 {
        (self.cluster.clock().0 + 1).saturating_sub(age.as_millis() as u64)
    }

    /// The end of the oldest eighth of a queue's time span. A walk goes shard by shard, and would otherwise empty the first.
    fn oldest_part(&self, counts: &Counts) -> Option<u64> {
        counts.oldest_ms.map(|oldest_ms| oldest_ms + self.cluster.clock().0.saturating_sub(oldest_ms) / 8 + 1)
    }
}

impl CopySender {
    /// Moves what the latest measurement has shown. What fails is left for the next call.
    pub async fn dead_letter_overflows(&self) {
        for subscription in self.core.index.subscriptions() {
            consume_budget().await;
            let (usage, allowance) = subscription.activity.measurement();
            if self.core.overflow(&subscription, &usage, &allowance).is_some() {
                self.dead_letter_overflow(&subscription, &allowance).await;
            }
            if Fault::ParkedEvicted.is_active()
                && usage.parked_percent(&allowance) >= 100
                && let Some(parked) = subscription.parked_queue()
                && let Ok((page, _)) = self.core.cluster.stored_messages(parked, MessageQuery::all(1)).await
            {
                _ = self.core.cluster.take(&StoredMessage::seen(&page), Fate::Discard).await;
            }
        }
    }

    /// Counts anew before each page, so that no more is moved than is due.
    async fn dead_letter_overflow(
        &self,
        subscription: &Arc<Subscription>,
        allowance: &Allowance,
    ) -> Option<()> {
        let mut cursor = None;
        for _ in 0..PAGES_AT_ONCE {
            let backlogs = self.core.backlogs_of(std::slice::from_ref(subscription)).await.ok()?;
            let subscription = self.core.index.subscription(subscription.id)?;
            let overflow =
                self.core.overflow(&subscription, &self.core.usage(&subscription, &backlogs), allowance)?;
            let query = MessageQuery {
                cursor,
                sent_before_ms: Some(overflow.stored_before_ms),
                body: BodyPart::Whole,
                ..MessageQuery::all(overflow.at_most.min(PAGE_MESSAGES_MAX as u64) as usize)
            };
            let (page, next) =
                self.core.cluster.stored_messages(&subscription.entry, query.clone()).await.ok()?;
            self.dead_letter_page(&subscription, page, overflow.reason).await?;
            cursor = Some(next?);
        }
        Some(())
    }

    async fn dead_letter_page(
        &self,
        subscription: &Subscription,
        page: Vec<StoredMessage>,
        reason: GiveUpReason,
    ) -> Option<usize> {
        let read = |message: StoredMessage| {
            let source = Source::unordered(subscription.id, message.seen.id);
            let copy = MessageCopy::from_outbox(&message.head, message.body()?, source)?;
            Some((MessageCopy { attempts: message.seen.view.slot.receive_count, ..copy }, message))
        };
        let (mut copies, page): (Vec<MessageCopy>, Vec<StoredMessage>) =
            page.into_iter().filter_map(read).unzip();
        copies.retain(|copy| copy.message.kind != MessageKind::SubscriptionConfirmation);
        let error =
            self.core.target_failure(subscription).map(|failure| failure.last_error).unwrap_or_default();
        self.give_up(subscription, &copies, reason, &error).await.ok()?;
        self.core.cluster.finish_moves(&page).await.ok()
    }
}
