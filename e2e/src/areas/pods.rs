//! Pods that go away, and pods that come.

use serde_json::json;

use crate::check;
use crate::failure::Result;
use crate::kubectl;
use crate::scene::{QUEUE, Scene, Status};
use crate::wait;

pub(super) fn killed(scene: &Scene<'_>) -> Result<()> {
    scene.queue_with(json!({}))?;
    let claim = claim_uid(scene)?;
    for (scenario, force) in [("pod killed", true), ("pod deleted", false)] {
        let load = scene.load(&[])?;
        let uid = scene.pod_uid()?;
        let pod = format!("{QUEUE}-cmq-0");
        let mut delete = vec!["delete", "pod", pod.as_str(), "--wait=false"];
        if force {
            delete.extend(["--force", "--grace-period=0"]);
        }
        scene.kubectl.run(&delete)?;
        scene.wait_for_another_pod(&uid, 60)?;
        load.wait_until_sending()?;
        load.finish(scenario)?.expect_gap_within_bound()?;
    }
    check::same("the claim", &claim, &claim_uid(scene)?)
}

pub(super) fn scaled(scene: &Scene<'_>) -> Result<()> {
    let load = scene.queue_under_load(json!({}))?;
    scale(scene, 3)?;
    load.wait_until_sending()?;
    load.finish("one pod becomes three")?.expect_gap_within_bound()?;

    let load = scene.load(&[])?;
    let uid = scene.pod_uid()?;
    scene.kubectl.annotate("broker", QUEUE, "cmq.dev/restart-at=now")?;
    scene.wait_for_another_pod(&uid, 180)?;
    scene.settle("broker", QUEUE, 120)?;
    load.wait_until_sending()?;
    load.finish("three pods restart on order")?.expect_gap_within_failover()?;

    let load = scene.load(&[])?;
    scale(scene, 1)?;
    load.wait_until_sending()?;
    load.finish("three pods become one")?.expect_gap_within_bound()?;
    volumes_left(scene, 1)
}

/// Waits until there are only so many volumes: one goes when its pod has ended.
pub(super) fn volumes_left(scene: &Scene<'_>, count: usize) -> Result<()> {
    let look = || scene.kubectl.run(&["get", "pvc", "-o", "name"]);
    wait::until(&format!("volumes left: {count}"), 60, look, |names| names.lines().count() == count).map(drop)
}

/// Sets the number of pods, and waits until the Broker has them, and nothing is under way.
pub(super) fn scale(scene: &Scene<'_>, replicas: usize) -> Result<()> {
    scene.kubectl.run(&["scale", "queue", QUEUE, &format!("--replicas={replicas}")])?;
    wait_for_replicas(scene, replicas)
}

/// Waits until the Broker has so many pods that serve, and nothing is under way.
pub(super) fn wait_for_replicas(scene: &Scene<'_>, replicas: usize) -> Result<()> {
    let look = || scene.kubectl.get("broker", QUEUE).map(Status);
    let has = |seen: &Status| {
        let status = &seen.0["status"];
        status["replicas"] == replicas && status["readyReplicas"] == replicas && kubectl::settled(&seen.0)
    };
    let (took, _) = wait::until(&format!("{replicas} pods serve"), 180, look, has)?;
    check::fact(format!("replicas {replicas} after {:.1} s", took.as_secs_f64()));
    Ok(())
}

fn claim_uid(scene: &Scene<'_>) -> Result<String> {
    let claim = scene.kubectl.get("pvc", &format!("data-{QUEUE}-cmq-0"))?;
    Ok(kubectl::text(&claim, "/metadata/uid").into())
}
