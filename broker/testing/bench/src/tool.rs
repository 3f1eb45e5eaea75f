//! Other programs that a measurement needs.

use std::env;
use std::process::Command;

use cmq_harness::error::{Error, Result};

/// Fails unless all `programs` are on the `PATH`.
pub(crate) fn check_installed(programs: &[&str]) -> Result<()> {
    let path = env::var_os("PATH").unwrap_or_default();
    let is_missing = |program: &&str| !env::split_paths(&path).any(|dir| dir.join(program).is_file());
    programs.iter().copied().find(is_missing).map_or(Ok(()), |program| {
        Err(Error::Usage(format!("{program} is not on the PATH: docs/performance.md says how to install it")))
    })
}

/// Runs `command` to its end. If it fails, the error has what it printed.
pub(crate) fn run(command: &mut Command) -> Result<()> {
    let program = command.get_program().display().to_string();
    let output =
        command.output().map_err(Error::io(format!("cannot start {program}, which must be on the PATH")))?;
    if output.status.success() {
        return Ok(());
    }
    let printed = String::from_utf8_lossy(&output.stderr);
    Err(Error::Server(format!("{program} ended with {}: {printed}", output.status)))
}
