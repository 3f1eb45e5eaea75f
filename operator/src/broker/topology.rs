//! The condition `FaultTolerant`: whether a Broker keeps its quorum when one node or one zone fails.

use std::collections::BTreeMap;

use cmq_crds::broker::Broker;
use k8s_openapi::api::core::v1::Node;
use kube::{Api, Client, ResourceExt};

use super::pods::PodView;
use crate::condition::{self, ConditionType, Finding, State};
use crate::labels::ZONE;
use crate::reason::Reason;

/// Fills in the zones of pods that lack the zone label, from their nodes. An operator that may not read nodes leaves them unknown.
pub(super) async fn resolve_zones(client: &Client, pods: &mut [PodView]) -> kube::Result<()> {
    let nodes = Api::<Node>::all(client.clone());
    for pod in pods.iter_mut().filter(|pod| pod.zone.is_none()) {
        let Some(name) = &pod.node else { continue };
        pod.zone = match nodes.get_metadata_opt(name).await {
            Err(kube::Error::Api(status)) if status.is_forbidden() => break,
            node => node?.and_then(|node| node.labels().get(ZONE).cloned()),
        };
    }
    Ok(())
}

/// The condition, for a running Broker with more than one replica. `missing` says why it lacks a copy now.
pub(super) fn finding(
    broker: &Broker,
    pods: &[PodView],
    missing: Option<(Reason, String)>,
) -> Option<Finding> {
    let spec = &broker.spec;
    if spec.stopped || spec.replicas < 2 {
        return None;
    }
    if spec.replicas == 2 {
        return Some(fault_tolerant(State::False, Reason::TwoReplicas));
    }
    let location = |ordinal| {
        let pod = pods.iter().find(|pod| pod.ordinal == ordinal)?;
        Some(Location { node: pod.node.as_deref()?, zone: pod.zone.as_deref() })
    };
    let placement = match (0..spec.replicas).map(location).collect::<Option<Vec<_>>>() {
        Some(locations) => Some(assess(&locations, spec.effective_replication_factor() as usize)),
        // A bad placement stands while a pod is rescheduled, or each restart would repeat the warning event.
        None => (broker.status.as_ref())
            .and_then(|status| condition::recorded(&status.conditions, ConditionType::FaultTolerant))
            .filter(|last| matches!(last.reason, Reason::MajorityOnOneNode | Reason::MajorityInOneZone)),
    };
    match missing {
        Some((reason, message)) if placement.as_ref().is_none_or(|found| found.state != State::False) => {
            Some(Finding::new(ConditionType::FaultTolerant, State::False, reason, message))
        }
        _ => placement,
    }
}

struct Location<'a> {
    node: &'a str,
    zone: Option<&'a str>,
}

fn fault_tolerant(state: State, reason: Reason) -> Finding {
    Finding::new(ConditionType::FaultTolerant, state, reason, reason.meaning())
}

/// Judges the locations of three or more pods.
fn assess(pods: &[Location<'_>], replication_factor: usize) -> Finding {
    let nodes = count(pods.iter().map(|pod| pod.node));
    let zones = pods.iter().map(|pod| pod.zone).collect::<Option<Vec<_>>>().map(count).unwrap_or_default();

    // Brokers spread the voters of each Raft group over zones, but know nothing of nodes. A group is safe if the zones can seat all
    // its voters with a minority in each.
    let catalogue_voters = if pods.len() >= 5 { 5 } else { 3 };
    let exposed_quorum = [replication_factor.min(catalogue_voters), catalogue_voters]
        .into_iter()
        .find(|&voters| zones.values().map(|&pods| pods.min(voters / 2)).sum::<usize>() < voters)
        .map(|voters| voters / 2 + 1);
    let Some(quorum) = exposed_quorum else { return fault_tolerant(State::True, Reason::ReplicasSpread) };

    for (kind, domains, reason) in
        [("node", nodes, Reason::MajorityOnOneNode), ("zone", zones, Reason::MajorityInOneZone)]
    {
        if let Some((name, held)) = domains.into_iter().find(|(_, held)| *held >= quorum) {
            let message = format!(
                "{kind} {name} has {held} of {} pods: if it fails, the Broker may lose its quorum and messages",
                pods.len()
            );
            return Finding::new(ConditionType::FaultTolerant, State::False, reason, message);
        }
    }
    fault_tolerant(State::Unknown, Reason::ZonesUnknown)
}

fn count<'a>(names: impl IntoIterator<Item = &'a str>) -> BTreeMap<&'a str, usize> {
    let mut counts = BTreeMap::new();
    for name in names {
        *counts.entry(name).or_default() += 1;
    }
    counts
}

#[cfg(test)]
mod tests {
    use cmq_crds::broker::BrokerSpec;

    use super::*;

    #[test]
    fn a_majority_in_one_failure_domain_is_reported() {
        // Each word is a pod: NODE or NODE/ZONE.
        for (pods, factor, expected) in [
            ("1/a 2/b 3/c", 3, Reason::ReplicasSpread),
            ("1 1 1", 3, Reason::MajorityOnOneNode),
            ("1/a 1/a 2/b", 3, Reason::MajorityOnOneNode),
            ("1/a 2/a 3/b", 3, Reason::MajorityInOneZone),
            ("1 2 3", 3, Reason::ZonesUnknown),
            ("1/a 2/b 3", 3, Reason::ZonesUnknown),
            ("1/a 1/a 2/b 2/b 3/c", 3, Reason::ReplicasSpread),
            ("1 1 2 2 3", 3, Reason::MajorityOnOneNode),
            ("1 1 2 2 3", 5, Reason::ZonesUnknown),
            ("1 1 2 3", 5, Reason::MajorityOnOneNode),
            ("1/a 2/a 3/a 4/b 5/c", 3, Reason::MajorityInOneZone),
        ] {
            let locations = pods.split(' ').map(|pod| Location { node: &pod[..1], zone: pod.get(2..) });
            assert_eq!(
                assess(&Vec::from_iter(locations), factor).reason,
                expected,
                "{pods}, factor {factor}"
            );
        }
    }

    #[test]
    fn two_replicas_are_reported_wherever_they_run() {
        let reasons = [1, 2, 3].map(|replicas| {
            let mut broker = Broker::new("bus", BrokerSpec::default());
            broker.spec.replicas = replicas;
            finding(&broker, &[], None).map(|found| found.reason)
        });
        assert_eq!(reasons, [None, Some(Reason::TwoReplicas), None]);
    }
}
