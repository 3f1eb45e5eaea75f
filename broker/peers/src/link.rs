//! The connection on which this broker sends to one other.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use cmq_net::tls::Tls;
use cmq_replication::NodeId;
use cmq_replication::leadership::pulse::PRESENT_MS;
use tokio::io::AsyncReadExt;
use tokio::net::lookup_host;
use tokio::time::{Instant, sleep, timeout};

use super::frames::FrameWriter;
use super::hello::{self, Answer, Card, Hello};
use super::outbox::{Open, Outbox};
use super::stream::{self, Stream};
use super::{Cluster, Contact, GREETING_WITHIN, PeerAddress};

/// Pause before the next attempt.
const PAUSE: Duration = Duration::from_millis(100);
/// Time after which the log names a broker that cannot be reached.
const AWAY_FOR: Duration = Duration::from_secs(5);
const AWAY: &str = "cannot reach another broker";
/// Pause from then on. When it is back, it hears nothing from this broker for so long.
const PAUSE_WHILE_AWAY: Duration = Duration::from_millis(500);
/// Pause after something that a person has to mend.
const PAUSE_AFTER_PROBLEM: Duration = Duration::from_secs(2);

/// Keeps a connection to another broker, and sends what the outbox has for it.
pub(super) async fn keep(cluster: Arc<Cluster>, contact: Contact, outbox: Outbox) {
    let (peer, addresses) = (contact.node, cluster.contacts.addresses(&contact));
    let (mut failures, mut heard) = (0, Instant::now());
    // What the log has of each address.
    let mut told = vec![String::new(); addresses.len()];
    let mut lost_since = None;
    loop {
        let is_self = |own: NodeId| own == peer || cluster.place() == Some(peer);
        let Some(own) = cluster.own().filter(|own| !is_self(*own)) else {
            // Nobody greets himself, or without a name.
            sleep(PAUSE_AFTER_PROBLEM).await;
            heard = Instant::now();
            continue;
        };
        let (at, round) = (failures % addresses.len(), failures / addresses.len());
        let address = &addresses[at];
        let new_files = || stream::if_ever(cluster.tls.as_ref().map(Tls::replaced));
        let mut replaced = new_files();
        let greeted = connect(&cluster, own, &contact, address, round).await;
        // Another broker may be there now.
        let has_failed = matches!(greeted, Err(_) | Ok((_, Answer::Refused(_))));
        lost_since = lost_since.filter(|_| matches!(greeted, Ok((_, Answer::Lost(_)))));
        let (pause, what, reason) = match greeted {
            Ok((mut stream, Answer::Welcome(_))) => {
                tracing::info!(peer, %address, "connected");
                let waiting = outbox.open(peer);
                let end = loop {
                    let renewed = async {
                        tokio::select! {
                            () = replaced => {}
                            () = cluster.liveness.unconfirmed(peer) => tracing::debug!(peer, "reconnects to a silent broker"),
                        }
                        let replaced = new_files();
                        match connect(&cluster, own, &contact, address, round).await? {
                            (stream, Answer::Welcome(_)) => Ok((stream, replaced)),
                            _ => Err(invalid("not welcome on a new connection")),
                        }
                    };
                    match send(stream, &waiting, renewed).await {
                        Ok(next) => (stream, replaced) = next,
                        Err(end) => break end,
                    }
                };
                tracing::info!(peer, reason = %end, "the connection ended");
                heard = Instant::now();
                told.fill(String::new());
                (PAUSE, "", String::new())
            }
            Ok((_, Answer::Later(_))) => {
                heard = Instant::now();
                (PAUSE, "", String::new())
            }
            Ok((_, Answer::Refused(reason))) => (PAUSE_AFTER_PROBLEM, "refused by another broker", reason),
            Ok((_, Answer::Lost(volume))) => {
                heard = Instant::now();
                // A member that failed just before still seems present, and the others may have no majority without it.
                if lost_since.get_or_insert(heard).elapsed() > Duration::from_millis(PRESENT_MS) {
                    cluster.replace(peer, volume);
                }
                let reason = "it gets theirs, once most of them are there".to_owned();
                (PAUSE_AFTER_PROBLEM, "another broker asks for the data of the others", reason)
            }
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                (PAUSE_AFTER_PROBLEM, "cannot talk to another broker", error.to_string())
            }
            // Brokers that start together are not there at once.
            Err(_) if heard.elapsed() < AWAY_FOR => (PAUSE, "", String::new()),
            Err(error) => (PAUSE_WHILE_AWAY, AWAY, error.to_string()),
        };
        // Why one is out of reach changes from attempt to attempt.
        let problem = if what == AWAY { what.to_owned() } else { format!("{what}{reason}") };
        if !what.is_empty() && problem != told[at] {
            tracing::error!(peer, %address, "{what}: {reason}");
            told[at] = problem;
        }
        failures += usize::from(has_failed);
        sleep(pause).await;
    }
}

