//! A FIFO queue moves from its own Broker to a shared one in another namespace, by the steps of docs/moving.md.

mod ledger;

use serde_json::{Value, json};

use super::on_call::fails_with;
use crate::failure::Result;
use crate::kubectl::{self, Kubectl, text};
use crate::plugin::Plugin;
use crate::program::Program;
use crate::scene::Scene;
use crate::sdk::Sdk;
use crate::{check, manual, wait};
use ledger::Ledger;

const PAGE: &str = include_str!("../../../docs/moving.md");
const OLD_QUEUES: &str = include_str!("../../../examples/fifo.yaml");
const NEW_QUEUES: &str = include_str!("../../../examples/move.yaml");
const QUEUE: &str = "ledger.fifo";
const DEAD_LETTERS: &str = "ledger-dead.fifo";
const OLD_POD: &str = "ledger-fifo-cmq-0";
const SHARED: &str = "shared";
/// The third team's Queue whose source is the broker's own machine.
const LOCAL: &str = "local";
const DEAD_ROUNDS: usize = 2;
const BACKLOG_ROUNDS: usize = 300;
const WAIT_SECONDS: u64 = 180;

/// The namespaces of the manual, and of a team that has no consent.
struct Teams<'a> {
    platform: &'a Scene<'a>,
    old: Scene<'a>,
    new: Scene<'a>,
    third: Scene<'a>,
}

pub(super) fn moved(platform: &Scene<'_>) -> Result<()> {
    let (flags, release) = (platform.flags, platform.release);
    let (old, new) = (Scene::open(flags, release, "move-old")?, Scene::open(flags, release, "move-new")?);
    let teams = Teams { platform, old, new, third: Scene::open(flags, release, "move-third")? };
    teams.install()?;
    let plugin = Plugin::install(platform)?;
    plugin.authorize(platform, SHARED)?;

    let mut old_producer = program(&teams.old)?.boto3()?;
    let dead = dead_letters(&teams.old.kubectl, &mut old_producer)?;
    let ledger = Ledger::new("live");
    (0..BACKLOG_ROUNDS).try_for_each(|_| ledger.send_round(&mut old_producer))?;

    ledger.while_sending(&mut old_producer, || teams.follow("declare"))?;
    let new_program = program(&teams.new)?;
    let (mut consumer, mut new_producer) = (new_program.boto3()?, new_program.boto3()?);
    ledger.while_receiving(&mut consumer, || {
        ledger.while_sending(&mut old_producer, || {
            teams.follow("agree")?;
            ledger.wait_for(1)?;
            kill(&teams.old.kubectl, OLD_POD)?;
            kill(&platform.kubectl, "shared-cmq-0")?;
            kill(&platform.kubectl, "shared-cmq-1")?;
            ledger.wait_for(ledger.sent())
        })?;
        teams.follow("switch")?;
        ledger.while_sending(&mut new_producer, || {
            ledger.wait_for(ledger.sent() + 1)?;
            teams.the_third_team_gets_nothing(&plugin)?;
            teams.follow("finish")
        })
    })?;
    check::fact(format!("{} messages came in the order of their groups", ledger.sent()));

    let redrive = || plugin.run(&["redrive", &qualified(&teams.new, DEAD_LETTERS)]).map(drop);
    dead.while_receiving(&mut consumer, redrive)?;
    check::fact(format!("{} moved dead letters were redriven", dead.sent()));

    for team in [teams.old, teams.new, teams.third] {
        team.kubectl.run(&["delete", "queues", "--all", "--timeout=180s"])?;
        team.close()?;
    }
    Ok(())
}

