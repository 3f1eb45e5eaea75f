//! The processes of one cluster.

use std::path::{Path, PathBuf};

use cmq_harness::error::Result;
use cmq_harness::process::{Ports, Program, Server};

/// Brokers that answer as one. They end when this is dropped.
pub(super) struct Brokers {
    program: Program,
    places: Vec<(PathBuf, Ports)>,
    servers: Vec<Server>,
}

impl Brokers {
    /// Starts a broker on each of `ports`, with its data in `dir/NAME-N`, and waits until all are ready. A single one runs alone.
    pub(super) async fn start(program: Program, dir: &Path, name: &str, ports: &[Ports]) -> Result<Self> {
        let peers: Vec<String> = ports.iter().map(|ports| ports.peer.to_string()).collect();
        let program = if peers.len() > 1 { program.with(&["--peers", &peers.join(",")]) } else { program };
        let dirs = (0..).map(|number| dir.join(format!("{name}-{number}")));
        let mut brokers =
            Self { program, places: dirs.zip(ports.iter().copied()).collect(), servers: Vec::new() };
        brokers.servers = (0..ports.len()).map(|number| brokers.spawn(number)).collect::<Result<_>>()?;
        for server in &mut brokers.servers {
            server.ready().await?;
        }
        Ok(brokers)
    }

    pub(super) fn servers(&self) -> &[Server] {
        &self.servers
    }

    pub(super) fn into_servers(self) -> Vec<Server> {
        self.servers
    }

    /// Restarts the brokers as a StatefulSet does: from the last to the first, each when the one before is ready.
    pub(super) async fn roll_out(&mut self) -> Result<()> {
        for number in (0..self.servers.len()).rev() {
            self.servers.remove(number).stop().await?;
            self.servers.insert(number, self.spawn(number)?);
            self.servers[number].ready().await?;
        }
        Ok(())
    }

    fn spawn(&self, number: usize) -> Result<Server> {
        let (dir, ports) = &self.places[number];
        Server::spawn("broker", &mut self.program.command_at(dir, ports), &dir.with_extension("log"))
    }
}
