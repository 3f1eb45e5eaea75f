//! Where a copy goes: to its target queue, to the outbox, or to the dead-letter queue.
//!
//! These functions run outside any scope, and take copies of one message group, which fit one send.

use std::sync::Arc;

use cmq_engine::attributes::QueueKind;
use cmq_engine::catalogue::QueueEntry;
use cmq_replication::Reply;
use xxhash_rust::xxh3::xxh3_128_with_seed;

use super::copy::MessageCopy;
use super::faults::Fault;
use super::{Dialect, FailureCause, GiveUpReason, Subscription, Target};
use crate::messages::MEMORY_FULL;
use crate::types::ServiceError;
use crate::{Service, failure, send};

/// What a publisher gets where a copy has no place. SDKs retry it.
pub(super) const NO_ROOM: ServiceError =
    ServiceError::Busy("the backlog of the topic or of a subscription is full, or a dead-letter queue");

/// Why copies are not in their target queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Rejection {
    /// The queue does not exist, or may not be used.
    Missing,
    /// The queue has no room.
    Full,
    /// The broker cannot write now, or does not know whether it did.
    Unavailable,
    /// Some do not fit the queue, and the dead-letter queue cannot take them now.
    Unfit(ServiceError),
}

impl Service {
    /// Stores copies for a subscription of a standard topic.
    pub(super) async fn deliver(
        &self,
        subscription: &Subscription,
        mut copies: Vec<MessageCopy>,
    ) -> Result<(), ServiceError> {
        if let Target::Queue(_) = subscription.settings.target {
            // Frameworks for SNS delete their temporary queues and leave the subscriptions behind, whose outboxes would fill up.
            let waits_for_queue =
                subscription.owner.is_some() || subscription.settings.dialect == Dialect::Cmq;
            match self.send_to_target(subscription, &mut copies).await {
                Ok(()) => return Ok(()),
                Err(Rejection::Unfit(error)) => return Err(error),
                Err(Rejection::Missing) if !waits_for_queue => {
                    return self.give_up(subscription, &copies, GiveUpReason::QueueMissing).await;
                }
                Err(Rejection::Missing | Rejection::Full | Rejection::Unavailable) => {}
            }
        }
        self.store_in_outbox(subscription, &copies).await
    }

    /// Sends copies to the target queue, and gives up those that it will never take. After an error, `copies` has those that are left.
    pub(super) async fn send_to_target(
        &self,
        subscription: &Subscription,
        copies: &mut Vec<MessageCopy>,
    ) -> Result<(), Rejection> {
        let (name, activity) = (subscription.settings.target.endpoint(), &subscription.activity);
        let queue = self.usable_queue(subscription, name);
        let is_unfit =
            |copy: &MessageCopy| copy.is_unfit || queue.as_ref().is_some_and(|queue| !copy.fits(queue));
        let unfit = Vec::from_iter(copies.iter().filter(|copy| is_unfit(copy)).cloned());
        if !unfit.is_empty() {
            let error = format!("a message is too large for queue {name}, or has too many attributes");
            activity.failed(FailureCause::QueueFull, &error);
            self.give_up(subscription, &unfit, GiveUpReason::Unfit).await.map_err(Rejection::Unfit)?;
            copies.retain(|copy| !is_unfit(copy));
        }
        if copies.is_empty() {
            return Ok(());
        }
        let sent = match &queue {
            Some(queue) => self.send_copies(subscription, queue, copies).await,
            None => Err(ServiceError::QueueMissing(name.into())),
        };
        match sent {
            Ok(()) => {
                activity.delivered(copies.len());
                Ok(())
            }
            Err(ServiceError::QueueMissing(_) | ServiceError::QueueClosed(_)) => {
                activity.failed(FailureCause::QueueMissing, &queue_missing(subscription));
                Err(Rejection::Missing)
            }
            Err(
                error @ (ServiceError::HeapFull
                | ServiceError::TooManyInFlightOrDelayed
                | ServiceError::Busy(MEMORY_FULL)),
            ) => {
                activity.failed(FailureCause::QueueFull, &format!("queue {name}: {error}"));
                Err(Rejection::Full)
            }
            Err(_) => Err(Rejection::Unavailable),
        }
    }

