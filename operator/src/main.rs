//! The `cmq-operator` program.

use std::process::ExitCode;

use clap::FromArgMatches;
use cmq_operator::config::{self, Cli, Options};
use cmq_operator::{action, process};

fn main() -> ExitCode {
    let matches = config::command().get_matches();
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let options = Options::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    match cli.command {
        Some(action) => action::run(&action),
        None => process::run_with(&cli.run, options),
    }
}
