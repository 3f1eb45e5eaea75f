//! What every reconcile is given, and what the operator is configured with.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cmq_crds::broker::{Broker, ImagePullPolicy};
use cmq_crds::queue::Queue;
use jiff::Timestamp;
use k8s_openapi::NamespaceResourceScope;
use kube::{Api, Client, Resource};

use crate::admin::{Batcher, BrokerConnector, CallError, Identities, PodAddress};
use crate::binding;
use crate::broker::turns::Turns;
use crate::events::Events;
use crate::issuer::IssuerCache;
use crate::metrics::Metrics;
use crate::namespaces::NamespaceUids;
use crate::neighbours::{Concerned, Neighbours};
use crate::pki::{IdentityError, Source};
use crate::queue::counts::Counts;
use crate::queue::grace::Deadlines;
use crate::retry::Failures;
use crate::succession::Handovers;
use crate::topics::PubSub;
use crate::wakes::{Key, Wakes};
use crate::watch::{Cache, Scope};

/// What the operator is configured with.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Namespaces whose objects are looked after.
    pub scope: Scope,
    /// The RoleBinding in each of them that outlasts its deletion.
    pub cleanup_binding: Option<String>,
    /// Image of brokers whose spec names none.
    pub broker_image: String,
    /// When a node pulls it, where the spec does not say.
    pub broker_image_pull_policy: Option<ImagePullPolicy>,
    /// Namespace that the operator runs in: NetworkPolicies let its pods in.
    pub namespace: String,
    /// Name of its Lease there. Both together tell it from other installations.
    pub lease_name: String,
    /// Labels by which NetworkPolicies know the operator's pods.
    pub pod_labels: BTreeMap<String, String>,
    /// Whether pods of this cluster have IPv6 addresses only or first; brokers listen on all addresses of that family.
    pub ipv6: bool,
    /// Whether the cluster assigns user and group ids to pods, and refuses fixed ones.
    pub openshift: bool,
    /// Whether brokers keep to the size of their claims by themselves.
    pub cap_volumes: bool,
    /// The Broker of new Queues and Topics that name none.
    pub default_broker: Option<Key>,
    /// The DNS domain of the cluster, if it is not `cluster.local`.
    pub cluster_domain: Option<&'static str>,
}

/// The wall clock, injected so that tests can move it.
pub trait Clock: Send + Sync {
    /// The time now.
    fn now(&self) -> Timestamp;
}

/// The clock of the machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> Timestamp {
        Timestamp::now()
    }
}

/// What every reconcile is given.
pub struct Context {
    /// The API server.
    pub(crate) client: Client,
    /// What the operator is configured with.
    pub(crate) settings: Settings,
    /// The time.
    pub(crate) clock: Arc<dyn Clock>,
    /// The brokers' admin API.
    pub(crate) connector: Arc<dyn BrokerConnector>,
    /// Brokers as last seen by the watch.
    pub(crate) brokers: Cache<Broker>,
    /// Queues as last seen by the watch.
    pub(crate) queues: Cache<Queue>,
    /// Topics and Subscriptions.
    pub(crate) pubsub: PubSub,
    /// Declares and withdraws queues, many in one call.
    pub(crate) batcher: Batcher,
    /// The operator's certificates for the Brokers.
    pub(crate) identities: Identities,
    /// The issuer of ServiceAccount tokens.
    pub(crate) issuer: IssuerCache,
    /// What Queues have to do with each other.
    pub(crate) neighbours: Neighbours,
    /// What is in the queues, coarsely.
    pub(crate) counts: Counts,
    /// Brokers to be looked at, a set for each part of the scope.
    pub(crate) broker_wakes: Vec<Arc<Wakes>>,
    /// Queues to be looked at, a set for each part of the scope.
    pub(crate) queue_wakes: Vec<Arc<Wakes>>,
    /// Which Broker takes what came with the operator.
    pub(crate) turns: tokio::sync::Mutex<Turns>,
    /// Brokers that fail.
    pub(crate) broker_failures: Failures,
    /// Brokers that lack a pod, which the cluster does not create.
    pub(crate) absences: Failures,
    /// Brokers with a pod that waits only for a sidecar or a readiness gate.
    pub(crate) held_back: Failures,
    /// Brokers of another operator, and when that was last asked whether it is there.
    pub(crate) contested: Failures,
    /// Brokers that are known to have no Role for self-service.
    pub(crate) without_roles: Failures,
    /// Queues that fail.
    pub(crate) queue_failures: Failures,
    /// Queues, Topics and Subscriptions that are being deleted, and whose broker does not answer; by UID.
    pub(crate) silences: Failures,
    /// Renames that are complete, but can still be taken back.
    pub(crate) handovers: Handovers,
    /// When the changes that drop messages take effect.
    pub(crate) deadlines: Deadlines,
    pub(crate) namespace_uids: NamespaceUids,
    /// What binding Secrets have read lately.
    pub(crate) bindings: binding::Memory,
    /// Tells users about changes.
    pub(crate) events: Events,
    /// What is counted.
    pub(crate) metrics: Arc<Metrics>,
}

