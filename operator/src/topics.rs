//! The controllers of `Topic` and `Subscription`.
//!
//! Both kinds have the same steps in the shared reconcile loop: resolve references, add the finalizer, declare, write the status.
//! `topic` and `subscription` supply what differs. `triggers` requeues an object when something that it refers to changes, and `deliveries`
//! when its broker reports a new delivery state.
//!
//! The other controllers do not depend on these two, so queues work in a cluster that lacks their CRDs.

use std::sync::Arc;

use cmq_admin::HandoverKind;
use cmq_admin::topics::{DeclareTopicsRequest, ObjectName, SubscriptionDeletion, TopicWithdrawal};
use cmq_crds::subscription::Subscription;
use cmq_crds::topic::Topic;
use futures_util::future;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;
use serde::Serialize;

use crate::binding::Standing;
use crate::consent::InForce;
use crate::context::Context;
use crate::reconcile::is_deleting;
use crate::succession::{Lineage, Renamable};
use crate::verdict::Verdict;
use crate::wakes::Key;
use crate::watch::{Scope, Watchable};
use controller::Tracked;
use deliveries::Deliveries;
pub(crate) use subscription::{await_renames, delivers_to, draining_into};
pub(crate) use topic::topics_on;

mod binding;
mod calls;
mod cleanup;
mod controller;
mod deliveries;
mod filter_doubt;
mod history;
mod reconcile;
mod references;
mod status;
mod subscription;
mod topic;
mod triggers;

/// The state of both controllers.
pub(crate) struct PubSub {
    topics: Tracked<Topic>,
    subscriptions: Tracked<Subscription>,
    deliveries: Deliveries,
}

impl PubSub {
    pub(crate) fn new(scope: &Scope) -> Self {
        Self {
            topics: Tracked::new(scope),
            subscriptions: Tracked::new(scope),
            deliveries: Deliveries::default(),
        }
    }

    /// Returns once both kinds were listed, which never happens without their CRDs.
    pub(crate) async fn synced(&self) {
        // A view fails only when the process shuts down.
        let _ = future::join(self.topics.cache.filled(), self.subscriptions.cache.filled()).await;
    }

    /// The namespace of each Topic and Subscription on a Broker.
    pub(crate) fn namespaces_on(&self, broker: &Key) -> Vec<String> {
        [self.topics.namespaces_on(broker), self.subscriptions.namespaces_on(broker)].concat()
    }

    /// Whether a Topic or Subscription of this namespace has our finalizer.
    pub(crate) fn has_finalizers_in(&self, namespace: &str) -> bool {
        self.topics.has_finalizers_in(namespace) || self.subscriptions.has_finalizers_in(namespace)
    }
}

/// Has some of the Topics on a Broker looked at.
pub(crate) fn wake_topics(context: &Context, broker: &Key, is_concerned: impl Fn(&Key) -> bool) {
    let topics = context.pubsub.topics.cache.filter(|topic| topic.bound_broker().as_ref() == Some(broker));
    for key in topics.iter().map(Key::of).filter(is_concerned) {
        controller::requeue::<Topic>(context, key);
    }
}

/// Runs both controllers until `stop`, then ends once running reconciles have ended.
pub(crate) async fn controllers(
    context: Arc<Context>,
    stop: impl Future<Output = ()> + Clone + Send + Sync + 'static,
) {
    let controllers = future::join(
        controller::run::<Topic>(context.clone(), stop.clone()),
        controller::run::<Subscription>(context.clone(), stop),
    );
    let background = future::join(triggers::run(&context), deliveries::run(&context));
    future::select(Box::pin(controllers), Box::pin(background)).await;
}

/// What differs between Topics and Subscriptions.
pub(crate) trait PubSubKind: Watchable + Serialize {
    /// The kind in metrics and logs.
    const LABEL: &str;
    const KIND: HandoverKind;
    /// What the broker reports about an object that it accepted.
    type Row: Send + Sync;
    type Status: Serialize + PartialEq + Send + Sync;

    fn tracked(context: &Context) -> &Tracked<Self>;

