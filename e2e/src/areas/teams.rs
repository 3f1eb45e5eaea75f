//! The example for teams in two namespaces of one Broker, and a user who may edit only one of them.

use std::process::Command;

use serde_json::json;

use super::on_call::fails_with;
use super::service_accounts::{change, run_pod};
use crate::failure::{Failure, Result};
use crate::kubectl::text;
use crate::plugin::{AS_USER, Plugin};
use crate::program::IDLE;
use crate::scene::Scene;
use crate::sdk::Sdk;
use crate::{check, command, wait};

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
        "storage": { "size": "1Gi" }, "tls": { "client": {} },
        "access": { "serviceAccounts": {}, "mayCreate": [format!("{}/web", prod.kubectl.namespace())] },
        "allowedNamespaces": { "names": [staging.kubectl.namespace(), prod.kubectl.namespace()] },
        "naming": "PerNamespace", "selfService": true, "audit": "Changes",
    });
    platform.kubectl.declare("Broker", BROKER, spec)?;
    platform.kubectl.declare("Broker", "other", json!({ "storage": { "size": "1Gi" } }))?;
    let (mut staging, mut prod) = (Team::install(platform, staging)?, Team::install(platform, prod)?);

    staging.publish("of-staging")?;
    prod.publish("of-prod")?;
    let theirs = staging.qualified_name();
    let lookup = prod.worker.call("sqs", "get_queue_url", json!({ "QueueName": theirs }))?;
    lookup.is("NonExistentQueue")?;
    a_member_looks_after_the_own_queues(platform, &mut prod, &theirs)?;
    check::same("staging's message after prod's purge", &"of-staging", &staging.receive(0)?.as_str())?;
    a_program_creates_a_queue_for_its_team(platform, &mut prod, &mut staging)?;
    a_port_forward_opens_nothing_else(platform, &prod)?;
    a_grant_ends_on_a_draining_queue(&mut staging)?;
    a_removed_team_is_refused_on_an_open_forward(platform, &mut prod, &staging)?;

    for team in [staging, prod] {
        team.scene.kubectl.patch("queue", "jobs", &json!({ "spec": { "deletionPolicy": "Delete" } }))?;
        team.scene.kubectl.run(&["delete", "csub,ctopic,cq", "--all", "--timeout=180s"])?;
        team.scene.close()?;
    }
    // The Role must go even if the operator loses its rights on Roles first.
    platform.release.upgrade(&["rbac.selfService=false"])?;
    platform.wait_for_reason("broker", BROKER, "Forbidden", WAIT_SECONDS)?;
    for kind in ["role", "rolebinding"] {
        let find = || platform.kubectl.find(kind, "shared-cmq-self-service");
        wait::until(&format!("the {kind} goes"), WAIT_SECONDS, find, Option::is_none)?;
    }
    let pod_uid = || platform.kubectl.run(&["get", "pod/shared-cmq-0", "--output=jsonpath={.metadata.uid}"]);
    let before = pod_uid()?;
    change(platform, "broker", BROKER, json!({ "selfService": false }))?;
    wait::until("the pod of self-service is replaced", WAIT_SECONDS, pod_uid, |uid| *uid != before).map(drop)
}

impl<'a> Team<'a> {
    fn install(platform: &Scene<'_>, scene: Scene<'a>) -> Result<Self> {
        scene.kubectl.apply(&BASE.replace("platform", platform.kubectl.namespace()))?;
        for (kind, name) in [("queue", "jobs"), ("ctopic", "events"), ("csub", "events-to-jobs")] {
            scene.settle(kind, name, WAIT_SECONDS)?;
        }
        let start = |account, binding| {
            run_pod(platform, &scene, account, binding, scene.python_image()?, &IDLE)?;
            Sdk::in_pod(&scene.kubectl, account)
        };
        let (web, worker) = (start("web", "events")?, start("worker", "jobs")?);
        Ok(Self { scene, web, worker })
    }

    fn qualified_name(&self) -> String {
        format!("{}__jobs", self.scene.kubectl.namespace())
    }

