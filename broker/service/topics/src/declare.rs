//! Declared topics and subscriptions: an owner says what they are to be, many in one call.

mod adopt;
mod history;
mod protections;
mod spec;
mod withdraw;

use std::collections::HashSet;
use std::sync::Arc;

use cmq_admin::names::{self, Naming};
use cmq_admin::topics::{
    DeclareTopicsRequest, DeclareTopicsResponse, DeclaredSubscription, DeclaredTopic, ObjectName, Outcome,
    Problem, ProblemCode, TopicWithdrawal,
};
use cmq_cluster::grants;
use cmq_cluster::trail::Object;
use cmq_cluster::types::{Class, ServiceError};
use cmq_engine::catalogue::{Labels, ObjectRef, Realm};
use futures_util::future::join_all;

use crate::entry::Draft;
use crate::labels::{ADOPTED, BY_ADMIN_API, DELETION, DRAINING, SHORT_TOPIC_NAME, WHEN_BACKLOG_FULL};
use crate::manage::{CONTENDED, Commit};
use crate::{DeduplicationScope, Subscription, Topic, TopicError, Topics, validate};

pub use adopt::declared_settings;
pub use history::{archive_missing, new_replay};
pub use protections::lost_protections;
pub use spec::topic_settings;
pub use spec::{check_declared_subscription, check_declared_topic};
pub use withdraw::Withdrawn;

/// Items that are worked on at once, so that their commands share log entries.
pub const ITEMS_AT_ONCE: usize = 256;

impl Topics<'_> {
    /// Makes topics and subscriptions of a realm what is requested. An item that fails stops no other, and repeating the call does only
    /// what is left.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn declare_topics(
        self,
        realm: Realm,
        request: &DeclareTopicsRequest,
    ) -> Result<DeclareTopicsResponse, ServiceError> {
        self.core.cluster.refresh().await?;
        let mut request = request.clone();
        self.resolve_declarations(realm, &mut request);
        let call = Declaration::new(self, realm);
        let unsubscribed = each(&request.withdraw_subscriptions, TopicWithdrawal::object, |item| {
            call.withdraw_subscription(item)
        })
        .await;
        let deleted =
            each(&request.withdraw_topics, TopicWithdrawal::object, |item| call.withdraw_topic(item)).await;
        let topics = each(&request.topics, |item| item.object.clone(), |item| call.declare_topic(item)).await;
        let subscriptions =
            each(&request.subscriptions, |item| item.object.clone(), |item| call.declare_subscription(item))
                .await;

        let mut queues =
            Vec::from_iter(topics.iter().flatten().flat_map(|topic| self.core.queues_of_row(topic)));
        queues.extend(subscriptions.iter().flatten().flat_map(|subscription| subscription.queues()));
        let backlogs = self.core.backlogs(&queues).await?;
        let mut response = DeclareTopicsResponse {
            topics: outcomes(topics, |topic| self.topic_row(&topic, &backlogs)),
            subscriptions: outcomes(subscriptions, |one| self.core.subscription_status(&one, &backlogs)),
            ..Default::default()
        };
        response.withdraw_topics = withdraw::outcomes(deleted, &mut response);
        response.withdraw_subscriptions = withdraw::outcomes(unsubscribed, &mut response);
        Ok(response)
    }
}

/// What the items of one call have in common.
pub struct Declaration<'a> {
    topics: Topics<'a>,
    realm: Realm,
}

impl<'a> Declaration<'a> {
    /// Acts for the objects of `realm`.
    pub fn new(topics: Topics<'a>, realm: Realm) -> Self {
        Self { topics, realm }
    }

    async fn declare_topic(&self, wanted: &DeclaredTopic) -> Result<Arc<Topic>, Problem> {
        let (owner, index) = (self.owner(&wanted.object), &self.topics.core.index);
        check_topic(wanted, index.topic_declared_by(&owner).as_deref())?;
        let old = index.topic(&wanted.topic_name);
        if let Some(foreign) = old.as_ref().filter(|old| old.owner.as_ref() != Some(&owner)) {
            check_takeover(foreign, foreign.owner.as_ref().filter(|other| self.is_alive(other)), wanted)?;
            // The scope of an object is fixed, so nobody could correct a default that was filled in.
            validate::require(
                (foreign.settings.fifo, wanted.fifo)
                    != (Some(DeduplicationScope::MessageGroup), Some(DeduplicationScope::Queue)),
                "the topic would drop messages as duplicates of those of other message groups; to adopt it, declare \
                 fifo.deduplicationScope: MessageGroup",
            )?;
        }
        old.as_deref().map_or(Ok(()), |old| history::check_keeps_archive(old, wanted))?;
        self.put_topic(wanted, old).await
    }

