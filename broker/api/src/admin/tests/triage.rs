//! The questions of somebody on call. Where brokers could differ, each step goes to another one of three.

mod archives;
mod dead_letters;
mod places;
mod queues;
mod replace;
mod search;
mod topics;

use std::time::Duration;

use cmq_base::testing::SOON;
use cmq_cluster::Rules;
use cmq_monitor::trace::Tracer;
use cmq_service::testing::TestNode;
use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::{BY, Broker, each};
use crate::admin::{Console, Settings};

async fn cluster() -> [Broker; 3] {
    let nodes = TestNode::start_cluster(3, Rules::default()).await.into_iter();
    let brokers = join_all(nodes.map(|node| Broker::on(node, Console::new(Settings::default())))).await;
    for broker in &brokers {
        let stop = broker.stop.subscribe();
        tokio::spawn(Tracer::start(broker.service.monitor(), 1 << 20, None, stop.clone(), stop).unwrap());
        tokio::spawn(broker.service.clone().run(|_, _| async {}, broker.stop.subscribe()));
    }
    brokers.try_into().ok().unwrap()
}

async fn end(brokers: impl IntoIterator<Item = Broker>) {
    join_all(brokers.into_iter().map(Broker::end)).await;
}

/// A call without a body.
async fn act(broker: &Broker, line: &str) -> Value {
    let (method, path) = line.split_once(' ').unwrap();
    let (status, response) = broker.ask(method, &format!("/api/v1/{path}"), BY).await;
    assert_eq!(status, 200, "{line}: {response}");
    response
}

/// Reads `path` until the response is as wanted.
async fn until(broker: &Broker, path: &str, is_wanted: impl Fn(&Value) -> bool) -> Value {
    let deadline = Instant::now() + SOON;
    loop {
        let (status, response) = broker.ask("GET", &format!("/api/v1/{path}"), "").await;
        if status == 200 && is_wanted(&response) {
            return response;
        }
        assert!(Instant::now() < deadline, "{path}: {response}");
        sleep(Duration::from_millis(50)).await;
    }
}

async fn send(broker: &Broker, queue: &str, messages: &[Value]) {
    let response = broker.call(&format!("POST queues/{queue}/messages"), json!({"messages": messages})).await;
    assert!(each(&response["results"], "/error").iter().all(Value::is_null), "{response}");
}

fn with_region(body: &str, region: &str) -> Value {
    json!({"body": {"text": body}, "attributes": [{"name": "region", "type": "String", "value": region}]})
}

fn in_group(group: &str, body: &str) -> Value {
    json!({"body": {"text": body}, "group": group})
}

