//! Attributes and schedules of a declared queue.

use serde_json::json;

use crate::failure::Result;
use crate::kubectl::text;
use crate::scene::{QUEUE, READY_MAX_SECONDS, Scene};
use crate::{check, wait, wire};

const SCHEDULED: &str = "reports";

pub(super) fn run(scene: &Scene<'_>) -> Result<()> {
    let load = scene.queue_under_load(json!({}))?;
    let uid = scene.pod_uid()?;
    declare_schedule(scene, "* * * * *")?;
    scene.settle("queue", SCHEDULED, READY_MAX_SECONDS)?;
    declare_schedule(scene, "61 * * * *")?;
    scene.wait_for_reason("queue", SCHEDULED, "Invalid", READY_MAX_SECONDS)?;
    // Retention only rises: a lower value would wait for its grace period.
    for (seconds, retention) in [(9, 400_000), (7, 500_000), (5, 600_000)] {
        let spec = json!({ "visibilityTimeoutSeconds": seconds, "retentionSeconds": retention });
        scene.kubectl.patch("queue", QUEUE, &json!({ "spec": spec }))?;
        let (took, _) = scene.settle("queue", QUEUE, READY_MAX_SECONDS)?;
        check::fact(format!("in sync {:.1} s after the change", took.as_secs_f64()));
        let attributes = wire::attributes(&scene.kubectl, QUEUE, QUEUE)?.unwrap_or_default();
        check::same("visibilityTimeout", &json!(seconds), &attributes["visibilityTimeout"])?;
        check::same("msgRetentionSeconds", &json!(retention), &attributes["msgRetentionSeconds"])?;
    }
    // A client may not change what an object declares.
    let change = [("queueName", QUEUE), ("visibilityTimeout", "60")];
    let answer = wire::call(&scene.kubectl, QUEUE, "SetQueueAttributes", &change)?;
    check::same("code of SetQueueAttributes", &json!(4000), &answer["code"])?;
    load.finish("attributes changed")?.expect_no_failed_call()?;
    check_schedule(scene)?;
    check::same("the pod", &uid, &scene.pod_uid()?)
}

/// The schedule sends although a bad expression has followed it, and the status shows its next tick.
fn check_schedule(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    let next_tick = || Ok(text(&kubectl.get("queue", SCHEDULED)?, "/status/schedules/0/nextTick").to_owned());
    let (_, tick) = wait::until("the status has the next tick", 90, next_tick, |tick| !tick.is_empty())?;
    let receive = || wire::receive_all(kubectl, QUEUE, SCHEDULED);
    let (_, bodies) =
        wait::until(&format!("the tick of {tick}"), 90, receive, |bodies| bodies.contains(&tick))?;
    check::same("messages of the tick", &1, &bodies.iter().filter(|body| **body == tick).count())
}

fn declare_schedule(scene: &Scene<'_>, cron: &str) -> Result<()> {
    let schedule =
        json!({ "name": "minutely", "cron": cron, "timeZone": "Europe/Berlin", "body": "${time}" });
    let spec = json!({ "brokerRef": { "name": QUEUE }, "deletionPolicy": "Delete", "schedules": [schedule] });
    scene.kubectl.declare("Queue", SCHEDULED, spec)
}
