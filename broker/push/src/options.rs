//! The flags that say where a broker may push.

use std::net::IpAddr;

use clap::Args;
use ipnet::IpNet;

/// Which endpoints HTTP subscriptions may reach, beside public addresses.
#[derive(Clone, Debug, Args)]
pub struct PushOptions {
    /// Let HTTP subscriptions push to these private networks. A broker that runs alone on loopback may push to all private networks.
    #[arg(long, env = "CMQ_PUSH_ALLOWED_NETWORKS", value_name = "CIDR,...", value_delimiter = ',', value_parser = network)]
    pub push_allowed_networks: Vec<IpNet>,
    /// Let SDKs subscribe the Services of these Kubernetes namespaces, or of all with *. A declared subscription can reach the Services of
    /// its own namespace.
    #[arg(long, env = "CMQ_PUSH_NAMESPACES", value_name = "NAME,...", value_delimiter = ',')]
    pub push_namespaces: Vec<String>,
    /// Recognize the full names of Services by this DNS domain of the Kubernetes cluster.
    #[arg(long, env = "CMQ_PUSH_CLUSTER_DOMAIN", value_name = "DOMAIN", default_value = "cluster.local")]
    pub push_cluster_domain: String,
    /// Push only to loopback addresses, and resolve no host name. Use this in tests.
    #[arg(long, env = "CMQ_PUSH_LOOPBACK_ONLY")]
    pub push_loopback_only: bool,
    /// Treat these public ranges as private for HTTP subscriptions, for example if pods and Services have global addresses.
    #[arg(long, env = "CMQ_PUSH_PRIVATE_NETWORKS", value_name = "CIDR,...", value_delimiter = ',', value_parser = network)]
    pub push_private_networks: Vec<IpNet>,
}

fn network(text: &str) -> Result<IpNet, &'static str> {
    let text = text.trim();
    let network = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
    network.map_err(|_| "allowed: a network such as 10.0.0.0/8 or fd12::/64, or one address")
}

#[cfg(test)]
impl PushOptions {
    pub(super) fn from_flags(flags: &str) -> Self {
        let arguments = ["cmq-broker"].into_iter().chain(flags.split_whitespace());
        let matches = Self::augment_args(clap::Command::new("cmq-broker")).get_matches_from(arguments);
        clap::FromArgMatches::from_arg_matches(&matches).unwrap()
    }
}