    pub(super) async fn store_in_outbox(
        &self,
        subscription: &Subscription,
        copies: &[MessageCopy],
    ) -> Result<(), ServiceError> {
        match self.store(&subscription.entry, copies.iter().map(MessageCopy::for_outbox).collect()).await {
            Ok(_) => Ok(()),
            Err(ServiceError::QueueMissing(_)) if !self.index().has(subscription.id) => Ok(()),
            Err(ServiceError::HeapFull) => {
                self.give_up(subscription, copies, GiveUpReason::BacklogFull).await
            }
            Err(error) => Err(retryable(error)),
        }
    }

    /// Sends copies to the dead-letter queue, and drops those that none takes. Lack of room is never a reason to drop one: that is an error.
    pub(super) async fn give_up(
        &self,
        subscription: &Subscription,
        copies: &[MessageCopy],
        reason: GiveUpReason,
    ) -> Result<(), ServiceError> {
        let name = subscription.settings.dead_letter_queue.as_deref();
        let queue = name.and_then(|name| self.usable_queue(subscription, name));
        let fits = |copy: &&MessageCopy| queue.as_ref().is_some_and(|queue| copy.fits(queue));
        let kept = Vec::from_iter(copies.iter().filter(fits).cloned());
        let dropped = copies.len() - kept.len();
        if dropped > 0 && matches!(reason, GiveUpReason::QueueFull | GiveUpReason::BacklogFull) {
            return Err(NO_ROOM);
        }
        if let Some(queue) = queue.filter(|_| !kept.is_empty()) {
            self.send_copies(subscription, &queue, &kept).await.map_err(retryable)?;
        }
        subscription.activity.dead_lettered(reason, kept.len());
        subscription.activity.dropped(reason, dropped);
        Ok(())
    }

    /// The queue of a name, if a subscription may send to it. Owners change, so this is asked for each copy.
    pub(super) fn usable_queue(&self, subscription: &Subscription, name: &str) -> Option<Arc<QueueEntry>> {
        self.directory.find(name).filter(|queue| {
            let is_own = subscription.may_send_to(queue);
            let suits = subscription.is_fifo() || queue.attributes.kind == QueueKind::Standard;
            (is_own || Fault::ForeignQueue.is_active()) && suits && !queue.attributes.closed
        })
    }

    async fn send_copies(
        &self,
        subscription: &Subscription,
        queue: &QueueEntry,
        copies: &[MessageCopy],
    ) -> Result<(), ServiceError> {
        let (mut messages, mut bodies, mut home) = (Vec::new(), Vec::new(), None);
        for copy in copies {
            let outgoing = copy.for_queue(queue);
            // Shards deduplicate each for itself, so a repeated copy must go where the first one went.
            home = send::home(queue, &outgoing).or(copy.source.map(|source| source.place().0));
            let (mut message, body) = send::parts(queue, outgoing);
            let source = copy.source.filter(|_| !Fault::CopyWithoutHash.is_active());
            message.deduplication =
                source.map(|source| xxh3_128_with_seed(subscription.uuid.as_bytes(), source.0));
            messages.push(message);
            bodies.push(body);
        }
        match self.inner.node.send(queue.id, messages, bodies, home).await {
            Reply::Sent(..) => Ok(()),
            Reply::Refused(refusal) => Err(self.refused(refusal, queue).await),
            other => Err(failure(other)),
        }
    }
}

/// Why a subscription's target queue is not usable, for its status.
pub(super) fn queue_missing(subscription: &Subscription) -> String {
    let name = subscription.settings.target.endpoint();
    match subscription.namespace() {
        Some(namespace) => {
            format!("queue {name} is not declared in namespace {namespace}, or is being deleted")
        }
        None => format!("queue {name} does not exist, or is being deleted"),
    }
}

/// Turns the refusal of a queue that the publisher does not know into an error that SDKs retry.
pub(super) fn retryable(error: ServiceError) -> ServiceError {
    match error {
        ServiceError::HeapFull | ServiceError::TooManyInFlightOrDelayed => NO_ROOM,
        ServiceError::QueueMissing(_) | ServiceError::QueueClosed(_) | ServiceError::DelayTooLong(_) => {
            ServiceError::Busy("the topic or one of its queues changed a moment ago")
        }
        other => other,
    }
}
