//! The scheduling rules that spread a Broker's pods over nodes and zones.
//!
//! Zones are spread by anti-affinity, not by a topology spread constraint: on a node that lacks the key of one soft constraint, the
//! scheduler ignores all of them. A zone constraint would thus disable the spread over nodes in a cluster without zones.

use cmq_crds::broker::placement::Spread;
use k8s_openapi::api::core::v1::{
    Affinity, PodAffinityTerm, TopologySpreadConstraint, WeightedPodAffinityTerm,
};

use super::Model;
use crate::labels::{self, ZONE};

const HOSTNAME: &str = "kubernetes.io/hostname";
/// Weights of the preferred anti-affinity terms. The node's is lower because the spread constraint adds to its score.
const WEIGHTS: [(&str, i32); 2] = [(ZONE, 100), (HOSTNAME, 50)];

/// The user's constraints, or a soft one over nodes.
pub(super) fn spread_constraints(model: &Model<'_>) -> Vec<TopologySpreadConstraint> {
    let given = &model.spec.placement.topology_spread_constraints;
    if !given.is_empty() {
        return given.clone();
    }
    vec![TopologySpreadConstraint {
        max_skew: 1,
        topology_key: HOSTNAME.into(),
        when_unsatisfiable: "ScheduleAnyway".into(),
        label_selector: Some(labels::label_selector(model.name)),
        ..TopologySpreadConstraint::default()
    }]
}

/// The user's affinity, plus anti-affinity between the Broker's pods.
pub(super) fn affinity(model: &Model<'_>) -> Option<Affinity> {
    let placement = &model.spec.placement;
    let term = |key: &str| PodAffinityTerm {
        topology_key: key.into(),
        label_selector: Some(labels::label_selector(model.name)),
        ..PodAffinityTerm::default()
    };
    let mut affinity = placement.affinity.clone();
    if placement.spread == Spread::Require {
        let anti = affinity.get_or_insert_default().pod_anti_affinity.get_or_insert_default();
        anti.required_during_scheduling_ignored_during_execution.get_or_insert_default().push(term(HOSTNAME));
    }
    if placement.topology_spread_constraints.is_empty() {
        let anti = affinity.get_or_insert_default().pod_anti_affinity.get_or_insert_default();
        let terms =
            WEIGHTS.map(|(key, weight)| WeightedPodAffinityTerm { weight, pod_affinity_term: term(key) });
        anti.preferred_during_scheduling_ignored_during_execution.get_or_insert_default().extend(terms);
    }
    affinity
}
