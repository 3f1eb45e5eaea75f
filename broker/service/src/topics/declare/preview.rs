//! What a declaration would do to topics and subscriptions.

use std::collections::HashSet;

use cmq_admin::topics::{DeclareRequest, DeclaredSubscription, DeclaredTopic, ObjectName, Problem};
use cmq_admin::{AppliedObject, ApplyAction, FieldChange};
use cmq_engine::catalogue::ObjectRef;

use super::{Declaration, spec};
use crate::apply::{REALM, changes, planned};
use crate::topics::TopicError;
use crate::{Service, grants};

type Preview = Result<(ApplyAction, Vec<FieldChange>), Problem>;

impl Service {
    /// An entry for each topic and each subscription that a request declares.
    pub(crate) async fn preview_topics(
        &self,
        request: &DeclareRequest,
    ) -> Result<Vec<AppliedObject>, TopicError> {
        let call = Declaration { service: self, realm: REALM, has_topics: self.has_topics().await? };
        let topics = request.topics.iter().map(|it| entry("Topic", &it.object, call.preview_topic(it)));
        let subscriptions = request
            .subscriptions
            .iter()
            .map(|it| entry("Subscription", &it.object, call.preview_subscription(it)));
        Ok(topics.chain(subscriptions).collect())
    }

    /// Makes a request withdraw all else that manifests have declared, and returns an entry for each such object.
    pub(crate) async fn add_pruned_topics(
        &self,
        request: &mut DeclareRequest,
    ) -> Result<Vec<AppliedObject>, TopicError> {
        let mut objects = Vec::new();
        let deletion = |kind, object: &ObjectName| entry(kind, object, Ok((ApplyAction::Delete, Vec::new())));
        let (mut in_use, wanted) =
            (HashSet::new(), HashSet::from_iter(request.subscriptions.iter().map(|it| &it.object)));
        for subscription in self.index().subscriptions() {
            let Some(object) = unwanted(subscription.owner.as_ref(), &wanted) else {
                in_use.insert(subscription.topic_name.clone());
                continue;
            };
            let drops = self.subscription_backlog(&subscription).await?;
            objects.push(AppliedObject { drops, ..deletion("Subscription", &object) });
            request.withdraw_subscriptions.push(object);
        }
        let wanted = HashSet::from_iter(request.topics.iter().map(|it| &it.object));
        for topic in self.index().topics() {
            let Some(object) = unwanted(topic.owner.as_ref(), &wanted) else { continue };
            // Applying the old files again would not bring back the subscriptions of clients.
            let problem =
                in_use.contains(&topic.name).then(|| TopicError::TopicInUse(topic.name.clone()).to_string());
            objects.push(AppliedObject { problem, ..deletion("Topic", &object) });
            request.withdraw_topics.push(object);
        }
        Ok(objects)
    }
}

impl Declaration<'_> {
    fn preview_topic(&self, wanted: &DeclaredTopic) -> Preview {
        let Some(old) = self.topic_to_replace(wanted)? else { return Ok((ApplyAction::Create, Vec::new())) };
        let new = spec::topic_settings(wanted);
        old.settings.check_change(&new)?;
        let mut changes = changes(&old.settings, &new);
        let grants = grants::encode(&wanted.grants, &wanted.object.namespace);
        changes.extend(grants::change(old.labels.grants(), grants.as_deref()));
        Ok(if old.owner.is_none() { (ApplyAction::Adopt, changes) } else { update(changes) })
    }

    fn preview_subscription(&self, wanted: &DeclaredSubscription) -> Preview {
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
        Ok(update(changes(&old.settings, &spec::subscription_settings(wanted, self.service.account()))))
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
