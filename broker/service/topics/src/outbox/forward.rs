//! Moves a batch from an outbox to the target queue. It works strictly from the front, which keeps the order of a FIFO topic.

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{Outbox, RECHECK};
use crate::consumer::Lease;
use crate::copy::MessageCopy;
use crate::deliver::{Rejection, queue_missing};
use crate::faults::Fault;
use crate::replay::Order;
use crate::{GiveUpReason, LEASE, Subscription};

impl Outbox {
    /// Waits for up to `max` copies and moves them. Returns whether the target refused none; None: the outbox is closed.
    ///
    /// Copies that wait for a replay keep their lease in one of `holds`, so that the other shards go on.
    pub(crate) async fn forward(&self, max: usize, holds: &mut JoinSet<()>) -> Option<bool> {
        let (mut subscription, received) = self.receive_current(max).await?;
        let mut lease = self.consumer.lease(&received)?;
        if Fault::DeleteBeforeSend.is_active() {
            self.consumer.delete(&lease).await;
        }
        let copies = Vec::from_iter(received.iter().map_while(|message| self.read(message)));
        // The broker that fanned them out may know of an order that this one has yet to hear of.
        if copies.iter().filter_map(|copy| copy.waits_for).max() > subscription.order().map(Order::number) {
            if self.core().cluster.refresh().await.is_err() {
                self.consumer.hide(&lease, Duration::ZERO).await;
                return Some(false);
            }
            subscription = self.subscription()?;
        }
        let awaited = |copy: &MessageCopy| copy.waits_for.filter(|order| subscription.is_replaying(*order));
        let (free, held) = copies.split_at(copies.iter().take_while(|copy| awaited(copy).is_none()).count());
        let target = self.core().target_queue(&subscription);
        let is_unfit =
            |copy: &MessageCopy| target.as_ref().is_some_and(|queue| !copy.suits(&subscription, queue));
        // A send has either sequences or hashes.
        let class = |copy: &MessageCopy| (is_unfit(copy), copy.source.map(|source| source.is_sequenced));
        for run in free.chunk_by(|one, next| class(one) == class(next)) {
            let is_unfit = is_unfit(&run[0]);
            if self.consumer.renewing(&lease, self.settle(&subscription, run, is_unfit)).await {
                self.consumer.delete(&lease.split_front(run.len())).await;
            } else if is_unfit && !subscription.is_fifo() {
                // These wait for their dead-letter queue until the lease ends, and the others pass them.
                lease.split_front(run.len());
            } else {
                self.consumer.hide(&lease, Duration::ZERO).await;
                return Some(false);
            }
        }
        if let Some(order) = held.first().and_then(awaited) {
            holds.spawn(self.clone().hold(lease.without_bodies(), order));
        }
        Some(copies.len() == received.len())
    }

    /// Keeps a lease, which locks the outbox on its shard, until the replay of an order is over.
    async fn hold(self, lease: Lease, order: u32) {
        let mut changes = self.core().index.changes();
        let is_replaying = || self.subscription().is_some_and(|it| it.is_replaying(order));
        let over = async { while is_replaying() && changes.changed().await.is_ok() {} };
        let lost = async {
            while self.consumer.hide(&lease, LEASE).await {
                sleep(LEASE / 4).await;
            }
        };
        tokio::select! {
            biased;
            () = over => {}
            () = self.consumer.closed() => {}
            () = lost => {}
        }
        self.consumer.hide(&lease, Duration::ZERO).await;
    }

    /// Waits for so long, and then until copies have a queue to go to. None: the outbox is closed.
    pub(crate) async fn back_off(&self, pause: Duration) -> Option<()> {
        self.consumer.pause(pause).await?;
        while self
            .subscription()
            .is_some_and(|one| self.core().target_queue(&one).is_none() && !self.dead_letters_at_once(&one))
        {
            self.consumer.pause(RECHECK).await?;
        }
        Some(())
    }

    /// Returns whether the copies are stored elsewhere now.
    async fn settle(&self, subscription: &Subscription, copies: &[MessageCopy], is_unfit: bool) -> bool {
        let (core, sender) = (self.core(), self.consumer.sender());
        let (reason, error) = if is_unfit {
            (GiveUpReason::Unfit, core.report_unfit(subscription))
        } else {
            match sender.send_to_target(subscription, copies).await {
                Err(Rejection::Missing) if self.dead_letters_at_once(subscription) => {
                    (GiveUpReason::QueueMissing, queue_missing(subscription))
                }
                sent => return sent.is_ok(),
            }
        };
        // Another broker may just have created the queue, or raised its limit.
        core.cluster.refresh().await.is_ok()
            && core.target_queue(subscription).is_none_or(|queue| !copies[0].suits(subscription, &queue))
            && sender.give_up(subscription, copies, reason, &error).await.is_ok()
    }

    /// Whether copies for a missing queue do not wait for it, as in the hosted service.
    fn dead_letters_at_once(&self, subscription: &Subscription) -> bool {
        subscription.is_of_sns_client() && self.core().dead_letter_queue(subscription).is_some()
    }
}
