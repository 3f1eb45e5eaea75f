//! What the SQS protocol promises, over a real broker.

use std::time::{Duration, Instant};

use futures_util::future::{join, join_all};
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::testing::{Bounds, Broker, ONE_KEY, Setup};

mod batches;

mod fifo;

mod queues;

mod sends;

mod receives;

mod move_tasks;

mod query;

mod texts;

mod handles;

mod provisioning;

mod request_forms;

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
async fn calls_are_signed_where_keys_are_set() {
    let broker = Broker::start(Setup { keys: Some(ONE_KEY), ..Setup::default() }).await;
    let unsigned = broker.sqs("ListQueues", json!({})).await.unwrap_err();
    assert!(unsigned.starts_with("MissingAuthenticationToken: "), "{unsigned}");
}

/// An SDK that takes a refusal for a success believes that its message is stored.
#[tokio::test]
async fn refusals_are_in_the_protocol_of_the_caller() {
    let mut bounds = Bounds::default();
    bounds.limits.calls = 0;
    let broker = Broker::start_bounded(Setup::default(), bounds).await;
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
