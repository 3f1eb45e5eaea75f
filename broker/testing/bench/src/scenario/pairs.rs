//! The same work in a closed loop on the floor and on the broker: rates, CPU and bytes written, as ratios.

use cmq_harness::error::Result;
use cmq_harness::process::Server;

use super::{Bench, alternate, create_queue, floor_counts, settle};
use crate::load::Round;
use crate::report::{Bound, Section, grouped, spread};
use crate::stats::Series;
use crate::work::{Batch, Consume, Cycle, FloorConsume, FloorSend, Send};

/// One message a call.
pub const ONE: Batch = Batch { messages: 1, bytes: 1024 };

/// Ten messages a call.
pub const TEN: Batch = Batch { messages: 10, ..ONE };

/// Calls with which a round takes ten messages each out of a backlog.
const DRAIN_CALLS: u64 = 20_000;

/// The broker's CPU time for a send against the floor's.
const CPU_RATIO_MAX: f64 = 2.5;

/// The floor counts only when it groups its commits at least this well.
const FLOOR_APPENDS_PER_FLUSH_MIN: f64 = 10.0;

/// Bytes written to disk for a message of 1 KiB that is consumed at once, and for one that lies in a backlog first.
const WRITTEN_CONSUMED_MAX: f64 = 1300.0;
const WRITTEN_BACKLOG_MAX: f64 = 2600.0;

/// What messages go through.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::Subcommand)]
pub enum Kind {
    /// Durable sends in a closed loop, against one append each
    Send,
    /// Send, receive and delete in a closed loop, against append, empty exchange and append
    Cycle,
    /// As `send`, ten messages a call
    SendTens,
    /// As `cycle`, ten messages a call; shows what a message that is consumed at once writes to disk
    CycleTens,
    /// Receives and deletes of ten out of a backlog, against empty exchange and append
    Drain,
}

impl Kind {
    /// The name of its queue.
    pub(super) fn name(self) -> &'static str {
        match self {
            Kind::Send => "send",
            Kind::Cycle => "cycle",
            Kind::SendTens => "send-tens",
            Kind::CycleTens => "cycle-tens",
            Kind::Drain => "drain",
        }
    }

    /// Its heading, and what the floor does meanwhile.
    fn titles(self) -> (&'static str, &'static str) {
        match self {
            Kind::Send => ("Durable send", "one append"),
            Kind::Cycle => ("Full cycle: send, receive, delete", "append, empty exchange, append"),
            Kind::SendTens => ("Durable send in tens", "one append"),
            Kind::CycleTens => ("Full cycle in tens", "append, empty exchange, append"),
            Kind::Drain => ("Drain of a backlog in tens: receive, delete", "empty exchange, append"),
        }
    }

    pub(super) fn batch(self) -> Batch {
        match self {
            Kind::Send | Kind::Cycle => ONE,
            Kind::SendTens | Kind::CycleTens | Kind::Drain => TEN,
        }
    }
}

/// A measured comparison.
pub struct Comparison {
    /// What is printed.
    pub section: Section,
    /// Median of the broker's rates, messages a second.
    pub broker_rate: f64,
}

/// A floor round, with how well it grouped.
struct FloorRound {
    round: Round,
    appends_per_flush: f64,
}

/// Runs the pairs and compares.
///
/// # Errors
/// A server does not start, or a call fails.
pub async fn compare(bench: &Bench, kind: Kind) -> Result<Comparison> {
    let floor = bench.start_floor().await?;
    let broker = bench.start_broker(kind.name()).await?;
    create_queue(&broker, kind.name()).await?;
    let backlog = if kind == Kind::Drain { Some(load_backlog(bench, &broker).await?) } else { None };
    let rounds = alternate(
        bench.pairs,
        &[&floor, &broker],
        async || floor_round(bench, kind, &floor).await,
        async || broker_round(bench, kind, &broker).await,
    )
    .await?;
    let mut comparison = evaluate(bench, kind, &rounds);
    if let Some(messages) = backlog {
        settle(&[&broker]).await?;
        let written = broker.usage()?.written_bytes as f64 / messages as f64;
        let what = "written to disk from the send to the end, bytes a message";
        comparison.section.gate(what, written, Bound::AtMost(WRITTEN_BACKLOG_MAX));
    }
    floor.stop().await?;
    broker.stop().await?;
    Ok(comparison)
}

/// Sends what all rounds will take; gives the number of messages.
pub(super) async fn load_backlog(bench: &Bench, broker: &Server) -> Result<u64> {
    let calls = DRAIN_CALLS * bench.pairs as u64;
    let make = |i| Send::new(Kind::Drain.name(), TEN, i);
    let load = bench.load(broker, calls, make).await?;
    eprintln!("drain: loaded {} messages, {}/s", grouped(load.messages as f64), grouped(load.rate()));
    Ok(load.messages)
}

