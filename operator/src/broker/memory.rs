//! Holds back the shards and the memory limit with which the queues of a Broker would not fit into its pods. Pure.

use cmq_admin::byte_size;
use cmq_crds::broker::{Broker, BrokerSpec};
use cmq_model::memory::{MEMORY_LIMIT_PARTS, QueueMemory, Shortfall, limit_bytes};
use k8s_openapi::api::core::v1::PodSpec;

use super::observe::Observed;
use super::refusal::Refusal;
use super::render::{model, overrides};
use crate::condition::{ConditionType, find};
use crate::names;
use crate::reason::Reason;

/// The shards that the pods are told to have: those of the spec, unless they do not fit. Other changes go on meanwhile, above all the
/// one that raises the memory.
pub(super) fn shards_to_order(spec: &BrokerSpec, observed: &Observed) -> u16 {
    if shortfall_of_shards(spec, observed).is_some() { 1 } else { wanted_shards(spec) }
}

/// Why the shards of the spec are not added. None: they fit, or will once the pods have the memory of the spec.
pub(super) fn refusal_of_shards(
    spec: &BrokerSpec,
    observed: &Observed,
    served: Option<&PodSpec>,
) -> Option<Refusal> {
    let Shortfall(memory) = shortfall_of_shards(spec, observed)?;
    let (wanted, present) = (memory_limit(spec), served.and_then(limit_of));
    if wanted > present && wanted.is_some_and(|wanted| is_enough(wanted, memory)) {
        return None;
    }
    let shards = reported(observed)?.shards;
    let message = format!("spec.shards is not applied: {}. Or set it back to {shards}", need(memory));
    Some(Refusal::new(Reason::TooManyShards, message))
}

/// Why the pods keep the memory limit of `served`, which is the last revision that served, if the spec has a lower one.
pub(super) fn refusal_of_limit(
    broker: &Broker,
    observed: &Observed,
    served: Option<&PodSpec>,
) -> Option<Refusal> {
    let wanted = memory_limit(&broker.spec)?;
    if wanted >= limit_of(served?)? {
        return None;
    }
    let message = match reported(observed) {
        Some(memory) if is_enough(wanted, memory) => return None,
        Some(memory) => format!("spec.resources is not applied: {}", need(memory)),
        // Otherwise a moment in which no pod answers would begin the rollout.
        None => last_refusal_of_limit(broker)?,
    };
    Some(Refusal::new(Reason::MemoryTooLow, message))
}

fn last_refusal_of_limit(broker: &Broker) -> Option<String> {
    let stalled = find(&broker.status.as_ref()?.conditions, ConditionType::Stalled)?;
    let holds = stalled.observed_generation == broker.metadata.generation
        && stalled.reason == Reason::MemoryTooLow.as_str();
    holds.then(|| stalled.message.clone())
}

/// The shards must fit into the pods as they are, and as the spec makes them.
fn shortfall_of_shards(spec: &BrokerSpec, observed: &Observed) -> Option<Shortfall> {
    let memory = reported(observed)?;
    let of_spec = memory_limit(spec).map_or(u64::MAX, |bytes| limit_bytes(bytes / MEMORY_LIMIT_PARTS));
    QueueMemory { limit_bytes: memory.limit_bytes.min(of_spec), ..memory }
        .check_growth(wanted_shards(spec))
        .err()
}

fn wanted_shards(spec: &BrokerSpec) -> u16 {
    u16::try_from(spec.shards).unwrap_or(1)
}

/// None: no majority answers, or the pods are of a release that does not say.
fn reported(observed: &Observed) -> Option<QueueMemory> {
    observed.said.values().find_map(|said| said.queue_memory)
}

/// Bytes of the memory limit that the spec gives the pods.
fn memory_limit(spec: &BrokerSpec) -> Option<u64> {
    match overrides::memory_limit(spec) {
        Some(limit) => limit.as_u64().or_else(|| byte_size(limit.as_str()?)),
        None => model::memory_limit(spec),
    }
}

fn limit_of(pod: &PodSpec) -> Option<u64> {
    let broker = pod.containers.iter().find(|container| container.name == names::CONTAINER)?;
    byte_size(&broker.resources.as_ref()?.limits.as_ref()?.get("memory")?.0)
}

fn is_enough(limit_bytes: u64, memory: QueueMemory) -> bool {
    limit_bytes >> 20 >= memory.memory_limit_mib()
}

