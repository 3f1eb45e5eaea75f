//! How a Subscription is declared.

use std::sync::Arc;
use std::time::Duration;

use cmq_admin::topics::{
    self as admin, Declarations, DeclaredSubscription, HttpTarget, MessageFilter, Secret,
    SubscriptionDeclaration, SubscriptionDeletion, Target, Withdrawal,
};
use cmq_crds::broker::Broker;
use cmq_crds::current::{Subscription, SubscriptionSpec, SubscriptionStatus};
use cmq_crds::subscription::{FilterPolicyScope, Format, Http, Retry};
use futures_util::FutureExt;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use kube::api::ListParams;
use serde_json::Value;
use tokio::time::sleep;

use super::blocker::Blocker;
use super::controller::Tracked;
use super::references::{self, broker_key, secret, topic_key};
use super::{Declarable, calls, cleanup, is_deleting, object_name, status};
use crate::context::Context;
use crate::reason::AnyReason;
use crate::wakes::Key;
use crate::{apply, finalizer};

/// How long a deleted Queue waits to see whether its Subscriptions follow: `kubectl delete -f` goes in the order of the file.
const DELETED_TOGETHER: Duration = Duration::from_secs(5);

impl Declarable for Subscription {
    const LABEL: &str = "subscription";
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

    fn queues(&self) -> Vec<Key> {
        let (namespace, spec) = (Key::of(self).namespace, &self.spec);
        let references = spec.queue_ref.iter().chain(spec.dead_letter.as_ref().map(|rule| &rule.queue_ref));
        references.map(|reference| Key::new(namespace.clone(), &*reference.name)).collect()
    }

    fn subscriptions(&self, _: &Context) -> Vec<Arc<Self>> {
        vec![self.clone().into()]
    }

    fn deletion_policy(&self, _: bool) -> SubscriptionDeletion {
        self.spec.deletion_policy
    }

    async fn declare(&mut self, context: &Context) -> Result<admin::SubscriptionStatus, Blocker> {
        let topic = references::topic(context, self)?;
        let key = broker_key(&topic);
        let broker = references::broker(context, &key, self).await?;
        // The deletion policy is sent with the withdrawal, so that a broker of 0.2.0 accepts the declaration.
        let mut wanted = SubscriptionDeclaration::from(declaration(context, self, &broker).await?);
        wanted.draining = is_deleting(self);
        bind(context, self, &key).await?;
        let mut request = Declarations::default();
        request.subscriptions.push(wanted);
        calls::declare(context, &key, &request, |response| response.subscriptions).await
    }

    fn withdrawal(item: Withdrawal) -> Declarations {
        let mut request = Declarations::default();
        request.withdraw_subscriptions.push(item);
        request
    }

    fn next_status(
        &self,
        context: &Context,
        outcome: &Result<admin::SubscriptionStatus, Blocker>,
    ) -> SubscriptionStatus {
        let report = match outcome {
            Ok(row) => status::Report::Row(row.clone().into()),
            // An earlier declaration may still be delivering.
            Err(_) => context.pubsub.deliveries.last_report(self),
        };
        let (key, topic) = (Key::of(self), context.pubsub.topics.view().get(&topic_key(self)));
        let topic = topic.as_deref().map_or(&*self.spec.topic_ref.name, |topic| topic.wire_name());
        let path = format!("{topic}/{}.{}", key.namespace, key.name);
        status::of_subscription(self, &path, outcome.as_ref().err(), &report, context.clock.now())
    }
}

/// A Subscription that is being deleted, and needs this Queue to drain.
pub(crate) async fn draining_into(context: &Context, queue: &Key) -> kube::Result<Option<Key>> {
    let needs = |found: &Subscription| {
        finalizer::is_set(found)
            && found.spec.deletion_policy == SubscriptionDeletion::DeleteIfEmpty
            && found.queues().contains(queue)
    };
    let drains = |found: &Subscription| is_deleting(found) && needs(found);
    let view = context.pubsub.subscriptions.view();
    if !view.filter(|found| needs(found) && !is_deleting(found)).is_empty() {
        let deleted_at =
            context.queues.get(queue).and_then(|queue| queue.metadata.deletion_timestamp.clone());
        let age = deleted_at.map(|time| context.clock.now().duration_since(time.0).unsigned_abs());
        sleep(DELETED_TOGETHER.saturating_sub(age.unwrap_or_default())).await;
    }
    if view.filled().now_or_never().is_some() {
        return Ok(view.filter(drains).iter().map(|found| Key::of(&**found)).min());
    }
    match context.api::<Subscription>(&queue.namespace).list(&ListParams::default()).await {
        // The CRD is not installed, or the operator's Role does not have it.
        Err(kube::Error::Api(status)) if matches!(status.code, 403 | 404) => Ok(None),
        list => Ok(list?.iter().filter(|found| drains(found)).map(Key::of).min()),
    }
}

/// Adds the finalizer and records the Broker, so that the subscription can be withdrawn even after its Topic is gone.
async fn bind(context: &Context, subscription: &mut Subscription, broker: &Key) -> Result<(), Blocker> {
    finalizer::put(&context.api::<Subscription>(&Key::of(subscription).namespace), subscription).await?;
    if subscription.bound_broker().as_ref() != Some(broker) {
        // The Topic may have been on another Broker before it was recreated.
        let (reason, note) = cleanup::withdraw(context, subscription).await?;
        if subscription.was_declared() {
            context.events.report(subscription, reason, "Reconcile", note).await;
        }
        let mut status = subscription.status.clone().unwrap_or_default();
        status.broker = Some(broker.to_string());
        apply::status(&context.client, subscription, &status).await?;
        subscription.status = Some(status);
    }
    Ok(())
}

async fn declaration(
    context: &Context,
    subscription: &Subscription,
    broker: &Broker,
) -> Result<DeclaredSubscription, Blocker> {
    let (key, spec) = (Key::of(subscription), &subscription.spec);
    let queue_name = |reference| references::queue_name(context, &key.namespace, reference, &Key::of(broker));
    let target = match (&spec.queue_ref, &spec.http) {
        (Some(queue), None) => Target::Queue(queue_name(queue)?),
        (None, Some(http)) => Target::Http(http_target(context, &key.namespace, http).await?),
        _ => {
            return Err(Blocker::stalled(
                AnyReason::Invalid,
                "spec needs exactly one of queueRef and http".into(),
            ));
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
    })
}

async fn http_target(context: &Context, namespace: &str, http: &Http) -> Result<HttpTarget, Blocker> {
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
