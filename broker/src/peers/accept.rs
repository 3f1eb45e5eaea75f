//! Connections that other brokers opened: their messages go to the node.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncReadExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::Cluster;
use super::hello::{self, Answer, Hello};
use super::link::invalid;
use super::stream::{self, Stream};
use super::wire::{self, FRAME_BYTES_MAX, HEAD_BYTES};
use crate::replication::NodeId;
use crate::replication::runtime::NodeHandle;
use crate::tls::PeerCertificates;

/// Connections that may be greeting at once. One more ends the oldest, which is most likely silent.
const GREETINGS_MAX: usize = 64;
const GREETING_WITHIN: Duration = Duration::from_secs(3);
const BUFFER_BYTES: usize = 64 << 10;

/// Takes connections for ever.
pub(super) async fn serve(cluster: Arc<Cluster>, listener: TcpListener) {
    let mut greetings: VecDeque<oneshot::Sender<()>> = VecDeque::with_capacity(GREETINGS_MAX);
    let mut connections = JoinSet::new();
    // The number of the newest connection of each broker. The end of one that was replaced says nothing of the broker.
    let newest = Arc::new(Mutex::new(BTreeMap::<NodeId, u64>::new()));
    for number in 0_u64.. {
        while connections.try_join_next().is_some() {}
        let Ok((stream, _)) = listener.accept().await else {
            // Most likely there is no descriptor left.
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        greetings.retain(|greeting| !greeting.is_closed());
        if greetings.len() >= GREETINGS_MAX {
            greetings.pop_front();
        }
        let (greeting, ended) = oneshot::channel();
        greetings.push_back(greeting);
        let (cluster, newest) = (cluster.clone(), newest.clone());
        connections.spawn(async move {
            let greeted = tokio::select! {
                greeted = timeout(GREETING_WITHIN, greet(&cluster, stream)) => greeted,
                _ = ended => return,
            };
            let Ok(Ok(Some((stream, shown, peer, node)))) = greeted else { return };
            {
                // Greetings end in any order.
                let mut newest = newest.lock().unwrap_or_else(PoisonError::into_inner);
                let known = newest.entry(peer).or_default();
                *known = number.max(*known);
            }
            let disowned = stream::if_ever(cluster.tls.as_ref().map(|tls| tls.disowned(&shown)));
            let end = tokio::select! {
                end = receive(stream, peer, &node) => end,
                () = disowned => Err(invalid("its certificate is not trusted any more")),
            };
            let mut newest = newest.lock().unwrap_or_else(PoisonError::into_inner);
            if newest.get(&peer) == Some(&number) {
                newest.remove(&peer);
                tracing::debug!(peer, reason = ?end, "another broker is gone");
                node.lost(peer);
            }
        });
    }
}

/// Hears who is there. None: it was told to come back, or to stay away.
async fn greet(
    cluster: &Cluster,
    stream: TcpStream,
) -> io::Result<Option<(Box<dyn Stream>, PeerCertificates, NodeId, NodeHandle)>> {
    let (mut stream, shown) = stream::accept(cluster, stream).await?;
    let greeting = hello::read(&mut stream).await?;
    if let Some(reason) = hello::other_protocol(&greeting) {
        tracing::warn!("refused another broker: {reason}");
        return hello::write(&mut stream, &Answer::Refused(reason).encode()).await.map(|()| None);
    }
    let hello = Hello::decode(&greeting).map_err(invalid)?;
    let node = cluster.node.borrow().clone();
    let is_member = !hello.card.founders.is_empty();
    let answer = match judge(cluster, &hello) {
        _ if is_member && cluster.members.replaces(hello.volume) => Answer::Lost(cluster.members.volume()),
        Err(reason) => {
            tracing::warn!(peer = hello.from, "refused another broker: {reason}");
            Answer::Refused(reason)
        }
        Ok(()) if node.is_some() => Answer::Welcome(cluster.members.card()),
        Ok(()) => Answer::Later(cluster.members.card()),
    };
    let is_welcome = matches!(answer, Answer::Welcome(_));
    hello::write(&mut stream, &answer.encode()).await?;
    Ok(node.filter(|_| is_welcome).map(|node| (stream, shown, hello.from, node)))
}

/// Whether somebody is of this cluster, or invites this broker to his.
fn judge(cluster: &Cluster, hello: &Hello) -> Result<(), String> {
    if !hello.card.founders.is_empty() {
        cluster.members.answer_to(hello.to, hello.volume, &hello.card)?;
        cluster.contacts.meet(hello.from, hello.card.volume, &hello.address);
        return Ok(());
    }
    let Some((place, peers)) = &cluster.place else {
        return Err(
            "this broker founds no cluster with others: it waits for an order or an invitation (--join)"
                .into(),
        );
    };
    if hello.peers != *peers {
        return Err(format!(
            "--peers must be the same list in the same order everywhere: here {peers}, there {}",
            hello.peers
        ));
    }
    if hello.to != *place || hello.from == *place || hello.from == 0 {
        return Err(format!("broker {} asked for broker {}, and this is {place}", hello.from, hello.to));
    }
    cluster.members.meet(hello.from, &hello.card)
}

async fn receive(stream: Box<dyn Stream>, peer: NodeId, node: &NodeHandle) -> io::Result<()> {
    let mut stream = BufReader::with_capacity(BUFFER_BYTES, stream);
    loop {
        // What came together costs the driver one turn.
        let mut messages = vec![read(&mut stream).await?];
        while has_frame(stream.buffer()) {
            messages.push(read(&mut stream).await?);
        }
        node.deliver(peer, messages).await;
    }
}

fn has_frame(bytes: &[u8]) -> bool {
    bytes.split_at_checked(HEAD_BYTES).is_some_and(|(head, rest)| wire::head(head).0 <= rest.len())
}

async fn read(stream: &mut (impl AsyncRead + Unpin)) -> io::Result<crate::replication::PeerMessage> {
    let mut head = [0; HEAD_BYTES];
    stream.read_exact(&mut head).await?;
    let (length, crc) = wire::head(&head);
    if length > FRAME_BYTES_MAX {
        return Err(invalid(format!("a frame of {length} bytes")));
    }
    let mut frame = BytesMut::zeroed(length);
    stream.read_exact(&mut frame).await?;
    wire::decode(&frame.freeze(), crc).map_err(invalid)
}
