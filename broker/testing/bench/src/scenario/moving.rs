//! A backlog moves to a queue that names it as its source, against a drain of the same backlog by clients.

use std::time::{Duration, Instant};

use cmq_harness::admin;
use cmq_harness::cmq::Client;
use cmq_harness::error::{Error, Result};
use cmq_harness::process::Server;
use serde_json::{Value, json};

use super::{Bench, create_queue, settle};
use crate::load::FIXED_LOAD_TIMEOUT;
use crate::report::{Section, grouped, megabytes};
use crate::sqs::Form;
use crate::work::{Batch, Consume, Protocol, Send};

const QUEUE: &str = "orders";
const MESSAGES: u64 = 1_000_000;
const TEN: Batch = Batch { messages: 10, bytes: 100 };
const CALLS: u64 = MESSAGES / TEN.messages as u64;
/// The rate of a move against that of a drain. A move also stores each message.
const RATIO_AIM: f64 = 0.5;
/// How often during a move the target's resident memory is noted.
const MEMORY_SAMPLES: u64 = 4;
const LOOK_EVERY: Duration = Duration::from_millis(100);
const FLAGS: [&str; 1] = ["--push-loopback-only"];

/// Drains one backlog, and moves another.
///
/// # Errors
/// A broker does not start, a call or the source fails, or the target does not get each message once.
pub async fn measure(bench: &Bench) -> Result<Section> {
    let how = format!(
        "A backlog of {} messages of {} bytes, on a fresh broker with default flags each time. {} connections drain it by SQS, in \
         tens. Then a second broker drains it as its source. The source's peak includes the sends. MB are 10⁶ bytes.",
        grouped(MESSAGES as f64),
        TEN.bytes,
        bench.plan.connections,
    );
    let mut section = Section::new("A move", how, &["", "figure"]);

    let drained = with_backlog(bench, "drained").await?;
    let consume = |_| Consume::by(Protocol::Sqs(Form::Json), QUEUE, TEN.messages);
    let drain_rate = bench.load(&drained, CALLS, consume).await?.rate();
    drained.stop().await?;
    eprintln!("move: the drain took {} messages/s", grouped(drain_rate));

    let source = with_backlog(bench, "source").await?;
    let target = bench.start_broker_with("target", &FLAGS).await?;
    let start = Instant::now();
    declare_source(&target, &source).await?;
    let resident = tokio::time::timeout(FIXED_LOAD_TIMEOUT, follow(&source, &target))
        .await
        .map_err(|_| Error::Timeout { what: "the move".into(), limit: FIXED_LOAD_TIMEOUT })??;
    let move_rate = MESSAGES as f64 / start.elapsed().as_secs_f64();

    let size = |bytes: u64| grouped(megabytes(bytes));
    section.row(["drain, messages/s".into(), grouped(drain_rate)]);
    section.row(["move, messages/s".into(), grouped(move_rate)]);
    section.row([format!("move against drain (aim: {RATIO_AIM})"), format!("{:.2}", move_rate / drain_rate)]);
    let resident = Vec::from_iter(resident.into_iter().map(size)).join(", ");
    section.row(["the target's resident memory after each quarter, MB".into(), resident]);
    section.row(["the target's peak, MB".into(), size(target.memory()?.peak_bytes)]);
    section.row(["the source's peak, MB".into(), size(source.memory()?.peak_bytes)]);
    target.stop().await?;
    source.stop().await?;
    Ok(section)
}

async fn with_backlog(bench: &Bench, name: &str) -> Result<Server> {
    let broker = bench.start_broker_with(name, &FLAGS).await?;
    create_queue(&broker, QUEUE).await?;
    bench.load(&broker, CALLS, |seed| Send::new(QUEUE, TEN, seed)).await?;
    settle(&[&broker]).await?;
    Ok(broker)
}

async fn declare_source(target: &Server, source: &Server) -> Result<()> {
    let url = format!("http://{}/000000000000/{QUEUE}", source.client);
    let queue = json!({
        "namespace": "bench",
        "name": QUEUE,
        "spec": { "source": { "url": url, "secretRef": { "name": "key" } } },
        "source": { "url": url, "region": "us-east-1", "key": { "id": "AKIDbench", "secret": "made-up" } },
    });
    admin::call(&mut admin_client(target), "POST", "declare", &json!({ "queues": [queue] })).await.map(drop)
}

/// Waits until the source is empty. Returns the target's resident bytes on the way.
async fn follow(source: &Server, target: &Server) -> Result<Vec<u64>> {
    let (mut at_source, mut at_target) = (admin_client(source), admin_client(target));
    let path = format!("queues/{QUEUE}");
    let mut resident = Vec::new();
    loop {
        let left = messages(&admin::call(&mut at_source, "GET", &path, &Value::Null).await?);
        let queue = admin::call(&mut at_target, "GET", &path, &Value::Null).await?;
        let moved = messages(&queue);
        if queue["source"]["state"] == "failing" {
            return Err(target.failure(&format!("cannot drain its source: {}", queue["source"]["reason"])));
        }
        while (resident.len() as u64) < moved * MEMORY_SAMPLES / MESSAGES {
            resident.push(target.memory()?.resident_bytes);
        }
        match (left, moved) {
            (0, MESSAGES) => return Ok(resident),
            (0, _) => return Err(target.failure(&format!("has {moved} of {MESSAGES} messages"))),
            _ => tokio::time::sleep(LOOK_EVERY).await,
        }
    }
}

fn messages(queue: &Value) -> u64 {
    ["ready", "inFlight"].into_iter().filter_map(|state| queue["counts"][state].as_u64()).sum()
}

fn admin_client(broker: &Server) -> Client {
    Client::new(broker.admin.expect("a broker has an admin port"))
}
