//! Declared topics and subscriptions: an owner says what they are to be, many in one call.

mod preview;
mod spec;
mod withdraw;

use std::collections::HashSet;
use std::sync::Arc;

use cmq_admin::topics::{
    Declarations, DeclareRequest, DeclareResponse, DeclaredTopic, ObjectName, Outcome, Outcomes, Problem,
    ProblemCode, SubscriptionDeclaration, TopicDeclaration,
};
use cmq_engine::catalogue::{Labels, ObjectRef, Realm};
use futures_util::future::join_all;

use super::entry::Draft;
use super::manage::{CONTENDED, Commit};
use super::{Subscription, Topic, TopicError, policy, validate};
use crate::trail::Object;
use crate::types::ServiceError;
use crate::{Service, grants};

pub use spec::{check_declared_subscription, check_declared_topic};

/// Items that are worked on at once, so that their commands share log entries.
const ITEMS_AT_ONCE: usize = 256;

impl Service {
    /// Makes topics and subscriptions of a realm what is requested. An item that fails stops no other, and repeating the call does only
    /// what is left.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn declare_topic_objects(
        &self,
        realm: Realm,
        request: &Declarations,
    ) -> Result<Outcomes, ServiceError> {
        self.refresh().await?;
        let call = Declaration { service: self, realm, has_topics: self.has_topics().await? };
        let unsubscribed = each(
            &request.withdraw_subscriptions,
            |item| &item.object,
            |item| call.withdraw_subscription(item),
        )
        .await;
        let deleted =
            each(&request.withdraw_topics, |item| &item.object, |item| call.withdraw_topic(item)).await;
        let topics = each(&request.topics, |item| &item.base.object, |item| call.declare_topic(item)).await;
        let subscriptions =
            each(&request.subscriptions, |item| &item.base.object, |item| call.declare_subscription(item))
                .await;

        let mut queues = Vec::from_iter(topics.iter().flatten().flat_map(|topic| self.queues_of(topic)));
        queues.extend(subscriptions.iter().flatten().flat_map(|subscription| subscription.queues()));
        let backlogs = self.backlogs(&queues).await?;
        let mut response = Outcomes::default();
        response.topics = outcomes(topics, |topic| self.topic_row(&topic, &backlogs));
        response.subscriptions = outcomes(subscriptions, |one| self.subscription_status(&one, &backlogs));
        response.withdraw_topics = withdraw::outcomes(deleted, &mut response);
        response.withdraw_subscriptions = withdraw::outcomes(unsubscribed, &mut response);
        Ok(response)
    }

    /// [`declare_topic_objects`](Self::declare_topic_objects) with the types of 0.2.0.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn declare_topics(
        &self,
        realm: Realm,
        request: &DeclareRequest,
    ) -> Result<DeclareResponse, ServiceError> {
        Ok(self.declare_topic_objects(realm, &request.clone().into()).await?.into())
    }
}

/// What the items of one call have in common.
struct Declaration<'a> {
    service: &'a Service,
    realm: Realm,
    has_topics: bool,
}

