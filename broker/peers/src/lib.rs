//! Connections between the brokers of a cluster.
//!
//! Each broker sends only on connections that it opened itself, so there is no race over who dials, and a way that works in
//! one direction shows as what it is. Order and arrival are not promised: the layers above repeat what matters.
//!
//! This crate owns who may connect, the frames and the outboxes. It never decides by the content of a message. Start at [`run`].

mod accept;
mod admission;
mod contacts;
mod frames;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod hello;
mod link;
mod liveness;
mod members;
mod outbox;
mod stream;
pub(crate) mod wire;

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use cmq_engine::catalogue::CatalogueCommand;
use cmq_net::tls::Tls;
use cmq_replication::runtime::NodeHandle;
use cmq_replication::{NodeId, Request};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::{AbortHandle, JoinSet};

use contacts::Contact;
use liveness::Liveness;

pub use accept::{GREETING_WITHIN, GREETINGS_MAX};
pub use contacts::Contacts;
pub use frames::{PIECE_BYTES, PIECE_WITHIN, WRITTEN_WITHIN};
pub use liveness::CONFIRMED_WITHIN;
pub use members::{
    Identity, Members, MembersError, Others, Survivor, begin_anew, begins_anew, is_of_cluster, node_of,
    others, stay_alone, trust_again,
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

/// What every connection needs to know.
#[derive(Debug)]
pub struct Cluster {
    /// This broker's place among those that found a cluster, and their list.
    place: Option<(NodeId, String)>,
    members: Members,
    contacts: Contacts,
    liveness: Liveness,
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
        Self { place, members, contacts, liveness: Liveness::default(), tls, node }
    }

    /// The number by which this broker calls itself, if it has one.
    fn own(&self) -> Option<NodeId> {
        let joined = self.members.identity().map(|identity| identity.node);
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
