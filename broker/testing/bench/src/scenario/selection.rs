//! A tenth of a deep backlog is selected by its text, and then deleted, brought back and erased with `cmq`.

use std::process::Command;
use std::time::Instant;

use cmq_harness::error::{Error, Result};
use cmq_harness::http::{self, Connection};
use cmq_harness::process::Server;

use super::bystander::{self, Bystander};
use super::{Bench, create_queue, settle};
use crate::report::{Bound, Section, grouped, megabytes};
use crate::work::Work;
use crate::{cmq, json, tool};

const QUEUE: &str = "deep";
/// What one message in [`ONE_IN`] contains.
const NEEDLE: &str = "alice.example";
const ONE_IN: u64 = 10;
const BODY_BYTES: usize = 100;
const BACKLOGS: [u64; 2] = [1_000_000, 10_000_000];
/// Each command, and whether the selected messages are in the queue after it.
const JOBS: [(&[&str], bool); 3] =
    [(&["delete", QUEUE], false), (&["undo", QUEUE, "--in", "discarded"], true), (&["erase", QUEUE], false)];
/// How many times as long a job may take on the backlog that is ten times as deep.
const GROWTH_MAX: f64 = 15.0;
/// How many times its usual value the p99 of another queue may be.
const P99_RATIO_MAX: f64 = 2.0;

/// Runs each job on both backlogs.
///
/// # Errors
/// The broker does not start, `cmq` is not beside it or fails, or a job leaves the wrong number of messages.
pub async fn measure(bench: &Bench) -> Result<Section> {
    let how = format!(
        "One broker with default flags, and messages of {BODY_BYTES} bytes, of which `--search` selects one in {ONE_IN}. Another \
         queue makes {} cycles a second meanwhile. The peak of resident memory includes the sends.",
        bystander::RATE
    );
    let columns = ["command", "backlog", "seconds", "peak, MB", "p99 of the other, ms", "its usual p99, ms"];
    let mut section = Section::new("A selection", how, &columns);
    let small = run_jobs(bench, BACKLOGS[0], &mut section).await?;
    let large = run_jobs(bench, BACKLOGS[1], &mut section).await?;
    for (((job, _), small), large) in JOBS.iter().zip(small).zip(large) {
        section.gate(
            &format!("time of {}, large against small", job[0]),
            large / small,
            Bound::AtMost(GROWTH_MAX),
        );
    }
    Ok(section)
}

/// Returns the seconds of each job.
async fn run_jobs(bench: &Bench, backlog: u64, section: &mut Section) -> Result<Vec<f64>> {
    // The other scenarios keep no trash.
    let broker = bench.start_broker_with(&format!("selection-{backlog}"), &["--undo-seconds=86400"]).await?;
    create_queue(&broker, QUEUE).await?;
    bench.load(&broker, backlog / ONE_IN, Fill::new).await?;
    eprintln!("selection: {} messages are sent", grouped(backlog as f64));
    let bystander = Bystander::on(&broker).await?;
    let usual = bystander.usual().await?;
    let mut times = Vec::new();
    for (job, keeps_selected) in JOBS {
        settle(&[&broker]).await?;
        let (seconds, p99) = bystander.beside(run_cmq(bench, &broker, job)).await?;
        let seconds = seconds?;
        eprintln!("selection: {} took {seconds:.1} s, p99 {p99:.1} ms", job[0]);
        expect_ready(&broker, if keeps_selected { backlog } else { backlog - backlog / ONE_IN }).await?;
        section.row([
            job[0].into(),
            grouped(backlog as f64),
            format!("{seconds:.1}"),
            grouped(megabytes(broker.memory()?.peak_bytes)),
            format!("{p99:.1}"),
            format!("{usual:.1}"),
        ]);
        let what = format!("p99 beside {} in {}, against the usual", job[0], grouped(backlog as f64));
        section.gate(&what, p99 / usual, Bound::AtMost(P99_RATIO_MAX));
        times.push(seconds);
    }
    broker.stop().await?;
    Ok(times)
}

async fn run_cmq(bench: &Bench, broker: &Server, job: &[&str]) -> Result<f64> {
    let url = format!("http://{}", broker.admin.expect("a broker has an admin port"));
    let mut command = Command::new(bench.broker.path.with_file_name("cmq"));
    command.args(job).args(["--search", NEEDLE, "--yes", "--url", &url]);
    let start = Instant::now();
    tokio::task::spawn_blocking(move || tool::run(&mut command)).await.expect("it does not panic")?;
    Ok(start.elapsed().as_secs_f64())
}

async fn expect_ready(broker: &Server, expected: u64) -> Result<()> {
    let mut connection = Connection::open(broker.admin.expect("a broker has an admin port")).await?;
    let response = connection.call(&http::get(&format!("/api/v1/queues/{QUEUE}"))).await?;
    match json::number(response, "ready") {
        Some(ready) if ready == expected => Ok(()),
        ready => Err(Error::Server(format!("{QUEUE} should have {expected} messages, but has {ready:?}"))),
    }
}

/// Sends batches in which one message has the needle.
struct Fill(Vec<u8>);

impl Fill {
    fn new(seed: u64) -> Self {
        let mut bodies =
            Vec::from_iter((0..ONE_IN).map(|number| cmq::body(BODY_BYTES, seed * ONE_IN + number)));
        bodies[(seed % ONE_IN) as usize].replace_range(..NEEDLE.len(), NEEDLE);
        let bodies = Vec::from_iter(bodies.iter().map(String::as_str));
        Self(cmq::batch_request("BatchSendMessage", QUEUE, "msgBody", &bodies))
    }
}

impl Work for Fill {
    async fn run(&mut self, connection: &mut Connection) -> Result<u64> {
        cmq::call(connection, "BatchSendMessage", &self.0).await.map(|_| ONE_IN)
    }
}
