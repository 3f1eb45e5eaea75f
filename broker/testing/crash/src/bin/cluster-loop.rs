//! Does harm to three brokers under load, and proves that together they keep what they acknowledged.

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use clap::Parser;
use cmq_crash::cluster_loop::{self, Direction, Harm, Plan};
use cmq_crash::command::{self, Common, Setup};

/// Runs three brokers that answer as one, does harm to them under load, and proves that every acknowledged
/// message is where it should be. Prints for how long no send was acknowledged. Exits with 0 when all is well
/// (or with --expect-loss, when something is lost), with 1 when not, with 2 when it could not be run. With
/// --forget every kill is a loss of power. The brokers inherit the variables `CMQ_TEST_…`.
#[derive(Debug, Parser)]
#[command(version)]
struct Flags {
    /// Kills of the leader of shard 1 (SIGKILL). Kills during recovery come on top.
    #[arg(long, default_value_t = 20)]
    kills: usize,
    /// Pauses of the leader for 3 to 8 seconds (SIGSTOP, SIGCONT).
    #[arg(long, default_value_t = 5)]
    pauses: usize,
    /// Stops of the leader in order (SIGTERM).
    #[arg(long, default_value_t = 5)]
    stops: usize,
    /// Cuts of the network between the leader and the others, for 3 to 8 seconds; two of three in one direction only.
    /// Needs root and the program `ip`.
    #[arg(long, default_value_t = 0)]
    cuts: usize,
    /// Times that the disk of the leader hangs, for 3 to 8 seconds.
    #[arg(long, default_value_t = 0, requires = "forget")]
    hangs: usize,
    /// Times that the disk of the leader is full, for 3 to 8 seconds. The others go on without it.
    #[arg(long, default_value_t = 0, requires = "forget")]
    full: usize,
    /// Kills of all three at once.
    #[arg(long, default_value_t = 3)]
    outages: usize,
    /// Seconds until an ended broker is started again, at most.
    #[arg(long, default_value_t = 3)]
    down: u64,
    /// Seconds that a busy machine may add to the time without a send: 3 s after a fault, 0.3 s after a stop in order.
    #[arg(long, default_value_t = 0)]
    slack: u64,
    /// Message groups of a FIFO queue with 200 consumers beside the other load, each received in its order. 0: no such queue.
    #[arg(long, default_value_t = 0)]
    fifo_groups: usize,
    /// Also publish to a standard and a FIFO topic, whose queues and HTTP endpoints come and go, and check what those receive.
    #[arg(long, conflicts_with = "members")]
    topics: bool,
    /// Instead of all that, change the members from one broker to three, to five, and back, so many times, with kills in
    /// between. Every second time brokers are also killed while the members change, and one is away for 10 seconds.
    #[arg(long, default_value_t = 0, conflicts_with = "fifo_groups")]
    members: usize,
    /// Writes every call with its answer to this file, for the simulator's `check-history`.
    #[arg(long)]
    history: Option<PathBuf>,
    #[command(flatten)]
    common: Common,
}

impl Flags {
    fn faults(&self) -> Vec<Harm> {
        if self.members > 0 {
            return (0..self.members).flat_map(|way| cluster_loop::way(way % 2 == 1)).collect();
        }
        let one_way = self.cuts / 3;
        let counts = [
            (Harm::Kill, self.kills),
            (Harm::Pause, self.pauses),
            (Harm::Stop, self.stops),
            (Harm::Cut(Direction::Both), self.cuts - 2 * one_way),
            (Harm::Cut(Direction::In), one_way),
            (Harm::Cut(Direction::Out), one_way),
            (Harm::Hang, self.hangs),
            (Harm::Full, self.full),
            (Harm::Outage, self.outages),
        ];
        counts.into_iter().flat_map(|(fault, count)| vec![fault; count]).collect()
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let flags = Flags::parse();
    let run = async |setup: Setup| {
        let faults = flags.faults();
        println!("{} faults of {}, seed {}", faults.len(), setup.program.path.display(), setup.seed);
        let plan = Plan {
            setup,
            faults,
            joins: flags.members > 0,
            down_max: Duration::from_secs(flags.down),
            slack: Duration::from_secs(flags.slack),
            fifo_groups: flags.fifo_groups,
            topics: flags.topics,
            history: flags.history.clone(),
        };
        cluster_loop::run(&plan).await
    };
    command::run("cluster-loop", &flags.common, run).await
}
