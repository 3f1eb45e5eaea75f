//! What a message costs each broker as a cluster grows, and how soon its leaders are even.
//!
//! All brokers share this machine, so their rate cannot show what more pods would give. The CPU time that a message costs
//! each of them can.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use clap::builder::RangedU64ValueParser;
use cmq_harness::error::{Error, Result};
use cmq_harness::http::{self, Connection};
use cmq_harness::process::{Ports, Server, Usage};
use serde_json::Value;

use super::brokers::Brokers;
use super::cluster::loopback_bytes;
use super::{Bench, create_queue};
use crate::contender::Load;
use crate::contender::broker::plain_work;
use crate::load::{Plan, Round, closed_loop};
use crate::report::{Bound, Section, grouped, spread};
use crate::stats::Series;

const QUEUE: &str = "scale";
/// Sends come last, because they leave a backlog.
const LOADS: [Load; 2] = [Load::Cycle, Load::Send];
/// Gains count from the smallest cluster that keeps three copies.
const BASE_BROKERS: usize = 3;
const BROKERS_MAX: usize = 9;
/// The gain of the largest cluster; 3 would be linear.
const GAIN_MIN: f64 = 2.5;
const EVEN_SECONDS_MAX: f64 = 15.0;
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The flags of `bench scale`.
#[derive(clap::Args)]
pub struct ScaleOptions {
    /// Sizes of the clusters, separated by commas
    #[arg(long, value_delimiter = ',', default_value = "1,3,6,9")]
    #[arg(value_parser = RangedU64ValueParser::<usize>::new().range(1..=BROKERS_MAX as u64))]
    brokers: Vec<usize>,
    /// The longest wait for even leaders; then the cluster is measured as it is
    #[arg(long, value_name = "SECONDS", default_value_t = 240)]
    leader_wait: u64,
}

/// The figures of one cluster.
struct Column {
    brokers: usize,
    /// Seconds until the leaders were even after the start, and after a rollout; infinite if the wait ended first.
    even_seconds: [f64; 2],
    idle_cores: f64,
    costs: [Vec<Cost>; LOADS.len()],
}

/// Measures one cluster after the other.
///
/// # Errors
/// A broker does not start, or a request fails.
pub async fn measure(bench: &Bench, options: &ScaleOptions) -> Result<Section> {
    let mut columns = Vec::new();
    for brokers in &options.brokers {
        columns.push(measure_cluster(bench, *brokers, Duration::from_secs(options.leader_wait)).await?);
    }
    let how = format!(
        "One queue by SQS, messages of 1 KiB, and a shard and {} connections for each broker. Figures of a load are for \
         one message; median of {} rounds (smallest – largest).",
        bench.plan.connections, bench.pairs
    );
    let mut section = Section::new("More brokers", how, &["brokers"]);
    section.columns.extend(columns.iter().map(|column| column.brokers.to_string()));
    for at in 0..LOADS.len() {
        add_costs(&mut section, &columns, at);
    }
    let idle = columns.iter().map(|column| format!("{:.1}", 100.0 * column.idle_cores));
    section.named_row("idle: CPU of each broker, % of a core", idle);
    for (at, event) in ["the start", "a rollout"].into_iter().enumerate() {
        let what = format!("leaders are even after {event}, s");
        let times = columns.iter().map(|column| column.even_seconds[at]);
        let cell = |time: f64| {
            if time.is_finite() { format!("{time:.1}") } else { format!("over {}", options.leader_wait) }
        };
        section.named_row(&what, times.clone().map(cell));
        section.gate(&what, times.fold(0.0, f64::max), Bound::AtMost(EVEN_SECONDS_MAX));
    }
    Ok(section)
}

