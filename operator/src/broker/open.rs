//! Pods that take any call, under a spec without `access`. Pure.
//!
//! An earlier release started them, or the spec has lost `anonymous: true`. Closing them would lock out every program, so they are
//! kept like those of an anonymous Broker until the spec says what is wanted. `cmq.dev/allow-removal` does not count, because it
//! may remain from the day on which somebody opened the Broker.

use cmq_crds::broker::security::Access;
use cmq_crds::broker::{Broker, BrokerSpec};
use k8s_openapi::api::core::v1::PodSpec;

use super::former::owning_queue;
use super::observe::Observed;
use super::render::pod::broker_of;
use super::render::policy;
use crate::condition::{ConditionType, Finding};
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::{apply, broker_state};

/// Whether a pod takes any call.
pub(super) fn is_open(pod: &PodSpec) -> bool {
    let mut variables = broker_of(pod).into_iter().flat_map(|broker| broker.env.iter().flatten());
    !variables.any(|variable| variable.name == "CMQ_ACCESS_KEYS") && !policy::checks_tokens(pod)
}

/// Whether the pods stay open although the spec does not ask for that. The last revision that `served` decides, so a change that
/// is taken back half way leads to where it began. What a former Broker has left does not count. Without a StatefulSet, only the
/// status knows.
pub(super) fn stays_open(broker: &Broker, observed: &Observed, served: Option<&PodSpec>) -> bool {
    let owner = apply::owner_reference(broker);
    let own_set = observed.set.as_ref().filter(|set| apply::owned(&set.metadata, "", &owner).is_ok());
    let pod = own_set.and_then(|set| served.or(set.spec.as_ref()?.template.spec.as_ref()));
    broker.spec.access.is_none() && pod.map_or_else(|| broker_state::stays_open(broker), is_open)
}

/// The spec that the pods of such a Broker follow.
pub(super) fn anonymous(mut spec: BrokerSpec) -> BrokerSpec {
    spec.access = Some(Access { anonymous: Some(true), ..Access::default() });
    spec
}

/// What the status says of them. It takes the place of the `findings` about progress, so it repeats those. While something else needs a
/// person, it gives no advice: an order to close would stop pods that can get no keys.
pub(super) fn question(broker: &Broker, findings: &[Finding]) -> Verdict {
    let fact = "the pods stay open to everybody";
    let block =
        owning_queue(broker).map_or_else(|| "spec".into(), |queue| format!("spec.broker of Queue {queue}"));
    let is_progress =
        |found: &&Finding| matches!(found.condition, ConditionType::Stalled | ConditionType::Reconciling);
    let other = findings.iter().find(is_progress);
    if let Some(other) =
        other.filter(|other| other.condition == ConditionType::Stalled || other.reason.needs_a_person())
    {
        let problem = other.message.trim_end_matches(other.reason.advice()).trim_end();
        return Verdict::user_error(other.reason, format!("{fact}, and {problem}"));
    }
    let meanwhile =
        other.map(|other| format!(". Meanwhile, {}: {}", other.reason, other.message)).unwrap_or_default();
    let detail = format!(
        "{fact} until {block} has access. To keep them open, add `access: {{anonymous: true}}`. To close them, restart all \
         programs with their binding Secrets, and then add `access: {{anonymous: false}}`{meanwhile}"
    );
    Verdict::user_error(Reason::ConsentRequired, detail)
}
