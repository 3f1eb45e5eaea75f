//! Connections between the brokers of a cluster.
//!
//! Each broker sends only on connections that it opened itself, so there is no race over who dials, and a way that works in
//! one direction shows as what it is. Order and arrival are not promised: the layers above repeat what matters.

mod accept;
mod frames;
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) mod fuzzing;
mod hello;
mod link;
mod members;
mod outbox;
mod stream;
pub(crate) mod wire;

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::{Arc, Mutex, PoisonError};

use cmq_engine::catalogue::{CatalogueCommand, Seat};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};

use crate::replication::runtime::NodeHandle;
use crate::replication::{NodeId, Request};
use crate::tls::Tls;

pub use accept::{GREETING_WITHIN, GREETINGS_MAX};
pub use frames::{PIECE_BYTES, PIECE_WITHIN, WRITTEN_WITHIN};
pub use members::{
    Identity, Members, MembersError, Others, begin_anew, begins_anew, is_of_cluster, node_of, others,
    stay_alone, trust_again,
};
pub use outbox::{OUTBOX_BYTES_MAX, OUTBOX_RESERVE_BYTES, Outbox};
pub use wire::FRAME_BYTES_MAX;

/// Where a broker listens for the others: a host name or IP address, and a port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerAddress {
    host: String,
    port: u16,
}

impl PeerAddress {
    /// Whether it names a machine, with or without its domain, and this port.
    pub fn is_on(&self, machine: &str, port: u16) -> bool {
        self.port == port && (self.host == machine || self.host.split('.').next() == Some(machine))
    }
}

impl FromStr for PeerAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.trim().rsplit_once(':');
        let parts = parts.and_then(|(host, port)| Some((host, port.parse().ok().filter(|port| *port > 0)?)));
        match parts.map(|(host, port)| (host.trim_matches(['[', ']']), port)) {
            Some((host, port)) if !host.is_empty() && !host.contains(char::is_whitespace) => Ok(Self { host: host.to_owned(), port }),
            _ => Err("allowed: host names or IP addresses, each with a port, such as 127.0.0.1:9325,127.0.0.1:9425".into()),
        }
    }
}

impl fmt::Display for PeerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.host.contains(':') {
            write!(f, "[{}]:{}", self.host, self.port)
        } else {
            write!(f, "{}:{}", self.host, self.port)
        }
    }
}

/// Where a node is, and which volume is expected there; 0: any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Contact {
    node: NodeId,
    volume: u128,
    address: PeerAddress,
    /// Where it says that it is, if that is elsewhere. The entry that tells of a move can only come when its leader gets answers.
    claimed: Option<PeerAddress>,
}

/// Who said where a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Source {
    /// `--peers` or the catalogue.
    List,
    /// The node itself. The catalogue of a newcomer still names those that were at this address before.
    Greeting,
}

/// Slots, each with an address.
type Places = Vec<(u8, PeerAddress)>;

/// Brokers that are remembered beyond those that the catalogue names.
const MET_MAX: usize = 32;

/// Where the other brokers are; cheap to clone. Those that leave, or get a new volume, stay until another broker is at their
/// address: their votes may still be needed.
#[derive(Clone, Debug)]
pub struct Contacts {
    known: watch::Sender<BTreeMap<NodeId, (Contact, Source)>>,
    /// What `--peers` says. The catalogue may not know of a new address there before this very address is used.
    listed: Arc<[PeerAddress]>,
    /// Remembers the list of an earlier start: one that differs from the catalogue may be newer than it, or older.
    members: Option<Members>,
    /// If at the start a new `--peers` gives every member a new address, an old one is not called until an order changes it. This may be
    /// a copy of a cluster that still runs there, and would take the copy for its members. None: no members are known yet.
    outdated: Arc<Mutex<Option<Places>>>,
}

