//! A Broker gets another name in another namespace, by the steps of docs/operate.md#move-to-another-name-or-namespace.

use serde_json::{Value, json};

use crate::check;
use crate::failure::Result;
use crate::kubectl;
use crate::scene::{QUEUE, Scene};
use crate::wait;
use crate::wire;

use super::pods;

const NEW: &str = "sales";
/// A second queue on the same Broker.
const GUEST: &str = "orders-dead";

pub(super) fn moved(scene: &Scene<'_>) -> Result<()> {
    let old = &scene.kubectl;
    scene.queue_with(json!({}))?;
    pods::scale(scene, 3)?;
    let bodies: Vec<_> = (10..50).map(|number| number.to_string()).collect();
    wire::send_all(old, QUEUE, QUEUE, &bodies)?;
    guest(scene, QUEUE)?;
    wire::send_all(old, QUEUE, GUEST, &bodies)?;

    old.patch(
        "queue",
        QUEUE,
        &json!({ "spec": { "deletionPolicy": "Retain", "broker": { "replicas": 1 } } }),
    )?;
    let claim = old.get("pvc", &format!("data-{QUEUE}-cmq-0"))?;
    let volume = kubectl::text(&claim, "/spec/volumeName");
    let reclaim = |policy: &str| {
        old.patch("pv", volume, &json!({ "spec": { "persistentVolumeReclaimPolicy": policy } }))
    };
    reclaim("Retain")?;
    pods::volumes_left(scene, 1)?;
    old.run(&["delete", "queue", QUEUE, GUEST, "--timeout=90s"])?;
    old.run(&["delete", "pvc", kubectl::text(&claim, "/metadata/name"), "--timeout=90s"])?;

    let there = Scene::open(scene.flags, scene.release, "moved")?;
    let (new, name) = (&there.kubectl, format!("data-{NEW}-cmq-0"));
    let reference =
        json!({ "namespace": new.namespace(), "name": name, "uid": null, "resourceVersion": null });
    new.patch("pv", volume, &json!({ "spec": { "claimRef": reference } }))?;
    let new_claim = json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": { "name": name },
        "spec": claim["spec"],
    });
    new.apply(&new_claim.to_string())?;
    adopt(&there, NEW, json!({ "queueName": QUEUE, "broker": { "storage": { "size": "1Gi" } } }))?;
    guest(&there, NEW)?;
    new.run(&["scale", "queue", NEW, "--replicas=3"])?;
    let serving = || Ok(new.get("broker", NEW)?["status"]["readyReplicas"].take());
    wait::until("three pods serve", 180, serving, |seen| *seen == 3)?;
    reclaim("Delete")?;

    for queue in [QUEUE, GUEST] {
        let mut found = wire::receive_all(new, NEW, queue)?;
        found.sort();
        check::same(&format!("the messages of {queue}"), &bodies, &found)?;
    }
    there.close().map(drop)
}

fn guest(scene: &Scene<'_>, broker: &str) -> Result<()> {
    adopt(scene, GUEST, json!({ "brokerRef": { "name": broker }, "deletionPolicy": "Retain" }))
}

/// Applies a Queue that takes over what is there, and waits until it is settled.
fn adopt(scene: &Scene<'_>, name: &str, spec: Value) -> Result<()> {
    let mut queue = kubectl::manifest("Queue", name, spec);
    queue["metadata"]["annotations"] = json!({ "cmq.dev/adopt": "true" });
    scene.kubectl.apply(&queue.to_string())?;
    scene.settle("queue", name, 90).map(drop)
}
