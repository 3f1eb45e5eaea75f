//! The StatefulSet around the pod template.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::{
    RollingUpdateStatefulSetStrategy, StatefulSet, StatefulSetPersistentVolumeClaimRetentionPolicy,
    StatefulSetSpec, StatefulSetUpdateStrategy,
};
use k8s_openapi::api::core::v1::{
    PersistentVolumeClaim, PersistentVolumeClaimSpec, PodTemplateSpec, VolumeResourceRequirements,
};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt;
use serde_json::json;

use super::Model;
use super::common_meta;
use crate::pki::certificate::sha256;
use crate::{common_metadata, labels, names};

/// Seconds that a pod must be ready before it counts.
const READY_SECONDS: i32 = 5;
/// Revisions that are kept, so that there is one to go back to.
const REVISIONS: i32 = 5;
/// On the claim template: hash of the `spec.commonMetadata` that it was built from.
const ASKED_METADATA: &str = "cmq.dev/asked-metadata";
/// The update strategy of a StatefulSet that is [open](Form::open).
pub(crate) const ON_DELETE: &str = "OnDelete";

/// What the members, a rolling change and a growth of volumes decide about the StatefulSet.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Form {
    /// Number of pods.
    pub pods: i32,
    /// The pod template.
    pub template: PodTemplateSpec,
    /// Whether pods are created from this template, and not from the last one that all pods served with.
    pub open: bool,
    /// The claim template, which cannot be changed.
    pub claim: PersistentVolumeClaim,
    /// What is remembered of the change.
    pub annotations: BTreeMap<String, String>,
}

/// The StatefulSet.
pub(crate) fn stateful_set(model: &Model<'_>, form: Form) -> StatefulSet {
    let strategy = strategy(&form);
    let mut metadata = common_meta(model);
    metadata.annotations.get_or_insert_default().extend(form.annotations);
    StatefulSet {
        metadata,
        spec: Some(StatefulSetSpec {
            min_ready_seconds: Some(READY_SECONDS),
            // Claims are deleted by the operator alone: a StatefulSet that is made anew must not take them along.
            persistent_volume_claim_retention_policy: Some(StatefulSetPersistentVolumeClaimRetentionPolicy {
                when_deleted: Some("Retain".into()),
                when_scaled: Some("Retain".into()),
            }),
            // After a full outage members must start together to form a quorum.
            pod_management_policy: Some("Parallel".into()),
            replicas: Some(form.pods),
            revision_history_limit: Some(REVISIONS),
            selector: labels::label_selector(model.name),
            service_name: Some(names::pods_service(model.name)),
            template: form.template,
            update_strategy: Some(strategy),
            volume_claim_templates: Some(vec![form.claim]),
            ..StatefulSetSpec::default()
        }),
        status: None,
    }
}

/// With neither of the two does the StatefulSet end a pod.
fn strategy(form: &Form) -> StatefulSetUpdateStrategy {
    if form.open {
        return StatefulSetUpdateStrategy { type_: Some(ON_DELETE.into()), rolling_update: None };
    }
    let none = RollingUpdateStatefulSetStrategy { partition: Some(form.pods), max_unavailable: None };
    StatefulSetUpdateStrategy { type_: Some("RollingUpdate".into()), rolling_update: Some(none) }
}

/// A size without decimals, because Kubernetes would keep the fraction of a byte in `1.1Gi`.
pub(crate) fn whole_size(size: &str) -> String {
    cmq_admin::byte_size(size)
        .filter(|_| size.contains('.'))
        .map_or_else(|| size.into(), |bytes| bytes.to_string())
}

/// The claim template of a new StatefulSet.
pub(crate) fn claim(model: &Model<'_>) -> PersistentVolumeClaim {
    let storage = &model.spec.storage;
    let (size, class) = (whole_size(&storage.size), storage.storage_class_name.clone());
    let mut labels = labels::of_children(model.name);
    labels.insert(labels::BROKER_UID.into(), model.uid.into());
    let bytes = cmq_admin::byte_size(&size).unwrap_or_default();
    let mut asked = BTreeMap::from([(labels::ASKED_BYTES.to_owned(), bytes.to_string())]);
    asked.extend(class.clone().map(|class| (labels::ASKED_CLASS.to_owned(), class)));
    asked.extend(asked_metadata(model).map(|hash| (ASKED_METADATA.to_owned(), hash)));
    let mut metadata = ObjectMeta {
        name: Some(names::DATA_VOLUME.into()),
        labels: Some(labels),
        annotations: Some(asked),
        ..ObjectMeta::default()
    };
    common_metadata::add(model.spec, &mut metadata);
    PersistentVolumeClaim {
        metadata,
        spec: Some(PersistentVolumeClaimSpec {
            access_modes: Some(vec!["ReadWriteOnce".into()]),
            resources: Some(VolumeResourceRequirements {
                requests: Some([("storage".to_owned(), Quantity(size))].into()),
                limits: None,
            }),
            storage_class_name: class,
            ..PersistentVolumeClaimSpec::default()
        }),
        status: None,
    }
}

/// Whether a claim template was built from the `spec.commonMetadata` of today. A policy may have changed the entries themselves.
pub(crate) fn has_common_metadata(model: &Model<'_>, template: &PersistentVolumeClaim) -> bool {
    template.annotations().get(ASKED_METADATA) == asked_metadata(model).as_ref()
}

fn asked_metadata(model: &Model<'_>) -> Option<String> {
    let common = model.spec.common_metadata.as_ref()?;
    Some(sha256(json!(common).to_string().as_bytes())[..16].to_owned())
}
