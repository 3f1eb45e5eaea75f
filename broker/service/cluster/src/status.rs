//! The cluster as this broker sees it, from its Raft state and the status that members send every second.

use std::net::SocketAddr;

use cmq_admin::{ClusterMember, MemberHealth};
use cmq_replication::figures::Standing;
use cmq_replication::leadership::pulse::{DiskState, Pulse};
use cmq_replication::{GroupId, NodeId};

use crate::Cluster;
use crate::replica::Members;
use crate::types::ServiceError;

impl Cluster<'_> {
    /// Who is reachable, who leads, and how full the disks are. It asks no other broker, so it works without a quorum. `name` is for a
    /// broker that has no peer address.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    pub async fn status(self, name: String) -> Result<cmq_admin::Cluster, ServiceError> {
        let (own, shards) = (self.core.node.id(), self.shards());
        let Members { standings, pulses, is_settled, replication_factor, .. } =
            self.core.replica.members().await?;
        let alone = standings.is_empty();
        let mut members = Vec::from_iter(standings.iter().map(|standing| member(standing, own)));
        if alone {
            members.push(only_member(name, own, shards));
        }
        let has_peers = members.len() > 1;
        for member in &mut members {
            let Some((status, silent_ms)) = pulses.get(&member.node) else { continue };
            member.silent_ms = Some(*silent_ms);
            // A broker that hears nobody reports that it lags, also when there is nobody to hear.
            member.health =
                member.reachable.then(|| MemberHealth { lags: status.lags && has_peers, ..health(status) });
        }
        let has_leader = |shard: &u16| members.iter().any(|member| member.leads_shards.contains(shard));
        Ok(cmq_admin::Cluster {
            alone,
            shards,
            replication_factor: replication_factor.unwrap_or(1).min(members.len() as u8),
            catalogue_has_leader: members.iter().any(|member| member.leads_catalogue),
            leaderless_shards: (1..=shards).filter(|shard| !has_leader(shard)).collect(),
            settled: alone || is_settled,
            members,
        })
    }
}

fn member(standing: &Standing, own: NodeId) -> ClusterMember {
    let (node, member) = (standing.seat.node(), &standing.seat.member);
    // Raft remembers a leader that is gone until the next election.
    let leads = || standing.leads.iter().filter(|_| standing.is_reachable);
    ClusterMember {
        name: short_name(&member.address).into(),
        address: member.address.to_string(),
        zone: member.zone.to_string(),
        node,
        answering: node == own,
        reachable: standing.is_reachable,
        leads_catalogue: leads().any(|group| *group == GroupId::CATALOGUE),
        leads_shards: leads().filter(|group| **group != GroupId::CATALOGUE).map(|shard| shard.0).collect(),
        holds: standing.holds,
        fills: standing.fills,
        ..ClusterMember::default()
    }
}

fn only_member(name: String, node: NodeId, shards: u16) -> ClusterMember {
    ClusterMember {
        name,
        node,
        answering: true,
        reachable: true,
        leads_catalogue: true,
        leads_shards: (1..=shards).collect(),
        holds: shards,
        ..ClusterMember::default()
    }
}

fn health(status: &Pulse) -> MemberHealth {
    MemberHealth {
        takes_sends: status.disk == DiskState::HasRoom,
        damaged: status.is_damaged,
        lags: status.lags,
        sync_ms: status.sync_ms,
        free_bytes: status.space.map(|space| space.free_bytes),
        volume_bytes: status.space.map(|space| space.total_bytes),
    }
}

/// The first label of a DNS name, which in Kubernetes is the pod. Other addresses may differ only in their port, and stay whole.
fn short_name(address: &str) -> &str {
    match address.split_once('.') {
        Some((label, _)) if address.parse::<SocketAddr>().is_err() => label,
        _ => address,
    }
}

#[cfg(test)]
mod tests {

    #[test]
    fn members_are_named_after_their_pods() {
        let addresses = ["orders-cmq-0.orders-cmq-peers.shop.svc:9325", "10.0.0.1:9325", "localhost:1"];
        assert_eq!(addresses.map(super::short_name), ["orders-cmq-0", "10.0.0.1:9325", "localhost:1"]);
    }
}
