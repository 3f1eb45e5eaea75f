//! How a Topic is declared, and what depends on it.

use std::sync::Arc;

use cmq_admin::topics::{self as admin, DeclareRequest, DeclaredTopic, TopicRow};
use cmq_crds::subscription::Subscription;
use cmq_crds::topic::{FilterType, Topic, TopicStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::ResourceExt;
use kube::api::ListParams;

use super::blocker::Blocker;
use super::controller::Tracked;
use super::references::{self, broker_key, topic_key};
use super::{Declarable, calls, object_name, status};
use crate::context::Context;
use crate::queue::declare::lacks_shards;
use crate::reason::Reason;
use crate::wakes::Key;
use crate::{finalizer, labels, watch};

impl Declarable for Topic {
    const LABEL: &str = "topic";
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

    fn bound_broker(&self) -> Option<Key> {
        finalizer::is_set(self).then(|| broker_key(self))
    }

    fn dependents(&self, context: &Context) -> Vec<Key> {
        let key = Key::of(self);
        let depends = |subscription: &Subscription| {
            topic_key(subscription) == key
                && subscription.bound_broker().is_some()
                && self.admits_subscriber(&Key::of(subscription).namespace)
        };
        context.pubsub.subscriptions.view().filter(depends).iter().map(|found| Key::of(&**found)).collect()
    }

    async fn declare(&mut self, context: &Context) -> Result<TopicRow, Blocker> {
        let key = broker_key(self);
        let broker = references::broker(context, &key, self).await?;
        // Message groups stay on the shards that exist when the topic is created.
        if self.spec.fifo.is_some() && lacks_shards(&broker) && !self.was_declared() {
            return Err(Blocker::waiting(
                Reason::Scaling,
                format!("Broker {key} does not have all its shards yet"),
            ));
        }
        finalizer::put(&context.api::<Self>(&Key::of(self).namespace), self).await?;
        let request = DeclareRequest { topics: vec![declaration(self)], ..DeclareRequest::default() };
        calls::declare(context, &key, &request, |response| response.topics).await
    }

    fn withdrawal(&self) -> DeclareRequest {
        DeclareRequest { withdraw_topics: vec![object_name(&Key::of(self))], ..DeclareRequest::default() }
    }

    fn next_status(&self, context: &Context, outcome: &Result<TopicRow, Blocker>) -> TopicStatus {
        let broker = context.brokers.get(&broker_key(self));
        status::of_topic(self, outcome, broker.as_deref(), context.clock.now())
    }
}

fn declaration(topic: &Topic) -> DeclaredTopic {
    let (key, spec) = (Key::of(topic), &topic.spec);
    DeclaredTopic {
        object: object_name(&key),
        topic_name: topic.wire_name().to_owned(),
        // A topic that a client created belongs to the Broker's owner, not to the teams that share the Broker.
        adopt: labels::is_on(topic, labels::ADOPT) && key.namespace == broker_key(topic).namespace,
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
                topics.extend(context.pubsub.topics.view().filter(is_in_part));
            }
            list => topics.extend(list?.items.into_iter().map(Arc::new)),
        }
    }
    // The finalizer alone proves nothing: anybody can write it into a Topic of any namespace.
    topics.retain(|topic| topic.was_declared() && topic.bound_broker().as_ref() == Some(broker));
    Ok(topics.iter().map(|topic| Key::of(&**topic)).collect())
}
