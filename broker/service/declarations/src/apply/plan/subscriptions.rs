//! The steps of wanted subscriptions.

use std::collections::HashMap;
use std::sync::Arc;

use cmq_admin::ApplyAction;
use cmq_admin::names::qualify;
use cmq_admin::topics::{DeclaredSubscription, MessageFilter, SubscriptionDeletion};
use cmq_topics::declare::{archive_missing, declared_settings, lost_protections, topic_missing};
use cmq_topics::omission::Guarded;
use cmq_topics::{Subscription, SubscriptionSettings};
use serde_json::json;

use super::archives::replay_change;
use super::topics::Homes;
use super::{Fate, Planner, StepId, address, ours, owner_of, path};
use crate::apply::Prune;
use crate::apply::diff::changes;

impl<'a> Planner<'a> {
    pub(super) fn declare_subscriptions(&mut self, homes: &Homes<'a>) {
        for (item, old) in self.wanted.topics.subscriptions.iter().zip(self.match_subscriptions(homes)) {
            let step = self.add_step("Subscription", &owner_of(&item.object));
            let refusals = [&self.wanted.held_back, &self.present.refused_endpoints];
            let refusal = refusals.into_iter().find_map(|reasons| reasons.get(&item.object));
            match (homes.get(&owner_of(&item.topic)), refusal, old) {
                (None, ..) => self.refuse(step, topic_missing(&item.topic).message),
                (_, Some(refusal), _) => self.refuse(step, refusal),
                _ if self.lacks_archive(item, old.map(|old| &**old), homes) => {
                    self.refuse(step, archive_missing(&item.topic).message);
                }
                (Some(Some(topic)), _, Some(old)) if topic.name == old.topic_name => {
                    self.change_subscription(step, old, item);
                }
                (.., Some(old)) => self.move_subscription(step, old, item, homes),
                (.., None) => self.create_subscription(step, item, homes),
            }
        }
    }

    /// The subscription that each wanted object has, adopts, or inherits from its former name.
    fn match_subscriptions(&mut self, homes: &Homes<'a>) -> Vec<Option<&'a Arc<Subscription>>> {
        let (present, wanted) = (&self.present.subscriptions, &self.wanted.topics.subscriptions);
        let by_owner: HashMap<_, _> =
            present.iter().filter_map(|it| Some((it.owner.as_ref()?, it))).collect();
        let mut matches =
            Vec::from_iter(wanted.iter().map(|it| by_owner.get(&owner_of(&it.object)).copied()));
        self.claimed.extend(matches.iter().flatten().map(|old| old.id));
        // Several subscriptions may share a target, and differ only in their filters.
        for needs_same_filter in [true, false] {
            for (item, old) in wanted.iter().zip(&mut matches).filter(|(_, old)| old.is_none()) {
                *old = self.claim_twin(item, homes, needs_same_filter);
            }
        }
        matches
    }

    fn claim_twin(
        &mut self,
        item: &DeclaredSubscription,
        homes: &Homes<'a>,
        needs_same_filter: bool,
    ) -> Option<&'a Arc<Subscription>> {
        let twin = self.twins(item, homes).into_iter().find(|twin| {
            (twin.owner.is_none() || twin.is_draining() || self.wanted.prune != Prune::Nothing)
                && (!needs_same_filter || twin.has_filter_of(item))
        })?;
        self.claimed.insert(twin.id);
        Some(twin)
    }

