//! What the SQS protocol promises, over a real broker.

use std::time::{Duration, Instant};

use futures_util::future::{join, join_all};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::access;
use crate::api::testing::{Broker, Setup};

#[path = "conformance_tests/receives.rs"]
mod receives;

#[path = "conformance_tests/move_tasks.rs"]
mod move_tasks;

#[path = "conformance_tests/query.rs"]
mod query;

#[path = "conformance_tests/texts.rs"]
mod texts;

/// A queue as a test uses it.
struct Queue<'a> {
    broker: &'a Broker,
    name: String,
}

impl<'a> Queue<'a> {
    async fn create(broker: &'a Broker, name: &str, attributes: Value) -> Self {
        let made = call(broker, "CreateQueue", json!({"QueueName": name, "Attributes": attributes})).await;
        assert_eq!(made["QueueUrl"], format!("http://mq.test/000000000000/{name}"));
        Self { broker, name: name.to_owned() }
    }

    async fn ask(&self, action: &str, mut asked: Value) -> Result<Value, String> {
        asked["QueueUrl"] = format!("http://mq.test/000000000000/{}", self.name).into();
        self.broker.sqs(action, asked).await
    }

    async fn call(&self, action: &str, asked: Value) -> Value {
        self.ask(action, asked.clone()).await.unwrap_or_else(|error| panic!("{action} {asked}: {error}"))
    }

    async fn refused(&self, action: &str, asked: Value) -> String {
        self.ask(action, asked.clone()).await.expect_err(&format!("{action} {asked} is refused"))
    }

    async fn send(&self, body: &str) -> Value {
        self.call("SendMessage", json!({ "MessageBody": body })).await
    }

    async fn send_to(&self, group: &str, body: &str) -> Value {
        let message = json!({"MessageBody": body, "MessageGroupId": group, "MessageDeduplicationId": body});
        self.call("SendMessage", message).await
    }

    /// All that a receive of ten finds at once.
    async fn receive(&self) -> Vec<Value> {
        let asked =
            json!({"MaxNumberOfMessages": 10, "AttributeNames": ["All"], "MessageAttributeNames": ["All"]});
        messages(self.call("ReceiveMessage", asked).await)
    }

    async fn bodies(&self) -> Vec<String> {
        self.receive().await.iter().map(|message| message["Body"].as_str().unwrap().to_owned()).collect()
    }

    /// Waits for one message.
    async fn next(&self) -> Value {
        let asked =
            json!({"WaitTimeSeconds": 20, "AttributeNames": ["All"], "MessageAttributeNames": ["All"]});
        messages(self.call("ReceiveMessage", asked).await).remove(0)
    }

    async fn attribute(&self, name: &str) -> Value {
        self.call("GetQueueAttributes", json!({"AttributeNames": [name]})).await["Attributes"][name].clone()
    }
}

async fn call(broker: &Broker, action: &str, asked: Value) -> Value {
    broker.sqs(action, asked.clone()).await.unwrap_or_else(|error| panic!("{action} {asked}: {error}"))
}

fn arn(name: &str) -> String {
    format!("arn:aws:sqs:us-east-1:000000000000:{name}")
}

fn messages(mut answer: Value) -> Vec<Value> {
    answer["Messages"].take().as_array().cloned().unwrap_or_default()
}

#[tokio::test]
async fn a_message_from_its_send_to_its_end() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "orders", json!({})).await;
    let attributes = json!({
        "Foo": {"DataType": "String", "StringValue": "Bar"},
        "png": {"DataType": "Binary.png", "BinaryValue": "AAH/"},
    });
    let sent = json!({"MessageBody": "ü\r\n<&>\"", "MessageAttributes": attributes});
    let sent = queue.call("SendMessage", sent).await;
    assert!(sent.get("SequenceNumber").is_none(), "{sent}");
    let got = queue.next().await;
    assert_eq!(got["Body"], "ü\r\n<&>\"");
    assert_eq!(got["MessageId"], sent["MessageId"]);
    assert_eq!(got["MD5OfBody"], sent["MD5OfMessageBody"]);
    assert_eq!(got["MD5OfMessageAttributes"], sent["MD5OfMessageAttributes"]);
    assert_eq!(got["MessageAttributes"], attributes);
    assert_eq!(got["Attributes"]["ApproximateReceiveCount"], "1");
    assert_eq!(queue.attribute("ApproximateNumberOfMessagesNotVisible").await, "1");

    let handle = json!({"ReceiptHandle": got["ReceiptHandle"]});
    for _ in 0..2 {
        assert_eq!(queue.call("DeleteMessage", handle.clone()).await, Value::Null, "also again");
    }
    let unknown = "ReceiptHandleIsInvalid: The input receipt handle \"h\" is not a valid receipt handle.";
    assert_eq!(queue.refused("DeleteMessage", json!({"ReceiptHandle": "h"})).await, unknown);
    assert_eq!(queue.call("ReceiveMessage", json!({})).await, json!({}), "no empty list");
    queue.call("DeleteQueue", json!({})).await;
    let gone = "AWS.SimpleQueueService.NonExistentQueue: The specified queue does not exist.";
    assert_eq!(queue.refused("SendMessage", json!({"MessageBody": "m"})).await, gone);
}

