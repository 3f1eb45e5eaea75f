//! A network of its own for each broker, so that one can be cut off from the others while clients still reach it. Needs root
//! and the program `ip`.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::{Command, Stdio};
use std::time::Duration;

use cmq_harness::process::Ports;

/// The bridge that joins the networks; their names begin with the same.
const NAME: &str = "cmq-loop";
/// The place of the test's own address among those of brokers.
const TEST: usize = 253;
const PEER_PORT: u16 = 9_325;

/// Which messages of a broker get lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Direction {
    /// All.
    Both,
    /// Those that others send to it.
    In,
    /// Those that it sends.
    Out,
}

/// Network namespaces, joined by a bridge. Only one run of a machine can have them. Dropping it removes them.
#[derive(Debug)]
pub(super) struct Network {
    brokers: usize,
}

impl Network {
    /// Makes the namespaces, and removes those that an interrupted run left.
    pub(super) fn new(brokers: usize) -> io::Result<Network> {
        let network = Network { brokers };
        network.remove();
        ip(&format!("link add {NAME} type bridge"))?;
        ip(&format!("addr add {}/24 dev {NAME}", address(TEST)))?;
        ip(&format!("link set {NAME} up"))?;
        for at in 0..brokers {
            let (name, address) = (name(at), address(at));
            ip(&format!("netns add {name}"))?;
            ip(&format!("link add {name} type veth peer name eth0 netns {name}"))?;
            ip(&format!("link set {name} master {NAME} up"))?;
            ip(&format!("-n {name} addr add {address}/24 dev eth0"))?;
            ip(&format!("-n {name} link set eth0 up"))?;
        }
        Ok(network)
    }

    /// Where the brokers listen.
    pub(super) fn ports(&self) -> Vec<Ports> {
        let ports = |at| {
            let [client, peer, admin] =
                [9_324, PEER_PORT, 9_326].map(|port| SocketAddr::from((address(at), port)));
            Ports { client, peer, admin }
        };
        (0..self.brokers).map(ports).collect()
    }

    /// What starts a program in the network of a broker, and becomes it.
    pub(super) fn launcher(at: usize) -> Vec<String> {
        ["ip", "netns", "exec", &name(at)].map(str::to_owned).to_vec()
    }

    /// Cuts a broker off from all others for a time. Packets get lost without a word.
    pub(super) async fn cut(&self, at: usize, direction: Direction, time: Duration) -> io::Result<()> {
        let others = (0..self.brokers).filter(|other| *other != at);
        let outgoing = others.clone().map(|other| (at, other)).filter(|_| direction != Direction::In);
        let incoming = others.map(|other| (other, at)).filter(|_| direction != Direction::Out);
        let ways: Vec<_> = outgoing.chain(incoming).collect();
        // A broker sends only on connections that it opened.
        let rules = |change: &str| {
            ways.iter().try_for_each(|(from, to)| {
                let (from, to) = (name(*from), address(*to));
                ip(&format!("-n {from} rule {change} to {to} ipproto tcp dport {PEER_PORT} blackhole"))
            })
        };
        rules("add")?;
        tokio::time::sleep(time).await;
        rules("del")
    }

    fn remove(&self) {
        // What is not there cannot be removed.
        for at in 0..self.brokers {
            let _missing = ip(&format!("link del {}", name(at)));
            let _missing = ip(&format!("netns del {}", name(at)));
        }
        let _missing = ip(&format!("link del {NAME}"));
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        self.remove();
    }
}

fn name(at: usize) -> String {
    format!("{NAME}-{}", at + 1)
}

fn address(at: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 213, 97, at as u8 + 1)
}

fn ip(arguments: &str) -> io::Result<()> {
    let output = Command::new("ip").args(arguments.split(' ')).stdin(Stdio::null()).output()?;
    if output.status.success() {
        return Ok(());
    }
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    Err(io::Error::other(format!("ip {arguments}: {}", said.trim())))
}
