//! What stops a Broker of one pod for a while, and must not stop one of three.

use std::thread::sleep;
use std::time::Duration;

use serde_json::{Value, json};

use crate::check;
use crate::command;
use crate::failure::{Failure, Result};
use crate::kubectl;
use crate::load::Load;
use crate::scene::{PODS, QUEUE, Scene, nodes};
use crate::wait;

use super::node_lost::CLIENTS;
use super::nodes::{wait_for_loss, wait_for_node, while_drained};
use super::{certificates, pods};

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
    under_load(scene, "roll", |_| leader_last(scene))?;
    under_load(scene, "bad image", |_| {
        scene.change_broker(json!({ "image": "cmq-broker:no-such-tag" }))?;
        scene.wait_for_reason("broker", QUEUE, "RolloutStuck", 120)?;
        scene.change_broker(json!({ "image": null }))
    })?;
    under_load(scene, "node partitioned", |_| {
        let node = scene.spare_node()?;
        command::on_node(isolate, &node)?;
        let seen = wait_for_loss(&node);
        command::on_node(rejoin, &node)?;
        seen.and(wait_for_node(&node))
    })?;
    for node in nodes()? {
        under_load(scene, &format!("drain of {node}"), |load| {
            while_drained(&node, || load.wait_until_sending())?;
            scene.release.wait_for_pods(1)
        })?;
    }
    Ok(())
}

pub(super) fn maintained(scene: &Scene<'_>) -> Result<()> {
    scene.queue_with(json!({}))?;
    pods::scale(scene, 3)?;
    // First, so that the pods that come later must trust certificates that the others loaded while they ran.
    under_load(scene, "certificates rotated", |_| certificates::rotate(scene))?;
    under_load(scene, "operator killed while three pods become five and three", |_| {
        let mut random = fastrand::Rng::with_seed(scene.flags.seed);
        [5, 3].into_iter().try_for_each(|replicas| {
            scene.kubectl.run(&["scale", "queue", QUEUE, &format!("--replicas={replicas}")])?;
            for _ in 0..3 {
                sleep(Duration::from_millis(random.u64(..6_000)));
                scene.release.kill()?;
            }
            pods::wait_for_replicas(scene, replicas)
        })
    })?;
    under_load(scene, "helm upgrade to another image", |_| {
        scene.release.upgrade(&[&format!("broker.image.tag={}", scene.flags.next_tag)])?;
        wait_for_image(scene, &scene.flags.next_tag)
    })?;
    under_load(scene, "helm rollback", |_| {
        scene.release.rollback()?;
        wait_for_image(scene, &scene.flags.tag)
    })
}

fn wait_for_image(scene: &Scene<'_>, tag: &str) -> Result<()> {
    let images =
        || scene.kubectl.run(&["get", "pods", "--output=jsonpath={.items[*].spec.containers[0].image}"]);
    let wanted = vec![format!("cmq-broker:{tag}"); 3].join(" ");
    wait::until(&format!("three pods have the tag {tag}"), 240, images, |seen| *seen == wanted).map(drop)
}

/// Restarts the pods on order, and sees that the leader is the last one.
fn leader_last(scene: &Scene<'_>) -> Result<()> {
    let leads = |pod: &Value| {
        let (namespace, name) = (scene.kubectl.namespace(), kubectl::text(pod, "/metadata/name"));
        let path = format!("/api/v1/namespaces/{namespace}/pods/https:{name}:9326/proxy/metrics");
        let metrics = scene.kubectl.run(&["get", "--raw", &path]);
        metrics.is_ok_and(|metrics| metrics.contains("cmq_shard_leader{shard=\"1\"} 1"))
    };
    let leader = scene.kubectl.list("pod", PODS)?.into_iter().find(leads);
    let leader = leader.ok_or_else(|| Failure::new("no pod says that it leads"))?;
    let leader = kubectl::text(&leader, "/metadata/name");
    check::fact(format!("{leader} leads"));
    scene.kubectl.annotate("broker", QUEUE, "cmq.dev/restart-at=now")?;
    let is_new = |pod: &Value| pod["metadata"]["annotations"]["cmq.dev/restart-at"] == "now";
    let are_new = |pods: &Vec<Value>| pods.len() == 3 && pods.iter().all(is_new);
    let (_, pods) = wait::until("three new pods", 180, || scene.kubectl.list("pod", PODS), are_new)?;
    let last = pods.iter().max_by_key(|pod| kubectl::text(pod, "/metadata/creationTimestamp"));
    check::same("the last pod", &Some(leader), &last.map(|pod| kubectl::text(pod, "/metadata/name")))
}

/// Disturbs the Broker, waits until three pods serve again, and sees that sends and receives went on all the time.
fn under_load(scene: &Scene<'_>, scenario: &str, disturb: impl FnOnce(&Load) -> Result<()>) -> Result<()> {
    let load = scene.load(&["--senders", CLIENTS, "--receivers", CLIENTS])?;
    disturb(&load)?;
    pods::wait_for_replicas(scene, 3)?;
    load.wait_until_sending()?;
    load.finish(scenario)?.expect_gap_within_failover()
}
