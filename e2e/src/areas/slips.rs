//! Wrong edits under load: a block that vanishes, a CA that is deleted, and objects that are renamed.

use serde_json::{Value, json};

use super::certificates::secret;
use super::deletion::wait_until_protected;
use crate::failure::Result;
use crate::kubectl::{self, manifest};
use crate::scene::{PODS, QUEUE, Scene};
use crate::{check, wait, wire};

const WAIT_SECONDS: u64 = 180;

pub(super) fn block_vanishes(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    let keys = "--from-literal=keys=- {id: AKIDload, secret: a-long-random-text}";
    kubectl.run(&["create", "secret", "generic", "keys", keys])?;
    let bare = manifest("Queue", QUEUE, json!({ "visibilityTimeoutSeconds": 5 }));
    let mut whole = bare.clone();
    whole["spec"]["broker"] = json!({
        "replicas": 3, "storage": { "size": "1Gi" }, "access": { "keysSecretRef": { "name": "keys", "key": "keys" } },
    });
    kubectl.apply_server_side(&whole)?;
    scene.settle("queue", QUEUE, WAIT_SECONDS)?;
    let children =
        || kubectl.run(&["get", "pod,pvc", "--selector", PODS, "--output=jsonpath={.items[*].metadata.uid}"]);
    let (before, load) = (children()?, scene.load(&[])?);

    kubectl.apply_server_side(&bare)?;
    asks_for(scene, "access,replicas")?;
    wait::seconds(10);
    check::that(!wire::is_open(kubectl, QUEUE, QUEUE)?, "an unsigned send succeeded")?;
    kubectl.apply_server_side(&whole)?;
    scene.settle("queue", QUEUE, WAIT_SECONDS)?;

    // After a client-side apply, the API server calls the client the owner of a default.
    kubectl.apply(&whole.to_string())?;
    whole["spec"]["broker"]["replicas"].take();
    kubectl.apply(&whole.to_string())?;
    asks_for(scene, "replicas")?;
    load.finish("fields vanished")?.expect_no_failed_call()?;
    check::same("pods and volumes", &before, &children()?)?;

    kubectl.annotate("queue", QUEUE, "cmq.dev/allow-removal=replicas")?;
    wait::until("one pod", WAIT_SECONDS, || Ok(kubectl.list("pod", PODS)?.len()), |pods| *pods == 1).map(drop)
}

fn asks_for(scene: &Scene<'_>, fields: &str) -> Result<()> {
    let status = scene.wait_for_reason("queue", QUEUE, "ConsentRequired", WAIT_SECONDS)?;
    let message =
        kubectl::condition(&status, "Stalled").map_or("", |stalled| kubectl::text(stalled, "/message"));
    check::that(message.contains(&format!("cmq.dev/allow-removal=\"{fields}\"")), message)
}

