//! The example for topics on three pods. Its endpoint is scaled to zero and back, and a broker pod is killed meanwhile. Then the
//! endpoint refuses messages until they are parked, and everything is deleted twice. With a volume that stays, the same manifest brings
//! them back. With a volume that goes, the deletion waits until one command has delivered them.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::failure::Result;
use crate::plugin::Plugin;
use crate::scene::{PODS, Scene};
use crate::{check, kubectl, wait, wire};

const EXAMPLE: &str = include_str!("../../../examples/topics.yaml");
const ENDPOINT: &str = include_str!("topics-endpoint.yaml");
const BROKER: &str = "events";
/// Messages of each phase. All phases together stay below 100, so that the status does not round the backlog.
const MESSAGES: usize = 16;
/// Longer than a probe of an open circuit breaker, a retry delay and a refresh of the status together.
const WAIT_SECONDS: u64 = 240;

type Bodies = BTreeSet<String>;

pub(super) fn run(scene: &Scene<'_>) -> Result<()> {
    install(scene)?;
    let mut publisher = Publisher { scene, repeated: 0 };
    let before = publisher.publish("before")?;
    wait_for_endpoint(scene, &before)?;
    wait_for_delivering(scene)?;

    scene.kubectl.run(&["scale", "deployment/shipping", "--replicas=0"])?;
    let pods = || scene.kubectl.list("pod", "app=shipping");
    wait::until("the endpoint is gone", WAIT_SECONDS, pods, Vec::is_empty)?;
    let mut waiting = publisher.publish("down")?;
    let failing = scene.wait_for_reason("csub", "shipping", "EndpointFailing", WAIT_SECONDS)?;
    scene.kubectl.run(&["delete", "pod", &format!("{BROKER}-cmq-0"), "--grace-period=0", "--force"])?;
    waiting.extend(publisher.publish("killed")?);
    check_outage(scene, &failing, waiting.len(), publisher.repeated)?;
    // The queue must not have waited for the endpoint.
    wait_for_queue(scene, &(&before | &waiting))?;

    scene.kubectl.run(&["scale", "deployment/shipping", "--replicas=1"])?;
    wait_for_endpoint(scene, &waiting)?;
    wait_for_delivering(scene)?;

    let parked = park(&mut publisher)?;
    deleted_and_applied_again(scene)?;
    wait_for_queue(scene, &(&(&before | &waiting) | &parked))?;
    delete_owners_first(scene)?;
    repair_and_redrive(scene)?;
    wait_for_endpoint(scene, &(&waiting | &parked))?;
    let left = || scene.kubectl.run(&["get", "cmq", "--output=name"]);
    wait::until("all objects are gone", WAIT_SECONDS, left, String::is_empty).map(drop)
}

fn install(scene: &Scene<'_>) -> Result<()> {
    scene.kubectl.apply(&ENDPOINT.replace("IMAGE", &scene.flags.busybox_image))?;
    apply_example(scene)
}

fn apply_example(scene: &Scene<'_>) -> Result<()> {
    let endpoint = format!("{}.svc:8080/cgi-bin", scene.kubectl.namespace());
    let example = EXAMPLE.replace("default.svc:8080", &endpoint).replace("10Gi", "1Gi");
    scene.kubectl.apply(&example.replace("  storage:", "  replicas: 3\n  storage:"))?;
    for (kind, name) in
        [("broker", BROKER), ("ctopic", "order-events"), ("csub", "billing"), ("csub", "shipping")]
    {
        scene.settle(kind, name, WAIT_SECONDS)?;
    }
    Ok(())
}

struct Publisher<'a> {
    scene: &'a Scene<'a>,
    /// Messages of failed calls, which may have been stored nevertheless.
    repeated: usize,
}

impl Publisher<'_> {
    /// Publishes a batch, retrying as an SDK would, and returns the acknowledged bodies.
    fn publish(&mut self, phase: &str) -> Result<Bodies> {
        let batch = Vec::from_iter((1..=MESSAGES).map(|n| (format!("msgBody.{n}"), format!("{phase}-{n}"))));
        let mut parameters = vec![("topicName", "order-events")];
        parameters.extend(batch.iter().map(|(name, body)| (name.as_str(), body.as_str())));
        let mut calls = 0;
        let call = || {
            calls += 1;
            wire::call(&self.scene.kubectl, BROKER, "BatchPublishMessage", &parameters)
        };
        wait::until("a publish is acknowledged", WAIT_SECONDS, call, |response| response["code"] == 0)?;
        self.repeated += (calls - 1) * MESSAGES;
        Ok(batch.into_iter().map(|(_, body)| body).collect())
    }
}

/// The status says since when deliveries fail, why, and how much waits, also after the loss of a pod.
fn check_outage(scene: &Scene<'_>, first: &Value, waiting: usize, repeated: usize) -> Result<()> {
    let expected = waiting as u64..=(waiting + repeated) as u64;
    let is_current =
        |status: &Value| status["backlog"].as_u64().is_some_and(|backlog| expected.contains(&backlog));
    let (_, status) =
        wait::until("the status shows the backlog", WAIT_SECONDS, || shipping(scene), is_current)?;
    scene.kubectl.run(&["get", "cmq"])?.lines().for_each(check::fact);
    check::that(
        status["failingSince"].is_string() && status["lastError"].is_string(),
        format!("no cause: {status}"),
    )?;
    check::same("failingSince", &first["status"]["failingSince"], &status["failingSince"])?;
    scene.wait_for_reason("csub", "billing", "Delivering", WAIT_SECONDS).map(drop)
}

