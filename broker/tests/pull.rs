//! A real broker drains queues of a second one, both on loopback.

use std::time::Duration;

use cmq_admin::moving::SourceKey;
use cmq_admin::topics::Secret;
use cmq_harness::cmq::Client;
use cmq_harness::process::{Program, Server};
use cmq_harness::{admin, sqs};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

const SOON: Duration = Duration::from_secs(60);
const SHOP: &str = "shop";

struct Broker {
    server: Server,
    client: Client,
    admin: Client,
    _dir: TempDir,
}

/// Each queue needs a secret of its own.
fn secret(queue: &str) -> String {
    format!("a-made-up-secret-that-is-long-enough-{queue}")
}

fn with(mut object: Value, more: Value) -> Value {
    object.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    object
}

impl Broker {
    async fn start(flags: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let program =
            Program::new(env!("CARGO_BIN_EXE_cmq-broker")).with(&["--push-loopback-only"]).with(flags);
        let server = program.start(&dir.path().join("data"), &dir.path().join("log")).await.unwrap();
        let (client, admin) =
            (Client::of_cluster([server.client], SOON), Client::of_cluster([server.admin.unwrap()], SOON));
        Self { server, client, admin, _dir: dir }
    }

    async fn call(&mut self, method: &str, path: &str, body: Value) -> Value {
        admin::call(&mut self.admin, method, path, &body).await.unwrap()
    }

    /// `name` is that on the wire, and `links` has the source or the drain secret.
    async fn declare(&mut self, name: &str, mut spec: Value, links: Value) {
        spec["queueName"] = name.into();
        if name.ends_with(".fifo") {
            spec["fifo"] = json!({"contentBasedDeduplication": true, "deduplicationScope": "MessageGroup"});
        }
        let object = json!({"namespace": SHOP, "name": name.trim_end_matches(".fifo"), "spec": spec});
        let answer = self.call("POST", "declare", json!({"queues": [with(object, links)]})).await;
        assert_eq!(answer["problems"], json!([]));
    }

    async fn agree(&mut self, name: &str, spec: Value) {
        let spec = with(spec, json!({"drainTo": {"name": "new"}}));
        self.declare(name, spec, json!({"drainSecret": secret(name)})).await;
    }

    /// Has `name` drain the queue `from` of `source`, with the key of the queue `key_of`.
    async fn pull(&mut self, name: &str, spec: Value, source: &Broker, from: &str, key_of: &str) {
        let url = format!("http://{}/000000000000/{from}", source.server.client);
        let key = SourceKey::of_drain(Secret(secret(key_of)));
        let spec = with(spec, json!({"source": {"queueRef": {"name": "old"}}}));
        self.declare(name, spec, json!({"source": {"url": url, "key": key}})).await;
    }

    async fn sqs(&mut self, action: &str, queue: &str, parameters: Value) -> Result<Value, sqs::Refusal> {
        let url = format!("http://localhost/000000000000/{queue}");
        sqs::call(&mut self.client, action, &with(parameters, json!({"QueueUrl": url}))).await.unwrap()
    }

    async fn send(&mut self, queue: &str, group: &str, body: &str) -> Result<Value, sqs::Refusal> {
        self.sqs("SendMessage", queue, json!({"MessageBody": body, "MessageGroupId": group})).await
    }

    /// Receives and deletes so many messages.
    async fn take(&mut self, queue: &str, count: usize) -> Vec<Value> {
        let (mut all, began) = (Vec::new(), Instant::now());
        let ask = json!({
            "MaxNumberOfMessages": 10, "WaitTimeSeconds": 1, "AttributeNames": ["All"], "MessageAttributeNames": ["All"],
        });
        while all.len() < count {
            assert!(began.elapsed() < SOON, "{all:?}");
            let answer = self.sqs("ReceiveMessage", queue, ask.clone()).await.unwrap();
            for message in answer["Messages"].as_array().into_iter().flatten() {
                let handle = json!({"ReceiptHandle": message["ReceiptHandle"]});
                self.sqs("DeleteMessage", queue, handle).await.unwrap();
                all.push(message.clone());
            }
        }
        all
    }

    /// Waits until the description of a queue has a value, and returns it all.
    async fn until(&mut self, queue: &str, pointer: &str, wanted: Value) -> Value {
        let began = Instant::now();
        loop {
            let details = self.call("GET", &format!("queues/{queue}"), Value::Null).await;
            if details.pointer(pointer) == Some(&wanted) {
                return details;
            }
            assert!(began.elapsed() < SOON, "{pointer} is not {wanted}: {details}");
            sleep(Duration::from_millis(50)).await;
        }
    }

    async fn until_source(&mut self, queue: &str, state: &str) -> Value {
        self.until(queue, "/source/state", state.into()).await["source"].clone()
    }