fn add_costs(section: &mut Section, columns: &[Column], at: usize) {
    let load = LOADS[at].name();
    let series =
        |column: &Column, figure: fn(&Cost) -> f64| column.costs[at].iter().map(figure).collect::<Series>();
    let mut row = |what: &str, decimals, figure: fn(&Cost) -> f64| {
        let cells = columns.iter().map(|column| spread(&series(column, figure), decimals));
        section.named_row(&format!("{load}: {what}"), cells);
    };
    row("CPU of each broker, µs", 1, |cost| cost.cpu_micros);
    row("the driver's share of it, %", 0, |cost| cost.driver_percent);
    row("CPU of the busiest driver, µs", 1, |cost| cost.busiest_driver_micros);
    row("bytes to each broker's disk", 0, |cost| cost.disk_bytes);
    row("bytes on the network, with clients", 0, |cost| cost.network_bytes);

    let of_size = |brokers| columns.iter().find(|column| column.brokers == brokers);
    let Some(base) = of_size(BASE_BROKERS) else { return };
    let cpu = |column: &Column| series(column, |cost| cost.cpu_micros).median();
    let what = format!("{load}: gain over {BASE_BROKERS} brokers");
    section.named_row(&what, columns.iter().map(|column| format!("{:.2}", cpu(base) / cpu(column))));
    if let Some(largest) = of_size(BROKERS_MAX) {
        section.gate(&what, cpu(base) / cpu(largest), Bound::AtLeast(GAIN_MIN));
    }
}

async fn measure_cluster(bench: &Bench, count: usize, leader_wait: Duration) -> Result<Column> {
    let dir = tempfile::tempdir_in(&bench.dir).map_err(Error::io("cannot make a data directory"))?;
    let program = bench.broker.clone().with(&["--shards", &count.to_string()]);
    let (ports, started) = (Ports::reserve(count)?, Instant::now());
    let mut brokers = Brokers::start(program, dir.path(), "broker", &ports).await?;
    let after_start = seconds_until_even(&ports[0], started, leader_wait).await?;
    create_queue(&brokers.servers()[0], QUEUE).await?;

    let before = mean_usage(brokers.servers())?.cpu_seconds;
    tokio::time::sleep(bench.plan.window).await;
    let idle_cores = (mean_usage(brokers.servers())?.cpu_seconds - before) / bench.plan.window.as_secs_f64();

    let plan = Plan { connections: bench.plan.connections * count, ..bench.plan };
    let mut costs = LOADS.map(|_| Vec::new());
    for (load, costs) in LOADS.into_iter().zip(&mut costs) {
        for _ in 0..bench.pairs {
            costs.push(round(brokers.servers(), load, plan).await?);
        }
    }
    brokers.roll_out().await?;
    let after_rollout = seconds_until_even(&ports[0], Instant::now(), leader_wait).await?;
    Ok(Column { brokers: count, even_seconds: [after_start, after_rollout], idle_cores, costs })
}

