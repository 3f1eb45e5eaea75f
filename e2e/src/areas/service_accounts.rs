//! The example for ServiceAccounts, with a second team on the same Broker; and the migration of docs/access.md#migrate-from-access-keys.

use std::panic::resume_unwind;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use serde_json::{Value, json};

use crate::failure::Result;
use crate::kubectl::{self, Kubectl};
use crate::scene::{PODS, Scene};
use crate::sdk::{MOUNT_PATH, Sdk};
use crate::{check, command, program, release, wait};

const EXAMPLE: &str = include_str!("../../../examples/service-accounts.yaml");
const BROKER: &str = "shared";
const QUEUE: &str = "payments";
/// Longer than a rollout, and than the kubelet takes to update a mounted Secret.
const WAIT_SECONDS: u64 = 240;
/// An age at which boto3 renews a key of one hour.
const RENEWAL_AGE_MINUTES: u32 = 55;
const STATIC_SECRET: &str = "a-long-random-text";

pub(super) fn run(shop: &Scene<'_>) -> Result<()> {
    let billing = Scene::open(shop.flags, shop.release, "billing")?;
    install(shop, &billing)?;
    let mut web = start_pod(shop, shop, "web", QUEUE)?;
    let mut worker = start_pod(shop, &billing, "worker", "invoices")?;
    only_granted_calls_succeed(shop, &mut web, &mut worker)?;
    a_removed_grant_ends_a_long_poll(&billing, &mut worker)?;
    a_quota_stops_one_team(&billing, &mut web, &mut worker)?;
    tokens_work_without_the_operator(shop, &mut web)?;
    a_denial_stops_one_identity(shop, &mut web, &mut worker)?;
    a_key_for_a_webhook_changes_no_binding(shop, &billing, &mut worker)?;
    billing.kubectl.run(&["delete", "queues", "--all"])?;
    billing.close().map(drop)
}

/// The example without its pod, and the pod.
fn example() -> (&'static str, &'static str) {
    EXAMPLE.rsplit_once("---\n").expect("the pod is the last document")
}

fn install(shop: &Scene<'_>, billing: &Scene<'_>) -> Result<()> {
    let team = billing.kubectl.namespace();
    let quota = format!(
        "  allowedNamespaces: {{names: [{team}]}}\n  quotas:\n    - {{namespace: {team}, queues: 1, backlog: 64Ki}}"
    );
    shop.kubectl
        .apply(&example().0.replace("billing", team).replace("10Gi", "1Gi").replace("  quotas:", &quota))?;
    shop.kubectl.declare(
        "Topic",
        "news",
        json!({ "brokerRef": { "name": BROKER }, "grants": grant("web", &["send"]) }),
    )?;
    let broker = json!({ "name": BROKER, "namespace": shop.kubectl.namespace() });
    let grants = grant("worker", &["send", "receive"]);
    let spec = json!({ "brokerRef": broker, "bindingSecretName": "invoices", "grants": grants, "deletionPolicy": "Delete" });
    billing.kubectl.declare("Queue", "invoices", spec)?;
    shop.settle("queue", QUEUE, WAIT_SECONDS)?;
    billing.settle("queue", "invoices", WAIT_SECONDS)?;
    billing.kubectl.declare("Queue", "one-too-many", json!({ "brokerRef": broker }))
}

fn grant(account: &str, rights: &[&str]) -> Value {
    json!([{ "serviceAccount": account, "rights": rights }])
}

pub(super) fn change(scene: &Scene<'_>, kind: &str, name: &str, spec: Value) -> Result<()> {
    scene.kubectl.patch(kind, name, &json!({ "spec": spec }))?;
    scene.settle(kind, name, WAIT_SECONDS).map(drop)
}

/// Starts the example's pod for a ServiceAccount of `team`, and boto3 with its credentials.
fn start_pod(owner: &Scene<'_>, team: &Scene<'_>, account: &str, binding: &str) -> Result<Sdk> {
    run_pod(owner, team, account, binding, &team.flags.busybox_image, &["sh", "-c", "sleep 3600"])?;
    Sdk::of_pod(team.flags, &team.kubectl, account)
}