    async fn has_problem(&mut self) -> bool {
        self.call("GET", "problems", Value::Null).await.to_string().contains("source_failing")
    }
}

async fn brokers() -> (Broker, Broker) {
    (Broker::start(&[]).await, Broker::start(&[]).await)
}

fn bodies<'a>(messages: &'a [Value], group: &str) -> Vec<&'a str> {
    let own = messages.iter().filter(|message| message["Attributes"]["MessageGroupId"] == group);
    own.map(|message| message["Body"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn a_message_keeps_what_it_carries_and_is_not_delayed_again() {
    let (mut old, mut new) = brokers().await;
    old.agree("old", json!({})).await;
    let attributes = json!({
        "colour": {"DataType": "String.name", "StringValue": "blue"}, "key": {"DataType": "Binary", "BinaryValue": "/v8="},
    });
    let trace = "Root=1-5759e988-bd862e3fe1be46a994272793";
    let message = json!({
        "MessageBody": "tea", "MessageGroupId": "a", "MessageAttributes": attributes,
        "MessageSystemAttributes": {"AWSTraceHeader": {"DataType": "String", "StringValue": trace}},
    });
    old.sqs("SendMessage", "old", message).await.unwrap();
    let sent_ms = old.until("old", "/counts/ready", json!(1)).await["counts"]["oldestSentMs"].to_string();
    sleep(Duration::from_millis(20)).await;

    new.pull("new", json!({"delaySeconds": 900}), &old, "old", "old").await;
    let message = new.take("new", 1).await.remove(0);
    assert_eq!((&message["Body"], &message["MessageAttributes"]), (&json!("tea"), &attributes));
    let kept = ["MessageGroupId", "AWSTraceHeader", "SentTimestamp"]
        .map(|name| message["Attributes"][name].as_str());
    assert_eq!(kept, [Some("a"), Some(trace), Some(sent_ms.as_str())]);
    let source = new.until_source("new", "drained").await;
    assert!(source["lastMoveMs"].is_u64() && !source.to_string().contains(&secret("old")), "{source}");
}

#[tokio::test]
async fn fifo_groups_keep_their_order_and_no_direct_send_overtakes() {
    let (mut old, mut new) = brokers().await;
    old.agree("old.fifo", json!({})).await;
    let numbers = Vec::from_iter((0..60).map(|number| number.to_string()));
    for number in &numbers {
        for group in ["a", "b", "c"] {
            old.send("old.fifo", group, number).await.unwrap();
        }
    }
    new.pull("new.fifo", json!({"paused": true}), &old, "old.fifo", "old.fifo").await;
    assert_eq!(new.until_source("new.fifo", "waiting").await["counts"]["ready"], 180);
    let refusal = new.send("new.fifo", "a", "early").await.unwrap_err();
    assert!(refusal.answer.contains("RequestThrottled") && refusal.answer.contains("source"), "{refusal:?}");

    new.pull("new.fifo", json!({}), &old, "old.fifo", "old.fifo").await;
    let messages = new.take("new.fifo", 180).await;
    for group in ["a", "b", "c"] {
        assert_eq!(bodies(&messages, group), numbers);
    }
    new.until_source("new.fifo", "drained").await;
    old.server.kill();
    new.until_source("new.fifo", "failing").await;
    new.send("new.fifo", "a", "late").await.unwrap();
}

#[tokio::test]
async fn a_source_that_is_not_found_lets_no_direct_send_overtake() {
    let (mut old, mut new) = brokers().await;
    old.declare("old.fifo", json!({}), json!({})).await;
    old.send("old.fifo", "a", "first").await.unwrap();
    let url = format!("http://{}/000000000000/misspelled.fifo", old.server.client);
    let key = SourceKey { id: "made-up".into(), secret: Secret(secret("old")), session_token: None };
    let spec = json!({"source": {"url": url, "secretRef": {"name": "key"}}});
    new.declare("new.fifo", spec, json!({"source": {"url": url, "key": key}})).await;
    let source = new.until_source("new.fifo", "failing").await;
    assert!(source["reason"].as_str().unwrap().contains("does not exist"), "{source}");
    let refusal = new.send("new.fifo", "a", "second").await.unwrap_err();
    assert!(refusal.answer.contains("RequestThrottled"), "{refusal:?}");
}

#[tokio::test]
async fn a_refused_message_stays_at_the_source_with_the_rest_of_its_group() {
    let (mut old, mut new) = brokers().await;
    old.agree("old.fifo", json!({})).await;
    let large = "x".repeat(2_000);
    for (group, body) in [("a", "before"), ("a", large.as_str()), ("a", "behind"), ("b", "other")] {
        old.send("old.fifo", group, body).await.unwrap();
    }
    new.pull("new.fifo", json!({"maxMessageBytes": 1_024}), &old, "old.fifo", "old.fifo").await;
    let messages = new.take("new.fifo", 2).await;
    assert_eq!([bodies(&messages, "a"), bodies(&messages, "b")], [["before"], ["other"]]);
    let source = new.until_source("new.fifo", "failing").await;
    assert!(source["reason"].as_str().unwrap().contains("the queue allows 1024"), "{source}");
    assert!(new.has_problem().await);
    let counts = old.until("old.fifo", "/counters/deleted", json!(2)).await["counts"].clone();
    assert_eq!(counts["ready"].as_u64().unwrap() + counts["inFlight"].as_u64().unwrap(), 2);
}

#[tokio::test]
async fn a_wrong_key_is_a_problem_until_it_is_replaced() {
    let (mut old, mut new) = brokers().await;
    old.agree("old", json!({})).await;
    old.send("old", "a", "tea").await.unwrap();
    new.pull("new", json!({}), &old, "old", "another").await;
    let source = new.until_source("new", "failing").await;
    assert!(source["reason"].as_str().unwrap().contains("does not accept the key"), "{source}");
    assert!(new.has_problem().await);

    new.pull("new", json!({}), &old, "old", "old").await;
    new.until_source("new", "drained").await;
    assert_eq!(bodies(&new.take("new", 1).await, "a"), ["tea"]);
    assert!(!new.has_problem().await);
}

#[tokio::test]
async fn a_queue_that_is_its_own_source_keeps_its_messages() {
    let mut broker = Broker::start(&[]).await;
    broker.declare("own", json!({}), json!({})).await;
    let sent = broker.send("own", "a", "tea").await.unwrap();
    let url = format!("http://{}/000000000000/own", broker.server.client);
    let key = SourceKey { id: "made-up".into(), secret: Secret(secret("own")), session_token: None };
    let spec = json!({"source": {"url": url, "secretRef": {"name": "key"}}});
    broker.declare("own", spec, json!({"source": {"url": url, "key": key}})).await;
    let source = broker.until_source("own", "failing").await;
    assert!(source["reason"].as_str().unwrap().contains("this queue itself"), "{source}");
    assert_eq!(broker.take("own", 1).await[0]["MessageId"], sent["MessageId"]);
}

#[tokio::test]
async fn nothing_is_received_while_pushes_are_paused() {
    let (mut old, mut new) = (Broker::start(&[]).await, Broker::start(&["--push-paused"]).await);
    old.agree("old", json!({})).await;
    old.send("old", "a", "tea").await.unwrap();
    new.pull("new", json!({}), &old, "old", "old").await;
    assert_eq!(new.until_source("new", "waiting").await["reason"], "the broker runs with --push-paused");
    old.until("old", "/counts/ready", json!(1)).await;
}

#[tokio::test]
async fn a_moved_dead_letter_is_redriven_to_the_queue_that_drains_its_origin() {
    let (mut old, mut new) = (Broker::start(&[]).await, Broker::start(&["--shards=4"]).await);
    let rule = |name: &str| json!({"deadLetter": {"queueRef": {"name": name}, "maxReceiveCount": 1}});
    old.agree("old-dead.fifo", json!({})).await;
    old.declare("old.fifo", rule("old-dead"), json!({})).await;
    let groups = ["a", "b", "c", "d"];
    for group in groups {
        old.send("old.fifo", group, "first").await.unwrap();
    }
    let began = Instant::now();
    while old.call("GET", "queues/old-dead.fifo", Value::Null).await["counts"]["ready"] != 4 {
        assert!(began.elapsed() < SOON);
        let fail = json!({"MaxNumberOfMessages": 10, "VisibilityTimeout": 0});
        old.sqs("ReceiveMessage", "old.fifo", fail).await.unwrap();
    }
    old.agree("old.fifo", rule("old-dead")).await;

    new.pull("dead.fifo", json!({}), &old, "old-dead.fifo", "old-dead.fifo").await;
    new.pull("new.fifo", rule("dead"), &old, "old.fifo", "old.fifo").await;
    new.until("dead.fifo", "/counts/ready", json!(4)).await;
    new.call("POST", "queues/dead.fifo/redrive", json!({})).await;
    new.until("new.fifo", "/counts/ready", json!(4)).await;
    new.until_source("new.fifo", "drained").await;
    for group in groups {
        new.send("new.fifo", group, "second").await.unwrap();
    }
    // Only a group that is on one shard is locked as a whole.
    let mut first = Vec::new();
    for _ in groups {
        let one = json!({"WaitTimeSeconds": 20, "VisibilityTimeout": 600});
        first.push(new.sqs("ReceiveMessage", "new.fifo", one).await.unwrap()["Messages"][0]["Body"].clone());
    }
    assert_eq!(first, ["first"; 4]);
    assert!(new.sqs("ReceiveMessage", "new.fifo", json!({})).await.unwrap()["Messages"][0].is_null());
}
