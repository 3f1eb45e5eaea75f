//! `spec.commonMetadata`: the user's labels and annotations on all that the operator creates for a Broker. Pure.

use std::collections::BTreeMap;

use cmq_crds::broker::{BrokerSpec, CommonMetadata};
use kube::core::ObjectMeta;

use crate::labels;

type Entries = BTreeMap<String, String>;

/// Begins the keys by which the operator gives and takes orders.
const OWN_PREFIX: &str = "cmq.dev/";
/// The domains of the labels by which deployment tools track objects.
const TOOL_DOMAINS: [&str; 6] =
    ["argoproj.io", "fluxcd.io", "helm.sh", "applyset.kubernetes.io", "k14s.io", "cattle.io"];
/// Kubernetes' limit for the prefix of a key.
const PREFIX_BYTES_MAX: usize = 253;
/// Kubernetes' limit for the rest of a key, and for the value of a label.
const NAME_BYTES_MAX: usize = 63;

/// Fails for an entry that is the operator's, or that the API server would refuse.
pub(crate) fn check(spec: &BrokerSpec) -> Result<(), String> {
    let Some(common) = &spec.common_metadata else { return Ok(()) };
    let labels = common.labels.iter().map(|(key, value)| ("labels", key, label_fault(key, value)));
    let annotations = common.annotations.keys().map(|key| ("annotations", key, key_fault(key)));
    for (field, key, fault) in labels.chain(annotations) {
        if let Some(fault) = fault {
            return Err(format!("spec.commonMetadata.{field}[{}] {fault}", key.escape_debug()));
        }
    }
    Ok(())
}

/// The valid entries of a spec. Certificates and keys are kept up under a spec that [`check`] refuses, and one bad label must not stop that.
pub(crate) fn of(spec: &BrokerSpec) -> CommonMetadata {
    let mut common = spec.common_metadata.clone().unwrap_or_default();
    common.labels.retain(|key, value| label_fault(key, value).is_none());
    common.annotations.retain(|key, _| key_fault(key).is_none());
    common
}

/// Adds the entries whose keys an object does not have yet. It adds no empty map, which server-side apply would claim.
pub(crate) fn add(spec: &BrokerSpec, metadata: &mut ObjectMeta) {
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

/// The labels of an object that its Secret gets too. Deployment tools would take a Secret with theirs for their own, and prune it.
pub(crate) fn inheritable(metadata: &ObjectMeta) -> Entries {
    let is_of_tool = |key: &str| {
        let domain = key.split_once('/').map_or("", |(domain, _)| domain);
        TOOL_DOMAINS.iter().any(|tool| domain.ends_with(tool))
    };
    let mut labels = metadata.labels.clone().unwrap_or_default();
    labels.retain(|key, _| !is_own(key) && !is_of_tool(key));
    labels
}

fn is_own(key: &str) -> bool {
    key.starts_with(OWN_PREFIX)
        || [labels::NAME, labels::INSTANCE, labels::COMPONENT, labels::PART_OF, labels::MANAGED_BY]
            .contains(&key)
}

fn key_fault(key: &str) -> Option<&'static str> {
    let is_domain = |prefix: &str| {
        let is_lower = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        prefix.len() <= PREFIX_BYTES_MAX
            && prefix.split('.').all(|part| is_name(part) && part.chars().all(is_lower))
    };
    let is_valid =
        key.split_once('/').map_or(is_name(key), |(prefix, name)| is_domain(prefix) && is_name(name));
    if is_own(key) {
        return Some("is the operator's; allowed are other keys");
    }
    (!is_valid).then_some("is no valid key; allowed are such as team or example.com/team")
}

fn label_fault(key: &str, value: &str) -> Option<&'static str> {
    let rule = "has an invalid value; allowed are up to 63 letters and digits, with . _ and - between them";
    key_fault(key).or((!value.is_empty() && !is_name(value)).then_some(rule))
}

/// Whether Kubernetes takes a text as a label's value, or as a key without its prefix.
fn is_name(text: &str) -> bool {
    let is_alphanumeric = |c: char| c.is_ascii_alphanumeric();
    text.len() <= NAME_BYTES_MAX
        && text.starts_with(is_alphanumeric)
        && text.ends_with(is_alphanumeric)
        && text.chars().all(|c| is_alphanumeric(c) || matches!(c, '-' | '_' | '.'))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_invalid_entry_is_reported_and_reaches_no_object() {
        let spec = |field: &str, key: &str, value: &str| -> BrokerSpec {
            serde_json::from_value(json!({ "commonMetadata": { field: { key: value } } })).unwrap()
        };
        for valid in [spec("labels", "example.com/Team_1", ""), spec("annotations", "owner", "a@example.com")]
        {
            assert_eq!((check(&valid), Some(of(&valid))), (Ok(()), valid.common_metadata.clone()));
        }
        for invalid in [
            spec("labels", "owner", "a@example.com"),
            spec("labels", "owner", &"a".repeat(64)),
            spec("labels", "Example.com/team", "a"),
            spec("annotations", "a/b/c", ""),
            spec("annotations", "cmq.dev/paused", "true"),
        ] {
            assert!(check(&invalid).is_err(), "{:?}", invalid.common_metadata);
            assert_eq!(of(&invalid), CommonMetadata::default());
        }
    }
}
