//! How a Topic is declared, and what depends on it.

use std::sync::Arc;

use cmq_admin::topics::{
    self as admin, DeclareTopicsRequest, DeclaredTopic, SubscriptionDeletion, TopicRow, TopicWithdrawal,
};
use cmq_admin::{GrantsRequest, HandoverKind};
use cmq_crds::broker::Broker;
use cmq_crds::subscription::Subscription;
use cmq_crds::topic::{FilterType, Topic, TopicStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use kube::api::ListParams;

use super::controller::Tracked;
use super::references::{self, broker_key, topic_key};
use super::subscription::is_subscribed;
use super::{PubSubKind, binding, calls, history, object_name, status};
use crate::binding::Standing;
use crate::broker_state::{lacks_shards, lacks_version_6, require_version_6};
use crate::consent::{self, ARCHIVE, InForce};
use crate::context::Context;
use crate::namespaces::is_admitted;
use crate::naming::{self, Claim};
use crate::reason::Reason;
use crate::succession::Lineage;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{default_broker, finalizer, grants, labels, succession, watch};

impl PubSubKind for Topic {
    const LABEL: &str = "topic";
    const KIND: HandoverKind = HandoverKind::Topic;
    type Row = TopicRow;
    type Status = TopicStatus;

    fn tracked(context: &Context) -> &Tracked<Self> {
        &context.pubsub.topics
    }

    fn status(&self) -> Option<&TopicStatus> {
        self.status.as_ref()
    }

    fn conditions(status: &TopicStatus) -> &[Condition] {
        &status.conditions
    }

    fn was_declared(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.arn.is_some())
    }

    fn renaming(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.renaming)
    }

    fn record_renaming(&mut self, is_renaming: bool, _: Option<&Self>) {
        self.status.get_or_insert_default().renaming = is_renaming;
    }

    fn bound_broker(&self) -> Option<Key> {
        broker_key(self).filter(|_| finalizer::is_set(self))
    }

    fn is_twin(&self, other: &Self, _: &Context) -> bool {
        let fixed = |topic: &Self| {
            (
                topic.namespace(),
                broker_key(topic),
                topic.spec.filter,
                topic.spec.fifo.as_ref().map(|fifo| fifo.deduplication_scope),
            )
        };
        self.wire_name() == other.wire_name() && fixed(self) == fixed(other)
    }

    fn unplaced_twin(&self, context: &Context) -> Option<Key> {
        default_broker::successor(self, context)
    }

    fn dependents(&self, context: &Context) -> Vec<Key> {
        let keys = subscriptions_of(context, self).into_iter().map(|found| Key::of(&*found));
        keys.filter(|key| self.admits_subscriber(&key.namespace)).collect()
    }

    fn subscriptions(topic: &InForce<Self>, context: &Context) -> Vec<InForce<Subscription>> {
        subscriptions_of(context, topic)
    }

    /// After its dependents, a Topic has only subscriptions that it has shut out, or whose objects are gone. Where
    /// nobody has waited for their messages, these must stay.
    fn deletion_policy(&self, leaves_backlog: bool) -> SubscriptionDeletion {
        if leaves_backlog { SubscriptionDeletion::DeleteIfEmpty } else { self.spec.deletion_policy }
    }

    async fn put_in_force(
        topic: &mut InForce<Self>,
        lineage: &Lineage<Self>,
        context: &Context,
    ) -> Result<TopicRow, Verdict> {
        let key = references::place(context, topic).await?;
        let may_shorten = history::may_shorten_archive(topic);
        let mut outcome = declare_whole(context, topic, lineage, &key, may_shorten).await;
        if let Err(verdict) = &mut outcome
            && verdict.reason == Reason::ConsentRequired
            && consent::is_named(&*topic, ARCHIVE)
        {
            verdict.detail += "; this object's annotation is used up, so remove it and set it anew";
        }
        if let Err(verdict) = &mut outcome
            && topic.was_declared()
        {
            grants::enforce(context, &key, &grants_request(topic), verdict).await;
        }
        outcome
    }

    fn withdrawal(item: TopicWithdrawal) -> DeclareTopicsRequest {
        DeclareTopicsRequest { withdraw_topics: vec![item], ..Default::default() }
    }

    async fn keep_binding(
        topic: &InForce<Self>,
        context: &Context,
        row: Option<&TopicRow>,
    ) -> kube::Result<Standing> {
        binding::keep(context, topic, row).await
    }

    fn noted_binding(topic: &InForce<Self>) -> Standing {
        Standing::noted(topic)
    }

    async fn hand_over_binding(
        topic: &InForce<Self>,
        successor: &InForce<Self>,
        context: &Context,
    ) -> kube::Result<()> {
        crate::binding::hand_over(context, topic, successor).await
    }

    fn next_status(
        &self,
        context: &Context,
        outcome: &Result<TopicRow, Verdict>,
        binding: &Standing,
    ) -> TopicStatus {
        let broker = broker_key(self).and_then(|key| context.brokers.get(&key));
        let failing_for = Self::tracked(context).failing_for(self, outcome);
        status::of_topic(self, outcome, broker.as_deref(), binding, failing_for, context.clock.now())
    }
}

