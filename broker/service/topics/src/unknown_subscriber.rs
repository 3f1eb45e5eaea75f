//! Revocation of the subscriptions that an identity made under 0.2.0, which did not record who it was.
//!
//! Such a subscription is judged by the accounts that could make it now. That is an inference, so its copies wait and are not missed.

use std::collections::BTreeSet;

use cmq_cluster::grants;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::QueueEntry;

use crate::{Subscription, TopicCore};

const HELD: &str = "its copies are held, because its subscriber is not recorded, and may be denied or lack its rights; to release them, \
    repeat Subscribe as a ServiceAccount that is allowed, or declare a Subscription";

impl TopicCore {
    /// Whether the copies of an unknown subscriber are held. The target's grants decide, or those of `queue` while the target is missing.
    pub(crate) fn seems_revoked(&self, subscription: &Subscription, queue: &QueueEntry) -> bool {
        if !subscription.has_unknown_subscriber() {
            return false;
        }
        let target = self.queue_of_agreed_owner(subscription, subscription.settings.target.endpoint());
        self.may_have_lost_rights(subscription, target.as_deref().unwrap_or(queue))
    }

    fn may_have_lost_rights(&self, subscription: &Subscription, queue: &QueueEntry) -> bool {
        let Some(topic) = self.index.topic_of(subscription) else { return false };
        let subjects = grants::possible_forwarders(&topic.entry, queue);
        if subjects.is_empty() {
            return queue.namespace().is_some_and(|namespace| !topic.admits_calls_of(namespace));
        }
        subjects.iter().any(|subject| self.queues.denied.overlaps(subject))
    }

    /// Explains a hold, with the remedy.
    pub(crate) fn hold_notice(&self, subscription: &Subscription) -> Option<&'static str> {
        if !subscription.has_unknown_subscriber() {
            return None;
        }
        let target = self.queue_of_agreed_owner(subscription, subscription.settings.target.endpoint())?;
        self.may_have_lost_rights(subscription, &target).then_some(HELD)
    }

    /// Logs each hold that is not among the `logged` ones, and returns all.
    pub fn log_new_holds(&self, logged: &BTreeSet<QueueId>) -> BTreeSet<QueueId> {
        let holds = self.index.subscriptions().into_iter().filter_map(|subscription| {
            let notice = self.hold_notice(&subscription)?;
            if !logged.contains(&subscription.id) {
                let (topic, name) = (&subscription.topic_name, &subscription.name);
                tracing::warn!(topic, name, notice, "a subscription must be renewed");
            }
            Some(subscription.id)
        });
        holds.collect()
    }
}
