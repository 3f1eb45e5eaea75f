//! What an archive costs publishers, and what a replay achieves and costs other subscribers, with three brokers.

mod stage;

use std::time::{Duration, Instant};

use cmq_harness::error::{Error, Result};
use cmq_harness::http::Connection;
use cmq_harness::sns;
use tokio::time::sleep;

use super::aims::{arrivals_per_second, copies, wait_for};
use super::{FAN_OUT, Publish, compared, create_topic};
use crate::cmq;
use crate::report::{Bound, Section, grouped};
use crate::scenario::ceilings::stored;
use crate::scenario::pairs::ONE;
use crate::scenario::{Bench, alternate, bystander};
use crate::stats::Series;
use crate::work::{Consume, Cycle, Work};
use stage::Stage;

const PUBLISH_RATIO_MIN: f64 = 0.8;
const REPLAY_RATIO_MIN: f64 = 0.7;
const P99_RATIO_MAX: f64 = 2.0;
const GROWTH_MIB_MAX: f64 = 10.0;
/// Each kind of topic, and how its name ends.
const KINDS: [(&str, &str); 2] = [("standard", ""), ("FIFO", ".fifo")];
/// Messages of the two archives whose memory is compared.
const SMALL_ARCHIVE: u64 = 10_000;
const LARGE_ARCHIVE: u64 = 10_000_000;
const SMALL_BODY_BYTES: usize = 100;
/// Messages between two lines of progress.
const FILL_STEP: u64 = 1_000_000;
/// Time between a restart and the look at resident memory.
const REST: Duration = Duration::from_secs(20);

/// Measures each aim on a new cluster.
///
/// # Errors
/// A broker does not start, a request fails, or copies do not arrive.
pub async fn measure_replay(bench: &Bench) -> Result<Section> {
    let how = format!(
        "Three brokers; SNS, raw delivery, {} bytes, {} connections. {} alternating pairs of {} copies; median (smallest – \
         largest); a ratio is taken within each pair. The other subscriber makes {} cycles of publish, receive and delete a second. \
         Memory is that of the broker with most, for messages of {SMALL_BODY_BYTES} bytes; any load fills the caches, so it is judged \
         after a restart.",
        ONE.bytes,
        bench.plan.connections,
        bench.pairs,
        grouped(copies(bench) as f64),
        bystander::RATE,
    );
    let mut section = Section::new("Archive and replay", how, &["", "figure", "baseline", "ratio"]);
    let mut judge = |what: String, baseline: &str, pairs: Vec<(f64, f64)>, decimals, bound| {
        let ratios: Series = pairs.iter().map(|(figure, baseline)| figure / baseline).collect();
        eprintln!("replay: {what}, against {baseline}: {:.2}", ratios.median());
        compared(&mut section, format!("{what}; baseline: {baseline}"), &pairs, decimals);
        section.gate(&format!("{what}, against {baseline}"), ratios.median(), bound);
    };
    for (kind, suffix) in KINDS {
        for queues in [1, FAN_OUT] {
            let what = format!("publishes/s with an archive, {kind}, fan-out {queues}");
            let pairs = publishes(bench, suffix, queues).await?;
            judge(what, "no archive", pairs, 0, Bound::AtLeast(PUBLISH_RATIO_MIN));
        }
        let (what, pairs) = (format!("copies/s of a replay, {kind}"), replays(bench, suffix).await?);
        judge(what, "the drain of a backlog", pairs, 0, Bound::AtLeast(REPLAY_RATIO_MIN));
    }
    let (what, pairs) = ("p99 of another subscriber, ms".into(), other_subscriber(bench).await?);
    judge(what, "no replay", pairs, 2, Bound::AtMost(P99_RATIO_MAX));

    let (small, large) = (memory(bench, SMALL_ARCHIVE).await?, memory(bench, LARGE_ARCHIVE).await?);
    let (few, many) = (grouped(SMALL_ARCHIVE as f64), grouped(LARGE_ARCHIVE as f64));
    for (when, large, small) in [("the load", large.0, small.0), ("a restart", large.1, small.1)] {
        let what = format!("resident MiB after {when}, archive of {many}; baseline: of {few}");
        compared(&mut section, what, &[(large, small)], 1);
    }
    let what = format!("more resident MiB for an archive of {many} than for one of {few}");
    section.gate(&what, large.1 - small.1, Bound::AtMost(GROWTH_MIB_MAX));
    Ok(section)
}

/// Publishes a second with an archive and without. A round ends when all queues have their copies, because a FIFO topic archives later.
async fn publishes(bench: &Bench, suffix: &str, queues: u64) -> Result<Vec<(f64, f64)>> {
    let (stage, messages) = (Stage::start(bench).await?, copies(bench) / queues);
    let [archived, plain] = ["archived", "plain"].map(|stem| format!("{stem}{suffix}"));
    let archived_queues = create_topic(stage.broker(), &archived, queues).await?;
    let plain_queues = create_topic(stage.broker(), &plain, queues).await?;
    stage.keep_archive(&archived).await?;
    let rate = async |topic: &str, queues: &[String]| {
        let (before, start) = (stored(stage.broker(), &queues[0]).await?, Instant::now());
        stage.publish(topic, messages).await?;
        for queue in queues {
            wait_for(stage.broker(), queue, before + messages).await?;
        }
        Ok(report(&format!("publishes/s to {topic}"), messages as f64 / start.elapsed().as_secs_f64()))
    };
    alternate(
        bench.pairs,
        &stage.servers(),
        async || rate(&archived, &archived_queues).await,
        async || rate(&plain, &plain_queues).await,
    )
    .await
}

