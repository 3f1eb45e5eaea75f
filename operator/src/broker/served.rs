//! The last revision with which all pods served. It is not what the spec says while a change waits, rolls, or was taken back.

use cmq_crds::broker::Broker;
use cmq_crds::reference::SecretKeyRef;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PodSpec, SecretVolumeSource};
use kube::ResourceExt;

use super::observe::Observed;
use super::open::{self, is_open};
use super::render::pod::{ACCESS_VOLUME, CLIENT_TLS_VOLUME};
use super::render::policy;
use super::roll::SetView;
use super::set;
use crate::broker_state::lags_behind_spec;
use crate::context::Context;
use crate::names;

/// What access keys and backups need to know of it.
#[derive(Default)]
pub(super) struct Served {
    /// The spec of its pods.
    pub(super) pod: Option<PodSpec>,
    /// Whether pods take any call, though they are to check keys or tokens.
    pub(super) is_open: bool,
    /// See [`open::stays_open`].
    pub(super) stays_open: bool,
}

impl Served {
    /// Whether no pod may run of a Broker with access keys. Access does not fail open: pods without keys end if they can get none, and
    /// start again only with keys.
    pub(super) fn must_stop(&self, observed: &Observed, has_keys: bool) -> bool {
        let is_stopped = match &observed.set {
            Some(set) => set.spec.as_ref().is_some_and(|spec| spec.replicas == Some(0)),
            None => !observed.pods.is_empty() && observed.pods.iter().all(|pod| pod.ending),
        };
        if !has_keys {
            return is_stopped || self.is_open;
        }
        // Pods are created in this revision. A StatefulSet without pods moves it on as soon as its controller sees a new template.
        is_stopped && (self.is_open || self.pod.as_ref().is_some_and(is_open))
    }
}

/// Reads it.
pub(super) async fn read(context: &Context, broker: &Broker, observed: &Observed) -> kube::Result<Served> {
    let current = observed.set.as_ref().map(|set| SetView::of(set).current).filter(|name| !name.is_empty());
    // While the StatefulSet is made anew, its pods tell.
    let name = current.or_else(|| Some(observed.pods.first()?.revision.clone())).unwrap_or_default();
    let revision = set::revision(context, &broker.namespace().unwrap_or_default(), &name).await?;
    let pod = revision.and_then(|template| template.spec);
    let template = observed.set.as_ref().and_then(|set| set.spec.as_ref()?.template.spec.as_ref());
    let lacks_keys = template.is_some_and(is_open)
        || (pod.as_ref().is_some_and(is_open) && observed.pods.iter().any(|pod| pod.revision == name));
    let stays_open = open::stays_open(broker, observed, pod.as_ref());
    Ok(Served { pod, is_open: lacks_keys && !stays_open && !broker.spec.is_anonymous(), stays_open })
}

/// Whether a rollback has left the pods without the ServiceAccounts, deny list, quotas, naming or audit log of the spec. Pure.
pub(super) fn lacks_policy(broker: &Broker, observed: &Observed) -> bool {
    let rolled_back = observed.set.as_ref().filter(|set| SetView::of(set).memory.refused.is_some());
    let pod = rolled_back.and_then(|set| set.spec.as_ref()?.template.spec.as_ref());
    pod.is_some_and(|pod| !policy::is_enforced_by(broker, pod))
}

/// The Secrets by which pods know their clients, and clients the pods.
#[derive(Debug, Default)]
pub(crate) struct ClientSecrets {
    /// That of the access keys.
    pub(crate) keys: Option<SecretKeyRef>,
    /// The name of that of the certificate.
    pub(crate) tls: Option<String>,
    /// Whether the pods also have that of the token issuer.
    pub(crate) checks_tokens: bool,
}

/// Those of the last revision that served, while the pods may lag behind the spec; else none.
///
/// # Errors
/// When the API server fails.
pub(crate) async fn former_secrets(context: &Context, broker: &Broker) -> kube::Result<ClientSecrets> {
    if !lags_behind_spec(broker) {
        return Ok(ClientSecrets::default());
    }
    Ok(client_secrets(last_pod(context, broker).await?))
}

/// The [`ClientSecrets`] that a pod mounts. Pure.
pub(super) fn client_secrets(pod: Option<PodSpec>) -> ClientSecrets {
    let checks_tokens = pod.as_ref().is_some_and(policy::checks_tokens);
    let volumes = pod.and_then(|pod| pod.volumes).unwrap_or_default();
    let secret = |name: &str| volumes.iter().find(|volume| volume.name == name)?.secret.clone();
    let keys = |keys: SecretVolumeSource| {
        Some(SecretKeyRef { name: keys.secret_name?, key: keys.items?.pop()?.key })
    };
    ClientSecrets {
        keys: secret(ACCESS_VOLUME).and_then(keys),
        tls: secret(CLIENT_TLS_VOLUME).and_then(|tls| tls.secret_name),
        checks_tokens,
    }
}

/// The pod spec of the last revision that served.
pub(crate) async fn last_pod(context: &Context, broker: &Broker) -> kube::Result<Option<PodSpec>> {
    let namespace = broker.namespace().unwrap_or_default();
    let set = context.api::<StatefulSet>(&namespace).get_opt(&names::child(&broker.name_any())).await?;
    let current = set.map(|set| SetView::of(&set).current).unwrap_or_default();
    Ok(set::revision(context, &namespace, &current).await?.and_then(|template| template.spec))
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn pods_start_again_when_the_current_revision_has_keys() {
        for (replicas, variable, has_keys, stops) in [
            (0, "OTHER", true, true),
            (0, "CMQ_ACCESS_KEYS", true, false),
            (0, "CMQ_ACCESS_KEYS", false, true),
            (3, "OTHER", true, false),
            (3, "CMQ_ACCESS_KEYS", false, false),
        ] {
            let pod = json!({ "containers": [{ "name": names::CONTAINER, "env": [{ "name": variable }] }] });
            let served = Served { pod: from_value(pod).unwrap(), ..Served::default() };
            let set = from_value(json!({ "spec": { "replicas": replicas } })).unwrap();
            let observed = Observed { set, ..Observed::default() };
            assert_eq!(served.must_stop(&observed, has_keys), stops, "{replicas} {variable} {has_keys}");
        }
    }
}
