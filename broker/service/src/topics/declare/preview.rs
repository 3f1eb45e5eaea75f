//! What a declaration would do to topics and subscriptions.

use std::collections::HashSet;

use cmq_admin::topics::{
    Declarations, ObjectName, Problem, SubscriptionDeclaration, SubscriptionDeletion, TopicDeclaration,
    Withdrawal,
};
use cmq_admin::{AppliedObject, ApplyAction, FieldChange};
use cmq_engine::catalogue::ObjectRef;
use serde_json::json;

use super::{Declaration, spec};
use crate::apply::{REALM, changes, planned};
use crate::topics::TopicError;
use crate::{Service, grants};

type Preview = Result<(ApplyAction, Vec<FieldChange>), Problem>;

impl Service {
    /// An entry for each topic and each subscription that a request declares.
    pub(crate) async fn preview_topics(
        &self,
        request: &Declarations,
    ) -> Result<Vec<AppliedObject>, TopicError> {
        let call = Declaration { service: self, realm: REALM, has_topics: self.has_topics().await? };
        let topics = request.topics.iter().map(|it| entry("Topic", &it.base.object, call.preview_topic(it)));
        let subscriptions = request
            .subscriptions
            .iter()
            .map(|it| entry("Subscription", &it.base.object, call.preview_subscription(it)));
        Ok(topics.chain(subscriptions).collect())
    }

    /// Makes a request withdraw all else that manifests have declared, and returns an entry for each such object.
    pub(crate) async fn add_pruned_topics(
        &self,
        request: &mut Declarations,
    ) -> Result<Vec<AppliedObject>, TopicError> {
        let mut objects = Vec::new();
        let removal = |kind, object: &ObjectName, stays| {
            entry(
                kind,
                object,
                Ok((if stays { ApplyAction::Close } else { ApplyAction::Delete }, Vec::new())),
            )
        };
        let (mut in_use, mut draining) = (HashSet::new(), HashSet::new());
        let wanted = HashSet::from_iter(request.subscriptions.iter().map(|it| &it.base.object));
        let subscriptions = self.index().subscriptions();
        for (subscription, status) in
            subscriptions.iter().zip(self.subscription_statuses(&subscriptions).await?)
        {
            let Some(object) = unwanted(subscription.owner.as_ref(), &wanted) else {
                in_use.insert(&subscription.topic_name);
                continue;
            };
            let copies = status.row.backlog + status.parked;
            let drains = copies > 0 && subscription.deletion_policy() != SubscriptionDeletion::Delete;
            draining.extend(drains.then_some(&subscription.topic_name));
            let drops = if drains { 0 } else { copies };
            objects.push(AppliedObject { drops, ..removal("Subscription", &object, drains) });
            request.withdraw_subscriptions.push(Withdrawal::new(object, None));
        }
        let wanted = HashSet::from_iter(request.topics.iter().map(|it| &it.base.object));
        for topic in self.index().topics() {
            let Some(object) = unwanted(topic.owner.as_ref(), &wanted) else { continue };
            // Applying the old files again would not bring back the subscriptions of clients.
            let problem =
                in_use.contains(&topic.name).then(|| TopicError::TopicInUse(topic.name.clone()).to_string());
            let stays = draining.contains(&topic.name);
            objects.push(AppliedObject { problem, ..removal("Topic", &object, stays) });
            if !stays {
                request.withdraw_topics.push(Withdrawal::new(object, None));
            }
        }
        Ok(objects)
    }
}

impl Declaration<'_> {
    fn preview_topic(&self, item: &TopicDeclaration) -> Preview {
        let wanted = &item.base;
        let Some(old) = self.topic_to_replace(wanted)? else { return Ok((ApplyAction::Create, Vec::new())) };
        let new = spec::topic_settings(wanted);
        old.settings.check_change(&new)?;
        let [from, to] =
            [old.when_backlog_full(), item.when_backlog_full].map(|it| json!({"whenBacklogFull": it}));
        let mut changes = [changes(&old.settings, &new), changes(&from, &to)].concat();
        let grants = grants::encode(&wanted.grants, &wanted.object.namespace);
        changes.extend(grants::change(old.labels.grants(), grants.as_deref()));
        Ok(if old.owner.is_none() { (ApplyAction::Adopt, changes) } else { update(changes) })
    }

    fn preview_subscription(&self, item: &SubscriptionDeclaration) -> Preview {
        let wanted = &item.base;
        self.check_engine()?;
        let index = self.service.index();
        let old = index.subscription_declared_by(&self.owner(&wanted.object));
        if old.as_ref().is_none_or(|old| old.settings.target != wanted.target) {
            self.service.check_target(&wanted.target, Some(&wanted.object.namespace))?;
        }
        let Some(old) = old else { return Ok((ApplyAction::Create, Vec::new())) };
        if index
            .topic_declared_by(&self.owner(&wanted.topic))
            .is_none_or(|topic| topic.name != old.topic_name)
        {
            return Err(TopicError::Immutable("the topic of a subscription").into());
        }
        let new = spec::subscription_settings(wanted, self.service.account());
        let from = json!({"deletionPolicy": old.deletion_policy(), "draining": old.is_draining()});
        let to = json!({"deletionPolicy": item.deletion_policy, "draining": item.draining});
        Ok(update([changes(&old.settings, &new), changes(&from, &to)].concat()))
    }
}

fn update(changes: Vec<FieldChange>) -> (ApplyAction, Vec<FieldChange>) {
    (if changes.is_empty() { ApplyAction::Unchanged } else { ApplyAction::Update }, changes)
}

fn entry(kind: &str, object: &ObjectName, preview: Preview) -> AppliedObject {
    let key = [kind, &object.namespace, &object.name];
    match preview {
        Ok((action, changes)) => AppliedObject { changes, ..planned(key, action) },
        Err(problem) => {
            AppliedObject { problem: Some(problem.message), ..planned(key, ApplyAction::Unchanged) }
        }
    }
}

/// The name of an owner that is a manifest, and not among the wanted.
fn unwanted(owner: Option<&ObjectRef>, wanted: &HashSet<&ObjectName>) -> Option<ObjectName> {
    let owner = owner.filter(|owner| owner.realm == REALM)?;
    let object = ObjectName { namespace: owner.namespace.to_string(), name: owner.name.to_string() };
    (!wanted.contains(&object)).then_some(object)
}
