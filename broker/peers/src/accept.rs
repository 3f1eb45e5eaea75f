//! Connections that other brokers opened: their messages go to the node.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant};

use cmq_net::tls::PeerCertificates;
use cmq_replication::runtime::NodeHandle;
use cmq_replication::{NodeId, PeerMessage};
use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::oneshot;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::frames::FrameReader;
use super::hello::{self, Answer, Hello};
use super::link::invalid;
use super::stream::{self, Stream};
use super::{Cluster, admission};

/// Connections that may be greeting at once. One more ends the oldest of the address that has most, which is most likely silent.
pub const GREETINGS_MAX: usize = 64;
/// Time for a greeting, with the handshake of TLS. For the side that calls, connecting counts too.
///
/// Beyond it: the broker closes the connection.
pub const GREETING_WITHIN: Duration = Duration::from_secs(3);
/// Pause between two lines of the log about refused brokers: without TLS, anybody can cause them.
const REFUSALS_PAUSE: Duration = Duration::from_secs(5);
/// A connection that was replaced, and still brings messages in so many different seconds, is of another process. A process sends only on
/// its newest, and what was on its way comes at once.
const TWIN_SECONDS: u32 = 10;

/// Takes connections for ever.
pub(super) async fn serve(cluster: Arc<Cluster>, listener: TcpListener) {
    let mut greetings: Vec<(IpAddr, oneshot::Sender<()>)> = Vec::with_capacity(GREETINGS_MAX);
    let refusals = Arc::new(Refusals::default());
    let mut connections = JoinSet::new();
    // The newest connection of each broker, with its number. The end of one that was replaced says nothing of the broker.
    let newest = Arc::new(Mutex::new(BTreeMap::<NodeId, (u64, SocketAddr)>::new()));
    for number in 0..=u64::MAX {
        while connections.try_join_next().is_some() {}
        let Ok((stream, from)) = listener.accept().await else {
            // Most likely there is no descriptor left.
            sleep(Duration::from_millis(100)).await;
            continue;
        };
        greetings.retain(|(_, greeting)| !greeting.is_closed());
        if greetings.len() >= GREETINGS_MAX {
            end_one(&mut greetings);
        }
        let (greeting, ended) = oneshot::channel();
        greetings.push((from.ip(), greeting));
        let (cluster, newest, refusals) = (cluster.clone(), newest.clone(), refusals.clone());
        connections.spawn(async move {
            let greeted = tokio::select! {
                greeted = timeout(GREETING_WITHIN, greet(&cluster, stream, |reason| refusals.log(from, reason))) => greeted,
                _ = ended => return,
            };
            let Ok(Ok(Some((stream, shown, peer, node)))) = greeted else { return };
            {
                // Greetings end in any order.
                let mut newest = newest.lock();
                let known = newest.entry(peer).or_insert((number, from));
                *known = (number, from).max(*known);
            }
            let mut overlap = Overlap::default();
            let own = cluster.own().unwrap_or_default();
let note_liveness = |message: &PeerMessage| cluster.liveness.note(peer, own, message);
            let on_messages = || {
                let newest = newest.lock().get(&peer).copied();
                if let Some((_, other)) = newest.filter(|(newest, _)| *newest != number)
                    && overlap.shows_twin(Instant::now())
                {
                    let what = "two processes seem to run as one broker, each on a copy of its volume: stop one of them";
                    tracing::error!(peer, %from, %other, "{what}");
                }
            };
            let disowned = stream::if_ever(cluster.tls.as_ref().map(|tls| tls.disowned(&shown)));
            let end = tokio::select! {
                end = receive(stream, peer, &node, note_liveness, on_messages) => end,
                () = disowned => Err(invalid("its certificate is not trusted any more")),
                stranger = admission::revoked(&cluster, peer, &shown) => Err(invalid(stranger)),
            };
            let mut newest = newest.lock();
            if newest.get(&peer) == Some(&(number, from)) {
                newest.remove(&peer);
                tracing::debug!(peer, reason = ?end, "another broker is gone");
                node.lost(peer);
            }
        });
    }
}

/// In how many seconds a connection has brought messages since it was replaced.
#[derive(Default)]
struct Overlap {
    seconds: u32,
    counted: Option<Instant>,
}

impl Overlap {
    /// Takes note of messages. True once, at [`TWIN_SECONDS`].
    fn shows_twin(&mut self, now: Instant) -> bool {
        if self.counted.is_some_and(|counted| now < counted + Duration::from_secs(1)) {
            return false;
        }
        (self.seconds, self.counted) = (self.seconds + 1, Some(now));
        self.seconds == TWIN_SECONDS
    }
}

/// Ends the oldest greeting of the address that has most.
fn end_one(greetings: &mut Vec<(IpAddr, oneshot::Sender<()>)>) {
    let mut counts = BTreeMap::<IpAddr, usize>::new();
    greetings.iter().for_each(|(address, _)| *counts.entry(*address).or_default() += 1);
    // Of equals, the last one wins.
    if let Some(at) = (0..greetings.len()).rev().max_by_key(|at| counts[&greetings[*at].0]) {
        greetings.remove(at);
    }
}

