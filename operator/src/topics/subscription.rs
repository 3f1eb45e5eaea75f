//! How a Subscription is declared.

use cmq_admin::HandoverKind;
use cmq_admin::names::qualify;
use cmq_admin::topics::{
    self as admin, DeclareTopicsRequest, DeclaredSubscription, HttpTarget, MessageFilter, Secret,
    SubscriptionDeletion, Target, TopicWithdrawal,
};
use cmq_crds::broker::Broker;
use cmq_crds::subscription::{
    FilterPolicyScope, Format, Http, Retry, Subscription, SubscriptionSpec, SubscriptionStatus,
};
use cmq_crds::topic::Topic;
use futures_util::FutureExt;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::api::ListParams;
use serde_json::Value;
use tokio::time::sleep;

use super::controller::Tracked;
use super::references::{self, broker_key, expected_broker, stored_name, topic_key};
use super::{PubSubKind, calls, cleanup, history, is_deleting, object_name, status};
use crate::binding::Standing;
use crate::broker_state::require_version_6;
use crate::consent::InForce;
use crate::context::Context;
use crate::reason::Reason;
use crate::secret_refs::secret;
use crate::succession::Lineage;
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::{apply, finalizer, succession};

impl PubSubKind for Subscription {
    const LABEL: &str = "subscription";
    const KIND: HandoverKind = HandoverKind::Subscription;
    type Row = admin::SubscriptionStatus;
    type Status = SubscriptionStatus;

    fn tracked(context: &Context) -> &Tracked<Self> {
        &context.pubsub.subscriptions
    }

    fn status(&self) -> Option<&SubscriptionStatus> {
        self.status.as_ref()
    }

    fn conditions(status: &SubscriptionStatus) -> &[Condition] {
        &status.conditions
    }

    fn was_declared(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.arn.is_some())
    }

    fn renaming(&self) -> bool {
        self.status.as_ref().is_some_and(|status| status.renaming)
    }

    /// The Broker is recorded too, because a successor may have to hand back before it has resolved its Topic.
    fn record_renaming(&mut self, is_renaming: bool, predecessor: Option<&Self>) {
        let status = self.status.get_or_insert_default();
        status.renaming = is_renaming;
        if let Some(broker) = predecessor.and_then(Self::bound_broker) {
            status.broker = Some(broker.to_string());
        }
    }

    fn bound_broker(&self) -> Option<Key> {
        let (namespace, name) = self.status.as_ref()?.broker.as_ref()?.split_once('/')?;
        Some(Key::new(namespace, name))
    }

    fn reads_secrets(&self) -> bool {
        let references = self.spec.http.iter();
        references
            .flat_map(|http| [&http.ca_ref, &http.authorization_secret_ref, &http.signing_secret_ref])
            .any(Option::is_some)
    }

    /// Compares names on the wire, because the Topic and the Queue may be renamed too.
    fn is_twin(&self, other: &Self, context: &Context) -> bool {
        let topic = |of: &Self| {
            let found = context.pubsub.topics.cache.get(&topic_key(of)).ok_or_else(|| topic_key(of));
            found.map(|topic| {
                (expected_broker(context, &topic), topic_key(of).namespace, topic.wire_name().to_owned())
            })
        };
        let queue = |of: &Self| {
            let key = Key::new(Key::of(of).namespace, &*of.spec.queue_ref.as_ref()?.name);
            Some(context.queues.get(&key).map(|queue| queue.wire_name().to_owned()).ok_or(key))
        };
        let endpoint = |of: &Self| {
            of.spec
                .http
                .clone()
                .map(|http| (http.url, http.authorization_secret_ref, http.signing_secret_ref))
        };
        endpoint(self) == endpoint(other)
            && queue(self) == queue(other)
            && topic(self) == topic(other)
            && (self.spec.format, filter(&self.spec)) == (other.spec.format, filter(&other.spec))
    }

    fn queues(&self) -> Vec<Key> {
        let (namespace, spec) = (Key::of(self).namespace, &self.spec);
        let references = spec.queue_ref.iter().chain(spec.dead_letter.as_ref().map(|rule| &rule.queue_ref));
        references.map(|reference| Key::new(namespace.clone(), &*reference.name)).collect()
    }

    fn subscriptions(object: &InForce<Self>, _: &Context) -> Vec<InForce<Self>> {
        vec![object.clone()]
    }

    fn deletion_policy(&self, _: bool) -> SubscriptionDeletion {
        self.spec.deletion_policy
    }

    async fn put_in_force(
        object: &mut InForce<Self>,
        lineage: &Lineage<Self>,
        context: &Context,
    ) -> Result<admin::SubscriptionStatus, Verdict> {
        let topic = references::topic(context, object)?;
        check_same_topic(context, object, &topic)?;
        let key = broker_key(&topic).ok_or_else(|| {
            Verdict::waiting(Reason::TopicMissing, format!("Topic {} has no Broker", Key::of(&topic)))
        })?;
        let broker = references::broker(context, &key, &**object).await?;
        let wanted = declaration(context, object, &broker).await?;
        if let Lineage::Inherits(twin) = lineage {
            let detail = format!("Subscription {} delivers the same messages to this target", Key::of(twin));
            return Err(Verdict::waiting(Reason::OtherSubscriptionDeclares, detail));
        }
        bind(context, object, lineage, &key).await?;
        let request = DeclareTopicsRequest { subscriptions: vec![wanted], ..Default::default() };
        calls::declare(context, &key, &request, |response| response.subscriptions).await
    }

    fn withdrawal(item: TopicWithdrawal) -> DeclareTopicsRequest {
        DeclareTopicsRequest { withdraw_subscriptions: vec![item], ..Default::default() }
    }

    fn next_status(
        &self,
        context: &Context,
        outcome: &Result<admin::SubscriptionStatus, Verdict>,
        _: &Standing,
    ) -> SubscriptionStatus {
        let polled = context.pubsub.deliveries.last_report(self);
        let report = match outcome {
            Ok(row) => status::Report::Row(history::with_polled_progress(row.clone(), &polled).into()),
            // An earlier declaration may still be delivering.
            Err(_) => polled,
        };
        let (key, topic) = (Key::of(self), context.pubsub.topics.cache.get(&topic_key(self)));
        let topic = topic.as_deref().map_or(&*self.spec.topic_ref.name, stored_name);
        let path = match &report {
            // A subscription that was renamed or adopted keeps its name on the broker.
            status::Report::Row(status) => format!("{}/{}", status.topic, status.name),
            _ => format!("{topic}/{}.{}", key.namespace, key.name),
        };
        let failing_for = Self::tracked(context).failing_for(self, outcome);
        status::of_subscription(
            self,
            &path,
            outcome.as_ref().err(),
            &report,
            failing_for,
            context.clock.now(),
        )
    }
}