    /// Creates the topic of an object, or makes it of `old`, whoever owns that.
    pub async fn put_topic(
        &self,
        wanted: &DeclaredTopic,
        old: Option<Arc<Topic>>,
    ) -> Result<Arc<Topic>, Problem> {
        let (owner, name) = (self.owner(&wanted.object), &wanted.topic_name);
        old.as_deref().map_or(Ok(()), |old| self.check_keeps_subscribers(old, wanted))?;
        let mut labels =
            old.as_ref().map(|old| old.labels.clone()).unwrap_or_default().with_trace(wanted.trace);
        labels = labels.with_creator(None);
        labels = labels.with_grants(grants::encode(&wanted.grants, &owner.namespace).as_deref());
        DRAINING.write(&mut labels, false);
        WHEN_BACKLOG_FULL.write(&mut labels, wanted.when_backlog_full);
        DELETION.write(&mut labels, wanted.deletion_policy);
        let draft = Draft { settings: spec::topic_settings(wanted), labels, owner: Some(owner) };
        let outcome = self.topics.core.put_topic(name, old.as_deref(), draft.clone()).await;
        if let Some(old) = &old {
            self.topics.core.revoke_without_room(outcome.as_ref().err(), old, &draft).await?;
        }
        committed(outcome?)?;
        let topic = self.topics.core.index.topic(name).ok_or(CONTENDED)?;
        self.topics.core.queues.report_grants(
            Object::Topic(name),
            old.as_ref().map(|old| &*old.entry),
            Some(&topic.entry),
        );
        Ok(topic)
    }

    /// Files that the broker no longer reads own nothing, or nobody could ever change their topics.
    fn is_alive(&self, owner: &ObjectRef) -> bool {
        owner.realm == self.realm
            || owner.realm != Realm::Manifests
            || self.topics.core.cluster.rules.has_manifests
    }

    async fn declare_subscription(
        &self,
        wanted: &DeclaredSubscription,
    ) -> Result<Arc<Subscription>, Problem> {
        let owned = self.topics.core.index.subscription_declared_by(&self.owner(&wanted.object));
        let old = owned.or_else(|| self.subscription_to_adopt(wanted));
        if let Some(old) = old.as_deref().filter(|old| old.owner.is_none()) {
            let new = declared_settings(wanted, Some(old), self.topics.cluster().account());
            validate::require(
                old.has_filter_of(wanted) && lost_protections(&old.settings, &new).is_empty(),
                "a client has subscribed this target; to adopt that, declare its filter, format and deadLetter, and its password by authorizationSecretRef, or unsubscribe it",
            )?;
        }
        self.put_subscription(wanted, old).await
    }

    /// Creates the subscription of an object, or makes it of `old`, whoever owns that.
    pub async fn put_subscription(
        &self,
        wanted: &DeclaredSubscription,
        old: Option<Arc<Subscription>>,
    ) -> Result<Arc<Subscription>, Problem> {
        spec::check_object(&wanted.object)?;
        spec::check_object(&wanted.topic)?;
        let (owner, index) = (self.owner(&wanted.object), &self.topics.core.index);
        let topic = index
            .topic_declared_by(&self.owner(&wanted.topic))
            .ok_or_else(|| topic_missing(&wanted.topic))?;
        if old.is_none() && self.topics.core.queues.denied.has_namespace(&owner.namespace) {
            let message =
                format!("namespace {} is on the deny list of this broker; ask its owner", owner.namespace);
            return Err(Problem { code: ProblemCode::NamespaceNotAllowed, message });
        }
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
        let name = old.as_ref().map_or_else(|| self.free_name(&topic, &owner), |old| old.name.clone());
        let mut settings = declared_settings(wanted, old.as_deref(), self.topics.cluster().account());
        let mut labels = DELETION.with(&Labels::default(), wanted.deletion_policy);
        if let Some(old) = old.as_ref().filter(|old| old.was_made_by_client()) {
            ADOPTED.write(&mut labels, true);
            BY_ADMIN_API.copy(&old.labels, &mut labels);
        }
        match &old {
            // It keeps the ARNs that its subscriber knows.
            Some(old) => SHORT_TOPIC_NAME.copy(&old.labels, &mut labels),
            None => SHORT_TOPIC_NAME.write(&mut labels, self.short_name(&topic, &owner.namespace)),
        }
        labels = history::with_declared_replay(&labels, wanted, old.as_deref(), &topic)?;
        if wanted.draining {
            let is_draining = old.as_ref().is_some_and(|old| old.is_draining());
            validate::require(
                is_draining,
                "the subscription is not draining; declare it without `draining`",
            )?;
            (labels, settings.is_paused) = (DRAINING.with(&labels, true), false);
        }
        let draft = Draft { settings, labels, owner: Some(owner) };
        committed(self.topics.put_subscription(&topic, &name, old.as_deref(), draft).await?)?;
        Ok(index.subscription_named(&topic, &name).ok_or(CONTENDED)?)
    }