    fn status(&self) -> Option<&Self::Status>;

    fn conditions(status: &Self::Status) -> &[Condition];

    /// Whether a broker has ever accepted the object. Unlike a condition, this outlasts an outage.
    fn was_declared(&self) -> bool;

    /// `status.renaming`.
    fn renaming(&self) -> bool;

    /// See [`Renamable::set_renaming`].
    fn record_renaming(&mut self, is_renaming: bool, predecessor: Option<&Self>);

    /// The Broker that the object has to be withdrawn from.
    fn bound_broker(&self) -> Option<Key>;

    /// Whether the declaration depends on Secrets, which are not watched.
    fn reads_secrets(&self) -> bool {
        false
    }

    /// Whether another object of its namespace declares the same thing, and so could be this one under another name.
    fn is_twin(&self, other: &Self, context: &Context) -> bool;

    /// See [`Renamable::unplaced_successor`].
    fn unplaced_twin(&self, _: &Context) -> Option<Key> {
        None
    }

    /// Objects that must be deleted before this one.
    fn dependents(&self, _: &Context) -> Vec<Key> {
        Vec::new()
    }

    /// The Queues that it delivers to.
    fn queues(&self) -> Vec<Key> {
        Vec::new()
    }

    /// The Subscriptions whose undelivered messages would go with this object.
    fn subscriptions(object: &InForce<Self>, context: &Context) -> Vec<InForce<Subscription>>;

    /// What a withdrawal does to those messages. With `leaves_backlog`, the deletions around it do not wait for them.
    fn deletion_policy(&self, leaves_backlog: bool) -> SubscriptionDeletion;

    /// Puts the spec into force. `object` is updated with any status that has to be written first.
    fn put_in_force(
        object: &mut InForce<Self>,
        lineage: &Lineage<Self>,
        context: &Context,
    ) -> impl Future<Output = Result<Self::Row, Verdict>> + Send;

    /// The request that deletes an object of this kind from its broker.
    fn withdrawal(item: TopicWithdrawal) -> DeclareTopicsRequest;

    /// Keeps the binding Secret, if the kind has one.
    fn keep_binding(
        _: &InForce<Self>,
        _: &Context,
        _: Option<&Self::Row>,
    ) -> impl Future<Output = kube::Result<Standing>> + Send {
        future::ok(Standing::default())
    }

    /// The binding Secret as the status has it.
    fn noted_binding(_: &InForce<Self>) -> Standing {
        Standing::default()
    }

    /// Gives the binding Secret to a successor, if the kind has one.
    fn hand_over_binding(
        _: &InForce<Self>,
        _: &InForce<Self>,
        _: &Context,
    ) -> impl Future<Output = kube::Result<()>> + Send {
        future::ok(())
    }

    /// The status that describes the outcome of a reconcile.
    fn next_status(
        &self,
        context: &Context,
        outcome: &Result<Self::Row, Verdict>,
        binding: &Standing,
    ) -> Self::Status;
}

impl<K: PubSubKind> Renamable for K {
    fn is_declared(&self) -> bool {
        self.was_declared()
    }

    fn is_renaming(&self) -> bool {
        self.renaming()
    }

    fn set_renaming(&mut self, is_renaming: bool, predecessor: Option<&Self>) {
        self.record_renaming(is_renaming, predecessor);
    }

    fn declared_on(&self) -> Option<Key> {
        self.bound_broker()
    }

    fn namesakes(&self, context: &Context) -> Vec<InForce<Self>> {
        let meta = self.meta();
        let is_other =
            |other: &Self| other.meta().namespace == meta.namespace && other.meta().name != meta.name;
        let mut others = K::tracked(context).cache.filter(is_other);
        others.retain(|other| self.is_twin(other, context));
        others
    }

    fn unplaced_successor(&self, context: &Context) -> Option<Key> {
        self.unplaced_twin(context)
    }
}

fn object_name(key: &Key) -> ObjectName {
    ObjectName { namespace: key.namespace.to_string(), name: key.name.to_string() }
}
