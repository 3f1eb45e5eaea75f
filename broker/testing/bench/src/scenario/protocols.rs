//! The same load on one broker in each of its protocols: what SQS costs beside CMQ.

use cmq_harness::error::Result;
use cmq_harness::process::Server;

use super::pairs::{Kind, ONE};
use super::{Bench, create_queue, settle};
use crate::cmq;
use crate::load::Round;
use crate::report::{Bound, Section, grouped, spread};
use crate::sqs::Form;
use crate::stats::Series;
use crate::work::{Consume, Cycle, Protocol, Send};

const PROTOCOLS: [Protocol; 3] = [Protocol::Cmq, Protocol::Sqs(Form::Json), Protocol::Sqs(Form::Query)];

/// Calls with which a round takes ten messages each out of a backlog.
const DRAIN_CALLS: u64 = 4_000;

/// A row of the table.
#[derive(Clone, Copy)]
struct Load {
    kind: Kind,
    /// Makes a body of a size and a seed.
    body: fn(usize, u64) -> String,
    /// What is counted.
    name: &'static str,
    /// The least rate by SQS in JSON against that by CMQ.
    json_ratio_min: Option<f64>,
}

const LOADS: [Load; 5] = [
    Load { kind: Kind::Send, body: cmq::body, name: "sends", json_ratio_min: Some(0.8) },
    Load { kind: Kind::Cycle, body: cmq::body, name: "cycles", json_ratio_min: None },
    Load { kind: Kind::SendTens, body: cmq::body, name: "messages sent in tens", json_ratio_min: Some(0.6) },
    Load {
        kind: Kind::Drain,
        body: cmq::body,
        name: "messages received and deleted in tens",
        json_ratio_min: None,
    },
    // The other bodies have nothing to escape.
    Load {
        kind: Kind::CycleTens,
        body: cmq::json_body,
        name: "JSON bodies through cycles in tens",
        json_ratio_min: None,
    },
];

/// Runs the rounds and compares.
///
/// # Errors
/// The broker does not start, or a call fails.
pub async fn measure(bench: &Bench) -> Result<Section> {
    let broker = bench.start_broker("protocols").await?;
    let how = format!(
        "{} bytes a message, {} keep-alive connections in a closed loop, calls without signatures; {} times one round of {} s in \
         each protocol, in changing order; median (smallest – largest); a ratio is taken within each time.",
        ONE.bytes,
        bench.plan.connections,
        bench.pairs,
        bench.plan.window.as_secs_f64(),
    );
    let columns = ["", "CMQ", "SQS, JSON", "SQS, Query", "JSON to CMQ", "Query to CMQ"];
    let mut section = Section::new("SQS against CMQ", how, &columns);
    for load in LOADS {
        create_queue(&broker, load.kind.name()).await?;
        add(&mut section, load, &rounds(bench, load, &broker).await?);
    }
    broker.stop().await?;
    Ok(section)
}

/// The rounds of each of [`PROTOCOLS`]. Each is the first in turn, so that a machine that becomes slower or faster favours none.
async fn rounds(bench: &Bench, load: Load, broker: &Server) -> Result<[Vec<Round>; 3]> {
    let mut rounds = [const { Vec::new() }; 3];
    for time in 0..bench.pairs {
        for turn in 0..PROTOCOLS.len() {
            let at = (time + turn) % PROTOCOLS.len();
            rounds[at].push(round(bench, load, PROTOCOLS[at], broker).await?);
        }
    }
    Ok(rounds)
}

async fn round(
    bench: &Bench,
    Load { kind, body, .. }: Load,
    protocol: Protocol,
    broker: &Server,
) -> Result<Round> {
    let (queue, batch) = (kind.name(), kind.batch());
    let send = |i| Send::of(body, protocol, queue, batch, i);
    let consume = |_| Consume::by(protocol, queue, batch.messages);
    if kind == Kind::Drain {
        bench.load(broker, DRAIN_CALLS, |i| Send::new(queue, batch, i)).await?;
    }
    settle(&[broker]).await?;
    let round = match kind {
        Kind::Send | Kind::SendTens => bench.round(broker, send).await?,
        Kind::Cycle | Kind::CycleTens => {
            bench.round(broker, |i| Cycle { send: send(i), consume: consume(i) }).await?
        }
        Kind::Drain => bench.load(broker, DRAIN_CALLS, consume).await?,
    };
    eprintln!("{queue}: {protocol:?} {}/s", grouped(round.rate()));
    Ok(round)
}

fn add(section: &mut Section, Load { name, json_ratio_min, .. }: Load, rounds: &[Vec<Round>; 3]) {
    let mut compare = |what: &str, decimals, of: fn(&Round) -> f64| {
        let [cmq, json, query] =
            rounds.each_ref().map(|rounds| spread(&rounds.iter().map(of).collect(), decimals));
        let [_, json_ratio, query_ratio] = rounds.each_ref().map(|rounds_of_one| -> Series {
            rounds_of_one.iter().zip(&rounds[0]).map(|(one, cmq)| of(one) / of(cmq)).collect()
        });
        section.row([what.into(), cmq, json, query, spread(&json_ratio, 2), spread(&query_ratio, 2)]);
        json_ratio.median()
    };
    let rate = format!("{name}/s");
    let ratio = compare(&rate, 0, Round::rate);
    compare("server CPU, µs each", 1, Round::cpu_micros_per_message);
    compare("load generator CPU, µs each", 1, Round::generator_micros_per_message);
    if let Some(min) = json_ratio_min {
        section.gate(&format!("{rate}, JSON to CMQ"), ratio, Bound::AtLeast(min));
    }
}