    /// The name by which the programs of `namespace` call a topic, if that is not its stored one.
    fn short_name(&self, topic: &Topic, namespace: &str) -> Option<Box<str>> {
        let (prefix, short) = names::split(&topic.name)?;
        let is_at_home = prefix == namespace && topic.namespace() == Some(namespace);
        (is_at_home && self.topics.queues().naming() == Naming::PerNamespace).then(|| short.into())
    }

    /// `NAMESPACE.NAME`, unless a renamed object has kept that. The suffix has an underscore, which no name of an object has.
    /// Concurrent calls for one object choose the same name, so the catalogue refuses all but one.
    fn free_name(&self, topic: &Topic, owner: &ObjectRef) -> String {
        let (stem, index) = (format!("{}.{}", owner.namespace, owner.name), &self.topics.core.index);
        let mut names = [stem.clone()].into_iter().chain((2..).map(|number| format!("{stem}_{number}")));
        let is_free = |name: &String| {
            index.subscription_named(topic, name).is_none_or(|it| it.owner.as_ref() == Some(owner))
        };
        names.find(is_free).expect("a topic has a limited number of subscriptions")
    }

    fn owner(&self, object: &ObjectName) -> ObjectRef {
        self.realm.object(&object.namespace, &object.name)
    }
}

/// Checks the declaration of an object that has the topic `owned`.
pub fn check_topic(wanted: &DeclaredTopic, owned: Option<&Topic>) -> Result<(), Problem> {
    check_declared_topic(wanted)?;
    let Some(owned) = owned.filter(|owned| owned.name != wanted.topic_name) else { return Ok(()) };
    Err(match cmq_admin::names::remedy_for_lost_naming(&wanted.topic_name, &owned.name) {
        Some(remedy) => Problem {
            code: ProblemCode::Immutable,
            message: format!("its topic is stored as {}, a name per namespace; set {remedy}", owned.name),
        },
        None => TopicError::Immutable("the name of a topic").into(),
    })
}

/// Checks that an object may take the `old` topic of its name from another `owner`, or from the clients.
pub fn check_takeover(old: &Topic, owner: Option<&ObjectRef>, wanted: &DeclaredTopic) -> Result<(), Problem> {
    let topic = &wanted.topic_name;
    if let Some(namespace) = old.labels.creator_namespace() {
        let message = format!("topic {topic} belongs to namespace {namespace}; choose another name");
        let is_own = namespace == wanted.object.namespace;
        return if is_own { Ok(()) } else { Err(Problem { code: ProblemCode::NameTaken, message }) };
    }
    match owner {
        None if wanted.adopt => Ok(()),
        None => Err(Problem {
            code: ProblemCode::Exists,
            message: format!(
                "topic {topic} exists, and no object declares it; adopt it, or choose another name"
            ),
        }),
        Some(ObjectRef { namespace, name, .. }) => Err(Problem {
            code: ProblemCode::NameTaken,
            message: format!("topic {topic} is declared by Topic {namespace}/{name}; choose another name"),
        }),
    }
}

/// The problem of a subscription whose Topic object, given here, has no topic.
pub fn topic_missing(ObjectName { namespace, name }: &ObjectName) -> Problem {
    let message = format!("Topic {namespace}/{name} has no topic on this broker");
    Problem { code: ProblemCode::TopicMissing, message }
}

/// Works on each item of a list, and refuses those whose object came before. The results are in the order of the items.
async fn each<'a, I, T, F: Future<Output = Result<T, Problem>>>(
    items: &'a [I],
    object_of: fn(&I) -> ObjectName,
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
        let code = match (&error, error.class()) {
            (_, Class::Internal) => ProblemCode::Internal,
            (TopicError::Service(ServiceError::EngineWaits(_)), _) => ProblemCode::EngineWaits,
            (TopicError::Service(_), _) | (_, Class::Throttled | Class::Unavailable | Class::Unknown) => {
                ProblemCode::Busy
            }
            (TopicError::Immutable(_), _) => ProblemCode::Immutable,
            (TopicError::Endpoint(_), _) => ProblemCode::EndpointNotAllowed,
            (TopicError::SettingsShareUsed, _) | (_, Class::OverLimit) => ProblemCode::Limit,
            (_, Class::Missing | Class::Exists | Class::Invalid | Class::Denied | Class::Conflict) => {
                ProblemCode::Invalid
            }
        };
        Self { code, message: error.to_string() }
    }
}
