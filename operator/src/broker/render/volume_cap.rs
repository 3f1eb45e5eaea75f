//! The size of the claims as the broker's `--volume-cap`. It is passed as a variable, so that older images still start.

use k8s_openapi::api::core::v1::{Container, EnvVar};

use super::Model;

const VARIABLE: &str = "CMQ_VOLUME_CAP";

/// Adds the cap, unless `spec.podTemplate` sets one.
pub(super) fn add(model: &Model<'_>, broker: &mut Container) {
    if let Some(bytes) = model.volume_cap
        && broker.env.iter().flatten().all(|variable| variable.name != VARIABLE)
    {
        let cap = EnvVar { name: VARIABLE.into(), value: Some(bytes.to_string()), ..EnvVar::default() };
        broker.env.get_or_insert_default().push(cap);
    }
}
