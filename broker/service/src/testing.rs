//! Nodes with their storage and the service on them, for tests of what stands above.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

pub mod topics;

use std::path::Path;
use std::sync::Arc;

use cmq_base::testing::SOON;
use cmq_cluster::Rules;
use cmq_cluster::node::{self, Meeting};
use cmq_engine::catalogue::QueueEntry;
use cmq_replication::driver;
use cmq_replication::membership::upgrade::UPGRADE_WAIT_HOURS;
use cmq_replication::runtime::{Node, NodeHandle, Outlets};
use cmq_storage::budget::MemoryBudget;
use cmq_storage::disk::DiskStore;
use cmq_storage::options::{Options, Place};
use futures_util::future::join_all;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::sync::{oneshot, watch};
use tokio::time::timeout;

use crate::{Feed, Service};

const MEMORY_BYTES: u64 = 256 << 20;

/// Keeps the driver's thread from doing anything, until the result is dropped. Otherwise it may answer a call within its first poll.
#[allow(clippy::disallowed_methods, reason = "its work is meant to have no bound")]
pub async fn hold_driver(node: &NodeHandle) -> oneshot::Sender<()> {
    let (release, released) = oneshot::channel::<()>();
    let (holds, is_held) = oneshot::channel();
    let node = node.clone();
    tokio::spawn(async move { node.query(move |_| (holds.send(()), released.blocking_recv())).await });
    is_held.await.unwrap();
    release
}

/// The queues, each with its owner and its dead-letter queue where it has them, and `!` where it is closed.
pub fn shown(service: &Service) -> Vec<String> {
    let entries = service.queues().all();
    let show = |entry: &Arc<QueueEntry>| {
        let owner = entry.owner.as_ref().map_or(String::new(), |owner| format!(" by {}", owner.object));
        let target = entry.attributes.dead_letter.and_then(|policy| {
            let target = entries.iter().find(|target| target.id == policy.queue)?;
            Some(format!(" > {}", target.name))
        });
        let closed = if entry.attributes.closed { "!" } else { "" };
        format!("{}{closed}{}{owner}", entry.name, target.unwrap_or_default())
    };
    entries.iter().map(show).collect()
}

/// A node, most often of one replica. Without [`TestNode::end`] it runs until the tests are over.
pub struct TestNode {
    /// The service for the owner, who has every right.
    pub service: Service,
    /// The driver, for tests that bypass the service.
    pub handle: NodeHandle,
    node: Node,
    /// Where its data is a directory of its own.
    dir: Option<TempDir>,
    /// Where it is one of several: ends its connections when it goes.
    _stop: Option<watch::Sender<bool>>,
}

impl TestNode {
    /// Measures the backlogs of subscriptions, as the dispatcher does periodically.
    pub async fn measure_backlogs(&self) {
        self.service.cores.topics.measure_backlogs().await.unwrap();
    }

    /// Starts one on a directory of its own, and waits until it is ready.
    pub async fn start(shards: u16, rules: Rules) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let node = Self::start_in(&dir.path().join("data"), shards, rules).await;
        Self { dir: Some(dir), ..node }
    }

    /// Starts one on a directory that outlives it.
    pub async fn start_in(data: &Path, shards: u16, rules: Rules) -> Self {
        Self::start_as(data, driver::Config::standalone(shards, (1, [7; 32])), rules).await
    }

    /// The same with any configuration.
    pub async fn start_as(data: &Path, config: driver::Config, rules: Rules) -> Self {
        let budget = MemoryBudget::split(MEMORY_BYTES).unwrap();
        let store = DiskStore::open(&Options::new(data, budget)).unwrap();
        let feed = Feed::default();
        let (recovered, mut has_recovered) = watch::channel(false);
        let node =
            Node::start(config, store, budget.inbound as usize, Outlets::alone(feed.listener()), recovered)
                .unwrap();
        timeout(SOON, has_recovered.wait_for(|recovered| *recovered)).await.unwrap().unwrap();
        Self::serve(node, feed, rules)
    }

    /// Starts so many that found a cluster together, and waits until all are ready.
    pub async fn start_cluster(nodes: usize, rules: Rules) -> Vec<Self> {
        let listeners =
            join_all((0..nodes).map(|_| async { TcpListener::bind("127.0.0.1:0").await.unwrap() })).await;
        let addresses = listeners.iter().map(|listener| listener.local_addr().unwrap().to_string());
        let peers = Vec::from_iter(addresses).join(",");
        join_all(listeners.into_iter().map(|listener| Self::start_member(listener, &peers, rules))).await
    }

    /// Starts the one of the `peers` that listens there, and waits until their cluster is ready.
    pub async fn start_member(listener: TcpListener, peers: &str, rules: Rules) -> Self {
        let (peer_addr, dir) = (listener.local_addr().unwrap(), tempfile::tempdir().unwrap());
        let config = node::NodeOptions {
            data_dir: dir.path().join("data"),
            data_place: Place::Volume { cap: None },
            peers: peers.split(',').map(|peer| peer.parse().unwrap()).collect(),
            peer_addr,
            place: peers.split(',').position(|peer| peer == peer_addr.to_string()).map(|at| at as u64 + 1),
            cluster_id: None,
            shards: 3,
            state_bytes: cmq_storage::budget::STATE_BYTES_DEFAULT,
            scrub_interval: None,
            upgrade_wait_ms: UPGRADE_WAIT_HOURS * 3_600_000,
            farewell_ms: driver::FAREWELL_MS,
            is_clock_manual: false,
        };
        let (stop, stopped) = watch::channel(false);
        let (meeting, _talking) = Meeting::begin(&config, Some(listener), None, stopped).unwrap().unwrap();
        let (feed, budget) = (Feed::default(), MemoryBudget::split(MEMORY_BYTES).unwrap());
        let (recovered, mut has_recovered) = watch::channel(false);
        let peers = Some(meeting.join().await);
        let (node, _) = node::start(&config, budget, peers, feed.listener(), recovered).await.unwrap();
        timeout(SOON, has_recovered.wait_for(|recovered| *recovered)).await.unwrap().unwrap();
        Self { dir: Some(dir), _stop: Some(stop), ..Self::serve(node, feed, rules) }
    }

    fn serve(node: Node, feed: Feed, rules: Rules) -> Self {
        let handle = node.handle();
        let service = Service::new(handle.clone(), feed, rules);
        Self { service, handle, node, dir: None, _stop: None }
    }

    /// Stops it, and fails if it failed.
    pub async fn end(self) {
        self.handle.stop();
        tokio::task::spawn_blocking(move || self.node.join()).await.unwrap().unwrap();
        drop(self.dir);
    }
}
