use cmq_crds::queue::Queue;
use cmq_manifests::definition::Kind;

use super::*;

pub(super) fn definition(kind: &str) -> Kind {
    let all = [Kind::Broker, Kind::Queue, Kind::Topic, Kind::Subscription];
    all.into_iter().find(|found| format!("{found:?}") == kind).unwrap()
}

/// A live object after a manifest was applied to `old`. None: the API server refuses it.
pub(super) fn applied(kind: &str, spec: &Value, old: &Value) -> Option<Value> {
    let manifest =
        json!({ "apiVersion": "cmq.dev/v1alpha1", "kind": kind, "metadata": { "name": "a" }, "spec": spec });
    let mut object = definition(kind).check(manifest).ok()?;
    object["metadata"]["finalizers"] = json!([crate::labels::FINALIZER]);
    object["metadata"]["annotations"] = old["metadata"]["annotations"].clone();
    object["status"] =
        json!({ "clusterId": "7", "attributes": {}, "arn": "a", "accepted": old["status"]["accepted"] });
    Some(object)
}

/// An object with the spec in force, the record in its status, and what waits in `held`.
pub(super) fn recorded(mut object: Value, managed_fields: &Value) -> Value {
    let kind = object["kind"].as_str().unwrap().to_owned();
    let review = review(&kind, &mut object, managed_fields);
    object["status"]["accepted"] = json!(review.accepted);
    object["held"] = json!(review.held);
    object
}

fn change(old: &Value, spec: &Value) -> Value {
    recorded(applied("Broker", spec, old).unwrap(), &Value::Null)
}

fn owner_of_replicas(manager: &str, operation: &str, subresource: &str) -> Value {
    json!([{ "manager": manager, "operation": operation, "subresource": subresource, "fieldsV1": { "f:spec": { "f:replicas": {} } } }])
}

