//! `spec.commonMetadata`: the user's labels and annotations on all that the operator creates for a Broker. Pure.

use std::collections::BTreeMap;

use cmq_crds::current::{CommonMetadata, OwnBrokerSpec};
use kube::core::ObjectMeta;

use crate::labels;

type Entries = BTreeMap<String, String>;

/// Begins the keys by which the operator gives and takes orders.
const OWN_PREFIX: &str = "cmq.dev/";

/// Fails for a key that is the operator's.
pub(crate) fn check(spec: &OwnBrokerSpec) -> Result<(), String> {
    let Some(common) = &spec.common_metadata else { return Ok(()) };
    for (field, entries) in [("labels", &common.labels), ("annotations", &common.annotations)] {
        if let Some(key) = entries.keys().find(|key| is_own(key)) {
            return Err(format!(
                "spec.commonMetadata.{field}[{key}] is the operator's; allowed are other keys"
            ));
        }
    }
    Ok(())
}

/// The entries of a spec. Some children are kept up under a spec that [`check`] refuses, so the operator's keys are left out.
pub(crate) fn of(spec: &OwnBrokerSpec) -> CommonMetadata {
    let mut common = spec.common_metadata.clone().unwrap_or_default();
    common.labels.retain(|key, _| !is_own(key));
    common.annotations.retain(|key, _| !is_own(key));
    common
}

/// Adds the entries whose keys an object does not have yet. It adds no empty map, which server-side apply would claim.
pub(crate) fn add(spec: &OwnBrokerSpec, metadata: &mut ObjectMeta) {
    let common = of(spec);
    for (entries, map) in
        [(common.labels, &mut metadata.labels), (common.annotations, &mut metadata.annotations)]
    {
        for (key, value) in entries {
            map.get_or_insert_default().entry(key).or_insert(value);
        }
    }
}

/// Whether all entries are among the labels and annotations that are `present` on an object.
pub(crate) fn is_in(common: &CommonMetadata, present: &CommonMetadata) -> bool {
    let has = |all: &Entries, wanted: &Entries| wanted.iter().all(|(key, value)| all.get(key) == Some(value));
    has(&present.labels, &common.labels) && has(&present.annotations, &common.annotations)
}

fn is_own(key: &str) -> bool {
    key.starts_with(OWN_PREFIX)
        || [labels::NAME, labels::INSTANCE, labels::COMPONENT, labels::PART_OF, labels::MANAGED_BY]
            .contains(&key)
}
