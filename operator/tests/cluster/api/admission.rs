//! What is done to an object, and asked of it, before it is kept.

use cmq_manifests::definition;
use serde_json::Value;

use super::kinds::{self, Kind};
use super::refusal::Refusal;
use super::store::{Store, place};

/// Checks an object that is complete.
pub(super) fn admit(store: &Store, kind: &Kind, old: Option<&Value>, new: &Value) -> Result<(), Refusal> {
    let (namespace, name) = place(new);
    if old.is_none() && kind.namespaced {
        in_a_living_namespace(store, &namespace)?;
    }
    let has = |sign| store.get(kinds::named("ConfigMap"), &namespace, sign).is_some();
    let labels = &new["metadata"]["labels"];
    let lacks_team = labels["app.kubernetes.io/managed-by"] == "cmq-operator" && labels["team"].is_null();
    let problems = match kind.name {
        _ if old.is_none() && has(TEAM_POLICY) && lacks_team => {
            Some("a policy demands the label team".into())
        }
        "PersistentVolumeClaim"
            if old.is_none() && has(CLASS_QUOTA) && new["spec"]["storageClassName"] == "fixed" =>
        {
            let message =
                format!("persistentvolumeclaims \"{name}\" is forbidden: exceeded quota: {CLASS_QUOTA}");
            return Err(Refusal::forbidden(message));
        }
        "Certificate" if has(NO_WEBHOOK) => return Err(Refusal::internal()),
        "PodMonitor" if has(NO_MONITORS) => Some("a policy denies it".into()),
        "StatefulSet"
            if has(FROZEN) && name == "a-cmq" && old.is_some_and(|old| old["spec"] != new["spec"]) =>
        {
            Some("a policy denies it".into())
        }
        "Broker" => ours(definition::Kind::Broker, old, new),
        "Queue" => ours(definition::Kind::Queue, old, new),
        "Topic" => ours(definition::Kind::Topic, old, new),
        "Subscription" => ours(definition::Kind::Subscription, old, new),
        "CronJob" if new["spec"]["schedule"].as_str().is_none_or(|text| text.split(' ').count() != 5) => {
            Some("spec.schedule: Invalid value: expected exactly 5 fields".into())
        }
        // The status of other kinds is written by the cluster itself, often.
        _ if old.is_some_and(|old| old["spec"] == new["spec"] && !new["spec"].is_null()) => None,
        _ => of_its_type(kind, new),
    };
    if let Some(problems) = problems.or_else(|| unfit_annotation(new)) {
        return Err(Refusal::invalid(kind, &name, problems));
    }
    let Some(old) = old else { return pod(store, kind, new) };
    match kind.name {
        "StatefulSet" => only(
            kind,
            old,
            new,
            &[
                "replicas",
                "ordinals",
                "template",
                "updateStrategy",
                "persistentVolumeClaimRetentionPolicy",
                "minReadySeconds",
                "revisionHistoryLimit",
            ],
        ),
        "PersistentVolumeClaim" => claim(store, kind, old, new),
        "Secret" if old["type"] != new["type"] => {
            Err(Refusal::invalid(kind, &name, "type: field is immutable"))
        }
        "Service" if old["spec"]["clusterIP"] != new["spec"]["clusterIP"] => {
            Err(Refusal::invalid(kind, &name, "spec.clusterIP: field is immutable"))
        }
        _ => Ok(()),
    }
}

/// A ConfigMap of this name stands for a quota that leaves no room for a pod, or for a larger claim.
pub(crate) const QUOTA: &str = "quota";
/// One of this name stands for a quota that has no room for a claim of the class `fixed`.
pub(crate) const CLASS_QUOTA: &str = "class-quota";
/// One of this name stands for a policy that demands the label `team` on all that the operator creates.
pub(crate) const TEAM_POLICY: &str = "team-policy";
/// One of this name stands for a webhook of cert-manager that does not answer.
pub(crate) const NO_WEBHOOK: &str = "no-webhook";
/// One of this name stands for a policy against PodMonitors.
pub(crate) const NO_MONITORS: &str = "no-monitors";
/// One of this name stands for a policy against changes of the StatefulSet of the Broker `a`.
pub(crate) const FROZEN: &str = "frozen";

/// A pod is refused for what the server accepts in a StatefulSet: a quota, or a priority class, of which there is one.
fn pod(store: &Store, kind: &Kind, new: &Value) -> Result<(), Refusal> {
    let class = new["spec"]["priorityClassName"].as_str().unwrap_or("high");
    if kind.name != "Pod" {
        return Ok(());
    }
    if store.get(kinds::named("ConfigMap"), &place(new).0, QUOTA).is_some() {
        return Err(Refusal::forbidden("pods is forbidden: exceeded quota: all"));
    }
    if class == "high" {
        return Ok(());
    }
    Err(Refusal::forbidden(format!("pods is forbidden: no PriorityClass with name {class} was found")))
}

/// What is wrong with the key of an annotation, as far as a test writes such ones.
fn unfit_annotation(new: &Value) -> Option<String> {
    let annotations = new["metadata"]["annotations"].as_object();
    let unfit = annotations.into_iter().flatten().find(|(key, _)| key.contains(' '))?;
    Some(format!("metadata.annotations: Invalid value: {:?}", unfit.0))
}

fn in_a_living_namespace(store: &Store, namespace: &str) -> Result<(), Refusal> {
    let kind = kinds::named("Namespace");
    let found = store.get(kind, "", namespace).ok_or_else(|| Refusal::not_found(kind, namespace))?;
    if found["metadata"]["deletionTimestamp"].is_string() {
        return Err(Refusal::forbidden(format!("namespace {namespace} is being terminated: no new content")));
    }
    Ok(())
}

