//! Standard output of the commands that run once and end.

mod progress;

use std::fmt::Display;
use std::io::{ErrorKind, Write, stdout};

pub use progress::Progress;

/// Prints a line. `head` and pagers close the pipe when they have enough: the command then goes on, and its exit code says how it
/// went. Any other failure ends the process.
pub fn say(line: impl Display) {
    if let Err(error) = writeln!(stdout(), "{line}")
        && error.kind() != ErrorKind::BrokenPipe
    {
        eprintln!("cannot write the output: {error}");
        std::process::exit(1);
    }
}
