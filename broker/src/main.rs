//! The `cmq-broker` program.

use std::process::ExitCode;

use clap::FromArgMatches;
use cmq_broker::config::{self, Action, Cli};
use cmq_broker::{check, container, health, server};
use cmq_recovery::{backup, inspect, migrate, repair, restore};
use rustix::fs::Mode;
use rustix::process::umask;

/// The system's allocator takes locks where a thread frees what another one allocated, as happens here with every message.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let matches = container::with_defaults(config::command()).get_matches();
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    // The files have all messages, which are not for every user of the machine.
    umask(umask(Mode::RWXO) | Mode::RWXO);
    match cli.command {
        Some(Action::Check { paths, output, naming }) => check::run(&paths, output, naming),
        Some(Action::Inspect(args)) => inspect::run(&args),
        Some(Action::Repair(args)) => repair::run(&args),
        Some(Action::ForceNewCluster(args)) => repair::force::run(&args),
        Some(Action::Backup(args)) => backup::run(&args),
        Some(Action::Restore(args)) => restore::run(&args),
        Some(Action::Migrate(args)) => migrate::run(&args),
        Some(Action::Health(args)) => health::run(&args),
        None => server::run(cli.serve),
    }
}
