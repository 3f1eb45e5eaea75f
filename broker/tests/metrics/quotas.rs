//! Quotas on a running broker: each protocol, the file, the metrics and the admin call.

use serde_json::json;

use super::*;

const SQS: &str = "Version=2012-11-05&QueueUrl=http://localhost/000000000000/shop";
const SNS: &str = "Version=2010-03-31&TopicArn=arn:aws:sns:us-east-1:000000000000:shop";

/// The namespaces `shop` and `bank` each declare a queue and a topic of their name.
fn start_with(dir: &TempDir, quotas: &str) -> Broker {
    let object = |kind: &str, team: &str| {
        let (metadata, spec) =
            (json!({ "name": team, "namespace": team }), json!({ "brokerRef": { "name": "bus" } }));
        json!({ "apiVersion": "cmq.dev/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec })
            .to_string()
    };
    let objects = ["shop", "bank"].map(|team| [object("Queue", team), object("Topic", team)]);
    let manifests = write(dir, "manifests.yaml", &objects.concat().join("\n---\n"));
    start(dir, &["--manifests", &manifests, "--quotas", &write(dir, "quotas.yaml", quotas)])
}

fn write(dir: &TempDir, name: &str, text: &str) -> String {
    let (draft, path) = (dir.path().join("draft"), dir.path().join(name));
    fs::write(&draft, text).unwrap();
    fs::rename(draft, &path).unwrap();
    path.to_str().unwrap().into()
}

fn send(broker: &Broker, queue: &str) -> Value {
    broker.call(&format!("Action=SendMessage&queueName={queue}&msgBody=0123456789"))["code"].take()
}

fn wait_for_bytes(broker: &Broker, holds: impl Fn(f64) -> bool) {
    let series = r#"cmq_quota_used{resource="backlog_bytes",tenant="shop"}"#;
    until(series, || page(broker).series.get(series).is_some_and(|bytes| holds(*bytes)));
}

/// Tries the eight ways of adding messages to `shop`.
fn assert_all_refused(broker: &Broker, cmq_code: i64, sqs_code: &str) {
    for form in [
        "Action=SendMessage&queueName=shop&msgBody=m",
        "Action=BatchSendMessage&queueName=shop&msgBody.1=m",
        "Action=PublishMessage&topicName=shop&msgBody=m",
        "Action=BatchPublishMessage&topicName=shop&msgBody.1=m",
    ] {
        let response = broker.call(form);
        assert!(
            response["code"] == cmq_code && response.to_string().contains("namespace shop"),
            "{form}: {response}"
        );
    }
    let (sqs_entry, sns_entry) = ("SendMessageBatchRequestEntry.1", "PublishBatchRequestEntries.member.1");
    for (form, code) in [
        (format!("{SQS}&Action=SendMessage&MessageBody=m"), sqs_code),
        (format!("{SQS}&Action=SendMessageBatch&{sqs_entry}.Id=a&{sqs_entry}.MessageBody=m"), sqs_code),
        (format!("{SNS}&Action=Publish&Message=m"), "Throttling"),
        (format!("{SNS}&Action=PublishBatch&{sns_entry}.Id=a&{sns_entry}.Message=m"), "Throttling"),
    ] {
        let (_, xml) = broker.query(&form);
        assert!(xml.contains(&format!("<Code>{code}<")) && xml.contains("namespace shop"), "{form}: {xml}");
    }
}

/// CMQ refuses a publish to a topic without subscriptions.
fn subscribe_absent_queue(broker: &Broker) {
    let form = "Action=Subscribe&topicName=shop&subscriptionName=all&protocol=queue&endpoint=absent";
    assert_eq!(broker.call(form)["code"], 0);
}

#[test]
fn a_full_backlog_stops_only_new_messages_of_its_namespace() {
    let (dir, quotas) = (tempfile::tempdir().unwrap(), "[{namespace: '*', backlog: 10}]");
    assert_eq!(send(&start_with(&dir, quotas), "shop"), 0);
    // After a restart, the backlog is measured before the first call.
    let broker = start_with(&dir, quotas);
    subscribe_absent_queue(&broker);
    assert_all_refused(&broker, 4410, "OverLimit");
    assert_eq!(send(&broker, "bank"), 0);
    assert_eq!(
        page(&broker).value(r#"cmq_quota_refusals_total{resource="backlog_bytes",tenant="shop"}"#),
        8.0
    );
    let usage: Value = serde_json::from_str(&broker.admin("/api/v1/quotas").1).unwrap();
    let (queues, bytes) = (json!({ "used": 1, "limit": null }), json!({ "used": 10, "limit": 10 }));
    assert_eq!(
        ["namespace", "queues", "backlogBytes", "sendsPerSecond"]
            .map(|it| usage["namespaces"][1][it].clone()),
        [json!("shop"), queues, bytes, Value::Null]
    );

    let receive = |queue| {
        let message = broker.call(&format!("Action=ReceiveMessage&queueName={queue}"));
        message["receiptHandle"].as_str().unwrap().to_owned()
    };
    let complete = |handle| {
        let attribute = "MessageAttribute.1.Name=cmq.completes&MessageAttribute.1.Value.DataType=String";
        broker.query(&format!(
            "{SQS}&Action=SendMessage&MessageBody=m&{attribute}&MessageAttribute.1.Value.StringValue={handle}"
        ))
    };
    assert!(complete(receive("bank")).1.contains("OverLimit"));
    assert_eq!(complete(receive("shop")).0, 200);
    assert_eq!(
        broker.call(&format!("Action=DeleteMessage&queueName=shop&receiptHandle={}", receive("shop")))["code"],
        0
    );
    wait_for_bytes(&broker, |bytes| bytes == 0.0);

    // The copy waits in an outbox, for which the topic's namespace pays.
    assert_eq!(broker.call("Action=PublishMessage&topicName=shop&msgBody=0123456789")["code"], 0);
    wait_for_bytes(&broker, |bytes| bytes >= 10.0);
    assert_eq!(send(&broker, "shop"), 4410);
}

#[test]
fn the_rate_counts_messages_and_follows_valid_changes_of_the_file() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start_with(&dir, "[{namespace: '*', sendsPerSecond: 1}]");
    subscribe_absent_queue(&broker);
    write(&dir, "quotas.yaml", "");
    until("the empty file is refused", || page(&broker).value("cmq_quotas_refused") == 1.0);
    // This batch uses up 16 seconds.
    let bodies = String::from_iter((1..=16).map(|number| format!("&msgBody.{number}=m")));
    assert_eq!(broker.call(&format!("Action=BatchSendMessage&queueName=shop{bodies}"))["code"], 0);
    assert_all_refused(&broker, 4420, "RequestThrottled");
    assert_eq!(send(&broker, "bank"), 0);
    write(&dir, "quotas.yaml", "[]");
    until("the quota is lifted", || page(&broker).value("cmq_quotas") == 0.0);
    assert_eq!([send(&broker, "shop"), send(&broker, "shop")], [0, 0]);
}

#[test]
fn the_queue_quota_refuses_only_additional_queues() {
    let dir = tempfile::tempdir().unwrap();
    let broker = start_with(&dir, "[{namespace: shop, queues: 2}]");
    let refused = |declared: &[&str], withdrawn: &[&str], delay: u32| {
        let spec = json!({ "deletionPolicy": "Delete", "delaySeconds": delay });
        let queues = declared
            .iter()
            .map(|name| json!({ "namespace": "shop", "name": name, "adopt": true, "spec": spec }));
        let withdraw = withdrawn.iter().map(|name| json!({ "namespace": "shop", "name": name }));
        let request = json!({ "queues": Value::from_iter(queues), "withdraw": Value::from_iter(withdraw) });
        let response: Value =
            serde_json::from_str(&broker.post("/api/v1/declare", &request.to_string()).1).unwrap();
        let problems = response["problems"].as_array().unwrap();
        assert!(problems.iter().all(|problem| problem["code"] == "quota_exceeded"), "{response}");
        Value::from_iter(problems.iter().map(|problem| problem["name"].clone()))
    };
    assert_eq!(broker.call("Action=CreateQueue&queueName=found")["code"], 0);
    assert_eq!(refused(&["a", "b", "found"], &[], 0), json!(["b", "found"]));
    assert_eq!(refused(&["b"], &["a"], 0), json!([]), "a deletion makes room in the same call");
    write(&dir, "quotas.yaml", "[{namespace: shop, queues: 0}]");
    until("the quota is lowered", || {
        page(&broker).value(r#"cmq_quota_limit{resource="queues",tenant="shop"}"#) == 0.0
    });
    assert_eq!(refused(&["b", "c"], &[], 5), json!(["c"]), "an existing queue can still change");
    assert_eq!(send(&broker, "b"), 0);
}