/// When a refusal was last logged. The broker that is refused is always told why.
#[derive(Default)]
struct Refusals(Mutex<Option<Instant>>);

impl Refusals {
    fn log(&self, from: SocketAddr, reason: &str) {
        let mut last = self.0.lock();
        if last.is_none_or(|last| last.elapsed() >= REFUSALS_PAUSE) {
            *last = Some(Instant::now());
            // It may hold words of the caller.
            tracing::warn!(%from, "refused another broker: {}", reason.escape_debug());
        }
    }
}

/// Hears who is there. None: it was told to come back, or to stay away.
async fn greet(
    cluster: &Cluster,
    stream: TcpStream,
    on_refusal: impl Fn(&str),
) -> io::Result<Option<(Box<dyn Stream>, PeerCertificates, NodeId, NodeHandle)>> {
    let (mut stream, shown) = stream::accept(cluster, stream).await?;
    let greeting = hello::read(&mut stream).await?;
    if let Some(reason) = hello::other_protocol(&greeting) {
        return refuse(stream, reason, on_refusal).await;
    }
    let hello = Hello::decode(&greeting).map_err(invalid)?;
    let node = cluster.node.borrow().clone();
    if let Err(refusal) = admission::check(cluster, hello.from, &shown).await {
        // A member that is opening its volume does not know the addresses of the others yet. Unlike a refusal, this causes no pause.
        if node.is_none() && cluster.members.identity().is_some() {
            return Ok(None);
        }
        return refuse(stream, refusal.to_string(), on_refusal).await;
    }
    let is_member = !hello.card.founders.is_empty();
    let answer = match judge(cluster, &hello) {
        _ if is_member && cluster.members.replaces(hello.volume) => Answer::Lost(cluster.members.volume()),
        Err(reason) => {
            on_refusal(&reason);
            Answer::Refused(reason)
        }
        Ok(()) if node.is_some() => Answer::Welcome(cluster.members.card()),
        Ok(()) => Answer::Later(cluster.members.card()),
    };
    let is_welcome = matches!(answer, Answer::Welcome(_));
    hello::write(&mut stream, &answer.encode()).await?;
    Ok(node.filter(|_| is_welcome).map(|node| (stream, shown, hello.from, node)))
}

async fn refuse<T>(
    mut stream: Box<dyn Stream>,
    reason: String,
    on_refusal: impl Fn(&str),
) -> io::Result<Option<T>> {
    on_refusal(&reason);
    hello::write(&mut stream, &Answer::Refused(reason).encode()).await.map(|()| None)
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
            "this broker founds no cluster with others: it runs with --join, and waits for `cmq members add` or `replace`"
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

async fn receive(
    stream: Box<dyn Stream>,
    peer: NodeId,
    node: &NodeHandle,
    note_liveness: impl Fn(&PeerMessage),
    mut on_messages: impl FnMut(),
) -> io::Result<()> {
    let mut frames = FrameReader::new(stream);
    loop {
        // What came together costs the driver one turn.
        let mut messages = vec![frames.next().await?];
        while frames.has_next() {
            messages.push(frames.next().await?);
        }
        // A connection that was replaced finishes its large frame, and new messages pass that for as long as it takes.
        if !frames.is_within_frame() {
            on_messages();
        }
        messages.iter().for_each(&note_liveness);
        node.deliver(peer, messages).await;
    }
}

#[cfg(test)]
mod tests {
    use cmq_replication::backup::relay::{Relay, Word};
    use cmq_replication::{GroupId, PeerBody};

    use super::*;
    use crate::frames::{FrameWriter, PIECE_BYTES};

    #[tokio::test]
    async fn messages_that_pass_a_large_frame_are_no_sign_of_another_process() {
        let block = |bytes: usize| {
            let relay = Relay { id: 1, word: Word::Block(0, vec![0; bytes].into()) };
            vec![PeerMessage { group: GroupId(1), body: PeerBody::Relay(Box::new(relay)) }]
        };
        let (near, far) = tokio::io::duplex(20 * PIECE_BYTES);
        FrameWriter::new(near).send(block(16 * PIECE_BYTES), || block(1)).await.unwrap();
        let mut signs = 0;
        receive(Box::new(far), 2, &NodeHandle::without_driver(), |_| (), || signs += 1).await.unwrap_err();
        assert_eq!(signs, 1);
    }

    #[test]
    fn steady_messages_show_another_process_once_and_a_late_burst_does_not() {
        let began = Instant::now();
        let told_at = |step_ms: u64| {
            let mut overlap = Overlap::default();
            let times_ms = (0..300).map(|step| step * step_ms);
            Vec::from_iter(times_ms.filter(|ms| overlap.shows_twin(began + Duration::from_millis(*ms))))
        };
        assert_eq!((told_at(100), told_at(10)), (vec![9_000], vec![]));
    }
}
