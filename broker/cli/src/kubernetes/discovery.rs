//! Which Broker a command means when the user names none. An ambiguous choice is an error, never a guess.

use std::collections::BTreeSet;
use std::fmt::{self, Display};

use anyhow::{Result, bail};
use cmq_admin::names;
use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use cmq_crds::subscription::Subscription;
use cmq_crds::topic::Topic;
use kube::api::{ApiResource, DynamicObject, ListParams};
use kube::{Api, Client, Resource, ResourceExt};

use super::explain;

/// What a command is about. Queues and topics have the names that the user gave.
#[derive(Clone, Copy)]
pub(crate) enum Subject<'a> {
    Broker,
    Queue(&'a str),
    Topic(&'a str),
}

#[derive(Clone)]
pub(super) struct BrokerId {
    pub(super) namespace: String,
    pub(super) name: String,
}

impl BrokerId {
    /// Reads `NAME` or `NAMESPACE/NAME`.
    pub(super) fn parse(text: &str, default_namespace: &str) -> Self {
        let (namespace, name) = text.split_once('/').unwrap_or((default_namespace, text));
        Self { namespace: namespace.into(), name: name.into() }
    }
}

impl Display for BrokerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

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
            object: object.into(),
            name: name.unwrap_or(object).into(),
            broker: broker.to_string(),
        })
    }

    /// Whether the user may mean it by `name`.
    pub(super) fn answers_to(&self, kind: Kind, name: &str) -> bool {
        self.kind == kind && (self.object == name || self.has_name(name))
    }

    fn has_name(&self, name: &str) -> bool {
        self.name == name || names::split(&self.name).is_some_and(|(_, short)| short == name)
    }
}

/// The Queues, Topics and Subscriptions of the client's namespace, as far as the user may list them.
pub(super) async fn declared(client: &Client) -> Result<Vec<Declared>> {
    let (queues, topics, subscriptions) =
        tokio::join!(list::<Queue>(client), list::<Topic>(client), list::<Subscription>(client));
    let mut all = Vec::new();
    for (kind, listed) in [(Kind::Queue, queues), (Kind::Topic, topics), (Kind::Subscription, subscriptions)]
    {
        match listed {
            Err(kube::Error::Api(status)) if status.is_forbidden() => {}
            listed => all.extend(listed.map_err(explain)?.iter().filter_map(|it| Declared::read(kind, it))),
        }
    }
    Ok(all)
}

/// The Broker of the object that declares `subject`; without such an object, the only one that the namespace has, or else uses.
pub(super) async fn find_broker(
    client: &Client,
    declared: &[Declared],
    subject: Subject<'_>,
) -> Result<BrokerId> {
    let namespace = client.default_namespace();
    let (kinds, name): (&[Kind], _) = match subject {
        Subject::Broker => (&[], ""),
        Subject::Queue(name) => (&[Kind::Queue], name),
        Subject::Topic(name) => (&[Kind::Topic, Kind::Subscription], name),
    };
    // The namespace's own objects go first, and among them the name that clients use.
    let rank =
        |it: &Declared| Some((kinds.iter().position(|kind| it.answers_to(*kind, name))?, !it.has_name(name)));
    let best = declared.iter().filter_map(rank).min();
    let matching = declared.iter().filter(|it| best.is_some() && rank(it) == best);
    let mut candidates = BTreeSet::from_iter(matching.map(|it| it.broker.clone()));
    if candidates.is_empty() {
        candidates.extend(list::<Broker>(client).await.map_err(explain)?.iter().map(ResourceExt::name_any));
    }
    if candidates.is_empty() {
        candidates.extend(declared.iter().map(|it| it.broker.clone()));
    }
    match Vec::from_iter(candidates).as_slice() {
        [] => bail!("namespace {namespace} has no Broker, and uses none; name another one with -n"),
        [only] => Ok(BrokerId::parse(only, namespace)),
        several => bail!("choose a Broker with --broker: {}", several.join(", ")),
    }
}

async fn list<K: Resource<DynamicType = ()>>(client: &Client) -> kube::Result<Vec<DynamicObject>> {
    let api = Api::default_namespaced_with(client.clone(), &ApiResource::erase::<K>(&()));
    Ok(api.list(&ListParams::default()).await?.items)
}
