//! The benchmark's command line.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use cmq_bench::load::Plan;
use cmq_bench::machine::{Machine, raise_open_files};
use cmq_bench::noise::Noise;
use cmq_bench::report::Section;
use cmq_bench::scenario::ceilings::{self, Workload};
use cmq_bench::scenario::instructions::{self, InstructionsOptions};
use cmq_bench::scenario::pairs::{self, Kind};
use cmq_bench::scenario::peers::{self, PeersOptions};
use cmq_bench::scenario::scale::{self, ScaleOptions};
use cmq_bench::scenario::soak::{self, Soak};
use cmq_bench::scenario::{
    Bench, abuse, access, backlog, cluster, cold, fifo, moving, noisy, open, over_quota, protocols, queues,
    release, selection, topics, trace, waiters,
};
use cmq_harness::error::{Error, Result};
use cmq_harness::process::Program;
use tokio::signal::unix::{SignalKind, signal};

/// The rounds with which a run may pass the gates.
const GATE_PAIRS: usize = 7;
const GATE_CONNECTIONS: usize = 64;
const GATE_ROUND_SECONDS: u64 = 3;

/// Measures cmq-broker beside a floor program, in one run, and prints ratios as Markdown.
///
/// The floor does the least that a durable queue behind HTTP can do: one append and one fdatasync for all who
/// wait. Both run as processes of their own on the same file system, in alternating rounds; the load
/// generator is this process, one thread. Build with --release; leave the machine alone meanwhile.
#[derive(Parser)]
#[command(version)]
struct Options {
    /// The broker's executable [default: cmq-broker beside this one]
    #[arg(long, global = true)]
    broker: Option<PathBuf>,
    /// An argument for the broker, may be repeated, for example --broker-arg=--shards=2
    #[arg(long = "broker-arg", global = true, value_name = "ARG", allow_hyphen_values = true)]
    broker_arguments: Vec<String>,
    /// The executable of the last release: `release`, `gates` and `all` fail if the broker is over 10 % slower
    #[arg(long, global = true, value_name = "PROGRAM")]
    last_release: Option<PathBuf>,
    /// The floor's executable [default: floor beside this one]
    #[arg(long, global = true)]
    floor: Option<PathBuf>,
    /// A node of RabbitMQ on this machine that `cluster` and `topics` measure too, for example 127.0.0.1:5672; as the user guest
    #[arg(long, global = true, value_name = "ADDRESS")]
    rabbitmq: Option<SocketAddr>,
    /// Where to make a directory for the data of both, removed at the end; on the disk to measure
    #[arg(long, global = true, default_value = ".")]
    dir: PathBuf,
    /// Pairs of rounds, floor and broker
    #[arg(long, global = true, default_value_t = GATE_PAIRS)]
    pairs: usize,
    /// Connections, each with one call outstanding
    #[arg(long, global = true, default_value_t = GATE_CONNECTIONS)]
    connections: usize,
    /// Length of a round's measured window
    #[arg(long, global = true, value_name = "SECONDS", default_value_t = GATE_ROUND_SECONDS)]
    round: u64,
    /// Time before the window of each round
    #[arg(long, global = true, value_name = "SECONDS", default_value_t = 1)]
    warm_up: u64,
    /// End the run after this time, whatever it does
    #[arg(long, global = true, value_name = "SECONDS", default_value_t = 2400)]
    limit: u64,
    /// Exit with 1 when a gate fails; refuses parameters that are easier than the gates'
    #[arg(long, global = true)]
    gate: bool,
    #[command(subcommand)]
    command: Command,
}

impl Options {
    /// Whether missed gates are a failure.
    fn gate(&self) -> bool {
        self.gate || matches!(self.command, Command::Gates)
    }
}

