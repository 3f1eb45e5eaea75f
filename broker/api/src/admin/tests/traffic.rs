//! Create, send, receive, acknowledge and publish.

use cmq_service::testing::topics::{subscribe, topic};
use serde_json::{Value, json};

use super::{Broker, each};

fn with_attributes() -> Value {
    json!({
        "body": {"text": "héllo"},
        "attributes": [
            {"name": "blob", "type": "Binary.gzip", "value": "/wA="},
            {"name": "price", "type": "Number", "value": "9007199254740993"},
        ],
    })
}

#[tokio::test]
async fn a_message_keeps_all_that_it_was_sent_with() {
    let broker = Broker::start(2, true).await;
    assert_eq!(broker.call("PUT queues/q.fifo", json!({})).await["kind"], "fifo");
    let mut message = with_attributes();
    for field in ["group", "deduplicationId", "traceHeader"] {
        message[field] = field.into();
    }
    let successor = json!({"body": {"text": "next"}, "group": "group"});
    let sent =
        broker.call("POST queues/q.fifo/messages", json!({"messages": [message, message, successor]})).await;
    assert_eq!(sent["results"][0], sent["results"][1], "a duplicate");

    let listed = broker.messages("q.fifo", "body=full").await.remove(0);
    let [by_ref, by_id] =
        ["ref", "sqsId"].map(|name| format!("queues/q.fifo/messages/{}", listed[name].as_str().unwrap()));
    let received = broker.call("POST queues/q.fifo/receive", json!({})).await["messages"][0].take();
    for seen in [&listed, &received, &broker.get(&by_ref).await, &broker.get(&by_id).await] {
        assert!(message.as_object().unwrap().iter().all(|(field, value)| seen[field] == *value), "{seen}");
        assert_eq!(seen["sqsId"], sent["results"][0]["sent"]["sqsId"]);
    }

    let handles = json!({"receiptHandles": [received["receiptHandle"], "wrong"]});
    let acknowledged = broker.call("POST queues/q.fifo/acknowledge", handles).await;
    assert_eq!(each(&acknowledged["errors"], "/code"), [Value::Null, json!("refused")]);
    assert_eq!(broker.refused("GET", &by_ref, "").await, "404 message_not_found");
    let counters = json!({"sent": 2, "received": 1, "deleted": 1, "deadLettered": 0, "expired": 0});
    assert_eq!(broker.get("queues/q.fifo").await["counters"], counters);
    broker.end().await;
}

#[tokio::test]
async fn a_receipt_handle_extends_and_ends_a_visibility_timeout() {
    let broker = Broker::start(1, true).await;
    broker.call("PUT queues/q", json!({})).await;
    broker.call("POST queues/q/messages", json!({"messages": [with_attributes()]})).await;
    let received = broker.call("POST queues/q/receive", json!({"visibilitySeconds": 600})).await;
    let handle = &received["messages"][0]["receiptHandle"];
    let request = |seconds: u32| json!({"receiptHandles": [handle, "wrong"], "visibilitySeconds": seconds});
    broker.assert_fails("POST queues/q/visibility", request(43_201), 400, "0 to 43200").await;
    for (seconds, ready) in [(900, 0), (0, 1)] {
        let changed = broker.call("POST queues/q/visibility", request(seconds)).await;
        assert_eq!(each(&changed["errors"], "/code"), [Value::Null, json!("refused")]);
        let again = broker.call("POST queues/q/receive", json!({})).await;
        assert_eq!(again["messages"].as_array().unwrap().len(), ready);
    }
    broker.end().await;
}

#[tokio::test]
async fn a_batch_of_the_largest_messages_keeps_its_order() {
    let broker = Broker::start(1, true).await;
    broker.call("PUT queues/q.fifo", json!({})).await;
    let messages = ["a", "\"", "c"].map(|it| json!({"body": {"text": it.repeat(1 << 20)}, "group": "g"}));
    broker.call("POST queues/q.fifo/messages", json!({"messages": messages})).await;
    assert_eq!(
        each(&broker.messages("q.fifo", "body=prefix&prefix=1").await.into(), "/body/text"),
        ["a", "\"", "c"]
    );
    let received = broker.call("POST queues/q.fifo/receive", json!({})).await;
    assert!(received["messages"][0]["body"] == messages[0]["body"]);
    broker.end().await;
}

