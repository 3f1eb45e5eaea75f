//! The drain of an old backlog from a disk with slow reads, and what another queue notices of it.

use std::path::Path;
use std::time::Duration;

use cmq_harness::error::{Error, Result};
use cmq_harness::process::Program;

use super::pairs::ONE;
use super::{Bench, create_queue, settle};
use crate::contender::Load;
use crate::contender::broker::plain_work;
use crate::delays::Delays;
use crate::load::{OpenPlan, open_loop};
use crate::report::{Section, spread};
use crate::work::Cycle;

const BACKLOG: &str = "backlog";
const QUIET: &str = "quiet";
/// Cycles of the quiet queue a second.
const QUIET_RATE: f64 = 100.0;
const QUIET_CONNECTIONS: usize = 16;
/// Batches of the backlog for each second of a round, so that it outlasts the drain.
const BATCHES_PER_SECOND: u64 = 6_000;

/// Measures the broker, and the program `release` if there is one.
///
/// # Errors
/// A broker does not start, or a call fails.
pub async fn measure(bench: &Bench, release: Option<&Path>, read_delay: Duration) -> Result<Section> {
    let how = format!(
        "{} connections drain a backlog in batches of 10, and each read of a file takes {read_delay:?} longer. Meanwhile a client \
         makes {QUIET_RATE} cycles a second on a quiet queue. {} rounds of {} s; median (smallest – largest).",
        bench.plan.connections,
        bench.pairs,
        bench.plan.window.as_secs_f64(),
    );
    let columns = ["", "drained, messages/s", "quiet queue's median, ms", "quiet queue's p99, ms"];
    let mut section = Section::new("A cold backlog", how, &columns);
    let delays = Delays::of_reads(bench.dir.path(), read_delay)?;
    let programs = release.map(|path| ("release", path)).into_iter().chain([("broker", &*bench.broker.path)]);
    let mut contenders = Vec::from_iter(programs.map(|(name, path)| (name, path, Vec::new())));
    for seed in 0..bench.pairs as u64 {
        for (_, path, rounds) in &mut contenders {
            let program = Program { path: path.to_path_buf(), ..bench.broker.clone() };
            rounds.push(round(bench, &delays.applied_to(program, &[])?, seed).await?);
        }
    }
    for (name, _, rounds) in contenders {
        let column = |at: usize, digits| spread(&rounds.iter().map(|round| round[at]).collect(), digits);
        section.row([name.into(), column(0, 0), column(1, 1), column(2, 1)]);
    }
    Ok(section)
}

/// The rate of the drain, and the median and p99 of the quiet queue.
async fn round(bench: &Bench, program: &Program, seed: u64) -> Result<[f64; 3]> {
    let dir = tempfile::tempdir_in(&bench.dir).map_err(Error::io("cannot make a data directory"))?;
    let broker = program.start(&dir.path().join("data"), &dir.path().join("log")).await?;
    create_queue(&broker, BACKLOG).await?;
    create_queue(&broker, QUIET).await?;
    let (warm_up, window) = (bench.plan.warm_up, bench.plan.window);
    let work = |seed| plain_work(BACKLOG, Load::Drain, seed);
    bench.load(&broker, BATCHES_PER_SECOND * (warm_up + window).as_secs(), |seed| work(seed).send).await?;
    settle(&[&broker]).await?;
    let plan = OpenPlan { rate: QUIET_RATE, connections: QUIET_CONNECTIONS, warm_up, window, seed };
    let (mut quiet, drain) = tokio::try_join!(
        open_loop(broker.client, plan, |seed| Cycle::new(QUIET, ONE, seed)),
        bench.round(&broker, |seed| work(seed).consume),
    )?;
    broker.kill();
    Ok([drain.rate(), quiet.latencies.per_mille(500), quiet.latencies.per_mille(990)])
}
