//! A node that never comes back, and the pod that takes the place of the one it had.

use std::collections::BTreeSet;

use serde_json::json;

use crate::check;
use crate::command;
use crate::failure::Result;
use crate::kubectl;
use crate::load::Load;
use crate::scene::{PODS, QUEUE, Scene, nodes};
use crate::wait;

use super::nodes::{placed, wait_for_loss, wait_for_node};
use super::pods;

/// Until the cluster calls the node lost, it sends some of the new connections to the dead pod, where a client waits in vain. With so
/// many clients there is always one that has reached another pod, and the gap is that of the brokers.
pub(super) const CLIENTS: &str = "12";
/// What tells Kubernetes that the node is off for good.
const TAINT: &str = "node.kubernetes.io/out-of-service";

pub(super) fn replaced(scene: &Scene<'_>) -> Result<()> {
    let flags = scene.flags;
    let (Some(stop), Some(start)) = (&flags.node_stop, &flags.node_start) else {
        return scene.skip("needs a way to crash a node (--node-stop, --node-start)");
    };
    let (Some(isolate), Some(rejoin)) = (&flags.node_isolate, &flags.node_rejoin) else {
        return scene.skip("needs a way to partition a node (--node-isolate, --node-rejoin)");
    };
    let node = scene.spare_node()?;
    begin_on(scene, &node)?;
    pods::scale(scene, 3)?;
    expect_three_nodes(scene)?;
    let load = scene.load(&["--senders", CLIENTS, "--receivers", CLIENTS])?;

    // Off the network first: programs that are killed say good-bye to their connections, and a machine without power does not.
    let lost = command::on_node(isolate, &node).and_then(|_| command::on_node(stop, &node));
    let replaced = lost.and_then(|_| replace(scene, &load, &node));
    // Whatever was seen, other areas need the node: each step is tried, and only then the first failure counts.
    let started = command::on_node(start, &node);
    // `start` connects the node before it boots. This is for a node that was isolated, but failed to stop.
    let rejoined = command::on_node(rejoin, &node);
    let untainted = command::output("kubectl", &["taint", "node", &node, &format!("{TAINT}-")]);
    let ready = wait_for_node(&node);
    replaced.and(started).and(rejoined).and(untainted).and(ready)?;
    load.finish("node lost for good")?.expect_gap_within_failover()?;
    scene.settle("queue", QUEUE, 60).map(drop)
}

/// Makes the queue with its first pod on this node. The first pod leads while others come, so that it is a leader that is lost.
fn begin_on(scene: &Scene<'_>, node: &str) -> Result<()> {
    let others = nodes()?.into_iter().filter(|other| other != node).collect::<Vec<_>>();
    let all =
        |verb: &str| others.iter().try_for_each(|other| command::output("kubectl", &[verb, other]).map(drop));
    let made = all("cordon").and_then(|()| scene.queue_with(json!({})));
    all("uncordon")?;
    made
}

/// Does what docs/operate.md#drain-a-node-or-lose-one says, and waits until three pods serve again.
fn replace(scene: &Scene<'_>, load: &Load, node: &str) -> Result<()> {
    let pod = &format!("{QUEUE}-cmq-0");
    let claim = format!("data-{pod}");
    let uid = |kind: &str, name: &str| {
        scene.kubectl.get(kind, name).map(|object| kubectl::text(&object, "/metadata/uid").to_owned())
    };
    let (old, old_pod) = (uid("pvc", &claim)?, uid("pod", pod)?);
    wait_for_loss(node)?;
    scene.wait_for_reason("broker", QUEUE, "MemberUnreachable", 60)?;
    load.wait_until_sending()?;

    command::output("kubectl", &["taint", "node", node, &format!("{TAINT}=nodeshutdown:NoExecute")])?;
    if !placed(scene, &old_pod)? {
        check::fact(format!("the volume is on {node}: its pod finds no other node"));
    }
    scene.kubectl.run(&["delete", "pvc", &claim, "--wait=false"])?;
    scene.kubectl.run(&["delete", "pod", pod])?;
    let (took, _) = wait::until("a new volume", 120, || uid("pvc", &claim), |new| *new != old)?;
    check::fact(format!("{pod} has a new volume {:.1} s after its pod was deleted", took.as_secs_f64()));
    pods::wait_for_replicas(scene, 3)?;
    let place = scene.kubectl.get("pod", pod)?;
    let place = kubectl::text(&place, "/spec/nodeName");
    check::that(place != node, format!("{pod} is on {node} again"))?;
    check::fact(format!("{pod} was on {node}, and a new member of this name is on {place}"));
    load.wait_until_sending()
}

/// Pods may share a node if there is no better place. Here there is one for each.
fn expect_three_nodes(scene: &Scene<'_>) -> Result<()> {
    let pods = scene.kubectl.list("pod", PODS)?;
    let nodes: BTreeSet<_> = pods.iter().map(|pod| kubectl::text(pod, "/spec/nodeName")).collect();
    check::same("nodes of the pods", &3, &nodes.len())
}