/// Starts the example's pod with another image and command. It has the name of its ServiceAccount.
pub(super) fn run_pod(
    owner: &Scene<'_>,
    team: &Scene<'_>,
    account: &str,
    binding: &str,
    image: &str,
    command: &[&str],
) -> Result<()> {
    let domain = format!("{}.svc", owner.kubectl.namespace());
    let yaml = example().1.replace("web", account).replace(QUEUE, binding).replace("default.svc", &domain);
    let convert = [
        "create",
        "--namespace",
        team.kubectl.namespace(),
        "--dry-run=client",
        "--output=json",
        "--filename=-",
    ];
    let mut pod: Value = serde_json::from_str(&command::output_with_input("kubectl", &convert, &yaml)?)?;
    pod["spec"]["terminationGracePeriodSeconds"] = json!(1);
    let container = &mut pod["spec"]["containers"][0];
    (container["image"], container["command"]) = (json!(image), json!(command));
    container["securityContext"] = program::restricted();
    team.kubectl.apply(
        &json!({ "apiVersion": "v1", "kind": "ServiceAccount", "metadata": { "name": account } }).to_string(),
    )?;
    team.kubectl.apply(&pod.to_string())?;
    wait::until("the pod runs", WAIT_SECONDS, || team.kubectl.get("pod", account), kubectl::is_ready)
        .map(drop)
}

fn only_granted_calls_succeed(shop: &Scene<'_>, web: &mut Sdk, worker: &mut Sdk) -> Result<()> {
    let binding = shop.kubectl.get("secret", QUEUE)?["data"].take();
    check::that(
        binding["AWS_ACCESS_KEY_ID"].is_null() && binding["password"].is_null(),
        "the binding has a key",
    )?;
    let identity = format!("{}/web", shop.kubectl.namespace());
    let caller = web.call("sts", "get_caller_identity", json!({}))?.is("Ok")?;
    check::that(kubectl::text(&caller.response, "/Arn").ends_with(&identity), format!("{caller:?}"))?;
    web.send("paid")?.is("Ok")?;
    check::fact(format!("a receive without the right: {}", web.receive(0)?.is("AccessDenied")?.response));

    let (_, topic) = shop.settle("ctopic", "news", WAIT_SECONDS)?;
    let publication = json!({ "TopicArn": topic["status"]["arn"], "Message": "m" });
    web.call("sns", "publish", publication.clone())?.is("Ok")?;
    worker.call("sns", "publish", publication)?.is("NotFound")?;
    let url = format!("{}/000000000000/{QUEUE}", kubectl::text(&topic, "/status/address"));
    let received = worker.call("sqs", "receive_message", json!({ "QueueUrl": url }))?.is("Ok")?;
    check::same("the other team's message", &"paid", &kubectl::text(&received.response, "/Messages/0/Body"))?;

    let log = || shop.kubectl.run(&["logs", &format!("{BROKER}-cmq-0")]);
    let has_refusal =
        |log: &String| log.lines().any(|line| line.contains("ReceiveMessage") && line.contains(&identity));
    wait::until("the audit log has the refusal", WAIT_SECONDS, log, has_refusal).map(drop)
}

fn a_removed_grant_ends_a_long_poll(billing: &Scene<'_>, worker: &mut Sdk) -> Result<()> {
    let poll = thread::scope(|scope| {
        let poll = scope.spawn(|| worker.receive(20));
        wait::seconds(2);
        change(billing, "queue", "invoices", json!({ "grants": grant("worker", &["send", "manage"]) }))?;
        poll.join().unwrap_or_else(|panic| resume_unwind(panic))
    })?;
    let seconds = poll.is("AccessDenied")?.seconds;
    check::fact(format!("a long poll whose grant was removed after 2 s ended after {seconds:.1} s"));
    check::that(seconds < 20.0, "the long poll ran to its end")
}

fn a_quota_stops_one_team(billing: &Scene<'_>, web: &mut Sdk, worker: &mut Sdk) -> Result<()> {
    billing.wait_for_reason("queue", "one-too-many", "QuotaExceeded", WAIT_SECONDS)?;
    let body = "x".repeat(64 << 10);
    wait::until("the backlog is full", WAIT_SECONDS, || worker.send(&body), |sent| sent.code == "OverLimit")?;
    web.send(&body)?.is("Ok")?;
    worker.call("sqs", "purge_queue", json!({}))?.is("Ok")?;
    wait::until("a purge makes room", WAIT_SECONDS, || worker.send("m"), |sent| sent.code == "Ok").map(drop)
}

