//! `spec.region` as a flag of the broker. An older image exits on it, and so never sends other ARNs than the spec asks for.

use cmq_crds::broker::Broker;
use k8s_openapi::api::core::v1::PodTemplateSpec;

use super::pod::broker_of;
use crate::{names, sharing};

const FLAG: &str = "--region=";

pub(crate) fn add(broker: &Broker, template: &mut PodTemplateSpec) {
    let mut containers = template.spec.iter_mut().flat_map(|pod| &mut pod.containers);
    if let Some(region) = sharing::of(broker).region
        && let Some(container) = containers.find(|container| container.name == names::CONTAINER)
    {
        container.args.get_or_insert_default().push(format!("{FLAG}{region}"));
    }
}

/// The region that the pods of a template are given.
pub(crate) fn of(template: &PodTemplateSpec) -> Option<&str> {
    broker_of(template.spec.as_ref()?)?.args.iter().flatten().find_map(|flag| flag.strip_prefix(FLAG))
}
