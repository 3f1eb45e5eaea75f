//! What a platform team puts around a namespace: a LimitRange, a quota, and admission policies.

use serde_json::{Value, json};

use crate::failure::Result;
use crate::kubectl::{self, manifest};
use crate::load::LIGHT;
use crate::scene::{PODS, QUEUE, Scene};
use crate::{check, command, wait};

const REQUIRE_ACCESS: &str = "examples/require-access.yaml";
const WAIT_SECONDS: u64 = 300;

/// A quota refuses the new class: no volume is given up until there is room.
pub(super) fn class_under_quota(scene: &Scene<'_>) -> Result<()> {
    let other = scene.flags.other_class.as_ref().or(scene.flags.growing_class.as_ref());
    let (Some(before), Some(after)) = (other, &scene.flags.fixed_class) else {
        return scene.skip("needs two storage classes (--fixed-class, and --growing-class or --other-class)");
    };
    let kubectl = &scene.kubectl;
    let hard = format!("--hard={after}.storageclass.storage.k8s.io/requests.storage=512Mi");
    kubectl.run(&["create", "quota", "storage", &hard])?;
    scene.queue_with(json!({ "replicas": 3, "storage": { "storageClassName": before } }))?;
    let load = scene.load(&LIGHT)?;
    let of_claims = |path| {
        kubectl.run(&["get", "pvc", "--selector", PODS, &format!("--output=jsonpath={{.items[*].{path}}}")])
    };
    let claims = of_claims("metadata.uid")?;

    scene.change_broker(json!({ "storage": { "storageClassName": after } }))?;
    let broker = scene.wait_for_reason("broker", QUEUE, "QuotaExceeded", WAIT_SECONDS)?;
    says(&broker, "StorageReady", "exceeded quota: storage")?;
    load.wait_until_sending()?;
    check::same("the claims", &claims, &of_claims("metadata.uid")?)?;

    kubectl.run(&["delete", "quota", "storage"])?;
    kubectl.annotate("queue", QUEUE, "cmq.dev/reconcile-at=now")?;
    let are_new = |seen: &String| *seen == [after.as_str(); 3].join(" ");
    wait::until(
        "every volume is of the new class",
        WAIT_SECONDS,
        || of_claims("spec.storageClassName"),
        are_new,
    )?;
    scene.settle("broker", QUEUE, WAIT_SECONDS)?;
    load.wait_until_sending()?;
    load.finish("another storage class under a quota").map(drop)
}

/// The status quotes a LimitRange, and the example policy refuses open Brokers.
pub(super) fn refusals(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    let limits = json!({ "limits": [{ "type": "Container", "default": { "cpu": "200m" } }] });
    let range =
        json!({ "apiVersion": "v1", "kind": "LimitRange", "metadata": { "name": "small" }, "spec": limits });
    kubectl.apply(&range.to_string())?;
    let broker = json!({ "storage": { "size": "1Gi" }, "access": { "anonymous": true } });
    kubectl.declare("Queue", QUEUE, json!({ "broker": broker }))?;
    says(&scene.wait_for_reason("queue", QUEUE, "Refused", WAIT_SECONDS)?, "Ready", "cpu limit")?;

    command::output("kubectl", &["apply", "--filename", REQUIRE_ACCESS])?;
    let is_admitted = |kind, spec| -> Result<bool> {
        let arguments = ["--namespace", kubectl.namespace(), "create", "--dry-run=server", "--filename", "-"];
        match command::output_with_input("kubectl", &arguments, &manifest(kind, "probe", spec).to_string()) {
            Err(failure) if failure.to_string().contains("cmq-require-access") => Ok(false),
            result => result.map(|_| true),
        }
    };
    let open = json!({ "access": { "anonymous": true } });
    wait::until("the policy is in force", 60, || is_admitted("Broker", open.clone()), |admitted| !admitted)?;
    for (kind, spec, expected) in [
        ("Broker", json!({}), true),
        ("Broker", json!({ "access": { "anonymous": false } }), true),
        ("Broker", json!({ "access": { "keysSecretRef": { "name": "keys", "key": "keys" } } }), true),
        ("Queue", json!({}), true),
        ("Queue", json!({ "broker": {} }), true),
        ("Queue", json!({ "broker": open }), false),
        ("Queue", json!({ "brokerRef": { "name": "bus" } }), true),
    ] {
        check::same(&format!("{kind} {spec} is admitted"), &expected, &is_admitted(kind, spec.clone())?)?;
    }
    // An open Queue from before the policy can still be deleted.
    kubectl.run(&["delete", "queue,broker", QUEUE, "--ignore-not-found", "--timeout=120s"])?;
    command::output("kubectl", &["delete", "--filename", REQUIRE_ACCESS])?;
    // The API server enforces a deleted policy for a moment longer, and would refuse the objects of the next area.
    wait::until("the policy has ended", 60, || is_admitted("Broker", open.clone()), |admitted| *admitted)
        .map(drop)
}

fn says(object: &Value, condition: &str, part: &str) -> Result<()> {
    let message = kubectl::condition(object, condition).map_or("", |found| kubectl::text(found, "/message"));
    check::fact(message);
    check::that(message.contains(part), format!("{condition} does not say {part:?}"))
}
