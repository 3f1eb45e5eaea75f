//! Kills a broker under load again and again, and proves that it keeps what it acknowledged.

use std::process::ExitCode;

use clap::Parser;
use cmq_crash::command::{self, Common, Setup};
use cmq_crash::kill_loop::{self, Plan};

/// Kills under load by default, and with `--forget`, where each takes longer.
const KILLS: u32 = 100;
const KILLS_FORGET: u32 = 30;
/// Visibility timeouts of the queues, in seconds: leases that end under load, within a few restarts, and
/// after many.
const VISIBILITY_S: [u64; 3] = [2, 10, 30];
/// Up to so many kills, a run is over before such leases are, and would only wait for them.
const KILLS_SHORT: u32 = 10;
const VISIBILITY_SHORT_S: [u64; 3] = [2, 5, 12];

/// Kills a broker under load again and again over one data directory, and proves that every acknowledged
/// message is where it should be. Exits with 0 when that is so (or with --expect-loss, when something is
/// lost), with 1 when not, with 2 when it could not be run. The broker inherits the variables `CMQ_TEST_…`.
#[derive(Debug, Parser)]
#[command(version)]
struct Flags {
    /// Kills under load; by default 100, with --forget 30. Kills during recovery come on top.
    #[arg(long)]
    kills: Option<u32>,
    /// Also publish to a standard and a FIFO topic, whose queues and HTTP endpoints come and go, and check what those receive.
    #[arg(long)]
    topics: bool,
    #[command(flatten)]
    common: Common,
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> ExitCode {
    let Flags { kills, topics, common } = Flags::parse();
    let kills = kills.unwrap_or(if common.forget { KILLS_FORGET } else { KILLS });
    let run = async |setup: Setup| {
        println!("{kills} kills of {}, seed {}", setup.program.path.display(), setup.seed);
        let visibility_s = if kills <= KILLS_SHORT { VISIBILITY_SHORT_S } else { VISIBILITY_S }.to_vec();
        let plan = Plan { setup, kills, visibility_s, stop_at_loss: common.expect_loss };
        if topics { kill_loop::run_with_topics(&plan).await } else { kill_loop::run(&plan).await }
    };
    command::run("kill-loop", &common, run).await
}
