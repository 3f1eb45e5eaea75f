//! Why a node does not start.

use std::net::SocketAddr;
use std::path::PathBuf;

use cmq_engine::catalogue::MEMBERS_MAX;
use cmq_peers::MembersError;
use cmq_replication::Fatal;
use cmq_storage::StoreError;

/// Why a node does not start, with the remedy.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the message of each variant describes it")]
pub enum NodeError {
    #[error(
        "{}: the volume is empty, and --cluster-id asks for cluster {wanted:032x}: mount the volume that holds it; if its \
         data is lost for good, leave --cluster-id out once to begin a new cluster", dir.display()
    )]
    NoCluster { dir: PathBuf, wanted: u128 },
    #[error(
        "--peers does not list this broker: one entry must be its --peer-addr {0}, or begin with this machine's host name"
    )]
    NotAmongPeers(SocketAddr),
    #[error(
        "--peers lists {0} different brokers: allowed are 2 to {MEMBERS_MAX}; leave it out for one that runs alone"
    )]
    PeerCount(usize),
    #[error("{}: the data is of a broker of a cluster: start it with --join, or with --peers as before", .0.display())]
    PeersLacking(PathBuf),
    #[error(transparent)]
    Members(#[from] MembersError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Fatal(#[from] Fatal),
    #[error("cannot {0}: {1}")]
    System(&'static str, std::io::Error),
}
