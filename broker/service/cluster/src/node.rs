//! The node of this process: its volume, the other brokers, the driver.

mod error;
mod options;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use cmq_engine::catalogue::{CatalogueEvent, MEMBERS_MAX, Member, Seat};
use cmq_net::tls::Tls;
use cmq_peers::{self as peers, Cluster, Contacts, Identity, Members, Outbox, is_of_cluster};
use cmq_replication::runtime::{Node, NodeHandle, Outlets, QueryError};
use cmq_replication::{NodeId, Reply, Request, driver};
use cmq_storage::StoreError;
use cmq_storage::budget::MemoryBudget;
use cmq_storage::disk::DiskStore;
use cmq_storage::offline::Guard;
use cmq_storage::options::Options;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};

use crate::replica::Replica;

pub use error::NodeError;
pub use options::NodeOptions;

/// Pause between two looks at the leaders.
const FORGET_PAUSE: Duration = Duration::from_millis(100);
/// One part in so many of a small volume is for the log that other members lack.
const KEPT_LOG_PART: u64 = 10;
/// Time for which a data directory that is in use is waited for. A pod that is deleted by force goes on beside its successor: for its
/// pause of 5 s, and then until it has stopped in order.
const IN_USE_WAIT: Duration = Duration::from_secs(20);
/// Pause between two looks at its lock.
const IN_USE_PAUSE: Duration = Duration::from_millis(50);

/// Waits until no process has the data open. After `kubectl delete --force`, the old pod runs for seconds beside the new one.
pub async fn wait_until_unused(dir: &Path) -> Result<(), StoreError> {
    // Whatever else is wrong is said when the volume is opened.
    let is_in_use = || matches!(Guard::take(dir), Err(StoreError::InUse(_)));
    if !is_in_use() {
        return Ok(());
    }
    tracing::warn!("another process has the data open; waits for it to end");
    let until = Instant::now() + IN_USE_WAIT;
    while is_in_use() {
        if Instant::now() > until {
            return Err(StoreError::InUse(dir.display().to_string()));
        }
        sleep(IN_USE_PAUSE).await;
    }
    Ok(())
}

/// A broker that talks to others, and may not belong to a cluster yet.
pub struct Meeting {
    /// The membership that is stored on the volume.
    pub members: Members,
    outbox: Outbox,
    contacts: Contacts,
    /// Tells the connections of the node, once it runs.
    node: watch::Sender<Option<NodeHandle>>,
}

impl Meeting {
    /// Begins to talk to the other brokers; None: this broker runs alone.
    pub fn begin(
        config: &NodeOptions,
        listener: Option<TcpListener>,
        tls: Option<Tls>,
        stop: watch::Receiver<bool>,
    ) -> Result<Option<(Self, JoinHandle<()>)>, NodeError> {
        let dir = &config.data_dir;
        let Some(listener) = listener else {
            return if is_of_cluster(dir) { Err(NodeError::PeersLacking(dir.clone())) } else { Ok(None) };
        };
        let list: Vec<String> = config.peers.iter().map(ToString::to_string).collect();
        let place = if list.is_empty() {
            None
        } else {
            let different = BTreeSet::from_iter(&list).len();
            if different != list.len() || !(2..=MEMBERS_MAX).contains(&different) {
                return Err(NodeError::PeerCount(different));
            }
            Some(config.place.ok_or(NodeError::NotAmongPeers(config.peer_addr))?)
        };
        let members =
            Members::open(dir, place.map(|place| (place, list.len())), u128::from_be_bytes(random()?))?;
        let (outbox, contacts) = (Outbox::default(), Contacts::open(members.clone(), &config.peers));
        let (node, running) = watch::channel(None);
        let place = place.map(|place| (place, list.join(",")));
        let cluster = Cluster::new(place, members.clone(), contacts.clone(), tls, running);
        let talking = tokio::spawn(peers::run(cluster, listener, outbox.clone(), stop));
        Ok(Some((Self { members, outbox, contacts, node }, talking)))
    }

    /// What this broker lacks before it can serve, and what to do about it; None: nothing.
    pub fn lacks(&self) -> Option<&'static str> {
        if self.members.is_lost() {
            return Some(
                "this broker gets the data of the others of its cluster, and most of them must be there; retry",
            );
        }
        let has_begun = self.members.joined().borrow().is_some();
        let why = "this broker is in no cluster yet: start all brokers of --peers, or with --join run `cmq members add` \
                   or `cmq members replace` against a member; retry";
        (!has_begun).then_some(why)
    }

    /// Waits until this broker belongs to a cluster.
    pub async fn join(self) -> Peers {
        let mut joined = self.members.joined();
        let volume = format!("{:032x}", self.members.volume());
        if self.members.is_lost() {
            tracing::warn!(
                volume,
                "does not use its own data, and waits for the other brokers to get theirs"
            );
        } else if joined.borrow().is_none() {
            tracing::info!(
                volume,
                "waits for the other brokers of --peers, or with --join for `cmq members add` or `cmq members replace`"
            );
        }
        let identity = match joined.wait_for(Option::is_some).await {
            Ok(identity) => identity.clone().expect("it was waited for"),
            // `members` has the sender.
            Err(_) => std::future::pending().await,
        };
        Peers { identity, meeting: self }
    }
}

/// The other brokers of a cluster, and who this one is among them.
pub struct Peers {
    identity: Identity,
    meeting: Meeting,
}

