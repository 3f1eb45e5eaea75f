//! Takes out the copies that are beyond a bound of age or room. One broker does it for the cluster.

use std::sync::Arc;
use std::time::Duration;

use cmq_engine::catalogue::QueueEntry;
use cmq_engine::shard::Counts;
use tokio::task::coop::consume_budget;

use super::bounds::{Allowance, Usage};
use super::copy::{MessageCopy, Source};
use super::{
    BACKLOG_RETENTION, DELIVER_WITHIN, FailureCause, GiveUpReason, MessageKind, Subscription, Target,
};
use crate::Service;
use crate::operator::{BodyPart, MessageQuery, StoredMessage};

/// Pages for one subscription, after which the others have their turn.
const PAGES_AT_ONCE: usize = 256;

/// Which copies must go, and where.
#[derive(Debug)]
struct Eviction {
    from: Arc<QueueEntry>,
    stored_before_ms: u64,
    at_most: u64,
    reason: GiveUpReason,
    is_dropped: bool,
}

impl Service {
    /// Evicts what the latest measurement has shown. What fails is left for the next call.
    pub(crate) async fn evict_copies(&self) {
        for subscription in self.index().subscriptions() {
            consume_budget().await;
            let (usage, allowance) = subscription.activity.measurement();
            for due in [Self::backlog_eviction, Self::parked_eviction] {
                if due(self, &subscription, &usage, &allowance).is_some() {
                    self.evict(&subscription, |current, usage| due(self, current, usage, &allowance)).await;
                }
            }
        }
    }

    fn backlog_eviction(
        &self,
        subscription: &Subscription,
        usage: &Usage,
        allowance: &Allowance,
    ) -> Option<Eviction> {
        let is_for_queue = matches!(subscription.settings.target, Target::Queue(_));
        let is_dropped = subscription.settings.dead_letter_queue.is_none();
        // A queue that takes its backlog gets all of it, and a dead-letter queue that is missing is waited for.
        if is_for_queue && usage.failure.is_none() || !is_dropped && !usage.has_dead_letter_queue {
            return None;
        }
        let (age_max, reason) = match usage.failure {
            _ if is_dropped || usage.is_fifo || !is_for_queue => (BACKLOG_RETENTION, GiveUpReason::Expired),
            Some((FailureCause::QueueMissing, _)) => (DELIVER_WITHIN, GiveUpReason::QueueMissing),
            _ => (DELIVER_WITHIN, GiveUpReason::QueueFull),
        };
        let (stored_before_ms, at_most, reason) = match usage.backlog_excess(allowance) {
            _ if usage.age >= age_max => (self.stamp_before(age_max), u64::MAX, reason),
            excess @ 1.. if !is_dropped => {
                (self.oldest_part(&usage.backlog)?, excess, GiveUpReason::BacklogFull)
            }
            _ => return None,
        };
        Some(Eviction { from: subscription.entry.clone(), stored_before_ms, at_most, reason, is_dropped })
    }

    fn parked_eviction(
        &self,
        subscription: &Subscription,
        usage: &Usage,
        allowance: &Allowance,
    ) -> Option<Eviction> {
        Some(Eviction {
            at_most: Some(usage.parked_excess(allowance)).filter(|excess| *excess > 0)?,
            from: subscription.parked_queue()?.clone(),
            stored_before_ms: self.oldest_part(&usage.parked)?,
            reason: GiveUpReason::BacklogFull,
            is_dropped: true,
        })
    }

    fn stamp_before(&self, age: Duration) -> u64 {
        (self.clock().0 + 1).saturating_sub(age.as_millis() as u64)
    }

    /// The end of the oldest eighth of a queue's time span. A walk goes shard by shard, and would otherwise empty the first.
    fn oldest_part(&self, counts: &Counts) -> Option<u64> {
        counts.oldest_ms.map(|oldest_ms| oldest_ms + self.clock().0.saturating_sub(oldest_ms) / 8 + 1)
    }

    /// Counts anew before each page, so that no more is evicted than is `due`.
    async fn evict(
        &self,
        subscription: &Arc<Subscription>,
        due: impl Fn(&Subscription, &Usage) -> Option<Eviction>,
    ) -> Option<()> {
        let mut cursor = None;
        for _ in 0..PAGES_AT_ONCE {
            let backlogs = self.backlogs_of(std::slice::from_ref(subscription)).await.ok()?;
            let subscription = self.index().subscription(subscription.id)?;
            let eviction = due(&subscription, &self.usage(&subscription, &backlogs))?;
            let query = MessageQuery {
                cursor,
                sent_before_ms: Some(eviction.stored_before_ms),
                body: if eviction.is_dropped { BodyPart::None } else { BodyPart::Whole },
                ..MessageQuery::all(usize::try_from(eviction.at_most).unwrap_or(usize::MAX))
            };
            let (page, next) = self.stored_messages(&eviction.from, &query).await.ok()?;
            if eviction.is_dropped {
                subscription.activity.dropped(eviction.reason, self.remove_all(&page).await.ok()?);
            } else {
                self.dead_letter_page(&subscription, page, eviction.reason).await?;
            }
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
        let error = self.target_failure(subscription).map(|failure| failure.last_error).unwrap_or_default();
        self.give_up(subscription, &copies, reason, &error).await.ok()?;
        self.remove_all(&page).await.ok()
    }
}