/// A restarted broker accepts earlier temporary keys, and issues new ones.
fn tokens_work_without_the_operator(shop: &Scene<'_>, web: &mut Sdk) -> Result<()> {
    shop.release.scale(0)?;
    shop.kubectl.run(&["delete", "pod", "--selector", PODS])?;
    let mut restarted = Sdk::of_pod(shop.flags, &shop.kubectl, "web")?;
    wait::until("a new exchange", WAIT_SECONDS, || restarted.send("m"), |sent| sent.code == "Ok")?;
    web.send("m")?.is("Ok")?;
    without_the_api_server(shop, || a_key_is_renewed(web))?;
    shop.release.scale(1)
}

fn without_the_api_server(scene: &Scene<'_>, step: impl FnOnce() -> Result<()>) -> Result<()> {
    let (Some(stop), Some(start)) = (&scene.flags.api_server_stop, &scene.flags.api_server_start) else {
        check::fact("NOT tried: an outage of the API server, which needs --api-server-stop");
        return step();
    };
    let probe = || scene.kubectl.run(&["get", "--raw=/readyz", "--request-timeout=3s"]);
    let check_outage = || check::that(probe().is_err(), "the API server responds after --api-server-stop");
    command::output("sh", &["-c", stop])?;
    let outcome = check_outage().and_then(|()| step()).and_then(|()| check_outage());
    command::output("sh", &["-c", start])?;
    wait::until("the API server is back", WAIT_SECONDS, probe, |_| true)?;
    outcome
}

fn a_key_is_renewed(sdk: &mut Sdk) -> Result<()> {
    let old = sdk.send("m")?.is("Ok")?.key;
    sdk.set_renewal_clock(RENEWAL_AGE_MINUTES)?;
    let new = sdk.send("m")?.is("Ok")?.key;
    sdk.set_renewal_clock(0)?;
    check::that(new != old, format!("the SDK still signs with {old:?}"))
}

fn a_denial_stops_one_identity(shop: &Scene<'_>, web: &mut Sdk, worker: &mut Sdk) -> Result<()> {
    change(
        shop,
        "broker",
        BROKER,
        json!({ "access": { "deny": [format!("{}/web", shop.kubectl.namespace())] } }),
    )?;
    refresh_mounts(&shop.kubectl)?;
    wait::until("the denial", WAIT_SECONDS, || web.send("m"), |sent| sent.code.contains("AccessDenied"))?;
    worker.send("m")?.is("Ok").map(drop)
}

/// The Broker's first key is of no use to the teams, whose pods must keep starting with their tokens.
fn a_key_for_a_webhook_changes_no_binding(
    shop: &Scene<'_>,
    billing: &Scene<'_>,
    worker: &mut Sdk,
) -> Result<()> {
    let queues = [(shop, QUEUE), (billing, "invoices")];
    let bindings = || -> Result<Vec<Value>> {
        queues.iter().map(|(team, name)| Ok(team.kubectl.get("secret", name)?["data"].take())).collect()
    };
    let before = bindings()?;
    let key = format!("{{id: AKIDhooks, secret: {STATIC_SECRET}, serviceAccount: other/hooks, inbox: true}}");
    shop.kubectl.run(&["create", "secret", "generic", "keys", &format!("--from-literal=keys=- {key}")])?;
    change(
        shop,
        "broker",
        BROKER,
        json!({ "access": { "keysSecretRef": { "name": "keys", "key": "keys" } } }),
    )?;
    // A change of each Queue shows that the operator has looked at its binding since the rollout.
    for (team, name) in queues {
        change(team, "queue", name, json!({ "retentionSeconds": 400_000 }))?;
    }
    check::same("the bindings", &before, &bindings()?)?;
    wait::until("a send with the token", WAIT_SECONDS, || worker.send("m"), |sent| sent.code == "Ok")
        .map(drop)
}

