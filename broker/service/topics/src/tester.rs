//! Tells which subscriptions would get a message, and why the others would not.

use cmq_admin::triage::FilterResult;

use crate::bounds::Intake;
use crate::filter::{Candidate, Filter};
use crate::matching::{TURN_STEPS_MAX, take_turn};
use crate::{MessageFilter, Publication, Subscription, Topic, TopicCore, TopicError, Topics, validate};

impl Topics<'_> {
    /// Matches a message against `filter`, or against that of each subscription that the caller sees. It publishes and counts nothing.
    ///
    /// # Errors
    /// The message is too large for the topic, or `filter` is invalid.
    pub async fn test_filters(
        self,
        topic: &Topic,
        message: &Publication,
        filter: Option<&MessageFilter>,
    ) -> Result<Vec<FilterResult>, TopicError> {
        let (size, limit) = (message.size(), topic.settings.max_message_bytes);
        if size > limit as usize {
            return Err(TopicError::MessageTooLarge { size, limit });
        }
        let candidate =
            || Candidate::new(&message.body, &message.attributes, &message.tags, &message.routing_key);
        if let Some(filter) = filter {
            let filter = validate::compile(filter)?;
            return Ok(vec![take_turn(topic, message, || test(&filter, &candidate())).await]);
        }
        let (subscriptions, mut results) = (self.visible_subscriptions(topic), Vec::new());
        while results.len() < subscriptions.len() {
            let turn = || {
                let candidate = candidate();
                while candidate.steps() < TURN_STEPS_MAX
                    && let Some(subscription) = subscriptions.get(results.len())
                {
                    results.push(FilterResult {
                        subscription: Some(subscription.name.clone()),
                        alias: self.core.index.alias_of(subscription),
                        obstacle: self.core.delivery_obstacle(topic, subscription).map(Into::into),
                        ..test(subscription.filter(), &candidate)
                    });
                }
            };
            take_turn(topic, message, turn).await;
        }
        Ok(results)
    }
}

fn test(filter: &Filter, candidate: &Candidate<'_>) -> FilterResult {
    let (matches, failed) = (filter.matches(candidate), filter.failed_conditions(candidate));
    FilterResult { matches, failed, ..FilterResult::default() }
}

impl TopicCore {
    fn delivery_obstacle(&self, topic: &Topic, subscription: &Subscription) -> Option<&'static str> {
        let obstacles = [
            (subscription.settings.is_pending, "Its endpoint has not confirmed the subscription."),
            (subscription.is_draining(), "The subscription is being deleted, and takes no new messages."),
            (self.is_revoked(topic, subscription), "The topic no longer allows this subscriber."),
            (subscription.activity.intake() != Intake::Open, "The backlog of the subscription is full."),
            (
                self.is_paused_by_broker(subscription),
                "The broker pauses all pushes (--push-paused, or push.paused), so messages wait.",
            ),
            (subscription.settings.is_paused, "The subscription is paused, so its messages wait."),
            (
                self.target_failure(subscription).is_some(),
                "Deliveries fail; the status of the subscription says why.",
            ),
        ];
        obstacles.into_iter().find_map(|(holds, obstacle)| holds.then_some(obstacle))
    }
}
