//! The settings of the broker process, as environment variables.

use std::collections::BTreeMap;

use cmq_admin::byte_size;
use cmq_crds::broker::ApiQueues;
use k8s_openapi::api::core::v1::ConfigMap;

use super::Model;
use super::{annotated_meta, console, push};
use crate::labels::REPLACE_VOLUME;

/// The setting that says which cluster a volume must be of. It is in a ConfigMap, so that learning it restarts nothing.
pub(crate) const CLUSTER_ID: &str = "CMQ_CLUSTER_ID";
/// The setting that makes the pod with a certain volume found a new cluster when it starts.
pub(crate) const FORCED_VOLUME: &str = "CMQ_FORCE_NEW_CLUSTER";
/// The setting without which a pod that has no keys does not start. One that has keys checks them all the same. It is in a ConfigMap,
/// so that open pods have the template and the hashes that 0.5.0 gave them.
const ALLOW_ANONYMOUS: &str = "CMQ_ALLOW_ANONYMOUS";

/// The ConfigMap with what volumes keep: pods that go back to an older revision must not ask for less.
pub(crate) fn config_map(model: &Model<'_>) -> ConfigMap {
    let followed = model.replaced_volume.clone();
    let metadata = annotated_meta(model, followed.map(|order| (REPLACE_VOLUME.to_owned(), order)));
    let mut data = BTreeMap::from([("CMQ_SHARDS".to_owned(), model.spec.shards.to_string())]);
    data.insert(push::NAMESPACES.to_owned(), model.namespace.to_owned());
    data.extend(model.cluster_domain.map(|domain| (push::CLUSTER_DOMAIN.to_owned(), domain.to_owned())));
    data.extend(console::defaults(model));
    if model.spec.is_anonymous() || model.has_open_revision {
        data.insert(ALLOW_ANONYMOUS.to_owned(), "client".to_owned());
    }
    data.extend(model.cluster_id.clone().map(|id| (CLUSTER_ID.to_owned(), id)));
    data.extend(model.force_new_cluster.map(|request| (FORCED_VOLUME.to_owned(), request.to_owned())));
    ConfigMap { metadata, data: Some(data), ..ConfigMap::default() }
}

/// Everything else that the spec sets: a part of the pod template, so that pods that go back to a revision have its settings.
pub(crate) fn settings(model: &Model<'_>) -> [(&'static str, Option<String>); 2] {
    let spec = model.spec;
    let api_queues = match spec.api_queues {
        ApiQueues::Allow => "allow",
        ApiQueues::Deny => "deny",
    };
    let memory = spec.memory.as_deref().and_then(byte_size);
    [("CMQ_API_QUEUES", Some(api_queues.to_owned())), ("CMQ_MEMORY", memory.map(|bytes| bytes.to_string()))]
}

/// Variables that exist only if the spec sets them. The others must not change the hash of the pod inputs, or an upgrade of the
/// operator would count as a change by the user, and restart all Brokers at once.
pub(crate) fn optional_settings(
    model: &Model<'_>,
) -> impl Iterator<Item = (&'static str, Option<String>)> + use<> {
    let spec = model.spec;
    let wait =
        |seconds: Option<i32>| seconds.filter(|seconds| *seconds > 0).map(|seconds| seconds.to_string());
    [
        ("CMQ_ACCOUNT_ID", spec.account_id.clone()),
        ("CMQ_PURGE_WAIT", wait(spec.purge_wait_seconds)),
        ("CMQ_RECREATE_WAIT", wait(spec.recreate_wait_seconds)),
        ("CMQ_UNDO_SECONDS", spec.undo_seconds.map(|seconds| seconds.to_string())),
        ("CMQ_DISK_IOPS", spec.storage.iops.map(|iops| iops.to_string())),
        ("CMQ_VOLUMES_ENCRYPTED", spec.storage.encrypted.then(|| "true".to_owned())),
    ]
    .into_iter()
    .filter(|(_, value)| value.is_some())
}
