//! Topics: the rate of fan-out beside sends and beside RabbitMQ, and what dead and idle subscriptions cost.

mod aims;
mod failing;
mod push;
mod replay;

use std::net::SocketAddr;
use std::time::Duration;

use cmq_harness::cmq::Client;
use cmq_harness::error::Result;
use cmq_harness::http::Connection;
use cmq_harness::process::Server;
use cmq_harness::sns;

use super::ceilings::call;
use super::pairs::ONE;
use super::{Bench, alternate, create_queue};
use crate::report::{Section, spread};
use crate::stats::Series;
use crate::work::{Protocol, Send, Work};
use crate::{cmq, rabbitmq, sqs};
pub use aims::measure_aims;
pub use replay::measure_replay;

/// Queues of the comparison with RabbitMQ.
const FAN_OUT: u64 = 10;
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// Measures one broker, and the RabbitMQ node at `rabbitmq` if there is one.
///
/// # Errors
/// The broker does not start, or a request fails.
pub async fn measure(bench: &Bench, rabbitmq: Option<SocketAddr>) -> Result<Section> {
    let how = format!(
        "One broker; SNS, raw delivery, {} bytes, {} connections in a closed loop. {} alternating pairs of {} s; median \
         (smallest – largest); a ratio is taken within each pair.",
        ONE.bytes,
        bench.plan.connections,
        bench.pairs,
        bench.plan.window.as_secs_f64(),
    );
    let mut section = Section::new("Topics", how, &["", "figure", "baseline", "ratio"]);
    fan_out(bench, rabbitmq, &mut section).await?;
    push::beside_dead_endpoint(bench, &mut section).await?;
    push::idle_subscriptions(bench, &mut section).await?;
    Ok(section)
}

async fn fan_out(bench: &Bench, rabbitmq: Option<SocketAddr>, section: &mut Section) -> Result<()> {
    let broker = start_broker(bench, "fan-out").await?;
    for queues in [1, FAN_OUT, 100, 1000] {
        let topic = format!("to-{queues}");
        create_topic(&broker, &topic, queues).await?;
        let what = format!("copies/s, fan-out {queues}");
        let publish =
            async || Ok(bench.round(&broker, |seed| Publish::new(&topic, queues, seed)).await?.rate());
        match (queues, rabbitmq) {
            (1, _) => {
                let work = |seed| Send::of(cmq::body, Protocol::Sqs(sqs::Form::Query), "to-1-0", ONE, seed);
                let send = async || Ok(bench.round(&broker, work).await?.rate());
                let pairs = alternate(bench.pairs, &[&broker], publish, send).await?;
                compared(section, format!("{what}; baseline: sends by SQS Query"), &pairs, 0);
            }
            (FAN_OUT, Some(node)) => {
                let exchange =
                    async || Ok(rabbitmq::fan_out(node, bench.plan, ONE.bytes, queues).await?.rate());
                let pairs = alternate(bench.pairs, &[&broker], publish, exchange).await?;
                let version = rabbitmq::version(node).await?;
                compared(section, format!("{what}; baseline: RabbitMQ {version}, quorum queues"), &pairs, 0);
            }
            _ => {
                let rounds = alternate(bench.pairs, &[&broker], publish, async || Ok(())).await?;
                alone(section, what, spread(&rounds.into_iter().map(|(rate, ())| rate).collect(), 0));
            }
        }
    }
    broker.stop().await
}

async fn start_broker(bench: &Bench, name: &str) -> Result<Server> {
    bench.start_broker_with(name, &["--push-loopback-only"]).await
}

fn client(broker: &Server) -> Client {
    Client::of_cluster([broker.client], RESPONSE_TIMEOUT)
}

/// Creates a topic, and subscribes the new queues `TOPIC-0`, `TOPIC-1`, and so on, of the same kind. Returns their names.
async fn create_topic(broker: &Server, topic: &str, queues: u64) -> Result<Vec<String>> {
    let mut client = client(broker);
    sns::create_topic(&mut client, topic).await?;
    let (stem, suffix) = topic.split_at(topic.find(".fifo").unwrap_or(topic.len()));
    let queues = Vec::from_iter((0..queues).map(|number| format!("{stem}-{number}{suffix}")));
    for queue in &queues {
        create_target(broker, queue).await?;
        sns::subscribe_queue(&mut client, topic, queue, "{}").await?;
    }
    Ok(queues)
}

/// Creates a queue, which is a FIFO queue if its name says so.
async fn create_target(broker: &Server, queue: &str) -> Result<()> {
    if !queue.ends_with(".fifo") {
        return create_queue(broker, queue).await;
    }
    let create = format!(r#"{{"QueueName":"{queue}","Attributes":{{"FifoQueue":"true"}}}}"#);
    call(&mut Connection::open(broker.client).await?, "CreateQueue", &create).await.map(drop)
}

/// Adds a row for pairs of a figure and its baseline.
fn compared(section: &mut Section, what: String, pairs: &[(f64, f64)], decimals: usize) {
    let figures: Series = pairs.iter().map(|(figure, _)| *figure).collect();
    let baselines: Series = pairs.iter().map(|(_, baseline)| *baseline).collect();
    let ratios: Series = pairs.iter().map(|(figure, baseline)| figure / baseline).collect();
    section.row([what, spread(&figures, decimals), spread(&baselines, decimals), spread(&ratios, 2)]);
}

/// Adds a row for a figure without a baseline.
fn alone(section: &mut Section, what: String, figure: String) {
    section.row([what, figure, "–".into(), "–".into()]);
}

/// One publish, which counts as one message for each of its copies.
struct Publish {
    request: Vec<u8>,
    copies: u64,
}

impl Publish {
    fn new(topic: &str, copies: u64, seed: u64) -> Self {
        let (topic, body) = (sns::topic_arn(topic), cmq::body(ONE.bytes, seed));
        Self { request: sns::request("Publish", &[("TopicArn", &topic), ("Message", &body)]), copies }
    }
}

impl Work for Publish {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        connection.call(&self.request).await?;
        Ok(self.copies)
    }
}
