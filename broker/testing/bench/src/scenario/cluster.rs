//! Three brokers that answer as one against one that runs alone, on the same machine: what copies cost. And against one
//! node of RabbitMQ.

use std::fs;
use std::net::SocketAddr;

use cmq_harness::error::{Error, Result};
use cmq_harness::process::{Ports, Server, Usage};

use super::brokers::Brokers;
use super::pairs::ONE;
use super::{Bench, create_queue, settle};
use crate::load::{Plan, Round, closed_loop};
use crate::rabbitmq;
use crate::report::{Bound, Section, grouped, spread};
use crate::stats::Series;
use crate::work::{Cycle, Send};

const BROKERS: usize = 3;
/// Each is measured with few connections and with many.
const CONNECTIONS: [usize; 2] = [64, 256];
/// All three share the cores of the one, and each of them writes every message.
const RATE_RATIO_MIN: f64 = 0.4;
/// Three brokers must be ahead of one node of RabbitMQ.
const RABBITMQ_RATIO_MIN: f64 = 1.0;
const QUEUE: &str = "cluster";

/// What messages go through.
#[derive(Clone, Copy)]
enum Kind {
    Send,
    Cycle,
}

/// Who gets the load.
enum Side {
    One,
    Three,
    RabbitMq(SocketAddr),
}

/// A round, and the bytes a message that went over the loopback device.
type Measured = (Round, f64);

/// The rounds of each side, in their order.
#[derive(Default)]
struct Rounds {
    one: Vec<Measured>,
    three: Vec<Measured>,
    rabbitmq: Vec<Round>,
}

/// Runs the pairs and compares. `node` is the address of a RabbitMQ that runs on this machine.
///
/// # Errors
/// A server does not start, or a call fails.
pub async fn measure(bench: &Bench, node: Option<SocketAddr>) -> Result<Section> {
    let about_rabbitmq = match node {
        Some(node) => format!(
            "One node of RabbitMQ {} has a round beside each pair: a new durable quorum queue, persistent messages, each \
             confirmed. Its cycle is a publish, a get and an acknowledgement that is not confirmed.",
            rabbitmq::version(node).await?
        ),
        None => "RabbitMQ was not measured: start a node, and name it with --rabbitmq.".into(),
    };
    let alone = bench.start_broker("alone").await?;
    let together = start(bench).await?;
    create_queue(&alone, QUEUE).await?;
    create_queue(&together[0], QUEUE).await?;
    let all: Vec<&Server> = std::iter::once(&alone).chain(&together).collect();
    let how = format!(
        "{} bytes, one message a call, keep-alive connections in a closed loop, spread over the brokers; {} alternating pairs of \
         {} s; median (smallest – largest); a ratio is taken within each pair. {about_rabbitmq}",
        ONE.bytes,
        bench.pairs,
        bench.plan.window.as_secs_f64(),
    );
    let columns = ["", "three", "other", "ratio", "bytes between brokers"];
    let mut section = Section::new("Three brokers against one", how, &columns);
    let mut sides = vec![Side::One, Side::Three];
    sides.extend(node.map(Side::RabbitMq));
    // Sends leave a backlog, and RabbitMQ begins each round without one.
    for (kind, name) in [(Kind::Cycle, "cycles"), (Kind::Send, "sends")] {
        for connections in CONNECTIONS {
            let plan = Plan { connections, ..bench.plan };
            let mut rounds = Rounds::default();
            for _ in 0..bench.pairs {
                for side in &sides {
                    settle(&all).await?;
                    match *side {
                        Side::One => rounds.one.push(round(kind, plan, &all[..1]).await?),
                        Side::Three => rounds.three.push(round(kind, plan, &all[1..]).await?),
                        Side::RabbitMq(node) => rounds.rabbitmq.push(rabbitmq_round(kind, plan, node).await?),
                    }
                }
                // So a machine that becomes slower or faster favours no side.
                sides.reverse();
            }
            add(&mut section, &format!("{name}/s, {connections} connections"), &rounds);
        }
    }
    for server in std::iter::once(alone).chain(together) {
        server.stop().await?;
    }
    Ok(section)
}

fn add(section: &mut Section, what: &str, rounds: &Rounds) {
    let rates = |rounds: &[Measured]| rounds.iter().map(|(round, _)| round.rate()).collect::<Vec<_>>();
    let three = rates(&rounds.three);
    let mut compare = |name: &str, other: Vec<f64>, min, between| {
        let what = format!("{what}, against {name}");
        let ratio: Series = three.iter().zip(&other).map(|(three, other)| three / other).collect();
        let [three, other] = [&three, &other].map(|rates| spread(&rates.iter().copied().collect(), 0));
        section.gate(&what, ratio.median(), Bound::AtLeast(min));
        section.row([what, three, other, spread(&ratio, 2), between]);
    };
    // What clients and brokers say to each other is the same in both.
    let between: Series =
        rounds.one.iter().zip(&rounds.three).map(|((_, one), (_, three))| three - one).collect();
    let between = format!("{} a message", grouped(between.median()));
    compare("one broker", rates(&rounds.one), RATE_RATIO_MIN, between);
    if !rounds.rabbitmq.is_empty() {
        compare(
            "RabbitMQ",
            rounds.rabbitmq.iter().map(Round::rate).collect(),
            RABBITMQ_RATIO_MIN,
            "–".into(),
        );
    }
}

/// Starts three brokers that answer as one.
pub(super) async fn start(bench: &Bench) -> Result<Vec<Server>> {
    let ports = Ports::reserve(BROKERS)?;
    Brokers::start(bench.broker.clone(), bench.dir.path(), "together", &ports)
        .await
        .map(Brokers::into_servers)
}

async fn round(kind: Kind, plan: Plan, brokers: &[&Server]) -> Result<Measured> {
    let addresses: Vec<SocketAddr> = brokers.iter().map(|broker| broker.client).collect();
    // Only rates are compared.
    let usage = || Ok(Usage::default());
    let before = loopback_bytes()?;
    let round = match kind {
        Kind::Send => closed_loop(&addresses, plan, |i| Send::new(QUEUE, ONE, i), usage).await?,
        Kind::Cycle => closed_loop(&addresses, plan, |i| Cycle::new(QUEUE, ONE, i), usage).await?,
    };
    // The warm-up is in the bytes, so its messages are too.
    let seconds = (plan.warm_up + plan.window).as_secs_f64();
    let bytes = (loopback_bytes()? - before) as f64 / (round.rate() * seconds);
    eprintln!("{} brokers, {} connections: {}/s", brokers.len(), plan.connections, grouped(round.rate()));
    Ok((round, bytes))
}

async fn rabbitmq_round(kind: Kind, plan: Plan, node: SocketAddr) -> Result<Round> {
    let round = rabbitmq::round(node, plan, ONE.bytes, matches!(kind, Kind::Cycle)).await?;
    eprintln!("RabbitMQ, {} connections: {}/s", plan.connections, grouped(round.rate()));
    Ok(round)
}

/// Bytes that went over the loopback device since the machine started.
pub(super) fn loopback_bytes() -> Result<u64> {
    let path = "/sys/class/net/lo/statistics/rx_bytes";
    let text = fs::read_to_string(path).map_err(Error::io(format!("cannot read {path}")))?;
    text.trim().parse().map_err(|_| Error::Server(format!("{path}: {text:?}")))
}
