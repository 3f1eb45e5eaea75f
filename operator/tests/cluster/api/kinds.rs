//! The kinds that the server serves.

use std::fmt;

use k8s_openapi::api::apps::v1::{ControllerRevision, StatefulSet};
use k8s_openapi::api::batch::v1::{CronJob, Job};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{
    ConfigMap, Namespace, PersistentVolumeClaim, Pod, Secret, Service, ServiceAccount,
};
use k8s_openapi::api::events::v1::Event;
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::rbac::v1::{Role, RoleBinding};
use k8s_openapi::api::storage::v1::StorageClass;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;

/// One kind, by the static entry of [`KINDS`] that describes it.
pub(crate) struct Kind {
    pub(crate) group: &'static str,
    pub(crate) version: &'static str,
    pub(crate) name: &'static str,
    pub(crate) plural: &'static str,
    pub(crate) namespaced: bool,
    /// Whether `/status` exists, beside which writes do not touch the status.
    pub(crate) status: bool,
    /// The object as its type reads and writes it; kinds of custom resources that are not ours are not read.
    pub(crate) typed: fn(Value) -> Result<Value, String>,
}

impl Kind {
    const fn cluster_wide(self) -> Self {
        Self { namespaced: false, ..self }
    }

    const fn with_status(self) -> Self {
        Self { status: true, ..self }
    }

    pub(crate) fn api_version(&self) -> String {
        if self.group.is_empty() { self.version.into() } else { format!("{}/{}", self.group, self.version) }
    }
}

impl PartialEq for Kind {
    fn eq(&self, other: &Self) -> bool {
        (self.group, self.name) == (other.group, other.name)
    }
}

impl fmt::Debug for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}

/// Every kind. Custom resources that a cluster may lack can be taken away from a server (`Server::without`).
pub(crate) static KINDS: &[Kind] = &[
    kind("", "v1", "Namespace", "namespaces", typed::<Namespace>).cluster_wide().with_status(),
    kind("", "v1", "Pod", "pods", typed::<Pod>).with_status(),
    kind("", "v1", "Service", "services", typed::<Service>).with_status(),
    kind("", "v1", "Secret", "secrets", typed::<Secret>),
    kind("", "v1", "ConfigMap", "configmaps", typed::<ConfigMap>),
    kind("", "v1", "ServiceAccount", "serviceaccounts", typed::<ServiceAccount>),
    kind("", "v1", "PersistentVolumeClaim", "persistentvolumeclaims", typed::<PersistentVolumeClaim>)
        .with_status(),
    kind("apps", "v1", "StatefulSet", "statefulsets", typed::<StatefulSet>).with_status(),
    kind("apps", "v1", "ControllerRevision", "controllerrevisions", typed::<ControllerRevision>),
    kind("policy", "v1", "PodDisruptionBudget", "poddisruptionbudgets", typed::<PodDisruptionBudget>)
        .with_status(),
    kind("batch", "v1", "CronJob", "cronjobs", typed::<CronJob>).with_status(),
    kind("batch", "v1", "Job", "jobs", typed::<Job>).with_status(),
    kind("networking.k8s.io", "v1", "NetworkPolicy", "networkpolicies", typed::<NetworkPolicy>),
    kind("coordination.k8s.io", "v1", "Lease", "leases", typed::<Lease>),
    kind("rbac.authorization.k8s.io", "v1", "Role", "roles", typed::<Role>),
    kind("rbac.authorization.k8s.io", "v1", "RoleBinding", "rolebindings", typed::<RoleBinding>),
    kind("events.k8s.io", "v1", "Event", "events", typed::<Event>),
    kind("storage.k8s.io", "v1", "StorageClass", "storageclasses", typed::<StorageClass>).cluster_wide(),
    kind("monitoring.coreos.com", "v1", "PodMonitor", "podmonitors", untyped),
    kind("cert-manager.io", "v1", "Certificate", "certificates", untyped).with_status(),
    kind("cmq.dev", "v1alpha1", "Broker", "brokers", untyped).with_status(),
    kind("cmq.dev", "v1alpha1", "Queue", "queues", untyped).with_status(),
    kind("cmq.dev", "v1alpha1", "Topic", "topics", untyped).with_status(),
    kind("cmq.dev", "v1alpha1", "Subscription", "subscriptions", untyped).with_status(),
];

/// The kind of this name; the tests' own code asks only for kinds that exist.
pub(crate) fn named(name: &str) -> &'static Kind {
    KINDS.iter().find(|kind| kind.name == name).unwrap_or_else(|| panic!("no kind {name}"))
}

/// A kind in namespaces, without `/status`.
const fn kind(
    group: &'static str,
    version: &'static str,
    name: &'static str,
    plural: &'static str,
    typed: fn(Value) -> Result<Value, String>,
) -> Kind {
    Kind { group, version, name, plural, namespaced: true, status: false, typed }
}

fn typed<K: Serialize + DeserializeOwned>(value: Value) -> Result<Value, String> {
    let object: K = serde_json::from_value(value).map_err(|error| error.to_string())?;
    serde_json::to_value(object).map_err(|error| error.to_string())
}

fn untyped(value: Value) -> Result<Value, String> {
    Ok(value)
}
