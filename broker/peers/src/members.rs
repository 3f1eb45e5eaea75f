//! What a volume remembers of its cluster, so that an empty one never takes the place of one that was lost.
//!
//! A broker whose disk is gone has forgotten for whom it voted and what it acknowledged. If it went on under its old number,
//! two empty disks beside a full one could outvote it. So every volume has a random number. A cluster begins only on the empty
//! volumes that `--peers` names, all at once, or on one: by an order, or because a broker ran alone on it. Every other volume
//! gets a number as a node when a member invites it.
//!
//! A broker whose data cannot be trusted any more asks for such an invitation by itself. Its volume gets another number, and its old
//! data is set aside.

mod file;
mod survivor;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use cmq_engine::catalogue::Seat;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;

use super::PeerAddress;
use super::hello::Card;
use cmq_replication::NodeId;
use cmq_storage::StoreError;
use cmq_storage::disk::DiskStore;
use cmq_storage::offline::{Guard, sync_names};
use file::Memory;
pub use survivor::Survivor;

/// Why this broker cannot be part of the cluster.
#[derive(Debug, thiserror::Error)]
pub enum MembersError {
    /// The file cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The file holds something else.
    #[error("{}: expected what cmq-broker writes there: lines that begin with volume, node, founder, peer, others, trusted and anew", .0.display())]
    Damaged(PathBuf),
    /// The volume has data, and is of no cluster.
    #[error(
        "{}: the data is of a broker that runs alone, and --peers begins a cluster on empty volumes: start with --join instead, \
         and add the other members with `cmq members add`", .0.display()
    )]
    OfLoneBroker(PathBuf),
    /// The volume is of another member than `--peers` says.
    #[error(
        "{}: the data is of the member in slot {slot}, and --peers has this broker as number {place}: list the addresses in the \
         order of the slots, with any unused one for a slot without a member; or start with --join; or mount the right \
         volume", dir.display()
    )]
    OtherPlace {
        /// The data directory.
        dir: PathBuf,
        /// The slot of its member.
        slot: u8,
        /// The place of this broker in the list, from 1.
        place: NodeId,
    },
    /// The volume was of a cluster, and is empty.
    #[error(
        "{}: the data of this broker is gone, and only its number is left: mount the volume that has it. If it is lost, delete \
         the directory, start with --join, and run `cmq members replace` against another member", .0.display()
    )]
    DataGone(PathBuf),
}

/// Other members that can go on without one: of two members one alone votes, and the other may lack what it has.
const OTHERS_MIN: usize = 2;

/// A founder: its number as a node, and its volume.
pub(super) type Founder = (NodeId, u128);

/// Who this broker is in its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// Its number as a node.
    pub node: NodeId,
    /// The nodes that the cluster began with.
    pub founders: Vec<Founder>,
}

impl Identity {
    /// Of a broker that begins a cluster by itself.
    fn first(node: NodeId, volume: u128) -> Self {
        Self { node, founders: vec![(node, volume)] }
    }
}

#[derive(Debug)]
struct State {
    /// What is written down; for data that cannot be trusted, what will be when the others have taken it in.
    memory: Memory,
    /// Of a cluster that is to be founded: the volumes of all its brokers, None where it is not known yet.
    candidates: Vec<Option<u128>>,
    /// Keeps other processes off the directory until this broker has joined, and its store takes the lock.
    guard: Option<Guard>,
}

/// What the volume of this broker remembers; cheap to clone.
#[derive(Clone, Debug)]
pub struct Members {
    dir: PathBuf,
    volume: u128,
    /// The number that this volume had, if its data could not be trusted when this process began.
    replaces: Option<u128>,
    state: Arc<Mutex<State>>,
    joined: watch::Sender<Option<Identity>>,
}