/// Copies a second of a replay, and of the backlog of a subscription that was paused.
async fn replays(bench: &Bench, suffix: &str) -> Result<Vec<(f64, f64)>> {
    let (stage, messages) = (Stage::start(bench).await?, copies(bench));
    let history = stage.fill_archive(format!("history{suffix}"), messages).await?;
    let paused = format!("paused{suffix}");
    let queue = create_topic(stage.broker(), &paused, 1).await?.remove(0);
    let replay = async || {
        let replay = stage.prepare_replay(&history).await?;
        let rate = replay.run().await?;
        replay.remove().await?;
        Ok(report("copies/s of a replay", rate))
    };
    let drain = async || {
        let before = stored(stage.broker(), &queue).await?;
        stage.tell_subscription(&paused, "pause").await?;
        stage.publish(&paused, messages).await?;
        stage.settle().await?;
        stage.tell_subscription(&paused, "resume").await?;
        Ok(report(
            "copies/s of a drain",
            arrivals_per_second(stage.broker(), &queue, before, messages).await?,
        ))
    };
    alternate(bench.pairs, &stage.servers(), replay, drain).await
}

/// The p99 of a subscriber in milliseconds, while another one replays the same topic and while none does.
async fn other_subscriber(bench: &Bench) -> Result<Vec<(f64, f64)>> {
    let stage = Stage::start(bench).await?;
    let history = stage.fill_archive("history".into(), copies(bench)).await?;
    let (address, queue) = (stage.broker().client, "other");
    stage.subscribe(&history.topic, queue).await?;
    let cycle = |seed| Cycle { send: Publish::new(&history.topic, 1, seed), consume: Consume::new(queue, 1) };
    let disturbed = async || {
        let replay = stage.prepare_replay(&history).await?;
        let (replayed, p99) = bystander::p99_beside(address, cycle, replay.run()).await?;
        replayed?;
        replay.remove().await?;
        Ok(report("p99 beside a replay, ms", p99))
    };
    let usual = async || {
        let ((), p99) = bystander::p99_beside(address, cycle, sleep(bench.plan.window)).await?;
        Ok(report("usual p99, ms", p99))
    };
    alternate(bench.pairs, &stage.servers(), disturbed, usual).await
}

/// Resident MiB with an archive of so many messages: after the load, and after a restart.
async fn memory(bench: &Bench, messages: u64) -> Result<(f64, f64)> {
    let mut stage = Stage::start(bench).await?;
    create_topic(stage.broker(), "history", 0).await?;
    stage.keep_archive("history").await?;
    let step = messages.min(FILL_STEP);
    for done in (1..=messages / step).map(|steps| steps * step) {
        let load = stage.load(step / PublishBatch::MESSAGES, |seed| PublishBatch::new("history", seed));
        let rate = grouped(load.await?.rate());
        eprintln!("replay: {} of {} are archived, {rate}/s", grouped(done as f64), grouped(messages as f64));
    }
    stage.settle().await?;
    let loaded = report("resident MiB after the load", stage.resident_mib()?);
    stage.restart().await?;
    sleep(REST).await;
    Ok((loaded, report("resident MiB after a restart", stage.resident_mib()?)))
}

/// Prints a figure as progress, and returns it.
fn report(what: &str, figure: f64) -> f64 {
    eprintln!("replay: {what}: {figure:.1}");
    figure
}

/// Small messages, as many as one call takes.
struct PublishBatch(Vec<u8>);

impl PublishBatch {
    const MESSAGES: u64 = 10;

    fn new(topic: &str, seed: u64) -> Self {
        let mut parameters = vec![("TopicArn".to_owned(), sns::topic_arn(topic))];
        for number in 1..=Self::MESSAGES {
            let name = |field| format!("PublishBatchRequestEntries.member.{number}.{field}");
            let body = cmq::body(SMALL_BODY_BYTES, seed * Self::MESSAGES + number);
            parameters.extend([(name("Id"), number.to_string()), (name("Message"), body)]);
        }
        let parameters = Vec::from_iter(parameters.iter().map(|(name, value)| (&**name, &**value)));
        Self(sns::request("PublishBatch", &parameters))
    }
}

impl Work for PublishBatch {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        let response = connection.call(&self.0).await?;
        // A batch succeeds even if its entries fail.
        match memchr::memmem::find_iter(response, b"<MessageId>").count() as u64 {
            Self::MESSAGES => Ok(Self::MESSAGES),
            _ => Err(Error::refused("PublishBatch", response)),
        }
    }
}
