//! What the spec and the status of a Broker say, for all controllers. Pure.

use cmq_crds::broker::Broker;
use cmq_crds::broker::sharing::Naming;

use crate::condition::{self, ConditionType};
use crate::reason::Reason;
use crate::verdict::Verdict;
use crate::wakes::Key;

/// The lowest engine version under which the operator declares and withdraws.
const ENGINE_VERSION_MIN: i64 = 5;

/// Whether a pod of a Broker serves, of whatever revision.
pub(crate) fn serves(broker: &Broker) -> bool {
    broker.status.as_ref().and_then(|status| status.ready_replicas).unwrap_or_default() > 0
}

/// Whether the pods of a Broker are gone on order, or go. A stop waits while messages would go with them, and while no change
/// is carried out.
pub(crate) fn is_stopped(broker: &Broker) -> bool {
    let mut conditions = broker.status.iter().flat_map(|status| &status.conditions);
    let waits = |reason| matches!(reason, Some(Reason::VolumeDeleted | Reason::Paused | Reason::Invalid));
    let stop_waits = serves(broker) && conditions.any(|it| waits(Reason::named(&it.reason)));
    broker.spec.stopped && !stop_waits
}

/// Whether the pods of a Broker have fewer shards than its spec asks for.
pub(crate) fn lacks_shards(broker: &Broker) -> bool {
    broker.status.as_ref().and_then(|status| status.shards).is_some_and(|shards| shards < broker.spec.shards)
}

/// Whether pods may serve with other Secrets or flags than the spec names.
pub(crate) fn lags_behind_spec(broker: &Broker) -> bool {
    let Some(status) = &broker.status else { return false };
    // While a pod is away, the status does not tell whether the others are as the spec says.
    let is_as_spec = condition::is_true(&status.conditions, ConditionType::AllReplicasReady)
        && status.rollout.is_none()
        && status.observed_generation == broker.metadata.generation
        && !condition::is_true(&status.conditions, ConditionType::Paused);
    let is_stopped = broker.spec.stopped && status.replicas == Some(0);
    !is_as_spec && !is_stopped
}

/// Whether a Broker takes any call: on order, until its spec says what is wanted, or until a rollout has closed it.
pub(crate) fn is_open(broker: &Broker) -> bool {
    broker.spec.is_anonymous() || stays_open(broker) || is_closing(broker)
}

/// Whether grants restrict anybody. Generated keys have no identity, and reach all queues of their namespace.
pub(crate) fn enforces_grants(broker: &Broker) -> bool {
    broker.spec.names_credentials() && !is_open(broker)
}

/// Whether the pods stay open until the spec has `access`.
pub(crate) fn stays_open(broker: &Broker) -> bool {
    broker.status.as_ref().is_some_and(|status| status.stays_open)
}

/// Whether pods take any call, though they are to check keys or tokens.
pub(crate) fn is_closing(broker: &Broker) -> bool {
    ready_reason(broker) == Some(Reason::CallsNotChecked)
}

pub(crate) fn ready_reason(broker: &Broker) -> Option<Reason> {
    Reason::named(&condition::find(&broker.status.as_ref()?.conditions, ConditionType::Ready)?.reason)
}

/// What is wrong with the volumes of a Broker that serves, if it concerns every queue on it.
pub(crate) fn volume_trouble(broker: &Broker) -> Option<(Reason, &str)> {
    let said = condition::find(&broker.status.as_ref()?.conditions, ConditionType::StorageReady)?;
    let reason = Reason::named(&said.reason)?;
    matches!(reason, Reason::DiskFull | Reason::DataDamaged | Reason::VolumeDeleted)
        .then_some((reason, &said.message))
}

/// What the status of a Broker says to be wrong with its backups.
pub(crate) fn backup_trouble(broker: &Broker) -> Option<(Reason, &str)> {
    let said = condition::find(&broker.status.as_ref()?.conditions, ConditionType::BackupReady)?;
    Some((Reason::named(&said.reason).filter(|reason| reason.needs_a_person())?, &said.message))
}

/// Whether the spec of a Broker gives each namespace its own names.
pub(crate) fn is_per_namespace(broker: &Broker) -> bool {
    broker.spec.sharing.naming == Some(Naming::PerNamespace)
}