#[tokio::test]
async fn both_protocols_see_the_same_queue() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "both", json!({"VisibilityTimeout": "7"})).await;
    assert_eq!(broker.post("Action=GetQueueAttributes&queueName=both").await["visibilityTimeout"], 7);
    broker.post("Action=SendMessage&queueName=both&msgBody=by+cmq").await;
    assert_eq!(queue.next().await["Body"], "by cmq");
    let message = json!({"MessageBody": "by sqs", "MessageAttributes": {"a": {"DataType": "String", "StringValue": "b"}}});
    queue.call("SendMessage", message).await;
    let got = broker.post("Action=ReceiveMessage&queueName=both&pollingWaitSeconds=20").await;
    assert_eq!(got["msgBody"], "by sqs");
}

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

#[tokio::test]
async fn a_batch_that_the_broker_cannot_take_fails_as_a_whole() {
    let broker = Broker::start(Setup::default()).await;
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

#[tokio::test]
async fn a_queue_can_be_created_again() {
    let broker = Broker::open().await;
    let given = json!({"DelaySeconds": "5", "Policy": "{\"Statement\": []}"});
    Queue::create(&broker, "q", given).await;
    Queue::create(&broker, "q", json!({})).await;
    Queue::create(&broker, "q", json!({"Policy": "{ \"Statement\":[] }"})).await;
    // Written in another way, and with a default that is not stored.
    Queue::create(&broker, "dead", json!({})).await;
    let redrive =
        "{\"maxReceiveCount\":\"5\", \"deadLetterTargetArn\":\"arn:aws:sqs:eu-west-1:123456789012:dead\"}";
    for _ in 0..2 {
        Queue::create(&broker, "r", json!({"RedrivePolicy": redrive, "KmsDataKeyReusePeriodSeconds": "300"}))
            .await;
    }
    let again = |attributes| broker.sqs("CreateQueue", json!({"QueueName": "q", "Attributes": attributes}));
    assert_eq!(
        again(json!({"DelaySeconds": "6"})).await.unwrap_err(),
        "QueueAlreadyExists: A queue already exists with the same name and a different value for attribute DelaySeconds"
    );
}

#[tokio::test]
async fn attributes_come_back_as_they_were_set() {
    let broker = Broker::open().await;
    let dead =
        Queue::create(&broker, "dead", json!({"RedriveAllowPolicy": "{\"redrivePermission\":\"allowAll\"}"}))
            .await;
    let queue = Queue::create(&broker, "q", json!({})).await;
    let redrive =
        "{\"deadLetterTargetArn\":\"arn:aws:sqs:us-east-1:000000000000:dead\",\"maxReceiveCount\":3}";
    let policy = "{\"Version\":\"2012-10-17\"}";
    for (name, value, shown) in [
        ("DelaySeconds", "900", json!("900")),
        ("DelaySeconds", "59", json!("59")),
        ("MaximumMessageSize", "1024", json!("1024")),
        ("MessageRetentionPeriod", "60", json!("60")),
        ("ReceiveMessageWaitTimeSeconds", "20", json!("20")),
        ("VisibilityTimeout", "0", json!("0")),
        ("Policy", policy, json!(policy)),
        ("Policy", "", Value::Null),
        ("RedrivePolicy", redrive, json!(redrive)),
        ("RedrivePolicy", "", Value::Null),
        ("SqsManagedSseEnabled", "False", json!("false")),
        ("KmsMasterKeyId", "alias/aws/sqs", json!("alias/aws/sqs")),
        ("KmsDataKeyReusePeriodSeconds", "60", json!("60")),
        ("KmsDataKeyReusePeriodSeconds", "300", Value::Null),
    ] {
        queue.call("SetQueueAttributes", json!({"Attributes": {name: value}})).await;
        assert_eq!(queue.attribute(name).await, shown, "{name}");
    }
    dead.call(
        "SetQueueAttributes",
        json!({"Attributes": {"RedriveAllowPolicy": "{\"redrivePermission\":\"denyAll\"}"}}),
    )
    .await;
    for (name, value, due) in [
        ("DelaySeconds", "901", "InvalidAttributeValue"),
        ("VisibilityTimeout", "soon", "InvalidAttributeValue"),
        ("Policy", "nonsense", "InvalidAttributeValue"),
        ("QueueArn", "a", "InvalidAttributeName: Unknown Attribute QueueArn."),
        ("FifoQueue", "true", "InvalidAttributeName: Unknown Attribute FifoQueue."),
        ("Nonsense", "a", "InvalidAttributeName: Unknown Attribute Nonsense."),
        (
            "DeduplicationScope",
            "queue",
            "InvalidAttributeName: You can specify the DeduplicationScope only when",
        ),
        (
            "RedrivePolicy",
            redrive,
            "InvalidParameterValue: Value dead for parameter RedrivePolicy is invalid.",
        ),
        ("RedrivePolicy", "{}", "InvalidParameterValue"),
    ] {
        let refused = queue.refused("SetQueueAttributes", json!({"Attributes": {name: value}})).await;
        assert!(refused.starts_with(due), "{name} {value}: {refused}");
    }
    assert_eq!(queue.call("GetQueueAttributes", json!({})).await, json!({}));
    assert_eq!(
        queue.refused("GetQueueAttributes", json!({"AttributeNames": ["Nonsense"]})).await,
        "InvalidAttributeName: Unknown Attribute Nonsense."
    );
}

#[tokio::test]
async fn groups_of_a_fifo_queue_are_locked_and_in_order() {
    let broker = Broker::open().await;
    let attributes = json!({"FifoQueue": "true", "DeduplicationScope": "messageGroup", "FifoThroughputLimit": "perMessageGroupId"});
    let queue = Queue::create(&broker, "q.fifo", attributes).await;
    let mut sequences = Vec::new();
    for body in ["a1", "a2", "a3", "b1", "c1"] {
        let sent = queue.send_to(&body[..1], body).await;
        sequences.push((body[..1].to_owned(), sent["SequenceNumber"].as_str().unwrap().to_owned()));
    }
    assert!(sequences.is_sorted_by(|one, other| one.0 != other.0 || one.1 < other.1), "{sequences:?}");
    // The same again within five minutes: answered as the first, and not stored.
    let again = queue.send_to("a", "a1").await;
    assert_eq!(again["SequenceNumber"], sequences[0].1);

    let two = json!({"MaxNumberOfMessages": 2, "WaitTimeSeconds": 5, "AttributeNames": ["MessageGroupId"]});
    let mut got = messages(queue.call("ReceiveMessage", two).await);
    got.extend(queue.receive().await);
    let in_order = |group: &str| {
        let of_group = got.iter().filter(|message| message["Attributes"]["MessageGroupId"] == group);
        of_group.map(|message| message["Body"].as_str().unwrap()).collect::<Vec<_>>()
    };
    let of_a = in_order("a");
    assert_eq!(of_a, ["a1", "a2", "a3"][..of_a.len()]);
    assert!(!of_a.is_empty() && in_order("b") == ["b1"] && in_order("c") == ["c1"], "{got:?}");
    assert!(queue.bodies().await.iter().all(|body| !body.starts_with('a')), "the group is locked");
    for message in &got {
        queue.call("DeleteMessage", json!({"ReceiptHandle": message["ReceiptHandle"]})).await;
    }
    assert_eq!(queue.bodies().await, ["a1", "a2", "a3"][of_a.len()..]);
}

#[tokio::test]
async fn stale_handles() {
    let broker = Broker::open().await;
    for (name, attributes) in [
        ("plain", json!({"VisibilityTimeout": "1"})),
        ("q.fifo", json!({"VisibilityTimeout": "1", "FifoQueue": "true"})),
    ] {
        let queue = Queue::create(&broker, name, attributes).await;
        if name == "plain" {
            queue.send("m").await
        } else {
            queue.send_to("g", "m").await
        };
        let first = queue.next().await;
        sleep(Duration::from_millis(1_200)).await;
        let handle = json!({"ReceiptHandle": first["ReceiptHandle"]});
        let late = queue.ask("DeleteMessage", handle).await;
        if name == "plain" {
            late.unwrap();
            assert!(queue.receive().await.is_empty(), "a late delete counts");
        } else {
            assert!(late.unwrap_err().ends_with("Reason: The receipt handle has expired."));
            assert_eq!(queue.next().await["MessageId"], first["MessageId"]);
        }
    }
}

#[tokio::test]
async fn dead_letters_go_and_come_back() {
    let broker = Broker::open().await;
    let dead = Queue::create(&broker, "dead", json!({})).await;
    let policy =
        json!({"deadLetterTargetArn": "arn:aws:sqs:us-east-1:000000000000:dead", "maxReceiveCount": "1"});
    let queue =
        Queue::create(&broker, "q", json!({"RedrivePolicy": policy.to_string(), "VisibilityTimeout": "0"}))
            .await;
    let sent = queue.send("m").await;
    assert_eq!(queue.next().await["Body"], "m");
    assert!(queue.receive().await.is_empty(), "the second receive finds nothing");
    let letter = dead.next().await;
    assert_eq!(letter["MessageId"], sent["MessageId"]);
    assert_eq!(letter["Attributes"]["DeadLetterQueueSourceArn"], "arn:aws:sqs:us-east-1:000000000000:q");
    assert_eq!(letter["Attributes"]["ApproximateReceiveCount"], "2");
    let sources = dead.call("ListDeadLetterSourceQueues", json!({})).await;
    assert_eq!(sources["queueUrls"], json!(["http://mq.test/000000000000/q"]));

    dead.call(
        "ChangeMessageVisibility",
        json!({"ReceiptHandle": letter["ReceiptHandle"], "VisibilityTimeout": 0}),
    )
    .await;
    let arn = json!({"SourceArn": "arn:aws:sqs:us-east-1:000000000000:dead"});
    let task = call(&broker, "StartMessageMoveTask", arn.clone()).await;
    let back = queue.next().await;
    assert_eq!((&back["Body"], &back["Attributes"]["ApproximateReceiveCount"]), (&json!("m"), &json!("1")));
    let until = Instant::now() + Duration::from_secs(20);
    loop {
        let listed = call(&broker, "ListMessageMoveTasks", arn.clone()).await;
        let latest = &listed["Results"][0];
        if latest["Status"] == "COMPLETED" {
            assert_eq!(latest["ApproximateNumberOfMessagesMoved"], 1, "{listed}");
            break;
        }
        assert!(Instant::now() < until, "{listed}");
        sleep(Duration::from_millis(50)).await;
    }
    let ended = broker.sqs("CancelMessageMoveTask", json!({"TaskHandle": task["TaskHandle"]})).await;
    assert_eq!(ended.unwrap_err(), "InvalidParameterValue: Only active tasks can be cancelled.");
    call(
        &broker,
        "StartMessageMoveTask",
        json!({"SourceArn": arn["SourceArn"], "MaxNumberOfMessagesPerSecond": 7}),
    )
    .await;
    let listed =
        call(&broker, "ListMessageMoveTasks", json!({"SourceArn": arn["SourceArn"], "MaxResults": 10})).await;
    let rates_and_moved = listed["Results"].as_array().unwrap().iter().map(|task| {
        (task["MaxNumberOfMessagesPerSecond"].as_u64(), task["ApproximateNumberOfMessagesMoved"].as_u64())
    });
    assert_eq!(Vec::from_iter(rates_and_moved), [(Some(7), Some(0)), (None, Some(1))], "newest first");
    let ended = broker.sqs("CancelMessageMoveTask", json!({"TaskHandle": task["TaskHandle"]})).await;
    assert_eq!(ended.unwrap_err(), "InvalidParameterValue: Only active tasks can be cancelled.");
    let source = json!({"SourceArn": "arn:aws:sqs:us-east-1:000000000000:q"});
    assert_eq!(
        broker.sqs("StartMessageMoveTask", source).await.unwrap_err(),
        "InvalidParameterValue: Source queue must be configured as a Dead Letter Queue."
    );
    dead.call("DeleteQueue", json!({})).await;
    assert_eq!(queue.attribute("RedrivePolicy").await, Value::Null);
}

#[tokio::test]
async fn calls_are_signed_where_keys_are_set() {
    let access = access::with_keys([("AKIDexample", "secret")]);
    let broker = Broker::start(Setup { access, ..Setup::default() }).await;
    let unsigned = broker.sqs("ListQueues", json!({})).await.unwrap_err();
    assert!(unsigned.starts_with("MissingAuthenticationToken: "), "{unsigned}");
}

/// What is in front of a message that is still out can be received, what is behind it cannot.
#[tokio::test]
async fn a_part_of_a_group_can_come_back() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q.fifo", json!({"FifoQueue": "true"})).await;
    for body in ["1", "2", "3"] {
        queue.send_to("g", body).await;
    }
    let got = queue.receive().await;
    assert_eq!(got.len(), 3);
    let give_back = |at: usize| json!({"ReceiptHandle": got[at]["ReceiptHandle"], "VisibilityTimeout": 0});
    queue.call("ChangeMessageVisibility", give_back(2)).await;
    assert!(queue.receive().await.is_empty(), "the first two are out");
    queue.call("ChangeMessageVisibility", give_back(0)).await;
    assert_eq!(queue.bodies().await, ["1"]);
}

