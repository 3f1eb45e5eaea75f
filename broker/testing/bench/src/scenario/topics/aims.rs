//! What it costs that topics lose nothing, as ratios of one run.

use std::path::Path;
use std::time::{Duration, Instant};

use cmq_harness::error::{Error, Result};
use cmq_harness::http::Connection;
use cmq_harness::process::{Program, Server};
use cmq_harness::sns;

use super::{FAN_OUT, Publish, compared, create_target, create_topic, failing, start_broker};
use crate::report::{Bound, Section};
use crate::scenario::ceilings::{admin_port, call, post, stored};
use crate::scenario::pairs::{ONE, TEN};
use crate::scenario::{Bench, alternate};
use crate::stats::Series;
use crate::work::{Protocol, Send, Work};
use crate::{cmq, sqs};

const STANDARD_RATIO_MIN: f64 = 0.95;
const FIFO_RATIO_MIN: f64 = 0.5;
const DRAIN_RATIO_MIN: f64 = 0.5;
/// Copies of a round with a fixed size, for each second of `--round`.
const COPIES_PER_SECOND: u64 = 20_000;
const POLL: Duration = Duration::from_millis(5);
const ARRIVAL_WITHIN: Duration = Duration::from_secs(120);

/// Measures fan-out, the drain of an outbox, and failing consumers. Standard fan-out is left out without the program `release`.
///
/// # Errors
/// A broker does not start, a request fails, or copies do not arrive.
pub async fn measure_aims(bench: &Bench, release: Option<&Path>) -> Result<Section> {
    let how = format!(
        "One broker; SNS, raw delivery, {} bytes, {} connections. {} alternating pairs, of {} s against --last-release and \
         else of {} copies; median (smallest – largest); a ratio is taken within each pair.",
        ONE.bytes,
        bench.plan.connections,
        bench.pairs,
        bench.plan.window.as_secs_f64(),
        copies(bench),
    );
    let mut section = Section::new("Aims of topics", how, &["", "figure", "baseline", "ratio"]);
    let release = release.map(|path| Program { path: path.to_owned(), ..bench.broker.clone() });
    let mut judge = |what: &str, baseline: &str, pairs: Vec<(f64, f64)>, ratio_min| {
        compared(&mut section, format!("copies/s, {what}; baseline: {baseline}"), &pairs, 0);
        let ratios: Series = pairs.iter().map(|(figure, baseline)| figure / baseline).collect();
        section.gate(&format!("{what} against {baseline}"), ratios.median(), Bound::AtLeast(ratio_min));
    };
    if let Some(release) = &release {
        judge("fan-out 10", "the last release", standard_fan_out(bench, release).await?, STANDARD_RATIO_MIN);
    }
    judge("FIFO fan-out 10", "a standard topic", fifo_fan_out(bench).await?, FIFO_RATIO_MIN);
    judge("drain of an outbox", "sends in tens", outbox_drain(bench).await?, DRAIN_RATIO_MIN);
    failing::measure(bench, release.as_ref(), &mut section).await?;
    Ok(section)
}

pub(super) fn copies(bench: &Bench) -> u64 {
    COPIES_PER_SECOND * bench.plan.window.as_secs().max(1)
}

/// Starts any program on the data directory `name`.
pub(super) async fn start(bench: &Bench, program: &Program, name: &str, flags: &[&str]) -> Result<Server> {
    let data = bench.dir.path().join(name);
    program
        .clone()
        .with(&["--push-loopback-only"])
        .with(flags)
        .start(&data, &data.with_extension("log"))
        .await
}

async fn standard_fan_out(bench: &Bench, release: &Program) -> Result<Vec<(f64, f64)>> {
    let (new, old) =
        (start_broker(bench, "fan-out-new").await?, start(bench, release, "fan-out-old", &[]).await?);
    for broker in [&new, &old] {
        create_topic(broker, "events", FAN_OUT).await?;
    }
    let rate =
        async |broker| Ok(bench.round(broker, |seed| Publish::new("events", FAN_OUT, seed)).await?.rate());
    alternate(bench.pairs, &[&new, &old], async || rate(&new).await, async || rate(&old).await).await
}