#[test]
fn one_replica_takes_effect_only_if_somebody_wrote_it() {
    for (manager, operation, subresource, last_applied, expected) in [
        ("helm", "Apply", "", "", 1),
        ("kubectl", "Update", "scale", r#"{"spec": {"replicas": 3}}"#, 1),
        ("kubectl-patch", "Update", "", "", 1),
        ("kubectl-client-side-apply", "Update", "", r#"{"spec": {"replicas": 1}}"#, 1),
        ("kubectl-client-side-apply", "Update", "", r#"{"spec": {}}"#, 3),
        ("kubectl-edit", "Update", "", "", 3),
        ("helm-controller", "Update", "", "", 3),
        ("kubectl-replace", "Update", "", "", 3),
    ] {
        let mut new =
            applied("Broker", &json!({}), &change(&Value::Null, &json!({ "replicas": 3 }))).unwrap();
        new["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"] =
            last_applied.into();
        let new = recorded(new, &owner_of_replicas(manager, operation, subresource));
        assert_eq!(new["spec"]["replicas"], expected, "{manager} {last_applied}");
    }
}

#[test]
fn an_edit_that_empties_a_spec_keeps_the_replicas_but_scaling_goes_on() {
    let old = change(&Value::Null, &json!({ "replicas": 3, "networkPolicy": {} }));
    for (subresource, expected) in [("", 3), ("scale", 1)] {
        let new = recorded(
            applied("Broker", &json!({}), &old).unwrap(),
            &owner_of_replicas("kubectl", "Update", subresource),
        );
        assert_eq!((&new["spec"]["replicas"], &new["spec"]["networkPolicy"]), (&json!(expected), &json!({})));
    }
}

#[test]
fn consent_names_every_field_and_counts_once() {
    let (safe, open) = (json!({ "replicas": 3, "networkPolicy": {} }), json!({}));
    let consent = |mut object: Value, fields: &str| {
        object["metadata"]["annotations"][ALLOW_REMOVAL] = fields.into();
        change(&object, &open)
    };
    let partly = consent(change(&Value::Null, &safe), "replicas");
    assert_eq!(
        partly["held"],
        "leaves out networkPolicy (any pod may connect), replicas (one pod stays, the other volumes are deleted). To consent, set \
         its annotation cmq.dev/allow-removal=\"networkPolicy,replicas\""
    );
    let opened = consent(partly, "replicas, networkPolicy");
    assert_eq!((&opened["held"], &opened["spec"]["replicas"]), (&Value::Null, &json!(1)));

    let again = change(&change(&opened, &safe), &open);
    assert_eq!(again["spec"]["replicas"], 3);
    assert_eq!(consent(consent(again, ""), "replicas,networkPolicy")["spec"]["replicas"], 1);
}

#[test]
fn an_archive_keeps_less_only_with_consent() {
    let change = |old: &Value, archive: &Value| {
        recorded(applied("Topic", &json!({ "archive": archive }), old).unwrap(), &Value::Null)
    };
    let day = json!({ "retentionSeconds": 86_400 });
    let old = change(&Value::Null, &day);
    let more = json!({ "retentionSeconds": 86_401 });
    assert_eq!(change(&old, &more)["held"], Value::Null);
    for less in [
        Value::Null,
        json!({ "retentionSeconds": 8_640 }),
        json!({ "retentionSeconds": 86_401, "maxBytes": 1 << 30 }),
    ] {
        let mut held = change(&old, &less);
        assert_eq!(held["spec"]["archive"], day, "{less}");
        assert!(held["held"].as_str().unwrap().starts_with("leaves out or lowers archive"), "{held}");
        held["metadata"]["annotations"][ALLOW_REMOVAL] = "archive".into();
        let consented = change(&held, &less);
        assert_eq!(consented["spec"]["archive"], less);
        assert_eq!(
            change(&change(&consented, &more), &less)["spec"]["archive"],
            more,
            "a consent counts once"
        );
    }
}

#[test]
fn only_keys_and_tokens_need_consent_to_give_way_to_generated_keys() {
    let keys = json!({ "name": "a", "key": "b" });
    let (open, closed) = (json!({ "anonymous": true }), json!({ "anonymous": false }));
    let tokens = json!({ "anonymous": false, "serviceAccounts": { "allowPlainHttp": true } });
    let spec = |access: &Value| if access.is_null() { json!({}) } else { json!({ "access": access }) };
    for (old, new, held) in [
        (json!({ "keysSecretRef": keys }), &Value::Null, Some("access")),
        (json!({ "keysSecretRef": keys }), &closed, None),
        (json!({ "keysSecretRef": keys, "deny": ["old/*"] }), &open, None),
        (json!({ "keysSecretRef": keys, "anonymous": false }), &closed, Some("access.keysSecretRef")),
        (json!({ "keysSecretRef": keys, "anonymous": false }), &tokens, None),
        (tokens.clone(), &closed, Some("access.serviceAccounts")),
        (json!({ "anonymous": false, "deny": ["old/*"] }), &Value::Null, Some("access.deny")),
        (open.clone(), &Value::Null, None),
        (closed.clone(), &Value::Null, None),
    ] {
        let found = change(&change(&Value::Null, &spec(&old)), &spec(new));
        assert_eq!(found["held"].as_str().and_then(|held| held.split('"').nth(1)), held, "{old} {new}");
        assert_eq!(&found["spec"]["access"], if held.is_some() { &old } else { new });
    }
}

#[test]
fn a_denial_takes_effect_while_the_rest_waits() {
    let access = |deny| json!({ "keysSecretRef": { "name": "a", "key": "b" }, "deny": deny });
    let old = change(&Value::Null, &json!({ "access": access(json!([])), "audit": "All" }));
    let new = change(&old, &json!({ "access": access(json!(["old/*"])), "memory": "1Gi" }));
    let spec = &new["spec"];
    assert_eq!(
        json!([spec["access"]["deny"], spec["audit"], spec["memory"]]),
        json!([["old/*"], "All", null])
    );
    assert!(change(&new, &json!({ "access": access(json!([])), "audit": "None" }))["held"].is_null());
}

#[test]
fn a_queue_keeps_retain_until_somebody_writes_another_policy_or_consents() {
    let change = |old: &Value, spec: Value, managers: &Value| {
        recorded(applied("Queue", &spec, old).unwrap(), managers)
    };
    let retaining = change(&Value::Null, json!({ "deletionPolicy": "Retain" }), &Value::Null);
    let mut slipped = change(&retaining, json!({}), &Value::Null);
    assert_eq!(slipped["spec"]["deletionPolicy"], "Retain");
    assert_eq!(
        slipped["held"],
        "leaves out deletionPolicy (the queue is deleted with this object). To consent, set its annotation \
         cmq.dev/allow-removal=\"deletionPolicy\""
    );

    let author = json!([{ "manager": "helm", "operation": "Apply", "fieldsV1": { "f:spec": { "f:deletionPolicy": {} } } }]);
    for policy in ["Delete", "DeleteIfEmpty"] {
        let written = change(&slipped, json!({ "deletionPolicy": policy }), &author);
        assert_eq!((&written["held"], &written["spec"]["deletionPolicy"]), (&Value::Null, &json!(policy)));
        assert!(change(&written, json!({}), &Value::Null)["held"].is_null(), "{policy} protects nothing");
    }

    slipped["metadata"]["annotations"][ALLOW_REMOVAL] = "deletionPolicy".into();
    assert_eq!(change(&slipped, json!({}), &Value::Null)["spec"]["deletionPolicy"], "DeleteIfEmpty");
}

#[test]
fn a_queue_that_keeps_retain_in_force_keeps_its_volumes() {
    let change = |old: &Value, spec: Value| recorded(applied("Queue", &spec, old).unwrap(), &Value::Null);
    let retaining = change(&Value::Null, json!({ "deletionPolicy": "Retain", "broker": {} }));
    let slipped = change(&retaining, json!({ "broker": { "storage": { "deletionPolicy": "Delete" } } }));
    assert_eq!(slipped["spec"]["deletionPolicy"], "Retain");
    assert_ne!(slipped["spec"]["broker"]["storage"]["deletionPolicy"], "Delete");
}

#[test]
fn a_renamed_queue_cannot_leave_out_retain() {
    let [retaining, deleting, silent] =
        [json!({ "deletionPolicy": "Retain" }), json!({ "deletionPolicy": "Delete" }), json!({})]
            .map(|spec| in_force_queue(applied("Queue", &spec, &Value::Null).unwrap()));
    assert!(check_successor(&retaining, &silent).is_err_and(|held| held.contains("deletionPolicy")));
    assert!(check_successor(&retaining, &deleting).is_ok());
}

#[test]
fn a_broker_that_never_served_needs_no_consent() {
    let mut new = applied("Broker", &json!({}), &change(&Value::Null, &json!({ "replicas": 3 }))).unwrap();
    new["status"]["clusterId"].take();
    assert_eq!(recorded(new, &Value::Null)["spec"]["replicas"], 1);
}

#[test]
fn a_consent_from_before_the_field_existed_does_not_count() {
    let stale = json!({ "metadata": { "annotations": { ALLOW_REMOVAL: "replicas" } } });
    let scaled = change(&change(&stale, &json!({})), &json!({ "replicas": 3 }));
    assert_eq!(change(&scaled, &json!({}))["spec"]["replicas"], 3);
}

#[test]
fn a_load_balancer_keeps_each_of_its_annotations() {
    let spec = |annotations| json!({ "service": { "type": "LoadBalancer", "annotations": annotations } });
    let old = change(&Value::Null, &spec(json!({ "internal": "true", "dns": "a" })));
    assert!(change(&old, &spec(json!({ "internal": "true", "dns": "b" })))["held"].is_null());
    assert_eq!(change(&old, &spec(json!({ "dns": "a" })))["spec"], old["spec"]);
}

#[test]
fn revocations_take_effect_while_the_rest_waits() {
    let spec = |keys, teams: &[&str]| {
        json!({
            "access": { "keysSecretRef": { "name": keys, "key": "keys" } },
            "allowedNamespaces": { "names": teams },
            "networkPolicy": { "clients": { "names": teams } },
        })
    };
    let denying = |mut spec: Value| {
        spec["access"]["deny"] = json!(["old/*"]);
        change(&Value::Null, &spec)
    };
    let new = change(&denying(spec("leaked", &["bank", "shop"])), &spec("fresh", &["shop"]));
    assert!(new["held"].is_string());
    assert_eq!(new["spec"], denying(spec("fresh", &["shop"]))["spec"]);
}

#[test]
fn a_grant_keeps_its_namespace_while_another_is_revoked() {
    let grant = |name| json!({ "serviceAccount": name, "namespace": "bank", "rights": ["receive"] });
    let change = |old: &Value, grants| {
        let spec = json!({ "brokerRef": { "name": "bus" }, "grants": grants });
        recorded(applied("Queue", &spec, old).unwrap(), &Value::Null)
    };
    let old = change(&Value::Null, json!([grant("web"), grant("revoked")]));
    let new = change(&old, json!([{ "serviceAccount": "web", "rights": ["receive"] }]));
    assert_eq!(new["spec"]["grants"], json!([grant("web")]));
    assert!(change(&new, json!([]))["held"].is_null());
}

#[test]
fn a_move_ends_while_the_rest_waits() {
    let source = json!({ "url": "http://127.0.0.1/1/jobs", "secretRef": { "name": "aws" } });
    let spec = json!({ "rewindSeconds": 60, "drainTo": { "name": "next" }, "source": source });
    let old = recorded(applied("Queue", &spec, &Value::Null).unwrap(), &Value::Null);
    let new = recorded(applied("Queue", &json!({}), &old).unwrap(), &Value::Null);
    assert_eq!(new["spec"]["rewindSeconds"], 60);
    assert!(new["spec"]["drainTo"].is_null() && new["spec"]["source"].is_null());
}

#[test]
fn a_successor_cannot_use_a_used_consent() {
    let stale = json!({ "metadata": { "annotations": { ALLOW_REMOVAL: "rewindSeconds" } } });
    let plain = applied("Queue", &json!({}), &stale).unwrap();
    let rewinding =
        applied("Queue", &json!({ "rewindSeconds": 60 }), &recorded(plain.clone(), &Value::Null)).unwrap();
    assert!(check_successor(&in_force_queue(rewinding), &in_force_queue(plain)).is_err());
}

#[test]
fn a_renamed_queue_cannot_leave_out_the_encryption_of_backups() {
    let plain = json!({ "volumeClaimName": "backups" });
    let mut encrypted = plain.clone();
    encrypted["encryptTo"] = json!(["age1c897mut5l4e0gxmvzm4ptk58w29w2fnw72qnf45q4h4xe53vvads2m46w7"]);
    let [encrypted, plain] = [encrypted, plain].map(|backup| with_own_broker(json!({ "backup": backup })));
    assert!(check_successor(&encrypted, &plain).is_err_and(|held| held.contains("backup.encryptTo")));
    assert!(check_successor(&encrypted, &encrypted).is_ok());
}

#[test]
fn a_renamed_queue_resumes_pushes_only_if_it_says_so() {
    let [paused, resumed, silent] = [json!({ "paused": true }), json!({ "paused": false }), json!({})]
        .map(|push| with_own_broker(json!({ "push": push })));
    assert!(check_successor(&paused, &resumed).is_ok());
    assert!(check_successor(&paused, &silent).is_err_and(|held| held.contains("push.paused")));
}

fn with_own_broker(broker: Value) -> InForce<Queue> {
    in_force_queue(applied("Queue", &json!({ "broker": broker }), &Value::Null).unwrap())
}

fn in_force_queue(mut object: Value) -> InForce<Queue> {
    let review = review("Queue", &mut object, &Value::Null);
    object["status"].take();
    InForce::new(Queue::deserialize(object).unwrap(), review)
}

#[test]
fn a_field_that_is_pruned_within_a_generation_changes_the_fingerprint() {
    let fingerprint = |spec: Value| review("Queue", &mut json!({ "spec": spec }), &Value::Null).fingerprint();
    assert_ne!(fingerprint(json!({ "trace": true })), fingerprint(json!({})));
}