pub(super) fn ca_is_lost(scene: &Scene<'_>) -> Result<()> {
    let (kubectl, name) = (&scene.kubectl, format!("{QUEUE}-cmq-ca"));
    scene.queue_with(json!({ "tls": { "client": {} } }))?;
    let data = kubectl.get("secret", &name)?["data"].take();
    let (trusted, leaf) = (secret(scene, "client-tls", "ca.crt")?, secret(scene, "client-tls", "tls.crt")?);
    let load = scene.load(&["--trust-base64", &trusted])?;
    let restart = || {
        let uid = scene.pod_uid()?;
        kubectl.run(&["delete", "pod", "--selector", PODS])?;
        scene.wait_for_another_pod(&uid, WAIT_SECONDS)?;
        load.wait_until_sending()
    };
    let lose = || {
        kubectl.run(&["delete", "secret", &name])?;
        restart()?;
        scene.wait_for_reason("broker", QUEUE, "AuthorityMissing", WAIT_SECONDS)
    };

    lose()?;
    kubectl.apply(
        &json!({ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": name }, "data": data })
            .to_string(),
    )?;
    scene.settle("broker", QUEUE, WAIT_SECONDS)?;

    lose()?;
    kubectl.annotate("queue", QUEUE, "cmq.dev/rotate-certificates=begin")?;
    scene.wait_for_reason("broker", QUEUE, "AuthorityReplaced", WAIT_SECONDS)?;
    restart()?;
    load.finish("clients of the lost CA")?;
    check::same("the certificate for clients", &leaf, &secret(scene, "client-tls", "tls.crt")?)?;

    let both = secret(scene, "client-tls", "ca.crt")?;
    kubectl.annotate("queue", QUEUE, "cmq.dev/rotate-certificates=finish")?;
    scene.wait_for_reason("broker", QUEUE, "CertificatesValid", WAIT_SECONDS)?;
    scene.load(&["--trust-base64", &both])?.finish("clients of both CAs")?.expect_no_failed_call()
}

pub(super) fn renamed(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    let create =
        |name| objects(name).into_iter().try_for_each(|(kind, spec)| kubectl.declare(kind, name, spec));
    let delete = |name| kubectl.run(&["delete", "queue,ctopic,csub", name, "--wait=false"]);
    let settled_arn = |name| -> Result<Value> {
        scene.settle("queue", name, WAIT_SECONDS)?;
        Ok(scene.settle("csub", name, WAIT_SECONDS)?.1["status"]["arn"].take())
    };
    kubectl.declare("Broker", "bus", json!({ "storage": { "size": "1Gi" } }))?;
    create(QUEUE)?;
    let arn = settled_arn(QUEUE)?;
    let load = scene.load(&["--hold"])?;

    create("renamed")?;
    delete(QUEUE)?;
    check::same("the subscription", &arn, &settled_arn("renamed")?)?;
    load.finish("objects renamed")?.expect_no_failed_call()
}

pub(super) fn renamed_with_own_broker(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    let mut spec = json!({
        "queueName": QUEUE, "visibilityTimeoutSeconds": 5, "deletionPolicy": "Delete", "bindingSecretName": "binding",
        "broker": { "storage": { "size": "1Gi" } },
    });
    kubectl.declare("Queue", QUEUE, spec.clone())?;
    scene.settle("queue", QUEUE, WAIT_SECONDS)?;
    wait_until_protected(kubectl, "brokers", QUEUE)?;
    let load = scene.load(&["--hold"])?;
    let secrets = || {
        kubectl.run(&["get", "secret", "binding", &format!("{QUEUE}-cmq-ca"), "--output=jsonpath={..data}"])
    };
    let (children, data) = (scene.children()?, secrets()?);

    // Argo CD prunes in the foreground.
    for (old, new, cascade) in
        [(QUEUE, "renamed", "--cascade=background"), ("renamed", QUEUE, "--cascade=foreground")]
    {
        kubectl.declare("Queue", new, spec.clone())?;
        kubectl.run(&["delete", "queue", old, cascade, "--timeout=180s"])?;
        scene.settle("queue", new, WAIT_SECONDS)?;
        check::same(&format!("the children after {cascade}"), &children, &scene.children()?)?;
    }
    load.finish("the Queue renamed twice")?.expect_no_failed_call()?;
    check::that(data == secrets()?, "the CA or the binding changed")?;

    // Without a successor the children stay while the queue drains, and no longer.
    spec["deletionPolicy"] = json!("DeleteIfEmpty");
    kubectl.declare("Queue", QUEUE, spec)?;
    scene.settle("queue", QUEUE, WAIT_SECONDS)?;
    check::same("code of a send", &json!(0), &wire::send(kubectl, QUEUE, QUEUE)?["code"])?;
    kubectl.run(&["delete", "queue", QUEUE, "--cascade=foreground", "--wait=false"])?;
    scene.wait_for_reason("queue", QUEUE, "NotEmpty", WAIT_SECONDS)?;
    check::same("the children of a Queue that drains", &children, &scene.children()?)?;
    kubectl.run(&[
        "patch",
        "queue",
        QUEUE,
        "--type=merge",
        "-p",
        r#"{"spec":{"deletionPolicy":"Delete"}}"#,
    ])?;
    // The keys stay with the kept volume.
    wait::until(
        "the children are gone",
        WAIT_SECONDS,
        || scene.child_names(),
        |left| *left == ["orders-cmq-keys"],
    )
    .map(drop)
}

/// Objects of one name. With the policy `Delete`, a withdrawal would show as a loss.
fn objects(name: &str) -> [(&'static str, Value); 3] {
    let (bus, reference) = (json!({ "name": "bus" }), json!({ "name": name }));
    [
        (
            "Queue",
            json!({ "brokerRef": bus, "queueName": QUEUE, "visibilityTimeoutSeconds": 5, "deletionPolicy": "Delete" }),
        ),
        ("Topic", json!({ "brokerRef": bus, "topicName": "events" })),
        ("Subscription", json!({ "topicRef": reference, "queueRef": reference })),
    ]
}