async fn fifo_fan_out(bench: &Bench) -> Result<Vec<(f64, f64)>> {
    let broker = start_broker(bench, "fifo-fan-out").await?;
    let fifo_queues = create_topic(&broker, "ordered.fifo", FAN_OUT).await?;
    let queues = create_topic(&broker, "events", FAN_OUT).await?;
    alternate(
        bench.pairs,
        &[&broker],
        async || {
            arrival_rate(bench, &broker, &fifo_queues, |seed| FifoPublish::new("ordered.fifo", seed)).await
        },
        async || arrival_rate(bench, &broker, &queues, |seed| Publish::new("events", FAN_OUT, seed)).await,
    )
    .await
}

/// Copies a second, from the first publish until all `queues` have theirs.
async fn arrival_rate<W: Work + 'static>(
    bench: &Bench,
    broker: &Server,
    queues: &[String],
    publish: impl Fn(u64) -> W,
) -> Result<f64> {
    let (before, publishes) = (stored(broker, &queues[0]).await?, copies(bench) / FAN_OUT);
    let round = bench.load(broker, publishes, publish).await?;
    let published = Instant::now();
    for queue in queues {
        wait_for(broker, queue, before + publishes).await?;
    }
    Ok(round.messages as f64 / (round.seconds + published.elapsed().as_secs_f64()))
}

/// An outbox fills while its queue is missing.
async fn outbox_drain(bench: &Bench) -> Result<Vec<(f64, f64)>> {
    let broker = start(bench, &bench.broker, "outbox-drain", &["--clock=manual"]).await?;
    let queue = create_topic(&broker, "events", 1).await?.remove(0);
    create_target(&broker, "sent").await?;
    let drain = async || {
        let delete = format!(r#"{{"QueueUrl":"{queue}"}}"#);
        call(&mut Connection::open(broker.client).await?, "DeleteQueue", &delete).await?;
        bench.load(&broker, copies(bench), |seed| Publish::new("events", 1, seed)).await?;
        create_target(&broker, &queue).await?;
        let rate = arrivals_per_second(&broker, &queue, 0, copies(bench));
        // The advance returns only after the drain, or with `still_due` during a long one.
        tokio::join!(post(admin_port(&broker)?, "clock?advance=60s"), rate).1
    };
    let work = |seed| Send::of(cmq::body, Protocol::Sqs(sqs::Form::Json), "sent", TEN, seed);
    let send = async || Ok(bench.load(&broker, copies(bench) / TEN.messages as u64, work).await?.rate());
    alternate(bench.pairs, &[&broker], drain, send).await
}

/// Waits until a queue that `held` some messages has so many more. It times them from the first arrival, because a wait for it is no work.
pub(super) async fn arrivals_per_second(broker: &Server, queue: &str, held: u64, more: u64) -> Result<f64> {
    let (first, start) = (wait_for(broker, queue, held + 1).await?, Instant::now());
    wait_for(broker, queue, held + more).await?;
    Ok((held + more).saturating_sub(first) as f64 / start.elapsed().as_secs_f64())
}

/// Waits until a queue holds at least `messages`, and returns how many it holds.
pub(super) async fn wait_for(broker: &Server, queue: &str, messages: u64) -> Result<u64> {
    let start = Instant::now();
    while start.elapsed() < ARRIVAL_WITHIN {
        match stored(broker, queue).await? {
            held if held >= messages => return Ok(held),
            _ => tokio::time::sleep(POLL).await,
        }
    }
    Err(Error::Timeout {
        what: format!("the arrival of {messages} copies in {queue}"),
        limit: ARRIVAL_WITHIN,
    })
}

/// Publishes to a message group of its own, each time with a new deduplication id.
pub(super) struct FifoPublish {
    /// Ends with the id.
    request: Vec<u8>,
}

impl FifoPublish {
    const ID_BYTES: usize = 16;

    pub(super) fn new(topic: &str, seed: u64) -> Self {
        let parameters = [
            ("TopicArn", &*sns::topic_arn(topic)),
            ("Message", &*cmq::body(ONE.bytes, seed)),
            ("MessageGroupId", &*seed.to_string()),
            ("MessageDeduplicationId", &*"0".repeat(Self::ID_BYTES)),
        ];
        Self { request: sns::request("Publish", &parameters) }
    }
}

impl Work for FifoPublish {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        let id_at = self.request.len() - Self::ID_BYTES;
        self.request[id_at..].fill_with(|| fastrand::u8(b'a'..=b'z'));
        connection.call(&self.request).await?;
        Ok(FAN_OUT)
    }
}
