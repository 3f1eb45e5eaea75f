//! What a send must be, and what its attributes ask for.

use super::*;

#[tokio::test]
async fn what_a_send_must_be() {
    let broker = Broker::open().await;
    let plain = Queue::create(&broker, "plain", json!({"MaximumMessageSize": "1024"})).await;
    let fifo = Queue::create(&broker, "q.fifo", json!({"FifoQueue": "true"})).await;
    let invalid = |value: &str, name: &str, reason: &str| {
        format!("InvalidParameterValue: Value {value} for parameter {name} is invalid. Reason: {reason}")
    };
    let lacking = |name: &str| format!("MissingParameter: The request must contain the parameter {name}.");
    let too_large = "InvalidParameterValue: One or more parameters are invalid. Reason: Message must be shorter than 1024 bytes.";
    let no_id = "InvalidParameterValue: The queue should either have ContentBasedDeduplication enabled or \
                 MessageDeduplicationId provided explicitly";
    let group =
        "MessageGroupId can only include alphanumeric and punctuation characters. 1 to 128 in length.";
    let control = "InvalidMessageContents: Invalid characters found. Valid unicode characters are \
                   #x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF";
    for (queue, message, due) in [
        (&plain, json!({}), lacking("MessageBody")),
        (&plain, json!({"MessageBody": ""}), lacking("MessageBody")),
        (&plain, json!({"MessageBody": "\u{1}"}), control.to_owned()),
        (&plain, json!({"MessageBody": "x".repeat(1_025)}), too_large.to_owned()),
        (
            &plain,
            json!({"MessageBody": "x".repeat(1_016), "MessageAttributes": {"a": {"DataType": "String", "StringValue": "bc"}}}),
            too_large.to_owned(),
        ),
        (
            &plain,
            json!({"MessageBody": "m", "MessageDeduplicationId": "i"}),
            invalid(
                "i",
                "MessageDeduplicationId",
                "The request includes a parameter that is not valid for this queue type.",
            ),
        ),
        (
            &plain,
            json!({"MessageBody": "m", "DelaySeconds": 901}),
            invalid("901", "DelaySeconds", "DelaySeconds must be >= 0 and <= 900."),
        ),
        (
            &plain,
            json!({"MessageBody": "m", "MessageGroupId": "a b"}),
            invalid("a b", "MessageGroupId", group),
        ),
        (&fifo, json!({"MessageBody": "m"}), lacking("MessageGroupId")),
        (&fifo, json!({"MessageBody": "m", "MessageGroupId": "g"}), no_id.to_owned()),
        (
            &fifo,
            json!({"MessageBody": "m", "MessageGroupId": "g", "MessageDeduplicationId": "i", "DelaySeconds": 5}),
            invalid(
                "5",
                "DelaySeconds",
                "The request include parameter that is not valid for this queue type.",
            ),
        ),
    ] {
        assert_eq!(queue.refused("SendMessage", message.clone()).await, due, "{message}");
    }
    plain.send(&"x".repeat(1_024)).await;
    assert_eq!(plain.receive().await.len(), 1);
}

#[tokio::test]
async fn a_delay_by_an_attribute() {
    let broker = Broker::open().await;
    let plain = Queue::create(&broker, "plain", json!({"MessageRetentionPeriod": "7200"})).await;
    let fifo = Queue::create(&broker, "q.fifo", json!({"FifoQueue": "true"})).await;
    let message = |kind: &str, text: &str| {
        let delay = json!({"DataType": kind, "StringValue": text});
        json!({"MessageBody": text, "DelaySeconds": 0, "MessageGroupId": "g", "MessageAttributes": {"cmq.delaySeconds": delay}})
    };
    plain.call("SendMessage", message("Number", "7199")).await;
    assert_eq!(plain.attribute("ApproximateNumberOfMessagesDelayed").await, "1");
    let sent = std::time::Instant::now();
    plain.call("SendMessage", message("Number", "1")).await;
    let got = plain.next().await;
    assert!(sent.elapsed().as_millis() > 900, "it came after {:?}", sent.elapsed());
    assert_eq!(
        (&got["Body"], &got["MessageAttributes"]),
        (&json!("1"), &Value::Null),
        "it is for the broker"
    );

    let wrong = "is invalid. Reason: It must be a whole number of seconds, of type Number.";
    for (kind, text) in [("Number", "-1"), ("Number", "1.5"), ("Number", "4294967296"), ("String", "5")] {
        let refused = plain.refused("SendMessage", message(kind, text)).await;
        let due = format!("InvalidParameterValue: Value {text} for parameter cmq.delaySeconds {wrong}");
        assert_eq!(refused, due);
    }
    let too_long = "InvalidParameterValue: the messages of the queue expire after 7200 seconds, so their delay must be shorter";
    assert_eq!(plain.refused("SendMessage", message("Number", "7200")).await, too_long);
    let mut for_fifo = message("Number", "5");
    for_fifo["MessageDeduplicationId"] = "i".into();
    let refused = fifo.refused("SendMessage", for_fifo).await;
    assert!(refused.ends_with("A FIFO queue delivers each message group in its order."), "{refused}");
}

#[tokio::test]
async fn a_priority_by_an_attribute() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "plain", json!({})).await;
    let message = |priority: &str| {
        let priority = json!({"DataType": "Number", "StringValue": priority});
        json!({"MessageBody": priority["StringValue"], "MessageAttributes": {"cmq.priority": priority}})
    };
    queue.send("none").await;
    for priority in ["0", "3", "9", "3"] {
        queue.call("SendMessage", message(priority)).await;
    }
    let mut bodies = Vec::new();
    for _ in 0..5 {
        // A broker chooses the shard by what it has heard.
        broker.come_level().await;
        bodies.push(queue.next().await["Body"].clone());
    }
    // Among equal priorities, a broker of a cluster prefers the shards that it leads.
    if std::env::var("CMQ_TEST_SHAPE").as_deref() == Ok("cluster") {
        bodies[3..].sort_by_key(|body| *body == "0");
    }
    assert_eq!(bodies, ["9", "3", "3", "none", "0"]);

    let invalid = |value: &str, reason: &str| {
        format!(
            "InvalidParameterValue: Value {value} for parameter cmq.priority is invalid. Reason: {reason}"
        )
    };
    let range = "It must be a whole number from 0 to 9, of type Number.";
    for wrong in ["10", "-1"] {
        assert_eq!(queue.refused("SendMessage", message(wrong)).await, invalid(wrong, range));
    }
    let mut grouped = message("1");
    grouped["MessageGroupId"] = "g".into();
    let either = "A message has either a priority or a MessageGroupId.";
    assert_eq!(queue.refused("SendMessage", grouped.clone()).await, invalid("1", either));
    let fifo = Queue::create(&broker, "q.fifo", json!({"FifoQueue": "true"})).await;
    grouped["MessageDeduplicationId"] = "i".into();
    let order = "A FIFO queue delivers each message group in its order.";
    assert_eq!(fifo.refused("SendMessage", grouped).await, invalid("1", order));
}