impl Contacts {
    /// The brokers of a list, in its order.
    pub fn new(peers: &[PeerAddress]) -> Self {
        let contact = |(node, address): (NodeId, &PeerAddress)| {
            (node, (Contact { node, volume: 0, address: address.clone(), claimed: None }, Source::List))
        };
        let known = watch::channel((1..).zip(peers).map(contact).collect()).0;
        Self { known, listed: peers.into(), members: None, outdated: Arc::default() }
    }

    /// The same for a broker whose volume remembers the list.
    pub fn open(members: Members, peers: &[PeerAddress]) -> Self {
        Self { members: Some(members), ..Self::new(peers) }
    }

    fn listed(&self, slot: u8) -> Option<&PeerAddress> {
        self.listed.get(usize::from(slot).checked_sub(1)?)
    }

    /// Where a node may be: one to three addresses.
    fn addresses(&self, contact: &Contact) -> Vec<PeerAddress> {
        let place = (Seat::slot_of(contact.node), contact.address.clone());
        let listed = self.listed(place.0).filter(|listed| **listed != contact.address);
        let outdated = self.outdated.lock().unwrap_or_else(PoisonError::into_inner);
        let is_outdated = listed.is_some() && outdated.iter().flatten().any(|old| *old == place);
        let ordered = (!is_outdated).then_some(&contact.address);
        ordered.into_iter().chain(listed).chain(&contact.claimed).cloned().collect()
    }

    fn note_outdated(&self, seats: &[Seat]) {
        let place = |seat: &Seat| Some((seat.member.slot, seat.member.address.parse().ok()?));
        let places = Places::from_iter(seats.iter().filter(|seat| seat.is_wanted).filter_map(place));
        let mut outdated = self.outdated.lock().unwrap_or_else(PoisonError::into_inner);
        match &mut *outdated {
            Some(outdated) => outdated.retain(|old| places.contains(old)),
            None if places.is_empty() => {}
            None if self.have_all_moved(&places) => {
                tracing::warn!(
                    "--peers gives every member a new address, so the old ones are not called: order the new ones. If the \
                     list is wrong, correct it, or start with --join"
                );
                *outdated = Some(places);
            }
            None => *outdated = Some(Vec::new()),
        }
        let calls_all = outdated.as_ref().is_some_and(Vec::is_empty);
        drop(outdated);
        // Until then the list must count as new at every start.
        if calls_all
            && let Some(members) = &self.members
            && let Err(error) = members.note_peers(&self.listed)
        {
            tracing::error!(%error, "cannot note the list of --peers");
        }
    }

    /// Whether `--peers` is new, and has none of these places.
    fn have_all_moved(&self, places: &Places) -> bool {
        !self.listed.is_empty()
            && places.iter().all(|(slot, address)| self.listed(*slot) != Some(address))
            && self.members.as_ref().is_none_or(|members| !members.has_noted(&self.listed))
    }

    /// Where a node is.
    pub fn address(&self, node: NodeId) -> Option<String> {
        self.known.borrow().get(&node).map(|(contact, _)| contact.address.to_string())
    }

    /// Takes note of where a member says that it listens, until the catalogue says more.
    fn meet(&self, node: NodeId, volume: u128, address: &str) {
        let Ok(address) = address.parse() else { return };
        self.known.send_if_modified(|known| {
            let before = known.clone();
            known.retain(|_, (other, source)| other.address != address || *source == Source::List);
            if let Some((contact, _)) = known.get_mut(&node) {
                contact.claimed = (contact.address != address).then_some(address);
            } else if known.len() < MET_MAX {
                known.insert(node, (Contact { node, volume, address, claimed: None }, Source::Greeting));
            }
            *known != before
        });
    }

