//! Labels, annotations and finalizers: what the operator writes, and what users write for it to read.

use std::collections::BTreeMap;

pub(crate) use cmq_crds::annotation::{
    ADOPT, FINISH_UPGRADE, FORCE_DELETE, FORCE_NEW_CLUSTER, MAY_ADOPT, PAUSED, RECONCILE_AT, REPLACE_VOLUME,
    RESTART_AT, ROTATE_CERTIFICATES,
};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::ResourceExt;

/// Name of what runs; part of every selector.
pub(crate) const NAME: &str = "app.kubernetes.io/name";
/// The Broker that something belongs to; part of every selector.
pub(crate) const INSTANCE: &str = "app.kubernetes.io/instance";
/// Part of the Broker; part of every selector.
pub(crate) const COMPONENT: &str = "app.kubernetes.io/component";
/// Who manages an object; the operator watches what carries its name here.
pub(crate) const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// The whole that an object is a part of.
pub(crate) const PART_OF: &str = "app.kubernetes.io/part-of";
/// On a node: its zone. Kubernetes 1.35 and later copy it to the pods of the node.
pub(crate) const ZONE: &str = "topology.kubernetes.io/zone";
/// On a claim: the UID of the Broker whose data it holds.
pub const BROKER_UID: &str = "cmq.dev/broker-uid";
/// On a claim that outlived its Broker: [`KEPT`], or [`ADOPTED`] once another one goes on with it.
pub(crate) const VOLUME: &str = "cmq.dev/volume";
/// Value of [`VOLUME`]: no Broker uses it.
pub(crate) const KEPT: &str = "kept";
/// Value of [`VOLUME`]: a later Broker took it over.
pub(crate) const ADOPTED: &str = "adopted";

/// Value of [`NAME`].
pub(crate) const NAME_VALUE: &str = "cmq-broker";
/// Value of [`COMPONENT`].
pub(crate) const COMPONENT_VALUE: &str = "broker";
/// Value of [`PART_OF`].
pub(crate) const PART_OF_VALUE: &str = "cmq";
/// Value of [`MANAGED_BY`].
pub(crate) const MANAGED_BY_VALUE: &str = "cmq-operator";

/// Finalizer of Brokers and Queues.
pub(crate) const FINALIZER: &str = "cmq.dev/cleanup";

/// On a Broker: the installation of the operator that looks after it, as namespace and name of its Lease.
pub(crate) const OPERATOR: &str = "cmq.dev/operator";

/// On a pod: teams may hold port forwards to it. Only the end of the pod ends these.
pub(crate) const SELF_SERVICE: &str = "cmq.dev/self-service";

/// On a disruption budget: it is closed until a pod says that a new volume has its votes.
pub(crate) const LACKS_COPIES: &str = "cmq.dev/lacks-copies";

/// On a claim: the bytes that the operator asked for last. Others may have changed the claim since.
pub(crate) const ASKED_BYTES: &str = "cmq.dev/asked-bytes";
/// On a claim: the storage class that the operator asked for, if it named one.
pub(crate) const ASKED_CLASS: &str = "cmq.dev/asked-class";

/// Field manager of what the operator applies.
pub(crate) const FIELD_MANAGER: &str = "cmq-operator";
/// Field manager of status.
pub(crate) const STATUS_MANAGER: &str = "cmq-operator-status";
/// Field manager of [`PAUSED`] on the Broker of a Queue that is paused.
pub(crate) const PAUSE_MANAGER: &str = "cmq-operator-pause";

/// The value of [`OPERATOR`] for an installation.
pub(crate) fn operator(namespace: &str, lease: &str) -> String {
    format!("{namespace}/{lease}")
}

/// Whether the operator is asked to change nothing of an object.
pub(crate) fn is_paused(object: &impl ResourceExt) -> bool {
    is_on(object, PAUSED)
}

/// Whether an annotation of an object is "true".
pub(crate) fn is_on(object: &impl ResourceExt, annotation: &str) -> bool {
    object.annotations().get(annotation).is_some_and(|value| value == "true")
}

/// What selects the pods of a Broker. Selectors cannot be changed: nothing may be added here.
pub(crate) fn selector(broker: &str) -> BTreeMap<String, String> {
    [(NAME, NAME_VALUE), (INSTANCE, broker), (COMPONENT, COMPONENT_VALUE)]
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into()
}

/// [`selector`] as a Kubernetes type.
pub(crate) fn label_selector(broker: &str) -> LabelSelector {
    LabelSelector { match_labels: Some(selector(broker)), match_expressions: None }
}

/// [`selector`] as text, as list calls and the scale subresource take it.
pub(crate) fn selector_text(broker: &str) -> String {
    text(&selector(broker))
}

/// Selects what has all these labels.
pub(crate) fn text(labels: &BTreeMap<String, String>) -> String {
    labels.iter().map(|(key, value)| format!("{key}={value}")).collect::<Vec<_>>().join(",")
}

/// Labels of all that the operator makes: as constant as the selector, for a change restarts pods.
pub(crate) fn of_children(broker: &str) -> BTreeMap<String, String> {
    let mut labels = selector(broker);
    labels.insert(PART_OF.into(), PART_OF_VALUE.into());
    labels.insert(MANAGED_BY.into(), MANAGED_BY_VALUE.into());
    labels
}

/// Labels of what makes the backups of a Broker. [`selector`] does not select it.
pub(crate) fn of_backups(broker: &str) -> BTreeMap<String, String> {
    let mut labels = of_children(broker);
    labels.extend([(NAME.into(), "cmq-backup".into()), (COMPONENT.into(), "backup".into())]);
    labels
}

/// Selects what the operator made, of whatever Broker.
pub(crate) fn managed_text() -> String {
    format!("{MANAGED_BY}={MANAGED_BY_VALUE}")
}
