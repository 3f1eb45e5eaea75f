//! Two of three volumes are lost, and the Broker recovers by the steps of docs/recover.md#lost-quorum.

use serde_json::json;

use super::pods;
use crate::failure::{Failure, Result};
use crate::scene::{QUEUE, Scene};
use crate::{check, wire};

pub(super) fn lost(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    scene.queue_with(json!({ "shards": 2 }))?;
    let bodies: Vec<_> = (10..90).map(|number| number.to_string()).collect();
    // Before the survivor joins, so that it has all of them for certain.
    wire::send_all(kubectl, QUEUE, QUEUE, &bodies)?;
    pods::scale(scene, 3)?;

    // The operator would replace the volumes safely, one after the other.
    kubectl.annotate("broker", QUEUE, "cmq.dev/paused=true")?;
    scene.wait_for_reason("broker", QUEUE, "Paused", 60)?;
    let [first, second] = [0, 1].map(|ordinal| format!("{QUEUE}-cmq-{ordinal}"));
    kubectl.run(&["delete", "pvc", &format!("data-{first}"), &format!("data-{second}"), "--wait=false"])?;
    kubectl.run(&["delete", "pod", &first, &second, "--timeout=90s"])?;
    kubectl.annotate("broker", QUEUE, "cmq.dev/paused-")?;

    let status = scene.wait_for_reason("queue", QUEUE, "QuorumLost", 120)?["status"].to_string();
    let proposed = status.split_whitespace().find(|word| word.starts_with("cmq.dev/force-new-cluster="));
    let proposed = proposed.ok_or_else(|| Failure::new(format!("no annotation is proposed: {status}")))?;
    kubectl.annotate("broker", QUEUE, proposed)?;
    let (took, _) = scene.settle("broker", QUEUE, 180)?;
    pods::wait_for_replicas(scene, 3)?;
    check::fact(format!("three pods serve {:.1} s after the annotation", took.as_secs_f64()));

    let mut found = wire::receive_all(kubectl, QUEUE, QUEUE)?;
    found.sort();
    check::same("the messages", &bodies, &found)
}
