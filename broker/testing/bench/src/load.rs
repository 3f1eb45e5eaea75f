//! The load generator: connections that work in a closed loop, for a time or for a number of messages.

mod open;

pub use open::{OpenPlan, OpenRound, open_loop};
pub(crate) use open::{Schedule, Timer};

use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::{Duration, Instant};

use cmq_harness::error::{Error, Result};
use cmq_harness::http::Connection;
use cmq_harness::process::{Usage, usage as own_usage};
use tokio::task::JoinSet;

use crate::work::Work;

/// How long the calls under way may take to end when a round is over.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(20);

/// Longest time for a load of a fixed size.
pub const FIXED_LOAD_TIMEOUT: Duration = Duration::from_secs(900);

/// Shape of one closed-loop round.
#[derive(Clone, Copy, Debug)]
pub struct Plan {
    /// Connections, each with one call outstanding.
    pub connections: usize,
    /// Time before the measured window.
    pub warm_up: Duration,
    /// The measured window.
    pub window: Duration,
}

/// What a closed-loop round showed in its window.
#[derive(Clone, Copy, Debug)]
pub struct Round {
    /// Messages done.
    pub messages: u64,
    /// Length of the window as it really was, in seconds.
    pub seconds: f64,
    /// CPU time of the server (user and system), in seconds.
    pub cpu_seconds: f64,
    /// CPU time of this process, the load generator, in seconds.
    pub generator_seconds: f64,
    /// Bytes that the server caused to be written to the disk.
    pub written_bytes: u64,
}

impl Round {
    /// Messages a second.
    #[must_use]
    pub fn rate(&self) -> f64 {
        self.messages as f64 / self.seconds
    }

    /// The server's CPU time for a message, in microseconds.
    #[must_use]
    pub fn cpu_micros_per_message(&self) -> f64 {
        self.cpu_seconds * 1e6 / self.messages.max(1) as f64
    }

    /// The load generator's CPU time for a message, in microseconds: what it takes from the server on the same cores.
    #[must_use]
    pub fn generator_micros_per_message(&self) -> f64 {
        self.generator_seconds * 1e6 / self.messages.max(1) as f64
    }

    /// Bytes written to the disk for a message.
    #[must_use]
    pub fn written_bytes_per_message(&self) -> f64 {
        self.written_bytes as f64 / self.messages.max(1) as f64
    }
}

/// Runs one closed-loop round, with the connections spread over the addresses. `make` gives the work of the connection with that number; `usage` reads what
/// the server has used so far. Must run in a `LocalSet`.
///
/// # Errors
/// Any call of any connection failed.
pub async fn closed_loop<W: Work + 'static>(
    addresses: &[SocketAddr],
    plan: Plan,
    make: impl Fn(u64) -> W,
    usage: impl Fn() -> Result<Usage>,
) -> Result<Round> {
    let connections = connect(addresses, plan.connections, make).await?.into_iter();
    let units = connections.map(|(mut connection, mut work)| async move || work.run(&mut connection).await);
    repeat(units, plan, usage).await
}

/// A closed-loop round in any protocol. Each of `units` has its own connection, and gives the number of messages that it moved.
pub(crate) async fn repeat<U: AsyncFnMut() -> Result<u64> + 'static>(
    units: impl IntoIterator<Item = U>,
    plan: Plan,
    usage: impl Fn() -> Result<Usage>,
) -> Result<Round> {
    let stop = Rc::new(Cell::new(false));
    let done = Rc::new(Cell::new(0u64));
    let mut tasks = JoinSet::new();
    for mut unit in units {
        let (stop, done) = (stop.clone(), done.clone());
        tasks.spawn_local(async move {
            while !stop.get() {
                let moved = unit().await?;
                done.set(done.get() + moved);
            }
            Ok(())
        });
    }
    run_for(&mut tasks, plan.warm_up).await?;
    let round = measured(&done, usage, run_for(&mut tasks, plan.window)).await?;
    stop.set(true);
    drain(tasks).await?;
    Ok(round)
}