#[tokio::test]
async fn a_receive_is_repeated_by_its_attempt_id() {
    let broker = Broker::open().await;
    // With several shards a message lies on one of them.
    let attributes = json!({"FifoQueue": "true", "DeduplicationScope": "messageGroup"});
    let queue = Queue::create(&broker, "q.fifo", attributes).await;
    for body in ["1", "2", "3"] {
        queue.send_to("g", body).await;
    }
    let attempt = |id: &str| json!({"MaxNumberOfMessages": 2, "ReceiveRequestAttemptId": id});
    let first = queue.call("ReceiveMessage", attempt("!")).await;
    assert_eq!(first["Messages"].as_array().map(Vec::len), Some(2));
    assert_eq!(queue.call("ReceiveMessage", attempt("!")).await, first);
    assert_eq!(queue.call("ReceiveMessage", attempt("?")).await, json!({}), "the group is locked");
    let got = messages(first);
    queue.call("DeleteMessage", json!({"ReceiptHandle": got[0]["ReceiptHandle"]})).await;
    assert_eq!(queue.call("ReceiveMessage", attempt("!")).await, json!({}), "one is deleted");
    queue.call("DeleteMessage", json!({"ReceiptHandle": got[1]["ReceiptHandle"]})).await;
    let next = messages(queue.call("ReceiveMessage", attempt("!")).await);
    assert_eq!(next[0]["Body"], "3", "nothing was remembered of an empty answer");

    for id in ["", "a b", &"a".repeat(129)] {
        let refused = queue.refused("ReceiveMessage", attempt(id)).await;
        let text = "ReceiveRequestAttemptId can only include alphanumeric and punctuation characters. 1 to 128 in length.";
        assert!(refused.starts_with("InvalidParameterValue: ") && refused.ends_with(text), "{refused}");
    }
    let plain = Queue::create(&broker, "plain", json!({})).await;
    plain.send("m").await;
    assert_eq!(messages(plain.call("ReceiveMessage", attempt("!")).await).len(), 1);
    assert_eq!(plain.call("ReceiveMessage", attempt("!")).await, json!({}), "the id means nothing here");
}

