//! TCP proxies on loopback that add latency. Bytes are read while earlier ones wait, as on a long wire.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::thread;
use std::time::{Duration, Instant};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::{Builder, Handle};
use tokio::sync::{mpsc, oneshot};

use crate::load::Timer;

const READ_BYTES_MAX: usize = 64 << 10;
/// Reads that may wait in one direction of a connection. Beyond that, the sender waits.
const READS_IN_FLIGHT_MAX: usize = 1024;

/// Proxies that end when this is dropped. They share a thread, so that a busy load generator does not add to the delay.
pub(super) struct Proxies {
    one_way: Duration,
    runtime: Handle,
    _stop: oneshot::Sender<()>,
}

impl Proxies {
    pub(super) fn new(one_way: Duration) -> io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_io().build()?;
        let (stop, stopped) = oneshot::channel();
        let proxies = Self { one_way, runtime: runtime.handle().clone(), _stop: stop };
        thread::Builder::new().name("proxies".into()).spawn(move || runtime.block_on(stopped))?;
        Ok(proxies)
    }

    /// Starts a proxy for `target`, and gives its address.
    pub(super) fn add(&self, target: SocketAddr) -> io::Result<SocketAddr> {
        let _entered = self.runtime.enter();
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let listener = TcpListener::from_std(listener)?;
        let (address, one_way) = (listener.local_addr()?, self.one_way);
        tokio::spawn(async move {
            while let Ok((client, _)) = listener.accept().await {
                // An error closes both connections, and so reaches the servers.
                tokio::spawn(serve(client, target, one_way));
            }
        });
        Ok(address)
    }
}

async fn serve(mut client: TcpStream, target: SocketAddr, one_way: Duration) -> io::Result<()> {
    let mut server = TcpStream::connect(target).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    tokio::try_join!(forward(from_client, to_server, one_way), forward(from_server, to_client, one_way))
        .map(drop)
}

async fn forward(mut from: ReadHalf<'_>, mut to: WriteHalf<'_>, delay: Duration) -> io::Result<()> {
    let (sender, mut in_flight) = mpsc::channel::<(Instant, Vec<u8>)>(READS_IN_FLIGHT_MAX);
    let read = async move {
        let mut buffer = vec![0; READ_BYTES_MAX];
        while let count @ 1.. = from.read(&mut buffer).await? {
            sender
                .send((Instant::now() + delay, buffer[..count].to_vec()))
                .await
                .map_err(io::Error::other)?;
        }
        io::Result::Ok(())
    };
    let write = async move {
        let mut timer = Timer::new().map_err(io::Error::other)?;
        while let Some((due, bytes)) = in_flight.recv().await {
            timer.sleep_until(due).await.map_err(io::Error::other)?;
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(read, write).map(drop)
}