#[derive(Subcommand)]
enum Command {
    #[command(flatten)]
    Compare(Kind),
    /// Durable sends in an open loop at half the peak: p50, p99, p99.9
    Open {
        /// Calls a second [default: half of the peak, which is measured first]
        #[arg(long)]
        rate: Option<f64>,
    },
    /// A deep backlog: memory, cycle rate at depth, time to ready after SIGKILL
    Backlog,
    /// The drain of a backlog from a disk with slow reads, beside --last-release: its rate, and the latency of another queue
    Cold {
        /// What is added to each read
        #[arg(long, value_name = "MILLISECONDS", default_value_t = 2)]
        read_delay: u64,
    },
    /// A FIFO queue with a million messages against one with a thousand: memory, and cycles by SQS
    Fifo,
    /// Millions of delays, groups and deduplication ids, and large sends: memory, restart, and stalls of another queue
    Ceilings {
        /// Size of the workloads
        #[arg(long, value_name = "PERCENT", default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=100))]
        scale: u64,
        /// Workloads, separated by commas
        #[arg(long, value_enum, value_delimiter = ',', default_values_t = Workload::value_variants().to_vec())]
        workloads: Vec<Workload>,
    },
    /// Idle long polls: CPU, memory, and one message wakes exactly one
    Waiters,
    /// Many queues: time to make the last ones against the first, idle CPU and memory with scrapes
    Queues,
    /// One part of `queues`, in two minutes: idle CPU and memory of three brokers with many queues
    Idle,
    /// An hour of everything, with a backlog that comes and goes: disk must follow it, nothing may grow, no message may get lost
    Soak(SoakOptions),
    /// A quiet queue beside noise, spread evenly or all on one queue: p99 of its cycles
    Noisy(NoisyOptions),
    /// Three brokers that answer as one against one that runs alone: sends and cycles, with 64 and with 256 connections
    Cluster,
    /// Temporary keys and grants against a static key
    Access,
    /// What a trace costs, at one broker and at three, and a search through 100,000 messages
    Trace,
    /// The p99 of a team beside one that is over its rate quota, and of 99 teams beside one at all its limits
    Quota,
    /// Beside Redis and RabbitMQ, which it starts from the PATH, and --last-release: one server each, then three
    Peers(PeersOptions),
    /// Clusters of 1 to 9 brokers: what a message costs each broker, and the time until leaders are even
    Scale(ScaleOptions),
    /// Instructions for a cycle and a drain against those of --last-release, counted by Valgrind
    Instructions(InstructionsOptions),
    /// SQS with signatures, TLS, JSON bodies and attributes, against plain SQS
    Production,
    /// The same load on one broker by CMQ, by SQS in JSON and by SQS in the Query form
    Protocols,
    /// Standard and FIFO fan-out, the drain of an outbox, failing consumers, pushes beside a dead endpoint, and idle subscriptions
    Topics {
        /// Measure only what has gates, in about two minutes; standard fan-out needs --last-release
        #[arg(long)]
        aims: bool,
    },
    /// Clients that mean no good, against a broker with the least memory: resident memory stays bounded
    Abuse {
        /// Measure only the costliest calls, each beside a quiet queue
        #[arg(long)]
        costly: bool,
    },
    /// A tenth of a backlog is deleted, brought back and erased by the `cmq` beside the broker: time, memory, and the p99 of another queue
    Selection,
    /// Three brokers with an archive: the rate of publishes and of a replay, the p99 of another subscriber, and memory
    Replay,
    /// A million messages move to a queue that names theirs as its source: the rate against that of a drain, and memory
    Move,
    /// Four rates against those of --last-release
    Release,
    /// The comparisons with the floor and with --last-release, with --gate: what a change of speed must pass
    Gates,
    /// Every scenario that has gates, except the soak, `scale`, `selection` and `replay`
    All,
}

#[derive(Args)]
struct NoisyOptions {
    /// Kinds of noise, separated by commas [default: all]
    #[arg(long, value_enum, value_delimiter = ',')]
    noise: Vec<Noise>,
}

impl NoisyOptions {
    fn kinds(&self) -> &[Noise] {
        if self.noise.is_empty() { &Noise::ALL } else { &self.noise }
    }
}

#[derive(Args)]
struct SoakOptions {
    /// Time for which messages are sent; what is there then is taken, which lasts up to 6 more
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..=10_080))]
    minutes: u64,
    /// Messages a second, in all queues together
    #[arg(long, default_value_t = 400.0)]
    rate: f64,
    /// Where to write what is seen every 5 s
    #[arg(long, value_name = "FILE", default_value = "soak.csv")]
    csv: PathBuf,
}

impl SoakOptions {
    fn shape(&self) -> Soak {
        Soak { time: Duration::from_secs(self.minutes * 60), rate: self.rate, csv: self.csv.clone() }
    }
}

fn main() -> ExitCode {
    let options = Options::parse();
    match run(&options) {
        Ok(passed)
            if passed
                || !(options.gate() || matches!(options.command, Command::Soak(_) | Command::Release)) =>
        {
            ExitCode::SUCCESS
        }
        Ok(_) => ExitCode::from(1),
        Err(error) => {
            eprintln!("bench: {error}");
            ExitCode::from(2)
        }
    }
}