async fn floor_round(bench: &Bench, kind: Kind, floor: &Server) -> Result<FloorRound> {
    let before = floor_counts(floor).await?;
    let batch = kind.batch();
    let round = match kind {
        Kind::Send | Kind::SendTens => bench.round(floor, |i| FloorSend::new(batch, i)).await?,
        Kind::Cycle | Kind::CycleTens => bench.round(floor, |i| Cycle::floor(batch, i)).await?,
        Kind::Drain => bench.load(floor, DRAIN_CALLS, |i| FloorConsume::new(batch.messages, i)).await?,
    };
    let after = floor_counts(floor).await?;
    let appends_per_flush = (after.0 - before.0) as f64 / (after.1 - before.1).max(1) as f64;
    eprintln!("{}: floor {}/s, {appends_per_flush:.1} a flush", kind.name(), grouped(round.rate()));
    Ok(FloorRound { round, appends_per_flush })
}

pub(super) async fn broker_round(bench: &Bench, kind: Kind, broker: &Server) -> Result<Round> {
    let (queue, batch) = (kind.name(), kind.batch());
    let round = match kind {
        Kind::Send | Kind::SendTens => bench.round(broker, |i| Send::new(queue, batch, i)).await?,
        Kind::Cycle | Kind::CycleTens => bench.round(broker, |i| Cycle::new(queue, batch, i)).await?,
        Kind::Drain => bench.load(broker, DRAIN_CALLS, |_| Consume::new(queue, batch.messages)).await?,
    };
    eprintln!("{queue}: broker {}/s", grouped(round.rate()));
    Ok(round)
}

fn evaluate(bench: &Bench, kind: Kind, rounds: &[(FloorRound, Round)]) -> Comparison {
    let (title, floor_does) = kind.titles();
    let Batch { messages, bytes } = kind.batch();
    let length = match kind {
        Kind::Drain => format!("{} messages", grouped((DRAIN_CALLS * messages as u64) as f64)),
        _ => format!("{} s", bench.plan.window.as_secs_f64()),
    };
    let how = format!(
        "{bytes} bytes, {messages} a call, {} keep-alive connections in a closed loop; the floor does {floor_does}. \
         {} alternating pairs of {length}; median (smallest – largest); a ratio is taken within each pair.",
        bench.plan.connections,
        rounds.len(),
    );
    let mut section = Section::new(title, how, &["", "floor", "broker", "ratio"]);
    let mut compare = |name: &str, decimals, of: fn(&Round) -> f64| {
        let floor: Series = rounds.iter().map(|(floor, _)| of(&floor.round)).collect();
        let broker: Series = rounds.iter().map(|(_, broker)| of(broker)).collect();
        let ratio: Series = rounds.iter().map(|(floor, broker)| of(broker) / of(&floor.round)).collect();
        section.row([name.into(), spread(&floor, decimals), spread(&broker, decimals), spread(&ratio, 2)]);
        (broker.median(), ratio.median())
    };
    let (broker_rate, _) = compare("messages/s", 0, Round::rate);
    let (_, cpu_ratio) = compare("server CPU, µs a message", 1, Round::cpu_micros_per_message);
    compare("load generator CPU, µs a message", 1, Round::generator_micros_per_message);
    let (written, _) = compare("written to disk, bytes a message", 0, Round::written_bytes_per_message);
    let grouping: Series = rounds.iter().map(|(floor, _)| floor.appends_per_flush).collect();
    section.row(["appends a flush".into(), spread(&grouping, 1), "–".into(), "–".into()]);
    if kind == Kind::Send {
        section.gate("server CPU a message against the floor", cpu_ratio, Bound::AtMost(CPU_RATIO_MAX));
    }
    if kind == Kind::CycleTens {
        section.gate("written to disk, bytes a message", written, Bound::AtMost(WRITTEN_CONSUMED_MAX));
    }
    let what = "the floor counts: its appends a flush";
    section.gate(what, grouping.median(), Bound::AtLeast(FLOOR_APPENDS_PER_FLUSH_MIN));
    Comparison { section, broker_rate }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::Plan;
    use std::time::Duration;

    fn round(messages: u64, cpu_seconds: f64) -> Round {
        Round { messages, seconds: 1.0, cpu_seconds, generator_seconds: 0.2, written_bytes: messages * 2000 }
    }

    #[test]
    fn ratios_are_taken_within_pairs() {
        let bench = Bench {
            broker: cmq_harness::process::Program::new("broker"),
            floor: "floor".into(),
            dir: tempfile::tempdir().unwrap(),
            pairs: 3,
            plan: Plan { connections: 64, warm_up: Duration::from_secs(1), window: Duration::from_secs(5) },
        };
        // The machine becomes three times slower meanwhile; the ratio stays.
        let rounds = [(30_000, 27_000), (20_000, 18_000), (10_000, 9000)].map(|(floor, broker)| {
            let floor = FloorRound { round: round(floor, 0.3), appends_per_flush: 12.0 };
            (floor, round(broker, 0.54))
        });
        let comparison = evaluate(&bench, Kind::Send, &rounds);
        assert_eq!(comparison.broker_rate, 18_000.0);
        let figures: Vec<f64> = comparison.section.gates.iter().map(|gate| gate.value).collect();
        assert_eq!(comparison.section.rows[0][3], "0.90 (0.90 – 0.90)");
        assert!((figures[0] - 2.0).abs() < 1e-9, "{figures:?}");
        assert!(comparison.section.passes());
    }
}
