//! Replays: a subscription gets the publishes of a span of time from the archive of its topic.
//!
//! * **An order** is a label of the subscription, which also holds the cursors and the outcome (`order.rs`). The leader of the catalogue
//!   carries it out (`replayer.rs`).
//! * **The seam** is a moment in the logs of the shards. The replay delivers what lies before it, and live delivery the rest (`seam.rs`).
//! * **Live copies are stored as ever**, so no end of a replay can lose one. Those of a FIFO topic that lie behind the seam wait in the
//!   outbox, and the replayed copies pass them on their way to the target queue.
//! * **Replayed copies are [transfers](cmq_engine::transfer)**, whose number is that of the order and then the place in the archive. So a
//!   cursor may lag, a repetition adds nothing, and a late copy of an earlier order is ignored.
//!
//! ```text
//! FIFO topic ──▶ outbox   │ held │ older │ ──▶ target queue: older, replayed, held
//!            └─▶ archive ──────── replay ────▶
//! ```

mod batch;
mod count;
mod limits;
mod order;
mod reader;
mod replayer;
mod seam;
mod sharing;
mod start;

use std::sync::Arc;

use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::Labels;
use cmq_engine::version::ARCHIVES_SINCE;

use crate::entry::Draft;
use crate::labels::{REPLAY, REPLAY_WANTED};
use crate::manage::{CONTENDED, Commit, TRIES_MAX};
use crate::validate::require;
use crate::{
    ReplaySpan, ReplayStatus, Subscription, SubscriptionKey, SubscriptionSettings, Topic, TopicCore,
    TopicError, Topics,
};
use order::{ORDERS_MAX, Replay, Stage};

pub use count::ReplayCount;
pub(crate) use order::Order;
pub(crate) use replayer::{BATCHES_AT_ONCE, Replayer};

/// The labels with which the creation or change of a subscription also orders a replay, so that no live message overtakes it.
pub fn with_replay(labels: &Labels, span: ReplaySpan) -> Labels {
    REPLAY_WANTED.with(labels, Some(span))
}

impl Topics<'_> {
    /// Orders a replay, which replaces a running one. A start that is too early moves to the earliest that is allowed.
    ///
    /// # Errors
    /// Topic, subscription or archive missing, the span is not valid, not allowed, or the broker cannot take the call now.
    pub async fn replay(
        self,
        topic: &str,
        key: SubscriptionKey<'_>,
        span: ReplaySpan,
    ) -> Result<ReplayStatus, TopicError> {
        for _ in 0..TRIES_MAX {
            let (topic, subscription) = self.subscription_to_replay(topic, key).await?;
            let order = self.core.next_order(&topic, Some(&subscription), span).await?;
            let status = order.replay.as_ref().map(Replay::status).expect("a new order has a replay");
            if self.core.store_order(&subscription, order).await? == Commit::Done {
                return Ok(status);
            }
        }
        Err(CONTENDED)
    }

    /// Stops the latest replay if it runs, and forgets it. Live messages then arrive again.
    ///
    /// # Errors
    /// Topic or subscription missing, not allowed, or the broker cannot take the call now.
    pub async fn cancel_replay(self, topic: &str, key: SubscriptionKey<'_>) -> Result<(), TopicError> {
        for _ in 0..TRIES_MAX {
            let (_, subscription) = self.subscription_to_replay(topic, key).await?;
            let Some(order) = subscription.order().filter(|order| order.replay.is_some()) else {
                return Ok(());
            };
            if self.core.store_order(&subscription, order.with(None)).await? == Commit::Done {
                return Ok(());
            }
        }
        Err(CONTENDED)
    }

    /// How far the latest replay has come. None: there was none, or it is cancelled.
    ///
    /// # Errors
    /// Topic or subscription missing, or the broker cannot take the call now.
    pub async fn replay_status(
        self,
        topic: &str,
        key: SubscriptionKey<'_>,
    ) -> Result<Option<ReplayStatus>, TopicError> {
        Ok(self.subscription(topic, key).await?.replay_status())
    }

    /// A replay changes no setting, so a team may order one for any subscription that it sees, as it may redrive that.
    async fn subscription_to_replay(
        self,
        topic: &str,
        key: SubscriptionKey<'_>,
    ) -> Result<(Arc<Topic>, Arc<Subscription>), TopicError> {
        let topic = self.topic(topic).await?;
        let subscription = self.known_subscription(&topic, key)?;
        if self.caller.directory.identity().is_some() {
            self.authorize_change(&topic, &subscription)?;
        }
        Ok((topic, subscription))
    }
}

impl TopicCore {
    /// Gives a draft the order that [`with_replay`] asks for, or else that of `old`.
    pub(crate) async fn complete_order(
        &self,
        topic: &Topic,
        old: Option<&Subscription>,
        draft: &mut Draft<SubscriptionSettings>,
    ) -> Result<(), TopicError> {
        if let Some(old) = old {
            self.keep_admission(topic, old, draft);
        }
        match (REPLAY_WANTED.read(&draft.labels), old) {
            (Some(span), _) => {
                REPLAY.write(&mut draft.labels, Some(self.next_order(topic, old, span).await?));
                REPLAY_WANTED.write(&mut draft.labels, None);
            }
            (None, Some(old)) => REPLAY.copy(&old.labels, &mut draft.labels),
            (None, None) => REPLAY.write(&mut draft.labels, None),
        }
        Ok(())
    }

    async fn next_order(
        &self,
        topic: &Topic,
        old: Option<&Subscription>,
        span: ReplaySpan,
    ) -> Result<Order, TopicError> {
        let replay = self.new_replay(topic, old, span).await?;
        require(
            !old.is_some_and(Subscription::is_draining),
            "the subscription is being deleted; to replay, declare it again",
        )?;
        let (latest, released) =
            old.and_then(Subscription::order).map_or((0, 0), |order| (order.number, order.released));
        require(latest < ORDERS_MAX, "the subscription has had too many replays; create it anew")?;
        Ok(Order { number: latest + 1, released, replay: Some(replay) })
    }

    /// A replay that has not begun. Without a subscription, the rule for other teams is applied with the seam.
    async fn new_replay(
        &self,
        topic: &Topic,
        subscription: Option<&Subscription>,
        span: ReplaySpan,
    ) -> Result<Replay, TopicError> {
        require(
            span.until_ms.is_none_or(|until_ms| span.from_ms <= until_ms),
            "the replay ends before it starts; give a later end, or none",
        )?;
        require(
            span.until_ms.is_some() || !span.ends_delivery,
            "only a replay with an end can end delivery",
        )?;
        let now_ms = self.cluster.clock().0;
        let Some((archive, beginning_ms)) = topic.archive_queue().zip(topic.archive_beginning_ms(now_ms))
        else {
            let has_archives = self.cluster.replica.catalogue_has_reached(ARCHIVES_SINCE).await;
            return Err(if has_archives.map_err(ServiceError::from)? {
                TopicError::Invalid(format!(
                    "topic {} has no archive to replay from; give it one, which keeps what is published from then on",
                    topic.name
                ))
            } else {
                ServiceError::EngineWaits("a replay").into()
            });
        };
        subscription.map_or(Ok(()), |subscription| self.check_admitted(topic, subscription))?;
        let shared_ms = subscription.map_or(0, |subscription| self.shared_from_ms(topic, subscription));
        Ok(Replay {
            asked: span,
            from_ms: span.from_ms.max(beginning_ms).max(shared_ms),
            archive: archive.id.0,
            seam: None,
            reached_ms: None,
            stage: Stage::Pending { ordered_ms: now_ms },
        })
    }
}
