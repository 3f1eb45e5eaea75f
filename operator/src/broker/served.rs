//! The last revision with which all pods served. It is not what the spec says while a change waits, rolls, or was taken back.

use cmq_crds::broker::{Broker, BrokerSpec};
use cmq_crds::reference::SecretRef;
use k8s_openapi::api::apps::v1::{ControllerRevision, StatefulSet};
use k8s_openapi::api::core::v1::{Container, PodSpec};
use kube::{Api, ResourceExt};

use super::observe::Observed;
use super::roll::SetView;
use crate::context::Context;
use crate::names;

/// What access keys and backups need to know of it.
#[derive(Default)]
pub(super) struct Served {
    pod: Option<PodSpec>,
    /// Whether pods take any call, though the spec names access keys.
    pub(super) is_open: bool,
}

impl Served {
    /// A spec with the image of this revision, and with what lets a node pull it.
    pub(super) fn image_in(&self, spec: &BrokerSpec) -> BrokerSpec {
        let mut spec = spec.clone();
        if let Some(broker) = self.pod.as_ref().and_then(container) {
            spec.image.clone_from(&broker.image);
            let policy = broker.image_pull_policy.as_deref();
            spec.image_pull_policy = policy.and_then(|policy| serde_json::from_value(policy.into()).ok());
            let secrets = self.pod.iter().flat_map(|pod| pod.image_pull_secrets.iter().flatten());
            spec.image_pull_secrets = secrets.map(|secret| SecretRef { name: secret.name.clone() }).collect();
        }
        spec
    }
}

/// Reads it, for a Broker with access keys or backups.
pub(super) async fn read(context: &Context, broker: &Broker, observed: &Observed) -> kube::Result<Served> {
    let current = observed.set.as_ref().map(|set| SetView::of(set).current).filter(|name| !name.is_empty());
    // While the StatefulSet is made anew, its pods tell.
    let name = current.or_else(|| Some(observed.pods.first()?.revision.clone())).unwrap_or_default();
    if name.is_empty() || (broker.spec.access.is_none() && broker.spec.backup.is_none()) {
        return Ok(Served::default());
    }
    let revisions: Api<ControllerRevision> =
        Api::namespaced(context.client.clone(), &broker.namespace().unwrap_or_default());
    let pod = revisions.get_opt(&name).await?.and_then(|revision| {
        serde_json::from_value(revision.data?.0.pointer_mut("/spec/template/spec")?.take()).ok()
    });
    let lacks_keys = observed.set.as_ref().is_some_and(makes_open_pods)
        || (pod.as_ref().is_some_and(is_open) && observed.pods.iter().any(|pod| pod.revision == name));
    Ok(Served { pod, is_open: broker.spec.access.is_some() && lacks_keys })
}

/// Whether the template of a StatefulSet has no access keys.
pub(super) fn makes_open_pods(set: &StatefulSet) -> bool {
    set.spec.as_ref().and_then(|spec| spec.template.spec.as_ref()).is_some_and(is_open)
}

fn is_open(pod: &PodSpec) -> bool {
    let mut variables = container(pod).into_iter().flat_map(|broker| broker.env.iter().flatten());
    !variables.any(|variable| variable.name == "CMQ_ACCESS_KEYS")
}

fn container(pod: &PodSpec) -> Option<&Container> {
    pod.containers.iter().find(|container| container.name == names::CONTAINER)
}
