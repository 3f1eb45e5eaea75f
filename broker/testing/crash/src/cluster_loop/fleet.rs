//! Brokers that answer as one: started, harmed, started again.

use std::cell::Cell;
use std::io;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::{Duration, Instant};

use cmq_harness::cmq::Client;
use cmq_harness::error::{Error, Result};
use cmq_harness::process::{Ports, Program, Server};

use super::network::{Direction, Network};
use super::{Harm, Plan};
use crate::command::Setup;
use crate::volume::Volume;

/// Brokers that there are all the time, and at most where members come and go.
const BROKERS: usize = 3;
const BROKERS_JOINING: usize = 5;
/// A shard without a leader for so long is a finding.
const LEADER_WITHIN: Duration = Duration::from_secs(30);
/// How often a broker is asked how it is.
const POLL: Duration = Duration::from_millis(20);
/// A broker whose metrics take longer is not the leader that is looked for.
const METRICS_WITHIN: Duration = Duration::from_secs(2);

/// What a broker logs that gets the data of another one instead of the log.
const SNAPSHOT: &str = "took a snapshot";

/// What a load balancer knows of a broker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Health {
    /// It takes calls.
    Up,
    /// It takes no new calls, and answers those that it has.
    Leaving,
    /// It answers nothing.
    Gone,
}

/// Where clients find a broker.
#[derive(Debug)]
pub(super) struct Door {
    pub(super) address: SocketAddr,
    pub(super) health: Cell<Health>,
}

#[derive(Debug)]
pub(super) struct Broker {
    volume: Volume,
    pub(super) ports: Ports,
    server: Option<Server>,
    starts: u32,
}

/// The brokers; they are named by their place, from 0.
#[derive(Debug)]
pub(super) struct Fleet {
    program: Program,
    logs: PathBuf,
    pub(super) brokers: Vec<Broker>,
    pub(super) doors: Rc<[Door]>,
    /// Those that answer as one.
    pub(super) members: Vec<usize>,
    random: fastrand::Rng,
    /// None: they are on the machine's own, and cannot be cut off.
    network: Option<Network>,
}

impl Fleet {
    /// Makes the volumes under `root`, and the networks if brokers are to be cut off; nothing is started.
    pub(super) fn new(plan: &Plan) -> io::Result<Fleet> {
        let Setup { program, root, loss, seed, .. } = &plan.setup;
        let logs = root.join("logs");
        std::fs::create_dir_all(&logs)?;
        let brokers = if plan.joins { BROKERS_JOINING } else { BROKERS };
        let has_cuts = plan.faults.iter().any(|fault| matches!(fault, Harm::Cut(_)));
        let network = has_cuts.then(|| Network::new(brokers)).transpose()?;
        let ports = match &network {
            Some(network) => network.ports(),
            None => Ports::reserve(brokers).map_err(io::Error::other)?,
        };
        let peers: Vec<String> = ports.iter().map(|ports| ports.peer.to_string()).collect();
        let peers = peers.join(",");
        let mut flags = if plan.joins { vec!["--join"] } else { vec!["--peers", &peers] };
        flags.extend(plan.topics.then_some("--push-loopback-only"));
        let broker = |(at, ports): (usize, &Ports)| {
            let volume = Volume::new(&root.join(format!("broker-{}", at + 1)), *loss)?;
            Ok(Broker { volume, ports: *ports, server: None, starts: 0 })
        };
        let door = |ports: &Ports| Door { address: ports.client, health: Cell::new(Health::Gone) };
        Ok(Fleet {
            program: program.clone().with(&flags),
            logs,
            brokers: ports.iter().enumerate().map(broker).collect::<io::Result<_>>()?,
            doors: ports.iter().map(door).collect(),
            members: (0..if plan.joins { 1 } else { BROKERS }).collect(),
            random: fastrand::Rng::with_seed(*seed),
            network,
        })
    }

    pub(super) fn all(&self) -> Vec<usize> {
        (0..self.brokers.len()).collect()
    }

    /// A client that begins at one broker after the other, as a load balancer spreads connections.
    pub(super) fn client(&self, number: usize, answer_within: Duration) -> Client {
        let members = self.members.iter().cycle().skip(number % self.members.len()).take(self.members.len());
        Client::of_cluster(members.map(|at| self.doors[*at].address), answer_within)
    }

    /// Starts brokers, and does not wait for them.
    pub(super) fn start(&mut self, which: &[usize]) -> Result<()> {
        for at in which {
            let broker = &mut self.brokers[*at];
            broker.starts += 1;
            let log = log(&self.logs, *at, broker.starts);
            self.program.launcher = self.network.as_ref().map_or(Vec::new(), |_| Network::launcher(*at));
            let mut command = self.program.command_at(broker.volume.data_dir(), &broker.ports);
            broker.server = Some(Server::spawn("broker", &mut command, &log)?);
        }
        Ok(())
    }

