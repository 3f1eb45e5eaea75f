//! What one team at all its limits adds to the latency of 99 others.

use std::time::Duration;

use cmq_harness::admin;
use cmq_harness::cmq::Client;
use cmq_harness::error::{Error, Result};
use cmq_harness::http::Connection;
use cmq_harness::process::Server;
use memchr::memmem;
use serde_json::{Value, json};

use super::{NOISY, QUIET_RATE, QUOTA, RATIO_LIMIT, key, write_flags};
use crate::cmq;
use crate::load::{OpenPlan, open_loop};
use crate::report::{Bound, Section, spread};
use crate::scenario::pairs::ONE;
use crate::scenario::{Bench, alternate};
use crate::signer::{Payload, Signer};
use crate::stats::Series;
use crate::work::Work;

const TEAMS: usize = 100;
/// Objects in one declaration.
const BATCH: usize = 100;
/// Calls after which a limit must have been reached.
const CALLS_MAX: usize = 200_000;

/// Compares two brokers of 100 teams. On one, a team has used up every quota and share, and keeps sending.
///
/// # Errors
/// A broker does not start, a limit is not reached, or a send of another team fails.
pub async fn measure_many_teams(bench: &Bench) -> Result<Section> {
    let (calm, crowded) = (start(bench, "teams-calm").await?, start(bench, "teams-crowded").await?);
    exhaust_catalogue(&crowded).await?;
    // The memory comes first, because a full backlog refuses every send.
    send_until(&crowded, &json!({"MessageBody": "m", "DelaySeconds": 900}), "--state-memory").await?;
    send_until(&crowded, &json!({"MessageBody": "m".repeat(10_000)}), "OverLimit").await?;
    let pairs = alternate(
        bench.pairs,
        &[&calm, &crowded],
        async || round(bench, &calm, false).await,
        async || round(bench, &crowded, true).await,
    )
    .await?;
    let how = format!(
        "{} teams together send {QUIET_RATE} messages a second by signed SQS, each to its own queue `jobs`. One more \
         offers {QUOTA} a second: within its limits, or after it has used up its queues, topics, subscriptions, settings, \
         state memory and backlog; {} pairs of rounds.",
        TEAMS - 1,
        bench.pairs
    );
    let mut section = Section::new(
        "One of 100 teams at all its limits",
        how,
        &["p99 within limits, ms", "p99 at limits, ms", "Ratio"],
    );
    let series = |figure: fn(&(f64, f64)) -> f64| pairs.iter().map(figure).collect::<Series>();
    let ratio = series(|(calm, crowded)| crowded / calm);
    section.row([spread(&series(|pair| pair.0), 2), spread(&series(|pair| pair.1), 2), spread(&ratio, 2)]);
    section.gate("p99 beside a team at all its limits", ratio.median(), Bound::Below(RATIO_LIMIT));
    Ok(section)
}

/// The noisy team comes first.
fn teams() -> Vec<String> {
    [NOISY.to_owned()].into_iter().chain((1..TEAMS).map(|number| format!("team-{number}"))).collect()
}

async fn start(bench: &Bench, name: &str) -> Result<Server> {
    let keys = Value::from_iter(teams().iter().map(
        |team| json!({"id": team, "secret": key(team).secret, "serviceAccount": format!("{team}/web")}),
    ));
    let quotas = json!([{"namespace": "*", "queues": 100, "sendsPerSecond": 2 * QUOTA, "backlog": "64Mi"}]);
    let files =
        write_flags(bench.dir.path(), &[("access-keys", keys.to_string()), ("quotas", quotas.to_string())])?;
    let flags = files.iter().map(String::as_str).chain([
        "--naming=per-namespace",
        "--state-memory=1MiB",
        "--push-loopback-only",
    ]);
    let broker = bench.start_broker_with(name, &Vec::from_iter(flags)).await?;
    let spec = json!({"grants": [{"serviceAccount": "web", "rights": ["send", "manage"]}]});
    let queues =
        Value::from_iter(teams().iter().map(|team| json!({"namespace": team, "name": "jobs", "spec": spec})));
    admin::call(&mut admin_client(&broker)?, "POST", "declare", &json!({"queues": queues})).await?;
    Ok(broker)
}

fn admin_client(broker: &Server) -> Result<Client> {
    let address = broker.admin.ok_or_else(|| Error::Server("the broker has no admin port".into()))?;
    Ok(Client::of_cluster([address], Duration::from_secs(120)))
}

