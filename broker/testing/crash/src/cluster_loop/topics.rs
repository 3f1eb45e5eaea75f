//! A standard and a FIFO topic beside the other load: every acknowledged publish must reach each matching subscription and no other,
//! and the FIFO targets must agree in order.
//!
//! A message is its number. Publishers repeat it until it is acknowledged, so at the end every number that was drawn is due. The targets
//! are read only after the last fault: a duplicate in them was stored twice, and is no redelivery.

mod ledger;

use std::cell::Cell;
use std::rc::Rc;
use std::time::{Duration, Instant};

use cmq_harness::cmq::Client;
use cmq_harness::endpoint::{self, Endpoint};
use cmq_harness::error::{Error, Result};
use cmq_harness::session::Book;
use cmq_harness::{sns, sqs};
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::fleet::Fleet;
use super::{ANSWER_WITHIN, within};
use ledger::{Deliveries, group_of};

const TOPIC: &str = "crash-topic";
const FIFO_TOPIC: &str = "crash-topic.fifo";
const ALL_QUEUE: &str = "topic-all";
const EVEN_QUEUE: &str = "topic-even";
const FIFO_QUEUES: [&str; 2] = ["topic-a.fifo", "topic-b.fifo"];
const PUBLISHERS: usize = 6;
const PAUSE: Duration = Duration::from_millis(20);
/// A target without a delivery for so long gets no more: the leases of killed dispatchers have expired by then.
const QUIET_MAX: Duration = Duration::from_secs(45);

/// The topics, their publishers and their endpoint.
pub(super) struct Topics {
    progress: Rc<Progress>,
    publishers: JoinSet<()>,
    endpoint: Endpoint,
}

#[derive(Default)]
struct Progress {
    next_number: Cell<u64>,
    is_closing: Cell<bool>,
}

impl Topics {
    /// Creates topics, queues and subscriptions, and starts the publishers. Must run in a `LocalSet`.
    pub(super) async fn start(fleet: &Fleet) -> Result<Self> {
        let endpoint = Endpoint::start().await?;
        create(&mut fleet.client(0, ANSWER_WITHIN), &endpoint).await?;
        let (progress, mut publishers) = (Rc::<Progress>::default(), JoinSet::new());
        for number in 0..PUBLISHERS {
            publishers.spawn_local(publish(fleet.client(number, ANSWER_WITHIN), progress.clone()));
        }
        Ok(Self { progress, publishers, endpoint })
    }

    /// Stops the publishers, reads all targets, and enters what is wrong in `book`. Returns the publishes to each topic.
    pub(super) async fn drain(mut self, fleet: &Fleet, book: &Book) -> Result<u64> {
        self.progress.is_closing.set(true);
        within(async { drop(self.publishers.join_all().await) }, "the last publishes").await?;
        let published = self.progress.next_number.get();
        let read = |queue, step| {
            read_queue(
                fleet.client(0, QUIET_MAX),
                queue,
                Deliveries::new(queue, (0..published).step_by(step)),
            )
        };
        let (all, even, first, second) = tokio::try_join!(
            read(ALL_QUEUE, 1),
            read(EVEN_QUEUE, 2),
            read(FIFO_QUEUES[0], 1),
            read(FIFO_QUEUES[1], 1)
        )?;
        let mut pushed = Deliveries::new("the endpoint", 0..published);
        while !pushed.is_complete()
            && let Ok(body) = timeout(QUIET_MAX, self.endpoint.next()).await
        {
            pushed.record(&String::from_utf8_lossy(&body));
        }
        let findings = [&all, &even, &first, &second, &pushed].into_iter().flat_map(Deliveries::findings);
        findings.chain(first.fifo_findings(&second)).for_each(|(finding, text)| book.find(finding, text));
        Ok(published)
    }
}

async fn create(client: &mut Client, endpoint: &Endpoint) -> Result<()> {
    sns::call(client, "CreateTopic", &[("Name", TOPIC)]).await?;
    for (queue, filter) in [(ALL_QUEUE, "{}"), (EVEN_QUEUE, r#"{"parity":["even"]}"#)] {
        call_sqs(client, "CreateQueue", json!({ "QueueName": queue })).await?;
        sns::subscribe_queue(client, TOPIC, queue, filter).await?;
    }
    endpoint::subscribe(client, TOPIC, "pushed", endpoint.address()).await?;
    let fifo =
        [("Name", FIFO_TOPIC), ("Attributes.entry.1.key", "FifoTopic"), ("Attributes.entry.1.value", "true")];
    sns::call(client, "CreateTopic", &fifo).await?;
    for queue in FIFO_QUEUES {
        call_sqs(client, "CreateQueue", json!({ "QueueName": queue, "Attributes": { "FifoQueue": "true" } }))
            .await?;
        sns::subscribe_queue(client, FIFO_TOPIC, queue, "{}").await?;
    }
    Ok(())
}

/// Publishes each number to both topics. All publishers share the message groups, so the brokers decide the order.
async fn publish(mut client: Client, progress: Rc<Progress>) {
    let (topic, fifo_topic) = (sns::topic_arn(TOPIC), sns::topic_arn(FIFO_TOPIC));
    while !progress.is_closing.get() {
        let number = progress.next_number.replace(progress.next_number.get() + 1);
        let (body, group) = (number.to_string(), group_of(number).to_string());
        let standard = [
            ("TopicArn", topic.as_str()),
            ("Message", &body),
            ("MessageAttributes.entry.1.Name", "parity"),
            ("MessageAttributes.entry.1.Value.DataType", "String"),
            (
                "MessageAttributes.entry.1.Value.StringValue",
                if number.is_multiple_of(2) { "even" } else { "odd" },
            ),
        ];
        let fifo = [
            ("TopicArn", fifo_topic.as_str()),
            ("Message", &body),
            ("MessageGroupId", &group),
            ("MessageDeduplicationId", &body),
        ];
        for parameters in [&standard[..], &fifo] {
            while sns::call(&mut client, "Publish", parameters).await.is_err() {
                sleep(PAUSE).await;
            }
        }
        sleep(PAUSE).await;
    }
}

/// Receives and deletes until the queue is empty and nothing more is due.
async fn read_queue(mut client: Client, queue: &str, mut deliveries: Deliveries) -> Result<Deliveries> {
    let mut last_delivery = Instant::now();
    while last_delivery.elapsed() < QUIET_MAX {
        let receive = json!({ "QueueUrl": queue, "MaxNumberOfMessages": 10, "WaitTimeSeconds": 1 });
        let response = call_sqs(&mut client, "ReceiveMessage", receive).await?;
        let mut entries = Vec::new();
        for (id, message) in response["Messages"].as_array().into_iter().flatten().enumerate() {
            deliveries.record(message["Body"].as_str().unwrap_or_default());
            entries.push(json!({ "Id": id.to_string(), "ReceiptHandle": message["ReceiptHandle"] }));
        }
        if !entries.is_empty() {
            last_delivery = Instant::now();
            call_sqs(&mut client, "DeleteMessageBatch", json!({ "QueueUrl": queue, "Entries": entries }))
                .await?;
        } else if deliveries.is_complete() {
            break;
        }
    }
    Ok(deliveries)
}

async fn call_sqs(client: &mut Client, call: &'static str, parameters: Value) -> Result<Value> {
    sqs::call(client, call, &parameters)
        .await?
        .map_err(|refusal| Error::Refused { call, answer: refusal.answer })
}
