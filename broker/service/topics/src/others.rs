//! Tells the owner of a topic who else subscribes. Such a subscription stays out of the owner's reach in every other call.

use cmq_admin::topics::{OtherSubscription, OtherSubscriptionState as State, SubscriptionStatus};
use cmq_cluster::types::ServiceError;
use tokio::task::coop::consume_budget;

use crate::{FailureCause, Target, Topic, Topics};

impl Topics<'_> {
    /// The subscriptions of a topic that the caller does not see, by namespace and object. Empty unless it has the topic's namespace.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn other_subscriptions(self, topic: &Topic) -> Result<Vec<OtherSubscription>, ServiceError> {
        if !self.has_namespace(topic.namespace()) {
            return Ok(Vec::new());
        }
        let mut hidden = self.core.index.subscriptions_of(topic);
        hidden.retain(|subscription| !self.sees_subscription(topic, subscription));
        if hidden.is_empty() {
            return Ok(Vec::new());
        }
        let backlogs = self.core.backlogs_of(&hidden).await?;
        let mut others = Vec::with_capacity(hidden.len());
        for subscription in &hidden {
            consume_budget().await;
            let status = self.core.subscription_status(subscription, &backlogs);
            others.push(OtherSubscription {
                state: state(&status),
                namespace: status.tenant,
                // The name of one that a call made may be a hash of its URL, against which guesses could be checked.
                object: status.declared_by.map(|object| object.name),
                pushes: matches!(subscription.settings.target, Target::Http(_)),
                backlog: status.backlog,
            });
        }
        others.sort_by(|a, b| (&a.namespace, &a.object).cmp(&(&b.namespace, &b.object)));
        Ok(others)
    }
}

fn state(status: &SubscriptionStatus) -> State {
    let cause = status.failure.as_ref().map(|failure| failure.cause);
    let states = [
        (status.blocks_topic, State::BlocksTopic),
        (cause == Some(FailureCause::NamespaceNotAllowed), State::NotAdmitted),
        (status.suspended_since_ms.is_some(), State::Suspended),
        (status.pending, State::Unconfirmed),
        (cause.is_some(), State::Failing),
        (status.paused, State::Paused),
        (status.draining, State::Draining),
    ];
    states.into_iter().find_map(|(applies, state)| applies.then_some(state)).unwrap_or(State::Ok)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gravest_state_is_told() {
        let mut status = SubscriptionStatus::default();
        assert_eq!(state(&status), State::Ok);
        status.paused = true;
        assert_eq!(state(&status), State::Paused);
        status.suspended_since_ms = Some(1);
        assert_eq!(state(&status), State::Suspended);
        status.blocks_topic = true;
        assert_eq!(state(&status), State::BlocksTopic);
    }
}
