//! The seam between a replay and live delivery, at which no publish may fall between the two.
//!
//! A publish can be matched before an order and stored after it. It then knows nothing of a new subscription, and may lie behind the seam.
//!
//! * On a FIFO topic, the fan-out matches such a message again. Publishers and the fan-out fix a missing seam before they go on, so
//!   whatever lies behind it is fanned out by a broker that knows it.
//! * A standard topic has no such step. Its seam is fixed only after each quick publish from before the order has ended, and a slow one
//!   looks for orders that it has missed.

use std::slice;
use std::sync::Arc;
use std::time::Duration;

use cmq_cluster::types::ServiceError;
use futures_util::future::try_join_all;
use tokio::time::{Instant, sleep};

use super::order::{Order, Replay, Seam};
use crate::faults::Fault;
use crate::manage::{CONTENDED, TRIES_MAX};
use crate::matching::Matcher;
use crate::publish::Routed;
use crate::{Subscription, Topic, TopicCore, TopicError};

/// A publish to a standard topic that ends within this time lies before the seam of each order that it has missed.
const QUICK_PUBLISH: Duration = Duration::from_millis(500);

impl Subscription {
    /// The order whose end the live copy of a FIFO message has to wait for.
    pub(crate) fn order_ahead_of(&self, message: &Routed) -> Option<u32> {
        let order = self.open_order().filter(|_| !Fault::LiveOvertakesReplay.is_active())?;
        let is_replayed = |replay: &Replay| replay.seam.as_ref().is_none_or(|seam| !seam.precedes(message));
        let number = order.number - u32::from(order.replay.as_ref().is_some_and(is_replayed));
        order.is_open(number).then_some(number)
    }

    fn lacks_seam(&self) -> bool {
        self.replay().is_some_and(|replay| replay.seam.is_none() && !replay.is_over())
    }
}

impl Seam {
    /// Whether it lies before a message of a FIFO topic.
    pub(super) fn precedes(&self, message: &Routed) -> bool {
        let address = message.original.source.map(|source| source.id().place());
        address.is_some_and(|(shard, body)| self.horizon.precedes(shard, body))
    }
}

impl TopicCore {
    /// The subscriptions of a topic. If that is FIFO, each of their replays has its seam.
    pub(crate) async fn subscriptions_with_seams(
        &self,
        topic: &Topic,
    ) -> Result<Vec<Arc<Subscription>>, TopicError> {
        for _ in 0..TRIES_MAX {
            let subscriptions = self.index.subscriptions_of(topic);
            let lacking = Vec::from_iter(subscriptions.iter().filter(|it| it.lacks_seam() && it.is_fifo()));
            if lacking.is_empty() {
                return Ok(subscriptions);
            }
            let fixes = lacking.into_iter().map(|subscription| self.fix_seam(topic, subscription));
            try_join_all(fixes).await?;
        }
        Err(CONTENDED)
    }

    /// Fixes the seam for this revision of a subscription, unless somebody else is faster.
    pub(super) async fn fix_seam(
        &self,
        topic: &Topic,
        subscription: &Subscription,
    ) -> Result<(), TopicError> {
        let Some(order @ Order { replay: Some(replay), .. }) = subscription.order() else { return Ok(()) };
        if !subscription.is_fifo() {
            sleep(2 * QUICK_PUBLISH).await;
        }
        self.cluster.catch_up().await?;
        let horizon = self.cluster.replica.horizon().await.map_err(ServiceError::from)?;
        let seam = Some(Seam { horizon, revision: subscription.entry.revision });
        let from_ms = replay.from_ms.max(self.shared_from_ms(topic, subscription));
        let fixed = order.with(Some(Replay { seam, from_ms, ..replay.clone() }));
        self.store_progress(subscription, fixed).await.map(drop)
    }

    /// Adds to the messages of a FIFO topic the subscriptions that their publishers did not know of, and whose replays end before them.
    pub(crate) async fn match_behind_seams(
        &self,
        topic: &Topic,
        messages: &mut [Routed],
    ) -> Result<(), TopicError> {
        for subscription in &self.subscriptions_with_seams(topic).await? {
            let Some(seam) = subscription.replay().and_then(|replay| replay.seam.as_ref()) else { continue };
            for message in messages.iter_mut() {
                let Err(at) = message.subscriptions.binary_search(&subscription.id) else { continue };
                let has_missed_order = message.revision < seam.revision
                    && seam.precedes(message)
                    && !subscription.has_ended_delivery(message.original.timestamp_ms)
                    && !subscription.is_draining()
                    && !self.is_revoked(topic, subscription);
                if !has_missed_order || Fault::SeamLeavesGap.is_active() {
                    continue;
                }
                let (one, original) = (slice::from_ref(subscription), &message.original);
                let mut matcher = Matcher::new(self, topic, one.iter(), slice::from_ref(original));
                if !matcher.missers(original, one).await?.is_empty() {
                    message.subscriptions.insert(at, subscription.id);
                }
            }
        }
        Ok(())
    }

    /// Fails a publish to a standard topic that was matched with `revision`, and whose record a replay may have missed.
    pub(crate) async fn check_missed_no_replay(
        &self,
        topic: &Topic,
        revision: u64,
        began: Instant,
    ) -> Result<(), ServiceError> {
        if topic.archive_queue().is_none() || began.elapsed() <= QUICK_PUBLISH {
            return Ok(());
        }
        self.cluster.refresh().await?;
        let is_missed = |subscription: &Arc<Subscription>| match subscription
            .replay()
            .and_then(|replay| replay.seam.as_ref())
        {
            Some(seam) => revision < seam.revision,
            None => {
                subscription.lacks_seam()
                    && !subscription.settings.is_pending
                    && revision < subscription.entry.revision
            }
        };
        if self.index.subscriptions_of(topic).iter().any(is_missed) {
            return Err(ServiceError::Busy("a subscription began a replay during the publish"));
        }
        Ok(())
    }
}
