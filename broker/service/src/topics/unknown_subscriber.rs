//! Revocation of the subscriptions that an identity made under 0.2.0, which did not record who it was.
//!
//! Such a subscription is judged by the accounts that could make it now. That is an inference, so its copies wait and are not missed.

use cmq_admin::access::Right;
use cmq_engine::catalogue::QueueEntry;
use tokio::task::coop::consume_budget;

use super::entry::Draft;
use super::{Subscription, Topic};
use crate::{Service, grants};

/// The entries of the deny list that are older than engine version 3, one a line. The subscription delivered in spite of them, and an
/// upgrade must not stop it.
pub(super) const EARLIER_DENIALS: &str = "engine:earlier-denials";

impl Subscription {
    /// Before engine version 3, a FIFO topic has no outbox in which copies could wait.
    fn is_judged_by_grants(&self) -> bool {
        self.has_unknown_subscriber() && self.has_relays()
    }
}

impl Service {
    /// Whether an unknown subscriber may have lost its rights. The target's grants decide, or those of `queue` while the target is missing.
    pub(super) fn seems_revoked(&self, subscription: &Subscription, queue: &QueueEntry) -> bool {
        if !subscription.is_judged_by_grants() {
            return false;
        }
        let Some(topic) = self.index().topic_of(subscription) else { return false };
        let target = self.queue_of_agreed_owner(subscription, subscription.settings.target.endpoint());
        let queue = target.as_deref().unwrap_or(queue);
        let (subjects, denied) = (grants::possible_subscribers(&topic.entry, queue), &self.inner.denied);
        if subjects.is_empty() {
            return queue.namespace().is_some_and(|namespace| !topic.admits_calls_of(namespace));
        }
        let has_new_denial = subscription.labels.get(EARLIER_DENIALS).is_some_and(|earlier| {
            denied.overlapping(&subjects).iter().any(|entry| earlier.lines().all(|old| old != entry))
        });
        has_new_denial || subjects.iter().all(|subject| denied.has(subject))
    }

    /// Records the [`EARLIER_DENIALS`], and forgets those that were lifted.
    pub(crate) async fn record_earlier_denials(&self) {
        for old in self.index().subscriptions() {
            consume_budget().await;
            if old.is_judged_by_grants()
                && let Some(topic) = self.index().topic_of(&old)
            {
                let denials = self.earlier_denials(&topic, &old).into();
                let labels = old.labels.with(&[(EARLIER_DENIALS.into(), Some(denials))]);
                if labels != old.labels {
                    let put = Draft { labels, ..old.draft() }.into_put(&topic, &old.name, Some(&old));
                    // The next round repeats a failed write.
                    _ = self.put_entry(put).await;
                }
            }
        }
    }

    fn earlier_denials(&self, topic: &Topic, subscription: &Subscription) -> String {
        let denied = &self.inner.denied;
        match subscription.labels.get(EARLIER_DENIALS) {
            Some(recorded) => Vec::from_iter(recorded.lines().filter(|entry| denied.has(entry))).join("\n"),
            None => denied.overlapping(&grants::holders(&topic.entry, Right::Manage)).join("\n"),
        }
    }
}