    /// The unclaimed subscriptions with the topic and the target of an object that its namespace may have.
    fn twins(&self, item: &DeclaredSubscription, homes: &Homes<'a>) -> Vec<&'a Arc<Subscription>> {
        let Some(Some(topic)) = homes.get(&owner_of(&item.topic)) else { return Vec::new() };
        let (owner, endpoint) = (owner_of(&item.object), item.target.endpoint());
        let mut twins = self.subscriptions_of(topic);
        // A client's subscription follows its queue to the qualified name, unless the short one exists.
        let has_target = |twin: &Subscription| {
            let own = twin.settings.target.endpoint();
            own == endpoint
                || twin.owner.is_none()
                    && qualify(&owner.namespace, own) == endpoint
                    && self.present.queues.iter().all(|queue| *queue.name != *own)
        };
        twins.retain(|twin| has_target(twin) && !self.claimed.contains(&twin.id));
        twins.retain(|twin| match ours(twin.owner.as_ref()) {
            Some(former) => former.namespace == owner.namespace,
            None => {
                let queue = self.present.queues.iter().find(|queue| *queue.name == *endpoint);
                twin.may_be_adopted(&owner, topic, queue.map(|queue| &**queue))
            }
        });
        twins
    }

    fn create_subscription(&mut self, step: StepId, item: &DeclaredSubscription, homes: &Homes<'a>) {
        let new = declared_settings(item, None, self.present.account);
        let is_duplicate = |twin: &&Arc<Subscription>| {
            twin.has_filter_of(item)
                && twin.settings.format == new.format
                && twin.settings.target == new.target
        };
        if let Some(twin) = self.twins(item, homes).into_iter().find(is_duplicate) {
            let problem = format!(
                "each message would arrive twice, because subscription {} has the same target and filter; keep that name, \
                 or rename it by applying all files with --prune",
                address(twin)
            );
            return self.refuse(step, problem);
        }
        self.set_action(step, ApplyAction::Create);
        self.plan.work.subscriptions.push((step, (item.clone(), None)));
    }

    fn change_subscription(&mut self, step: StepId, old: &Arc<Subscription>, item: &DeclaredSubscription) {
        let (new, mut item) = (declared_settings(item, Some(old), self.present.account), item.clone());
        if self.compare_subscription(step, old, &mut item, &new) {
            self.fates.insert(old.id, Fate::Declared);
            if self.plan.steps[step].action != ApplyAction::Unchanged {
                self.plan.work.subscriptions.push((step, (item, Some(old.clone()))));
            }
        }
    }

    /// The topic of a subscription is fixed, so it is deleted and created again.
    fn move_subscription(
        &mut self,
        step: StepId,
        old: &Subscription,
        item: &DeclaredSubscription,
        homes: &Homes<'a>,
    ) {
        let (copies, topic) = (self.present.copies[&old.id], &old.topic_name);
        let effect = format!("leaves topic {topic} for Topic {}", path(&owner_of(&item.topic)));
        // A move that had to wait for the drain would leave the subscriber with neither topic.
        if copies > 0 && item.deletion_policy != SubscriptionDeletion::Delete {
            // The loss stays listed, or each copy in flight would restart the grace period.
            self.may_lose(step, effect, 0);
            let problem = format!(
                "it stays on topic {topic} while it has undelivered messages; give it a new name, repair its target, \
                 or run `cmq redrive {}`",
                address(old)
            );
            return self.refuse(step, problem);
        }
        let twin = self.claim_twin(item, homes, false);
        let new = declared_settings(item, twin.map(|twin| &**twin), self.present.account);
        let mut item = item.clone();
        let may_change = self.compare_subscription(step, old, &mut item, &new);
        self.set_action(step, ApplyAction::Update);
        if self.may_lose(step, effect, copies) && may_change {
            self.withdraw_subscription(step, old, Fate::Deleted);
            self.plan.work.subscriptions.push((step, (item, twin.cloned())));
        }
    }

    /// Lists the changes and their losses, and says whether `item` may be declared.
    ///
    /// A field that keeps messages gets its old value back in `item`, because consent may never come. For any other loss the whole
    /// step waits, because an old credential must not go to a new URL.
    fn compare_subscription(
        &mut self,
        step: StepId,
        old: &Subscription,
        item: &mut DeclaredSubscription,
        new: &SubscriptionSettings,
    ) -> bool {
        let from = (old.owner.as_ref().map(path), old.deletion_policy(), old.is_draining());
        let to = (Some(path(&owner_of(&item.object))), item.deletion_policy, item.draining);
        let replay = replay_change(old, item);
        if from == to && old.settings == *new && replay.is_none() {
            return true;
        }
        let [from, to] = [from, to].map(
            |(owner, policy, draining)| json!({"declaredBy": owner, "deletionPolicy": policy, "draining": draining}),
        );
        self.set_changes(
            step,
            old.owner.as_ref(),
            [changes(&old.settings, new), changes(&from, &to), Vec::from_iter(replay)].concat(),
        );
        let is_taken_over = old.owner != Some(owner_of(&item.object)) && !old.is_draining();
        let mut may_change = !is_taken_over
            || old.has_filter_of(item)
            || self.may_lose(step, format!("replaces the filter of subscription {}", address(old)), 0);
        for (effect, field) in lost_protections(&old.settings, new) {
            match field {
                Some(field) if self.may_lose_by(step, field, effect, 0) => {}
                Some(field) => keep(field, &old.settings, item),
                None => may_change &= self.may_lose(step, effect, 0),
            }
        }
        may_change
    }
}

/// Gives a declaration the value of a field that is in force.
fn keep(field: Guarded, old: &SubscriptionSettings, new: &mut DeclaredSubscription) {
    match (field, &mut new.filter) {
        (Guarded::DeadLetter, _) => new.dead_letter_queue.clone_from(&old.dead_letter_queue),
        (Guarded::FilterScope, MessageFilter::AttributePolicy(policy)) => {
            new.filter = MessageFilter::BodyPolicy(std::mem::take(policy));
        }
        _ => {}
    }
}
