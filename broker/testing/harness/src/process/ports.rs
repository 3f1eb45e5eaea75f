//! The ports of a broker.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::ops::Range;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::net::TcpSocket;

use crate::error::{Error, Result};
use crate::http::{self, Connection};

/// Ports below those that systems give to outgoing connections, and how many are tried.
const PORTS_RESERVED: Range<u16> = 10_000..32_000;
const PORT_TRIES: usize = 1_000;
/// The line of the metrics by which a broker says that it leads shard 1.
const LEADS: &str = "cmq_shard_leader{shard=\"1\"} 1";

/// Counts the ports that were tried, so that tests of one process get different ones. Each process begins somewhere else.
static NEXT_PORT: LazyLock<AtomicUsize> =
    LazyLock::new(|| AtomicUsize::new(fastrand::usize(..PORTS_RESERVED.len())));

/// Where a broker listens.
#[derive(Clone, Copy, Debug)]
pub struct Ports {
    /// For clients.
    pub client: SocketAddr,
    /// For other brokers.
    pub peer: SocketAddr,
    /// For operators and monitoring.
    pub admin: SocketAddr,
}

impl Ports {
    /// Any free ports; the broker's log names them.
    pub const ANY: Ports = Ports { client: local(0), peer: local(0), admin: local(0) };

    /// Ports for so many brokers. They are free now, and outgoing connections do not use them: a broker that is away for a
    /// moment finds them free again.
    ///
    /// # Errors
    /// There are too few.
    pub fn reserve(brokers: usize) -> Result<Vec<Ports>> {
        let tried = (0..PORT_TRIES).map(|_| {
            let offset = NEXT_PORT.fetch_add(1, Ordering::Relaxed) % PORTS_RESERVED.len();
            local(PORTS_RESERVED.start + offset as u16)
        });
        let addresses: Vec<SocketAddr> =
            tried.filter(|address| try_bind(*address).is_ok()).take(brokers * 3).collect();
        let (ports, _) = addresses.as_chunks();
        if ports.len() < brokers {
            return Err(Error::Server(format!("there are no free ports for {brokers} brokers")));
        }
        Ok(ports
            .iter()
            .map(|[client, peer, admin]| Ports { client: *client, peer: *peer, admin: *admin })
            .collect())
    }

    /// Whether the broker that listens here says that it serves.
    pub async fn is_ready(&self) -> bool {
        super::is_ready(self.admin).await
    }

    /// Whether the broker that listens here leads shard 1.
    ///
    /// # Errors
    /// It gives no answer.
    pub async fn leads(&self) -> Result<bool> {
        let mut connection = Connection::open(self.admin).await?;
        let page = connection.call(&http::get("/metrics")).await?;
        Ok(String::from_utf8_lossy(page).lines().any(|line| line == LEADS))
    }
}

/// It does not listen: a process that another thread is starting has a copy of the socket for a moment, which would keep a broker off.
fn try_bind(address: SocketAddr) -> std::io::Result<()> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)
}

const fn local(port: u16) -> SocketAddr {
    SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::LOCALHOST, port))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn reserved_ports_differ_and_are_free() {
        let reserved = Ports::reserve(3).unwrap();
        let all = reserved.iter().flat_map(|ports| [ports.client, ports.peer, ports.admin]);
        let held: Vec<TcpListener> = all.map(|address| TcpListener::bind(address).unwrap()).collect();
        assert_eq!(held.len(), 9);
        assert!(try_bind(reserved[0].client).is_err());
    }
}
