//! Calls with several entries, and how long lists may be.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use super::*;

#[tokio::test]
async fn batches_fail_by_entry() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q", json!({"MaximumMessageSize": "1024"})).await;
    let entry = |id: &str, body: &str| json!({"Id": id, "MessageBody": body});
    let large = "x".repeat(1_025);
    let sent = queue
        .call(
            "SendMessageBatch",
            json!({"Entries": [entry("a", "1"), entry("b", &large), entry("c", ""), entry("d", "2")]}),
        )
        .await;
    let ids = |list: &Value| {
        let ids = list.as_array().unwrap().iter().map(|entry| entry["Id"].as_str().unwrap().to_owned());
        ids.collect::<Vec<_>>()
    };
    assert_eq!(
        (ids(&sent["Successful"]), ids(&sent["Failed"])),
        (vec!["a".into(), "d".into()], vec!["b".into(), "c".into()])
    );
    assert_eq!(
        (&sent["Failed"][0]["Code"], &sent["Failed"][0]["SenderFault"]),
        (&json!("InvalidParameterValue"), &json!(true))
    );

    let too_large =
        "One or more parameters cannot be validated. Reason: Message must be shorter than 1024 bytes.";
    assert_eq!(sent["Failed"][0]["Message"], too_large);

    let got = queue.receive().await;
    assert_eq!(got.len(), 2);
    let handle = |id: &str, message: &Value| json!({"Id": id, "ReceiptHandle": message["ReceiptHandle"], "VisibilityTimeout": 0});
    let changed = queue
        .call(
            "ChangeMessageVisibilityBatch",
            json!({"Entries": [handle("a", &got[0]), handle("b", &json!({}))]}),
        )
        .await;
    assert_eq!((ids(&changed["Successful"]), ids(&changed["Failed"])), (vec!["a".into()], vec!["b".into()]));
    let again = queue.next().await;
    assert_eq!(again["Body"], got[0]["Body"]);
    let deleted = queue
        .call("DeleteMessageBatch", json!({"Entries": [handle("a", &again), handle("b", &got[1])]}))
        .await;
    assert!(deleted.get("Failed").is_none(), "{deleted}");

    let many: Vec<Value> = (0..11).map(|number| entry(&number.to_string(), "m")).collect();
    let halves = "x".repeat(1 << 19);
    for (entries, due) in [
        (json!([]), "EmptyBatchRequest"),
        (many.into(), "TooManyEntriesInBatchRequest"),
        (json!([entry("a b", "m")]), "InvalidBatchEntryId"),
        (json!([entry("a", "m"), entry("a", "n")]), "BatchEntryIdsNotDistinct"),
        (json!([entry("a", &halves), entry("b", &halves), entry("c", "m")]), "BatchRequestTooLong"),
    ] {
        let refused = queue.refused("SendMessageBatch", json!({"Entries": entries})).await;
        assert!(refused.starts_with(&format!("AWS.SimpleQueueService.{due}: ")), "{due}: {refused}");
    }
}

/// Code and text of the only failed entry, beside which a good one has succeeded.
async fn failure(queue: &Queue<'_>, action: &str, mut bad: Value, mut good: Value) -> String {
    (bad["Id"], good["Id"]) = ("bad".into(), "good".into());
    let answer = queue.call(action, json!({"Entries": [bad, good]})).await;
    let failed = &answer["Failed"][0];
    assert_eq!(
        (&answer["Successful"][0]["Id"], &failed["SenderFault"]),
        (&json!("good"), &json!(true)),
        "{answer}"
    );
    format!("{}: {}", failed["Code"].as_str().unwrap(), failed["Message"].as_str().unwrap())
}