impl Teams<'_> {
    /// The shared Broker, the old Queues, and those of the third team, which wants the same messages.
    fn install(&self) -> Result<()> {
        let spec = json!({
            "replicas": 3, "shards": 3, "storage": { "size": "1Gi" }, "naming": "PerNamespace",
            "allowedNamespaces": { "names": [self.new.kubectl.namespace(), self.third.kubectl.namespace()] },
        });
        self.platform.kubectl.declare("Broker", SHARED, spec)?;
        self.old.kubectl.apply(&OLD_QUEUES.replace("broker: {}", "broker: {storage: {size: 1Gi}}"))?;

        let third = &self.third.kubectl;
        third.apply(&self.with_namespaces(NEW_QUEUES))?;
        let key = ["--from-literal=AWS_ACCESS_KEY_ID=AKIDany", "--from-literal=AWS_SECRET_ACCESS_KEY=any"];
        third.run(&["create", "secret", "generic", "key", key[0], key[1]])?;
        let url = "http://127.0.0.1:9324/000000000000/ledger";
        let spec = json!({
            "brokerRef": { "name": SHARED, "namespace": self.platform.kubectl.namespace() },
            "source": { "url": url, "region": "us-east-1", "secretRef": { "name": "key" } },
        });
        third.declare("Queue", LOCAL, spec)?;

        self.old.settle("queue", QUEUE, WAIT_SECONDS)?;
        self.old.settle("queue", DEAD_LETTERS, WAIT_SECONDS)?;
        self.platform.settle("broker", SHARED, WAIT_SECONDS).map(drop)
    }

    fn with_namespaces(&self, text: &str) -> String {
        text.replace("platform", self.platform.kubectl.namespace())
            .replace("billing", self.old.kubectl.namespace())
            .replace("finance", self.new.kubectl.namespace())
    }

    /// Runs a step of the manual.
    fn follow(&self, step: &str) -> Result<()> {
        let example = format!("- <<'END_OF_FILE'\n{NEW_QUEUES}END_OF_FILE");
        let commands = manual::block(PAGE, step)?.replace("examples/move.yaml", &example);
        manual::run(&self.with_namespaces(&commands))
    }

    fn the_third_team_gets_nothing(&self, plugin: &Plugin) -> Result<()> {
        for name in [QUEUE, DEAD_LETTERS] {
            self.third.settle("queue", name, WAIT_SECONDS)?;
            let queue = self.third.wait_for_reason("queue", name, "SourceNotAgreed", WAIT_SECONDS)?;
            check::same("the counts of a source without consent", &Value::Null, &queue["status"]["source"])?;
            let receive = ["receive", &qualified(&self.third, name), "--wait=1"];
            fails_with(plugin.run(&receive), "No message is ready")?;
        }
        let look = || plugin.run(&["queues", &qualified(&self.third, LOCAL), "--output=json"]);
        wait::until("loopback is refused", WAIT_SECONDS, look, |shown| shown.contains("own machine"))
            .map(drop)
    }
}

fn qualified(team: &Scene<'_>, queue: &str) -> String {
    format!("{}__{queue}", team.kubectl.namespace())
}

fn binding(kubectl: &Kubectl, queue: &str) -> Result<String> {
    Ok(text(&kubectl.get("queue", queue)?, "/status/binding/name").to_owned())
}

/// A pod that knows only the binding of its team's queue.
fn program(team: &Scene<'_>) -> Result<Program> {
    Program::with_binding(team, &binding(&team.kubectl, QUEUE)?)
}

/// Sends messages, and receives them without a delete until all are dead letters.
fn dead_letters(kubectl: &Kubectl, client: &mut Sdk) -> Result<Ledger> {
    let dead = Ledger::new("dead");
    (0..DEAD_ROUNDS).try_for_each(|_| dead.send_round(client))?;
    let url = kubectl.secret_entry(&binding(kubectl, DEAD_LETTERS)?, "QUEUE_URL")?;
    let fail_and_count = || {
        client.call(
            "sqs",
            "receive_message",
            json!({ "MaxNumberOfMessages": 10, "VisibilityTimeout": 0 }),
        )?;
        let request = json!({ "QueueUrl": url, "AttributeNames": ["All"] });
        let attributes = client.call("sqs", "get_queue_attributes", request)?.response;
        Ok(text(&attributes, "/Attributes/ApproximateNumberOfMessages").to_owned())
    };
    let all = dead.sent().to_string();
    wait::until("all are dead letters", WAIT_SECONDS, fail_and_count, |count| *count == all)?;
    Ok(dead)
}

/// Kills a pod, and waits until its successor is ready.
fn kill(kubectl: &Kubectl, pod: &str) -> Result<()> {
    let killed = kubectl.get("pod", pod)?;
    kubectl.run(&["delete", "pod", pod, "--force", "--grace-period=0", "--wait=false"])?;
    let is_replaced = || {
        let now = kubectl.get("pod", pod)?;
        Ok(now["metadata"]["uid"] != killed["metadata"]["uid"] && kubectl::is_ready(&now))
    };
    wait::until(&format!("{pod} is back"), WAIT_SECONDS, is_replaced, |is_back| *is_back).map(drop)
}