    /// Whether a broker took a snapshot since it was started.
    pub(super) fn took_snapshot(&self, at: usize) -> Result<bool> {
        let said = std::fs::read_to_string(log(&self.logs, at, self.brokers[at].starts));
        Ok(said.map_err(Error::io("cannot read a broker's log"))?.contains(SNAPSHOT))
    }

    /// Waits until brokers serve; gives the time that the last one took.
    pub(super) async fn ready(&mut self, which: &[usize]) -> Result<Duration> {
        let mut slowest = Duration::ZERO;
        for at in which {
            let Some(server) = &mut self.brokers[*at].server else { continue };
            slowest = slowest.max(server.ready().await?);
            self.doors[*at].health.set(Health::Up);
        }
        Ok(slowest)
    }

    /// Kills brokers at once, with their power where volumes can lose it; gives the unsynced bytes that were lost.
    pub(super) async fn kill(&mut self, which: &[usize]) -> Result<u64> {
        let mut lost = 0;
        for at in which {
            self.doors[*at].health.set(Health::Gone);
            self.brokers[*at].volume.cut_power();
        }
        for at in which {
            self.brokers[*at].server.iter_mut().for_each(Server::signal_kill);
        }
        for at in which {
            let forgotten = self.brokers[*at].volume.lose_power(&mut self.random);
            let forgotten = forgotten.map_err(Error::io("cannot lose what is not synced"))?;
            lost += forgotten.map_or(0, |forgotten| forgotten.bytes);
        }
        for at in which {
            if let Some(mut server) = self.brokers[*at].server.take() {
                server.gone().await;
            }
        }
        Ok(lost)
    }

    /// Lets a broker end in order.
    pub(super) async fn stop(&mut self, at: usize) -> Result<()> {
        self.doors[at].health.set(Health::Leaving);
        if let Some(server) = self.brokers[at].server.take() {
            server.stop().await?;
        }
        self.doors[at].health.set(Health::Gone);
        Ok(())
    }

    /// Pauses a broker for a time.
    pub(super) async fn pause(&mut self, at: usize, time: Duration) -> Result<()> {
        let Some(server) = &self.brokers[at].server else { return Ok(()) };
        self.doors[at].health.set(Health::Gone);
        server.pause(true)?;
        tokio::time::sleep(time).await;
        server.pause(false)?;
        self.doors[at].health.set(Health::Up);
        Ok(())
    }

    /// Lets the disk of a broker hang, or be full, for a time. Clients reach it as long as it says that it serves.
    pub(super) async fn trouble_disk(&self, at: usize, fault: Harm, time: Duration) {
        let Broker { volume, ports, .. } = &self.brokers[at];
        let set = |is_troubled| match fault {
            Harm::Full => volume.be_full(is_troubled),
            _ => volume.hang(is_troubled),
        };
        set(true);
        let end = Instant::now() + time;
        loop {
            let (is_ready, is_over) = (ports.is_ready().await, Instant::now() >= end);
            self.doors[at].health.set(if is_ready { Health::Up } else { Health::Gone });
            if is_over {
                set(false);
            }
            if is_over && is_ready {
                return;
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Cuts a broker off from the others for a time. Clients still reach it.
    pub(super) async fn cut(&mut self, at: usize, direction: Direction, time: Duration) -> Result<()> {
        let Some(network) = &self.network else { return Ok(()) };
        self.doors[at].health.set(Health::Gone);
        network.cut(at, direction, time).await.map_err(Error::io("cannot change the network"))?;
        self.doors[at].health.set(Health::Up);
        Ok(())
    }

    /// The broker that leads shard 1.
    pub(super) async fn leader(&self) -> Result<usize> {
        let search = async {
            loop {
                for (at, broker) in self.brokers.iter().enumerate() {
                    let leads = tokio::time::timeout(METRICS_WITHIN, broker.ports.leads()).await;
                    if leads.is_ok_and(|leads| leads.unwrap_or(false)) {
                        return at;
                    }
                }
                tokio::time::sleep(POLL).await;
            }
        };
        let late = |_| Error::Timeout { what: "the election of a leader".into(), limit: LEADER_WITHIN };
        tokio::time::timeout(LEADER_WITHIN, search).await.map_err(late)
    }

    /// Whether all brokers run that were not ended on purpose.
    ///
    /// # Errors
    /// One ended by itself; the error has its log.
    pub(super) fn check(&mut self) -> Result<()> {
        for server in self.brokers.iter_mut().filter_map(|broker| broker.server.as_mut()) {
            if let Some(status) = server.ended() {
                return Err(server.failure(&format!("ended by itself with {status}")));
            }
        }
        Ok(())
    }

    /// Unmounts the volumes of brokers that are gone.
    pub(super) fn close(self) -> io::Result<()> {
        self.brokers.into_iter().try_for_each(|broker| {
            drop(broker.server);
            broker.volume.close()
        })
    }
}

fn log(logs: &Path, at: usize, start: u32) -> PathBuf {
    logs.join(format!("broker-{}-start-{start}", at + 1))
}
