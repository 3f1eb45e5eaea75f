//! Every child of a Broker, as it should be. Pure: the same model gives the same children, byte for byte.

use k8s_openapi::api::core::v1::{ConfigMap, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::core::DynamicObject;

use crate::{common_metadata, labels, names};
pub(super) use model::Model;

pub(super) mod backup;
pub(super) mod certificates;
pub(super) mod config;
mod console;
#[cfg(test)]
mod golden;
mod merge;
pub(super) mod model;
pub(super) mod monitor;
pub(super) mod network;
pub(super) mod overrides;
pub(super) mod people;
pub(super) mod pod;
pub(crate) mod policy;
pub(super) mod push;
pub(super) mod region;
mod restore;
mod scheduling;
pub(super) mod self_service;
pub(super) mod services;
pub(super) mod stateful_set;
pub(super) mod store;
mod volume_cap;

/// The children that are applied as they are; the StatefulSet, the CronJob and the Secrets have rules of their own.
pub(crate) struct Children {
    /// Whom the pods run as, without a token.
    pub service_account: ServiceAccount,
    /// Settings of the broker.
    pub config_map: ConfigMap,
    /// Gives each pod a DNS name.
    pub pods_service: Service,
    /// Where clients connect.
    pub client_service: Service,
    /// How many pods a drain may take.
    pub disruption_budget: PodDisruptionBudget,
    /// Who reaches the pods, where the spec says so.
    pub network_policy: Option<NetworkPolicy>,
    /// How Prometheus finds the pods, where the spec asks for it.
    pub pod_monitor: Option<DynamicObject>,
    /// What cert-manager is asked for, where the spec names an issuer.
    pub certificates: Vec<DynamicObject>,
}

/// Every child but the StatefulSet, the CronJob and the Secrets.
pub(crate) fn children(model: &Model<'_>) -> Children {
    Children {
        service_account: services::service_account(model),
        config_map: config::config_map(model),
        pods_service: services::pods(model),
        client_service: services::client(model),
        disruption_budget: network::disruption_budget(model),
        network_policy: network::policy(model),
        pod_monitor: monitor::pod_monitor(model),
        certificates: certificates::certificates(model),
    }
}

/// Metadata of a child.
fn meta(model: &Model<'_>, name: String) -> ObjectMeta {
    let mut metadata = ObjectMeta {
        name: Some(name),
        namespace: Some(model.namespace.into()),
        labels: Some(labels::of_children(model.name)),
        ..ObjectMeta::default()
    };
    common_metadata::add(model.spec, &mut metadata);
    metadata
}

/// Metadata of a child that bears the common name.
fn common_meta(model: &Model<'_>) -> ObjectMeta {
    meta(model, names::child(model.name))
}

/// The same with further annotations, which take precedence.
fn annotated_meta(model: &Model<'_>, annotations: impl IntoIterator<Item = (String, String)>) -> ObjectMeta {
    let mut metadata = common_meta(model);
    for (key, value) in annotations {
        metadata.annotations.get_or_insert_default().insert(key, value);
    }
    metadata
}
