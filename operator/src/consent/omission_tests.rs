//! Leaves out each optional field of each kind in turn. The API server refuses that, or it waits for consent, or it is listed here as
//! harmless. So a new field fails this test until somebody has decided.

use cmq_crds::manifest;

use super::tests::{applied, definition, recorded};
use super::*;

/// Fields that may vanish, by the reason. `/*` stands for a field and all in it.
const HARMLESS: &[(&str, &str)] = &[
    (
        "fewer callers get in, and a revocation must never wait",
        "access/keysSecretRef access/serviceAccounts/* allowedNamespaces/names allowedNamespaces/selector \
         networkPolicy/clients networkPolicy/clients/names networkPolicy/clients/selector networkPolicy/monitoring \
         networkPolicy/monitoring/names networkPolicy/monitoring/selector service push/allowedNetworks push/allowedNamespaces \
         push/clusterDomain grants publishers subscribers bindingCredentials selfService people archive/sharesHistory",
    ),
    ("closed pods stay closed, and open ones wait for an answer", "access/anonymous"),
    (
        "people still need a token of the same issuer and client, and a group with a role",
        "people/nameClaim people/groupsClaim people/scopes people/caBundle people/jwks",
    ),
    (
        "TLS stays on, with another certificate",
        "tls/client/secretRef tls/client/issuerRef/* tls/client/omitServiceNames",
    ),
    (
        "the default keeps volumes, backups and messages",
        "deletionPolicy storage/deletionPolicy restore/* backup/keep backup/suspend backup/folder retry archive/maxBytes",
    ),
    (
        "backups fail and alert, and the earlier ones stay",
        "backup/s3/endpoint backup/s3/region backup/s3/caSecretRef backup/gcs/endpoint backup/gcs/credentialsSecretRef \
         backup/azure/endpoint backup/azure/credentialsSecretRef backup/podLabels backup/proxy backup/proxySecretRef",
    ),
    (
        "pods roll one at a time, and back if they do not serve",
        "image imagePullPolicy imagePullSecrets/* resources/* memory podTemplate/* placement/nodeSelector placement/tolerations/* \
         placement/priorityClassName placement/affinity/nodeAffinity/* placement/affinity/podAffinity/*",
    ),
    (
        "calls are refused, or served at another time or in another form",
        "stopped paused accountId region purgeWaitSeconds recreateWaitSeconds delaySeconds visibilityTimeoutSeconds retryBackoff/* \
         pollingWaitSeconds maxMessageBytes maxMessages maxInFlight maxDelayed groups fifo/contentBasedDeduplication format \
         receivesPerSecond http/maxConcurrency access/mayCreate storage/encrypted",
    ),
    ("a move stops, and each message stays where it is", "source/* drainTo/*"),
    ("a replay goes on, or one that reaches further takes its place", "replay/*"),
    ("the Secret gets its default name, and programs that run keep their credentials", "bindingSecretName"),
    ("calls may take longer, and all are served", "storage/iops service/trafficDistribution"),
    ("future ticks end or move, as those of a CronJob do, and stored messages stay", "schedules/*"),
    (
        "no caller and no message is affected",
        "commonMetadata/* podMonitor/* service/loadBalancerClass tls/internalIssuerRef/group tls/internalIssuerRef/kind trace",
    ),
    (
        "the scheduler may ignore it anyway",
        "placement/affinity/podAntiAffinity/preferredDuringSchedulingIgnoredDuringExecution/*",
    ),
];

fn is_harmless(path: &str) -> bool {
    let path = path.strip_prefix("/broker/").unwrap_or(&path[1..]);
    HARMLESS.iter().flat_map(|(_, fields)| fields.split(' ')).any(|field| match field.strip_suffix('*') {
        Some(block) => format!("{path}/").starts_with(block),
        None => field == path,
    })
}

/// JSON pointers to the optional fields of a schema. A list is represented by its first item.
fn optional_fields(schema: &Value, path: &str) -> Vec<String> {
    let mut fields =
        schema.get("items").map(|item| optional_fields(item, &format!("{path}/0"))).unwrap_or_default();
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        let path = format!("{path}/{name}");
        fields.extend(optional_fields(property, &path));
        if !schema["required"].as_array().is_some_and(|required| required.contains(&json!(name))) {
            fields.push(path);
        }
    }
    fields
}

/// Whether the value of a field is still in force after a manifest without it.
fn survives(kind: &str, spec: &Value, path: &str) -> bool {
    let old = recorded(applied(kind, spec, &Value::Null).unwrap(), &Value::Null);
    let ((parent, field), mut without) = (path.rsplit_once('/').unwrap(), spec.clone());
    without.pointer_mut(parent).unwrap().as_object_mut().unwrap().remove(field);
    let Some(mut new) = applied(kind, &without, &old) else { return true };
    if !definition(kind).check_change(&old, &new).is_empty() {
        return true;
    }
    review(kind, &mut new, &Value::Null);
    new["spec"] == old["spec"]
}

#[test]
fn no_omission_opens_access_or_loses_messages_without_consent() {
    let mut production: Value = serde_saphyr::from_str(include_str!("production.yaml")).unwrap();
    let inline = production["Broker"].as_array().unwrap().iter().filter(|spec| spec["naming"].is_null());
    let own = Vec::from_iter(inline.map(|spec| json!({ "broker": spec })));
    production["Queue"].as_array_mut().unwrap().extend(own);
    let mut problems = Vec::new();
    for definition in manifest::all() {
        let (kind, schema) = (&definition.spec.names.kind, json!(definition.spec.versions[0].schema));
        for path in optional_fields(&schema["openAPIV3Schema"]["properties"]["spec"], "") {
            let specs = Vec::from_iter(
                production[kind].as_array().unwrap().iter().filter(|spec| spec.pointer(&path).is_some()),
            );
            let is_safe = !specs.is_empty() && specs.iter().all(|spec| survives(kind, spec, &path));
            if !is_safe && !is_harmless(&path) {
                problems.push(format!("{kind} {path}"));
            }
        }
    }
    assert!(
        problems.is_empty(),
        "set these in production.yaml, and guard them or list them as harmless: {problems:#?}"
    );
}
