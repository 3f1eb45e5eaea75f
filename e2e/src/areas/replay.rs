//! A second team subscribes to a FIFO topic on three pods, from an hour ago, while publishes go on. It gets each message once, in the
//! order of its group. Neither a new reconcile nor another change of its manifest repeats a message.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;

use serde_json::{Value, json};

use super::service_accounts::run_pod;
use crate::failure::Result;
use crate::kubectl::text;
use crate::program::IDLE;
use crate::scene::Scene;
use crate::sdk::Sdk;
use crate::{check, command, wait};

const BROKER: &str = "shared";
const TOPIC: &str = "payments.fifo";
const QUEUE: &str = "audit.fifo";
const GROUPS: usize = 7;
/// Messages that are published before the second team subscribes.
const HISTORY: usize = 300;
/// Messages that are published after its replay has completed.
const AFTERWARDS: usize = 50;
const WAIT_SECONDS: u64 = 240;

pub(super) fn run(shop: &Scene<'_>) -> Result<()> {
    let bank = Scene::open(shop.flags, shop.release, "replay-bank")?;
    let (mut web, mut worker) = install(shop, &bank)?;

    let (published, stop) = (AtomicUsize::new(0), AtomicBool::new(false));
    thread::scope(|threads| {
        let publisher = threads.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                publish(&mut web, published.load(Ordering::Relaxed))?;
                published.fetch_add(1, Ordering::Relaxed);
            }
            Ok(())
        });
        let subscribed = subscribe_meanwhile(shop, &bank, &published);
        stop.store(true, Ordering::Relaxed);
        publisher.join().expect("the publisher does not panic").and(subscribed)
    })?;
    let total = published.into_inner();
    let received = receive(&mut worker, total)?;
    for group in 0..GROUPS {
        let expected = Vec::from_iter((group..total).step_by(GROUPS));
        let found = Vec::from_iter(received.iter().copied().filter(|number| number % GROUPS == group));
        check::same(&format!("the messages of group {group}"), &expected, &found)?;
    }
    check::fact(format!("{total} messages arrived once and in order"));

    bank.kubectl.patch("csub", "audit", &json!({ "spec": { "deletionPolicy": "Delete" } }))?;
    bank.settle("csub", "audit", WAIT_SECONDS)?;
    // A repeated replay would come before this message of the same group.
    publish(&mut web, total)?;
    check::same("the messages after a change of the manifest", &vec![total], &receive(&mut worker, 1)?)?;

    bank.kubectl.run(&["delete", "csub,cq", "--all", "--timeout=180s"])?;
    bank.close()?;
    the_archive_goes_only_with_consent(shop)
}

/// Returns the programs that publish for the shop, and receive for the bank.
fn install(shop: &Scene<'_>, bank: &Scene<'_>) -> Result<(Sdk, Sdk)> {
    let team = bank.kubectl.namespace();
    let broker = json!({
        "replicas": 3, "storage": { "size": "1Gi" }, "tls": { "client": {} },
        "access": { "serviceAccounts": {} }, "allowedNamespaces": { "names": [team] },
    });
    shop.kubectl.declare("Broker", BROKER, broker)?;
    let fifo = json!({ "deduplicationScope": "MessageGroup", "contentBasedDeduplication": true });
    let topic = json!({
        "brokerRef": { "name": BROKER }, "fifo": fifo, "subscribers": [team],
        "archive": { "retentionSeconds": 86_400, "sharesHistory": true },
        "bindingSecretName": "payments", "grants": [{ "serviceAccount": "web", "rights": ["send"] }],
    });
    shop.kubectl.declare("Topic", TOPIC, topic)?;
    let queue = json!({
        "brokerRef": { "name": BROKER, "namespace": shop.kubectl.namespace() }, "fifo": fifo, "deletionPolicy": "Delete",
        "bindingSecretName": "audit", "grants": [{ "serviceAccount": "worker", "rights": ["receive"] }],
    });
    bank.kubectl.declare("Queue", QUEUE, queue)?;
    shop.settle("broker", BROKER, WAIT_SECONDS)?;
    shop.settle("ctopic", TOPIC, WAIT_SECONDS)?;
    bank.settle("queue", QUEUE, WAIT_SECONDS)?;
    let start = |team: &Scene<'_>, account, binding| {
        run_pod(shop, team, account, binding, team.python_image()?, &IDLE)?;
        Sdk::in_pod(&team.kubectl, account)
    };
    Ok((start(shop, "web", "payments")?, start(bank, "worker", "audit")?))
}