#[tokio::test]
async fn listings_tags_and_permissions() {
    let broker = Broker::open().await;
    for name in ["a-1", "a-2", "a-3", "b"] {
        Queue::create(&broker, name, json!({})).await;
    }
    let url = |name: &str| format!("http://mq.test/000000000000/{name}");
    let all = call(&broker, "ListQueues", json!({})).await;
    assert_eq!(all, json!({"QueueUrls": [url("a-1"), url("a-2"), url("a-3"), url("b")]}));
    let first = call(&broker, "ListQueues", json!({"QueueNamePrefix": "a-", "MaxResults": 2})).await;
    assert_eq!(first["QueueUrls"], json!([url("a-1"), url("a-2")]));
    let rest = json!({"QueueNamePrefix": "a-", "MaxResults": 2, "NextToken": first["NextToken"]});
    assert_eq!(call(&broker, "ListQueues", rest).await, json!({"QueueUrls": [url("a-3")]}));
    assert_eq!(call(&broker, "ListQueues", json!({"QueueNamePrefix": "c"})).await, json!({}));

    let queue = Queue { broker: &broker, name: "b".to_owned() };
    queue.call("TagQueue", json!({"Tags": {"team": "shop", "empty": ""}})).await;
    queue.call("TagQueue", json!({"Tags": {"team": "pay"}})).await;
    queue.call("UntagQueue", json!({"TagKeys": ["absent"]})).await;
    assert_eq!(queue.call("ListQueueTags", json!({})).await, json!({"Tags": {"empty": "", "team": "pay"}}));
    assert!(
        queue.refused("TagQueue", json!({"Tags": {"aws:x": ""}})).await.starts_with("InvalidParameterValue")
    );

    let permission = json!({"Label": "l", "AWSAccountIds": ["111122223333"], "Actions": ["SendMessage"]});
    queue.call("AddPermission", permission.clone()).await;
    let policy: Value = serde_json::from_str(queue.attribute("Policy").await.as_str().unwrap()).unwrap();
    assert_eq!(policy["Statement"][0]["Principal"]["AWS"], "arn:aws:iam::111122223333:root");
    let twice = "InvalidParameterValue: Value l for parameter Label is invalid. Reason: Already exists.";
    assert_eq!(queue.refused("AddPermission", permission).await, twice);
    queue.call("RemovePermission", json!({"Label": "l"})).await;
    assert_eq!(queue.attribute("Policy").await, Value::Null);
}

