//! What a pod can tell about its cluster without asking the API server.

use std::net::Ipv6Addr;
use std::{env, fs};

use ipnet::{IpNet, Ipv6Net};

/// The largest block that one site or VPC usually gets.
const SITE_PREFIX_BITS: u8 = 48;

/// The names and global addresses of the cluster around a broker. Empty outside Kubernetes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Site {
    pub(super) domain: Option<String>,
    pub(super) networks: Vec<IpNet>,
}

impl Site {
    pub(crate) fn of_this_pod() -> Self {
        let Ok(api_server) = env::var("KUBERNETES_SERVICE_HOST") else { return Self::default() };
        let read = |path| fs::read_to_string(path).unwrap_or_default();
        Self::parse(&api_server, &read("/proc/net/if_inet6"), &read("/etc/resolv.conf"))
    }

    /// The pod's interfaces lie in the network of pods, and the API server in that of Services.
    pub(super) fn parse(api_server: &str, interfaces: &str, resolv_conf: &str) -> Self {
        let own =
            interfaces.lines().filter_map(|line| u128::from_str_radix(line.split(' ').next()?, 16).ok());
        let addresses = own.map(Ipv6Addr::from_bits).chain(api_server.parse::<Ipv6Addr>());
        let mut searched = resolv_conf
            .lines()
            .filter_map(|line| line.strip_prefix("search"))
            .flat_map(str::split_whitespace);
        Self {
            domain: searched
                .find_map(|name| name.trim_end_matches('.').strip_prefix("svc."))
                .map(str::to_ascii_lowercase),
            networks: addresses
                .map(|address| Ipv6Net::new_assert(address, SITE_PREFIX_BITS).into())
                .collect(),
        }
    }
}
