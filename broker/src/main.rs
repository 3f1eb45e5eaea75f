//! The `cmq-broker` program.

use std::process::ExitCode;

use clap::{ArgMatches, FromArgMatches};
use cmq_broker::config::{self, Action, Cli};
use cmq_broker::{backup, check, container, health, inspect, migrate, repair, restore, server};
use rustix::fs::Mode;
use rustix::process::umask;

/// The system's allocator takes locks where a thread frees what another one allocated, as happens here with every message.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let matches = container::with_defaults(config::command()).get_matches();
    let cli: Cli = parse(&matches);
    let tool_matches = matches.subcommand().map_or(&matches, |(_, matches)| matches);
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
        Some(Action::Backup(args)) => backup::run_with(&args, &parse(tool_matches)),
        Some(Action::Restore(args)) => restore::run_with(&args, &parse(tool_matches)),
        Some(Action::Migrate(args)) => migrate::run(&args),
        Some(Action::Health(args)) => health::run(&args),
        None => server::run_with(cli.serve, &parse(&matches)),
    }
}

fn parse<T: FromArgMatches>(matches: &ArgMatches) -> T {
    T::from_arg_matches(matches).unwrap_or_else(|error| error.exit())
}
