//! What becomes of queues, messages and volumes when objects are deleted.

use serde_json::{Value, json};

use crate::check;
use crate::command;
use crate::failure::Result;
use crate::kubectl::{self, Kubectl};
use crate::scene::{QUEUE, READY_MAX_SECONDS, Scene, Status};
use crate::wait;
use crate::wire;

/// Seconds for a deletion that nothing holds up.
const GONE_WITHIN_SECONDS: u64 = 60;

pub(super) fn policies(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    apply_broker(kubectl, "Delete")?;
    scene.settle("broker", "shared", READY_MAX_SECONDS)?;
    for (name, policy) in [("kept", "Retain"), ("deleted", "Delete"), ("emptied", "DeleteIfEmpty")] {
        apply_queue(kubectl, name, policy)?;
        scene.settle("queue", name, 30)?;
        served(kubectl, name)?;
        check::same("code of a send", &json!(0), &wire::send(kubectl, "shared", name)?["code"])?;
    }

    // The Broker of queues that are in use keeps its children, also if it is deleted in the foreground.
    wait_until_protected(kubectl, "statefulsets", "shared-cmq")?;
    let children = scene.children()?;
    kubectl.run(&["delete", "broker", "shared", "--wait=false", "--cascade=foreground"])?;
    scene.wait_for_reason("broker", "shared", "InUse", 30)?;
    wait::seconds(5);
    check::same("the children of a Broker in use", &children, &scene.children()?)?;
    served(kubectl, "kept")?;

    for name in ["kept", "deleted", "emptied"] {
        kubectl.run(&["delete", "queue", name, "--wait=false"])?;
    }
    gone(kubectl, "queue", "kept")?;
    gone(kubectl, "queue", "deleted")?;
    check::that(wire::attributes(kubectl, "shared", "kept")?.is_some(), "Retain deleted the queue")?;
    check::that(wire::attributes(kubectl, "shared", "deleted")?.is_none(), "Delete left the queue")?;
    scene.wait_for_reason("queue", "emptied", "NotEmpty", 30)?;
    check::that(
        wire::attributes(kubectl, "shared", "emptied")?.is_some(),
        "DeleteIfEmpty deleted a message",
    )?;
    check::same("code of the last delete", &json!(0), &wire::take(kubectl, "shared", "emptied")?["code"])?;
    // Only to save time. The operator may have looked already.
    let _ = kubectl.annotate("queue", "emptied", "cmq.dev/reconcile-at=now");
    gone(kubectl, "queue", "emptied")?;

    // Nothing holds the Broker any more; with `Delete` its volume goes too.
    gone(kubectl, "broker", "shared")?;
    gone(kubectl, "pvc", "data-shared-cmq-0")?;
    retained(scene)
}

/// A kept volume serves the next Broker of its name.
fn retained(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    apply_broker(kubectl, "Retain")?;
    apply_queue(kubectl, "kept", "Retain")?;
    scene.settle("queue", "kept", 60)?;
    served(kubectl, "kept")?;
    check::same("code of a send", &json!(0), &wire::send(kubectl, "shared", "kept")?["code"])?;
    kubectl.run(&["delete", "queue", "kept"])?;
    kubectl.run(&["delete", "broker", "shared"])?;
    gone(kubectl, "statefulset", "shared-cmq")?;
    check::that(kubectl.find("pvc", "data-shared-cmq-0")?.is_some(), "Retain deleted the volume")?;

    apply_broker(kubectl, "Delete")?;
    scene.settle("broker", "shared", 60)?;
    served(kubectl, "kept")?;
    check::same(
        "code of the kept message's delete",
        &json!(0),
        &wire::take(kubectl, "shared", "kept")?["code"],
    )
}

