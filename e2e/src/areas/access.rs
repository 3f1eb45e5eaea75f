//! Access keys for a Broker that was open, with a Secret that comes late.

use serde_json::json;

use crate::check;
use crate::failure::Result;
use crate::scene::{PODS, QUEUE, Scene};
use crate::wait;
use crate::wire;

pub(super) fn closed(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    let set = |access| scene.change_broker(json!({ "access": access }));
    let is_open = || wire::is_open(kubectl, QUEUE, QUEUE);
    scene.queue_with(json!({ "access": { "anonymous": true } }))?;
    let uid = scene.pod_uid()?;

    set(json!(null))?;
    scene.wait_for_reason("queue", QUEUE, "ConsentRequired", 30)?;
    check::that(is_open()?, "a dropped field has closed the Broker")?;
    check::same("the pod", &uid, &scene.pod_uid()?)?;

    set(json!({ "keysSecretRef": { "name": "keys", "key": "keys.yaml" } }))?;
    wait::until("the open pod is gone", 60, || kubectl.list("pod", PODS), Vec::is_empty)?;
    scene.wait_for_reason("queue", QUEUE, "SecretMissing", 30)?;

    let keys = "--from-literal=keys.yaml=- {id: AKIDshop, secret: a-long-random-text}";
    kubectl.run(&["create", "secret", "generic", "keys", keys])?;
    let (_, pods) = wait::until("a pod", 90, || kubectl.list("pod", PODS), |pods| !pods.is_empty())?;
    check::that(pods[0]["spec"].to_string().contains("CMQ_ACCESS_KEYS"), "a pod started without keys")?;
    scene.settle("queue", QUEUE, 90)?;
    check::that(!is_open()?, "an unsigned send succeeded")?;

    // Without its own keys it gets generated ones, and stays closed.
    let uid = scene.pod_uid()?;
    kubectl.annotate("queue", QUEUE, "cmq.dev/allow-removal=access")?;
    set(json!(null))?;
    scene.wait_for_another_pod(&uid, 90)?;
    scene.settle("queue", QUEUE, 90)?;
    check::that(!is_open()?, "the removal of its keys has opened the Broker")?;
    check::same("the messages", &vec!["unsigned".to_owned()], &wire::receive_all(kubectl, QUEUE, QUEUE)?)
}