    /// The flag by which kubectl acts as the team's console account.
    fn as_console(&self) -> String {
        format!("--as=system:serviceaccount:{}:cmq-console", self.scene.kubectl.namespace())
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
    command::while_serving(&mut plugin.command(&["console"]), |link| {
        the_console_shows_one_team(link, &team.qualified_name(), theirs)
    })?;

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

fn a_program_creates_a_queue_for_its_team(
    platform: &Scene<'_>,
    team: &mut Team<'_>,
    other: &mut Team<'_>,
) -> Result<()> {
    let create = json!({ "QueueName": "replies", "tags": { "cmq.dev/grants": "worker:receive" } });
    other.web.call("sqs", "create_queue", create.clone())?.is("AccessDenied")?;
    let url = team.web.call("sqs", "create_queue", create)?.is("Ok")?.response["QueueUrl"].clone();
    team.web.call("sqs", "send_message", json!({ "QueueUrl": url, "MessageBody": "reply" }))?.is("Ok")?;
    let peeked = Plugin::install(&team.scene)?.run(&["peek", "replies"])?;
    check::that(peeked.contains("reply"), format!("the team's view of its queue: {peeked}"))?;

    let broker = json!({ "name": BROKER, "namespace": platform.kubectl.namespace() });
    let grants = json!([{ "serviceAccount": "worker", "rights": ["receive"] }]);
    team.scene.kubectl.declare(
        "Queue",
        "replies",
        json!({ "brokerRef": broker, "grants": grants, "deletionPolicy": "Delete" }),
    )?;
    team.scene.settle("queue", "replies", WAIT_SECONDS)?;
    let received = team
        .worker
        .call("sqs", "receive_message", json!({ "QueueUrl": url, "WaitTimeSeconds": 5 }))?
        .is("Ok")?;
    check::same("the message of the adopted queue", &"reply", &text(&received.response, "/Messages/0/Body"))
}

fn the_console_shows_one_team(link: &str, own: &str, theirs: &str) -> Result<()> {
    let (url, token) = link.split_once("#key=").ok_or_else(|| Failure::new(format!("no link: {link}")))?;
    let get = |path: &str| curl(&["--oauth2-bearer", token, &format!("{url}{path}")]);
    check::that(get("")?.contains("<html"), "the link does not lead to a page")?;
    let queues = get("api/v1/queues")?;
    check::that(queues.contains(own) && !queues.contains(theirs), format!("the console's list: {queues}"))?;
    get(&format!("api/v1/queues/{own}/messages"))?;
    fails_with(get(&format!("api/v1/queues/{theirs}/messages")), "error: 404")?;
    fails_with(curl(&[&format!("{url}api/v1/queues")]), "error: 401")
}

fn a_port_forward_opens_nothing_else(platform: &Scene<'_>, team: &Team<'_>) -> Result<()> {
    let namespace = platform.kubectl.namespace();
    let as_team = team.as_console();
    platform.settle("broker", "other", WAIT_SECONDS)?;
    let other = format!("--raw=/api/v1/namespaces/{namespace}/pods/other-cmq-0/portforward");
    fails_with(platform.kubectl.run(&[&as_team, "get", &other]), "Forbidden")?;
    fails_with(platform.kubectl.run(&[&as_team, "create", &other, "--filename=-"]), "Forbidden")?;

    // kubectl ends a forward when a connection is reset, so each call gets its own.
    for (path, refusal) in
        [("livez", None), ("metrics", Some("error: 403")), ("api/v1/queues", Some("error: 403"))]
    {
        command::while_serving(&mut port_forward(platform, team, ":9326"), |line| {
            let address = forwarded_address(line)?;
            let response = curl(&["--insecure", &format!("https://{address}/{path}")]);
            match refusal {
                Some(refusal) => fails_with(response, refusal),
                None => response.map(drop),
            }
        })?;
    }
    Ok(())
}

fn a_removed_team_is_refused_on_an_open_forward(
    platform: &Scene<'_>,
    team: &mut Team<'_>,
    other: &Team<'_>,
) -> Result<()> {
    let (own, theirs) = (team.scene.kubectl.namespace(), other.scene.kubectl.namespace());
    let allow = |names: &[&str]| {
        change(platform, "broker", BROKER, json!({ "allowedNamespaces": { "names": names } }))
    };
    let namespace = platform.kubectl.namespace();
    let audience = format!("--audience=shared-cmq.{namespace}.svc");
    let token = team.scene.kubectl.run(&["create", "token", "cmq-console", &audience])?;
    command::while_serving(&mut port_forward(platform, team, ":9327"), |line| {
        let url = format!("http://{}/api/v1/queues", forwarded_address(line)?);
        let list = || curl(&["--oauth2-bearer", token.trim(), &url]);
        list()?;
        allow(&[theirs])?;
        wait::until("the refusal", WAIT_SECONDS, || fails_with(list(), "error: 403"), |()| true).map(drop)
    })?;
    // The team's programs can still drain its queue.
    team.worker.receive(0)?.is("Ok")?;
    allow(&[own, theirs])
}

fn port_forward(platform: &Scene<'_>, team: &Team<'_>, port: &str) -> Command {
    let mut command = Command::new("kubectl");
    command.args([&team.as_console(), "--namespace", platform.kubectl.namespace()]);
    command.args(["port-forward", "--address=127.0.0.1", "shared-cmq-0", port]);
    command
}

pub(super) fn forwarded_address(line: &str) -> Result<&str> {
    let address = line.split(' ').find(|word| word.starts_with("127.0.0.1:"));
    address.ok_or_else(|| Failure::new(format!("no port forward: {line}")))
}

pub(super) fn curl(arguments: &[&str]) -> Result<String> {
    command::output("curl", &[&["-fsS", "--noproxy", "*", "-m", "20"], arguments].concat())
}

fn a_grant_ends_on_a_draining_queue(team: &mut Team<'_>) -> Result<()> {
    // With the example's `Retain`, the Queue would go at once.
    team.scene.kubectl.patch("queue", "jobs", &json!({ "spec": { "deletionPolicy": "DeleteIfEmpty" } }))?;
    team.scene.settle("queue", "jobs", WAIT_SECONDS)?;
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
