//! Connections as they are used: plain, or by TLS in which both sides show a certificate of the same authority.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use cmq_net::tls::{
    BACKUP_NAME, NotOfCluster, OPERATOR_NAME, PeerCertificates, Tls, dns_names, is_cluster_name,
};
use rustix::net::sockopt;
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};
use tokio::time::timeout;
use tokio_rustls::client::TlsStream;
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::link::invalid;
use super::{Cluster, GREETING_WITHIN, PeerAddress};

/// Either kind.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// Time after which a connection ends whose other side does not confirm what is sent.
#[cfg(target_os = "linux")]
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// How often an idle connection asks whether the other side is there.
const ASKED_EVERY: Duration = Duration::from_secs(1);
/// Bytes that the system takes ahead of the network. The rest waits in the outbox, where heartbeats can pass it.
#[cfg(target_os = "linux")]
const UNSENT_BYTES: u32 = 128 << 10;

/// Has the system end a connection to a machine that is gone. A process that stands still on a machine that runs keeps it.
fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    sockopt::set_socket_keepalive(stream, true)?;
    sockopt::set_tcp_keepidle(stream, ASKED_EVERY)?;
    sockopt::set_tcp_keepintvl(stream, ASKED_EVERY)?;
    #[cfg(target_os = "linux")]
    {
        socket2::SockRef::from(stream).set_tcp_notsent_lowat(UNSENT_BYTES)?;
        sockopt::set_tcp_user_timeout(stream, SILENCE_MAX.as_millis() as u32)?;
    }
    Ok(())
}

/// Tries the addresses in their order. Each has an equal part of the time: a firewall may drop what goes to the first.
async fn connect_to_any(addresses: &[SocketAddr]) -> io::Result<TcpStream> {
    let mut failure = io::Error::other("the name has no address");
    for address in addresses {
        match timeout(GREETING_WITHIN / addresses.len() as u32, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => failure = error,
            Err(elapsed) => failure = elapsed.into(),
        }
    }
    Err(failure)
}

/// Connects to another broker, at one of the addresses of `host`.
pub(super) async fn connect(
    cluster: &Cluster,
    host: &str,
    addresses: &[SocketAddr],
) -> io::Result<Box<dyn Stream>> {
    let stream = connect_to_any(addresses).await?;
    prepare(&stream)?;
    let Some(tls) = &cluster.tls else { return Ok(Box::new(stream)) };
    let (stream, shown) = handshake(tls, host, stream).await?;
    match tls.check_cluster(&shown) {
        Err(other @ NotOfCluster::Other { .. }) => Err(invalid(other)),
        // The handshake has proved that it is for the member's address.
        Ok(()) | Err(NotOfCluster::Unnamed { .. }) => Ok(Box::new(stream)),
    }
}

/// The certificates that the broker at an address shows now. It is not greeted.
pub(super) async fn certificates_at(tls: Tls, address: PeerAddress) -> io::Result<PeerCertificates> {
    let found = Vec::from_iter(lookup_host((address.host.as_str(), address.port)).await?);
    Ok(handshake(&tls, &address.host, connect_to_any(&found).await?).await?.1)
}

async fn handshake(
    tls: &Tls,
    host: &str,
    stream: TcpStream,
) -> io::Result<(TlsStream<TcpStream>, PeerCertificates)> {
    let config = tls.client_config().expect("the peer port demands certificates");
    let name = ServerName::try_from(host.to_owned()).map_err(invalid)?;
    let stream = TlsConnector::from(config).connect(name, stream).await?;
    let shown = PeerCertificates(stream.get_ref().1.peer_certificates().unwrap_or_default().into());
    Ok((stream, shown))
}

/// Takes a connection of another broker; gives it with the certificates that were shown.
pub(super) async fn accept(
    cluster: &Cluster,
    stream: TcpStream,
) -> io::Result<(Box<dyn Stream>, PeerCertificates)> {
    prepare(&stream)?;
    let Some(tls) = &cluster.tls else { return Ok((Box::new(stream), PeerCertificates::default())) };
    let stream = TlsAcceptor::from(tls.config()).accept(stream).await?;
    let shown = PeerCertificates(stream.get_ref().1.peer_certificates().unwrap_or_default().into());
    let names = shown.0.first().map(|leaf| dns_names(leaf)).unwrap_or_default();
    if names.iter().filter(|name| !is_cluster_name(name)).eq([OPERATOR_NAME]) || names.contains(BACKUP_NAME) {
        return Err(invalid("the certificate is that of the operator, or of backups"));
    }
    Ok((Box::new(stream), shown))
}

/// Waits for something that only happens with TLS.
pub(super) async fn if_ever(event: Option<impl Future<Output = ()>>) {
    match event {
        Some(event) => event.await,
        None => std::future::pending().await,
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::{TcpListener, TcpSocket};

    use super::*;

    #[tokio::test]
    async fn an_address_that_drops_packets_does_not_hide_the_next() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        // Linux keeps one connection more than this, and ignores others until it is accepted.
        let silent = socket.listen(0).unwrap();
        let _waiting = TcpStream::connect(silent.local_addr().unwrap()).await.unwrap();
        let open = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addresses = [&silent, &open].map(|listener| listener.local_addr().unwrap());
        let stream = timeout(10 * GREETING_WITHIN, connect_to_any(&addresses)).await.unwrap().unwrap();
        assert_eq!(stream.peer_addr().unwrap(), addresses[1]);
    }
}