/// Checks an object of ours by its definition. Beyond what a file may say, a null is refused where there is no default.
fn ours(kind: definition::Kind, old: Option<&Value>, new: &Value) -> Option<String> {
    if let Some(path) = null("spec", &new["spec"]) {
        return Some(format!("{path}: Invalid value: \"null\": {path} in body must not be null"));
    }
    let mut problems = kind.check(new.clone()).err().unwrap_or_default();
    // No rule is against a spec that stays.
    let old = old.filter(|old| old["spec"] != new["spec"]);
    problems.extend(old.iter().flat_map(|old| kind.check_change(old, new)));
    said(problems.iter().map(ToString::to_string))
}

/// Checks that the type of a kind can read an object, and reads all of it.
fn of_its_type(kind: &Kind, new: &Value) -> Option<String> {
    match (kind.typed)(new.clone()) {
        Ok(read) => {
            let mut lost = Vec::new();
            compare("", new, &read, &mut lost);
            said(lost.into_iter())
        }
        Err(error) => Some(error),
    }
}

/// The way to a null.
fn null(path: &str, value: &Value) -> Option<String> {
    match value {
        Value::Null => Some(path.to_owned()),
        Value::Object(entries) => {
            entries.iter().find_map(|(name, value)| null(&format!("{path}.{name}"), value))
        }
        _ => None,
    }
}

fn said(problems: impl Iterator<Item = String>) -> Option<String> {
    Some(problems.collect::<Vec<_>>().join("; ")).filter(|text| !text.is_empty())
}

/// The fields that a type does not know.
fn compare(path: &str, whole: &Value, read: &Value, lost: &mut Vec<String>) {
    match (whole, read) {
        (Value::Object(whole), Value::Object(read)) => {
            for (key, value) in whole {
                let empty = value.is_null() || value.as_array().is_some_and(Vec::is_empty);
                match read.get(key) {
                    Some(read) => compare(&format!("{path}.{key}"), value, read, lost),
                    None if empty => {}
                    None => lost.push(format!("{path}.{key}: field not declared in schema")),
                }
            }
        }
        (Value::Array(whole), Value::Array(read)) => {
            whole.iter().zip(read).for_each(|(whole, read)| compare(path, whole, read, lost));
        }
        _ => {}
    }
}

/// Refuses a change of `spec` beyond these fields.
fn only(kind: &Kind, old: &Value, new: &Value, mutable: &[&str]) -> Result<(), Refusal> {
    let fixed = |object: &Value| {
        let mut spec = object["spec"].as_object().cloned().unwrap_or_default();
        spec.retain(|key, _| !mutable.contains(&key.as_str()));
        spec
    };
    if fixed(old) == fixed(new) {
        return Ok(());
    }
    let text = format!("spec: Forbidden: updates to fields other than {mutable:?} are forbidden");
    Err(Refusal::invalid(kind, &place(new).1, text))
}

/// While a ConfigMap of this name exists, no storage request of its namespace can be lowered, and Services know only `PreferClose`.
pub(crate) const KUBERNETES_1_31: &str = "kubernetes-1-31";

/// A bound claim can only ask for more, of a class that can give it; after a failure for as little as it has.
fn claim(store: &Store, kind: &Kind, old: &Value, new: &Value) -> Result<(), Refusal> {
    let request = |object: &Value| bytes(&object["spec"]["resources"]["requests"]["storage"]);
    let rest = |object: &Value| {
        let mut spec = object["spec"].as_object().cloned().unwrap_or_default();
        spec.remove("resources");
        spec
    };
    let name = place(new).1;
    if rest(old) != rest(new) && old["spec"]["volumeName"].is_string() {
        return Err(Refusal::invalid(kind, &name, "spec: Forbidden: spec is immutable after creation"));
    }
    let (before, after, capacity) =
        (request(old), request(new), bytes(&old["status"]["capacity"]["storage"]));
    if after < before && store.get(kinds::named("ConfigMap"), &place(new).0, KUBERNETES_1_31).is_some() {
        let message = "spec.resources.requests.storage: Forbidden: field can not be less than previous value";
        return Err(Refusal::invalid(kind, &name, message));
    }
    if after < before && after <= capacity {
        return Err(Refusal::invalid(
            kind,
            &name,
            "spec.resources.requests.storage: can not be less than status.capacity",
        ));
    }
    if after > before && store.get(kinds::named("ConfigMap"), &place(new).0, QUOTA).is_some() {
        return Err(Refusal::forbidden(format!(
            "persistentvolumeclaims \"{name}\" is forbidden: exceeded quota: all"
        )));
    }
    let class = new["spec"]["storageClassName"].as_str().unwrap_or_default();
    let grows =
        store.get(kinds::named("StorageClass"), "", class).is_some_and(|c| c["allowVolumeExpansion"] == true);
    if after > before && !grows {
        return Err(Refusal::forbidden(format!(
            "persistentvolumeclaims \"{name}\" is forbidden: only dynamically provisioned pvc can be resized and the \
             storageclass that provisions the pvc must support resize"
        )));
    }
    Ok(())
}

/// Bytes of a quantity; nothing is 0.
pub(crate) fn bytes(quantity: &Value) -> u64 {
    quantity.as_str().and_then(cmq_admin::byte_size).unwrap_or_default()
}
