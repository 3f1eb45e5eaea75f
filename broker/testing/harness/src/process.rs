//! Servers under test as child processes: started, watched, and always ended.

mod ports;
mod program;
mod usage;

pub use ports::Ports;
pub use program::Program;
pub use usage::{Memory, Usage, usage};

use std::fs::{self, File};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use crate::error::{Error, Result};
use crate::http::{self, Connection};

/// A server that does not serve by then has failed to start or to recover.
const READY_WITHIN: Duration = Duration::from_secs(60);

/// How often a server's log, readiness and end are looked at.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Lines of a server's log that an error shows.
const LOG_LINES_SHOWN: usize = 12;

/// How long a server may take to end after SIGTERM before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

/// A running server. Dropping it kills the process, or tells that it had already ended by itself: a call that fails
/// for this reason does not say so.
#[derive(Debug)]
pub struct Server {
    name: &'static str,
    child: Child,
    end_is_known: bool,
    log: PathBuf,
    started: Instant,
    /// Where clients connect, once it is ready.
    pub client: SocketAddr,
    /// The admin port, once it is ready; the floor has none.
    pub admin: Option<SocketAddr>,
}

impl Server {
    /// Starts `command`, whose output goes to the file `log`.
    ///
    /// # Errors
    /// The program cannot be started, or the log not be written.
    pub fn spawn(name: &'static str, command: &mut Command, log: &Path) -> Result<Server> {
        let failed = || Error::io(format!("cannot write {}", log.display()));
        let out = File::create(log).map_err(failed())?;
        let err = out.try_clone().map_err(failed())?;
        let program = command.get_program().to_string_lossy().into_owned();
        let started = Instant::now();
        let child = command
            .stdin(Stdio::null())
            .stdout(out)
            .stderr(err)
            .spawn()
            .map_err(Error::io(format!("cannot start {program}")))?;
        let client = SocketAddr::from(([127, 0, 0, 1], 0));
        Ok(Server { name, child, end_is_known: false, log: log.into(), started, client, admin: None })
    }

    /// Waits until a line of the log names the ports (a JSON object whose message ends in `serves`, with `client` and
    /// perhaps `admin` fields) and `GET /readyz` on the admin port, if there is one, answers 200. Gives the time since
    /// the start.
    ///
    /// # Errors
    /// The server ends, or is not ready within a minute.
    pub async fn ready(&mut self) -> Result<Duration> {
        loop {
            let text = fs::read_to_string(&self.log).map_err(Error::io("cannot read a server's log"))?;
            if let Some((client, admin)) = text.lines().find_map(ports) {
                (self.client, self.admin) = (client, admin);
                break;
            }
            self.wait_on("names no port").await?;
        }
        if let Some(admin) = self.admin {
            while !is_ready(admin).await {
                self.wait_on("is not ready").await?;
            }
        }
        Ok(self.started.elapsed())
    }

    /// Waits until a server of another make accepts clients at `address`.
    ///
    /// # Errors
    /// As [`Server::ready`].
    pub async fn listening(&mut self, address: SocketAddr) -> Result<()> {
        self.client = address;
        while Connection::open(address).await.is_err() {
            self.wait_on("does not listen").await?;
        }
        Ok(())
    }