/// Why the operator only enforces grants on a Broker, as far as its status tells.
pub(crate) fn engine_waits(broker: &Broker) -> Option<Verdict> {
    let status = broker.status.as_ref()?;
    // The first release names no engine version.
    let of_release = || status.version.as_deref().and_then(newest_engine_version);
    engine_waits_under(broker, status.engine_version.or_else(of_release)?)
}

/// The same under this engine version.
pub(crate) fn engine_waits_under(broker: &Broker, version: i64) -> Option<Verdict> {
    (version < ENGINE_VERSION_MIN).then(|| {
        let detail = format!(
            "Broker {} has engine version {version}; before version {ENGINE_VERSION_MIN}, only changes of grants reach its queues and topics",
            Key::of(broker)
        );
        Verdict::waiting(Reason::EngineWaits, detail)
    })
}

/// Whether a Broker would refuse `receivesPerSecond`, `source`, `drainTo`, `archive` and `replay`. Pods of an older release would call
/// them invalid, which no retry follows.
pub(crate) fn lacks_version_6(broker: &Broker) -> bool {
    broker.status.as_ref().and_then(|status| status.engine_version).is_some_and(|version| version < 6)
}

/// Has an object with this field of the spec wait until its Broker takes it.
pub(crate) fn require_version_6(field: &str, broker: &Broker) -> Result<(), Verdict> {
    if !lacks_version_6(broker) {
        return Ok(());
    }
    let key = Key::of(broker);
    let detail =
        format!("spec.{field} needs engine version 6; leave it out, or finish the upgrade of Broker {key}");
    Err(Verdict::waiting(Reason::EngineWaits, detail))
}

/// Whether a pod of this release cannot be in one cluster with a pod of the operator's.
pub(crate) fn is_too_old(release: &str) -> bool {
    newest_engine_version(release).is_some_and(|version| version < ENGINE_VERSION_MIN)
}

/// Release 0.N brings engine version N.
fn newest_engine_version(release: &str) -> Option<i64> {
    release.strip_prefix("0.")?.split('.').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn an_outdated_broker_is_known_by_its_versions_alone() {
        for (status, waits, too_old) in [
            (json!({ "version": "0.1.0" }), true, true),
            (json!({ "version": "0.4.2", "engineVersion": 4 }), true, true),
            (json!({ "version": "0.5.0", "engineVersion": 4 }), true, false),
            (json!({ "version": "0.5.0", "engineVersion": 5 }), false, false),
            (json!({ "version": "0.10.0" }), false, false),
            (json!({ "version": "1.0.0" }), false, false),
            (json!({}), false, false),
        ] {
            let mut broker = Broker::new("bus", from_value(json!({})).unwrap());
            broker.status = from_value(status.clone()).unwrap();
            assert_eq!(engine_waits(&broker).is_some(), waits, "{status}");
            assert_eq!(status["version"].as_str().is_some_and(is_too_old), too_old, "{status}");
        }
    }

    #[test]
    fn only_pods_that_all_serve_as_the_spec_says_do_not_lag() {
        let condition = |kind: &str, status: &str| {
            let since = "2026-01-01T00:00:00Z";
            json!({ "type": kind, "status": status, "reason": "", "message": "", "lastTransitionTime": since })
        };
        let (all, not_all) = (condition("AllReplicasReady", "True"), condition("AllReplicasReady", "False"));
        for (stopped, status, lags) in [
            (false, json!({ "observedGeneration": 2, "conditions": [all] }), false),
            (false, json!({ "observedGeneration": 1, "conditions": [all] }), true),
            (false, json!({ "observedGeneration": 2, "conditions": [not_all] }), true),
            (false, json!({ "observedGeneration": 2, "conditions": [all], "rollout": {} }), true),
            (
                false,
                json!({ "observedGeneration": 2, "conditions": [all, condition("Paused", "True")] }),
                true,
            ),
            (true, json!({ "observedGeneration": 2, "conditions": [not_all], "replicas": 1 }), true),
            (true, json!({ "observedGeneration": 2, "conditions": [not_all], "replicas": 0 }), false),
        ] {
            let broker = json!({
                "apiVersion": "cmq.dev/v1alpha1", "kind": "Broker", "metadata": { "generation": 2 },
                "spec": { "stopped": stopped }, "status": status,
            });
            assert_eq!(lags_behind_spec(&from_value(broker).unwrap()), lags, "{status}");
        }
    }
}
