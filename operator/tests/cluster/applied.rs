//! What the running operator applies for a Broker, compared with `tests/golden/*.applied.yaml`. `CMQ_UPDATE=1` writes the files anew.
//!
//! The files hold what 0.3.0 applied, and the default container, which joins no hash. A difference in a pod template restarts users' pods at the next upgrade, and one in the hashes of a
//! StatefulSet restarts those of all Brokers at once.

use std::fs;
use std::path::Path;

use cmq_operator::context::Settings;
use serde_json::{Value, json};

use crate::cluster::api::created;
use crate::cluster::api::issuer::ISSUER;
use crate::cluster::faults::Faults;
use crate::cluster::operator::{Operator, run_to_rest, settings};
use crate::cluster::scenario::simulated;
use crate::cluster::scenarios::{SHOP, broker, get, people, secret};
use crate::cluster::world::{Snapshot, World};

#[test]
fn naming() {
    check("naming", json!({ "naming": "PerNamespace" }), settings());
}

#[test]
fn region() {
    check("region", json!({ "region": "eu-west-1" }), settings());
}

#[test]
fn people() {
    check("people", json!({ "people": people::people(), "networkPolicy": {} }), settings());
}

#[test]
fn paused_pushes() {
    let push = json!({ "paused": true, "allowedNetworks": ["10.20.0.0/16"] });
    check("paused-pushes", json!({ "push": push }), settings());
}

#[test]
fn common_metadata() {
    let metadata = json!({ "labels": { "team": "a" }, "annotations": { "example.com/owner": "b" } });
    check("common-metadata", json!({ "commonMetadata": metadata, "backup": encrypted_backup() }), settings());
}

#[test]
fn iops() {
    check("iops", json!({ "storage": { "iops": 240 } }), settings());
}

#[test]
fn generated_keys_on_encrypted_volumes() {
    let spec = json!({ "access": { "anonymous": false }, "storage": { "encrypted": true } });
    check("generated-keys", spec, settings());
}

#[test]
fn keep_expired() {
    let restore = json!({ "volumeClaimName": "backups", "name": "missing", "keepExpired": true });
    check("keep-expired", json!({ "restore": restore }), settings());
}

#[test]
fn drop_expired() {
    let restore = json!({ "volumeClaimName": "backups", "name": "missing", "dropExpired": true });
    check("drop-expired", json!({ "restore": restore }), settings());
}

#[test]
fn encrypted_backups() {
    check("encrypted-backups", json!({ "backup": encrypted_backup(), "networkPolicy": {} }), settings());
}

/// Pins the order of flags and variables, and that backup Jobs inherit neither the restore's role nor the mark of self-service.
#[test]
fn all_features_together() {
    // No such backup exists, so the pod keeps its init container.
    let restore = json!({
        "volumeClaimName": "backups", "name": "missing", "serviceAccountName": "cloud", "podLabels": { "role": "restore" },
        "decryptionKeySecretRef": { "name": "keys", "key": "backup.key" },
    });
    let container =
        json!({ "name": "broker", "args": ["--audit=changes"], "env": [{ "name": "TZ", "value": "UTC" }] });
    let spec = json!({
        "naming": "PerNamespace", "region": "eu-west-1", "selfService": true, "push": { "paused": true },
        "access": { "serviceAccounts": { "allowPlainHttp": true } }, "backup": encrypted_backup(), "restore": restore,
        "podTemplate": { "spec": { "containers": [container] } },
    });
    check("all-features", spec, Settings { cap_volumes: true, ..settings() });
}

fn encrypted_backup() -> Value {
    json!({
        "schedule": "0 3 * * *",
        "s3": { "bucket": "backups", "credentialsSecretRef": { "name": "keys" } },
        "encryptTo": ["age1c897mut5l4e0gxmvzm4ptk58w29w2fnw72qnf45q4h4xe53vvads2m46w7"],
    })
}

fn check(name: &str, mut spec: Value, settings: Settings) {
    // Earlier releases applied these files for open Brokers, whose pods must keep their template and hashes.
    spec.as_object_mut().unwrap().entry("access").or_insert(json!({ "anonymous": true }));
    let applied = simulated(async {
        let (world, faults) = (World::start(Snapshot::empty(), &[]), Faults::default());
        create_references(&world);
        let mut operator = Operator::start_with(&world, &faults, settings);
        broker(&world, "bus", spec);
        run_to_rest(&world, &faults, &mut operator).await;
        let child = |kind| get(&world, kind, "bus-cmq");
        let (set, map) = (child("StatefulSet"), child("ConfigMap"));
        assert!(set.is_object(), "{:#}", get(&world, "Broker", "bus")["status"]);
        json!({
            "statefulSet": { "annotations": set["metadata"]["annotations"], "template": set["spec"]["template"] },
            "configMap": {
                "annotations": map["metadata"]["annotations"],
                "controller": map["metadata"]["ownerReferences"][0]["controller"],
            },
            "cronJob": child("CronJob")["spec"],
            "networkPolicy": child("NetworkPolicy")["spec"],
        })
    });
    let applied = serde_saphyr::to_string(&applied).unwrap();
    let golden = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/golden/{name}.applied.yaml"));
    if std::env::var_os("CMQ_UPDATE").is_some() {
        fs::write(&golden, &applied).unwrap();
    }
    let expected = fs::read_to_string(&golden).unwrap_or_default();
    assert_eq!(expected, applied, "CMQ_UPDATE=1 writes anew");
}

/// The Secret, the claim, the ServiceAccount and the token issuer that the specs name.
fn create_references(world: &World) {
    secret(world, "keys", &[("AWS_ACCESS_KEY_ID", "a"), ("AWS_SECRET_ACCESS_KEY", "b"), ("backup.key", "c")]);
    let claim = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": { "name": "backups", "namespace": SHOP },
        "spec": { "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } },
    });
    let account = json!({
        "apiVersion": "v1", "kind": "ServiceAccount",
        "metadata": { "name": "cloud", "namespace": SHOP, "annotations": { "cmq.dev/backups-of": "bus" } },
    });
    let issuer = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": { "name": ISSUER, "namespace": SHOP }, "data": { "kid": "first" },
    });
    for object in [claim, account, issuer] {
        world.server.write(|store| created(store, object));
    }
}