impl Members {
    /// Reads what a data directory knows. A volume without a number gets `fresh`; if a lone broker left its data there, it is
    /// the first of a cluster from now on. With `place`, this is the broker of that number among so many that found a cluster
    /// together, on empty volumes.
    ///
    /// # Errors
    /// Another process uses the directory, the file cannot be read or written, the volume has data where it must be empty, lost
    /// what it had, or is of another place.
    pub fn open(dir: &Path, place: Option<(NodeId, usize)>, fresh: u128) -> Result<Self, MembersError> {
        let guard = Guard::create(dir)?;
        let memory = match Memory::read(dir)? {
            Some(memory) => memory,
            None => {
                let has_data = DiskStore::is_in(dir);
                if has_data && place.is_some() {
                    return Err(MembersError::OfLoneBroker(dir.to_owned()));
                }
                let identity = has_data.then(|| Identity::first(1, fresh));
                if has_data {
                    tracing::warn!("begins a cluster with the data of a broker that ran alone");
                }
                let memory = Memory::new(fresh, identity);
                memory.write(dir)?;
                memory
            }
        };
        let slot = memory.identity.as_ref().map(|identity| Seat::slot_of(identity.node));
        if let Some((slot, (place, _))) =
            slot.zip(place).filter(|(slot, (place, _))| NodeId::from(*slot) != *place)
        {
            return Err(MembersError::OtherPlace { dir: dir.to_owned(), slot, place });
        }
        let replaces = memory.anew.map(|_| memory.volume);
        let memory = memory.anew.map(|volume| memory.renewed(volume, None)).unwrap_or(memory);
        let (volume, identity) = (memory.volume, &memory.identity);
        if !DiskStore::is_in(dir) {
            if identity.is_some() {
                return Err(MembersError::DataGone(dir.to_owned()));
            }
            // Before it belongs to a cluster: so its data is gone if there is none when it does.
            DiskStore::prepare(dir)?;
        }
        // Its cluster has begun already.
        let candidates = match place.filter(|_| replaces.is_none()) {
            Some((own, count)) => (1..=count as NodeId).map(|node| (node == own).then_some(volume)).collect(),
            None => Vec::new(),
        };
        let (joined, _) = watch::channel(identity.clone());
        let guard = identity.is_none().then_some(guard);
        let state = Arc::new(Mutex::new(State { memory, candidates, guard }));
        Ok(Self { dir: dir.to_owned(), volume, replaces, state, joined })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn remember(&self, state: &mut State, memory: Memory) -> Result<(), StoreError> {
        if memory != state.memory {
            memory.write(&self.dir)?;
            state.memory = memory;
        }
        Ok(())
    }

    /// Number of this volume.
    pub fn volume(&self) -> u128 {
        self.volume
    }

    /// The volume of the first founder, which all members of a cluster share; None: this broker belongs to none.
    pub fn founder(&self) -> Option<u128> {
        self.card().founders.first().map(|(_, volume)| *volume)
    }

    /// Whether this broker founded its cluster by itself, and has too few other members to share the vote.
    pub fn is_sole_founder(&self) -> bool {
        matches!(self.card().founders[..], [(_, volume)] if volume == self.volume)
            && !self.lock().memory.has_others
    }

    /// Holds who this broker is, once it belongs to a cluster.
    pub fn joined(&self) -> watch::Receiver<Option<Identity>> {
        self.joined.subscribe()
    }

    /// Who this broker is now. A borrow of [`Self::joined`] that is held across another method would deadlock with the joining.
    pub fn identity(&self) -> Option<Identity> {
        self.joined.borrow().clone()
    }

    /// Whether the data of this broker cannot be trusted, and the other members have not taken it in anew yet.
    pub fn is_lost(&self) -> bool {
        self.replaces.is_some() && self.lock().memory.identity.is_none()
    }

    /// Whether a person let this broker go on with data that could not be trusted, and it has not caught up since.
    pub fn accepts_loss(&self) -> bool {
        self.lock().memory.accepts_loss
    }

    /// Takes note that this broker has all that the others have: a loss that was accepted does not cover a later one. Until then
    /// every start must know of it, for the others have forgotten how far this one had come.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn caught_up(&self) -> Result<(), StoreError> {
        let mut state = self.lock();
        let memory = Memory { accepts_loss: false, ..state.memory.clone() };
        self.remember(&mut state, memory)
    }

    /// Whether this list is the one that was last given to [`Self::note_peers`], perhaps before a restart.
    pub(super) fn has_noted(&self, peers: &[PeerAddress]) -> bool {
        self.lock().memory.peers == peers
    }

    /// Takes note of `--peers`. The broker must belong to a cluster.
    pub(super) fn note_peers(&self, peers: &[PeerAddress]) -> Result<(), StoreError> {
        let mut state = self.lock();
        let memory = Memory { peers: peers.to_vec(), ..state.memory.clone() };
        self.remember(&mut state, memory)
    }

    /// Whether this volume is to take the place of one whose data cannot be trusted.
    pub(super) fn replaces(&self, volume: u128) -> bool {
        self.replaces == Some(volume) && self.is_lost()
    }