#[tokio::test]
async fn a_deletion_ends_long_polls_whatever_else_is_deleted() {
    let broker = Broker::open().await;
    let queues =
        join_all((0..20).map(async |number| Queue::create(&broker, &format!("q{number}"), json!({})).await))
            .await;
    let poll =
        async |queue: &Queue<'_>| queue.refused("ReceiveMessage", json!({"WaitTimeSeconds": 20})).await;
    let delete = async |queue: &Queue<'_>| {
        sleep(Duration::from_millis(500)).await;
        queue.call("DeleteQueue", json!({})).await;
    };
    let started = Instant::now();
    let (refusals, _) = join(join_all(queues.iter().map(poll)), join_all(queues.iter().map(delete))).await;
    assert!(refusals.iter().all(|refusal| refusal.starts_with("AWS.SimpleQueueService.NonExistentQueue")));
    assert!(started.elapsed() < Duration::from_secs(15), "{:?}", started.elapsed());
}

/// What is too long is refused before it takes memory, and long polls keep little.
#[tokio::test]
async fn lists_have_bounds() {
    let broker = Broker::open().await;
    let queue = Queue::create(&broker, "q", json!({})).await;
    let names: Vec<String> = (0..101).map(|number| number.to_string()).collect();
    let tags: serde_json::Map<_, _> = (0..51).map(|number| (number.to_string(), "".into())).collect();
    for (action, asked, due) in [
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

/// An SDK that takes a refusal for a success believes that its message is stored.
#[tokio::test]
async fn refusals_are_in_the_protocol_of_the_caller() {
    let mut setup = Setup::default();
    setup.limits.calls = 0;
    let broker = Broker::start(setup).await;
    let refused = broker.sqs("SendMessage", json!({"QueueUrl": "q", "MessageBody": "m"})).await;
    assert_eq!(refused.unwrap_err(), "ServiceUnavailable: the broker is busy: too many calls at once; retry");
    // Nobody knows which protocol this is; the status says that it failed.
    let form = "Action=SendMessage&QueueUrl=q&MessageBody=m";
    let length = form.len();
    let request = format!(
        "POST / HTTP/1.1\r\nhost: mq.test\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{form}"
    );
    let answer = broker.raw(request.as_bytes()).await;
    assert!(answer.starts_with("HTTP/1.1 503 "), "{answer}");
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
    plain.call("SendMessage", message("Number", "1")).await;
    assert_eq!(plain.attribute("ApproximateNumberOfMessagesDelayed").await, "2");
    let got = plain.next().await;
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
    // On several shards each has an order of its own.
    let broker = Broker::start(Setup::default()).await;
    let queue = Queue::create(&broker, "plain", json!({})).await;
    let message = |priority: &str| {
        let priority = json!({"DataType": "Number", "StringValue": priority});
        json!({"MessageBody": priority["StringValue"], "MessageAttributes": {"cmq.priority": priority}})
    };
    queue.send("none").await;
    for priority in ["0", "3", "9", "3"] {
        queue.call("SendMessage", message(priority)).await;
    }
    assert_eq!(queue.bodies().await, ["9", "3", "3", "none", "0"]);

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
