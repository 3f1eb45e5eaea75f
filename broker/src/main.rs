//! The `cmq-broker` program.

use std::process::ExitCode;

use clap::FromArgMatches;
use cmq_broker::config::{self, Action, Cli, Options};
use cmq_broker::{backup, check, container, health, inspect, migrate, repair, restore, server};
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
        Some(Action::Check { paths, output }) => {
            let naming =
                matches.subcommand_matches("check").and_then(|flags| flags.get_one("naming").copied());
            check::run_with(&paths, output, naming.unwrap_or_default())
        }
        Some(Action::Inspect(args)) => inspect::run(&args),
        Some(Action::Repair(args)) => repair::run(&args),
        Some(Action::ForceNewCluster(args)) => repair::force::run(&args),
        Some(Action::Backup(args)) => backup::run(&args),
        Some(Action::Restore(args)) => restore::run(&args),
        Some(Action::Migrate(args)) => migrate::run(&args),
        Some(Action::Health(args)) => health::run(&args),
        None => server::run_with(
            cli.serve,
            &Options::from_arg_matches(&matches).unwrap_or_else(|error| error.exit()),
        ),
    }
}
