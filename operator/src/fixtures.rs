//! Objects and golden files for unit tests.

use std::fs;
use std::path::{Path, PathBuf};

use cmq_crds::broker::Broker;
use cmq_crds::queue::Queue;
use serde::Serialize;
use serde_json::{Value, json};

use crate::context::Settings;
use crate::watch::Scope;

/// A Queue of namespace `shop` on the Broker `main`, made at this second; `spec` is laid over its spec.
pub(crate) fn queue(name: &str, second: i64, spec: Value) -> Queue {
    let mut whole = json!({ "brokerRef": { "name": "main" } });
    for (field, value) in spec.as_object().unwrap() {
        whole[field] = value.clone();
    }
    if whole.get("broker").is_some() {
        whole.as_object_mut().unwrap().remove("brokerRef");
    }
    let made = jiff::Timestamp::from_second(1_800_000_000 + second).unwrap();
    serde_json::from_value(json!({
        "apiVersion": "cmq.dev/v1alpha1",
        "kind": "Queue",
        "metadata": {
            "name": name,
            "namespace": "shop",
            "uid": format!("uid-{name}"),
            "generation": 1,
            "creationTimestamp": made.to_string(),
        },
        "spec": whole,
    }))
    .unwrap()
}

/// The same Queue, once its broker has taken a drain key.
pub(crate) fn drainable(mut queue: Queue) -> Queue {
    let status = json!({ "conditions": [{
        "type": "Drainable", "status": "True", "reason": "DrainAllowed", "message": "",
        "lastTransitionTime": "2026-01-01T00:00:00Z",
    }] });
    queue.status = Some(serde_json::from_value(status).unwrap());
    queue
}

/// A Broker of namespace `shop` with one pod that serves.
pub(crate) fn broker(name: &str) -> Broker {
    serde_json::from_value(json!({
        "apiVersion": "cmq.dev/v1alpha1",
        "kind": "Broker",
        "metadata": { "name": name, "namespace": "shop", "uid": format!("uid-broker-{name}") },
        "spec": {},
        "status": {
            "replicas": 1, "readyReplicas": 1, "selector": "a=b",
            "conditions": [{
                "type": "Ready", "status": "True", "reason": "Serving", "message": "1 of 1 pods serve",
                "lastTransitionTime": "2026-01-01T00:00:00Z",
            }],
        },
    }))
    .unwrap()
}

/// A dead-letter rule that names this Queue.
pub(crate) fn dead_letters(to: &str) -> Value {
    json!({ "deadLetter": { "queueRef": { "name": to }, "maxReceiveCount": 5 } })
}

/// An operator with all defaults.
pub(crate) fn settings() -> Settings {
    Settings {
        scope: Scope::Cluster,
        cleanup_binding: None,
        broker_image: "registry.example/cmq-broker:1.0.0".into(),
        broker_image_pull_policy: None,
        namespace: "cmq-system".into(),
        lease_name: "cmq-operator".into(),
        pod_labels: [("app.kubernetes.io/name".to_owned(), "cmq-operator".to_owned())].into(),
        ipv6: false,
        openshift: false,
        cap_volumes: false,
        default_broker: None,
        cluster_domain: None,
    }
}

pub(crate) fn yaml(object: &impl Serialize) -> String {
    // By way of a value, so that keys are in order.
    serde_saphyr::to_string(&json!(object)).unwrap()
}

pub(crate) fn golden_folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden")
}

/// Compares a text with its golden file, which `CMQ_UPDATE=1` writes anew.
pub(crate) fn assert_golden(name: &str, built: &str) {
    let path = golden_folder().join(name);
    if std::env::var_os("CMQ_UPDATE").is_some() {
        fs::write(&path, built).unwrap();
    }
    assert_eq!(fs::read_to_string(&path).unwrap_or_default(), built, "CMQ_UPDATE=1 writes {name} anew");
}