    /// Takes note of whether there are other members that could go on without this one.
    ///
    /// # Errors
    /// It cannot be written.
    pub fn on_seats(&self, seats: &[Seat]) -> Result<(), StoreError> {
        let mut state = self.lock();
        let Some(identity) = &state.memory.identity else { return Ok(()) };
        // A newcomer reads of the node before it in its slot.
        let others =
            seats.iter().filter(|seat| seat.is_wanted && seat.member.slot != Seat::slot_of(identity.node));
        let has_others = others.count() >= OTHERS_MIN;
        // Who leaves keeps a seat. So with fewer seats, the rows are from before the others came.
        if !has_others && seats.len() <= OTHERS_MIN {
            return Ok(());
        }
        let memory = Memory { has_others, ..state.memory.clone() };
        self.remember(&mut state, memory)
    }

    /// Begins a cluster of this broker alone, as the node of a number. Doing it twice is doing it once.
    ///
    /// # Errors
    /// What is learned cannot be written.
    pub fn found(&self, node: NodeId) -> Result<(), StoreError> {
        let mut state = self.lock();
        if state.memory.identity.is_some() {
            return Ok(());
        }
        self.join(&mut state, Identity::first(node, self.volume))
    }

    fn join(&self, state: &mut State, identity: Identity) -> Result<(), StoreError> {
        if self.replaces.is_some() {
            let guard = state.guard.as_ref().expect("it is held until this broker has joined");
            // A group that takes this broker in without the others may need it yet.
            DiskStore::set_aside(&self.dir, guard)?;
        }
        self.remember(state, state.memory.renewed(self.volume, Some(identity.clone())))?;
        tracing::info!(
            node = identity.node,
            founders = identity.founders.len(),
            "belongs to a cluster from now on"
        );
        state.guard = None;
        self.joined.send_replace(Some(identity));
        Ok(())
    }

    /// What this broker tells others of itself.
    pub(super) fn card(&self) -> Card {
        let founders = self
            .lock()
            .memory
            .identity
            .as_ref()
            .map(|identity| identity.founders.clone())
            .unwrap_or_default();
        Card { volume: self.volume, founders }
    }

    /// Takes note of what the broker at a place in `--peers` says of itself, before a cluster is founded.
    ///
    /// # Errors
    /// In words for both sides: the two cannot be of one cluster. Or what was learned cannot be written.
    pub(super) fn meet(&self, peer: NodeId, card: &Card) -> Result<(), String> {
        let mut state = self.lock();
        if let Some(identity) = &state.memory.identity {
            let is_of_it = card.founders == identity.founders
                || card.founders.is_empty() && identity.founders.contains(&(peer, card.volume));
            let reason = || {
                format!(
                    "the volume of broker {peer} is not one that its cluster was founded with: if its data is lost, start it \
                     with --join, and run `cmq members replace {peer}` (docs/cluster.md#a-volume-is-lost)"
                )
            };
            return if is_of_it { Ok(()) } else { Err(reason()) };
        }
        let Some(own) = state.candidates.iter().position(|volume| *volume == Some(self.volume)) else {
            return Err(
                "this broker runs with --join, and waits for `cmq members add` or `cmq members replace`"
                    .into(),
            );
        };
        if !card.founders.is_empty() {
            let own = (own as NodeId + 1, self.volume);
            if !card.founders.contains(&own) {
                let reason = format!(
                    "broker {peer} is of a cluster that was founded without this volume of broker {0}: if its data is lost, \
                     start it with --join instead of --peers, and run `cmq members replace {0}` against another member",
                    own.0
                );
                return Err(reason);
            }
            let identity = Identity { node: own.0, founders: card.founders.clone() };
            return self.join(&mut state, identity).map_err(|error| error.to_string());
        }
        if (1..).zip(&state.candidates).any(|(other, volume)| other != peer && *volume == Some(card.volume)) {
            return Err(format!(
                "the data directory of broker {peer} is a copy of another one: empty both, and start again"
            ));
        }
        if let Some(volume) = state.candidates.get_mut(peer as usize - 1) {
            *volume = Some(card.volume);
        }
        let known: Option<Vec<u128>> = state.candidates.iter().copied().collect();
        match known {
            None => Ok(()),
            Some(volumes) => {
                let identity = Identity { node: own as NodeId + 1, founders: (1..).zip(volumes).collect() };
                self.join(&mut state, identity).map_err(|error| error.to_string())
            }
        }
    }

