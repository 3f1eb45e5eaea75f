//! The fan-out of engine version 2, which has no ordered outboxes and cannot park. Copies go straight to their queue, a full one holds up
//! the message group, and a repetition is recognised for five minutes.

use crate::topics::copy::MessageCopy;
use crate::topics::deliver::Rejection;
use crate::topics::{CopySender, GiveUpReason, Subscription};

impl CopySender {
    /// Returns whether the subscription is through with the copies.
    pub(super) async fn deliver_directly(
        &self,
        subscription: &Subscription,
        mut copies: Vec<MessageCopy>,
    ) -> bool {
        let target = self.core.target_queue(subscription);
        let unfit =
            Vec::from_iter(copies.extract_if(.., |copy| {
                target.as_ref().is_some_and(|queue| !copy.suits(subscription, queue))
            }));
        if !unfit.is_empty() {
            self.core.report_unfit(subscription);
            if !self.dead_letter_or_drop(subscription, unfit, GiveUpReason::Unfit).await {
                return false;
            }
        }
        let reason = match self.send_to_target(subscription, &copies).await {
            Ok(()) => return true,
            Err(Rejection::Missing) => GiveUpReason::QueueMissing,
            Err(Rejection::Full) => GiveUpReason::QueueFull,
            Err(Rejection::Unavailable) => return false,
        };
        self.dead_letter_or_drop(subscription, copies, reason).await
    }

    /// Lack of room is never a reason to drop a copy.
    async fn dead_letter_or_drop(
        &self,
        subscription: &Subscription,
        mut copies: Vec<MessageCopy>,
        reason: GiveUpReason,
    ) -> bool {
        let queue = self.core.dead_letter_queue(subscription);
        let dropped =
            copies.extract_if(.., |copy| queue.as_ref().is_none_or(|queue| !copy.fits(queue))).count();
        let error = subscription.activity.last_error();
        let is_done = (dropped == 0 || reason != GiveUpReason::QueueFull)
            && (copies.is_empty() || self.give_up(subscription, &copies, reason, &error).await.is_ok());
        if is_done {
            subscription.activity.dropped(reason, dropped);
        }
        is_done
    }
}
