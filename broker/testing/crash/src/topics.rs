//! A standard and a FIFO topic beside the other load: every acknowledged publish must reach each matching subscription and no other,
//! and FIFO targets must get it once and in order. A copy that the broker drops is lost, also if it is counted.
//!
//! A message is its number. Publishers repeat it until it is acknowledged, so at the end every number that was drawn is due. During
//! every second fault two queues are missing and two endpoints fail. Queues are also purged and deleted, and that is undone.

mod brokers;
mod ledger;
mod target;
mod undo;

use std::cell::{Cell, RefCell};
use std::fmt;
use std::rc::Rc;
use std::time::Duration;

use cmq_harness::cmq::Client;
use cmq_harness::endpoint::{self, Endpoint};
use cmq_harness::error::{Error, Result};
use cmq_harness::ledger::Finding;
use cmq_harness::process::Ports;
use cmq_harness::session::Book;
use cmq_harness::sns;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use brokers::{Brokers, eventually, object, require};
use ledger::{Deliveries, group_of};
use target::Target;

const TOPIC: &str = "crash-topic";
const FIFO_TOPIC: &str = "crash-topic.fifo";
const EVEN_QUEUE: &str = "topic-even";
/// The first is the one with which all FIFO targets must agree.
const STEADY_QUEUES: [&str; 4] = ["topic-a.fifo", "topic-b.fifo", "topic-all", EVEN_QUEUE];
const FLAKY_QUEUES: [&str; 2] = ["topic-flaky", "topic-flaky.fifo"];
/// The name of each endpoint, its status in an outage, and its retries, which come after a second each. None: those of CMQ.
const WEBHOOKS: [(&str, u16, Option<u32>); 3] =
    [("pushed", 200, None), ("retried", 503, Some(100)), ("parked", 404, Some(0))];
const PUBLISHERS: usize = 6;
const PAUSE: Duration = Duration::from_millis(20);
/// A publisher goes on at another broker after this time.
const RESPONSE_WITHIN: Duration = Duration::from_secs(5);
const LAST_PUBLISH_WITHIN: Duration = Duration::from_secs(60);

/// The topics, their publishers and their subscribers.
pub(crate) struct Topics {
    brokers: Brokers,
    progress: Rc<Progress>,
    publishers: JoinSet<()>,
    undos: JoinSet<Result<u64>>,
    steady: [Target; 4],
    flaky: [Target; 2],
    /// One for each of [`WEBHOOKS`].
    endpoints: Vec<Endpoint>,
    is_outage: bool,
}

#[derive(Default)]
struct Progress {
    /// Who drew each number.
    publishers: RefCell<Vec<usize>>,
    is_closing: Cell<bool>,
}

/// What a run did, as rows of its report.
#[derive(Debug)]
pub(crate) struct Totals {
    published: u64,
    redriven: u64,
    undone: u64,
}

impl fmt::Display for Totals {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "| publishes to each of two topics | {} |", self.published)?;
        writeln!(f, "| parked copies redriven | {} |", self.redriven)?;
        writeln!(f, "| purges and deletions undone | {} |", self.undone)
    }
}

impl Topics {
    /// Creates topics and subscribers, and publishes into the first outage until a copy is parked. Must run in a `LocalSet`.
    pub(crate) async fn start(ports: &[Ports]) -> Result<Self> {
        let mut topics = Self {
            brokers: Brokers::new(ports),
            progress: Rc::default(),
            publishers: JoinSet::new(),
            undos: JoinSet::new(),
            steady: STEADY_QUEUES.map(|name| Target::new(name, ports)),
            flaky: FLAKY_QUEUES.map(|name| Target::new(name, ports)),
            endpoints: Vec::new(),
            is_outage: false,
        };
        topics.create().await?;
        topics.toggle_outage().await?;
        topics.undos.spawn_local(undo::run(ports.to_vec(), topics.progress.clone()));
        for number in 0..PUBLISHERS {
            let addresses = ports.iter().cycle().skip(number).take(ports.len()).map(|ports| ports.client);
            let client = Client::of_cluster(addresses, RESPONSE_WITHIN);
            topics.publishers.spawn_local(publish(number, client, topics.progress.clone()));
        }
        eventually(async || {
            let all = topics.brokers.subscriptions().await?;
            require(
                all.iter().any(|status| status["parked"].as_u64() > Some(0)),
                "no copy is parked",
                &all.into(),
            )
        })
        .await?;
        Ok(topics)
    }

