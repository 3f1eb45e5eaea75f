//! `cmq`, the command line. Under the name `kubectl-cmq` it is a plugin for kubectl.
//!
//! Each of the [`commands`] calls the public admin API through a [`client`]. The [`target`] decides where that client connects: to a URL,
//! or through a port forward into [`kubernetes`]. `import`, `move` and `work` call an SQS or SNS endpoint, through [`aws`]. All text for
//! people passes through [`terminal`], which escapes control characters.

mod aws;
mod client;
mod commands;
mod destination;
#[cfg(test)]
mod documentation;
mod input;
mod job;
mod kubernetes;
mod listing;
mod places;
mod quorum;
mod retry;
mod selection;
mod sign_in;
mod signals;
mod subscription;
mod target;
mod terminal;
mod transport;
mod trash;
mod when;

use std::process::ExitCode;

use clap::Parser;

use crate::commands::{Command, Outcome};
use crate::target::Target;
use crate::terminal::{OutputClosed, Terminal};

/// See what is in your queues, read it, and send it back.
#[derive(Parser)]
#[command(name = "cmq", version, after_help = EXIT_CODES)]
struct Cli {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    terminal: Terminal,
}

const EXIT_CODES: &str = "Exit codes: 0 success, 1 error, 2 wrong usage, 3 negative result (unhealthy, no message, not allowed, \
    incomplete), 141 the reader closed standard output";
const NEGATIVE: u8 = 3;
/// What a shell reports for a program that SIGPIPE has ended.
const PIPE_CLOSED: u8 = 141;

// The workers keep a port forward running while a command blocks on standard input or output.
#[tokio::main(worker_threads = 2)]
async fn main() -> ExitCode {
    let Cli { command, target, terminal } = Cli::parse();
    _ = std::sync::Arc::unwrap_or_clone(cmq_base::tls::provider()).install_default();
    match command.run(&target, &terminal).await {
        Ok(Outcome::Success) => ExitCode::SUCCESS,
        Ok(Outcome::Negative) => NEGATIVE.into(),
        Err(error) if error.is::<OutputClosed>() => PIPE_CLOSED.into(),
        Err(error) => {
            terminal::report(&error);
            ExitCode::FAILURE
        }
    }
}