#[tokio::test]
async fn a_dead_handle_has_one_code_in_a_batch_and_another_alone() {
    const GONE: &str = "Message does not exist or is not available for visibility timeout change";
    const EXPIRED: &str = "The receipt handle has expired";
    let broker = Broker::open().await;
    let queue =
        Queue::create(&broker, "q.fifo", json!({"FifoQueue": "true", "VisibilityTimeout": "600"})).await;
    let handle = async |group: &str| {
        queue.send_to(group, group).await;
        json!({"ReceiptHandle": queue.next().await["ReceiptHandle"], "VisibilityTimeout": 600})
    };
    let (live, deleted, expired) = (handle("a").await, handle("b").await, handle("c").await);
    queue.call("DeleteMessage", deleted.clone()).await;
    let release = json!({"ReceiptHandle": expired["ReceiptHandle"], "VisibilityTimeout": 0});
    queue.call("ChangeMessageVisibility", release).await;
    queue.next().await;
    for (action, entry, reason) in [
        ("ChangeMessageVisibility", &deleted, GONE),
        ("ChangeMessageVisibility", &expired, EXPIRED),
        ("DeleteMessage", &expired, EXPIRED),
    ] {
        let alone = queue.refused(action, entry.clone()).await;
        assert!(
            alone.starts_with("InvalidParameterValue: ") && alone.ends_with(&format!("{reason}.")),
            "{alone}"
        );
        let in_batch = failure(&queue, &format!("{action}Batch"), entry.clone(), live.clone()).await;
        assert_eq!(in_batch, format!("ReceiptHandleIsInvalid: {reason}"), "{action}");
    }
}

#[tokio::test]
async fn a_fault_of_one_entry_spares_the_others() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q", json!({"VisibilityTimeout": "600"})).await;
    queue.send("m").await;
    let handle = queue.next().await["ReceiptHandle"].clone();
    let good = json!({"MessageBody": "m", "ReceiptHandle": handle, "VisibilityTimeout": 600});
    let text = json!({"DataType": "String", "StringValue": "v"});
    let eleven = Value::from_iter((0..11).map(|number| (format!("a{number}"), text.clone())));
    for (action, member, value, code) in [
        ("SendMessage", "MessageBody", json!("\u{0}"), "InvalidMessageContents"),
        ("SendMessage", "DelaySeconds", json!(901), "InvalidParameterValue"),
        ("SendMessage", "MessageAttributes", eleven, "InvalidParameterValue"),
        ("SendMessage", "MessageAttributes", json!({"AWS.a": text}), "InvalidParameterValue"),
        ("SendMessage", "MessageSystemAttributes", json!({"a": text}), "InvalidParameterValue"),
        ("SendMessage", "MessageDeduplicationId", json!("d"), "InvalidParameterValue"),
        ("SendMessage", "MessageGroupId", json!("a b"), "InvalidParameterValue"),
        ("ChangeMessageVisibility", "ReceiptHandle", json!("h"), "ReceiptHandleIsInvalid"),
        ("ChangeMessageVisibility", "VisibilityTimeout", json!(43_201), "InvalidParameterValue"),
        ("ChangeMessageVisibility", "VisibilityTimeout", Value::Null, "MissingParameter"),
        ("DeleteMessage", "ReceiptHandle", json!("h"), "ReceiptHandleIsInvalid"),
        ("DeleteMessage", "ReceiptHandle", Value::Null, "MissingParameter"),
    ] {
        let mut bad = good.clone();
        bad[member] = value;
        let said = failure(&queue, &format!("{action}Batch"), bad, good.clone()).await;
        assert!(said.starts_with(&format!("{code}: ")), "{action} {member}: {said}");
    }
}

#[tokio::test]
async fn a_fault_of_the_list_or_the_queue_fails_each_batch_call() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q.fifo", json!({"FifoQueue": "true"})).await;
    let entries = |ids: &[&str]| Value::from_iter(ids.iter().map(|id| json!({"Id": id})));
    for action in ["SendMessageBatch", "DeleteMessageBatch", "ChangeMessageVisibilityBatch"] {
        for (name, entries, code) in [
            ("q.fifo", entries(&[]), "EmptyBatchRequest"),
            ("q.fifo", entries(&["a"; 11]), "TooManyEntriesInBatchRequest"),
            ("q.fifo", entries(&["a", "b c"]), "InvalidBatchEntryId"),
            ("q.fifo", entries(&["a", "a"]), "BatchEntryIdsNotDistinct"),
            ("other", entries(&["a"]), "NonExistentQueue"),
        ] {
            let refused =
                broker.sqs(action, json!({"QueueUrl": name, "Entries": entries})).await.unwrap_err();
            assert!(refused.starts_with(&format!("AWS.SimpleQueueService.{code}: ")), "{action}: {refused}");
        }
    }
    let good = json!({"Id": "a", "MessageBody": "m", "MessageGroupId": "g", "MessageDeduplicationId": "d"});
    for lacking in ["MessageGroupId", "MessageDeduplicationId"] {
        let mut bad = good.clone();
        (bad["Id"], bad[lacking]) = ("b".into(), Value::Null);
        let refused = queue.refused("SendMessageBatch", json!({"Entries": [good, bad]})).await;
        assert!(refused.starts_with("InvalidParameterValue: ") && refused.contains(lacking), "{refused}");
    }
    assert!(queue.receive().await.is_empty());
}

