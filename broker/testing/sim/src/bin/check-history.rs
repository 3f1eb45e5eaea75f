//! Judges what clients of real brokers saw by the rules of the simulator.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;

/// Checks a history. Exits with 0 when all is well, with 1 on a finding, with 2 when it cannot be read.
#[derive(Debug, Parser)]
struct Options {
    /// What `cluster-loop --history` wrote.
    file: PathBuf,
}

fn main() -> ExitCode {
    let Options { file } = Options::parse();
    let lines = match cmq_harness::history::read(&file) {
        Ok(lines) => lines,
        Err(error) => {
            eprintln!("{}: {error}", file.display());
            return ExitCode::from(2);
        }
    };
    let operations = lines.len();
    if let Err(finding) = cmq_sim::recorded::check(lines) {
        println!("FAIL: {finding}");
        return ExitCode::FAILURE;
    }
    println!("PASS: {operations} operations keep all rules");
    ExitCode::SUCCESS
}
