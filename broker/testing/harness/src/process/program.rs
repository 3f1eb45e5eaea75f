//! How a broker is started.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::{Ports, Server};
use crate::error::Result;

/// How to start a broker.
#[derive(Clone, Debug)]
pub struct Program {
    /// The executable.
    pub path: PathBuf,
    /// Flags beside those that every run has.
    pub arguments: Vec<String>,
    /// Variables set for it.
    pub environment: Vec<(String, String)>,
    /// A command that becomes the program behind it, such as `ip netns exec NAME`. Empty: it is started directly.
    pub launcher: Vec<String>,
}

impl Program {
    /// A broker with default settings.
    pub fn new(path: impl Into<PathBuf>) -> Program {
        Program { path: path.into(), arguments: Vec::new(), environment: Vec::new(), launcher: Vec::new() }
    }

    /// The same with more flags.
    #[must_use]
    pub fn with(mut self, arguments: &[&str]) -> Program {
        self.arguments.extend(arguments.iter().map(ToString::to_string));
        self
    }

    /// The command of a broker over `data_dir`, on free ports. Variables that would change its settings are taken away;
    /// those that switch on planted faults stay.
    pub fn command(&self, data_dir: &Path) -> Command {
        self.command_at(data_dir, &Ports::ANY)
    }

    /// The same on these ports.
    pub fn command_at(&self, data_dir: &Path, ports: &Ports) -> Command {
        let words: Vec<&OsStr> =
            self.launcher.iter().map(OsStr::new).chain([self.path.as_os_str()]).collect();
        let mut command = Command::new(words[0]);
        command.args(&words[1..]);
        for (variable, _) in std::env::vars_os() {
            let name = variable.to_string_lossy();
            if name.starts_with("CMQ_") && !name.starts_with("CMQ_TEST_") {
                command.env_remove(variable);
            }
        }
        // Variables, because older releases would refuse the flags. Partitioned brokers have addresses beyond loopback.
        command.env("CMQ_PUSH_LOOPBACK_ONLY", "true").env("CMQ_ALLOW_ANONYMOUS", "client,peer,admin");
        command.arg("--data-dir").arg(data_dir).args(["--log-format", "json"]);
        let ports =
            [("--client-addr", ports.client), ("--peer-addr", ports.peer), ("--admin-addr", ports.admin)];
        for (flag, address) in ports {
            command.args([flag, &address.to_string()]);
        }
        command.args(&self.arguments).envs(self.environment.iter().cloned());
        command
    }

    /// Starts a broker over `data_dir`, whose log goes to the file `log`, and waits until it is ready.
    ///
    /// # Errors
    /// It cannot be started, ends, or is not ready within a minute.
    pub async fn start(&self, data_dir: &Path, log: &Path) -> Result<Server> {
        let mut server = Server::spawn("broker", &mut self.command(data_dir), log)?;
        server.ready().await?;
        Ok(server)
    }
}