    async fn create(&mut self) -> Result<()> {
        let brokers = &mut self.brokers;
        brokers.declare("topics", json!({ "object": object(TOPIC), "topicName": TOPIC })).await?;
        sns::create_topic(&mut brokers.client, FIFO_TOPIC).await?;
        for target in self.steady.iter_mut().chain(&mut self.flaky) {
            target.create().await?;
            let topic = if target.is_fifo() { FIFO_TOPIC } else { TOPIC };
            let filter = if target.name() == EVEN_QUEUE { r#"{"parity":["even"]}"# } else { "{}" };
            sns::subscribe_queue(&mut brokers.client, topic, target.name(), filter).await?;
        }
        for (name, _, retries) in WEBHOOKS {
            let endpoint = Endpoint::start().await?;
            if let Some(retries) = retries {
                let subscription = json!({
                    "object": object(name),
                    "topic": object(TOPIC),
                    "target": { "http": { "url": format!("http://{}/", endpoint.address()) } },
                    "retry": { "phases": { "retries": retries, "minDelaySeconds": 1, "maxDelaySeconds": 1 } },
                });
                brokers.declare("subscriptions", subscription).await?;
            } else {
                endpoint::subscribe(&mut brokers.client, TOPIC, name, endpoint.address()).await?;
            }
            self.endpoints.push(endpoint);
        }
        Ok(())
    }

    /// Takes the flaky subscribers away, or brings them back. All brokers must be up.
    pub(crate) async fn toggle_outage(&mut self) -> Result<()> {
        self.is_outage = !self.is_outage;
        for (endpoint, (_, failure, _)) in self.endpoints.iter().zip(WEBHOOKS) {
            endpoint.respond_with(if self.is_outage { failure } else { 200 });
        }
        let [standard, fifo] = &mut self.flaky;
        if self.is_outage {
            tokio::try_join!(standard.remove(), fifo.remove())?;
        } else {
            tokio::try_join!(standard.create(), fifo.create())?;
        }
        Ok(())
    }

    /// Stops the publishers, has all copies delivered, reads all targets, and enters what is wrong in `book`.
    pub(crate) async fn drain(mut self, book: &Book) -> Result<Totals> {
        self.progress.is_closing.set(true);
        let late = |_| Error::Timeout { what: "the last publishes".into(), limit: LAST_PUBLISH_WITHIN };
        timeout(LAST_PUBLISH_WITHIN, std::mem::take(&mut self.publishers).join_all()).await.map_err(late)?;
        let undone = std::mem::take(&mut self.undos).join_all().await.into_iter().sum::<Result<u64>>()?;
        if self.is_outage {
            self.toggle_outage().await?;
        }
        let redriven = self.deliver_all().await?;
        let [first, second, all, even] = self.steady.each_mut().map(Target::remove);
        let [standard, fifo] = self.flaky.each_mut().map(Target::remove);
        tokio::try_join!(first, second, all, even, standard, fifo)?;
        for status in self.brokers.subscriptions().await?.iter().filter(|status| status["dropped"] != 0) {
            book.find(Finding::Lost, format!("{} dropped {} copies", status["endpoint"], status["dropped"]));
        }
        let publishers = self.progress.publishers.take();
        self.findings(&publishers).into_iter().for_each(|(finding, text)| book.find(finding, text));
        Ok(Totals { published: publishers.len() as u64, redriven, undone })
    }

    /// Redrives parked copies until no subscription holds any copy, so that a late duplicate is seen too. Returns how many it redrove.
    async fn deliver_all(&mut self) -> Result<u64> {
        let mut redriven = 0;
        eventually(async || {
            let mut all = self.brokers.subscriptions().await?;
            for status in all.iter().filter(|status| status["parked"] != 0) {
                let [topic, name] = ["topic", "name"].map(|field| status[field].as_str().unwrap_or_default());
                let path =
                    format!("topics/{topic}/subscriptions/{}/parked/redrive", name.replace('/', "%2F"));
                while let Some(done @ 1..) = self.brokers.post(&path, &Value::Null).await?["done"].as_u64() {
                    redriven += done;
                }
            }
            all.retain(|status| status["backlog"] != 0 || status["parked"] != 0);
            require(all.is_empty(), "copies are not delivered", &all.into())
        })
        .await?;
        Ok(redriven)
    }

    fn findings(&mut self, publishers: &[usize]) -> Vec<(Finding, String)> {
        let (mut findings, published) = (Vec::new(), publishers.len() as u64);
        for target in self.steady.iter().chain(&self.flaky) {
            let step = if target.name() == EVEN_QUEUE { 2 } else { 1 };
            findings.extend(target.deliveries.findings((0..published).step_by(step)));
            if target.is_fifo() {
                findings.extend(target.deliveries.fifo_findings(&self.steady[0].deliveries, publishers));
            }
        }
        for (endpoint, (name, ..)) in self.endpoints.iter_mut().zip(WEBHOOKS) {
            let mut pushed = Deliveries::new(name);
            while let Some(body) = endpoint.try_next() {
                pushed.record(&String::from_utf8_lossy(&body), false);
            }
            findings.extend(pushed.findings(0..published));
        }
        findings
    }
}

/// Publishes each number to both topics. All publishers share the message groups, so the brokers decide the order.
async fn publish(publisher: usize, mut client: Client, progress: Rc<Progress>) {
    let (topic, fifo_topic) = (sns::topic_arn(TOPIC), sns::topic_arn(FIFO_TOPIC));
    while !progress.is_closing.get() {
        let number = progress.publishers.borrow().len() as u64;
        progress.publishers.borrow_mut().push(publisher);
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