/// Measures and prints; whether every gate passed.
fn run(options: &Options) -> Result<bool> {
    check(options)?;
    let _files = raise_open_files();
    let bench = bench(options)?;
    let machine = Machine::look(bench.dir.path())?;
    if machine.keeps_data_in_memory() {
        let text = format!("{} keeps files in memory, where a sync costs nothing", machine.file_system);
        return Err(Error::Usage(format!("{text}: choose a directory on a disk with --dir")));
    }
    println!("Machine: {}.\n", machine.line());
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(Error::io("cannot start the runtime"))?;
    let limit = match &options.command {
        Command::Soak(soak) => soak.shape().limit(),
        _ => Duration::from_secs(options.limit),
    };
    // The client of RabbitMQ spawns a task when it is dropped, also after an interrupt.
    let _entered = runtime.enter();
    // However it ends, the servers are children of values inside `measure`, whose drop kills them.
    tokio::task::LocalSet::new().block_on(&runtime, async {
        let mut terminate = signal(SignalKind::terminate()).map_err(Error::io("cannot take signals"))?;
        let mut interrupt = signal(SignalKind::interrupt()).map_err(Error::io("cannot take signals"))?;
        tokio::select! {
            passed = measure(options, &bench) => passed,
            () = tokio::time::sleep(limit) => Err(Error::Timeout { what: "the run".into(), limit }),
            _ = terminate.recv() => Err(Error::Server("ended by a signal".into())),
            _ = interrupt.recv() => Err(Error::Server("ended by a signal".into())),
        }
    })
}

async fn measure(options: &Options, bench: &Bench) -> Result<bool> {
    let mut missed = Vec::new();
    let mut show = |section: &Section| {
        println!("{section}");
        let failed = section.gates.iter().filter(|gate| !gate.passes());
        missed.extend(failed.map(|gate| format!("{}: {}", section.title, gate.what)));
    };
    match &options.command {
        Command::Compare(kind) => show(&pairs::compare(bench, *kind).await?.section),
        Command::Open { rate } => show(&open::latencies(bench, *rate).await?),
        Command::Backlog => show(&backlog::measure(bench).await?),
        Command::Cold { read_delay } => {
            let delay = Duration::from_millis(*read_delay);
            show(&cold::measure(bench, options.last_release.as_deref(), delay).await?);
        }
        Command::Fifo => show(&fifo::measure(bench).await?),
        Command::Ceilings { scale, workloads } => show(&ceilings::measure(bench, workloads, *scale).await?),
        Command::Waiters => show(&waiters::measure(bench).await?),
        Command::Queues => show(&queues::measure(bench).await?),
        Command::Idle => show(&queues::measure_idle(bench).await?),
        Command::Soak(soak) => soak::measure(bench, &soak.shape()).await?.iter().for_each(show),
        Command::Cluster => show(&cluster::measure(bench, options.rabbitmq).await?),
        Command::Peers(flags) => peers::measure(bench, options.last_release.as_deref(), flags, show).await?,
        Command::Scale(flags) => show(&scale::measure(bench, flags).await?),
        Command::Instructions(flags) => {
            let release = options.last_release.as_deref().expect("`check` has asked for it");
            show(&instructions::compare(bench, release, flags).await?);
        }
        Command::Production => peers::production(bench).await?.iter().for_each(show),
        Command::Access => show(&access::measure(bench).await?),
        Command::Trace => {
            show(&trace::cost(bench).await?);
            show(&trace::search(bench).await?);
        }
        Command::Quota => {
            show(&over_quota::measure(bench).await?);
            show(&over_quota::measure_many_teams(bench).await?)
        }
        Command::Protocols => show(&protocols::measure(bench).await?),
        Command::Topics { aims } => {
            show(&topics::measure_aims(bench, options.last_release.as_deref()).await?);
            if !aims {
                show(&topics::measure(bench, options.rabbitmq).await?);
            }
        }
        Command::Abuse { costly } => {
            show(&abuse::measure_costly(bench).await?);
            if !costly {
                show(&abuse::measure(bench).await?);
            }
        }
        Command::Selection => show(&selection::measure(bench).await?),
        Command::Replay => show(&topics::measure_replay(bench).await?),
        Command::Move => show(&moving::measure(bench).await?),
        Command::Noisy(noise) => show(&noisy::measure(bench, noise.kinds()).await?),
        Command::Release => against_release(options, bench, &mut show).await?,
        Command::Gates => {
            against_floor(bench, &mut show).await?;
            against_release(options, bench, &mut show).await?;
        }
        Command::All => {
            against_floor(bench, &mut show).await?;
            against_release(options, bench, &mut show).await?;
            show(&backlog::measure(bench).await?);
            show(&fifo::measure(bench).await?);
            show(&ceilings::measure(bench, Workload::value_variants(), 100).await?);
            show(&waiters::measure(bench).await?);
            show(&queues::measure(bench).await?);
            show(&cluster::measure(bench, options.rabbitmq).await?);
            show(&protocols::measure(bench).await?);
            show(&topics::measure_aims(bench, options.last_release.as_deref()).await?);
            show(&topics::measure(bench, options.rabbitmq).await?);
            show(&noisy::measure(bench, &Noise::ALL).await?);
            show(&abuse::measure_costly(bench).await?);
            show(&abuse::measure(bench).await?);
            println!("To repeat: `cargo build --release -p cmq-broker -p cmq-bench`, then");
            println!("`target/release/bench --gate all` on a machine that does nothing else.");
        }
    }
    match missed.as_slice() {
        [] => println!("All gates pass."),
        missed => println!("**Missed gates:**\n\n* {}", missed.join("\n* ")),
    }
    Ok(missed.is_empty())
}

