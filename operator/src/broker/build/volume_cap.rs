//! The size of the claims as the broker's `--volume-cap`. It is passed as a variable, so that older images still start.

use cmq_admin::byte_size;
use k8s_openapi::api::core::v1::{EnvVar, PersistentVolumeClaim, PodTemplateSpec};

use crate::broker::model::Model;
use crate::broker::volumes::Template;
use crate::names;

const VARIABLE: &str = "CMQ_VOLUME_CAP";

/// Adds the cap, unless `spec.podTemplate` sets one. An existing claim template wins over the spec, whose size may have been refused.
pub(crate) fn add(model: &Model<'_>, claim: Option<&PersistentVolumeClaim>, template: &mut PodTemplateSpec) {
    let accepted = claim.map(|claim| Template::asked(claim).bytes).filter(|bytes| *bytes > 0);
    let mut containers = template.spec.iter_mut().flat_map(|pod| &mut pod.containers);
    if let Some(bytes) = accepted.or_else(|| byte_size(&model.spec.storage.size))
        && let Some(container) = containers.find(|container| container.name == names::CONTAINER)
        && container.env.iter().flatten().all(|variable| variable.name != VARIABLE)
    {
        let cap = EnvVar { name: VARIABLE.into(), value: Some(bytes.to_string()), ..EnvVar::default() };
        container.env.get_or_insert_default().push(cap);
    }
}
