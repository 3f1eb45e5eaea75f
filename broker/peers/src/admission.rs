//! Whether the certificate of a broker that calls is one of this cluster.
//!
//! Members get certificates that name the cluster one after the other. So a certificate that names none counts for as long as the member
//! itself shows it, at the address that the cluster has for it. That needs no memory and no agreement: it ends for each member with
//! its new certificate, and holds again if the old one is put back.

use std::time::Duration;

use cmq_net::tls::{NotOfCluster, PeerCertificates};
use cmq_replication::NodeId;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::{Cluster, GREETING_WITHIN, stream};

/// How often the certificate of an open connection is checked again.
const CHECKED_EVERY: Duration = GREETING_WITHIN;
/// Time for calling a member back. The caller's greeting must outlast it, or the caller would not hear why it is refused.
const CALL_BACK_WITHIN: Duration = Duration::from_secs(2);

/// Why a caller is not admitted.
#[derive(Debug, thiserror::Error)]
pub(super) enum NotAdmitted {
    #[error(transparent)]
    Stranger(NotOfCluster),
    #[error(
        "{0}; it counts without that name only if the member shows it at its address, which does not answer"
    )]
    Unconfirmed(NotOfCluster),
}

/// Checks the certificates of a caller that says it is `node`.
pub(super) async fn check(
    cluster: &Cluster,
    node: NodeId,
    shown: &PeerCertificates,
) -> Result<(), NotAdmitted> {
    let Some(tls) = &cluster.tls else { return Ok(()) };
    let unnamed = match tls.check_cluster(shown) {
        Ok(()) => return Ok(()),
        Err(other @ NotOfCluster::Other { .. }) => return Err(NotAdmitted::Stranger(other)),
        Err(unnamed) => unnamed,
    };
    let mut calls = JoinSet::new();
    for address in cluster.contacts.given_addresses(node) {
        calls.spawn(timeout(CALL_BACK_WITHIN, stream::certificates_at(tls.clone(), address)));
    }
    let mut is_refuted = calls.is_empty();
    while let Some(call) = calls.join_next().await {
        if let Ok(Ok(Ok(of_member))) = call {
            if of_member.0.first() == shown.0.first() {
                return Ok(());
            }
            is_refuted = true;
        }
    }
    Err(if is_refuted { NotAdmitted::Stranger(unnamed) } else { NotAdmitted::Unconfirmed(unnamed) })
}

/// Ends when an open connection has to: its caller turns out to be a stranger. A call back that fails, as when DNS is down, ends none.
pub(super) async fn revoked(cluster: &Cluster, node: NodeId, shown: &PeerCertificates) -> NotAdmitted {
    // A member with a new certificate replaces its connection itself, and loses no message by that. So it gets the time.
    let mut was_stranger = false;
    loop {
        sleep(CHECKED_EVERY).await;
        match check(cluster, node, shown).await {
            Err(stranger @ NotAdmitted::Stranger(_)) if was_stranger => return stranger,
            checked => was_stranger = matches!(checked, Err(NotAdmitted::Stranger(_))),
        }
    }
}

#[cfg(test)]
mod tests;