/// Lets `topicRef` follow a renamed Topic, but not lead to another topic: the backlog could not follow.
fn check_same_topic(context: &Context, subscription: &Subscription, topic: &Topic) -> Result<(), Verdict> {
    let Some(subscribed) = subscribed_topic(subscription).filter(|_| !is_subscribed(subscription, topic))
    else {
        return Ok(());
    };
    // A Topic that was deleted, and created again elsewhere, leaves nothing to stay with.
    let is_taking_over = |other: &Topic| {
        let names = [other.wire_name(), &qualify(&Key::of(other).namespace, other.wire_name())]
            .map(|name| name == subscribed);
        other.renaming() && names.contains(&true) && subscription.bound_broker() == broker_key(other)
    };
    if !context.pubsub.topics.cache.any(|other| is_subscribed(subscription, other) || is_taking_over(other)) {
        return Ok(());
    }
    let detail =
        format!("spec.topicRef must name the Topic of {subscribed}; another topic needs a new Subscription");
    Err(Verdict::user_error(Reason::Invalid, detail))
}

/// Whether the broker has the subscription on the topic that this object declares, whatever `topicRef` says now.
pub(super) fn is_subscribed(subscription: &Subscription, topic: &Topic) -> bool {
    topic.was_declared()
        && subscribed_topic(subscription) == Some(stored_name(topic))
        && subscription.bound_broker() == broker_key(topic)
}

fn subscribed_topic(subscription: &Subscription) -> Option<&str> {
    subscription.status.as_ref()?.arn.as_deref()?.rsplit(':').nth(1)
}

/// Holds up the handover of a Queue or Topic while a Subscription that `refers` to it is renamed too. That one is matched with its
/// successor by the names on the wire, which only the objects that it refers to can tell.
pub(crate) fn await_renames(
    context: &Context,
    refers: impl Fn(&Subscription) -> bool,
) -> Result<(), Verdict> {
    let is_renamed = |found: &Subscription| {
        found.renaming()
            || succession::rest_of_sync(found, context.clock.now()).is_some()
            || succession::successor(found, context).is_some()
    };
    let users = context.pubsub.subscriptions.cache.filter(|found| finalizer::is_set(found) && refers(found));
    match users.iter().filter(|found| is_renamed(found)).map(|found| Key::of(&**found)).min() {
        Some(key) => Err(Verdict::waiting(
            Reason::Deleting,
            format!("Subscription {key} first completes its own rename"),
        )),
        None => Ok(()),
    }
}

/// Whether this Queue is the target of a Subscription.
pub(crate) fn delivers_to(subscription: &Subscription, queue: &Key) -> bool {
    subscription.spec.queue_ref.is_some() && subscription.queues().first() == Some(queue)
}