async fn against_floor(bench: &Bench, show: &mut impl FnMut(&Section)) -> Result<()> {
    let send = pairs::compare(bench, Kind::Send).await?;
    show(&send.section);
    for kind in [Kind::Cycle, Kind::SendTens, Kind::CycleTens, Kind::Drain] {
        show(&pairs::compare(bench, kind).await?.section);
    }
    show(&open::latencies(bench, Some(send.broker_rate / 2.0)).await?);
    Ok(())
}

async fn against_release(options: &Options, bench: &Bench, show: &mut impl FnMut(&Section)) -> Result<()> {
    match &options.last_release {
        Some(program) => show(&release::compare(bench, program).await?),
        None => {
            println!("**Rates were not judged:** name the last release's cmq-broker with --last-release.\n")
        }
    }
    Ok(())
}

fn bench(options: &Options) -> Result<Bench> {
    let own = std::env::current_exe().map_err(Error::io("cannot find this executable"))?;
    let beside = |given: &Option<PathBuf>, name: &str| -> Result<PathBuf> {
        let path = given.clone().unwrap_or_else(|| own.parent().unwrap_or(Path::new(".")).join(name));
        if path.is_file() {
            return Ok(path);
        }
        let hint = format!("build it with --release, or name it with --{}", name.trim_start_matches("cmq-"));
        Err(Error::Usage(format!("there is no executable {}: {hint}", path.display())))
    };
    let dir = tempfile::Builder::new().prefix("cmq-bench-").tempdir_in(&options.dir);
    Ok(Bench {
        broker: Program {
            arguments: options.broker_arguments.clone(),
            // The backlog of a round must not stay on the disk for the next. Older releases would refuse the flag.
            environment: vec![("CMQ_UNDO_SECONDS".into(), "0".into())],
            ..Program::new(beside(&options.broker, "cmq-broker")?)
        },
        floor: beside(&options.floor, "floor")?,
        dir: dir.map_err(Error::io(format!("cannot make a directory in {}", options.dir.display())))?,
        pairs: options.pairs,
        plan: Plan {
            connections: options.connections,
            warm_up: Duration::from_secs(options.warm_up),
            window: Duration::from_secs(options.round),
        },
    })
}

/// Refuses parameters without sense and, for a run with gates, those that make the gates easier.
fn check(options: &Options) -> Result<()> {
    if let Command::Soak(soak) = &options.command
        && !(soak.rate.is_finite() && soak.rate >= 10.0)
    {
        return Err(Error::Usage("--rate must be at least 10".into()));
    }
    let lacks_release = match &options.last_release {
        Some(program) => !program.is_file(),
        None => matches!(options.command, Command::Release | Command::Instructions(_)),
    };
    if lacks_release {
        return Err(Error::Usage("--last-release must name the cmq-broker of the last release".into()));
    }
    if options.pairs == 0 || options.connections == 0 || options.round == 0 {
        return Err(Error::Usage("--pairs, --connections and --round must be at least 1".into()));
    }
    let easier = options.pairs < GATE_PAIRS
        || options.connections != GATE_CONNECTIONS
        || options.round < GATE_ROUND_SECONDS
        || !options.broker_arguments.is_empty();
    if options.gate() && easier {
        let text = format!(
            "--gate needs at least {GATE_PAIRS} pairs of {GATE_ROUND_SECONDS} s, {GATE_CONNECTIONS} \
             connections, and a broker with default flags"
        );
        return Err(Error::Usage(text));
    }
    Ok(())
}
