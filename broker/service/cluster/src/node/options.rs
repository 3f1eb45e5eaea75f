//! The settings of a node.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use cmq_peers::PeerAddress;
use cmq_storage::options::Place;
use cmq_storage::{StoreError, free_bytes_once_open};

/// What a node needs of the broker's flags.
#[derive(Clone, Debug)]
pub struct NodeOptions {
    /// The volume.
    pub data_dir: PathBuf,
    /// What that directory is.
    pub data_place: Place,
    /// The initial members; empty for a broker that runs alone or joins.
    pub peers: Vec<PeerAddress>,
    /// Where this node listens for the others.
    pub peer_addr: SocketAddr,
    /// This node's position in `peers`, counted from 1.
    pub place: Option<u64>,
    /// The cluster that the volume must belong to.
    pub cluster_id: Option<u128>,
    /// Shards of a new cluster.
    pub shards: u16,
    /// See [`cmq_replication::driver::Config::state_bytes`].
    pub state_bytes: u64,
    /// Time between two scrubs of the volume; None: never.
    pub scrub_interval: Option<Duration>,
    /// How long all members must support a newer engine version before it is raised.
    pub upgrade_wait_ms: u64,
    /// See [`cmq_replication::driver::Config::farewell_ms`].
    pub farewell_ms: u64,
    /// Whether queue time advances only by admin calls.
    pub is_clock_manual: bool,
}

impl NodeOptions {
    /// The free space of a volume that is not open yet. It blocks.
    ///
    /// # Errors
    /// The file system does not answer.
    pub fn free_bytes(&self) -> Result<u64, StoreError> {
        free_bytes_once_open(&self.data_dir, self.data_place)
    }
}
