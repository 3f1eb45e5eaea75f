//! What other work costs a queue that has nothing to do with it.

use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;

use cmq_harness::error::Result;
use cmq_harness::process::Server;

use super::pairs::ONE;
use super::{create_queue, settle};
use crate::load::{OpenPlan, open_loop};
use crate::stats::Latencies;
use crate::work::{Cycle, Work};

const QUEUE: &str = "bystander";
/// Cycles of send, receive and delete a second.
pub(super) const RATE: f64 = 200.0;
const CONNECTIONS: usize = 16;
/// The bystander's load ends within this time after the work.
const WINDOW: Duration = Duration::from_millis(500);
/// Over which time the usual p99 is taken.
const USUAL_TIME: Duration = Duration::from_secs(8);

/// A quiet queue on a broker.
pub(super) struct Bystander<'a>(&'a Server);

impl<'a> Bystander<'a> {
    pub(super) async fn on(broker: &'a Server) -> Result<Self> {
        create_queue(broker, QUEUE).await.map(|()| Self(broker))
    }

    /// The p99 of its cycles in milliseconds, on a broker that does nothing else.
    pub(super) async fn usual(&self) -> Result<f64> {
        settle(&[self.0]).await?;
        Ok(self.beside(tokio::time::sleep(USUAL_TIME)).await?.1)
    }

    /// The result of `work`, and the p99 of the cycles meanwhile.
    pub(super) async fn beside<T>(&self, work: impl Future<Output = T>) -> Result<(T, f64)> {
        p99_beside(self.0.client, |seed| Cycle::new(QUEUE, ONE, seed), work).await
    }
}

/// The result of `work`, and the p99 in milliseconds of the cycles that `make` gives each connection meanwhile.
pub(super) async fn p99_beside<T, W: Work + 'static>(
    address: SocketAddr,
    make: impl Fn(u64) -> W,
    work: impl Future<Output = T>,
) -> Result<(T, f64)> {
    let is_done = Cell::new(false);
    let work = async {
        let result = work.await;
        is_done.set(true);
        result
    };
    let cycles = async {
        let mut latencies = Latencies::default();
        for seed in (0..).take_while(|_| !is_done.get()) {
            let plan = OpenPlan {
                rate: RATE,
                connections: CONNECTIONS,
                warm_up: Duration::ZERO,
                window: WINDOW,
                seed,
            };
            latencies.append(open_loop(address, plan, &make).await?.latencies);
        }
        Result::Ok(latencies.per_mille(990))
    };
    let (result, p99) = tokio::join!(work, cycles);
    Ok((result, p99?))
}
