//! What a subscription of another team may replay: only what it could have received, unless the topic shares its history.

use cmq_cluster::grants::subscriber_namespace;
use cmq_cluster::types::ServiceError;
use tokio::task::coop::consume_budget;

use crate::entry::Draft;
use crate::labels::{ADMITTED, Value};
use crate::{Subscription, SubscriptionSettings, Topic, TopicCore, TopicError};

/// The value of [`ADMITTED`] if the topic did not admit the subscription when the leader of the catalogue last looked.
const REVOKED: u64 = u64::MAX;

impl Subscription {
    fn was_seen_revoked(&self) -> bool {
        ADMITTED.read(&self.labels) == Some(REVOKED)
    }
}

impl TopicCore {
    /// From when on a subscription may replay.
    pub(super) fn shared_from_ms(&self, topic: &Topic, subscription: &Subscription) -> u64 {
        let is_shared = topic.settings.archive.is_some_and(|archive| archive.shares_history);
        if is_shared || !self.is_guest(topic, subscription) {
            return 0;
        }
        match ADMITTED.read(&subscription.labels) {
            Some(REVOKED) => self.cluster.clock().0,
            admitted_ms => admitted_ms.unwrap_or(subscription.created_ms),
        }
    }

    /// Refuses a subscription that gets no messages. Even a count would tell it, through its filter, what is in them.
    pub(super) fn check_admitted(
        &self,
        topic: &Topic,
        subscription: &Subscription,
    ) -> Result<(), TopicError> {
        if self.is_revoked(topic, subscription) {
            return Err(TopicError::Forbidden(
                "the subscription is revoked, so it cannot replay; ask the topic's owner to admit it",
            ));
        }
        if subscription.was_seen_revoked() {
            return Err(ServiceError::Busy("the subscription has only just been admitted again").into());
        }
        Ok(())
    }

    /// Gives a draft the time of admission of `old`. A team that takes a subscription over does not inherit its past.
    pub(super) fn keep_admission(
        &self,
        topic: &Topic,
        old: &Subscription,
        draft: &mut Draft<SubscriptionSettings>,
    ) {
        let tenant =
            draft.owner.as_ref().map(|owner| &*owner.namespace).or(subscriber_namespace(&draft.labels));
        if topic.archive_queue().is_some() && tenant.is_some() && tenant != old.recipient() {
            ADMITTED.write(&mut draft.labels, Some(self.cluster.clock().0));
        } else {
            ADMITTED.copy(&old.labels, &mut draft.labels);
        }
    }

    /// Records that subscriptions are revoked, or admitted again. It has to look, because the deny list is not in the catalogue.
    pub(crate) async fn note_admissions(&self) {
        for topic in &self.index.topics_with_archive() {
            consume_budget().await;
            for old in &self.index.subscriptions_of(topic) {
                consume_budget().await;
                let is_revoked = self.is_revoked(topic, old);
                if is_revoked != old.was_seen_revoked() {
                    let mut draft = old.draft();
                    let admitted_ms = if is_revoked { REVOKED } else { self.cluster.clock().0 };
                    ADMITTED.write(&mut draft.labels, Some(admitted_ms));
                    // What fails is left for the next round.
                    _ = self.put_entry(draft.into_put(topic, &old.name, Some(old))).await;
                }
            }
        }
    }

    /// Whether another team has the subscription, or only its queue: `send` on that is enough to order a replay.
    fn is_guest(&self, topic: &Topic, subscription: &Subscription) -> bool {
        let of_queue = subscription.queue_namespace(subscription.settings.target.endpoint());
        self.is_foreign(topic, subscription)
            || topic.namespace().zip(of_queue).is_some_and(|(own, of_queue)| own != of_queue)
    }
}

impl Value for Option<u64> {
    fn decode(text: Option<&str>) -> Self {
        text?.parse().ok()
    }

    fn encode(self) -> Option<Box<str>> {
        Some(self?.to_string().into())
    }
}
