//! The broker beside Redis and RabbitMQ, and the path that production uses beside the plain one.

mod chart;

use std::path::Path;
use std::{env, fs, slice};

use cmq_harness::error::{Error, Result};
use cmq_harness::process::Server;

use super::{Bench, cluster, settle};
use crate::contender::{Load, Sample, broker, redis};
use crate::load::Plan;
use crate::rabbitmq::{self, Nodes};
use crate::report::{Section, grouped, spread};
use crate::signer::Credentials;
use crate::stats::Series;
use crate::tls::Certificate;

const PLAIN: &str = "CMQ";
const PRODUCTION: &str = "CMQ, production";

/// Servers, and the way in which clients reach them.
enum Contender<'a> {
    Redis(&'a Server),
    RabbitMq(&'a Nodes, Option<&'a Certificate>),
    Plain(&'a [Server]),
    Production(&'a [Server], &'a Certificate),
}

impl Contender<'_> {
    fn servers(&self) -> &[Server] {
        match self {
            Self::Redis(server) => slice::from_ref(server),
            Self::RabbitMq(nodes, _) => nodes.servers(),
            Self::Plain(brokers) | Self::Production(brokers, _) => brokers,
        }
    }

    async fn round(&self, load: Load, plan: Plan) -> Result<Sample> {
        match self {
            Self::Redis(server) => redis::round(server, load, plan).await,
            Self::RabbitMq(nodes, tls) => rabbitmq::contender::round(nodes, *tls, load, plan).await,
            Self::Plain(brokers) => broker::plain_round(brokers, load, plan).await,
            Self::Production(brokers, tls) => {
                broker::production_round(brokers, tls, &key(), load, plan).await
            }
        }
    }
}

/// The rounds of one contender under each load.
struct Column {
    name: String,
    samples: [Vec<Sample>; Load::ALL.len()],
}

impl Column {
    fn median(&self, load: Load, figure: impl Fn(&Sample) -> f64) -> f64 {
        self.samples[load as usize].iter().map(figure).collect::<Series>().median()
    }

    fn rate(&self, load: Load) -> f64 {
        self.median(load, |sample| sample.round.rate())
    }
}

/// Compares single servers, and draws their rates to `chart`.
///
/// # Errors
/// Redis or RabbitMQ is not installed, a server does not start, or a request fails.
pub async fn single_servers(bench: &Bench, chart: Option<&Path>) -> Result<[Section; 2]> {
    check_installed()?;
    let dir = bench.dir.path();
    let tls = Certificate::create(dir.join("tls"))?;
    let (redis, rabbit) = (redis::start(dir).await?, Nodes::start(&dir.join("rabbitmq"), 1, &tls).await?);
    let brokers = start_brokers(bench, &tls).await?;
    let rabbit_version = rabbitmq::version(rabbit.servers()[0].client).await?;
    let contenders = [
        (format!("Redis {}", redis::version(&redis).await?), Contender::Redis(&redis)),
        (format!("RabbitMQ {rabbit_version}"), Contender::RabbitMq(&rabbit, None)),
        ("RabbitMQ, TLS".to_owned(), Contender::RabbitMq(&rabbit, Some(&tls))),
        (PLAIN.to_owned(), Contender::Plain(&brokers[..1])),
        (PRODUCTION.to_owned(), Contender::Production(&brokers[1..], &tls)),
    ];
    let columns = compare(bench, contenders).await?;
    if let Some(path) = chart {
        fs::write(path, chart::svg(&columns))
            .map_err(Error::io(format!("cannot write {}", path.display())))?;
    }
    let [redis, rabbit, rabbit_tls, plain, production] = &columns;
    let pairs = [(plain, redis), (plain, rabbit), (production, plain), (production, rabbit_tls)];
    Ok([rates("One server", bench, &columns), ratios(&pairs)])
}

/// Compares three brokers with three nodes of RabbitMQ.
///
/// # Errors
/// As [`single_servers`].
pub async fn clusters(bench: &Bench) -> Result<[Section; 2]> {
    let tls = Certificate::create(bench.dir.path().join("tls"))?;
    let rabbit = Nodes::start(&bench.dir.path().join("rabbitmq-cluster"), 3, &tls).await?;
    let brokers = cluster::start(bench).await?;
    let contenders = [
        ("RabbitMQ".to_owned(), Contender::RabbitMq(&rabbit, None)),
        (PLAIN.to_owned(), Contender::Plain(&brokers)),
    ];
    let columns = compare(bench, contenders).await?;
    Ok([rates("Three servers", bench, &columns), ratios(&[(&columns[1], &columns[0])])])
}