/// Subscribes once there is a history, and returns once new messages have followed the replay.
fn subscribe_meanwhile(shop: &Scene<'_>, bank: &Scene<'_>, published: &AtomicUsize) -> Result<()> {
    let count = || published.load(Ordering::Relaxed);
    let reach = |least| wait::until("publishes go on", WAIT_SECONDS, || Ok(count()), |now| *now >= least);
    reach(HISTORY)?;
    let an_hour_ago = command::output("date", &["--utc", "--date=1 hour ago", "--iso-8601=seconds"])?;
    let spec = json!({
        "topicRef": { "name": TOPIC, "namespace": shop.kubectl.namespace() }, "queueRef": { "name": QUEUE },
        "replay": { "from": an_hour_ago.trim() },
    });
    bank.kubectl.declare("Subscription", "audit", spec)?;
    let status = || Ok(bank.kubectl.get("csub", "audit")?["status"].take());
    let is_completed = |status: &Value| status["replay"]["state"] == "Completed";
    let (_, status) = wait::until("the replay completes", WAIT_SECONDS, status, is_completed)?;
    check::fact(format!("the status of the replay: {}", status["replay"]));
    reach(count() + AFTERWARDS).map(drop)
}

/// The number of a message is its body, and decides its group.
fn publish(web: &mut Sdk, number: usize) -> Result<()> {
    let message = json!({ "Message": number.to_string(), "MessageGroupId": (number % GROUPS).to_string() });
    web.call("sns", "publish", message)?.is("Ok").map(drop)
}

/// Receives and deletes until at least `count` messages have come and the queue is empty, and returns their numbers in that order.
fn receive(worker: &mut Sdk, count: usize) -> Result<Vec<usize>> {
    let mut numbers = Vec::new();
    let drain = || loop {
        let request = json!({ "MaxNumberOfMessages": 10, "WaitTimeSeconds": 2, "VisibilityTimeout": 600 });
        let received = worker.call("sqs", "receive_message", request)?.is("Ok")?.response;
        let Some(messages) = received["Messages"].as_array().filter(|messages| !messages.is_empty()) else {
            return Ok(numbers.len());
        };
        let mut entries = Vec::new();
        for message in messages {
            numbers.push(serde_json::from_str(text(message, "/Body"))?);
            entries
                .push(json!({ "Id": entries.len().to_string(), "ReceiptHandle": message["ReceiptHandle"] }));
        }
        worker.call("sqs", "delete_message_batch", json!({ "Entries": entries }))?.is("Ok")?;
    };
    wait::until("the queue has had every message", WAIT_SECONDS, drain, |received| *received >= count)?;
    Ok(numbers)
}

fn the_archive_goes_only_with_consent(shop: &Scene<'_>) -> Result<()> {
    shop.kubectl.annotate("ctopic", TOPIC, "cmq.dev/reconcile-at=now")?;
    let status = || Ok(shop.kubectl.get("ctopic", TOPIC)?["status"].take());
    let has_history = |status: &Value| status["archive"]["messages"].as_u64() >= Some(HISTORY as u64);
    wait::until("the status shows the archive", WAIT_SECONDS, status, has_history)?;
    shop.kubectl.run(&["delete", "ctopic", TOPIC, "--wait=false"])?;
    let waiting = shop.wait_for_reason("ctopic", TOPIC, "ConsentRequired", WAIT_SECONDS)?;
    check::fact(text(&waiting, "/status/conditions/0/message"));
    shop.kubectl.patch("ctopic", TOPIC, &json!({ "spec": { "deletionPolicy": "Delete" } }))?;
    let find = || shop.kubectl.find("ctopic", TOPIC);
    wait::until("the Topic is gone", WAIT_SECONDS, find, Option::is_none).map(drop)
}