fn path_of(queue: &str, message: &Value) -> String {
    format!("queues/{queue}/messages/{}", message["ref"].as_str().unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_blocked_group_names_its_blocker_until_that_is_deleted() {
    const BLOCKED: &str = "queues/q.fifo/blocked-groups";
    let [a, b, c] = cluster().await;
    a.call("PUT queues/q.fifo", json!({"visibilityTimeoutSeconds": 3_600})).await;
    let messages = ["g", "g", "g", "g", "alone"].map(|group| json!({"body": {"text": "m"}, "group": group}));
    send(&a, "q.fifo", &messages[..4]).await;
    assert_eq!(c.get(BLOCKED).await["blockedGroups"], 0);
    let id = b.receive("q.fifo", 1).await[0].id.0.to_string();
    send(&a, "q.fifo", &messages[4..]).await;
    assert_eq!(b.receive("q.fifo", 1).await.len(), 1);
    act(&a, &format!("DELETE {}", path_of("q.fifo", &a.messages("q.fifo", "group=g").await[2]))).await;

    for (cause, stuck) in [("in_flight", 0), ("failing", 1)] {
        let report = c.get(BLOCKED).await;
        assert_eq!(
            [&report["blockedGroups"], &report["blockedMessages"], &report["stuckGroups"]],
            [1, 2, stuck]
        );
        let group = &report["groups"][0];
        assert_eq!([&group["group"], &group["cause"], &group["blocker"]["id"]], ["g", cause, &id]);
        act(&a, &format!("POST {}/return", path_of("q.fifo", &group["blocker"]))).await;
        assert_eq!(c.get(BLOCKED).await["blockedMessages"], 2 * stuck, "between two tries");
        b.receive("q.fifo", 1).await;
    }
    act(&a, &format!("DELETE queues/q.fifo/messages/{id}")).await;
    assert_eq!(c.get(BLOCKED).await["groups"], json!([]));
    end([a, b, c]).await;
}

#[tokio::test]
async fn a_failing_group_is_stuck_also_if_all_of_it_is_in_flight() {
    let broker = Broker::start(1, true).await;
    broker.call("PUT queues/q.fifo", json!({"visibilityTimeoutSeconds": 3_600})).await;
    send(&broker, "q.fifo", &[in_group("g", "1"), in_group("g", "2"), in_group("alone", "3")]).await;
    for stuck in [0, 1, 1] {
        assert_eq!(broker.receive("q.fifo", 10).await.len(), 3);
        let report = broker.get("queues/q.fifo/blocked-groups").await;
        assert_eq!(
            [&report["blockedGroups"], &report["stuckGroups"], &report["blockedMessages"]],
            [stuck, stuck, 0]
        );
        for message in broker.messages("q.fifo", "").await {
            act(&broker, &format!("POST {}/return", path_of("q.fifo", &message))).await;
        }
    }
    broker.end().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_broker_marks_dead_letters_purges_and_new_leaders() {
    let mut brokers = Vec::from(cluster().await);
    for broker in &brokers {
        until(broker, "history", |history| history["endMs"] != 0).await;
    }
    dead_letters::give_up(&brokers[0], "q", "dead", &[with_region("m", "eu")]).await;
    act(&brokers[1], "POST queues/q/purge").await;
    let leads = join_all(brokers.iter().map(|broker| broker.service.monitor().leads())).await;
    brokers.remove(leads.into_iter().position(|shards| shards.unwrap() > 0).unwrap()).end().await;
    for (broker, path) in brokers.iter().zip(["history?range=day", "history?queue=q"]) {
        let has_all = |history: &Value| {
            ["dead_lettered", "purged", "leader_changed"]
                .iter()
                .all(|kind| each(&history["marks"], "/kind").contains(&json!(kind)))
        };
        let history = until(broker, path, has_all).await;
        for mark in history["marks"].as_array().unwrap().iter().filter(|it| it["kind"] != "leader_changed") {
            assert!(mark["queue"] == "q" && mark["count"] == 1, "{mark}");
        }
    }
    end(brokers).await;
}

#[tokio::test]
async fn hidden_bodies_cannot_be_guessed_or_sent_away() {
    let broker = Broker::start(1, false).await;
    dead_letters::give_up(&broker, "q", "dead", &[with_region("c2VjcmV0IQ==", "secret")]).await;
    let listed = broker.messages("dead", "decode=true&source=q").await.remove(0);
    let path = path_of("dead", &listed);
    let shown = json!([listed, broker.get(&path).await, broker.get("queues/dead/dead-letters").await]);
    assert!(!shown.to_string().contains("secret"), "{shown}");
    for path in [&*format!("{path}/replace"), "queues/dead/dead-letters/redrive?attribute=region"] {
        assert_eq!(broker.refused("POST", path, BY).await, "403 bodies_off");
    }
    act(&broker, "PUT topics/t").await;
    for subscription in [
        json!({"target": {"http": {"url": "http://127.0.0.1:1/"}}}),
        json!({"target": {"queue": "q"}, "filter": {"bodyPolicy": r#"{"a":[1]}"#}}),
    ] {
        broker.assert_fails("PUT topics/t/subscriptions/s", subscription, 403, "bodies_off").await;
    }
    assert_eq!(act(&broker, "POST queues/dead/dead-letters/redrive?source=q").await["done"], 1);
    broker.end().await;
}
