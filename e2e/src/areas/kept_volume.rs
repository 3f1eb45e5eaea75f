//! A namespace is deleted, and its volume is bound again by docs/recover.md#a-namespace-was-deleted.

use serde_json::json;

use crate::failure::Result;
use crate::scene::{QUEUE, READY_MAX_SECONDS, Scene};
use crate::{check, command, kubectl, manual, wire};

const PAGE: &str = include_str!("../../../docs/recover.md");

pub(super) fn bound_again(scene: &Scene<'_>) -> Result<()> {
    let (kubectl, namespace) = (&scene.kubectl, scene.kubectl.namespace());
    let spec = json!({ "broker": { "storage": { "size": "1Gi" } }, "deletionPolicy": "Retain" });
    let mut queue = kubectl::manifest("Queue", QUEUE, spec);
    kubectl.apply(&queue.to_string())?;
    scene.settle("queue", QUEUE, READY_MAX_SECONDS)?;
    let bodies = Vec::from_iter((10..50).map(|number| number.to_string()));
    wire::send_all(kubectl, QUEUE, QUEUE, &bodies)?;

    let claim = kubectl.get("pvc", &format!("data-{QUEUE}-cmq-0"))?;
    let volume = kubectl::text(&claim, "/spec/volumeName");
    let reclaim = |policy: &str| {
        kubectl.patch("pv", volume, &json!({ "spec": { "persistentVolumeReclaimPolicy": policy } }))
    };
    reclaim("Retain")?;
    command::output("kubectl", &["delete", "namespace", namespace, "--timeout=180s"])?;

    Scene::open(scene.flags, scene.release, "volume-kept")?;
    let steps = manual::block(PAGE, "bind")?.replace("shop", namespace).replace("10Gi", "1Gi");
    manual::run(&steps.replace("VOLUME", volume))?;
    queue["metadata"]["annotations"] = json!({ "cmq.dev/adopt": "true" });
    kubectl.apply(&queue.to_string())?;
    scene.settle("queue", QUEUE, READY_MAX_SECONDS)?;
    reclaim("Delete")?;

    let mut found = wire::receive_all(kubectl, QUEUE, QUEUE)?;
    found.sort();
    check::same("the messages", &bodies, &found)
}
