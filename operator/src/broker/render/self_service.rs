//! The Role by which `kubectl cmq` reaches the console of a Broker for a team, its binding, and the mark on the pods.

use cmq_admin::access::CONSOLE_ACCOUNT;
use cmq_crds::bounds::REPLICAS;
use cmq_crds::broker::BrokerSpec;
use k8s_openapi::api::core::v1::{Container, EnvVar, Secret};
use k8s_openapi::api::rbac::v1::{PolicyRule, Role, RoleBinding, RoleRef, Subject};
use kube::core::ObjectMeta;

use super::Model;
use super::meta;
use crate::labels::SELF_SERVICE;
use crate::names;

/// The broker's `--guard-local-metrics`. It is part of the pod, so that it lasts as long as the port forwards to that pod do.
const GUARD_VARIABLE: &str = "CMQ_GUARD_LOCAL_METRICS";

/// Marks the pods of a spec with `selfService`, so that switching it off replaces them, and ends their port forwards.
pub(super) fn mark_pod(spec: &BrokerSpec, pod: &mut ObjectMeta) {
    if spec.sharing.self_service {
        pod.annotations.get_or_insert_default().insert(SELF_SERVICE.into(), "true".into());
    }
}

/// Has the broker of such a pod guard its metrics, whatever `spec.podTemplate` says.
pub(super) fn guard_metrics(spec: &BrokerSpec, broker: &mut Container) {
    if spec.sharing.self_service {
        let variables = broker.env.get_or_insert_default();
        variables.retain(|variable| variable.name != GUARD_VARIABLE);
        variables.push(EnvVar { name: GUARD_VARIABLE.into(), value: Some("true".into()), value_from: None });
    }
}

/// The name of all three objects.
pub(crate) fn name(model: &Model<'_>) -> String {
    format!("{}-self-service", names::child(model.name))
}

/// The empty owner of the Role and its binding. The operator may always delete a Secret, so it can have the garbage collector remove
/// them even after it has lost its rights on Roles. The Secret is deleted in the foreground, so its end shows theirs.
pub(crate) fn owner(model: &Model<'_>) -> Secret {
    Secret { metadata: meta(model, name(model)), ..Secret::default() }
}

/// Names every pod that the Broker can have, so that a missing one is not reported as forbidden.
pub(crate) fn role(model: &Model<'_>) -> Role {
    let pods = Vec::from_iter((0..REPLICAS.max).map(|ordinal| names::pod(model.name, ordinal)));
    let rule = |resource: &str, verbs: &[&str]| PolicyRule {
        api_groups: Some(vec![String::new()]),
        resources: Some(vec![resource.into()]),
        resource_names: Some(pods.clone()),
        verbs: verbs.iter().map(ToString::to_string).collect(),
        ..PolicyRule::default()
    };
    // A port forward over WebSocket needs both verbs.
    let rules = vec![rule("pods", &["get"]), rule("pods/portforward", &["get", "create"])];
    Role { metadata: meta(model, name(model)), rules: Some(rules) }
}

pub(crate) fn binding(model: &Model<'_>, namespaces: Vec<String>) -> RoleBinding {
    let account = |namespace| Subject {
        kind: "ServiceAccount".into(),
        name: CONSOLE_ACCOUNT.into(),
        namespace: Some(namespace),
        api_group: None,
    };
    RoleBinding {
        metadata: meta(model, name(model)),
        role_ref: RoleRef {
            api_group: "rbac.authorization.k8s.io".into(),
            kind: "Role".into(),
            name: name(model),
        },
        subjects: (!namespaces.is_empty()).then(|| namespaces.into_iter().map(account).collect()),
    }
}