/// What was done and used during `work`.
pub(crate) async fn measured(
    done: &Cell<u64>,
    usage: impl Fn() -> Result<Usage>,
    work: impl Future<Output = Result<()>>,
) -> Result<Round> {
    let own = || own_usage(std::process::id());
    let (start, messages, before, own_before) = (Instant::now(), done.get(), usage()?, own()?);
    work.await?;
    let (seconds, messages) = (start.elapsed().as_secs_f64(), done.get() - messages);
    let (after, own_after) = (usage()?, own()?);
    Ok(Round {
        messages,
        seconds,
        cpu_seconds: after.cpu_seconds - before.cpu_seconds,
        generator_seconds: own_after.cpu_seconds - own_before.cpu_seconds,
        written_bytes: after.written_bytes.saturating_sub(before.written_bytes),
    })
}

/// Does `units` units of work in all over `connections` connections, which are spread over the addresses. Must run in a `LocalSet`.
///
/// # Errors
/// Any call failed, or it took longer than [`FIXED_LOAD_TIMEOUT`].
pub async fn fixed_load<W: Work + 'static>(
    addresses: &[SocketAddr],
    connections: usize,
    units: u64,
    make: impl Fn(u64) -> W,
    usage: impl Fn() -> Result<Usage>,
) -> Result<Round> {
    let left = Rc::new(Cell::new(units));
    let done = Rc::new(Cell::new(0u64));
    let mut tasks = JoinSet::new();
    for (mut connection, mut work) in connect(addresses, connections, make).await? {
        let (left, done) = (left.clone(), done.clone());
        tasks.spawn_local(async move {
            while let Some(fewer) = left.get().checked_sub(1) {
                left.set(fewer);
                let moved = work.run(&mut connection).await?;
                done.set(done.get() + moved);
            }
            Ok(())
        });
    }
    let what = format!("a load of {units} calls");
    measured(&done, usage, join_all(tasks, what, FIXED_LOAD_TIMEOUT)).await
}

async fn connect<W>(
    addresses: &[SocketAddr],
    count: usize,
    make: impl Fn(u64) -> W,
) -> Result<Vec<(Connection, W)>> {
    let mut connections = Vec::with_capacity(count);
    for number in 0..count {
        connections.push((Connection::open(addresses[number % addresses.len()]).await?, make(number as u64)));
    }
    Ok(connections)
}

/// Lets the tasks run for `time`; ends early when one fails.
async fn run_for(tasks: &mut JoinSet<Result<()>>, time: Duration) -> Result<()> {
    tokio::select! {
        () = tokio::time::sleep(time) => Ok(()),
        Some(ended) = tasks.join_next() => {
            flatten(ended)?;
            Err(Error::Server("a connection ended before its round was over".into()))
        }
    }
}

/// Waits for the tasks to end after they were told to.
async fn drain(tasks: JoinSet<Result<()>>) -> Result<()> {
    join_all(tasks, "the last calls of a round".into(), DRAIN_TIMEOUT).await
}

async fn join_all(mut tasks: JoinSet<Result<()>>, what: String, limit: Duration) -> Result<()> {
    let all = async {
        while let Some(ended) = tasks.join_next().await {
            flatten(ended)?;
        }
        Ok(())
    };
    tokio::time::timeout(limit, all).await.map_err(|_| Error::Timeout { what, limit })?
}

/// The result of a task; a panic in it goes on here.
pub(crate) fn flatten<T>(ended: std::result::Result<Result<T>, tokio::task::JoinError>) -> Result<T> {
    match ended {
        Ok(result) => result,
        Err(failed) if failed.is_panic() => std::panic::resume_unwind(failed.into_panic()),
        Err(_) => Err(Error::Server("a connection's task was cancelled".into())),
    }
}
