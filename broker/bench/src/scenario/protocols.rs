//! The same load on one broker in each of its protocols: what SQS costs beside CMQ.

use cmq_harness::error::Result;
use cmq_harness::process::Server;

use super::pairs::{Kind, ONE};
use super::{Bench, create_queue, settle};
use crate::load::Round;
use crate::report::{Bound, Section, grouped, spread};
use crate::sqs::Form;
use crate::stats::Series;
use crate::work::{Consume, Cycle, Protocol, Send};

const PROTOCOLS: [Protocol; 3] = [Protocol::Cmq, Protocol::Sqs(Form::Json), Protocol::Sqs(Form::Query)];

/// Calls with which a round takes ten messages each out of a backlog.
const DRAIN_CALLS: u64 = 4_000;

/// What messages go through, what they are called in the table, and the least rate by SQS in JSON against that by CMQ.
const KINDS: [(Kind, &str, Option<f64>); 4] = [
    (Kind::Send, "sends", Some(0.8)),
    (Kind::Cycle, "cycles", None),
    (Kind::SendTens, "messages sent in tens", Some(0.6)),
    (Kind::Drain, "messages received and deleted in tens", None),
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
    for (kind, name, json_ratio_min) in KINDS {
        create_queue(&broker, kind.name()).await?;
        add(&mut section, name, json_ratio_min, &rounds(bench, kind, &broker).await?);
    }
    broker.stop().await?;
    Ok(section)
}

/// The rounds of each of [`PROTOCOLS`]. Each is the first in turn, so that a machine that becomes slower or faster favours none.
async fn rounds(bench: &Bench, kind: Kind, broker: &Server) -> Result<[Vec<Round>; 3]> {
    let mut rounds = [const { Vec::new() }; 3];
    for time in 0..bench.pairs {
        for turn in 0..PROTOCOLS.len() {
            let at = (time + turn) % PROTOCOLS.len();
            rounds[at].push(round(bench, kind, PROTOCOLS[at], broker).await?);
        }
    }
    Ok(rounds)
}

async fn round(bench: &Bench, kind: Kind, protocol: Protocol, broker: &Server) -> Result<Round> {
    let (queue, batch) = (kind.name(), kind.batch());
    if kind == Kind::Drain {
        bench.load(broker, DRAIN_CALLS, |i| Send::new(queue, batch, i)).await?;
    }
    settle(&[broker]).await?;
    let round = match kind {
        Kind::Send | Kind::SendTens => bench.round(broker, |i| Send::by(protocol, queue, batch, i)).await?,
        Kind::Cycle | Kind::CycleTens => {
            bench.round(broker, |i| Cycle::by(protocol, queue, batch, i)).await?
        }
        Kind::Drain => {
            let make = |_| Consume::by(protocol, queue, batch.messages);
            bench.load(broker, DRAIN_CALLS, make).await?
        }
    };
    eprintln!("{queue}: {protocol:?} {}/s", grouped(round.rate()));
    Ok(round)
}

fn add(section: &mut Section, name: &str, json_ratio_min: Option<f64>, rounds: &[Vec<Round>; 3]) {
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
