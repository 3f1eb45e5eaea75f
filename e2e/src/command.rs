//! Programs that are run to their end.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

use crate::failure::{Failure, Result};

/// What the program printed; a failure with what it complained of if it did not succeed.
pub(crate) fn output(program: &str, arguments: &[&str]) -> Result<String> {
    output_of(Command::new(program).args(arguments).stdin(Stdio::null()), None)
}

/// The same with text for its standard input.
pub(crate) fn output_with_input(program: &str, arguments: &[&str], input: &str) -> Result<String> {
    output_of(Command::new(program).args(arguments).stdin(Stdio::piped()), Some(input))
}

/// Runs a line of shell that does something to the node `$NODE`.
pub(crate) fn on_node(line: &str, node: &str) -> Result<String> {
    output_of(Command::new("sh").args(["-c", line]).env("NODE", node).stdin(Stdio::null()), None)
}

/// The same for a prepared command.
pub(crate) fn output_of(command: &mut Command, input: Option<&str>) -> Result<String> {
    let named = named(command);
    let failed = |why: String| Failure::new(format!("{named}: {why}"));
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|error| failed(error.to_string()))?;
    if let (Some(text), Some(mut stdin)) = (input, child.stdin.take()) {
        stdin.write_all(text.as_bytes())?;
    }
    let done = child.wait_with_output()?;
    if !done.status.success() {
        return Err(failed(format!("{}: {}", done.status, String::from_utf8_lossy(&done.stderr).trim())));
    }
    Ok(String::from_utf8_lossy(&done.stdout).into_owned())
}

/// Runs a server, such as a port forward, for as long as `step` takes. The step gets the first line that the server prints.
pub(crate) fn while_serving(server: &mut Command, step: impl FnOnce(&str) -> Result<()>) -> Result<()> {
    let mut child = server.stdout(Stdio::piped()).spawn()?;
    // The pipe stays open: a server would end at its next line otherwise.
    let mut lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
    let result = step(&lines.next().and_then(std::io::Result::ok).unwrap_or_default());
    child.kill()?;
    child.wait()?;
    result
}

fn named(command: &Command) -> String {
    let words = std::iter::once(command.get_program()).chain(command.get_args());
    words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ")
}
