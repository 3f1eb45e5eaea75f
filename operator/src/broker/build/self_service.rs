//! The Role by which `kubectl cmq` reaches the console of a Broker for a team, its binding, and the mark on the pods.

use cmq_admin::access::CONSOLE_ACCOUNT;
use cmq_crds::bounds::REPLICAS;
use cmq_crds::broker::Broker;
use k8s_openapi::api::core::v1::{EnvVar, PodTemplateSpec, Secret};
use k8s_openapi::api::rbac::v1::{PolicyRule, Role, RoleBinding, RoleRef, Subject};

use super::meta;
use crate::broker::model::Model;
use crate::labels::SELF_SERVICE;
use crate::{names, sharing};

/// The broker's `--guard-local-metrics`. It is part of the pod, because the operator of 0.2.0 deletes the token policy from the Secret.
const GUARD_VARIABLE: &str = "CMQ_GUARD_LOCAL_METRICS";

/// Marks the pods of a spec with `selfService`, so that switching it off replaces them, and ends their port forwards.
/// Until then they guard their metrics.
pub(crate) fn mark_pods(broker: &Broker, template: &mut PodTemplateSpec) {
    if sharing::of(broker).self_service {
        let annotations = template.metadata.get_or_insert_default().annotations.get_or_insert_default();
        annotations.insert(SELF_SERVICE.into(), "true".into());
        let mut containers = template.spec.iter_mut().flat_map(|pod| &mut pod.containers);
        if let Some(container) = containers.find(|container| container.name == names::CONTAINER) {
            let variables = container.env.get_or_insert_default();
            variables.retain(|variable| variable.name != GUARD_VARIABLE);
            variables.push(EnvVar {
                name: GUARD_VARIABLE.into(),
                value: Some("true".into()),
                value_from: None,
            });
        }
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