impl Declaration<'_> {
    /// Checks a declaration, and returns the topic that has its name.
    fn topic_to_replace(&self, wanted: &DeclaredTopic) -> Result<Option<Arc<Topic>>, Problem> {
        check_declared_topic(wanted)?;
        self.check_engine()?;
        let (owner, name) = (self.owner(&wanted.object), &wanted.topic_name);
        if self.service.index().topic_declared_by(&owner).is_some_and(|owned| owned.name != *name) {
            return Err(TopicError::Immutable("the name of a topic").into());
        }
        let old = self.service.index().topic(name);
        if let Some(foreign) = old.as_ref().filter(|old| old.owner.as_ref() != Some(&owner)) {
            self.check_takeover(foreign, wanted)?;
        }
        Ok(old)
    }

    async fn declare_topic(&self, item: &TopicDeclaration) -> Result<Arc<Topic>, Problem> {
        let wanted = &item.base;
        let old = self.topic_to_replace(wanted)?;
        let (owner, name) = (self.owner(&wanted.object), &wanted.topic_name);
        let labels = old.as_ref().map(|old| old.labels.clone()).unwrap_or_default();
        let labels = labels.with_grants(grants::encode(&wanted.grants, &owner.namespace).as_deref());
        let labels = policy::with_backlog_policy(&labels, item.when_backlog_full);
        let draft = Draft { settings: spec::topic_settings(wanted), labels, owner: Some(owner) };
        committed(self.service.put_topic(name, old.as_deref(), draft).await?)?;
        let topic = self.service.index().topic(name).ok_or(CONTENDED)?;
        self.service.report_grants(
            Object::Topic(name),
            old.as_ref().map(|old| &*old.entry),
            Some(&topic.entry),
        );
        Ok(topic)
    }

    fn check_takeover(&self, topic: &Topic, wanted: &DeclaredTopic) -> Result<(), Problem> {
        // Files that the broker no longer reads own nothing, or nobody could ever change their topics.
        let is_alive = |owner: &&ObjectRef| {
            owner.realm == self.realm
                || owner.realm != Realm::Manifests
                || self.service.inner.rules.has_manifests
        };
        match topic.owner.as_ref().filter(is_alive) {
            None if wanted.adopt => Ok(()),
            None => Err(Problem {
                code: ProblemCode::Exists,
                message: format!(
                    "topic {} exists, and no object declares it; adopt it, or choose another name",
                    topic.name
                ),
            }),
            Some(other) => Err(Problem {
                code: ProblemCode::NameTaken,
                message: format!(
                    "topic {} is declared by Topic {}/{}; choose another name",
                    topic.name, other.namespace, other.name
                ),
            }),
        }
    }

    async fn declare_subscription(
        &self,
        item: &SubscriptionDeclaration,
    ) -> Result<Arc<Subscription>, Problem> {
        let wanted = &item.base;
        spec::check_object(&wanted.object)?;
        spec::check_object(&wanted.topic)?;
        self.check_engine()?;
        let (owner, index) = (self.owner(&wanted.object), self.service.index());
        let topic = index.topic_declared_by(&self.owner(&wanted.topic)).ok_or_else(|| Problem {
            code: ProblemCode::TopicMissing,
            message: format!(
                "Topic {}/{} has no topic on this broker",
                wanted.topic.namespace, wanted.topic.name
            ),
        })?;
        if !topic.admits(Some(&owner.namespace)) {
            let message = format!(
                "topic {} does not list namespace {} among its subscribers",
                topic.name, owner.namespace
            );
            return Err(Problem { code: ProblemCode::NamespaceNotAllowed, message });
        }
        if index.subscription_declared_by(&owner).is_some_and(|owned| owned.topic_name != topic.name) {
            return Err(TopicError::Immutable("the topic of a subscription").into());
        }
        let name = format!("{}.{}", owner.namespace, owner.name);
        let old = index.subscription_named(&topic, &name);
        let mut settings = spec::subscription_settings(wanted, self.service.account());
        let mut labels = policy::with_deletion_policy(&Labels::default(), item.deletion_policy);
        if item.draining {
            let is_draining = old.as_ref().is_some_and(|old| old.is_draining());
            validate::require(
                is_draining,
                "the subscription is not draining; declare it without `draining`",
            )?;
            (labels, settings.is_paused) = (policy::draining(&labels), false);
        }
        let draft = Draft { settings, labels, owner: Some(owner) };
        committed(self.service.put_subscription(&topic, &name, old.as_deref(), draft).await?)?;
        Ok(index.subscription_named(&topic, &name).ok_or(CONTENDED)?)
    }

    fn check_engine(&self) -> Result<(), TopicError> {
        if self.has_topics { Ok(()) } else { Err(TopicError::EngineWaits) }
    }

    fn owner(&self, object: &ObjectName) -> ObjectRef {
        self.realm.object(&object.namespace, &object.name)
    }
}

/// Works on each item of a list, and refuses those whose object came before. The results are in the order of the items.
async fn each<'a, I, T, F: Future<Output = Result<T, Problem>>>(
    items: &'a [I],
    object_of: fn(&I) -> &ObjectName,
    work: impl Fn(&'a I) -> F,
) -> Vec<Result<T, Problem>> {
    let (mut seen, mut results) = (HashSet::new(), Vec::new());
    for chunk in items.chunks(ITEMS_AT_ONCE) {
        let mut running = Vec::new();
        for item in chunk {
            let (is_first, work) = (seen.insert(object_of(item)), work(item));
            running.push(async move {
                validate::require(is_first, "the object is in the list twice")?;
                work.await
            });
        }
        results.extend(join_all(running).await);
    }
    results
}

fn outcomes<T, R>(results: Vec<Result<T, Problem>>, show: impl Fn(T) -> R) -> Vec<Outcome<R>> {
    results.into_iter().map(|result| result.map(&show).map_or_else(Outcome::Problem, Outcome::Done)).collect()
}

fn committed(commit: Commit) -> Result<(), Problem> {
    if commit == Commit::Done { Ok(()) } else { Err(CONTENDED.into()) }
}

impl From<TopicError> for Problem {
    fn from(error: TopicError) -> Self {
        let code = match error {
            TopicError::EngineWaits => ProblemCode::EngineWaits,
            TopicError::Immutable(_) => ProblemCode::Immutable,
            TopicError::Endpoint(_) => ProblemCode::EndpointNotAllowed,
            TopicError::TooManyTopics | TopicError::TooManySubscriptions => ProblemCode::Limit,
            TopicError::Service(ServiceError::Internal(_)) => ProblemCode::Internal,
            TopicError::Service(_) => ProblemCode::Busy,
            _ => ProblemCode::Invalid,
        };
        Self { code, message: error.to_string() }
    }
}