fn subscriptions_of(context: &Context, topic: &Topic) -> Vec<InForce<Subscription>> {
    let key = Key::of(topic);
    let follows_rename = |found: &Subscription| {
        let named = context.pubsub.topics.cache.get(&topic_key(found));
        named.is_some_and(|named| topic.is_twin(&named, context))
    };
    let cache = &context.pubsub.subscriptions.cache;
    let mut all = cache.filter(|found| {
        (topic_key(found) == key && found.bound_broker().is_some()) || is_subscribed(found, topic)
    });
    all.retain(|found| topic_key(found) == key || !follows_rename(found));
    all
}

async fn declare_whole(
    context: &Context,
    topic: &Topic,
    lineage: &Lineage<Topic>,
    key: &Key,
    may_shorten_archive: bool,
) -> Result<TopicRow, Verdict> {
    if !topic.was_declared() {
        claim_name(context, topic, key).await?;
        wait_for_name(context, topic, lineage, key)?;
    }
    let broker = references::broker(context, key, topic).await?;
    if topic.spec.archive.is_some() {
        require_version_6("archive", &broker)?;
    }
    // Message groups stay on the shards that exist when the topic is created.
    if topic.spec.fifo.is_some() && lacks_shards(&broker) && !topic.was_declared() {
        return Err(Verdict::waiting(
            Reason::Scaling,
            format!("Broker {key} does not have all its shards yet"),
        ));
    }
    if !topic.was_declared()
        && let Some(verdict) = naming::pending_rollout(context, &broker).await?
    {
        return Err(verdict);
    }
    finalizer::put(&context.api::<Topic>(&Key::of(topic).namespace), topic).await?;
    let topics = vec![declaration(topic, &broker, may_shorten_archive)];
    let request = DeclareTopicsRequest { topics, ..Default::default() };
    calls::declare(context, key, &request, |response| response.topics).await
}

/// Keeps a new Topic from the name of another namespace.
async fn claim_name(context: &Context, topic: &Topic, broker: &Key) -> Result<(), Verdict> {
    let name = topic.wire_name();
    let has_name = |rival: &Topic| {
        rival.wire_name() == name
            && rival.was_declared()
            && rival.namespace() != topic.namespace()
            && broker_key(rival).as_ref() == Some(broker)
    };
    let is_taken = match context.brokers.get(broker).filter(|_| context.pubsub.topics.cache.any(has_name)) {
        // A namespace that the Broker does not serve learns nothing about its names.
        Some(broker) => is_admitted(&context.client, &broker, &Key::of(topic).namespace).await?,
        None => false,
    };
    let conditions = topic.status.as_ref().map(Topic::conditions).unwrap_or_default();
    Claim { name, broker, is_taken, conditions, reason: Reason::OtherTopicDeclares }.check(context, topic)
}