fn wait_for_delivering(scene: &Scene<'_>) -> Result<()> {
    let is_drained = |status: &Value| status["backlog"] == 0 && status["failingSince"].is_null();
    wait::until("the status shows no backlog", WAIT_SECONDS, || shipping(scene), is_drained)?;
    let subscription = scene.wait_for_reason("csub", "shipping", "Delivering", WAIT_SECONDS)?;
    check::same("lastError", &"", &kubectl::text(&subscription, "/status/lastError"))?;
    check::same("dropped messages", &json!(0), &subscription["status"]["dropped"])
}

fn shipping(scene: &Scene<'_>) -> Result<Value> {
    Ok(scene.kubectl.get("csub", "shipping")?["status"].take())
}

/// Waits until the current pod of the endpoint has received exactly these bodies.
fn wait_for_endpoint(scene: &Scene<'_>, expected: &Bodies) -> Result<()> {
    let received = || {
        let log = scene.kubectl.run(&["exec", "deployment/shipping", "--", "cat", "/tmp/received"])?;
        Ok(Bodies::from_iter(log.lines().map(str::to_owned)))
    };
    let (took, _) =
        wait::until("the endpoint has every message", WAIT_SECONDS, received, |seen| seen == expected)?;
    check::fact(format!("the endpoint had {} messages after {:.1} s", expected.len(), took.as_secs_f64()));
    Ok(())
}

fn wait_for_queue(scene: &Scene<'_>, expected: &Bodies) -> Result<()> {
    let mut received = Bodies::new();
    let receive = || {
        received.extend(wire::receive_all(&scene.kubectl, BROKER, "billing")?);
        Ok(received.clone())
    };
    wait::until("the queue has every message", WAIT_SECONDS, receive, |seen| seen == expected).map(drop)
}

/// Publishes to an endpoint that refuses, and waits until the status shows all of it as parked.
fn park(publisher: &mut Publisher<'_>) -> Result<Bodies> {
    let scene = publisher.scene;
    scene.kubectl.patch("csub", "shipping", &json!({ "spec": { "retry": "Backoff" } }))?;
    scene.settle("csub", "shipping", WAIT_SECONDS)?;
    scene.kubectl.run(&["exec", "deployment/shipping", "--", "touch", "/tmp/broken"])?;
    let refused = publisher.publish("refused")?;
    let is_parked =
        |status: &Value| status["backlog"] == 0 && status["parked"].as_u64() >= Some(MESSAGES as u64);
    wait::until("the status shows parked messages", WAIT_SECONDS, || shipping(scene), is_parked)?;
    let table = scene.kubectl.run(&["get", "csub"])?;
    table.lines().for_each(check::fact);
    check::that(table.contains("PARKED") && table.contains("MessagesParked"), table)?;
    Ok(refused)
}

/// The parked messages hold up no deletion, and are there again afterwards.
fn deleted_and_applied_again(scene: &Scene<'_>) -> Result<()> {
    let parked = shipping(scene)?["parked"].as_u64();
    scene.kubectl.run(&["delete", "broker,ctopic,queue,csub", "--all", "--timeout=60s"])?;
    wait::until("the pods are gone", WAIT_SECONDS, || scene.kubectl.list("pod", PODS), Vec::is_empty)?;
    apply_example(scene)?;
    let is_back = |status: &Value| status["parked"].as_u64() == parked;
    wait::until("the parked messages are back", WAIT_SECONDS, || shipping(scene), is_back).map(drop)
}

fn delete_owners_first(scene: &Scene<'_>) -> Result<()> {
    scene.kubectl.patch(
        "broker",
        BROKER,
        &json!({ "spec": { "storage": { "deletionPolicy": "Delete" } } }),
    )?;
    scene.kubectl.patch("queue", "billing", &json!({ "spec": { "deletionPolicy": "Delete" } }))?;
    scene.kubectl.run(&["delete", "broker,ctopic,queue", "--all", "--wait=false"])?;
    scene.wait_for_reason("ctopic", "order-events", "InUse", WAIT_SECONDS)?;
    scene.wait_for_reason("csub", "billing", "QueueMissing", WAIT_SECONDS)?;
    scene.kubectl.run(&["delete", "csub", "--all", "--wait=false"]).map(drop)
}

/// Runs the command that the waiting Subscription names.
fn repair_and_redrive(scene: &Scene<'_>) -> Result<()> {
    let waiting = scene.wait_for_reason("csub", "shipping", "Draining", WAIT_SECONDS)?;
    let message = kubectl::text(&waiting, "/status/conditions/0/message");
    check::fact(message);
    let path = format!("order-events/{}.shipping", scene.kubectl.namespace());
    check::that(message.contains(&format!("`cmq redrive {path}`")), "the status names no remedy")?;
    let plugin = Plugin::install(scene)?;
    plugin.authorize(scene, BROKER)?;
    scene.kubectl.run(&["exec", "deployment/shipping", "--", "rm", "/tmp/broken"])?;
    check::fact(plugin.run(&["redrive", &path])?.trim());
    Ok(())
}