impl Peers {
    fn founders(&self) -> Vec<NodeId> {
        self.identity.founders.iter().map(|(node, _)| *node).collect()
    }

    /// The founders as the catalogue will know them.
    fn members(&self) -> Vec<Member> {
        let member = |(node, volume): &(NodeId, u128)| {
            let address = self.meeting.contacts.address(*node).unwrap_or_default();
            Member { slot: Seat::slot_of(*node), volume: *volume, address: address.into(), zone: "".into() }
        };
        self.identity.founders.iter().map(member).collect()
    }
}

/// Opens the volume and starts the node on it. `recovered` turns true when it can serve.
///
/// # Errors
/// The volume cannot be opened, or belongs to another cluster.
pub async fn start(
    config: &NodeOptions,
    budget: MemoryBudget,
    peers: Option<Peers>,
    on_event: impl Fn(CatalogueEvent) + Send + 'static,
    recovered: watch::Sender<bool>,
) -> Result<(Node, DiskStore), NodeError> {
    let config = config.clone();
    // Opening a volume takes seconds of disk work.
    let open = move || open(&config, budget, peers, on_event, recovered);
    tokio::task::spawn_blocking(open)
        .await
        .map_err(|error| NodeError::System("open the volume", error.into()))?
}

fn open(
    config: &NodeOptions,
    budget: MemoryBudget,
    peers: Option<Peers>,
    on_event: impl Fn(CatalogueEvent) + Send + 'static,
    recovered: watch::Sender<bool>,
) -> Result<(Node, DiskStore), NodeError> {
    if let Some(wanted) = config.cluster_id.filter(|_| !DiskStore::is_in(&config.data_dir)) {
        // A broker that runs alone has made no files yet, which a restore would take for data.
        return Err(NodeError::NoCluster { dir: config.data_dir.clone(), wanted });
    }
    let scrub_interval = config.scrub_interval;
    let options =
        Options { place: config.data_place, scrub_interval, ..Options::new(&config.data_dir, budget) };
    let store = DiskStore::open(&options)?;
    let cluster_id = u128::from_be_bytes(random()?).max(1);
    let alone = driver::Config::standalone(config.shards, (cluster_id, random()?));
    let driver = driver::Config {
        node: peers.as_ref().map_or(alone.node, |peers| peers.identity.node),
        founders: peers.as_ref().map_or_else(|| alone.founders.clone(), Peers::founders),
        members: peers.as_ref().map_or_else(|| alone.members.clone(), Peers::members),
        cluster_id: config.cluster_id,
        upgrade_wait_ms: config.upgrade_wait_ms,
        farewell_ms: config.farewell_ms,
        accepts_loss: peers.as_ref().is_some_and(|peers| peers.meeting.members.accepts_loss()),
        seed: u64::from_be_bytes(random()?),
        body_bytes: budget.head_cache as usize,
        page_bytes: budget.pages as usize,
        state_bytes: config.state_bytes as usize,
        log_bytes: alone.log_bytes.min(store.total_bytes() / KEPT_LOG_PART),
        is_clock_manual: config.is_clock_manual,
        ..alone
    };
    let outlets = match &peers {
        None => Outlets::alone(on_event),
        Some(Peers { meeting: Meeting { members, outbox, contacts, .. }, .. }) => {
            let (members, outbox, contacts) = (members.clone(), outbox.clone(), contacts.clone());
            let events = move |event| {
                if let CatalogueEvent::Members(seats) = &event {
                    contacts.on_seats(seats);
                    if let Err(error) = members.on_seats(seats) {
                        tracing::error!(%error, "cannot note that there are other brokers");
                    }
                }
                on_event(event);
            };
            let messages = move |messages| outbox.send(messages);
            Outlets { events: Box::new(events), messages: Box::new(messages) }
        }
    };
    let node = Node::start(driver, store.clone(), budget.inbound as usize, outlets, recovered)?;
    if let Some(peers) = peers {
        peers.meeting.node.send_replace(Some(node.handle()));
    }
    Ok((node, store))
}

/// Deletes the data with which this broker was before it was taken in anew, once it hears the leader of every group. Each of them
/// took it in by a majority that had no need of that data.
pub async fn forget_replaced(node: NodeHandle, dir: PathBuf) {
    let replica = Replica::new(node.clone());
    loop {
        // Only the newest catalogue names all groups.
        let knows_groups = node.request(Request::Refresh).await == Reply::Refreshed;
        match replica.terms().await.map(|terms| terms.iter().all(Option::is_some)) {
            Ok(true) if knows_groups => break,
            Ok(_) | Err(QueryError::Busy | QueryError::Hangs) => sleep(FORGET_PAUSE).await,
            Err(QueryError::Stopping) => return,
        }
    }
    match tokio::task::spawn_blocking(move || DiskStore::delete_aside(&dir)).await {
        Ok(Ok(())) => tracing::info!("the others have all data: what this broker had before is deleted"),
        Ok(Err(error)) => tracing::error!(%error, "cannot delete the data that this broker had before"),
        Err(_) => {}
    }
}

/// Random bytes from the operating system.
pub fn random<const N: usize>() -> Result<[u8; N], NodeError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes)
        .map_err(|error| NodeError::System("get random bytes", std::io::Error::other(error.to_string())))?;
    Ok(bytes)
}
