//! Who may take pods away, and who reaches them.

use std::collections::BTreeMap;

use cmq_crds::broker::network::NamespaceSelection;
use k8s_openapi::api::networking::v1::{
    IPBlock, NetworkPolicy, NetworkPolicyIngressRule, NetworkPolicyPeer, NetworkPolicyPort, NetworkPolicySpec,
};
use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, LabelSelectorRequirement};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::Model;
use super::{common_meta, people};
use crate::labels;
use crate::names::{ADMIN_PORT_NAME, CLIENT_PORT_NAME, PEER_PORT_NAME};

/// Label that every namespace has with its name.
const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

/// One pod at a time at every size: with three it protects the quorum, and with one it lets a drain through. A pod that does not
/// serve blocks a drain only while messages may go with it.
pub(crate) fn disruption_budget(model: &Model<'_>) -> PodDisruptionBudget {
    let most = if model.blocks_evictions() || model.lacks_copies { 0 } else { 1 };
    let unhealthy = if model.is_at_risk { "IfHealthyBudget" } else { "AlwaysAllow" };
    let mut metadata = common_meta(model);
    if model.lacks_copies {
        metadata.annotations.get_or_insert_default().insert(labels::LACKS_COPIES.into(), "true".into());
    }
    PodDisruptionBudget {
        metadata,
        spec: Some(PodDisruptionBudgetSpec {
            max_unavailable: Some(IntOrString::Int(most)),
            selector: Some(labels::label_selector(model.name)),
            unhealthy_pod_eviction_policy: Some(unhealthy.into()),
            ..PodDisruptionBudgetSpec::default()
        }),
        ..PodDisruptionBudget::default()
    }
}

/// Closes the pods' ports to all except clients, Brokers that drain a queue, each other, the operator, backups and monitoring. Probes come
/// from the node, which no policy keeps out. Outgoing connections, such as those to the issuer of `spec.people`, are not restricted.
pub(crate) fn policy(model: &Model<'_>) -> Option<NetworkPolicy> {
    let wanted = model.spec.network_policy.as_ref()?;
    let pods_here = |labels: Option<BTreeMap<String, String>>| NetworkPolicyPeer {
        pod_selector: Some(LabelSelector { match_labels: labels, ..LabelSelector::default() }),
        ..NetworkPolicyPeer::default()
    };
    let operator = NetworkPolicyPeer {
        namespace_selector: Some(named(std::slice::from_ref(&model.settings.namespace))),
        pod_selector: Some(LabelSelector {
            match_labels: Some(model.settings.pod_labels.clone()),
            ..LabelSelector::default()
        }),
        ..NetworkPolicyPeer::default()
    };
    let outside = wanted.client_addresses.iter().map(|range| NetworkPolicyPeer {
        ip_block: Some(IPBlock { cidr: range.clone(), except: None }),
        ..NetworkPolicyPeer::default()
    });
    let clients = std::iter::once(pods_here(None)).chain(selected(wanted.clients.as_ref())).chain(outside);
    let backups = model.spec.backup.as_ref().map(|_| pods_here(Some(labels::of_backups(model.name))));
    let admins = std::iter::once(operator).chain(backups).chain(selected(wanted.monitoring.as_ref()));
    let mut ingress = vec![
        rule(CLIENT_PORT_NAME, clients.collect()),
        rule(PEER_PORT_NAME, vec![pods_here(Some(labels::selector(model.name)))]),
        rule(ADMIN_PORT_NAME, admins.collect()),
    ];
    // The port of people takes only their ID tokens, and an Ingress controller may run anywhere, also on the network of a node.
    let from_all = |(name, _)| NetworkPolicyIngressRule { from: None, ..rule(name, Vec::new()) };
    ingress.extend(people::port(model.spec).map(from_all));
    let elsewhere = model.pullers.iter().filter(|puller| *puller.namespace != *model.namespace);
    let pullers = Vec::from_iter(elsewhere.map(|puller| NetworkPolicyPeer {
        namespace_selector: Some(named(&[puller.namespace.to_string()])),
        pod_selector: Some(labels::label_selector(&puller.name)),
        ..NetworkPolicyPeer::default()
    }));
    // A rule without peers would admit everybody.
    if !pullers.is_empty() {
        ingress.push(rule(CLIENT_PORT_NAME, pullers));
    }
    Some(NetworkPolicy {
        metadata: common_meta(model),
        spec: Some(NetworkPolicySpec {
            pod_selector: Some(labels::label_selector(model.name)),
            policy_types: Some(vec!["Ingress".into()]),
            ingress: Some(ingress),
            egress: None,
        }),
    })
}

fn rule(port: &str, from: Vec<NetworkPolicyPeer>) -> NetworkPolicyIngressRule {
    NetworkPolicyIngressRule {
        from: Some(from),
        ports: Some(vec![NetworkPolicyPort {
            port: Some(IntOrString::String(port.into())),
            protocol: Some("TCP".into()),
            end_port: None,
        }]),
    }
}

/// Every pod of the namespaces that a selection selects by name or by label.
fn selected(selection: Option<&NamespaceSelection>) -> impl Iterator<Item = NetworkPolicyPeer> {
    let by_name = selection.map(|selection| &selection.names).filter(|names| !names.is_empty());
    let by_label = selection.and_then(|selection| selection.selector.clone());
    by_name.map(|names| named(names)).into_iter().chain(by_label).map(|selector| NetworkPolicyPeer {
        namespace_selector: Some(selector),
        ..NetworkPolicyPeer::default()
    })
}

fn named(names: &[String]) -> LabelSelector {
    let requirement = LabelSelectorRequirement {
        key: NAMESPACE_NAME.into(),
        operator: "In".into(),
        values: Some(names.to_vec()),
    };
    LabelSelector { match_expressions: Some(vec![requirement]), match_labels: None }
}
