//! What the Queues, Topics and Subscriptions of a namespace claim.

use anyhow::Result;
use cmq_admin::names;
use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use cmq_crds::subscription::Subscription;
use cmq_crds::topic::Topic;
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::{Api, Client, Resource, ResourceExt};

use super::{BrokerId, explain};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Queue,
    Topic,
    /// It stands for its topic, whose object may be in a namespace that the user cannot read.
    Subscription,
}

/// What an object of the namespace says about a queue or topic.
pub(super) struct Declared {
    pub(super) kind: Kind,
    /// The name of the object that says so.
    pub(super) source: String,
    /// The namespace of the Queue or Topic object.
    pub(super) namespace: String,
    /// The name of the Queue or Topic object.
    pub(super) object: String,
    /// The name in the status, or else the one in the spec.
    pub(super) name: String,
    /// `NAMESPACE/NAME`.
    pub(super) broker: String,
}

impl Declared {
    fn read(kind: Kind, found: &DynamicObject) -> Option<Self> {
        let text = |pointer| found.data.pointer(pointer)?.as_str();
        let object = text("/spec/topicRef/name").or(found.metadata.name.as_deref())?;
        let in_arn = text("/status/arn").and_then(|arn| arn.split(':').nth(5));
        let name =
            in_arn.or(["/status/queueName", "/spec/queueName", "/spec/topicName"].into_iter().find_map(text));
        let namespace = text("/spec/brokerRef/namespace").or(found.metadata.namespace.as_deref())?;
        let broker = BrokerId::parse(text("/status/broker").or(text("/spec/brokerRef/name"))?, namespace);
        Some(Self {
            kind,
            source: found.name_any(),
            namespace: text("/spec/topicRef/namespace").or(found.metadata.namespace.as_deref())?.into(),
            object: object.into(),
            name: name.unwrap_or(object).into(),
            broker: broker.to_string(),
        })
    }

    /// Whether the user may mean it by `name`.
    pub(super) fn answers_to(&self, kind: Kind, name: &str) -> bool {
        self.kind == kind && (self.object == name || self.has_name(name))
    }

    pub(super) fn has_name(&self, name: &str) -> bool {
        self.name == name || names::split(&self.name).is_some_and(|(_, short)| short == name)
    }
}

/// The objects of a namespace, as far as the user may list them.
pub(super) struct Objects {
    declared: Vec<Declared>,
    /// The kinds that the user may not list. Such an object may claim any name.
    forbidden: Vec<Kind>,
}

impl Objects {
    pub(super) fn new(declared: Vec<Declared>) -> Self {
        Self { declared, forbidden: Vec::new() }
    }

    pub(super) async fn list(client: &Client) -> Result<Self> {
        let (queues, topics, subscriptions) =
            tokio::join!(list::<Queue>(client), list::<Topic>(client), list::<Subscription>(client));
        let mut all = Self::new(Vec::new());
        for (kind, listed) in
            [(Kind::Queue, queues), (Kind::Topic, topics), (Kind::Subscription, subscriptions)]
        {
            match listed {
                Err(kube::Error::Api(status)) if status.is_forbidden() => all.forbidden.push(kind),
                listed => all
                    .declared
                    .extend(listed.map_err(explain)?.iter().filter_map(|it| Declared::read(kind, it))),
            }
        }
        Ok(all)
    }

    pub(super) async fn keep_those_on(&mut self, client: &Client, broker: &BrokerId) {
        self.declared.retain(|object| object.broker == broker.to_string());
        if !self.forbidden.is_empty() && !may_use(client, broker).await {
            self.forbidden.clear();
        }
    }

    pub(super) fn declared(&self) -> &[Declared] {
        &self.declared
    }

    pub(super) fn is_forbidden(&self, kind: Kind) -> bool {
        self.forbidden.contains(&kind)
    }

    /// Whether an object has this name or asks for it, even if the broker refuses it.
    pub(super) fn claim(&self, kind: Kind, name: &str) -> bool {
        self.declared.iter().any(|it| match kind {
            Kind::Subscription => it.kind == kind && it.source == name,
            Kind::Queue | Kind::Topic => it.answers_to(kind, name),
        })
    }
}

/// Whether the client's namespace may have objects on a Broker. A context without a namespace has `default`, which counts only
/// if the Broker names it.
async fn may_use(client: &Client, broker: &BrokerId) -> bool {
    let namespace = client.default_namespace();
    let brokers = Api::<Broker>::namespaced(client.clone(), &broker.namespace);
    let (is_named, may_be_selected) = match brokers.get(&broker.name).await {
        Ok(found) => {
            let allowed = found.spec.allowed_namespaces.unwrap_or_default();
            (allowed.names.iter().any(|name| name == namespace), allowed.selector.is_some())
        }
        Err(_) => (false, true),
    };
    namespace == broker.namespace || is_named || may_be_selected && namespace != "default"
}

pub(super) async fn list<K: Resource<DynamicType = ()>>(client: &Client) -> kube::Result<Vec<DynamicObject>> {
    let api = Api::default_namespaced_with(client.clone(), &ApiResource::erase::<K>(&()));
    Ok(api.list(&ListParams::default()).await?.items)
}
