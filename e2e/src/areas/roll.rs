//! Pods that are replaced by the operator.

use serde_json::json;

use crate::check;
use crate::failure::Result;
use crate::kubectl;
use crate::scene::{QUEUE, Scene};

pub(super) fn run(scene: &Scene<'_>) -> Result<()> {
    scene.queue_with(json!({}))?;

    let load = scene.load(&[])?;
    let uid = scene.pod_uid()?;
    scene.kubectl.annotate("broker", QUEUE, "cmq.dev/restart-at=now")?;
    scene.wait_for_another_pod(&uid, 90)?;
    load.wait_until_sending()?;
    load.finish("restart on order")?.expect_gap_within_bound()?;
    scene.settle("broker", QUEUE, 60)?;

    let load = scene.load(&[])?;
    let uid = scene.pod_uid()?;
    let image = format!("cmq-broker:{}", scene.flags.next_tag);
    let broker = json!({ "image": image, "resources": { "requests": { "cpu": "20m" } } });
    scene.change_broker(broker)?;
    let pod = scene.wait_for_another_pod(&uid, 90)?;
    check::same("image", &image.as_str(), &kubectl::text(&pod, "/spec/containers/0/image"))?;
    load.wait_until_sending()?;
    load.finish("another image and other resources")?.expect_gap_within_bound()?;
    scene.settle("queue", QUEUE, 60)?;

    iops(scene)?;
    traffic_distribution(scene)
}

/// `storage.iops` replaces the pod, and neither the StatefulSet nor the claim.
fn iops(scene: &Scene<'_>) -> Result<()> {
    let set_and_claim =
        || scene.kubectl.run(&["get", "statefulset,pvc", "--output=jsonpath={.items[*].metadata.uid}"]);
    let (before, uid) = (set_and_claim()?, scene.pod_uid()?);
    scene.change_broker(json!({ "storage": { "iops": 500 } }))?;
    let pod = scene.wait_for_another_pod(&uid, 90)?;
    let variable = json!({ "name": "CMQ_DISK_IOPS", "value": "500" });
    let variables = &pod["spec"]["containers"][0]["env"];
    check::that(
        variables.as_array().is_some_and(|all| all.contains(&variable)),
        format!("no {variable} in {variables}"),
    )?;
    scene.settle("queue", QUEUE, 60)?;
    check::same("the StatefulSet and the claim", &before, &set_and_claim()?)
}

/// `service.trafficDistribution` comes and goes on the client Service alone, and replaces no pod.
fn traffic_distribution(scene: &Scene<'_>) -> Result<()> {
    let uid = scene.pod_uid()?;
    let after = |value: Option<&str>| -> Result<String> {
        scene.change_broker(json!({ "service": { "trafficDistribution": value } }))?;
        scene.settle("queue", QUEUE, 60)?;
        scene.settle("broker", QUEUE, 60)?;
        let output = "--output=jsonpath={range .items[?(@.spec.trafficDistribution)]}{.metadata.name}={.spec.trafficDistribution}{end}";
        Ok(scene.kubectl.run(&["get", "service", output])?.trim().to_owned())
    };
    let found = after(Some("PreferSameZone"))?;
    // Before 1.34, Kubernetes has only the older name.
    let expected = ["PreferSameZone", "PreferClose"].map(|value| format!("{QUEUE}-cmq={value}"));
    check::that(expected.contains(&found), format!("the Services have {found:?}, not one of {expected:?}"))?;
    check::same("the Services with a traffic distribution", &String::new(), &after(None)?)?;
    check::same("the pod", &uid, &scene.pod_uid()?)
}

/// With one replica the bad pod takes the place of the good one, so there is a gap until the operator takes the image back.
pub(super) fn bad_image(scene: &Scene<'_>) -> Result<()> {
    let load = scene.queue_under_load(json!({}))?;
    let good = kubectl::text(&scene.pod()?, "/spec/containers/0/image").to_owned();

    scene.change_broker(json!({ "image": "cmq-broker:no-such-tag" }))?;
    scene.wait_for_reason("broker", QUEUE, "RolloutStuck", 120)?;
    load.wait_until_sending()?;
    check::same("image", &good.as_str(), &kubectl::text(&scene.pod()?, "/spec/containers/0/image"))?;
    load.finish("bad image")?;
    // It stays so until the user says something else.
    scene.wait_for_reason("broker", QUEUE, "RolloutStuck", 5)?;

    let load = scene.load(&[])?;
    let uid = scene.pod_uid()?;
    scene.change_broker(json!({ "image": format!("cmq-broker:{}", scene.flags.next_tag) }))?;
    scene.wait_for_another_pod(&uid, 90)?;
    load.wait_until_sending()?;
    load.finish("a good image after it")?.expect_gap_within_bound()?;
    scene.settle("broker", QUEUE, 60).map(drop)
}