async fn exhaust_catalogue(broker: &Server) -> Result<()> {
    let object = |number: usize| json!({"namespace": NOISY, "name": format!("n{number}")});
    let subscription = |number: usize, bytes: usize| {
        let filter = json!({"attributePolicy": json!({"k": ["x".repeat(bytes)]}).to_string()});
        json!({"object": object(number), "topic": object(number / 10), "target": {"queue": "jobs"}, "filter": filter})
    };
    declare_until_refused(
        broker,
        "queues",
        |number| json!({"namespace": NOISY, "name": format!("n{number}"), "spec": {}}),
    )
    .await?;
    declare_until_refused(
        broker,
        "topics",
        |number| json!({"object": object(number), "topicName": format!("n{number}")}),
    )
    .await?;
    declare_until_refused(broker, "subscriptions", |number| subscription(number, 1)).await?;
    declare_until_refused(broker, "subscriptions", |number| subscription(number, 46_000)).await
}

async fn declare_until_refused(broker: &Server, list: &str, item: impl Fn(usize) -> Value) -> Result<()> {
    let (path, code) =
        if list == "queues" { ("declare", "quota_exceeded") } else { ("declare/topics", "limit") };
    let mut client = admin_client(broker)?;
    for first in (0..CALLS_MAX).step_by(BATCH) {
        let request = json!({list: Value::from_iter((first..first + BATCH).map(&item))});
        if admin::call(&mut client, "POST", path, &request)
            .await?
            .to_string()
            .contains(&format!(r#""code":"{code}""#))
        {
            return Ok(());
        }
    }
    Err(Error::Server(format!("no limit refused the {list} of one team")))
}

/// Sends batches of a message until a response has the text `refusal`.
async fn send_until(broker: &Server, message: &Value, refusal: &str) -> Result<()> {
    let entries = Value::from_iter((0..10).map(|id| {
        let mut entry = message.clone();
        entry["Id"] = id.to_string().into();
        entry
    }));
    let batch = Payload::from(json!({"QueueUrl": "jobs", "Entries": entries}).to_string());
    let mut connection = Connection::open(broker.client).await?;
    for _ in 0..CALLS_MAX {
        let answer =
            connection.exchange(&Signer::new(&key(NOISY)).request("SendMessageBatch", &batch)).await?;
        if memmem::find(answer.body, refusal.as_bytes()).is_some() {
            return Ok(());
        }
        if answer.success().is_err() {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
    Err(Error::Server(format!("no send was refused with {refusal}")))
}

/// The p99 of the quiet teams in milliseconds. It leaves all queues empty, except that of a team at its limits.
async fn round(bench: &Bench, broker: &Server, is_at_limits: bool) -> Result<f64> {
    let (connections, warm_up, window) = (bench.plan.connections, bench.plan.warm_up, bench.plan.window);
    let (plan, teams) =
        (|rate| OpenPlan { rate, connections, warm_up, window, seed: fastrand::u64(..) }, teams());
    let (mut quiet, _) = tokio::try_join!(
        open_loop(broker.client, plan(QUIET_RATE), |seed| Senders::new(&teams[1..], seed, false)),
        open_loop(broker.client, plan(QUOTA.into()), |seed| Senders::new(&teams[..1], seed, is_at_limits)),
    )?;
    let (mut connection, queue) =
        (Connection::open(broker.client).await?, Payload::from(json!({"QueueUrl": "jobs"}).to_string()));
    for team in &teams[usize::from(is_at_limits)..] {
        connection.call(&Signer::new(&key(team)).request("PurgeQueue", &queue)).await?;
    }
    Ok(quiet.latencies.per_mille(990))
}

/// Sends as a random one of some teams.
struct Senders {
    signers: Vec<Signer>,
    message: Payload,
    is_at_limits: bool,
}

impl Senders {
    fn new(teams: &[String], seed: u64, is_at_limits: bool) -> Self {
        let message =
            json!({"QueueUrl": "jobs", "MessageBody": cmq::json_body(ONE.bytes, seed)}).to_string().into();
        Self { signers: teams.iter().map(|team| Signer::new(&key(team))).collect(), message, is_at_limits }
    }
}

impl Work for Senders {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        let signer = &self.signers[fastrand::usize(..self.signers.len())];
        let answer = connection.exchange(&signer.request("SendMessage", &self.message)).await?;
        if self.is_at_limits && memmem::find(answer.body, b"OverLimit").is_some() {
            return Ok(0);
        }
        answer.success().map(|_| 1)
    }
}
