//! The measurements, each of which starts its own servers and ends them.

pub mod abuse;
pub mod access;
pub mod backlog;
mod brokers;
mod bystander;
pub mod ceilings;
pub mod cluster;
pub mod cold;
pub mod fifo;
pub mod instructions;
pub mod moving;
pub mod noisy;
pub mod open;
pub mod over_quota;
pub mod pairs;
pub mod peers;
pub mod protocols;
pub mod queues;
pub mod release;
pub mod scale;
pub mod selection;
pub mod soak;
pub mod topics;
pub mod trace;
pub mod waiters;

use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};

use cmq_harness::error::{Error, Result};
use cmq_harness::http::{self, Connection};
use cmq_harness::process::{Program, Server};
use tempfile::TempDir;

use crate::cmq;
use crate::json;
use crate::load::{Plan, Round, closed_loop, fixed_load};
use crate::work::Work;

/// A server is quiet when it uses less than this share of a core.
const QUIET_SHARE: f64 = 0.05;

/// Over which time a server must be quiet.
const QUIET_TIME: Duration = Duration::from_millis(200);

/// The longest wait for the servers to become quiet. A server that always works is measured as it is.
const QUIET_TIMEOUT: Duration = Duration::from_secs(10);

/// What all measurements share.
pub struct Bench {
    /// The broker.
    pub broker: Program,
    /// The floor's executable.
    pub floor: PathBuf,
    /// Holds the data of both servers; removed at the end.
    pub dir: TempDir,
    /// Pairs of rounds.
    pub pairs: usize,
    /// Shape of a round.
    pub plan: Plan,
}

impl Bench {
    /// Starts the floor on a new file.
    ///
    /// # Errors
    /// It does not start.
    pub async fn start_floor(&self) -> Result<Server> {
        let mut command = Command::new(&self.floor);
        command.arg("--file").arg(self.dir.path().join("floor.data"));
        let mut floor = Server::spawn("floor", &mut command, &self.dir.path().join("floor.log"))?;
        floor.ready().await?;
        Ok(floor)
    }

    /// Starts the broker on the data directory `name`, which may hold data, and waits until it is ready.
    ///
    /// # Errors
    /// It does not start or does not become ready.
    pub async fn start_broker(&self, name: &str) -> Result<Server> {
        self.start_broker_with(name, &[]).await
    }

    /// As [`Bench::start_broker`], with more arguments.
    ///
    /// # Errors
    /// As `start_broker`.
    pub async fn start_broker_with(&self, name: &str, arguments: &[&str]) -> Result<Server> {
        let log = self.dir.path().join(format!("{name}.log"));
        self.broker.clone().with(arguments).start(&self.dir.path().join(name), &log).await
    }

    /// A closed-loop round on one server. `make` gives the work of the connection with that number.
    async fn round<W: Work + 'static>(&self, server: &Server, make: impl Fn(u64) -> W) -> Result<Round> {
        closed_loop(&[server.client], self.plan, make, || server.usage()).await
    }

    /// The same for so many units of work, however long they take.
    async fn load<W: Work + 'static>(
        &self,
        server: &Server,
        units: u64,
        make: impl Fn(u64) -> W,
    ) -> Result<Round> {
        fixed_load(&[server.client], self.plan.connections, units, make, || server.usage()).await
    }
}

/// Creates a queue on the broker.
async fn create_queue(broker: &Server, queue: &str) -> Result<()> {
    cmq::create_queue(&mut Connection::open(broker.client).await?, queue).await
}

/// Messages and flushes that the floor has counted.
async fn floor_counts(floor: &Server) -> Result<(u64, u64)> {
    let mut connection = Connection::open(floor.client).await?;
    let answer = connection.call(&http::get("/stats")).await?;
    match (json::number(answer, "messages"), json::number(answer, "flushes")) {
        (Some(messages), Some(flushes)) => Ok((messages, flushes)),
        _ => Err(Error::refused("stats", answer)),
    }
}

/// Waits until none of the servers does much: what one still does for its last round must not slow the
/// other's next.
async fn settle(servers: &[&Server]) -> Result<()> {
    let used = || servers.iter().map(|server| Ok(server.usage()?.cpu_seconds)).sum::<Result<f64>>();
    let start = Instant::now();
    let mut before = used()?;
    while start.elapsed() < QUIET_TIMEOUT {
        tokio::time::sleep(QUIET_TIME).await;
        let now = used()?;
        if (now - before) / QUIET_TIME.as_secs_f64() < QUIET_SHARE {
            break;
        }
        before = now;
    }
    Ok(())
}

/// Runs `pairs` pairs of rounds. Which of the two goes first changes from pair to pair, so that a machine
/// that becomes slower or faster favours neither.
async fn alternate<A, B>(
    pairs: usize,
    servers: &[&Server],
    mut first: impl AsyncFnMut() -> Result<A>,
    mut second: impl AsyncFnMut() -> Result<B>,
) -> Result<Vec<(A, B)>> {
    let mut rounds = Vec::with_capacity(pairs);
    for pair in 0..pairs {
        settle(servers).await?;
        let round = if pair % 2 == 0 {
            let a = first().await?;
            settle(servers).await?;
            (a, second().await?)
        } else {
            let b = second().await?;
            settle(servers).await?;
            (first().await?, b)
        };
        rounds.push(round);
    }
    Ok(rounds)
}
