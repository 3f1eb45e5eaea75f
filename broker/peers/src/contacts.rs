//! Where the other brokers are: by `--peers`, by the catalogue, and by their own word.

use std::collections::BTreeMap;
use std::sync::Arc;

use cmq_engine::catalogue::Seat;
use cmq_replication::NodeId;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::{Members, PeerAddress};

/// Where a node is, and which volume is expected there; 0: any.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Contact {
    pub(super) node: NodeId,
    pub(super) volume: u128,
    pub(super) address: PeerAddress,
    /// Where it says that it is, if that is elsewhere. The entry that tells of a move can only come when its leader gets answers.
    pub(super) claimed: Option<PeerAddress>,
}

/// Who said where a node is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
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
    pub(super) known: watch::Sender<BTreeMap<NodeId, (Contact, Source)>>,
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
    pub(super) fn addresses(&self, contact: &Contact) -> Vec<PeerAddress> {
        let place = (Seat::slot_of(contact.node), contact.address.clone());
        let listed = self.listed(place.0).filter(|listed| **listed != contact.address);
        let outdated = self.outdated.lock();
        let is_outdated = listed.is_some() && outdated.iter().flatten().any(|old| *old == place);
        let ordered = (!is_outdated).then_some(&contact.address);
        ordered.into_iter().chain(listed).chain(&contact.claimed).cloned().collect()
    }

    /// Where `--peers` and the catalogue have the member in a node's slot. What a caller has said of itself is not among them.
    pub(super) fn given_addresses(&self, node: NodeId) -> Vec<PeerAddress> {
        let known = self.known.borrow().clone();
        let given = known.into_values().filter(|(contact, source)| {
            *source == Source::List && Seat::slot_of(contact.node) == Seat::slot_of(node)
        });
        given.flat_map(|(contact, _)| self.addresses(&Contact { claimed: None, ..contact })).collect()
    }

    fn note_outdated(&self, seats: &[Seat]) {
        let place = |seat: &Seat| Some((seat.member.slot, seat.member.address.parse().ok()?));
        let places = Places::from_iter(seats.iter().filter(|seat| seat.is_wanted).filter_map(place));
        let mut outdated = self.outdated.lock();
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
    pub(super) fn meet(&self, node: NodeId, volume: u128, address: &str) {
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
    pub fn on_seats(&self, seats: &[Seat]) {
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
