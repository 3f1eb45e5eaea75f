//! Four loads that any durable queue can take, so that different servers compare.

pub mod broker;
pub(crate) mod deletes;
pub(crate) mod delivery;
pub mod redis;

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Instant;

use cmq_harness::error::Result;
use cmq_harness::process::{Server, Usage};
use tokio::task::JoinSet;

use crate::load::{Plan, Round, flatten, measured, repeat};
use crate::stats::Latencies;

/// Size of every message.
pub const MESSAGE_BYTES: usize = 1024;
/// The backlog of a drain, for each second of a round.
const BACKLOG_PER_SECOND: usize = 50_000;

/// What each connection repeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Load {
    /// Sends one message.
    Send,
    /// Sends, receives and deletes one message.
    Cycle,
    /// Sends ten messages.
    Batches,
    /// Receives and deletes ten messages of a backlog.
    Drain,
}

impl Load {
    /// All loads, in the order of a table's rows.
    pub const ALL: [Self; 4] = [Self::Send, Self::Cycle, Self::Batches, Self::Drain];

    /// The title of its row.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Send => "send",
            Self::Cycle => "send, receive, delete",
            Self::Batches => "send in batches of 10",
            Self::Drain => "drain in batches of 10",
        }
    }

    /// Messages of one request.
    #[must_use]
    pub fn batch(self) -> usize {
        match self {
            Self::Send | Self::Cycle => 1,
            Self::Batches | Self::Drain => 10,
        }
    }
}

/// One connection to a queue, with the batch size of a [`Load`].
pub trait Client: 'static {
    /// Sends a batch, and waits until it is durable.
    fn send(&mut self) -> impl Future<Output = Result<()>>;

    /// Receives and deletes up to a batch; gives the number of messages.
    fn consume(&mut self) -> impl Future<Output = Result<u64>>;
}

/// The result of one round.
#[derive(Clone, Copy, Debug)]
pub struct Sample {
    /// Rate and CPU time.
    pub round: Round,
    /// The 99th percentile of one repetition, in milliseconds.
    pub p99_ms: f64,
}

/// Runs one round on an empty queue. Must run in a `LocalSet`.
///
/// # Errors
/// A request fails.
pub async fn run(clients: Vec<impl Client>, load: Load, plan: Plan, servers: &[Server]) -> Result<Sample> {
    let latencies = Rc::new(RefCell::new(Latencies::default()));
    let usage = || {
        let cpu_seconds =
            servers.iter().map(|server| Ok(server.usage()?.cpu_seconds)).sum::<Result<f64>>()?;
        Ok(Usage { cpu_seconds, ..Usage::default() })
    };
    let round = if load == Load::Drain {
        let batches = BACKLOG_PER_SECOND * plan.window.as_secs() as usize / load.batch();
        // With a batch to spare for each, no consumer waits for messages that another one has prefetched.
        let sent = batches + clients.len();
        let clients = share(clients, sent, async |client| client.send().await).await?;
        let done = Rc::new(Cell::new(0));
        let (count, latencies) = (done.clone(), latencies.clone());
        let drain = share(clients, batches, async move |client| {
            let started = Instant::now();
            let messages = client.consume().await?;
            count.set(count.get() + messages);
            latencies.borrow_mut().add(started.elapsed());
            Ok(())
        });
        measured(&done, usage, async { drain.await.map(drop) }).await?
    } else {
        let warm_at = Instant::now() + plan.warm_up;
        let units = clients.into_iter().map(|mut client| {
            let latencies = latencies.clone();
            async move || {
                let started = Instant::now();
                client.send().await?;
                let messages =
                    if load == Load::Cycle { client.consume().await? } else { load.batch() as u64 };
                if started >= warm_at {
                    latencies.borrow_mut().add(started.elapsed());
                }
                Ok(messages)
            }
        });
        repeat(units, plan, usage).await?
    };
    Ok(Sample { round, p99_ms: latencies.take().per_mille(990) })
}

/// Has the clients do `step` so many times in all, and gives them back.
pub(crate) async fn share<C: Client>(
    clients: Vec<C>,
    times: usize,
    step: impl AsyncFn(&mut C) -> Result<()> + 'static,
) -> Result<Vec<C>> {
    let (left, step) = (Rc::new(Cell::new(times)), Rc::new(step));
    let mut tasks = JoinSet::new();
    for mut client in clients {
        let (left, step) = (left.clone(), step.clone());
        tasks.spawn_local(async move {
            while let Some(fewer) = left.get().checked_sub(1) {
                left.set(fewer);
                step(&mut client).await?;
            }
            Ok(client)
        });
    }
    let mut clients = Vec::new();
    while let Some(ended) = tasks.join_next().await {
        clients.push(flatten(ended)?);
    }
    Ok(clients)
}