    /// A member of a cluster calls this broker by a number. An empty volume that it means takes the number.
    ///
    /// # Errors
    /// In words for both sides: another broker is meant, or another cluster.
    pub(super) fn answer_to(&self, node: NodeId, volume: u128, card: &Card) -> Result<(), String> {
        let mut state = self.lock();
        match &state.memory.identity {
            Some(identity) if card.founders != identity.founders => {
                Err("the two brokers are of different clusters: to move one to the other's, start it on an empty volume".into())
            }
            Some(identity) if identity.node != node => {
                let advice = match [node, identity.node].map(Seat::slot_of) {
                    [wanted, own] if wanted == own => {
                        "if this lasts, check the list of `cmq members`; if that is right, start the one that answers on an empty \
                         directory, and run `cmq members replace`"
                    }
                    _ => "a volume keeps its slot, so check `cmq members`, DNS, and which volume is mounted where; delete nothing yet",
                };
                Err(format!("node {node} is wanted, and node {} answers: {advice}", identity.node))
            }
            Some(_) => Ok(()),
            None if volume != self.volume || card.founders.is_empty() => Err(format!(
                "another volume is wanted: this one is {:032x}, and belongs to no cluster; if the old one is lost, run \
                 `cmq members replace {}` against another member (docs/cluster.md#a-volume-is-lost). In Kubernetes, the \
                 operator does that",
                self.volume,
                Seat::slot_of(node)
            )),
            None => {
                let identity = Identity { node, founders: card.founders.clone() };
                self.join(&mut state, identity).map_err(|error| error.to_string())
            }
        }
    }
}

/// Whether a data directory belongs to a cluster, or waits for one.
pub fn is_of_cluster(dir: &Path) -> bool {
    Memory::path(dir).exists()
}

/// Makes the data of a broker that ran alone what it was before [`Members::open`]. Its catalogue must not have got members since.
///
/// # Errors
/// The file cannot be deleted.
pub fn stay_alone(dir: &Path) -> Result<(), StoreError> {
    std::fs::remove_file(Memory::path(dir))
        .map_err(|error| StoreError::Io("delete a file", error.to_string()))?;
    sync_names(dir)
}

/// The node that the broker of a directory is; None: it belongs to no cluster.
///
/// # Errors
/// The file cannot be read.
pub fn node_of(dir: &Path) -> Result<Option<NodeId>, MembersError> {
    Ok(Memory::read(dir)?.and_then(|memory| memory.identity).map(|identity| identity.node))
}

/// What the file of a directory says of other brokers. It is still right when the rows that name them are lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Others {
    /// This broker has begun by itself, and has at most one other.
    Unknown,
    /// It has joined others, or has begun with them. At most one of them is left.
    Former,
    /// Others can go on without it.
    Present,
}

/// What the broker of a directory remembers of others.
///
/// # Errors
/// The file cannot be read.
pub fn others(dir: &Path) -> Result<Others, MembersError> {
    Ok(match Memory::read(dir)? {
        Some(Memory { has_others: true, .. }) => Others::Present,
        Some(Memory { identity: Some(Identity { node, founders }), .. })
            if founders.iter().any(|(founder, _)| *founder != node) =>
        {
            Others::Former
        }
        _ => Others::Unknown,
    })
}

/// Lets the broker of a directory whose data cannot be trusted ask the other members for theirs, at its next start: as the volume of
/// the number `fresh`. Says whether it does; a broker without others has only its own data.
///
/// # Errors
/// The file cannot be read or written.
pub fn begin_anew(dir: &Path, fresh: u128) -> Result<bool, MembersError> {
    let memory = Memory::read(dir)?.filter(|memory| memory.has_others && memory.anew.is_none());
    let Some(memory) = memory else { return Ok(false) };
    Memory { anew: Some(fresh), accepts_loss: false, ..memory }.write(dir)?;
    Ok(true)
}

/// Whether the broker of a directory is to ask the other members for their data.
///
/// # Errors
/// The file cannot be read.
pub fn begins_anew(dir: &Path) -> Result<bool, MembersError> {
    Ok(Memory::read(dir)?.is_some_and(|memory| memory.anew.is_some()))
}

/// The data of a directory was repaired: its broker goes on with it.
///
/// # Errors
/// The file cannot be read or written.
pub fn trust_again(dir: &Path) -> Result<(), MembersError> {
    match Memory::read(dir)? {
        Some(memory) => Ok(Memory { anew: None, accepts_loss: true, ..memory }.write(dir)?),
        None => Ok(()),
    }
}