/// Has a new Topic wait while another one of its namespace has the name, which may be the first half of a correct change.
fn wait_for_name(
    context: &Context,
    topic: &Topic,
    lineage: &Lineage<Topic>,
    broker: &Key,
) -> Result<(), Verdict> {
    let holders = context.pubsub.topics.cache.filter(|other| {
        other.wire_name() == topic.wire_name()
            && other.metadata.namespace == topic.metadata.namespace
            && other.metadata.name != topic.metadata.name
            && broker_key(other).as_ref() == Some(broker)
            && succession::precedes(other, topic)
    });
    let Some(holder) = holders.iter().map(Key::of).min() else { return Ok(()) };
    let detail = format!("Topic {holder} has the name {} on Broker {broker}", topic.wire_name());
    let is_renamed = lineage.predecessor().is_some();
    Err(Verdict::waiting(if is_renamed { Reason::Renaming } else { Reason::OtherTopicDeclares }, detail))
}

fn grants_request(topic: &Topic) -> GrantsRequest {
    let (key, spec) = (Key::of(topic), &topic.spec);
    GrantsRequest {
        kind: HandoverKind::Topic,
        namespace: key.namespace.to_string(),
        name: key.name.to_string(),
        grants: spec.grants.clone(),
        publishers: spec.publishers.clone(),
        subscribers: spec.subscribers.clone(),
        ..GrantsRequest::default()
    }
}

fn declaration(topic: &Topic, broker: &Broker, may_shorten_archive: bool) -> DeclaredTopic {
    let (key, spec) = (Key::of(topic), &topic.spec);
    DeclaredTopic {
        object: object_name(&key),
        topic_name: topic.wire_name().to_owned(),
        // A topic that a client created belongs to the Broker's owner, not to the teams that share the Broker.
        adopt: labels::is_on(topic, labels::ADOPT) && key.namespace == Key::of(broker).namespace,
        fifo: spec.fifo.as_ref().map(|fifo| fifo.deduplication_scope),
        content_based_deduplication: spec.fifo.as_ref().is_some_and(|fifo| fifo.content_based_deduplication),
        filter_type: match spec.filter {
            FilterType::Tags => admin::FilterType::Tags,
            FilterType::RoutingKey => admin::FilterType::RoutingKey,
        },
        max_message_bytes: u32::try_from(spec.max_message_bytes).ok(),
        publishers: spec.publishers.clone(),
        subscribers: spec.subscribers.clone(),
        grants: spec.grants.clone(),
        when_backlog_full: spec.when_backlog_full,
        // The withdrawal names it.
        deletion_policy: SubscriptionDeletion::default(),
        trace: spec.trace,
        archive: spec.archive,
        may_shorten_archive: may_shorten_archive && !lacks_version_6(broker),
    }
}

/// The Topics that are declared on a Broker, and so block its deletion. Read from the API server.
pub(crate) async fn topics_on(context: &Context, broker: &Key) -> kube::Result<Vec<Key>> {
    let parameters = ListParams::default().fields(&format!("spec.brokerRef.name={}", broker.name));
    let mut topics = Vec::new();
    for part in context.settings.scope.parts() {
        match watch::api::<Topic>(&context.client, part).list(&parameters).await {
            // The CRD is not installed, or the operator has no Role there.
            Err(kube::Error::Api(status)) if matches!(status.code, 403 | 404) => {
                let is_in_part = |topic: &Topic| part.is_none() || topic.namespace().as_deref() == part;
                topics.extend(
                    context.pubsub.topics.cache.filter(is_in_part).into_iter().map(InForce::into_object),
                );
            }
            list => topics.extend(list?.items.into_iter().map(Arc::new)),
        }
    }
    // The finalizer alone proves nothing: anybody can write it into a Topic of any namespace.
    topics.retain(|topic| topic.was_declared() && topic.bound_broker().as_ref() == Some(broker));
    Ok(topics.iter().map(|topic| Key::of(&**topic)).collect())
}
