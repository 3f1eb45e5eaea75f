//! Servers that lack `trafficDistribution` of a Service, or its newer values.

use serde_json::Value;

use super::admission::KUBERNETES_1_31;
use super::kinds::{Kind, named};
use super::refusal::Refusal;
use super::store::{Store, place};

/// A ConfigMap of this name stands for a server whose Services have no such field.
pub(crate) const NO_FIELD: &str = "no-traffic-distribution";
/// One of this name stands for a server whose feature gate for the field is off.
pub(crate) const GATE_OFF: &str = "traffic-distribution-off";

/// Drops or refuses what the server of the object's namespace lacks.
pub(super) fn restrict(store: &Store, kind: &Kind, new: &mut Value) -> Result<(), Refusal> {
    if kind.name != "Service" || new["spec"]["trafficDistribution"].is_null() {
        return Ok(());
    }
    let ((namespace, name), value) = (place(new), new["spec"]["trafficDistribution"].clone());
    let has = |sign| store.get(named("ConfigMap"), &namespace, sign).is_some();
    if has(NO_FIELD) {
        let message =
            "failed to create typed patch object: .spec.trafficDistribution: field not declared in schema";
        return Err(Refusal { message: message.into(), ..Refusal::internal() });
    }
    if has(GATE_OFF) {
        new["spec"].as_object_mut().expect("it has the field").remove("trafficDistribution");
    } else if has(KUBERNETES_1_31) && value != "PreferClose" {
        return Err(Refusal::invalid(
            kind,
            &name,
            format!("spec.trafficDistribution: Unsupported value: {value}"),
        ));
    }
    Ok(())
}