impl Context {
    /// A context with empty caches, which [`run`](crate::run) fills.
    pub fn new(
        client: Client,
        settings: Settings,
        connector: Arc<dyn BrokerConnector>,
        clock: Arc<dyn Clock>,
        metrics: Arc<Metrics>,
    ) -> Arc<Self> {
        let events = Events::new(client.clone());
        let wakes = || settings.scope.parts().iter().map(|_| Arc::default()).collect();
        Arc::new(Self {
            brokers: Cache::new(&settings.scope),
            queues: Cache::new(&settings.scope),
            pubsub: PubSub::new(&settings.scope),
            batcher: Batcher::new(connector.clone()),
            identities: Identities::new(client.clone(), clock.clone()),
            issuer: IssuerCache::default(),
            neighbours: Neighbours::default(),
            counts: Counts::default(),
            broker_wakes: wakes(),
            queue_wakes: wakes(),
            turns: Default::default(),
            broker_failures: Failures::default(),
            absences: Failures::default(),
            held_back: Failures::default(),
            contested: Failures::default(),
            without_roles: Failures::default(),
            queue_failures: Failures::default(),
            silences: Failures::default(),
            handovers: Handovers::default(),
            deadlines: Deadlines::default(),
            namespace_uids: NamespaceUids::default(),
            bindings: binding::Memory::default(),
            client,
            settings,
            clock,
            connector,
            events,
            metrics,
        })
    }

    /// The API of a kind in a namespace.
    pub(crate) fn api<K>(&self, namespace: &str) -> Api<K>
    where
        K: Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        Api::namespaced(self.client.clone(), namespace)
    }

    /// The pods of a Broker, and by what the operator and they know each other.
    ///
    /// # Errors
    /// When the Broker or its certificates are not there.
    pub(crate) async fn pods(&self, broker: &Key) -> Result<Vec<PodAddress>, CallError> {
        let known = self.brokers.get(broker);
        let (replicas, source) =
            known.map_or((1, Source::Authority), |broker| (broker.spec.replicas, Source::of(&broker.spec)));
        let identity = self.identities.get(broker, source).await.map_err(|error| CallError::Unreachable {
            pod: format!("Broker {broker}"),
            problem: error.to_string(),
        })?;
        let pod = |ordinal| PodAddress {
            namespace: broker.namespace.to_string(),
            broker: broker.name.to_string(),
            ordinal,
            identity: identity.clone(),
        };
        Ok((0..replicas).map(pod).collect())
    }

    /// One pod of a Broker, and by what the operator and it know each other.
    ///
    /// # Errors
    /// When the Broker's certificates are not there.
    pub(crate) async fn pod(&self, broker: &Broker, ordinal: i32) -> Result<PodAddress, IdentityError> {
        let key = Key::of(broker);
        let identity = self.identities.get(&key, Source::of(&broker.spec)).await?;
        let (namespace, broker) = (key.namespace.to_string(), key.name.to_string());
        Ok(PodAddress { namespace, broker, ordinal, identity })
    }

    /// A call to a Broker failed: where that may be for its certificates, they are read anew before the next.
    pub(crate) fn call_failed(&self, broker: &Key, error: &CallError) {
        // A connection that is open outlasts the trust in its certificate, and its calls get 403.
        if let CallError::Unreachable { .. } | CallError::Refused { status: 403, .. } = error {
            self.identities.forget(broker);
        }
    }

    /// A pod of a Broker serves and answers: the Queues that it did not serve try again now, however long they would have waited.
    pub(crate) fn broker_answered(&self, broker: &Key) {
        self.batcher.end_rest(broker);
        for (queue, _) in self.neighbours.on_broker(broker) {
            if self.queue_failures.met_outage(&queue) {
                self.wake_queue(queue);
            }
        }
    }

    /// The namespaces that have a Queue, Topic or Subscription on a Broker, admitted or not.
    pub(crate) fn namespaces_on(&self, broker: &Key) -> BTreeSet<String> {
        let of_queues =
            self.neighbours.on_broker(broker).into_iter().map(|(queue, _)| queue.namespace.to_string());
        of_queues.chain(self.pubsub.namespaces_on(broker)).collect()
    }

    /// Has everything looked at that a change concerns.
    pub(crate) fn tell(&self, concerned: Concerned) {
        concerned.queues.into_iter().for_each(|queue| self.wake_queue(queue));
        concerned.brokers.into_iter().for_each(|broker| self.wake_broker(broker));
    }

    /// Has a Broker looked at.
    pub(crate) fn wake_broker(&self, broker: Key) {
        self.wake(&self.broker_wakes, broker);
    }

    /// Has a Queue looked at.
    pub(crate) fn wake_queue(&self, queue: Key) {
        self.wake(&self.queue_wakes, queue);
    }

    pub(crate) fn wake(&self, wakes: &[Arc<Wakes>], key: Key) {
        let parts = self.settings.scope.parts();
        let part = parts.iter().position(|part| part.is_none_or(|namespace| namespace == &*key.namespace));
        if let Some(wakes) = part.and_then(|part| wakes.get(part)) {
            wakes.wake(key);
        }
    }
}
