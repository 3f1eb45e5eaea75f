//! A FIFO queue with a backlog: what it costs in memory and in speed, by SQS.

use std::cell::Cell;
use std::rc::Rc;

use cmq_harness::error::Result;
use cmq_harness::http::Connection;
use cmq_harness::process::Server;

use super::{Bench, alternate};
use crate::cmq;
use crate::load::Round;
use crate::report::{Bound, Section, grouped, megabytes, spread};
use crate::sqs::{self, Form};
use crate::stats::Series;
use crate::work::{Consume, Cycle, Protocol, Work};

const BODY_BYTES: usize = 100;
/// Most messages that a call takes.
const BATCH: u64 = 10;
const GROUPS: u64 = 1_000;
/// Several, so that the groups are spread.
const SHARDS: &str = "2";
/// Messages of the queue with a backlog, and of the one that it is compared with.
const DEEP_MESSAGES: u64 = 1_000_000;
const SHALLOW_MESSAGES: u64 = 1_000;
/// Cycle rate at depth against that of the other queue.
const DEPTH_RATIO_MIN: f64 = 0.8;
/// Bound on memory at any time, in MB (10⁶ bytes).
const PEAK_MB_MAX: f64 = 500.0;
const QUEUE: &str = "bench.fifo";

/// Loads both queues and measures.
///
/// # Errors
/// A broker does not start, or a call fails.
pub async fn measure(bench: &Bench) -> Result<Section> {
    let how = format!(
        "{} messages of {BODY_BYTES} bytes in {GROUPS} message groups of a FIFO queue, sent in batches of {BATCH}, none received; \
         {SHARDS} shards. Then cycles (send, receive, delete) by SQS on it and, in alternating rounds, on a queue of {} messages of a \
         second broker, each with a deduplication id of its own: {} pairs of {} s, {} connections; median (smallest – largest). MB \
         are 10⁶ bytes.",
        grouped(DEEP_MESSAGES as f64),
        grouped(SHALLOW_MESSAGES as f64),
        bench.pairs,
        bench.plan.window.as_secs_f64(),
        bench.plan.connections,
    );
    let mut section = Section::new("A FIFO queue with a backlog", how, &["", "figure"]);
    let (deep, load) = loaded(bench, "fifo-deep", DEEP_MESSAGES).await?;
    section.row(["load, messages/s".into(), grouped(load.rate())]);
    section.row(["peak resident during the load, MB".into(), grouped(megabytes(deep.memory()?.peak_bytes))]);
    let (shallow, _) = loaded(bench, "fifo-shallow", SHALLOW_MESSAGES).await?;

    let number = Rc::new(Cell::new(DEEP_MESSAGES));
    let rounds = alternate(
        bench.pairs,
        &[&shallow, &deep],
        async || cycles(bench, &shallow, &number).await,
        async || cycles(bench, &deep, &number).await,
    )
    .await?;
    let series = |of: fn(&(Round, Round)) -> f64| rounds.iter().map(of).collect::<Series>();
    section.row(["cycles/s, shallow".into(), spread(&series(|(shallow, _)| shallow.rate()), 0)]);
    section.row(["cycles/s, deep".into(), spread(&series(|(_, deep)| deep.rate()), 0)]);
    let ratio = series(|(shallow, deep)| deep.rate() / shallow.rate());
    section.row(["ratio within the pairs".into(), spread(&ratio, 2)]);
    let cpu = [
        series(|(shallow, _)| shallow.cpu_micros_per_message()),
        series(|(_, deep)| deep.cpu_micros_per_message()),
    ];
    section
        .row(["server CPU a cycle, µs, shallow and deep".into(), cpu.map(|cpu| spread(&cpu, 0)).join(", ")]);
    let peak = megabytes(deep.memory()?.peak_bytes);
    section.row(["peak resident with the cycles, MB".into(), grouped(peak)]);
    section.gate(
        "cycle rate of a FIFO queue, deep against shallow",
        ratio.median(),
        Bound::AtLeast(DEPTH_RATIO_MIN),
    );
    section.gate("peak resident with a FIFO backlog, MB", peak, Bound::Below(PEAK_MB_MAX));
    shallow.stop().await?;
    deep.stop().await?;
    Ok(section)
}

/// A new broker with so many messages in its queue.
async fn loaded(bench: &Bench, name: &str, messages: u64) -> Result<(Server, Round)> {
    let broker = bench.start_broker_with(name, &["--shards", SHARDS]).await?;
    let create = format!(
        r#"{{"QueueName":"{QUEUE}","Attributes":{{"FifoQueue":"true","DeduplicationScope":"messageGroup","FifoThroughputLimit":"perMessageGroupId"}}}}"#
    );
    let mut connection = Connection::open(broker.client).await?;
    sqs::call(&mut connection, "CreateQueue", &sqs::json_request("CreateQueue", &create)).await?;
    let number = Rc::new(Cell::new(0));
    let make = |_| Send::new(BATCH, &number);
    let load = bench.load(&broker, messages / BATCH, make).await?;
    eprintln!("fifo: {name} loaded, {} messages/s", grouped(load.rate()));
    Ok((broker, load))
}

async fn cycles(bench: &Bench, broker: &Server, number: &Rc<Cell<u64>>) -> Result<Round> {
    let consume = || Consume::by(Protocol::Sqs(Form::Json), QUEUE, 1);
    let make = |_| Cycle { send: Send::new(1, number), consume: consume() };
    let round = bench.round(broker, make).await?;
    eprintln!("fifo: {} cycles/s", grouped(round.rate()));
    Ok(round)
}

/// Sends to one group after the other.
struct Send {
    messages: u64,
    body: String,
    /// The next message of the run: its group and its deduplication id come from it.
    number: Rc<Cell<u64>>,
}

impl Send {
    fn new(messages: u64, number: &Rc<Cell<u64>>) -> Send {
        Send { messages, body: cmq::body(BODY_BYTES, 0), number: number.clone() }
    }
}

impl Work for Send {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        let first = self.number.replace(self.number.get() + self.messages);
        let entry = |number: u64| {
            let (body, group) = (&self.body, number % GROUPS);
            format!(
                r#"{{"Id":"{number}","MessageBody":"{body}","MessageGroupId":"{group}","MessageDeduplicationId":"{number}"}}"#
            )
        };
        let entries: Vec<String> = (first..first + self.messages).map(entry).collect();
        let send = format!(r#"{{"QueueUrl":"{QUEUE}","Entries":[{}]}}"#, entries.join(","));
        sqs::call(connection, "SendMessageBatch", &sqs::json_request("SendMessageBatch", &send)).await?;
        Ok(self.messages)
    }
}