    /// Takes the brokers that the catalogue names, those that leave among them.
    pub fn follow(&self, seats: &[Seat]) {
        self.note_outdated(seats);
        self.known.send_if_modified(|known| {
            let before = known.clone();
            let (wanted, leaving): (Vec<&Seat>, Vec<&Seat>) = seats.iter().partition(|seat| seat.is_wanted);
            for seat in leaving.into_iter().chain(wanted) {
                // One that was founded without addresses is alone, and has nobody to talk to.
                if let Ok(address) = seat.member.address.parse() {
                    let claimed = known.get(&seat.node()).and_then(|(contact, source)| {
                        contact
                            .claimed
                            .clone()
                            .or_else(|| (*source == Source::Greeting).then(|| contact.address.clone()))
                    });
                    let claimed = claimed.filter(|claimed| *claimed != address);
                    let contact = Contact { node: seat.node(), volume: seat.member.volume, address, claimed };
                    known.retain(|_, (other, source)| {
                        other.address != contact.address || *source == Source::Greeting
                    });
                    known.insert(contact.node, (contact, Source::List));
                }
            }
            *known != before
        });
    }
}

/// What every connection needs to know.
#[derive(Debug)]
pub struct Cluster {
    /// This broker's place among those that found a cluster, and their list.
    place: Option<(NodeId, String)>,
    members: Members,
    contacts: Contacts,
    /// None: connections are plain, and anybody may say that he is a broker.
    tls: Option<Tls>,
    /// The node, once it runs.
    node: watch::Receiver<Option<NodeHandle>>,
}

impl Cluster {
    /// What this broker's connections rest on: its place where it founds a cluster, its members and its node.
    pub fn new(
        place: Option<(NodeId, String)>,
        members: Members,
        contacts: Contacts,
        tls: Option<Tls>,
        node: watch::Receiver<Option<NodeHandle>>,
    ) -> Self {
        Self { place, members, contacts, tls, node }
    }

    /// The number by which this broker calls itself, if it has one.
    fn own(&self) -> Option<NodeId> {
        let joined = self.members.joined().borrow().as_ref().map(|identity| identity.node);
        // One that lost its data has no name until it is called by a new one.
        joined.or_else(|| self.place().filter(|_| !self.members.is_lost()))
    }

    fn place(&self) -> Option<NodeId> {
        self.place.as_ref().map(|(place, _)| *place)
    }

    /// Asks for a new number for a node that lost its data. Every member that hears of it does so, and again until it is done.
    fn replace(&self, node: NodeId, volume: u128) {
        if let Some(handle) = self.node.borrow().clone() {
            let command = CatalogueCommand::ReplaceVolume { node, volume };
            tokio::spawn(async move { handle.request(Request::Catalogue(command)).await });
        }
    }
}

/// Talks to the other brokers until `stop` turns true: takes their messages for the node, once there is one, and brings
/// them what `outbox` holds.
pub async fn run(cluster: Cluster, listener: TcpListener, outbox: Outbox, mut stop: watch::Receiver<bool>) {
    let cluster = Arc::new(cluster);
    let mut accepting = JoinSet::new();
    accepting.spawn(accept::serve(cluster.clone(), listener));
    let mut known = cluster.contacts.known.subscribe();
    let mut links: BTreeMap<NodeId, (Contact, AbortOnDrop)> = BTreeMap::new();
    let mut own_address = None;
    loop {
        let now = known.borrow_and_update().clone();
        if let Some(address) = cluster.own().and_then(|own| cluster.contacts.address(own))
            && own_address.replace(address.clone()).is_some_and(|before| before != address)
        {
            // Only a greeting tells the others.
            links.clear();
        }
        links.retain(|node, (linked, _)| now.get(node).is_some_and(|(contact, _)| contact == linked));
        for (node, (contact, _)) in now {
            links.entry(node).or_insert_with(|| {
                let link = tokio::spawn(link::keep(cluster.clone(), contact.clone(), outbox.clone()));
                (contact, AbortOnDrop(link.abort_handle()))
            });
        }
        tokio::select! {
            // A sender that is gone means the same.
            _ = stop.wait_for(|stop| *stop) => break,
            changed = known.changed() => if changed.is_err() { break },
        }
    }
    drop(links);
    accepting.shutdown().await;
}

/// Ends a task with whoever holds it.
struct AbortOnDrop(AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[cfg(test)]
mod tests;