fn need(memory: QueueMemory) -> String {
    let (queues, shards, limit) = (memory.queues, memory.shards, memory.memory_limit_mib());
    let plural = if shards == 1 { "" } else { "s" };
    format!(
        "{queues} queues, topics and subscriptions on {shards} shard{plural} need a memory limit of {limit}Mi"
    )
}

#[cfg(test)]
mod tests {
    use cmq_admin::MembersAnswer;
    use serde_json::{Value, from_value, json};

    use super::*;

    fn broker(shards: u16, limit: &str, status: &Value) -> Broker {
        let spec = json!({ "shards": shards, "resources": { "limits": { "memory": limit } } });
        let metadata = json!({ "name": "bus", "generation": 2 });
        let (api, kind) = ("cmq.dev/v1alpha1", "Broker");
        from_value(
            json!({ "apiVersion": api, "kind": kind, "metadata": metadata, "spec": spec, "status": status }),
        )
        .unwrap()
    }

    /// Pods with 5,000 queues on 4 shards, which need a limit of 276Mi. On 64 shards they need 3796Mi.
    fn pods(limit: &str) -> (Observed, PodSpec) {
        let limit_bytes = limit_bytes(byte_size(limit).unwrap() / MEMORY_LIMIT_PARTS);
        let queue_memory = Some(QueueMemory { queues: 5_000, shards: 4, user_bytes: 0, limit_bytes });
        let said = [(0, MembersAnswer { queue_memory, ..MembersAnswer::default() })].into();
        let container = json!({ "name": names::CONTAINER, "resources": { "limits": { "memory": limit } } });
        (Observed { said, ..Observed::default() }, from_value(json!({ "containers": [container] })).unwrap())
    }

    #[test]
    fn shards_are_ordered_once_the_pods_have_the_memory() {
        for (shards, wanted, present, is_ordered, is_refused) in [
            (8, "1Gi", "1Gi", true, false),
            (64, "1Gi", "1Gi", false, true),
            (64, "2Gi", "1Gi", false, true),
            (64, "4Gi", "1Gi", false, false),
            (64, "4Gi", "4Gi", true, false),
            (64, "1Gi", "4Gi", false, true),
            (4, "128Mi", "128Mi", true, false),
        ] {
            let (spec, (observed, pod)) = (broker(shards, wanted, &json!({})).spec, pods(present));
            let found = (
                shards_to_order(&spec, &observed) == shards,
                refusal_of_shards(&spec, &observed, Some(&pod)),
            );
            assert_eq!((found.0, found.1.is_some()), (is_ordered, is_refused), "{shards} {wanted} {present}");
            assert!(found.1.is_none_or(|it| it.message.ends_with("3796Mi. Or set it back to 4")));
        }
    }

    #[test]
    fn only_a_lower_limit_that_is_too_small_is_refused() {
        for (wanted, present, is_refused) in [
            ("512Mi", "1Gi", false),
            ("256Mi", "1Gi", true),
            ("256Mi", "256Mi", false),
            ("256Mi", "128Mi", false),
        ] {
            let (observed, pod) = pods(present);
            let refusal = refusal_of_limit(&broker(4, wanted, &json!({})), &observed, Some(&pod));
            assert_eq!(refusal.is_some(), is_refused, "{wanted} {present}");
        }
    }

    #[test]
    fn a_limit_in_the_pod_template_counts() {
        let ((observed, pod), mut broker) = (pods("1Gi"), broker(4, "256Mi", &json!({})));
        broker.spec.pod_template = from_value(json!({ "spec": pod })).unwrap();
        assert_eq!(refusal_of_limit(&broker, &observed, Some(&pod)), None);
    }

    #[test]
    fn the_refusal_of_a_limit_lasts_while_no_pod_answers() {
        let (observed, pod) = pods("1Gi");
        let refusal = refusal_of_limit(&broker(4, "256Mi", &json!({})), &observed, Some(&pod)).unwrap();
        for (generation, lasts) in [(2, true), (1, false)] {
            let stalled = json!({
                "type": "Stalled", "status": "True", "reason": "MemoryTooLow", "message": refusal.message,
                "observedGeneration": generation, "lastTransitionTime": "2026-01-01T00:00:00Z",
            });
            let broker = broker(4, "256Mi", &json!({ "conditions": [stalled] }));
            let again = refusal_of_limit(&broker, &Observed::default(), Some(&pod));
            assert_eq!(again, lasts.then(|| refusal.clone()));
        }
    }
}