/// JavaScript and Python write such JSON for a text that was cut inside of a character.
#[tokio::test]
async fn half_a_surrogate_pair_fails_only_its_entry() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q", json!({})).await;
    let asked = r#"{"QueueUrl": "q", "Entries": [
        {"Id": "a", "MessageBody": "cut \ud83e"},
        {"Id": "b", "MessageBody": "m", "MessageAttributes": {"n": {"DataType": "String", "StringValue": "\udd80"}}},
        {"Id": "c", "MessageBody": null},
        {"Id": "d", "MessageBody": "whole \ud83e\udd80"}
    ]}"#;
    let sent = broker.sqs("SendMessageBatch", asked).await.unwrap();
    let codes = Vec::from_iter(sent["Failed"].as_array().unwrap().iter().map(|entry| entry["Code"].clone()));
    assert_eq!(codes, ["InvalidMessageContents", "InvalidParameterValue", "MissingParameter"]);
    assert_eq!(queue.next().await["Body"], "whole \u{1f980}");
}

#[tokio::test]
async fn a_batch_that_the_broker_cannot_take_fails_as_a_whole() {
    let broker = Broker::start_bounded(Setup::default(), Bounds::default()).await;
    let queue = Queue::create(&broker, "q", json!({})).await;
    queue.send("m").await;
    let handle = &queue.next().await["ReceiptHandle"];
    let good = json!({"Id": "a", "MessageBody": "m", "ReceiptHandle": handle, "VisibilityTimeout": 0});
    broker.node.handle.stop();
    for action in ["SendMessageBatch", "DeleteMessageBatch", "ChangeMessageVisibilityBatch"] {
        let refused = queue.refused(action, json!({"Entries": [{"Id": "bad"}, good]})).await;
        assert!(refused.starts_with("ServiceUnavailable: "), "{action}: {refused}");
    }
}

/// What is too long is refused before it takes memory, and long polls keep little.
#[tokio::test]
async fn lists_have_bounds() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q", json!({})).await;
    let names: Vec<String> = (0..101).map(|number| number.to_string()).collect();
    let tags: serde_json::Map<_, _> = (0..51).map(|number| (number.to_string(), "".into())).collect();
    let long = "x".repeat(21_000);
    let policy = json!({"deadLetterTargetArn": "arn:aws:sqs:r:0:dead", "maxReceiveCount": 1, "more": long});
    let task = STANDARD.encode(json!({"sourceArn": "arn:aws:sqs:r:0:q", "more": long}).to_string());
    let refused = broker.sqs("ReceiveMessage", json!({"QueueUrl": format!("q?{long}")})).await.unwrap_err();
    assert!(refused.starts_with("InvalidParameterValue: QueueUrl has more than"), "{refused}");
    for (action, asked, due) in [
        (
            "ReceiveMessage",
            json!({"MessageAttributeNames": vec![&long[..256]; 17]}),
            "InvalidParameterValue: The names in a list of the request have more than",
        ),
        (
            "SetQueueAttributes",
            json!({"Attributes": {"RedrivePolicy": policy.to_string()}}),
            "InvalidAttributeValue: Invalid value for the parameter RedrivePolicy. Reason: at most 20480",
        ),
        ("CancelMessageMoveTask", json!({"TaskHandle": task}), "InvalidParameterValue"),
        (
            "ReceiveMessage",
            json!({"MessageAttributeNames": names}),
            "InvalidParameterValue: The request has a list of 101 names",
        ),
        ("TagQueue", json!({"Tags": tags}), "InvalidParameterValue: Too many tags"),
        (
            "SetQueueAttributes",
            json!({"Attributes": tags}),
            "InvalidParameterValue: The request has 51 attributes",
        ),
        (
            "DeleteMessageBatch",
            json!({"Entries": vec![json!({}); 5_000]}),
            "AWS.SimpleQueueService.TooManyEntriesInBatchRequest",
        ),
    ] {
        let refused = queue.refused(action, asked).await;
        assert!(refused.starts_with(due), "{action}: {refused}");
    }
}
