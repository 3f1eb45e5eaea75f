//! A copy that cannot be delivered goes to the dead-letter queue, or is parked: kept in a second hidden queue of its subscription.

use std::sync::Arc;

use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::QueueEntry;

use crate::copy::MessageCopy;
use crate::faults::Fault;
use crate::{CopySender, FailureCause, GiveUpReason, Subscription, TopicCore, TopicError};

impl TopicCore {
    /// Notes that the target queue will never take a copy, and returns the error.
    pub fn report_unfit(&self, subscription: &Subscription) -> String {
        let name = subscription.settings.target.endpoint();
        let error =
            format!("a message is too large for queue {name}, or has too many attributes or an empty body");
        subscription.activity.failed(FailureCause::QueueFull, &error, self.cluster.clock().0);
        error
    }

    /// Creates the queue when it is first needed.
    pub(crate) async fn parked_queue_of(
        &self,
        subscription: &Subscription,
    ) -> Result<Arc<QueueEntry>, TopicError> {
        if subscription.parked_queue().is_none() {
            // In a conflict another dispatcher was faster.
            _ = self.put_entry(subscription.parked_put()).await?;
        }
        subscription.parked_queue().cloned().ok_or(TopicError::SubscriptionMissing)
    }
}

impl CopySender {
    /// Stores copies with their origin, in order. After an error they must stay in the outbox: the dead-letter queue is missing or full.
    pub(crate) async fn give_up(
        &self,
        subscription: &Subscription,
        copies: &[MessageCopy],
        reason: GiveUpReason,
        error: &str,
    ) -> Result<(), TopicError> {
        let dead_letters = self.core.dead_letter_queue(subscription);
        // The dead-letter queue of a draining subscription was probably deleted with it, and will not come back.
        if !subscription.is_draining()
            && let (Some(name), None) = (&subscription.settings.dead_letter_queue, &dead_letters)
        {
            return Err(ServiceError::QueueMissing(name.clone()).into());
        }
        let taker = |copy: &MessageCopy| dead_letters.clone().filter(|queue| copy.fits(queue));
        for run in copies.chunk_by(|one, next| taker(one).is_some() == taker(next).is_some()) {
            let queue = match taker(&run[0]) {
                Some(queue) => {
                    self.core.keep_dead_copies(&queue).await?;
                    queue
                }
                None if Fault::DropInsteadOfPark.is_active() => continue,
                None => self.core.parked_queue_of(subscription).await?,
            };
            self.send_copies(subscription, &queue, run, |copy| {
                copy.given_up(subscription, &queue, reason, error)
            })
            .await?;
            if queue.parks_for().is_none() {
                subscription.activity.dead_lettered(reason, run.len());
            }
        }
        Ok(())
    }

    /// Bypasses the dead-letter queue, which could be full and so fail the publish.
    pub(crate) async fn park_without_envelope(
        &self,
        subscription: &Subscription,
        copies: &[MessageCopy],
        error: &str,
    ) -> Result<(), ServiceError> {
        let parked = self.core.parked_queue_of(subscription).await;
        let parked = parked.map_err(|_| ServiceError::QueueMissing(subscription.name.clone()))?;
        let form = |copy: &MessageCopy| copy.given_up(subscription, &parked, GiveUpReason::Unfit, error);
        self.send_copies(subscription, &parked, copies, form).await
    }
}
