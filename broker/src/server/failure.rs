//! Why a broker does not start, or ends, in words that say what to do.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use cmq_cluster::node::NodeError;
use cmq_cluster::types::ServiceError;
use cmq_manifests::ManifestError;
use cmq_net::tls;
use cmq_peers::MembersError;
use cmq_replication::Fatal;
use cmq_service::QuotaFileError;
use cmq_storage::StoreError;
use cmq_topics::envelope::key::KeyError;

use super::anonymous::OpenPorts;
use crate::container::NoVolume;

/// Why the broker cannot start, or cannot go on.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Failure {
    #[error("cannot listen on {addr} (--{flag}-addr): {source}{}", remedy(source))]
    Listen { flag: &'static str, addr: SocketAddr, source: std::io::Error },
    #[error(transparent)]
    OpenPorts(#[from] OpenPorts),
    #[error(transparent)]
    NoVolume(#[from] NoVolume),
    #[error(transparent)]
    Access(#[from] cmq_access::Error),
    #[error(transparent)]
    AccessSettings(#[from] cmq_access::settings::SettingsError),
    #[error(
        "--identity would send tokens and keys over the network in clear text: add --client-tls, or behind a service mesh --identity-allow-plain-http"
    )]
    IdentityWithoutTls,
    #[error("--deny would refuse nobody, because calls are not signed: add --identity or --access-keys")]
    DenyWhileOpen,
    #[error(transparent)]
    Quotas(#[from] QuotaFileError),
    #[error(transparent)]
    Tls(#[from] tls::Error),
    #[error(transparent)]
    SigningKey(#[from] KeyError),
    #[error(
        "{}: the volume is of cluster {found:032x}, and --cluster-id asks for {wanted:032x}: mount the right volume, or leave \
         --cluster-id out to use this one", dir.display()
    )]
    OtherCluster { dir: PathBuf, found: u128, wanted: u128 },
    #[error("{}: the broker cannot read the volume's cluster id, and --cluster-id asks for one: {error}", dir.display())]
    UnknownCluster { dir: PathBuf, error: ServiceError },
    #[error("no shard was added, because --shards is too high: {0}")]
    TooManyShards(ServiceError),
    #[error(transparent)]
    Node(NodeError),
    #[error(
        "the limit of open files is {0}, and leaves none for clients: raise it to 4096 or more (ulimit -n, LimitNOFILE)"
    )]
    Descriptors(u64),
    #[error("--clock manual is for a broker that runs alone: leave out --peers and --join")]
    ClockOfMany,
    #[error(
        "--manifests is for a broker that runs alone, because several would undo each other's files: leave it out, and declare the \
         queues with `cmq apply` (docs/on-call.md#change-a-setting)"
    )]
    ManifestsOfMany,
    /// The node itself says why, when it is joined.
    #[error("the broker ended before it could serve")]
    NodeEnded,
    #[error("cannot force a new cluster: {0}")]
    Force(#[from] cmq_recovery::repair::force::ForceError),
    #[error(transparent)]
    Members(#[from] MembersError),
    #[error(transparent)]
    Manifests(#[from] ManifestError),
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Fatal(#[from] Fatal),
    #[error("cannot {0}: {1}")]
    System(&'static str, std::io::Error),
}

impl From<NodeError> for Failure {
    /// Errors of storage and replication get the same treatment at the start as later.
    fn from(error: NodeError) -> Self {
        match error {
            NodeError::Store(error) => Self::Store(error),
            NodeError::Fatal(error) => Self::Fatal(error),
            error => Self::Node(error),
        }
    }
}

fn remedy(error: &std::io::Error) -> &'static str {
    match error.kind() {
        std::io::ErrorKind::AddrInUse => {
            "; stop the program that uses it, perhaps another broker, or choose another port"
        }
        _ => "",
    }
}

impl Failure {
    /// Whether the data of this broker is damaged, lacks something, or differs from that of others.
    pub(crate) fn is_of_data(&self) -> bool {
        match self {
            Self::Store(error) | Self::Fatal(Fatal::Store(error)) => error.is_damage(),
            Self::Fatal(Fatal::LostTail { .. } | Fatal::Displaced { .. } | Fatal::Diverged { .. }) => true,
            _ => false,
        }
    }

    /// Whether the volume is not one for these flags, and none of its groups was changed.
    pub(crate) fn refuses_volume(&self) -> bool {
        matches!(
            self,
            Self::OtherCluster { .. }
                | Self::Node(NodeError::NoCluster { .. })
                | Self::Store(
                    StoreError::HalfRestored(_)
                        | StoreError::HalfRepaired(_)
                        | StoreError::TooNew { .. }
                        | StoreError::TooOld { .. }
                )
                | Self::Fatal(Fatal::ManualClock)
        )
    }

    /// What helps against damage; empty for every other failure.
    pub(crate) fn advice(&self, dir: &Path) -> String {
        match self {
            Self::Store(error) | Self::Fatal(Fatal::Store(error)) if error.needs_advice() => {
                let dir = dir.display();
                format!(
                    ". `cmq-broker inspect --data-dir {dir}` shows what is there, `cmq-broker repair --data-dir {dir}` what \
                     can be saved; both change nothing"
                )
            }
            Self::Fatal(Fatal::LostTail { .. }) => {
                ". Mount the newest volume of this broker, or give it an empty one".into()
            }
            // A repair may have lost the rows that name former members.
            Self::Fatal(Fatal::Displaced { peer }) => format!(
                ". If node {peer} has left the cluster, stop that one. If it serves the data that you want, mount the newest \
                 volume of this broker, or give it an empty one"
            ),
            _ => String::new(),
        }
    }
}
