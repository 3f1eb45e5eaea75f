//! Who may refer to a Broker, reach its pods and read their metrics.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::LabelSelector;
use kube::core::Rule;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::bounds::{
    ADDRESS_RANGE_LENGTH_MAX, ADDRESS_RANGE_PATTERN, LOAD_BALANCER_CLASS_LENGTH_MAX,
    LOAD_BALANCER_CLASS_PATTERN, NAMESPACE_LENGTH_MAX, NAMESPACE_PATTERN,
};
use crate::rule::rule;

/// Namespaces by name, by label, or both: one that either selects is selected.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct NamespaceSelection {
    /// Names of namespaces.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        inner(length(min = 1, max = NAMESPACE_LENGTH_MAX), regex(pattern = NAMESPACE_PATTERN)),
        extend("x-kubernetes-list-type" = "set")
    )]
    pub names: Vec<String>,
    /// Labels of namespaces; `{}` selects every namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selector: Option<LabelSelector>,
}

/// How clients reach the pods.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[schemars(extend("x-kubernetes-validations" = [class_of_load_balancer()]))]
#[serde(rename_all = "camelCase", default)]
pub struct ClientService {
    /// From where clients connect. `ClusterIP`: from inside the cluster. `NodePort`: also through a port of every node.
    /// `LoadBalancer`: also through an address of its own.
    #[serde(rename = "type")]
    pub kind: ServiceType,
    /// Annotations of the Service, such as those by which a cloud provider sets up its load balancer.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub annotations: BTreeMap<String, String>,
    /// Which implementation of load balancers is used. Default: that of the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = LOAD_BALANCER_CLASS_LENGTH_MAX), regex(pattern = LOAD_BALANCER_CLASS_PATTERN))]
    pub load_balancer_class: Option<String>,
    /// Address ranges from which the load balancer takes connections, such as `203.0.113.0/24`. Default: all.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        inner(length(max = ADDRESS_RANGE_LENGTH_MAX), regex(pattern = ADDRESS_RANGE_PATTERN)),
        extend("x-kubernetes-list-type" = "set")
    )]
    pub load_balancer_source_ranges: Vec<String>,
    /// Which pods get a new connection, while one of them serves. `PreferSameZone`, or its older name `PreferClose`: those in the
    /// client's zone. `PreferSameNode`: the one on its node, and then those in its zone. A Kubernetes that lacks the value gets
    /// `PreferClose`, and one that lacks the field gets nothing. Default: all pods alike.
    #[serde(skip_serializing_if = "Option::is_none")]
    // With the schema of an `Option`, the description of the enum would replace this one.
    #[schemars(with = "TrafficDistribution")]
    pub traffic_distribution: Option<TrafficDistribution>,
}

/// From where clients connect.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ServiceType {
    /// From inside the cluster.
    #[default]
    #[serde(rename = "ClusterIP")]
    ClusterIp,
    /// Also through a port of every node.
    NodePort,
    /// Also through an address of its own.
    LoadBalancer,
}

/// Which pods the client Service prefers for a new connection.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
pub enum TrafficDistribution {
    /// Those in the client's zone.
    PreferSameZone,
    /// The one on the client's node, and then those in its zone.
    PreferSameNode,
    /// The older name of `PreferSameZone`.
    PreferClose,
}

impl TrafficDistribution {
    /// The value as Kubernetes spells it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::PreferSameZone => "PreferSameZone",
            Self::PreferSameNode => "PreferSameNode",
            Self::PreferClose => "PreferClose",
        }
    }
}

/// Who reaches the pods. The Broker's own pods and the operator always do.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct NetworkPolicy {
    /// Other namespaces whose pods may reach the client port. Those of the Broker's own namespace always may, and so may a Broker that
    /// drains a Queue of that namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clients: Option<NamespaceSelection>,
    /// Address ranges outside the cluster that may reach the client port, such as `203.0.113.0/24`. A load balancer that does
    /// not keep the clients' addresses calls from those of the nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(
        inner(length(max = ADDRESS_RANGE_LENGTH_MAX), regex(pattern = ADDRESS_RANGE_PATTERN)),
        extend("x-kubernetes-list-type" = "set")
    )]
    pub client_addresses: Vec<String>,
    /// Namespaces whose pods may read `/metrics`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub monitoring: Option<NamespaceSelection>,
}

/// How Prometheus finds the pods.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Debug, Default, PartialEq)]
#[serde(rename_all = "camelCase", default)]
pub struct PodMonitor {
    /// Labels of the PodMonitor, by which a Prometheus selects it.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
}

fn class_of_load_balancer() -> Rule {
    rule(
        "self.type == 'LoadBalancer' || !has(self.loadBalancerClass) && !has(self.loadBalancerSourceRanges)",
        "loadBalancerClass and loadBalancerSourceRanges need type LoadBalancer",
    )
    .field_path(".type")
}
