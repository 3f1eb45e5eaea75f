//! `cmq.completes`: one message is done, and here is the next.

use cmq_engine::attributes::{GroupLimits, QueueAttributes, QueueSettings};
use cmq_engine::catalogue::Labels;
use serde_json::{Value, json};

use crate::testing::{Broker, Setup};

async fn call(broker: &Broker, action: &str, asked: Value) -> Value {
    broker.sqs(action, asked.clone()).await.unwrap_or_else(|error| panic!("{action} {asked}: {error}"))
}

async fn receive(broker: &Broker, queue: &str) -> Option<Value> {
    let asked = json!({"QueueUrl": queue, "MessageAttributeNames": ["All"], "VisibilityTimeout": 600});
    call(broker, "ReceiveMessage", asked).await.pointer("/Messages/0").cloned()
}

fn next(queue: &str, body: &str, finished: &Value) -> Value {
    let handle = json!({"DataType": "String", "StringValue": finished["ReceiptHandle"]});
    let step = json!({"DataType": "Number", "StringValue": "2"});
    json!({"QueueUrl": queue, "MessageBody": body, "MessageAttributes": {"cmq.completes": handle, "step": step}})
}

#[tokio::test]
async fn one_message_is_done_and_here_is_the_next() {
    let broker = Broker::open().await;
    for queue in ["scan", "bill"] {
        call(&broker, "CreateQueue", json!({ "QueueName": queue })).await;
    }
    call(&broker, "SendMessage", json!({"QueueUrl": "scan", "MessageBody": "a page"})).await;
    let page = receive(&broker, "scan").await.unwrap();

    let mut bad = next("bill", "never", &page);
    bad["MessageAttributes"]["cmq.completes"]["StringValue"] = "AQ".into();
    let refused = broker.sqs("SendMessage", bad).await.unwrap_err();
    assert!(
        refused.starts_with("ReceiptHandleIsInvalid: ") && refused.contains("cmq.completes"),
        "{refused}"
    );
    assert_eq!(receive(&broker, "bill").await, None);

    let sent = call(&broker, "SendMessage", next("bill", "a bill", &page)).await;
    // An SDK that heard nothing asks again.
    let again = call(&broker, "SendMessage", next("bill", "a bill", &page)).await;
    assert_eq!(again["MessageId"], sent["MessageId"]);
    let bill = receive(&broker, "bill").await.unwrap();
    assert_eq!((&bill["Body"], &bill["MessageId"]), (&"a bill".into(), &sent["MessageId"]));
    let attributes = bill["MessageAttributes"].as_object().unwrap();
    assert_eq!(attributes.keys().collect::<Vec<_>>(), ["step"]);
    assert_eq!(receive(&broker, "bill").await, None);

    // The page is deleted: nothing else follows it, also not where the first message went.
    let refused = broker.sqs("SendMessage", next("bill", "another bill", &page)).await.unwrap_err();
    assert!(refused.contains("deleted already. Nothing was sent."), "{refused}");
    for attribute in ["cmq.delaySeconds", "cmq.priority"] {
        let mut other = next("bill", "a bill", &page);
        other["MessageAttributes"][attribute] = json!({"DataType": "Number", "StringValue": "1"});
        let refused = broker.sqs("SendMessage", other).await.unwrap_err();
        assert!(refused.contains("deleted already. Nothing was sent."), "{attribute}: {refused}");
    }
    let counted = json!({"QueueUrl": "scan", "AttributeNames": ["All"]});
    let counts = call(&broker, "GetQueueAttributes", counted).await;
    assert_eq!(counts["Attributes"]["ApproximateNumberOfMessagesNotVisible"], "0");
    let refused = broker.sqs("SendMessage", next("scan", "another", &page)).await.unwrap_err();
    assert!(refused.contains("deleted already. Nothing was sent."), "{refused}");
    assert_eq!(receive(&broker, "scan").await, None);

    let mut entry = next("scan", "in a batch", &bill);
    entry["Id"] = "1".into();
    entry.as_object_mut().unwrap().remove("QueueUrl");
    let batch = call(&broker, "SendMessageBatch", json!({"QueueUrl": "scan", "Entries": [entry]})).await;
    assert!(batch["Failed"][0]["Message"].as_str().unwrap().contains("send this message alone"), "{batch}");
}

#[tokio::test]
async fn the_order_of_a_fifo_queue_is_kept_by_one_shard() {
    let broker = Broker::start(Setup { is_sharded: true, ..Setup::default() }).await;
    for queue in ["steps.fifo", "other.fifo"] {
        let attributes = json!({"FifoQueue": "true", "ContentBasedDeduplication": "true"});
        call(&broker, "CreateQueue", json!({"QueueName": queue, "Attributes": attributes})).await;
    }
    let of_group = |mut message: Value| {
        message["MessageGroupId"] = "g".into();
        message
    };
    let first = json!({"QueueUrl": "steps.fifo", "MessageBody": "1"});
    call(&broker, "SendMessage", of_group(first)).await;
    let first = receive(&broker, "steps.fifo").await.unwrap();
    let elsewhere = broker.sqs("SendMessage", of_group(next("other.fifo", "2", &first))).await.unwrap_err();
    assert!(elsewhere.contains("UnsupportedOperation") && elsewhere.contains("one shard"), "{elsewhere}");
    call(&broker, "SendMessage", of_group(next("steps.fifo", "2", &first))).await;
    // The group goes on at once: what held it up is done.
    assert_eq!(receive(&broker, "steps.fifo").await.unwrap()["Body"], "2");
}