    async fn wait_on(&mut self, what: &str) -> Result<()> {
        if let Some(status) = self.ended() {
            self.end_is_known = true;
            return Err(self.failure(&format!("ended with {status}")));
        }
        if self.started.elapsed() > READY_WITHIN {
            return Err(self.failure(&format!("{what} after {READY_WITHIN:?}")));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        Ok(())
    }

    /// CPU time and disk writes so far.
    ///
    /// # Errors
    /// The process has ended.
    pub fn usage(&self) -> Result<Usage> {
        usage(self.child.id())
    }

    /// CPU time so far of its thread with this name, in seconds.
    ///
    /// # Errors
    /// The process has ended, or has no such thread.
    pub fn thread_cpu_seconds(&self, name: &str) -> Result<f64> {
        usage::thread_cpu_seconds(self.child.id(), name)
    }

    /// Resident memory now and its peak.
    ///
    /// # Errors
    /// The process has ended.
    pub fn memory(&self) -> Result<Memory> {
        usage::memory(self.child.id())
    }

    /// Files and sockets that it has open.
    ///
    /// # Errors
    /// The process has ended.
    pub fn handles(&self) -> Result<usize> {
        usage::handles(self.child.id())
    }

    /// Its threads.
    ///
    /// # Errors
    /// The process has ended.
    pub fn threads(&self) -> Result<u64> {
        usage::threads(self.child.id())
    }

    /// The status with which it ended, if it did.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    /// Pauses the process (SIGSTOP), or lets it go on (SIGCONT).
    ///
    /// # Errors
    /// The process has ended.
    pub fn pause(&self, is_paused: bool) -> Result<()> {
        self.signal(if is_paused { Signal::STOP } else { Signal::CONT })
    }

    fn signal(&self, signal: Signal) -> Result<()> {
        let Some(pid) = i32::try_from(self.child.id()).ok().and_then(Pid::from_raw) else { return Ok(()) };
        kill_process(pid, signal).map_err(|errno| Error::io("cannot signal")(errno.into()))
    }

    /// Sends SIGKILL: no code of the server runs after that, but system calls that are under way may still end.
    pub fn signal_kill(&mut self) {
        self.end_is_known = true;
        // It fails only when the process has already ended and been waited for.
        let _gone = self.child.kill();
    }

    /// Waits until the process is gone.
    pub async fn gone(&mut self) {
        while self.ended().is_none() {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Kills the process (SIGKILL) and waits until it is gone.
    pub fn kill(mut self) {
        self.end();
    }

    /// Asks the process to end (SIGTERM) and waits for it; kills it when it takes too long.
    ///
    /// # Errors
    /// It ended with a failure, or had to be killed.
    pub async fn stop(mut self) -> Result<()> {
        self.signal(Signal::TERM)?;
        self.end_is_known = true;
        let start = Instant::now();
        loop {
            match self.ended() {
                Some(status) if status.success() => return Ok(()),
                Some(status) => return Err(self.failure(&format!("ended with {status}"))),
                None if start.elapsed() > STOP_TIMEOUT => {
                    return Err(self.failure("did not end after SIGTERM and was killed"));
                }
                None => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// An error with the end of the log.
    #[must_use]
    pub fn failure(&self, what: &str) -> Error {
        let log = fs::read_to_string(&self.log).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        let tail = lines[lines.len().saturating_sub(LOG_LINES_SHOWN)..].join("\n");
        Error::Server(format!("{} {what}; the end of its log:\n{tail}", self.name))
    }

    fn end(&mut self) {
        if let (Some(status), false) = (self.ended(), self.end_is_known) {
            eprintln!("{}", self.failure(&format!("ended by itself with {status}")));
        }
        self.signal_kill();
        let _gone = self.child.wait();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.end();
    }
}

async fn is_ready(admin: SocketAddr) -> bool {
    let Ok(mut connection) = Connection::open(admin).await else { return false };
    let answer = connection.exchange(&http::get("/readyz")).await;
    answer.is_ok_and(|answer| answer.status == 200)
}

/// The ports that a log line names. Fields may stand beside the message or under `fields`.
fn ports(line: &str) -> Option<(SocketAddr, Option<SocketAddr>)> {
    let line: serde_json::Value = serde_json::from_str(line).ok()?;
    let field = |name: &str| line.get(name).or_else(|| line.get("fields")?.get(name))?.as_str();
    if !field("message")?.ends_with("serves") {
        return None;
    }
    let client = field("client")?.parse().ok()?;
    Some((client, field("admin").and_then(|admin| admin.parse().ok())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_are_read_flat_and_nested() {
        let flat = r#"{"message":"cmq-broker serves","client":"127.0.0.1:4242","admin":"127.0.0.1:4243"}"#;
        let nested = r#"{"level":"INFO","fields":{"message":"cmq-broker serves","client":"127.0.0.1:4242",
            "admin":"127.0.0.1:4243","peer":"127.0.0.1:1"},"target":"cmq_broker"}"#;
        let expected = (([127, 0, 0, 1], 4242).into(), Some(([127, 0, 0, 1], 4243).into()));
        assert_eq!(ports(flat), Some(expected));
        assert_eq!(ports(nested), Some(expected));
        let floor = r#"{"message":"floor serves","client":"127.0.0.1:4242"}"#;
        assert_eq!(ports(floor), Some((expected.0, None)));
        for other in
            ["text", "{}", r#"{"message":"listens","client":"127.0.0.1:1"}"#, r#"{"message":"x serves"}"#]
        {
            assert_eq!(ports(other), None, "{other}");
        }
    }

    #[tokio::test]
    async fn a_program_that_ends_is_reported_with_its_log() {
        let dir = tempfile::tempdir().unwrap();
        let mut command = Command::new("sh");
        command.args(["-c", "echo no such flag >&2; exit 3"]);
        let mut server = Server::spawn("broker", &mut command, &dir.path().join("log")).unwrap();
        let error = server.ready().await.unwrap_err().to_string();
        assert!(error.contains("exit status: 3") && error.contains("no such flag"), "{error}");
    }
}