/// Compares only the broker's two paths, which needs no other server.
///
/// # Errors
/// A broker does not start, or a request fails.
pub async fn production(bench: &Bench) -> Result<[Section; 2]> {
    let tls = Certificate::create(bench.dir.path().join("tls"))?;
    let brokers = start_brokers(bench, &tls).await?;
    let contenders = [
        (PLAIN.to_owned(), Contender::Plain(&brokers[..1])),
        (PRODUCTION.to_owned(), Contender::Production(&brokers[1..], &tls)),
    ];
    let columns = compare(bench, contenders).await?;
    // An instrumented broker writes its profile only at an orderly stop.
    for broker in brokers {
        broker.stop().await?;
    }
    Ok([rates("The production path", bench, &columns), ratios(&[(&columns[1], &columns[0])])])
}

fn check_installed() -> Result<()> {
    let path = env::var_os("PATH").unwrap_or_default();
    let is_missing = |program: &&str| !env::split_paths(&path).any(|dir| dir.join(program).is_file());
    ["redis-server", "rabbitmq-server", "epmd"].into_iter().find(is_missing).map_or(Ok(()), |program| {
        Err(Error::Usage(format!("{program} is not on the PATH: docs/performance.md says how to install it")))
    })
}

fn key() -> Credentials {
    Credentials { id: "AKIDbench".into(), secret: "a-secret-of-the-benchmark".into(), token: None }
}

/// A broker with default flags, and one with TLS and access keys.
async fn start_brokers(bench: &Bench, tls: &Certificate) -> Result<[Server; 2]> {
    let (keys, Credentials { id, secret, .. }) = (bench.dir.path().join("keys.yaml"), key());
    fs::write(&keys, format!("- {{id: {id}, secret: {secret}}}")).map_err(Error::io("cannot write a key"))?;
    let flags = ["--access-keys", &keys.to_string_lossy(), "--client-tls", &tls.dir().to_string_lossy()];
    Ok([bench.start_broker("plain").await?, bench.start_broker_with("production", &flags).await?])
}

async fn compare<const N: usize>(
    bench: &Bench,
    contenders: [(String, Contender<'_>); N],
) -> Result<[Column; N]> {
    let servers: Vec<&Server> = contenders.iter().flat_map(|(_, contender)| contender.servers()).collect();
    let mut columns =
        contenders.each_ref().map(|(name, _)| Column { name: name.clone(), samples: <_>::default() });
    for load in Load::ALL {
        for pass in 0..bench.pairs {
            // The order rotates, so that a machine that changes its speed favours nobody.
            for at in (0..N).map(|at| (at + pass) % N) {
                settle(&servers).await?;
                let (name, contender) = &contenders[at];
                let sample = contender.round(load, bench.plan).await?;
                let (rate, cpu) = (grouped(sample.round.rate()), sample.round.cpu_micros_per_message());
                eprintln!("{}, {name}: {rate}/s, {cpu:.1} µs of CPU each", load.name());
                columns[at].samples[load as usize].push(sample);
            }
        }
    }
    Ok(columns)
}

fn rates(title: &str, bench: &Bench, columns: &[Column]) -> Section {
    let how = format!(
        "Durable messages of 1 KiB a second on {} connections, and the p99 of one repetition; medians of {} rounds.",
        bench.plan.connections, bench.pairs
    );
    let cell = |column: &Column, load| {
        format!("{} ({:.1} ms)", grouped(column.rate(load)), column.median(load, |sample| sample.p99_ms))
    };
    table(title, how, columns, |column| column.name.clone(), cell)
}

fn ratios(pairs: &[(&Column, &Column)]) -> Section {
    let how = "Ratios of the rates within each pass: median, smallest and largest.".to_owned();
    let cell = |(above, below): &(&Column, &Column), load: Load| {
        let rounds = above.samples[load as usize].iter().zip(&below.samples[load as usize]);
        spread(&rounds.map(|(above, below)| above.round.rate() / below.round.rate()).collect(), 2)
    };
    table("Ratios", how, pairs, |(above, below)| format!("{} / {}", above.name, below.name), cell)
}

/// A table with a row for each load.
fn table<C>(
    title: &str,
    how: String,
    columns: &[C],
    heading: impl Fn(&C) -> String,
    cell: impl Fn(&C, Load) -> String,
) -> Section {
    let mut section = Section::new(title, how, &[""]);
    section.columns.extend(columns.iter().map(heading));
    for load in Load::ALL {
        let cells = columns.iter().map(|column| cell(column, load));
        section.rows.push([load.name().to_owned()].into_iter().chain(cells).collect());
    }
    section
}
