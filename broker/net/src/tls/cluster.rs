//! Which cluster a certificate is for. One authority may sign for many clusters, and for much else.
//!
//! The cluster is a DNS name of the certificate, because every issuer can sign one, and earlier releases ignore it. A port whose own
//! certificate has none takes the authority for the cluster.

use std::collections::BTreeSet;

use super::{PeerCertificates, Tls, dns_names};

/// How the DNS name of a cluster begins. The rest is free, because an authority may be confined to a domain.
const PREFIX: &str = "cmq-cluster-name.";

/// Why a certificate is not for this broker's cluster.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotOfCluster {
    /// It names no cluster.
    #[error("the certificate names no cluster: reissue it with the additional DNS name {own}")]
    Unnamed {
        /// This broker's cluster.
        own: String,
    },
    /// It names only other clusters.
    #[error("the certificate is for another cluster: it has the DNS name {shown}, and needs {own}")]
    Other {
        /// This broker's cluster.
        own: String,
        /// The certificate's cluster.
        shown: String,
    },
}

/// Whether a DNS name in lower case stands for a cluster.
pub fn is_cluster_name(name: &str) -> bool {
    name.starts_with(PREFIX)
}

pub(super) fn clusters(names: &BTreeSet<String>) -> impl Iterator<Item = &String> {
    names.iter().filter(|name| is_cluster_name(name))
}

impl Tls {
    /// Whether a peer's certificate shares a cluster with the one in use, if that names any. Its signature is not checked.
    pub fn check_cluster(&self, peer: &PeerCertificates) -> Result<(), NotOfCluster> {
        let state = self.state();
        let Some(own) = clusters(&state.names).next() else { return Ok(()) };
        let names = peer.0.first().map(|leaf| dns_names(leaf)).unwrap_or_default();
        if clusters(&names).any(|name| state.names.contains(name)) {
            return Ok(());
        }
        Err(match clusters(&names).next() {
            None => NotOfCluster::Unnamed { own: own.clone() },
            Some(shown) => NotOfCluster::Other { own: own.clone(), shown: shown.clone() },
        })
    }
}
