//! Sends in an open loop at half of the broker's peak: latencies.

use std::cell::Cell;

use cmq_harness::error::Result;
use cmq_harness::process::Server;

use super::pairs::ONE;
use super::{Bench, alternate, create_queue, settle};
use crate::load::{OpenPlan, OpenRound, open_loop};
use crate::report::{Bound, Section, grouped, spread};
use crate::stats::Series;
use crate::work::{FloorSend, Send};

/// Closed-loop rounds that find the peak when no rate is given.
const PEAK_ROUNDS: usize = 3;

/// How much higher than the floor's the p99 may be.
const P99_RATIO_MAX: f64 = 4.0;

const QUEUE: &str = "open";

/// Measures latencies at `rate` calls a second, half of the broker's peak when none is given.
///
/// # Errors
/// A server does not start, a call fails, or a server cannot keep up with the rate.
pub async fn latencies(bench: &Bench, rate: Option<f64>) -> Result<Section> {
    let floor = bench.start_floor().await?;
    let broker = bench.start_broker(QUEUE).await?;
    create_queue(&broker, QUEUE).await?;
    let rate = match rate {
        Some(rate) => rate,
        None => peak(bench, &broker).await? / 2.0,
    };
    let seeds = Cell::new(0);
    let plan = || {
        seeds.set(seeds.get() + 1);
        let plan = bench.plan;
        OpenPlan {
            rate,
            connections: plan.connections,
            warm_up: plan.warm_up,
            window: plan.window,
            seed: seeds.get(),
        }
    };
    let rounds = alternate(
        bench.pairs,
        &[&floor, &broker],
        async || open_loop(floor.client, plan(), |i| FloorSend::new(ONE, i)).await,
        async || {
            let mut round = open_loop(broker.client, plan(), |i| Send::new(QUEUE, ONE, i)).await?;
            eprintln!("open: broker p50 {:.2} ms", round.latencies.per_mille(500));
            Ok(round)
        },
    )
    .await?;
    floor.stop().await?;
    broker.stop().await?;
    Ok(evaluate(bench, rate, rounds))
}

async fn peak(bench: &Bench, broker: &Server) -> Result<f64> {
    let mut rates = Vec::new();
    for _ in 0..PEAK_ROUNDS {
        settle(&[broker]).await?;
        let make = |i| Send::new(QUEUE, ONE, i);
        rates.push(bench.round(broker, make).await?.rate());
    }
    let peak = rates.into_iter().collect::<Series>().median();
    eprintln!("open: peak {}/s", grouped(peak));
    Ok(peak)
}

fn evaluate(bench: &Bench, rate: f64, rounds: Vec<(OpenRound, OpenRound)>) -> Section {
    let (mut floor, mut broker): (Vec<_>, Vec<_>) = rounds.into_iter().unzip();
    let calls: usize = broker.iter().map(|round| round.latencies.count()).sum();
    let how = format!(
        "{} bytes, one message a call, {} calls/s at random (Poisson) times, half of the \
         broker's peak, over {} connections, on both servers; latency in ms from the scheduled time to the \
         answer. {} alternating pairs of {} s, {} calls of the broker in all; median of the rounds \
         (smallest – largest).",
        ONE.bytes,
        grouped(rate),
        bench.plan.connections,
        broker.len(),
        bench.plan.window.as_secs_f64(),
        grouped(calls as f64),
    );
    let mut section = Section::new("Open loop at half the peak", how, &["", "floor", "broker", "ratio"]);
    let mut compare = |name: &str, of: fn(&mut OpenRound) -> f64| {
        let floor: Vec<f64> = floor.iter_mut().map(of).collect();
        let broker: Vec<f64> = broker.iter_mut().map(of).collect();
        let ratio: Series = floor.iter().zip(&broker).map(|(floor, broker)| broker / floor).collect();
        let [floor, broker] = [floor, broker].map(|series| spread(&series.into_iter().collect(), 2));
        section.row([name.into(), floor, broker, spread(&ratio, 2)]);
        ratio.median()
    };
    compare("p50", |round| round.latencies.per_mille(500));
    let p99 = compare("p99", |round| round.latencies.per_mille(990));
    compare("p99.9", |round| round.latencies.per_mille(999));
    compare("largest", |round| round.latencies.per_mille(1000));
    compare("of it before the call left, p99", |round| round.delays.per_mille(990));
    section.gate("p99 against the floor", p99, Bound::AtMost(P99_RATIO_MAX));
    section
}
