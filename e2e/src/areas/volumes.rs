//! Volumes that grow, that cannot, and that are full.

use serde_json::json;

use crate::check;
use crate::failure::Result;
use crate::kubectl;
use crate::scene::{QUEUE, READY_MAX_SECONDS, Scene};
use crate::wait;

const NEEDS_A_CLASS: &str = "needs a storage class whose volumes grow (--growing-class)";

pub(super) fn grown(scene: &Scene<'_>) -> Result<()> {
    let Some(class) = &scene.flags.growing_class else {
        refused(scene)?;
        return scene.skip(NEEDS_A_CLASS);
    };
    let load = scene.queue_under_load(json!({ "storage": { "storageClassName": class } }))?;
    let uid = scene.pod_uid()?;
    scene.change_broker(json!({ "storage": { "size": "2Gi" } }))?;
    let (took, _) = wait::until("the volume has 2Gi", 90, || capacity(scene), |seen| seen == "2Gi")?;
    check::fact(format!("2Gi after {:.1} s", took.as_secs_f64()));
    scene.settle("broker", QUEUE, 60)?;
    load.finish("volume grown")?.expect_no_failed_call()?;
    check::same("the pod", &uid, &scene.pod_uid()?)?;
    let set = scene.kubectl.get("statefulset", &format!("{QUEUE}-cmq"))?;
    let template = kubectl::text(&set, "/spec/volumeClaimTemplates/0/spec/resources/requests/storage");
    check::same("size in the StatefulSet", &"2Gi", &template)?;
    refused(scene)
}

/// A class that cannot grow: shown, and well again when the size is taken back.
fn refused(scene: &Scene<'_>) -> Result<()> {
    let Some(class) = &scene.flags.fixed_class else { return Ok(()) };
    let apply = |size: &str| {
        let storage = json!({ "size": size, "storageClassName": class });
        scene.kubectl.declare("Broker", "fixed", json!({ "storage": storage }))
    };
    apply("1Gi")?;
    scene.settle("broker", "fixed", READY_MAX_SECONDS)?;
    apply("2Gi")?;
    let seen = scene.wait_for_reason("broker", "fixed", "ResizeRefused", 30)?;
    check::that(kubectl::is_ready(&seen), "no longer Ready")?;
    apply("1Gi")?;
    scene.settle("broker", "fixed", 60).map(drop)
}

/// Three pods get volumes of another class, one after the other.
pub(super) fn replaced(scene: &Scene<'_>) -> Result<()> {
    let other = scene.flags.other_class.as_ref().or(scene.flags.growing_class.as_ref());
    let (Some(before), Some(after)) = (other, &scene.flags.fixed_class) else {
        return scene.skip("needs two storage classes (--fixed-class, and --growing-class or --other-class)");
    };
    scene.queue_with(json!({ "replicas": 3, "storage": { "storageClassName": before } }))?;
    let load = scene.load(&[])?;
    scene.change_broker(json!({ "storage": { "storageClassName": after } }))?;
    let look = || {
        let claims = (0..3).map(|pod| scene.kubectl.find("pvc", &format!("data-{QUEUE}-cmq-{pod}")));
        let classes = claims
            .map(|claim| Ok(claim?.map(|claim| kubectl::text(&claim, "/spec/storageClassName").into())));
        classes.collect::<Result<Vec<Option<String>>>>()
    };
    let are_new = |seen: &Vec<Option<String>>| seen.iter().all(|class| class.as_ref() == Some(after));
    let (took, _) = wait::until("every volume is of the new class", 300, look, are_new)?;
    scene.settle("broker", QUEUE, 120)?;
    check::fact(format!("three volumes of another class after {:.1} s", took.as_secs_f64()));
    load.wait_until_sending()?;
    load.finish("another storage class")?.expect_gap_within_failover()
}

pub(super) fn full(scene: &Scene<'_>, pods: usize) -> Result<()> {
    let Some(class) = &scene.flags.growing_class else { return scene.skip(NEEDS_A_CLASS) };
    scene.queue_with(json!({ "storage": { "storageClassName": class } }))?;
    super::pods::scale(scene, pods)?;
    let lives =
        || scene.kubectl.run(&["get", "pods", "--output=jsonpath={.items[*].metadata.uid} {..restartCount}"]);
    let before = lives()?;
    let load = scene.load(&["--hold", "--bytes", "500000", "--rate", "60", "--drain", "240"])?;
    let report = load.wait_for("sends are refused", 240, |report| report.refused > 0)?;
    check::fact(format!("full after {} messages of 500,000 bytes", report.sent));
    scene.change_broker(json!({ "storage": { "size": "2Gi" } }))?;
    let sizes =
        || scene.kubectl.run(&["get", "pvc", "--output=jsonpath={.items[*].status.capacity.storage}"]);
    wait::until("every volume has 2Gi", 90, sizes, |seen| *seen == vec!["2Gi"; pods].join(" "))?;
    load.wait_until_sending()?;
    load.finish("volume full, then grown")?;
    scene.settle("broker", QUEUE, 60)?;
    check::same("the pods and their restarts", &before, &lives()?)
}

fn capacity(scene: &Scene<'_>) -> Result<String> {
    let claim = scene.kubectl.get("pvc", &format!("data-{QUEUE}-cmq-0"))?;
    Ok(kubectl::text(&claim, "/status/capacity/storage").into())
}