/// Any change of a pod makes the kubelet update its mounted Secrets now, instead of within a minute or two.
fn refresh_mounts(kubectl: &Kubectl) -> Result<()> {
    kubectl.run(&["annotate", "pod", "--selector", PODS, "refreshed=true"]).map(drop)
}

pub(super) fn migrate(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    kubectl.run(&[
        "create",
        "secret",
        "generic",
        "keys",
        &format!("--from-literal=keys=- {{id: AKIDold, secret: {STATIC_SECRET}}}"),
    ])?;
    let access = json!({ "keysSecretRef": { "name": "keys", "key": "keys" } });
    let spec =
        json!({ "replicas": 3, "storage": { "size": "1Gi" }, "tls": { "client": {} }, "access": access });
    kubectl.declare("Broker", BROKER, spec)?;
    kubectl.declare(
        "Queue",
        QUEUE,
        json!({ "brokerRef": { "name": BROKER }, "bindingSecretName": QUEUE }),
    )?;
    scene.settle("broker", BROKER, WAIT_SECONDS)?;

    let mut old = start_pod(scene, scene, "old", QUEUE)?;
    while_sending(&mut old, || {
        change(scene, "broker", BROKER, json!({ "access": { "serviceAccounts": {} } }))?;
        change(
            scene,
            "queue",
            QUEUE,
            json!({ "grants": grant("web", &["send"]), "bindingCredentials": "ServiceAccount" }),
        )
    })?;
    let mut web = start_pod(scene, scene, "web", QUEUE)?;
    web.send("m")?.is("Ok")?;
    no_secret_is_shown(scene)?;
    while_sending(&mut web, || {
        change(scene, "broker", BROKER, json!({ "access": { "keysSecretRef": null } }))
    })?;
    old.send("m")?.is("InvalidClientTokenId").map(drop)
}

/// Searches what a user without the right to read Secrets can see, and the binding, which teams may copy.
fn no_secret_is_shown(scene: &Scene<'_>) -> Result<()> {
    let kubectl = &scene.kubectl;
    let token = kubectl.run(&["exec", "web", "--", "cat", &format!("{MOUNT_PATH}/token")])?;
    let access = kubectl.get("secret", &format!("{BROKER}-cmq-access"))?;
    let secrets = [
        ("the static secret", STATIC_SECRET),
        ("the token's signature", token.trim().rsplit('.').next().unwrap_or_default()),
        ("the signing key", kubectl::text(&access, "/data/signing.key")),
    ];
    let decoded = "--output=go-template={{range .data}}{{base64decode .}} {{end}}";
    for (place, text) in [
        (
            "objects or events",
            kubectl.json(&["get", "broker,queue,statefulset,pod,configmap,event"])?.to_string(),
        ),
        ("the binding", kubectl.run(&["get", "secret", QUEUE, decoded])?),
        ("a broker's log", kubectl.run(&["logs", "--tail=-1", "--selector", PODS])?),
        (
            "the operator's log",
            scene.release.kubectl.run(&["logs", "--tail=-1", "--selector", release::PODS])?,
        ),
    ] {
        check::that(!text.is_empty(), format!("nothing to search in {place}"))?;
        for (name, secret) in secrets {
            check::that(!text.contains(secret), format!("{name} is in {place}"))?;
        }
    }
    Ok(())
}

/// Fails if any send fails during the step.
fn while_sending(sdk: &mut Sdk, step: impl FnOnce() -> Result<()>) -> Result<()> {
    let (running, stop) = mpsc::channel::<()>();
    thread::scope(|scope| {
        let sender = scope.spawn(move || -> Result<u64> {
            let mut sent = 0;
            while stop.recv_timeout(Duration::from_millis(50)) == Err(RecvTimeoutError::Timeout) {
                sdk.send("m")?.is("Ok")?;
                sent += 1;
            }
            Ok(sent)
        });
        let outcome = step();
        drop(running);
        let sent = sender.join().unwrap_or_else(|panic| resume_unwind(panic))?;
        check::fact(format!("{sent} sends during a rollout, and none failed"));
        outcome.and(check::that(sent > 0, "nothing was sent during the rollout"))
    })
}
