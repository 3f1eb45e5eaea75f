//! The example for teams in two namespaces of one Broker, and a user who may edit only one of them.

use serde_json::json;

use super::on_call::fails_with;
use super::service_accounts::{change, start_pod};
use crate::failure::Result;
use crate::kubectl::text;
use crate::plugin::{AS_USER, Plugin};
use crate::scene::Scene;
use crate::sdk::Sdk;
use crate::{check, wait};

const BASE: &str = include_str!("../../../examples/team.yaml");
const BROKER: &str = "shared";
const WAIT_SECONDS: u64 = 180;

/// A namespace with the base, and its programs.
struct Team<'a> {
    scene: Scene<'a>,
    web: Sdk,
    worker: Sdk,
}

pub(super) fn run(platform: &Scene<'_>) -> Result<()> {
    platform.release.upgrade(&["rbac.selfService=true"])?;
    let open = |name| Scene::open(platform.flags, platform.release, name);
    let (staging, prod) = (open("staging")?, open("prod")?);
    let spec = json!({
        "storage": { "size": "1Gi" }, "tls": { "client": {} }, "access": { "serviceAccounts": {} },
        "allowedNamespaces": { "names": [staging.kubectl.namespace(), prod.kubectl.namespace()] },
        "naming": "PerNamespace", "selfService": true, "audit": "Changes",
    });
    platform.kubectl.declare("Broker", BROKER, spec)?;
    let (mut staging, mut prod) = (Team::install(platform, staging)?, Team::install(platform, prod)?);

    staging.publish("of-staging")?;
    prod.publish("of-prod")?;
    let theirs = staging.qualified_name();
    let lookup = prod.worker.call("sqs", "get_queue_url", json!({ "QueueName": theirs }))?;
    lookup.is("NonExistentQueue")?;
    a_member_looks_after_the_own_queues(platform, &mut prod, &theirs)?;
    check::same("staging's message after prod's purge", &"of-staging", &staging.receive(0)?.as_str())?;
    a_grant_ends_on_a_draining_queue(&mut staging)?;

    for team in [staging, prod] {
        team.scene.kubectl.patch("queue", "jobs", &json!({ "spec": { "deletionPolicy": "Delete" } }))?;
        team.scene.kubectl.run(&["delete", "csub,ctopic,cq", "--all", "--timeout=180s"])?;
        team.scene.close()?;
    }
    change(platform, "broker", BROKER, json!({ "selfService": false }))?;
    let binding = platform.kubectl.find("rolebinding", "shared-cmq-self-service")?;
    check::same("the RoleBinding without self-service", &None, &binding)?;
    platform.release.upgrade(&[])
}

impl<'a> Team<'a> {
    fn install(platform: &Scene<'_>, scene: Scene<'a>) -> Result<Self> {
        scene.kubectl.apply(&BASE.replace("platform", platform.kubectl.namespace()))?;
        for (kind, name) in [("queue", "jobs"), ("ctopic", "events"), ("csub", "events-to-jobs")] {
            scene.settle(kind, name, WAIT_SECONDS)?;
        }
        let web = start_pod(platform, &scene, "web", "events")?;
        let worker = start_pod(platform, &scene, "worker", "jobs")?;
        Ok(Self { scene, web, worker })
    }

    fn qualified_name(&self) -> String {
        format!("{}__jobs", self.scene.kubectl.namespace())
    }

    fn publish(&mut self, body: &str) -> Result<()> {
        self.web.call("sns", "publish", json!({ "Message": body }))?.is("Ok").map(drop)
    }

    /// Receives by the short name, as a program without the binding does, and does not delete. Empty if no message came.
    fn receive(&mut self, wait_seconds: u32) -> Result<String> {
        let found = self.worker.call("sqs", "get_queue_url", json!({ "QueueName": "jobs" }))?.is("Ok")?;
        let url = &found.response["QueueUrl"];
        let request = json!({ "QueueUrl": url, "VisibilityTimeout": 1, "WaitTimeSeconds": wait_seconds });
        let received = self.worker.call("sqs", "receive_message", request)?.is("Ok")?;
        Ok(text(&received.response, "/Messages/0/Body").into())
    }
}

fn a_member_looks_after_the_own_queues(
    platform: &Scene<'_>,
    team: &mut Team<'_>,
    theirs: &str,
) -> Result<()> {
    let plugin = Plugin::install(&team.scene)?;
    team.scene.kubectl.run(&["create", "rolebinding", "member", "--clusterrole=edit", "--user=on-call"])?;
    fails_with(platform.kubectl.run(&[AS_USER, "get", "secret/cmq-console"]), "Forbidden")?;
    let (_, queues) = wait::until("self-service", WAIT_SECONDS, || plugin.run(&["queues"]), |_| true)?;
    check::that(queues.contains("jobs-dead") && !queues.contains(theirs), format!("the list: {queues}"))?;
    fails_with(plugin.run(&["peek", theirs]), "exit status")?;

    let fail_and_peek = || team.receive(1).and_then(|_| plugin.run(&["peek", "jobs-dead"]));
    wait::until("the dead letter", WAIT_SECONDS, fail_and_peek, |shown| shown.contains("of-prod"))?;
    check::fact(plugin.run(&["redrive", "jobs-dead"])?.trim());
    check::same("the redriven message", &"of-prod", &team.receive(20)?.as_str())?;
    plugin.run(&["purge", "jobs", "--yes"])?;
    check::same("the purged queue", &"", &team.receive(3)?.as_str())?;

    let (identity, queue) =
        (format!("{}/cmq-console", team.scene.kubectl.namespace()), team.qualified_name());
    let log = || platform.kubectl.run(&["logs", "shared-cmq-0"]);
    let names_both = |log: &String| log.lines().any(|line| line.contains(&identity) && line.contains(&queue));
    wait::until("the audit log names the team", WAIT_SECONDS, log, names_both).map(drop)
}

fn a_grant_ends_on_a_draining_queue(team: &mut Team<'_>) -> Result<()> {
    team.scene.kubectl.run(&["delete", "queue", "jobs", "--wait=false"])?;
    team.scene.wait_for_reason("queue", "jobs", "NotEmpty", WAIT_SECONDS)?;
    team.worker.receive(5)?.is("Ok")?;
    let grants = json!([{ "serviceAccount": "worker", "rights": ["view"] }]);
    team.scene.kubectl.patch("queue", "jobs", &json!({ "spec": { "grants": grants } }))?;
    wait::until(
        "the revocation",
        WAIT_SECONDS,
        || team.worker.receive(0),
        |call| call.code.contains("AccessDenied"),
    )
    .map(drop)
}