async fn seconds_until_even(broker: &Ports, since: Instant, limit: Duration) -> Result<f64> {
    loop {
        let mut admin = Connection::open(broker.admin).await?;
        let cluster = serde_json::from_slice(admin.call(&http::get("/api/v1/cluster")).await?);
        if is_even(&cluster.map_err(|error| Error::Http(error.to_string()))?) {
            return Ok(since.elapsed().as_secs_f64());
        }
        if since.elapsed() > limit {
            return Ok(f64::INFINITY);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Whether the replicas are in their places, and each member leads one shard.
fn is_even(cluster: &Value) -> bool {
    let leads_one = |member: &Value| member["leadsShards"].as_array().is_some_and(|shards| shards.len() == 1);
    cluster["settled"] == true
        && cluster["members"]
            .as_array()
            .is_some_and(|all| cluster["shards"] == all.len() && all.iter().all(leads_one))
}

async fn round(brokers: &[Server], load: Load, plan: Plan) -> Result<Cost> {
    let addresses: Vec<_> = brokers.iter().map(|broker| broker.client).collect();
    // The load generator asks for the usage at both ends of its window, which is when the other counters are needed too.
    let readings = RefCell::new(Vec::new());
    let usage = || {
        readings.borrow_mut().push(Counters::read(brokers)?);
        mean_usage(brokers)
    };
    let work = |seed| plain_work(QUEUE, load, seed);
    let round = match load {
        Load::Cycle => closed_loop(&addresses, plan, work, usage).await?,
        _ => closed_loop(&addresses, plan, |seed| work(seed).send, usage).await?,
    };
    if round.messages == 0 {
        return Err(Error::Usage("no message got through in a round: raise --round".into()));
    }
    let (rate, cpu) = (grouped(round.rate()), round.cpu_micros_per_message());
    eprintln!("{}, {} brokers: {rate}/s, {cpu:.1} µs of CPU at each", load.name(), brokers.len());
    let readings = readings.into_inner();
    Ok(Cost::new(&round, &readings[0], &readings[1]))
}

fn mean_usage(brokers: &[Server]) -> Result<Usage> {
    let mut mean = Usage::default();
    for broker in brokers {
        let usage = broker.usage()?;
        mean.cpu_seconds += usage.cpu_seconds / brokers.len() as f64;
        mean.written_bytes += usage.written_bytes / brokers.len() as u64;
    }
    Ok(mean)
}

struct Counters {
    driver_seconds: Vec<f64>,
    network_bytes: u64,
}

impl Counters {
    fn read(brokers: &[Server]) -> Result<Self> {
        let driver_seconds =
            brokers.iter().map(|broker| broker.thread_cpu_seconds("driver")).collect::<Result<_>>()?;
        Ok(Self { driver_seconds, network_bytes: loopback_bytes()? })
    }
}

/// What one message cost in a round.
#[derive(Debug, PartialEq)]
struct Cost {
    cpu_micros: f64,
    driver_percent: f64,
    busiest_driver_micros: f64,
    disk_bytes: f64,
    network_bytes: f64,
}

impl Cost {
    /// `round` has the mean usage of a broker.
    fn new(round: &Round, before: &Counters, after: &Counters) -> Self {
        let drivers =
            after.driver_seconds.iter().zip(&before.driver_seconds).map(|(after, before)| after - before);
        let messages = round.messages as f64;
        Self {
            cpu_micros: round.cpu_micros_per_message(),
            driver_percent: 100.0 * drivers.clone().sum::<f64>() / drivers.len() as f64 / round.cpu_seconds,
            busiest_driver_micros: drivers.fold(0.0, f64::max) * 1e6 / messages,
            disk_bytes: round.written_bytes_per_message(),
            network_bytes: (after.network_bytes - before.network_bytes) as f64 / messages,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn leaders_are_even_when_each_member_of_a_settled_cluster_has_one() {
        let even = |settled: bool, leads: &[&[u16]]| {
            let members: Vec<_> = leads.iter().map(|shards| json!({"leadsShards": shards})).collect();
            is_even(&json!({"shards": 2, "settled": settled, "members": members}))
        };
        assert!(even(true, &[&[2], &[1]]));
        assert!(!even(false, &[&[2], &[1]]));
        assert!(!even(true, &[&[1, 2], &[]]));
        assert!(!even(true, &[&[1]]));
    }

    #[test]
    fn costs_are_those_of_the_window_for_one_message() {
        let round = Round {
            messages: 1000,
            seconds: 9.0,
            cpu_seconds: 8.0,
            generator_seconds: 0.0,
            written_bytes: 5000,
        };
        let before = Counters { driver_seconds: vec![10.0, 1.0], network_bytes: 1000 };
        let after = Counters { driver_seconds: vec![11.0, 4.0], network_bytes: 8000 };
        let expected = Cost {
            cpu_micros: 8000.0,
            driver_percent: 25.0,
            busiest_driver_micros: 3000.0,
            disk_bytes: 5.0,
            network_bytes: 7.0,
        };
        assert_eq!(Cost::new(&round, &before, &after), expected);
    }
}
