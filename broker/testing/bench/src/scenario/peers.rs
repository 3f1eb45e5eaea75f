//! The broker beside Redis, RabbitMQ and the last release, and the path that production uses beside the plain one.

mod chart;
mod contenders;
mod options;
mod row;
mod tables;

pub use options::PeersOptions;

use std::fs;
use std::path::Path;
use std::time::Duration;

use cmq_harness::error::{Error, Result};
use cmq_harness::process::Server;

use super::{Bench, settle};
use crate::delays::Delays;
use crate::load::{OpenPlan, Plan};
use crate::report::{Section, grouped};
use contenders::Contender;
use options::Servers;
use row::Row;
use tables::{Column, Tables, mean_ms};

const PLAIN: &str = "CMQ";
const RABBITMQ: &str = "RabbitMQ";

/// Compares what `options` select, and the program `release`. `show` gets each table as soon as it is complete.
///
/// # Errors
/// Redis or RabbitMQ is not installed, a server does not start or escapes the delays, or a request fails.
pub async fn measure(
    bench: &Bench,
    release: Option<&Path>,
    options: &PeersOptions,
    mut show: impl FnMut(&Section),
) -> Result<()> {
    for servers in &options.servers {
        let tables = compare(bench, release, *servers, options).await?;
        show(&tables.rates());
        show(&tables.latencies());
        if !tables.pairs.is_empty() {
            show(&tables.ratios());
        }
    }
    Ok(())
}

/// Compares only the broker's two paths, which needs no other server.
///
/// # Errors
/// A broker does not start, or a request fails.
pub async fn production(bench: &Bench) -> Result<[Section; 2]> {
    let options = PeersOptions { only_brokers: true, ..PeersOptions::rates_of(Servers::One) };
    let tables = compare(bench, None, Servers::One, &options).await?;
    Ok([Section { title: "The production path".into(), ..tables.rates() }, tables.ratios()])
}

async fn compare(
    bench: &Bench,
    release: Option<&Path>,
    servers: Servers,
    options: &PeersOptions,
) -> Result<Tables> {
    let (title, volume, round_trip) =
        (options.title(servers)?, options.volume()?, options.round_trip(servers));
    let dir = tempfile::tempdir_in(&bench.dir).map_err(Error::io("cannot make a data directory"))?;
    let delays = Delays::new(dir.path(), volume, round_trip)?;
    let sync_ms = delays.probe_sync_ms(dir.path()).map_err(Error::io("cannot probe the disk"))?;
    let contenders = contenders::start(&bench.broker, release, servers, options, &delays, dir.path()).await?;
    let columns = take_turns(bench, &contenders, options).await?;
    let count = contenders.len();
    let pairs = (0..count)
        .flat_map(|above| (0..count).map(move |below| (above, below)))
        .filter(|(above, below)| contenders[*above].is_compared_with(&contenders[*below]))
        .collect();
    for contender in contenders {
        contender.stop().await?;
    }
    let (loads, connections) = (options.loads.clone(), bench.plan.connections);
    // A repetition needs a token of two volumes in three, and each bucket is full when a round begins.
    let least = (volume.delay + round_trip).max(volume.token_interval() / 2);
    check_delayed(&columns, &loads, connections, least)?;
    if let (Some(path), Servers::One) = (&options.chart, servers) {
        fs::write(path, chart::svg(&columns))
            .map_err(Error::io(format!("cannot write {}", path.display())))?;
    }
    Ok(Tables {
        title,
        columns,
        pairs,
        loads,
        arrivals: options.arrivals,
        connections,
        rounds: bench.pairs,
        sync_ms,
    })
}

async fn take_turns(bench: &Bench, contenders: &[Contender], options: &PeersOptions) -> Result<Vec<Column>> {
    let servers: Vec<&Server> = contenders.iter().flat_map(Contender::servers).collect();
    let mut columns = Vec::new();
    for contender in contenders {
        columns.push(Column::new(contender.name().await?));
    }
    // The order rotates, so that a machine that changes its speed favours nobody.
    let count = contenders.len();
    let turns = (0..bench.pairs).flat_map(|pass| (0..count).map(move |at| (pass, (at + pass) % count)));
    if options.arrivals > 0 {
        let Plan { connections, warm_up, window } = bench.plan;
        for (pass, at) in turns.clone() {
            settle(&servers).await?;
            let plan =
                OpenPlan { rate: options.arrivals.into(), connections, warm_up, window, seed: pass as u64 };
            if let Some(mut deliveries) = contenders[at].deliveries(plan).await? {
                let median = deliveries.received.per_mille(500);
                eprintln!("send to waiting consumer, {}: {median:.2} ms", columns[at].name());
                columns[at].add_deliveries(deliveries);
            }
        }
    }
    for &load in &options.loads {
        for (_, at) in turns.clone() {
            settle(&servers).await?;
            let sample = contenders[at].round(load, bench.plan).await?;
            let (rate, cpu) = (grouped(sample.round.rate()), sample.round.cpu_micros_per_message());
            eprintln!("{}, {}: {rate}/s, {cpu:.1} µs of CPU each", load.name(), columns[at].name());
            columns[at].add(load, sample);
        }
    }
    Ok(columns)
}

/// Fails if a contender responded faster than the delays allow. A static program ignores the preloaded library, and
/// would seem to win.
fn check_delayed(columns: &[Column], loads: &[Row], connections: usize, least: Duration) -> Result<()> {
    /// A window can count one repetition for each connection that began before it.
    const TOLERANCE: f64 = 0.8;
    let least_ms = least.as_secs_f64() * 1e3 * TOLERANCE;
    let escapes =
        |column: &&Column| loads.iter().any(|&load| mean_ms(load, connections, column.rate(load)) < least_ms);
    columns.iter().find(escapes).map_or(Ok(()), |column| {
        Err(Error::Usage(format!(
            "{} responded in less than the added {least:?}: use a dynamically linked build, and a --dir without blanks \
             that allows programs",
            column.name()
        )))
    })
}
