//! The steps of topics and subscriptions that the manifests no longer declare.

use std::sync::Arc;

use cmq_admin::ApplyAction;
use cmq_admin::topics::{SubscriptionDeletion, TopicWithdrawal};
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::ObjectRef;
use cmq_topics::{Subscription, Topic, TopicError};

use super::{Fate, Planner, StepId, address, ours, owner_of};
use crate::apply::Prune;

const EMPTY_INPUT: &str =
    "it stays while a file or the directory is empty; a file with only a comment declares nothing";
const HELD_BACK: &str = "it stays while a Subscription is refused, which may be meant to replace it";

impl Planner<'_> {
    fn why_nothing_leaves(&self) -> Option<&'static str> {
        if self.wanted.prune == Prune::Queues {
            return Some(EMPTY_INPUT);
        }
        (!self.wanted.held_back.is_empty()).then_some(HELD_BACK)
    }

    pub(super) fn remove_topics_and_subscriptions(&mut self) {
        let named = &self.wanted.topics;
        for topic in &self.present.topics {
            let (mut removed, mut is_in_use) = (Vec::new(), false);
            for subscription in self.subscriptions_of(topic) {
                match self.leaving(
                    subscription.id,
                    subscription.owner.as_ref(),
                    &named.withdraw_subscriptions,
                ) {
                    Some(owner) => removed.push((self.add_step("Subscription", owner), subscription)),
                    None => is_in_use |= self.fates.get(&subscription.id) != Some(&Fate::Deleted),
                }
            }
            let owner = self.leaving(topic.id, topic.owner.as_ref(), &named.withdraw_topics);
            let step = owner.map(|owner| self.add_step("Topic", owner));
            if let Some(reason) = self.why_nothing_leaves() {
                for step in removed.iter().map(|(step, _)| *step).chain(step) {
                    self.plan.steps[step].waits = Some(reason.into());
                }
                continue;
            }
            let topic_policy = (step.is_some() && !is_in_use).then(|| topic.deletion_policy());
            for (step, subscription) in removed {
                let policies = [topic_policy, Some(subscription.deletion_policy())];
                self.remove_subscription(
                    step,
                    subscription,
                    policies.contains(&Some(SubscriptionDeletion::Delete)),
                );
            }
            let Some(step) = step else { continue };
            if is_in_use {
                // The old files would not bring back the subscriptions of clients.
                self.refuse(step, TopicError::TopicInUse(topic.name.clone()).to_string());
            } else if self.may_delete_archive(step, topic) {
                self.remove_topic(step, topic);
            }
            if self.plan.steps[step].action != ApplyAction::Delete {
                self.keep_name(topic);
            }
        }
    }

    /// The owner of an entry that is to go.
    fn leaving<'o>(
        &self,
        id: QueueId,
        owner: Option<&'o ObjectRef>,
        named: &[TopicWithdrawal],
    ) -> Option<&'o ObjectRef> {
        ours(owner).filter(|_| !self.claimed.contains(&id)).filter(|owner| {
            self.wanted.prune != Prune::Nothing
                || named.iter().any(|item| owner_of(&item.object()) == **owner)
        })
    }

    fn remove_subscription(&mut self, step: StepId, subscription: &Subscription, drops_copies: bool) {
        let copies = self.present.copies[&subscription.id];
        let (drops, keeps) = if drops_copies { (copies, 0) } else { (0, copies) };
        // A draining subscription misses publishes already, perhaps since before a restart.
        let is_accepted = subscription.is_draining() && drops == 0;
        let effect =
            format!("is removed, and misses all later messages of topic {}", subscription.topic_name);
        if !is_accepted && !self.may_lose(step, effect, drops) {
            return;
        }
        if keeps == 0 {
            self.set_action(step, ApplyAction::Delete);
            return self.withdraw_subscription(step, subscription, Fate::Deleted);
        }
        self.set_action(step, ApplyAction::Close);
        self.withdraw_subscription(step, subscription, Fate::Draining);
        let (address, step) = (address(subscription), &mut self.plan.steps[step]);
        step.keeps = keeps;
        step.waits = Some(format!(
            "it is deleted when no message waits or is parked; repair its target, or run `cmq redrive {address}` or \
             `cmq purge {address}`"
        ));
    }

    pub(super) fn withdraw_subscription(&mut self, step: StepId, subscription: &Subscription, fate: Fate) {
        let planned = &self.plan.steps[step];
        let (namespace, name) = (planned.namespace.clone(), planned.name.clone());
        // A step that drops nothing must not drop a copy that came after the count.
        let policy = if planned.drops > 0 {
            SubscriptionDeletion::Delete
        } else {
            SubscriptionDeletion::DeleteIfEmpty
        };
        let withdrawal = TopicWithdrawal { namespace, name, deletion_policy: Some(policy) };
        self.plan.work.removed_subscriptions.push((step, withdrawal));
        self.fates.insert(subscription.id, fate);
    }

    fn remove_topic(&mut self, step: StepId, topic: &Arc<Topic>) {
        let mut left = self.subscriptions_of(topic);
        left.retain(|subscription| self.fates.get(&subscription.id) != Some(&Fate::Deleted));
        if left.is_empty() {
            self.set_action(step, ApplyAction::Delete);
            self.list_minor(step, "is deleted");
            return self.plan.work.removed_topics.push((step, topic.clone()));
        }
        self.plan.steps[step].keeps = left.iter().map(|it| self.present.copies[&it.id]).sum();
        self.plan.steps[step].waits = Some("it is deleted when it has no subscriptions".into());
        // The topic takes publishes for as long as a subscription gets them.
        if left.iter().all(|subscription| self.fates.contains_key(&subscription.id)) {
            self.set_action(step, ApplyAction::Close);
            if !topic.is_leaving() {
                self.list_minor(step, "refuses publishes");
            }
            self.plan.work.removed_topics.push((step, topic.clone()));
        }
    }

    /// Refuses the Topic of another namespace that counted on getting the name.
    fn keep_name(&mut self, topic: &Topic) {
        let creations = &mut self.plan.work.topics;
        if let Some(at) = creations.iter().position(|(_, (item, _))| item.topic_name == topic.name) {
            let (successor, _) = creations.remove(at);
            let problem = format!(
                "topic {} of another namespace is not gone yet; wait, or choose another name",
                topic.name
            );
            self.refuse(successor, problem);
        }
    }
}
