//! What the spec and the status of a Broker say, for all controllers. Pure.

use cmq_crds::broker::Broker;
use cmq_crds::broker::sharing::Naming;

use crate::condition::{self, ConditionType};
use crate::reason::Reason;
use crate::wakes::Key;

/// The first engine version that only brokers with qualified names can run.
const ENGINE_VERSION: i64 = 3;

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

/// Whether the pods of a Broker can hand over. Otherwise a renamed Subscription is declared beside its predecessor, which drains.
pub(crate) fn supports_handover(broker: &Broker) -> bool {
    let version = broker.status.as_ref().and_then(|status| status.version.as_deref());
    !version.is_some_and(|version| ["0.1.", "0.2."].iter().any(|old| version.starts_with(old)))
}

/// Whether the pods of a Broker remember which object has left a queue.
pub(crate) fn supports_take_back(broker: &Broker) -> bool {
    let version = broker.status.as_ref().and_then(|status| status.engine_version);
    version >= Some(cmq_admin::NAMESPACE_UIDS_SINCE.into())
}

/// Whether the spec of a Broker gives each namespace its own names.
pub(crate) fn is_per_namespace(broker: &Broker) -> bool {
    broker.spec.sharing.naming == Some(Naming::PerNamespace)
}

/// Why `spec.naming` is not in force under this engine version. A broker of 0.2.0 knows no qualified names: after a rollback, a short
/// name would lead to the queue of another team.
pub(crate) fn unfinished_upgrade(broker: &Broker, engine_version: Option<i64>) -> Option<String> {
    (is_per_namespace(broker) && engine_version < Some(ENGINE_VERSION)).then(|| {
        let key = Key::of(broker);
        format!("spec.naming needs engine version {ENGINE_VERSION}, so new Queues and Topics wait until the upgrade of Broker {key} is finished")
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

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
