//! A team's own chart under `helm upgrade --wait --rollback-on-failure`, which fails and rolls back at the first `Stalled` object.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};

use crate::failure::Result;
use crate::kubectl::manifest;
use crate::load::{LIGHT, Load};
use crate::scene::{PODS, QUEUE, Scene};
use crate::{check, command};

const WAIT_SECONDS: u64 = 180;
/// The queue that has a Broker of its own.
const OWN: &str = "own";

pub(super) fn run(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    kubectl.declare("Broker", "bus", json!({ "storage": { "size": "1Gi" } }))?;
    scene.settle("broker", "bus", WAIT_SECONDS)?;
    let chart = Chart::create(scene)?;
    chart.release("first", None, WAIT_SECONDS)?;
    let load = |object| Load::start(scene, object, &[&LIGHT[..], &["--lease", "5", "--hold"]].concat());
    let loads = [load("first")?, load("first-own")?];
    let pods =
        || kubectl.run(&["get", "pod", "--selector", PODS, "--output=jsonpath={.items[*].metadata.uid}"]);
    let subscription = |name| -> Result<Value> { Ok(kubectl.get("csub", name)?["status"]["arn"].take()) };
    let (before, arn) = (pods()?, subscription("first")?);

    chart.release("second", None, WAIT_SECONDS)?;
    check::same("the subscription after a rename", &arn, &subscription("second")?)?;

    // The API server refuses this hook, so the release fails when the renames are complete.
    let hook = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "data": { "not a key": "" },
        "metadata": { "name": "hook", "annotations": { "helm.sh/hook": "post-upgrade" } },
    });
    is_rolled_back(chart.release("third", Some(hook), WAIT_SECONDS))?;
    for (kind, name) in
        [("queue", "second"), ("queue", "second-own"), ("ctopic", "second"), ("csub", "second")]
    {
        scene.settle(kind, name, WAIT_SECONDS)?;
    }
    check::same("the subscription after a rollback", &arn, &subscription("second")?)?;

    // This Queue is Stalled at once, so the rollback may meet renames that are half done. It cannot end the deletion of an old object.
    let stalled = manifest("Queue", "bus", json!({ "broker": {} }));
    let failure = chart.release("fourth", Some(stalled), 30).err();
    check::that(failure.is_some(), "a release with a Stalled Queue succeeded")?;
    check::fact(format!("after a rollback half way:\n{}", kubectl.run(&["get", "queue,ctopic,csub"])?));

    for load in loads {
        load.wait_until_sending()?;
        let report = load.finish("renamed and rolled back")?;
        report.expect_no_failed_call()?;
        check::same("refused sends", &0, &report.refused)?;
    }
    check::same("the pods", &before, &pods()?)
}

fn is_rolled_back(release: Result<()>) -> Result<()> {
    let said = release.err().map(|failure| failure.to_string()).unwrap_or_default();
    check::that(said.contains("has been rolled back"), format!("the release was not rolled back: {said}"))
}

/// A chart whose templates are plain objects.
struct Chart<'a> {
    folder: PathBuf,
    namespace: &'a str,
}

impl<'a> Chart<'a> {
    fn create(scene: &'a Scene<'_>) -> Result<Self> {
        let folder = scene.flags.artefacts.join("team-chart");
        fs::create_dir_all(folder.join("templates"))?;
        fs::write(folder.join("Chart.yaml"), "{apiVersion: v2, name: team, version: 1.0.0}")?;
        Ok(Self { folder, namespace: scene.kubectl.namespace() })
    }

    /// Installs or upgrades to objects of this name, and one more.
    fn release(&self, name: &str, more: Option<Value>, seconds: u64) -> Result<()> {
        let documents =
            Vec::from_iter(objects(name).into_iter().chain(more).map(|object| format!("{object:#}\n")));
        fs::write(self.folder.join("templates/all.yaml"), documents.join("---\n"))?;
        let (folder, timeout) = (self.folder.to_string_lossy(), format!("--timeout={seconds}s"));
        let upgrade = ["upgrade", "--install", "team", &folder, "--namespace", self.namespace];
        command::output("helm", &[&upgrade[..], &["--wait", "--rollback-on-failure", &timeout]].concat())
            .map(drop)
    }
}

/// One object of each kind that can be renamed. With the policy `Delete`, a withdrawal would show as a loss.
fn objects(name: &str) -> [Value; 4] {
    let (bus, reference) = (json!({ "name": "bus" }), json!({ "name": name }));
    let queue = |name| json!({ "queueName": name, "visibilityTimeoutSeconds": 5, "deletionPolicy": "Delete", "bindingSecretName": name });
    let (mut shared, mut own) = (queue(QUEUE), queue(OWN));
    shared["brokerRef"] = bus.clone();
    own["broker"] = json!({ "storage": { "size": "1Gi" } });
    [
        manifest("Queue", name, shared),
        manifest("Queue", &format!("{name}-own"), own),
        manifest(
            "Topic",
            name,
            json!({ "brokerRef": bus, "topicName": "events", "bindingSecretName": "events" }),
        ),
        manifest("Subscription", name, json!({ "topicRef": reference, "queueRef": reference })),
    ]
}