#[tokio::test]
async fn one_invalid_message_stops_its_batch() {
    let broker = Broker::start(1, true).await;
    broker.call("PUT queues/q.fifo", json!({"maxMessageBytes": 1_024})).await;
    let (valid, attribute) =
        (json!({"body": {"text": "x"}, "group": "g"}), json!({"name": "a", "type": "Number", "value": "x"}));
    for (field, value, saying) in [
        ("body", json!({"text": ""}), "messages[1]: the body is empty"),
        ("body", json!({"text": "x".repeat(1_025)}), "allows 1024"),
        ("body", json!({"base64": "/w=="}), "not UTF-8"),
        ("group", Value::Null, "needs a message group"),
        ("group", json!("a b"), "alphanumeric"),
        ("delaySeconds", json!(1), "one delay"),
        ("traceHeader", json!("a\nb"), "one line"),
        ("attributes", json!([attribute]), "to a number"),
        ("attributes", json!([attribute, attribute]), "same name"),
        ("priority", json!(10), "0 to 9"),
        ("priority", json!(1), "either a priority or a group"),
        ("tags", json!([""]), "tag"),
        ("groupId", json!("g"), "unknown field"),
    ] {
        let mut invalid = valid.clone();
        invalid[field] = value;
        broker
            .assert_fails("POST queues/q.fifo/messages", json!({"messages": [valid, invalid]}), 400, saying)
            .await;
    }
    broker
        .assert_fails("POST queues/q.fifo/messages", json!({"messages": vec![valid; 17]}), 400, "1 to 16")
        .await;
    broker.assert_fails("POST queues/q.fifo/receive", json!({"waitSeconds": 21}), 400, "0 to 20").await;
    assert!(broker.messages("q.fifo", "").await.is_empty());
    broker.end().await;
}

#[tokio::test]
async fn a_queue_is_created_by_the_rules_of_its_resource() {
    let broker = Broker::start(1, true).await;
    broker.call("PUT queues/Dead_1", json!({})).await;
    let spec =
        json!({"delaySeconds": 5, "deadLetter": {"queueRef": {"name": "Dead_1"}, "maxReceiveCount": 2}});
    let queue = broker.call("PUT queues/q", spec).await;
    assert_eq!(
        (&queue["attributes"]["delaySeconds"], &queue["deadLetter"]["queue"]),
        (&json!(5), &json!("Dead_1"))
    );
    assert_eq!(each(&broker.get("queues?dead_letters=true").await["queues"], "/name"), ["Dead_1"]);
    broker.assert_fails("PUT queues/q", json!({}), 409, "queue_exists").await;
    broker.assert_fails("PUT queues/topic:t", json!({}), 400, "queueName").await;
    broker.assert_fails("PUT queues/r", json!({"delaySeconds": -1}), 400, "0 to 3600").await;
    broker.assert_fails("PUT queues/r", json!({"grants": []}), 400, "only for declared queues").await;
    broker.end().await;
}

#[tokio::test]
async fn a_publish_reaches_the_subscribers() {
    let broker = Broker::start(1, true).await;
    topic(&broker.service, "t").await;
    broker.queue("there", |_| ()).await;
    subscribe(&broker.service, "t", "there", |_| ()).await;
    subscribe(&broker.service, "t", "missing", |_| ()).await;
    assert_eq!(broker.call("POST topics/t/messages", with_attributes()).await["matched"], 2);
    assert_eq!(broker.messages("there", "body=full").await[0]["attributes"], with_attributes()["attributes"]);
    assert_eq!(
        each(&broker.get("subscriptions?failing=true").await["subscriptions"], "/endpoint"),
        ["missing"]
    );
    broker.end().await;
}

#[tokio::test]
async fn hidden_bodies_hide_attributes_too() {
    let broker = Broker::start(1, false).await;
    broker.queue("q", |_| ()).await;
    let sent = broker.call("POST queues/q/messages", json!({"messages": [with_attributes()]})).await;
    let message = broker
        .get(&format!("queues/q/messages/{}", sent["results"][0]["sent"]["id"].as_str().unwrap()))
        .await;
    assert_eq!((message.get("body"), message.get("attributes")), (None, None));
    broker.assert_fails("POST queues/q/receive", json!({}), 403, "bodies_off").await;
    broker.end().await;
}
