//! What stops a Broker of one pod for a while, and must not stop one of three.

use serde_json::{Value, json};

use crate::command;
use crate::failure::Result;
use crate::load::Load;
use crate::scene::{QUEUE, Scene, nodes};
use crate::wait;

use super::node_lost::{CLIENTS, SEND_GAP_MAX_SECONDS};
use super::nodes::{is_node_ready, wait_for_node};
use super::pods;

pub(super) fn disturbed(scene: &Scene<'_>) -> Result<()> {
    let (Some(isolate), Some(rejoin)) = (&scene.flags.node_isolate, &scene.flags.node_rejoin) else {
        return scene.skip("needs a way to partition a node (--node-isolate, --node-rejoin)");
    };
    scene.queue_with(json!({}))?;
    pods::scale(scene, 3)?;

    // The first pod leads while others come.
    under_load(scene, "the leader's pod killed", |_| {
        let (pod, uid) = (format!("{QUEUE}-cmq-0"), scene.pod_uid()?);
        scene.kubectl.run(&["delete", "pod", &pod, "--force", "--grace-period=0", "--wait=false"])?;
        scene.wait_for_another_pod(&uid, 60).map(drop)
    })?;
    under_load(scene, "bad image", |_| {
        let set = |image: Value| {
            scene.kubectl.patch("queue", QUEUE, &json!({ "spec": { "broker": { "image": image } } }))
        };
        set("cmq-broker:no-such-tag".into())?;
        scene.wait_for_reason("broker", QUEUE, "RolloutStuck", 120)?;
        set(Value::Null)
    })?;
    under_load(scene, "node partitioned", |_| {
        let node = scene.spare_node()?;
        command::shell(isolate, "NODE", &node)?;
        let seen = wait::until("the node is not Ready", 90, || is_node_ready(&node), |ready| !ready);
        command::shell(rejoin, "NODE", &node)?;
        seen.and(wait_for_node(&node))
    })?;
    for node in nodes()? {
        under_load(scene, &format!("drain of {node}"), |load| {
            let drain = ["drain", &node, "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=120s"];
            let drained = command::output("kubectl", &drain).and_then(|_| load.wait_until_sending());
            command::output("kubectl", &["uncordon", &node])?;
            drained.and_then(|()| scene.release.wait_for_pods(1)).map(drop)
        })?;
    }
    Ok(())
}

/// Disturbs the Broker, waits until three pods serve again, and sees that sends went on all the time.
fn under_load(scene: &Scene<'_>, scenario: &str, disturb: impl FnOnce(&Load) -> Result<()>) -> Result<()> {
    let load = scene.load(&["--senders", CLIENTS, "--receivers", CLIENTS])?;
    disturb(&load)?;
    pods::wait_for_replicas(scene, 3)?;
    load.wait_until_sending()?;
    load.finish(scenario)?.expect_send_gap_within(SEND_GAP_MAX_SECONDS)
}
