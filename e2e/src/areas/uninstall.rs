//! The end of a release.

use serde_json::json;

use crate::check;
use crate::command;
use crate::failure::Result;
use crate::inventory::Inventory;
use crate::kubectl::{self, Kubectl};
use crate::release::Release;
use crate::scene::{AREAS, READY_MAX_SECONDS};
use crate::wait;

/// What stays on purpose, and what the API server makes of it.
const DEFINITIONS: [&str; 5] = [
    "CustomResourceDefinition /brokers.cmq.dev",
    "CustomResourceDefinition /queues.cmq.dev",
    "CustomResourceDefinition /subscriptions.cmq.dev",
    "CustomResourceDefinition /topics.cmq.dev",
    "APIService /v1alpha1.cmq.dev",
];

/// Refused while there is a Broker; then everything goes but the definitions, which this removes in the end.
pub(crate) fn run(release: &Release<'_>, before: &Inventory) -> Result<()> {
    // Only with a cluster does the chart render another policy.
    release.upgrade(&["uninstall.policy=Orphan"])?;
    check::that(release.hooks()?.contains("--policy=orphan"), "the hook does not follow uninstall.policy")?;
    release.upgrade(&[])?;

    let namespace = "cmq-e2e-last";
    command::output("kubectl", &["create", "namespace", namespace])?;
    let last = Kubectl::new(namespace);
    last.declare("Broker", "last", json!({ "storage": { "size": "1Gi" } }))?;
    wait::until("the Broker is Ready", READY_MAX_SECONDS, || last.get("broker", "last"), kubectl::settled)?;

    let areas = || command::output("kubectl", &["get", "namespaces", "--selector", AREAS, "--output=name"]);
    wait::until("the namespaces of the areas are gone", 120, areas, String::is_empty)?;
    check::that(release.uninstall().is_err(), "helm uninstall succeeded while there was a Broker")?;
    let log = release.kubectl.run(&["logs", "job/cmq-operator-uninstall"])?;
    check::that(log.contains("cmq-e2e-last/last"), format!("the refusal does not name the Broker: {log}"))?;
    release.wait_for_pods(1)?;
    // The refusal does not block an upgrade.
    release.upgrade(&[])?;

    last.run(&["delete", "broker", "last", "--timeout=60s"])?;
    let kept = || last.run(&["get", "pvc,secret", "--output=name"]);
    let expected = "persistentvolumeclaim/data-last-cmq-0\nsecret/last-cmq-keys\n";
    wait::until("only the claim and its keys are kept", 60, kept, |kept| kept == expected)?;
    command::output("kubectl", &["delete", "namespace", namespace, "--timeout=90s"])?;
    release.uninstall()?;
    command::output("kubectl", &["delete", "namespace", release.kubectl.namespace(), "--timeout=90s"])?;

    let left = || Ok(Inventory::take()?.beyond(before));
    let good = |left: &Vec<String>| left.iter().all(|object| DEFINITIONS.contains(&object.as_str()));
    let (_, left) = wait::until("nothing is left but the definitions", 120, left, good)?;
    check::fact(format!("left: {}", left.join(", ")));
    let missing = before.beyond(&Inventory::take()?);
    check::that(missing.is_empty(), format!("gone that was there before: {missing:?}"))?;
    let definitions = [
        "delete",
        "crd",
        "brokers.cmq.dev",
        "queues.cmq.dev",
        "topics.cmq.dev",
        "subscriptions.cmq.dev",
        "--ignore-not-found",
        "--timeout=60s",
    ];
    command::output("kubectl", &definitions).map(drop)
}