#[tokio::test]
async fn a_job_that_is_put_back_is_no_duplicate_of_itself() {
    let broker = Broker::start(Setup { is_sharded: true, ..Setup::default() }).await;
    call(&broker, "CreateQueue", json!({"QueueName": "later"})).await;
    for (queue, scope, id) in
        [("a.fifo", "queue", None), ("b.fifo", "messageGroup", None), ("c.fifo", "messageGroup", Some("7"))]
    {
        let attributes =
            json!({"FifoQueue": "true", "ContentBasedDeduplication": "true", "DeduplicationScope": scope});
        call(&broker, "CreateQueue", json!({"QueueName": queue, "Attributes": attributes})).await;
        let of_job = |mut message: Value| {
            message["MessageGroupId"] = "g".into();
            id.inspect(|id| message["MessageDeduplicationId"] = (*id).into());
            message
        };
        let first = of_job(json!({"QueueUrl": queue, "MessageBody": "job 7"}));
        call(&broker, "SendMessage", first.clone()).await;
        let mut job = receive(&broker, queue).await.unwrap();
        for waits in [false, false, true, false] {
            if waits {
                call(&broker, "SendMessage", next("later", "job 7", &job)).await;
                job = receive(&broker, "later").await.unwrap();
            }
            let back = of_job(next(queue, "job 7", &job));
            let sent = call(&broker, "SendMessage", back.clone()).await;
            assert_ne!(sent["MessageId"], job["MessageId"]);
            assert_eq!(call(&broker, "SendMessage", back).await["MessageId"], sent["MessageId"], "a retry");
            call(&broker, "SendMessage", first.clone()).await;
            job = receive(&broker, queue).await.unwrap();
            assert_eq!(job["MessageId"], sent["MessageId"]);
        }
        call(&broker, "DeleteMessage", json!({"QueueUrl": queue, "ReceiptHandle": job["ReceiptHandle"]}))
            .await;
        assert_eq!(
            receive(&broker, queue).await,
            None,
            "neither a retry nor the producer has stored it again"
        );
    }
}

#[tokio::test]
async fn a_repetition_is_known_when_the_first_queue_is_gone() {
    let broker = Broker::open().await;
    for queue in ["scan", "bill"] {
        call(&broker, "CreateQueue", json!({ "QueueName": queue })).await;
    }
    call(&broker, "SendMessage", json!({"QueueUrl": "scan", "MessageBody": "a page"})).await;
    let page = receive(&broker, "scan").await.unwrap();
    let sent = call(&broker, "SendMessage", next("bill", "a bill", &page)).await;
    call(&broker, "DeleteQueue", json!({ "QueueUrl": "scan" })).await;
    let again = call(&broker, "SendMessage", next("bill", "a bill", &page)).await;
    assert_eq!(again["MessageId"], sent["MessageId"]);
    let refused = broker.sqs("SendMessage", next("bill", "another", &page)).await.unwrap_err();
    assert!(refused.contains("or its queue is deleted. Nothing was sent."), "{refused}");
}

#[tokio::test]
async fn a_limited_group_stays_on_its_shard_from_queue_to_queue() {
    let broker = Broker::start(Setup { is_sharded: true, ..Setup::default() }).await;
    let limited = QueueAttributes::from(QueueSettings {
        groups: Some(GroupLimits { max_in_flight: 1 }),
        ..QueueSettings::default()
    });
    for (queue, attributes) in
        [("open", QueueAttributes::default()), ("scan", limited.clone()), ("bill", limited)]
    {
        broker.service.declarations().create_queue(queue, attributes, Labels::default(), None).await.unwrap();
    }
    let of_group = |mut message: Value, group: &str| {
        message["MessageGroupId"] = group.into();
        message
    };
    for group in ["a", "b", "c", "d", "e", "f"] {
        call(&broker, "SendMessage", of_group(json!({"QueueUrl": "scan", "MessageBody": "1"}), group)).await;
        let page = receive(&broker, "scan").await.unwrap();
        call(&broker, "SendMessage", of_group(next("bill", "2", &page), group)).await;
    }
    // Without a limit a message lies on any shard, so that of its group is soon another one.
    for group in (0..50).map(|number| number.to_string()) {
        call(&broker, "SendMessage", of_group(json!({"QueueUrl": "open", "MessageBody": "1"}), &group)).await;
        let page = receive(&broker, "open").await.unwrap();
        let Err(refused) = broker.sqs("SendMessage", of_group(next("bill", "2", &page), &group)).await else {
            continue;
        };
        for what_to_do in ["send without cmq.completes, then delete", "both queues have groups.maxInFlight"] {
            assert!(refused.contains(what_to_do), "{refused}");
        }
        // Those without a group go anywhere.
        call(&broker, "SendMessage", next("bill", "2", &page)).await;
        return;
    }
    panic!("none was refused");
}
