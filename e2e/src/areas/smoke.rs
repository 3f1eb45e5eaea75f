//! The steps of the README, with the quickstart file as it is.

use std::time::Instant;

use serde_json::json;

use super::pods;
use crate::check;
use crate::command;
use crate::failure::Result;
use crate::kubectl;
use crate::load::Load;
use crate::program::Program;
use crate::scene::{READY_MAX_SECONDS, Scene};
use crate::{wait, wire};

/// A deletion that waited for consumers would never end.
const DELETION_TIMEOUT: &str = "--timeout=60s";

pub(super) fn run(scene: &Scene<'_>) -> Result<()> {
    let file = scene.flags.quickstart.to_string_lossy().into_owned();
    scene.kubectl.run(&["apply", "--filename", &file])?;
    let (took, orders) = scene.settle("queue", "orders", READY_MAX_SECONDS)?;
    check::fact(format!("queue/orders Ready {:.1} s after it was applied", took.as_secs_f64()));
    scene.settle("queue", "orders-dead", READY_MAX_SECONDS)?;
    scene.settle("broker", "orders", READY_MAX_SECONDS)?;

    let address = kubectl::text(&orders, "/status/address").to_owned();
    check::same("address", &format!("http://orders-cmq.{}.svc:9324", scene.kubectl.namespace()), &address)?;
    let load = Load::start(scene, "orders", &["--lease", "30"])?;
    wait::seconds(3);
    load.finish("quickstart")?.expect_no_failed_call()?;

    // Applied again, nothing changes.
    let uid = scene.pod_uid()?;
    scene.kubectl.run(&["apply", "--filename", &file])?;
    scene.settle("queue", "orders", READY_MAX_SECONDS)?;
    check::same("the pod", &uid, &scene.pod_uid()?)?;

    server_side(scene, &file)?;
    check::same("the pod", &uid, &scene.pod_uid()?)?;

    deleted_and_applied_again(scene, &file)?;

    scene.kubectl.run(&["scale", "queue", "orders", "--replicas=3"])?;
    only_the_binding_gets_in(scene, &address)?;

    let table = scene.kubectl.run(&["get", "cmq"])?;
    for line in table.lines() {
        check::fact(line);
    }
    check::that(
        table.contains("orders-dead") && table.contains(&address),
        "kubectl get cmq shows no queue or no address",
    )
}

/// The messages of both queues outlast `kubectl delete`.
fn deleted_and_applied_again(scene: &Scene<'_>, quickstart: &str) -> Result<()> {
    let (kubectl, queues) = (&scene.kubectl, ["orders", "orders-dead"]);
    for queue in queues {
        wire::send_all(kubectl, "orders", queue, &[format!("kept-in-{queue}")])?;
    }
    let began = Instant::now();
    kubectl.run(&["delete", "--filename", quickstart, DELETION_TIMEOUT])?;
    check::fact(format!("deleted with its messages in {:.1} s", began.elapsed().as_secs_f64()));
    wait::until(
        "the pod is gone",
        READY_MAX_SECONDS,
        || kubectl.find("pod", "orders-cmq-0"),
        Option::is_none,
    )?;

    kubectl.run(&["apply", "--filename", quickstart])?;
    for queue in queues {
        scene.settle("queue", queue, READY_MAX_SECONDS)?;
        // The Service may not lead to the new pod yet.
        let receive = || wire::call(kubectl, "orders", "ReceiveMessage", &[("queueName", queue)]);
        let (_, message) =
            wait::until("a message is back", READY_MAX_SECONDS, receive, |it| it["code"] == 0)?;
        check::same(
            "the message",
            &format!("kept-in-{queue}").as_str(),
            &kubectl::text(&message, "/msgBody"),
        )?;
        let handle = ("receiptHandle", kubectl::text(&message, "/receiptHandle"));
        let deleted = wire::call(kubectl, "orders", "DeleteMessage", &[("queueName", queue), handle])?;
        check::same("code of DeleteMessage", &json!(0), &deleted["code"])?;
    }
    Ok(())
}

fn only_the_binding_gets_in(scene: &Scene<'_>, address: &str) -> Result<()> {
    let other = Scene::open(scene.flags, scene.release, "smoke-other")?;
    let mut shop = Program::with_binding(scene, "orders-cmq-queue")?.boto3()?;
    let stranger = Program::stranger(&other, address, "orders")?;
    pods::wait_for_replicas(scene, 3)?;

    shop.send("confidential")?.is("Ok")?;
    for action in ["ReceiveMessage", "PurgeQueue"] {
        check::same(
            &format!("the status of a stranger's {action}"),
            &"403",
            &stranger.unsigned(action)?.as_str(),
        )?;
    }
    let received = shop.receive(20)?.is("Ok")?;
    check::same("the message", &"confidential", &kubectl::text(&received.response, "/Messages/0/Body"))?;
    other.close().map(drop)
}

/// Server-side apply takes over from plain apply, also where all of `broker` is defaults.
fn server_side(scene: &Scene<'_>, quickstart: &str) -> Result<()> {
    let least = kubectl::manifest("Queue", "least", json!({ "broker": {} }));
    scene.kubectl.apply(&least.to_string())?;
    wait::until(
        "its Broker is there",
        READY_MAX_SECONDS,
        || scene.kubectl.find("broker", "least"),
        Option::is_some,
    )?;
    let apply =
        ["--namespace", scene.kubectl.namespace(), "apply", "--server-side", "-f", quickstart, "-f", "-"];
    // The first time, kubectl only warns of a refusal.
    for _ in 0..2 {
        command::output_with_input("kubectl", &apply, &least.to_string())?;
    }
    check::same("generation", &json!(1), &scene.kubectl.get("queue", "least")?["metadata"]["generation"])
}
