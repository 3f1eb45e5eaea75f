//! Which Broker a command means when the user names none. An ambiguous choice is an error, never a guess.

use std::collections::BTreeSet;
use std::fmt::{self, Debug, Display};

use anyhow::{Result, bail};
use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use cmq_crds::topic::Topic;
use k8s_openapi::NamespaceResourceScope;
use kube::api::ListParams;
use kube::{Api, Client, Resource, ResourceExt};
use serde::de::DeserializeOwned;

use super::explain;

/// What a command is about. Queues and topics have the names that clients use.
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

/// The Broker of the object that declares `subject`; without such an object, the only Broker of the namespace.
pub(super) async fn find_broker(client: &Client, subject: Subject<'_>) -> Result<BrokerId> {
    let namespace = client.default_namespace();
    let mut candidates: BTreeSet<String> = match subject {
        Subject::Broker => BTreeSet::new(),
        Subject::Queue(name) => {
            let queues = list::<Queue>(client).await?.filter(|queue| queue.wire_name() == name);
            queues.filter_map(|queue| queue.status?.broker).collect()
        }
        Subject::Topic(name) => {
            let topics = list::<Topic>(client).await?.filter(|topic| topic.wire_name() == name);
            let brokers = topics.map(|topic| topic.spec.broker_ref);
            brokers
                .map(|broker| format!("{}/{}", broker.namespace.as_deref().unwrap_or(namespace), broker.name))
                .collect()
        }
    };
    if candidates.is_empty() {
        candidates.extend(list::<Broker>(client).await?.map(|broker| broker.name_any()));
    }
    match Vec::from_iter(candidates).as_slice() {
        [] => bail!("namespace {namespace} has no Broker; name another one with -n"),
        [only] => Ok(BrokerId::parse(only, namespace)),
        several => bail!("choose a Broker with --broker: {}", several.join(", ")),
    }
}

async fn list<K>(client: &Client) -> Result<impl Iterator<Item = K>>
where
    K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Clone + Debug + DeserializeOwned,
{
    let objects = Api::<K>::default_namespaced(client.clone()).list(&ListParams::default()).await;
    Ok(objects.map_err(explain)?.into_iter())
}
