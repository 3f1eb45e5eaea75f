//! What a team that exceeds its rate quota adds to the latency of another team.

mod many_teams;

use std::cell::Cell;
use std::fs;
use std::path::Path;
use std::rc::Rc;

use cmq_harness::error::{Error, Result};
use cmq_harness::http::Connection;
use cmq_harness::process::Server;
use memchr::memmem;
use serde_json::json;

use super::pairs::ONE;
use super::{Bench, alternate};
use crate::cmq;
use crate::load::{OpenPlan, open_loop};
use crate::report::{Bound, Section, grouped, spread};
use crate::signer::{Credentials, Payload, Signer};
use crate::stats::Series;
use crate::work::Work;

pub use many_teams::measure_many_teams;

/// The team whose latency is measured. A team's namespace, queue and key have its name.
const QUIET: &str = "quiet";
/// The team that has a quota.
const NOISY: &str = "noisy";
/// Sends of the quiet team a second.
const QUIET_RATE: f64 = 1_000.0;
/// The noisy team's `sendsPerSecond`.
const QUOTA: u32 = 1_000;
/// The rates that the noisy team offers, as multiples of its quota.
const OVERLOADS: [u32; 2] = [2, 5];
const RATIO_LIMIT: f64 = 1.2;

struct Round {
    quiet_p99_ms: f64,
    /// The p99 of how late the quiet team's sends began. Both teams share the generator's thread, whose lag counts as latency.
    start_delay_p99_ms: f64,
    /// Throttled sends of the noisy team a second, warm-up included.
    throttled_rate: f64,
}

/// Compares the quiet team's p99 beside a team at its quota, and beside the same team over it.
///
/// # Errors
/// The broker does not start, a send fails other than by the noisy team's quota, or that quota throttles nothing.
pub async fn measure(bench: &Bench) -> Result<Section> {
    let flags = write_files(bench.dir.path())?;
    let broker =
        bench.start_broker_with("over-quota", &Vec::from_iter(flags.iter().map(String::as_str))).await?;
    let how = format!(
        "Two teams send {} bytes at random times by signed SQS. One sends {QUIET_RATE} messages a second; its latency \
         counts from the scheduled time. The other has a quota of {QUOTA} a second, and offers that or a multiple, \
         without backoff; {} pairs of rounds.",
        ONE.bytes, bench.pairs
    );
    let columns = [
        "Offered",
        "Throttled/s",
        "p99 at quota, ms",
        "p99 over quota, ms",
        "Ratio",
        "p99 of start delay over quota, ms",
    ];
    let mut section = Section::new("A team over its rate quota", how, &columns);
    for overload in OVERLOADS {
        let pairs = alternate(
            bench.pairs,
            &[&broker],
            async || round(bench, &broker, QUOTA).await,
            async || round(bench, &broker, QUOTA * overload).await,
        )
        .await?;
        evaluate(&format!("{overload} times the quota"), &pairs, &mut section)?;
    }
    Ok(section)
}

fn evaluate(offered: &str, pairs: &[(Round, Round)], section: &mut Section) -> Result<()> {
    let series = |figure: fn(&(Round, Round)) -> f64| pairs.iter().map(figure).collect::<Series>();
    let throttled = series(|(_, over)| over.throttled_rate);
    if throttled.min() <= 0.0 {
        return Err(Error::Server(format!("no send was throttled at {offered}")));
    }
    let ratio = series(|(at, over)| over.quiet_p99_ms / at.quiet_p99_ms);
    section.row([
        offered.into(),
        grouped(throttled.median()),
        spread(&series(|(at, _)| at.quiet_p99_ms), 2),
        spread(&series(|(_, over)| over.quiet_p99_ms), 2),
        spread(&ratio, 2),
        spread(&series(|(_, over)| over.start_delay_p99_ms), 2),
    ]);
    section.gate(
        &format!("p99 beside {offered}, against the quota"),
        ratio.median(),
        Bound::Below(RATIO_LIMIT),
    );
    Ok(())
}

/// Runs one round, and leaves both queues empty.
async fn round(bench: &Bench, broker: &Server, noisy_rate: u32) -> Result<Round> {
    let (connections, warm_up, window) = (bench.plan.connections, bench.plan.warm_up, bench.plan.window);
    let plan = |rate| OpenPlan { rate, connections, warm_up, window, seed: fastrand::u64(..) };
    let throttled = Rc::new(Cell::new(0));
    let (mut quiet, _) = tokio::try_join!(
        open_loop(broker.client, plan(QUIET_RATE), |seed| Sender::new(QUIET, seed, None)),
        open_loop(broker.client, plan(noisy_rate.into()), |seed| Sender::new(
            NOISY,
            seed,
            Some(throttled.clone())
        )),
    )?;
    for team in [QUIET, NOISY] {
        let purge =
            Signer::new(&key(team)).request("PurgeQueue", &json!({"QueueUrl": team}).to_string().into());
        Connection::open(broker.client).await?.call(&purge).await?;
    }
    Ok(Round {
        quiet_p99_ms: quiet.latencies.per_mille(990),
        start_delay_p99_ms: quiet.delays.per_mille(990),
        throttled_rate: f64::from(throttled.get()) / (warm_up + window).as_secs_f64(),
    })
}

struct Sender {
    signer: Signer,
    message: Payload,
    /// Counts throttled sends. Without a counter, a throttled send is an error.
    throttled: Option<Rc<Cell<u32>>>,
}

impl Sender {
    fn new(team: &str, seed: u64, throttled: Option<Rc<Cell<u32>>>) -> Self {
        let message = json!({"QueueUrl": team, "MessageBody": cmq::json_body(ONE.bytes, seed)});
        Self { signer: Signer::new(&key(team)), message: message.to_string().into(), throttled }
    }
}

impl Work for Sender {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        let answer = connection.exchange(&self.signer.request("SendMessage", &self.message)).await?;
        match &self.throttled {
            Some(count) if memmem::find(answer.body, b"RequestThrottled").is_some() => {
                count.set(count.get() + 1);
                Ok(0)
            }
            _ => answer.success().map(|_| 1),
        }
    }
}

fn key(team: &str) -> Credentials {
    Credentials { id: team.into(), secret: format!("a-secret-of-the-{team}-team"), token: None }
}

/// Writes the broker's files, and returns the flags that name them.
fn write_files(dir: &Path) -> Result<Vec<String>> {
    let keys = [QUIET, NOISY]
        .map(|team| json!({"id": team, "secret": key(team).secret, "serviceAccount": format!("{team}/web")}));
    let queues = [QUIET, NOISY].map(|team| {
        let queue = json!({
            "apiVersion": "cmq.dev/v1alpha1",
            "kind": "Queue",
            "metadata": {"namespace": team, "name": team},
            "spec": {"grants": [{"serviceAccount": "web", "rights": ["send", "manage"]}]},
        });
        queue.to_string()
    });
    write_flags(
        dir,
        &[
            ("access-keys", json!(keys).to_string()),
            ("manifests", queues.join("\n---\n")),
            ("quotas", json!([{"namespace": NOISY, "sendsPerSecond": QUOTA}]).to_string()),
        ],
    )
}

/// Writes a file for each flag, and returns the flags with their paths.
fn write_flags(dir: &Path, files: &[(&str, String)]) -> Result<Vec<String>> {
    let mut flags = Vec::new();
    for (flag, text) in files {
        let path = dir.join(format!("over-quota-{flag}.yaml"));
        fs::write(&path, text).map_err(Error::io(format!("cannot write {}", path.display())))?;
        flags.push(format!("--{flag}={}", path.display()));
    }
    Ok(flags)
}
