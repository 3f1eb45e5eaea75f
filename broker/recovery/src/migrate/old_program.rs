//! Crash recovery of a volume of format 1, by the program that wrote it.

use std::io::{self, BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde::Deserialize;

/// What the old program logs once it has replayed its log.
const READY: &str = "cmq-broker serves";

/// The output of the old `inspect`.
#[derive(Deserialize)]
struct Inspection {
    shards: u16,
    problems: Vec<String>,
}

/// Has the old program check the volume, start on it and shut down, which checkpoints every log entry.
pub(super) fn recover(program: &Path, dir: &Path) -> io::Result<()> {
    let Inspection { shards, problems } = inspect(program, dir)?;
    if !problems.is_empty() {
        return Err(io::Error::other(format!("{}. Run its `repair` first", problems.join("; "))));
    }
    let mut broker = command(program, dir)
        .args(["--client-addr=127.0.0.1:0", "--admin-addr=127.0.0.1:0", &format!("--shards={shards}")])
        .stderr(Stdio::piped())
        .spawn()?;
    let log = BufReader::new(broker.stderr.take().expect("stderr is piped"));
    let mut last_line = String::new();
    for line in log.lines() {
        last_line = line?;
        if last_line.contains(READY) {
            kill_process(Pid::from_child(&broker), Signal::TERM)?;
        }
    }
    match broker.wait()? {
        status if status.success() => Ok(()),
        status => Err(io::Error::other(format!("it ended with {status}: {last_line}"))),
    }
}

fn inspect(program: &Path, dir: &Path) -> io::Result<Inspection> {
    let output = command(program, dir).args(["inspect", "--output=json", "--scratch"]).arg(dir).output()?;
    serde_json::from_slice(&output.stdout).map_err(|_| {
        let said = String::from_utf8_lossy(&output.stderr);
        io::Error::other(format!("it cannot read the data; is it the program that wrote it? {}", said.trim()))
    })
}

/// Settings of the caller's environment must not reach the old program: `CMQ_MANIFESTS`, for one, would change queues.
fn command(program: &Path, dir: &Path) -> Command {
    let others = std::env::vars_os().filter(|(name, _)| !name.as_encoded_bytes().starts_with(b"CMQ_"));
    let mut command = Command::new(program);
    command.env_clear().envs(others).env("CMQ_DATA_DIR", dir).stdin(Stdio::null());
    command
}
