//! The problems that follow from a [`Cluster`]. They are here so that `cmq` can also find them for a broker that has no list.

use super::{ListedProblem, ProblemKind, Subject};
use crate::{Cluster, ClusterMember};

/// The problems of the brokers themselves, sorted by kind.
pub fn of_cluster(cluster: &Cluster) -> Vec<ListedProblem> {
    let mut problems = Vec::from_iter(staleness(cluster));
    problems.extend(cluster.members.iter().flat_map(of_member));
    problems.sort_by_key(|problem| problem.kind);
    problems
}

/// Why the responding broker has no current state. Its lists come from its own replica, which then stands still.
pub fn staleness(cluster: &Cluster) -> Option<ListedProblem> {
    if cluster.catalogue_has_leader && cluster.leaderless_shards.is_empty() {
        let own = cluster.members.iter().find(|member| member.answering)?;
        let remedy = "Ask another one, and check its disk and network.";
        return own
            .health?
            .lags
            .then(|| about(own, ProblemKind::BrokerBehind, "is behind the other members", remedy));
    }
    let unreachable = cluster.members.iter().filter(|member| !member.reachable);
    let names = Vec::from_iter(unreachable.map(|member| member.name.as_str()));
    let (cause, remedy) = if names.is_empty() {
        (
            "A leader is being elected".into(),
            "If that lasts, check the disks, and the network in both directions.",
        )
    } else {
        // With most members in reach, an election may still succeed.
        let lack = if 2 * names.len() < cluster.members.len() { "leader" } else { "quorum" };
        (
            format!("No {lack}: this broker cannot reach {}", names.join(", ")),
            "Start them, or repair the network. In Kubernetes, `kubectl describe broker` says why pods are missing. If their \
             volumes are lost, see docs/recover.md#lost-quorum.",
        )
    };
    let summary = format!("{} without a leader. {cause}.", leaderless(cluster));
    Some(ListedProblem::new(ProblemKind::NoLeader, Subject::default(), summary, remedy))
}

/// The beginning of a sentence, such as `The catalogue and 2 shards are`.
fn leaderless(cluster: &Cluster) -> String {
    match (cluster.catalogue_has_leader, cluster.leaderless_shards.len()) {
        (true, 1) => "1 shard is".into(),
        (true, shards) => format!("{shards} shards are"),
        (false, 0) => "The catalogue is".into(),
        (false, 1) => "The catalogue and 1 shard are".into(),
        (false, shards) => format!("The catalogue and {shards} shards are"),
    }
}

fn of_member(member: &ClusterMember) -> Vec<ListedProblem> {
    use ProblemKind::{MemberCorrupt, MemberDiskFull, MemberLagging, MemberUnreachable};
    let Some(health) = member.health else {
        let remedy = "In Kubernetes, `kubectl describe broker` says whether its pod or volume was refused. Otherwise start it, \
                      or repair the network. If its volume is lost, see docs/cluster.md#a-volume-is-lost.";
        return vec![about(member, MemberUnreachable, "is unreachable", remedy)];
    };
    let checks = [
        (health.damaged, MemberCorrupt, "has found corrupt data", "See docs/recover.md#corruption."),
        (
            !health.takes_sends,
            MemberDiskFull,
            "has a full disk",
            "Consume or purge messages, or grow its volume.",
        ),
        (
            health.lags && !member.answering,
            MemberLagging,
            "is lagging",
            "If that lasts, check its disk and network.",
        ),
    ];
    let holding = checks.into_iter().filter(|(holds, ..)| *holds);
    holding.map(|(_, kind, state, remedy)| about(member, kind, state, remedy)).collect()
}

fn about(member: &ClusterMember, kind: ProblemKind, state: &str, remedy: &str) -> ListedProblem {
    let subject = Subject { member: Some(member.name.clone()), ..Subject::default() };
    ListedProblem::new(kind, subject, format!("{} {state}.", member.name), remedy)
}