/// Deletions of a Queue with its own Broker that must not take messages along, although its volumes are to be deleted.
pub(super) fn spared(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    let own = json!({ "broker": { "storage": { "size": "1Gi", "deletionPolicy": "Delete" } } });
    kubectl.declare("Queue", "shared", own.clone())?;
    scene.settle("queue", "shared", READY_MAX_SECONDS)?;
    served(kubectl, "shared")?;
    check::same("code of a send", &json!(0), &wire::send(kubectl, "shared", "shared")?["code"])?;

    kubectl.run(&["delete", "queue", "shared", "--wait=false", "--cascade=orphan"])?;
    gone(kubectl, "queue", "shared")?;
    apply_queue(kubectl, "shared", "Delete")?;
    scene.settle("queue", "shared", 30)?;
    check::same("code of the orphan's delete", &json!(0), &wire::take(kubectl, "shared", "shared")?["code"])?;
    kubectl.run(&["delete", "queue", "shared"])?;
    check::that(wire::attributes(kubectl, "shared", "shared")?.is_none(), "the queue was not taken back")?;
    kubectl.run(&["delete", "broker", "shared"])?;
    gone(kubectl, "pvc", "data-shared-cmq-0")?;

    // With a wrong dead-letter queue it is not declared, so a client can take its name. Such a Queue neither
    // makes nor changes a Broker without data: that is made stopped, and started by hand.
    let mut stopped = own.clone();
    stopped["broker"]["stopped"] = json!(true);
    kubectl.declare("Queue", "shared", stopped)?;
    scene.wait_for_reason("queue", "shared", "BrokerStopped", 30)?;
    kubectl.declare("Queue", "elsewhere", json!({ "brokerRef": { "name": "missing" } }))?;
    scene.wait_for_reason("queue", "elsewhere", "BrokerNotFound", 30)?;
    let mut wrong = own;
    wrong["deadLetter"] = json!({ "queueRef": { "name": "elsewhere" }, "maxReceiveCount": 3 });
    kubectl.declare("Queue", "shared", wrong)?;
    scene.wait_for_reason("queue", "shared", "DeadLetterOnOtherBroker", 30)?;
    kubectl.run(&["patch", "broker", "shared", "--type=merge", "-p", r#"{"spec":{"stopped":false}}"#])?;
    let queue = [("queueName", "shared")];
    let create = || wire::call(kubectl, "shared", "CreateQueue", &queue);
    wait::until("a client makes the queue", 60, create, |answer| answer["code"] == 0)?;
    check::same("code of a send", &json!(0), &wire::send(kubectl, "shared", "shared")?["code"])?;
    // The pod may serve a moment before the Queue has its finalizer.
    let finalizers = || Ok(kubectl.get("queue", "shared")?["metadata"]["finalizers"].clone());
    wait::until("the Queue has its finalizer", 30, finalizers, Value::is_array)?;
    kubectl.run(&["delete", "queue", "shared", "--wait=false"])?;
    scene.wait_for_reason("queue", "shared", "InUse", 30)?;
    check::same("code of the client's delete", &json!(0), &wire::take(kubectl, "shared", "shared")?["code"])?;
    wire::call(kubectl, "shared", "DeleteQueue", &queue)?;
    // Only to save time.
    let _ = kubectl.annotate("queue", "shared", "cmq.dev/reconcile-at=now");
    gone(kubectl, "queue", "shared")?;
    gone(kubectl, "pvc", "data-shared-cmq-0")
}

pub(super) fn namespace(scene: &Scene<'_>) -> Result<()> {
    fill_and_delete(&doomed(scene)?)
}

/// The operator has rights in two namespaces only, and one of them is deleted.
pub(super) fn watched_namespace(scene: &Scene<'_>) -> Result<()> {
    let doomed = doomed(scene)?;
    // Those of earlier areas would have to wait.
    let areas =
        || command::output("kubectl", &["get", "queues,brokers", "--all-namespaces", "--output=name"]);
    wait::until("the objects of other areas are gone", 120, areas, String::is_empty)?;
    scene.release.upgrade(&[&format!(
        "watchNamespaces={{{},{}}}",
        doomed.namespace(),
        scene.kubectl.namespace()
    )])?;
    fill_and_delete(&doomed)?;

    scene.release.scale(0)?;
    scene.release.scale(1)?;
    scene.queue_with(json!({}))?;
    scene.kubectl.run(&["delete", "queue", QUEUE, "--wait=false"])?;
    gone(&scene.kubectl, "broker", QUEUE)?;
    let held = || scene.kubectl.run(&["get", "rolebindings", "--output=jsonpath={..finalizers}"]);
    wait::until("no binding is held", GONE_WITHIN_SECONDS, held, String::is_empty)?;
    scene.release.upgrade(&[])
}

fn doomed(scene: &Scene<'_>) -> Result<Kubectl> {
    let namespace = format!("{}-doomed", scene.kubectl.namespace());
    command::output("kubectl", &["create", "namespace", &namespace])?;
    Ok(Kubectl::new(namespace))
}

fn fill_and_delete(doomed: &Kubectl) -> Result<()> {
    let namespace = doomed.namespace();
    apply_broker(doomed, "Retain")?;
    apply_queue(doomed, "orders", "DeleteIfEmpty")?;
    wait::until("the queue is Ready", 60, || doomed.get("queue", "orders"), kubectl::settled)?;
    served(doomed, "orders")?;
    check::same("code of a send", &json!(0), &wire::send(doomed, "shared", "orders")?["code"])?;

    command::output("kubectl", &["delete", "namespace", namespace, "--wait=false"])?;
    let look = || command::output("kubectl", &["get", "namespace", namespace, "--ignore-not-found"]);
    let (took, _) = wait::until("the namespace is gone", 4 * GONE_WITHIN_SECONDS, look, String::is_empty)?;
    check::fact(format!(
        "gone after {:.0} s, with a Broker and a queue that is not empty",
        took.as_secs_f64()
    ));
    Ok(())
}

/// Waits until a dry run of the garbage collector's request is refused. Admission policies find a new CRD only after some seconds.
pub(super) fn wait_until_protected(kubectl: &Kubectl, resource: &str, name: &str) -> Result<()> {
    let object = kubectl.get(resource, name)?;
    let (version, namespace) = (kubectl::text(&object, "/apiVersion"), kubectl.namespace());
    let path = format!("--raw=/apis/{version}/namespaces/{namespace}/{resource}/{name}?dryRun=All");
    let options =
        json!({ "dryRun": ["All"], "preconditions": { "uid": object["metadata"]["uid"] } }).to_string();
    let arguments =
        ["delete", &path, "--filename=-", "--as=system:serviceaccount:kube-system:generic-garbage-collector"];
    let answer = || {
        Ok(command::output_with_input("kubectl", &arguments, &options)
            .unwrap_or_else(|refusal| refusal.to_string()))
    };
    wait::until("the admission policy is in force", 90, answer, |answer| answer.contains("still needs it"))
        .map(drop)
}

/// The Service has its endpoint a little after the pod is ready.
fn served(kubectl: &Kubectl, queue: &str) -> Result<()> {
    let look = || wire::attributes(kubectl, "shared", queue);
    wait::until(&format!("{queue} is served"), 60, look, Option::is_some).map(drop)
}

fn gone(kubectl: &Kubectl, kind: &str, name: &str) -> Result<()> {
    wait::until(
        &format!("{kind} {name} is gone"),
        GONE_WITHIN_SECONDS,
        || Ok(kubectl.find(kind, name)?.map(Status)),
        Option::is_none,
    )
    .map(drop)
}

fn apply_broker(kubectl: &Kubectl, policy: &str) -> Result<()> {
    kubectl.declare("Broker", "shared", json!({ "storage": { "size": "1Gi", "deletionPolicy": policy } }))
}

fn apply_queue(kubectl: &Kubectl, name: &str, policy: &str) -> Result<()> {
    kubectl.declare("Queue", name, json!({ "brokerRef": { "name": "shared" }, "deletionPolicy": policy }))
}
