//! Brokers that nobody has told anything about access: who gets in, and that they stay in.

use serde_json::json;

use super::deletion::wait_until_protected;
use super::on_call::fails_with;
use crate::credentials::Binding;
use crate::failure::Result;
use crate::kubectl::manifest;
use crate::program::Program;
use crate::scene::{QUEUE, Scene};
use crate::{check, command, wait};

const SHARED: &str = "shared";
const WAIT_SECONDS: u64 = 180;
/// What the CMQ SDK gets for a key that the broker does not know.
const UNKNOWN_KEY: &str = "refused 4100";
/// What it gets for a queue that its key does not reach.
const NO_QUEUE: &str = "refused 4440";

pub(super) fn run(scene: &Scene<'_>) -> Result<()> {
    let team = Scene::open(scene.flags, scene.release, "closed-team")?;
    let allowed = json!({ "names": [team.kubectl.namespace()] });
    let shared = json!({ "storage": { "size": "1Gi" }, "allowedNamespaces": allowed });
    scene.kubectl.declare("Broker", SHARED, shared)?;
    apply_own(scene)?;

    let program = Program::with_binding(scene, "orders-cmq-queue")?;
    let stranger = Program::stranger(&team, &Binding::of_queue(&scene.kubectl, QUEUE)?.endpoint, QUEUE)?;
    // Argo CD prunes in the foreground.
    for cascade in ["--cascade=background", "--cascade=foreground"] {
        sends(&program, cascade)?;
        check::same("a stranger's receive", &UNKNOWN_KEY, &stranger.cmq(&["take"])?.as_str())?;
        prune(scene, cascade)?;
        apply_own(scene)?;
        sends(&program, "after the revert")?;
        let mut bodies = [program.cmq(&["take"])?, program.cmq(&["take"])?];
        bodies.sort();
        check::same("the messages", &[cascade, "after the revert"].map(String::from), &bodies)?;
    }
    check::same("a stranger's receive", &UNKNOWN_KEY, &stranger.cmq(&["take"])?.as_str())?;

    scene.release.upgrade(&[&format!("defaultBroker={}/{SHARED}", scene.kubectl.namespace())])?;
    lands_on_the_default_broker(scene, &team)?;
    a_team_reaches_only_its_queues(scene, &team)?;
    an_own_broker_stays(scene, &program)?;
    scene.release.upgrade(&[])?;
    cannot_be_moved(scene, &team)?;
    team.kubectl.run(&["delete", "ctopic,queue", "--all", "--timeout=180s"])?;
    team.close().map(drop)
}

/// A Queue with a Broker of its own, which does not ask for one.
fn apply_own(scene: &Scene<'_>) -> Result<()> {
    scene.kubectl.declare("Queue", QUEUE, json!({ "deletionPolicy": "Retain" }))?;
    scene.settle("queue", QUEUE, WAIT_SECONDS).map(drop)
}

/// Waits for the Service, which has its endpoint a little after the pod is ready. A refusal fails at once.
fn sends(program: &Program, body: &str) -> Result<()> {
    let (_, answer) = wait::until("an answer", WAIT_SECONDS, || program.cmq(&["send", body]), |_| true)?;
    check::same("a send with the binding", &"sent", &answer.as_str())
}

/// Deletes the Queue, and waits until only the keys are left beside the volume.
fn prune(scene: &Scene<'_>, cascade: &str) -> Result<()> {
    wait_until_protected(&scene.kubectl, "brokers", QUEUE)?;
    scene.kubectl.run(&["delete", "queue", QUEUE, cascade, "--timeout=180s"])?;
    let left = || Ok(Vec::from_iter(scene.child_names()?.into_iter().filter(|name| name.starts_with(QUEUE))));
    wait::until("only the keys are left", WAIT_SECONDS, left, |left| *left == ["orders-cmq-keys"]).map(drop)
}

fn lands_on_the_default_broker(platform: &Scene<'_>, team: &Scene<'_>) -> Result<()> {
    team.kubectl.declare("Queue", "jobs", json!({ "deletionPolicy": "Delete" }))?;
    team.kubectl.declare("Topic", "events", json!({}))?;
    for (kind, name) in [("queue", "jobs"), ("ctopic", "events")] {
        is_on_the_default_broker(platform, team, kind, name)?;
    }
    team.kubectl.secret_entry("events-cmq-topic", "TOPIC_ARN").map(drop)
}

fn is_on_the_default_broker(platform: &Scene<'_>, team: &Scene<'_>, kind: &str, name: &str) -> Result<()> {
    let (_, object) = team.settle(kind, name, WAIT_SECONDS)?;
    let expected = json!({ "name": SHARED, "namespace": platform.kubectl.namespace() });
    check::same(&format!("the Broker of {kind} {name}"), &expected, &object["spec"]["brokerRef"])?;
    check::same("the team's Brokers", &"", &team.kubectl.run(&["get", "broker", "--output=name"])?.as_str())
}

fn a_team_reaches_only_its_queues(platform: &Scene<'_>, team: &Scene<'_>) -> Result<()> {
    platform.kubectl.declare("Queue", "audit", json!({ "deletionPolicy": "Delete" }))?;
    let (_, audit) = platform.settle("queue", "audit", WAIT_SECONDS)?;
    check::same("the Broker of the other queue", &json!(SHARED), &audit["spec"]["brokerRef"]["name"])?;
    let program = Program::with_binding(team, "jobs-cmq-queue")?;
    sends(&program, "job")?;
    check::same("the team's message", &"job", &program.cmq(&["take"])?.as_str())?;
    check::same("a receive from the other queue", &NO_QUEUE, &program.cmq(&["take", "audit"])?.as_str())
}

/// A Queue from before the default finds its kept volume again.
fn an_own_broker_stays(scene: &Scene<'_>, program: &Program) -> Result<()> {
    sends(program, "kept")?;
    prune(scene, "--cascade=background")?;
    apply_own(scene)?;
    let reference = scene.kubectl.get("queue", QUEUE)?["spec"]["brokerRef"].take();
    check::that(reference.is_null(), format!("the Queue has left its volume for {reference}"))?;
    let (_, body) = wait::until("an answer", WAIT_SECONDS, || program.cmq(&["take"]), |_| true)?;
    check::same("the kept message", &"kept", &body.as_str())
}

/// No way to deliver the manifest again takes the written `brokerRef` away, also when the default is gone.
fn cannot_be_moved(platform: &Scene<'_>, team: &Scene<'_>) -> Result<()> {
    let kubectl = &team.kubectl;
    let jobs = |seconds| {
        manifest("Queue", "jobs", json!({ "deletionPolicy": "Delete", "visibilityTimeoutSeconds": seconds }))
    };
    let stays = || is_on_the_default_broker(platform, team, "queue", "jobs");
    kubectl.apply(&jobs(40).to_string())?;
    stays()?;
    kubectl.apply_server_side(&jobs(50))?;
    stays()?;

    // As Argo CD does with Replace=true.
    let replace = ["--namespace", kubectl.namespace(), "replace", "--filename=-"];
    for object in [jobs(60), manifest("Topic", "events", json!({}))] {
        fails_with(command::output_with_input("kubectl", &replace, &object.to_string()), "brokerRef")?;
    }
    stays()?;
    is_on_the_default_broker(platform, team, "ctopic", "events")
}