/// A Subscription that is being deleted, and needs this Queue to drain.
pub(crate) async fn draining_into(context: &Context, queue: &Key) -> kube::Result<Option<Key>> {
    let needs = |found: &Subscription| {
        finalizer::is_set(found)
            && found.spec.deletion_policy == SubscriptionDeletion::DeleteIfEmpty
            && found.queues().contains(queue)
    };
    let drains = |found: &Subscription| is_deleting(found) && needs(found);
    let cache = &context.pubsub.subscriptions.cache;
    let rest =
        context.queues.get(queue).and_then(|queue| succession::rest_of_sync(&*queue, context.clock.now()));
    if let Some(rest) = rest.filter(|_| cache.any(|found| needs(found) && !is_deleting(found))) {
        sleep(rest).await;
    }
    if context.pubsub.subscriptions.cache.filled().now_or_never().is_some() {
        return Ok(cache.filter(drains).iter().map(|found| Key::of(&**found)).min());
    }
    match context.api::<Subscription>(&queue.namespace).list(&ListParams::default()).await {
        // The CRD is not installed, or the operator's Role does not have it.
        Err(kube::Error::Api(status)) if matches!(status.code, 403 | 404) => Ok(None),
        list => Ok(list?.iter().filter(|found| drains(found)).map(Key::of).min()),
    }
}

/// Adds the finalizer and records the Broker, so that the subscription can be withdrawn even after its Topic is gone.
async fn bind(
    context: &Context,
    subscription: &mut InForce<Subscription>,
    lineage: &Lineage<Subscription>,
    broker: &Key,
) -> Result<(), Verdict> {
    finalizer::put(&context.api::<Subscription>(&Key::of(subscription).namespace), subscription).await?;
    if subscription.bound_broker().as_ref() != Some(broker) {
        // The Topic may have been on another Broker before it was recreated.
        let (reason, note) = cleanup::withdraw(context, subscription, lineage).await?;
        if subscription.was_declared() {
            context.events.report(subscription, reason, "Reconcile", note).await;
        }
        let mut status = subscription.status.clone().unwrap_or_default();
        status.broker = Some(broker.to_string());
        apply::write_status(&context.client, subscription, &status).await?;
        subscription.status = Some(status);
    }
    Ok(())
}

async fn declaration(
    context: &Context,
    subscription: &Subscription,
    broker: &Broker,
) -> Result<DeclaredSubscription, Verdict> {
    let (key, spec) = (Key::of(subscription), &subscription.spec);
    if spec.replay.is_some() {
        require_version_6("replay", broker)?;
    }
    let queue_name = |reference| references::queue_name(context, &key.namespace, reference, &Key::of(broker));
    let target = match (&spec.queue_ref, &spec.http) {
        (Some(queue), None) => Target::Queue(queue_name(queue)?),
        (None, Some(http)) => Target::Http(http_target(context, &key.namespace, http).await?),
        _ => {
            return Err(Verdict::user_error(Reason::Invalid, "spec needs exactly one of queueRef and http"));
        }
    };
    Ok(DeclaredSubscription {
        object: object_name(&key),
        topic: object_name(&topic_key(subscription)),
        target,
        format: match spec.format {
            Format::Raw => admin::Format::Raw,
            Format::Sns => admin::Format::Sns,
            Format::Cmq => admin::Format::Cmq,
        },
        filter: filter(spec),
        retry: spec.retry.map(|retry| match retry {
            Retry::ExponentialDecay => admin::Retry::ExponentialDecay,
            Retry::Backoff => admin::Retry::Backoff,
        }),
        dead_letter_queue: spec.dead_letter.as_ref().map(|rule| queue_name(&rule.queue_ref)).transpose()?,
        paused: spec.paused,
        base_url: references::address(broker),
        // The withdrawal names it.
        deletion_policy: SubscriptionDeletion::default(),
        draining: is_deleting(subscription),
        replay: spec.replay.as_ref().map(history::span),
    })
}

async fn http_target(context: &Context, namespace: &str, http: &Http) -> Result<HttpTarget, Verdict> {
    Ok(HttpTarget {
        url: http.url.clone(),
        max_concurrency: u32::try_from(http.max_concurrency).ok(),
        ca: secret(context, namespace, http.ca_ref.as_ref()).await?,
        authorization: secret(context, namespace, http.authorization_secret_ref.as_ref()).await?.map(Secret),
        signing_secret: secret(context, namespace, http.signing_secret_ref.as_ref()).await?.map(Secret),
    })
}

fn filter(spec: &SubscriptionSpec) -> MessageFilter {
    let policy = spec.filter_policy.clone().map(|policy| Value::Object(policy).to_string());
    match (policy, spec.filter_policy_scope) {
        (Some(policy), FilterPolicyScope::MessageAttributes) => MessageFilter::AttributePolicy(policy),
        (Some(policy), FilterPolicyScope::MessageBody) => MessageFilter::BodyPolicy(policy),
        _ if !spec.filter_tags.is_empty() => MessageFilter::Tags(spec.filter_tags.clone()),
        _ if !spec.binding_keys.is_empty() => MessageFilter::BindingKeys(spec.binding_keys.clone()),
        _ => MessageFilter::All,
    }
}
