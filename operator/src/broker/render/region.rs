//! `spec.region` as a flag of the broker. An older image exits on it, and so never sends other ARNs than the spec asks for.

use cmq_crds::broker::BrokerSpec;
use k8s_openapi::api::core::v1::PodTemplateSpec;

use super::pod::broker_of;

const FLAG: &str = "--region=";

pub(super) fn flag(spec: &BrokerSpec) -> Option<String> {
    spec.sharing.region.as_ref().map(|region| format!("{FLAG}{region}"))
}

/// The region that the pods of a template are given.
pub(crate) fn of(template: &PodTemplateSpec) -> Option<&str> {
    broker_of(template.spec.as_ref()?)?.args.iter().flatten().find_map(|flag| flag.strip_prefix(FLAG))
}