/// Connects to a broker at one of its addresses, and greets it. If the name stands for several, each `round` begins with another: the one
/// that accepts first may be of another broker.
async fn connect(
    cluster: &Cluster,
    from: NodeId,
    contact: &Contact,
    address: &PeerAddress,
    round: usize,
) -> io::Result<(Box<dyn Stream>, Answer)> {
    // The resolver has time limits of its own, and needs five seconds if its first server is down.
    let mut found: Vec<_> = lookup_host((address.host.as_str(), address.port)).await?.collect();
    let first = round.checked_rem(found.len()).unwrap_or(0);
    found.rotate_left(first);
    let greeting = async {
        let stream = stream::connect(cluster, &address.host, &found).await?;
        greet(cluster, from, contact, stream).await
    };
    timeout(GREETING_WITHIN, greeting).await?
}

async fn greet(
    cluster: &Cluster,
    from: NodeId,
    contact: &Contact,
    mut stream: Box<dyn Stream>,
) -> io::Result<(Box<dyn Stream>, Answer)> {
    let card = cluster.members.card();
    let peers = cluster.place.as_ref().map(|(_, peers)| peers.clone()).unwrap_or_default();
    let is_founding = card.founders.is_empty();
    let address = cluster.contacts.address(from).unwrap_or_default();
    let hello = Hello { from, to: contact.node, volume: volume_of(contact, &card), address, peers, card };
    hello::write(&mut stream, &hello.encode()).await?;
    let answer = Answer::decode(&hello::read(&mut stream).await?).map_err(invalid)?;
    let answer = match answer {
        Answer::Welcome(card) | Answer::Later(card) if is_founding => {
            // The next greeting is one of a member, if this was the last that was missing.
            match cluster.members.meet(contact.node, &card) {
                Ok(()) => Answer::Later(card),
                Err(reason) => Answer::Refused(reason),
            }
        }
        answer => answer,
    };
    Ok((stream, answer))
}

/// The volume that is expected at the other end: the founders' are known before the catalogue is.
fn volume_of(contact: &Contact, own: &Card) -> u128 {
    let founder = own.founders.iter().find(|(node, _)| *node == contact.node);
    founder.map_or(contact.volume, |(_, volume)| *volume)
}

pub(super) fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

/// Sends until the connection ends, and says why it did; or until the one is there that takes its place. No message is lost by that.
async fn send<Next>(
    stream: Box<dyn Stream>,
    waiting: &Open,
    renewed: impl Future<Output = io::Result<Next>>,
) -> io::Result<Next> {
    let mut renewed = std::pin::pin!(renewed);
    let (mut reading, writing) = tokio::io::split(stream);
    let mut frames = FrameWriter::new(writing);
    let send = async {
        loop {
            let messages = tokio::select! {
                messages = waiting.next() => messages,
                next = &mut renewed => return next,
            };
            let mut sent = std::pin::pin!(frames.send(messages, || waiting.urgent()));
            // A greeting has little time, and a large frame may take long.
            tokio::select! {
                biased;
                sent = &mut sent => sent?,
                next = &mut renewed => return sent.await.and(next),
            }
        }
    };
    tokio::select! {
        end = send => end,
        // The other side never says anything: its end is all that can be read.
        read = reading.read_u8() => Err(read.err().unwrap_or_else(|| invalid("it spoke out of turn"))),
    }
}
