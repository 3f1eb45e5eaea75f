//! `kubectl cmq`, for a user who has the chart's on-call role and nothing else, and the sign-in of people.

use serde_json::json;

use crate::failure::{Failure, Result};
use crate::plugin::{AS_USER, Plugin};
use crate::scene::{QUEUE, READY_MAX_SECONDS, Scene};
use crate::{check, command, wait, wire};

mod people;

const DEAD_LETTERS: &str = "orders-dead";

pub(super) fn run(scene: &Scene<'_>) -> Result<()> {
    let (kubectl, plugin) = (&scene.kubectl, Plugin::install(scene)?);
    let broker = json!({ "storage": { "size": "1Gi" } });
    let dead_letter = json!({ "queueRef": { "name": DEAD_LETTERS }, "maxReceiveCount": 1 });
    kubectl.declare(
        "Queue",
        QUEUE,
        json!({ "broker": broker, "deadLetter": dead_letter, "deletionPolicy": "Delete" }),
    )?;
    kubectl.declare(
        "Queue",
        DEAD_LETTERS,
        json!({ "brokerRef": { "name": QUEUE }, "deletionPolicy": "Delete" }),
    )?;
    // With a second Broker in the namespace, the plugin has to find the right one.
    kubectl.declare("Broker", "idle", json!({ "stopped": true }))?;
    scene.settle("queue", DEAD_LETTERS, 3 * READY_MAX_SECONDS)?;
    scene.settle("queue", QUEUE, READY_MAX_SECONDS)?;

    fails_with(plugin.run(&["peek", DEAD_LETTERS]), "cmq-on-call")?;
    plugin.authorize(scene, QUEUE)?;
    for secret in ["secrets", "secret/orders-cmq-ca", "secret/orders-cmq-tls", "secret/orders-cmq-keys"] {
        fails_with(kubectl.run(&[AS_USER, "get", secret]), "Forbidden")?;
    }
    fails_with(plugin.run(&["queues"]), "--broker: idle, orders")?;
    fails_with(plugin.run(&["queues", "--broker=idle"]), "no running pod")?;

    check::fact(plugin.run(&["status", "--broker", QUEUE])?.trim());
    plugin.run(&["send", QUEUE, "espresso", "--attribute=table=7"])?;
    plugin.run(&["receive", QUEUE, "--visibility-timeout=1"])?;
    let peek = || {
        wire::receive_all(kubectl, QUEUE, QUEUE)?;
        plugin.run(&["peek", DEAD_LETTERS])
    };
    wait::until("the dead letter", 30, peek, |text| text.contains("table (String): 7\n  | espresso"))?;
    check::fact(plugin.run(&["redrive", DEAD_LETTERS])?.trim());
    check::same("the messages", &vec!["espresso".to_owned()], &wire::receive_all(kubectl, QUEUE, QUEUE)?)?;

    command::while_serving(&mut plugin.command(&["console", "--broker", QUEUE]), |link| {
        use_console(scene, link)
    })?;
    people::run(scene)
}

/// The link serves the page, the API needs the key, and the same link works after the pod is replaced.
fn use_console(scene: &Scene<'_>, link: &str) -> Result<()> {
    let (url, key) = link.split_once("#key=").ok_or_else(|| Failure::new(format!("no link: {link}")))?;
    let get = |path: &str, key: &str| {
        command::output(
            "curl",
            &["-fsS", "--noproxy", "*", "-m", "20", "--oauth2-bearer", key, &format!("{url}{path}")],
        )
    };
    check::that(get("", key)?.contains("<html"), "the link does not lead to a page")?;
    fails_with(get("api/v1/broker", "not-the-console-key"), "401")?;
    let uid = scene.pod_uid()?;
    scene.kubectl.run(&["delete", "pod", "orders-cmq-0"])?;
    scene.wait_for_another_pod(&uid, 90)?;
    let (broker, namespace) = (get("api/v1/broker", key)?, scene.kubectl.namespace());
    let expected = [format!("\"{namespace}/orders\""), format!("\"http://orders-cmq.{namespace}.svc:9324\"")];
    check::that(
        expected.iter().all(|text| broker.contains(text)),
        format!("wrong name or client URL: {broker}"),
    )
}

pub(super) fn fails_with(result: Result<String>, reason: &str) -> Result<()> {
    let is_expected = result.as_ref().is_err_and(|failure| failure.to_string().contains(reason));
    check::that(is_expected, format!("expected an error with `{reason}`, found {result:?}"))
}
