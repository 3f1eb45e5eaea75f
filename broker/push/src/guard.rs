//! Which addresses a subscriber can make the broker connect to: the defence against server-side request forgery. Judging does no I/O.

mod class;
mod site;
#[cfg(test)]
mod tests;

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::PushOptions;
use class::{Class, classify, unwrap_ipv4};
pub(super) use site::Site;

/// Why the broker does not connect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Blocked {
    #[error("this broker runs with --push-loopback-only; use localhost or 127.0.0.1")]
    NotLoopback,
    #[error("{0} is a link-local, metadata or reserved address, which is never pushed to")]
    Reserved(IpAddr),
    #[error(
        "{0} is the broker's own machine; use another address, or list this one in --push-allowed-networks"
    )]
    Loopback(IpAddr),
    #[error(
        "{0} is a private address; name a Service of an allowed namespace as NAME.NAMESPACE.svc, or list the network in \
         --push-allowed-networks (spec.push.allowedNetworks of the Broker)"
    )]
    Private(IpAddr),
    #[error(
        "this subscription may not reach the Services of namespace {0}; declare a Subscription in that namespace"
    )]
    Namespace(String),
    #[error("the host is an alias of {0}: {1}")]
    Alias(String, Box<Blocked>),
}

#[derive(Clone, Debug)]
pub(super) struct Guard {
    options: PushOptions,
    /// Subscribers are on this machine, so they can reach its networks without the broker.
    is_local: bool,
    site: Site,
}

impl Guard {
    pub(super) fn new(options: PushOptions, is_local: bool) -> Self {
        Self { options, is_local, site: Site::default() }
    }

    pub(super) fn at(self, site: Site) -> Self {
        Self { site, ..self }
    }

    /// Judges an address by both ends of a chain of aliases, because an ExternalName Service can point at any name.
    pub(super) fn check_resolved(
        &self,
        host: &str,
        canonical_name: &str,
        address: IpAddr,
        owner: Option<&str>,
    ) -> Result<(), Blocked> {
        self.check(host, address, owner)?;
        self.check(canonical_name, address, owner)
            .map_err(|why| Blocked::Alias(canonical_name.into(), why.into()))
    }

    /// Judges one address of `host`. `owner` is the namespace of a declared subscription.
    pub(super) fn check(&self, host: &str, address: IpAddr, owner: Option<&str>) -> Result<(), Blocked> {
        let class = match classify(address) {
            Class::Public if self.is_in_cluster(host, address) => Class::Private,
            class => class,
        };
        if self.options.push_loopback_only {
            return if class == Class::Loopback { Ok(()) } else { Err(Blocked::NotLoopback) };
        }
        let mut networks = self
            .options
            .push_allowed_networks
            .iter()
            .filter(|network| network.contains(&unwrap_ipv4(address)));
        match class {
            Class::Public => Ok(()),
            Class::Reserved => Err(Blocked::Reserved(address)),
            Class::Loopback | Class::Private if self.is_local => Ok(()),
            // Loopback must be listed for itself: 0.0.0.0/0 does not open it.
            Class::Loopback if networks.any(|network| network.network().is_loopback()) => Ok(()),
            Class::Loopback => Err(Blocked::Loopback(address)),
            Class::Private if networks.next().is_some() => Ok(()),
            Class::Private => self.check_service(host, owner).unwrap_or(Err(Blocked::Private(address))),
        }
    }

    /// Refuses a host that can be judged without DNS, so that the subscriber learns of it at once.
    pub(super) fn check_host(&self, host: &str, owner: Option<&str>) -> Result<(), Blocked> {
        match fixed_addresses(host) {
            Some(addresses) => self.check(host, addresses[0], owner),
            None if self.is_local || !self.options.push_allowed_networks.is_empty() => Ok(()),
            None => self.check_service(host, owner).unwrap_or(Ok(())),
        }
    }

    /// Whether a name may be sent to DNS.
    pub(super) fn check_lookup(&self) -> Result<(), Blocked> {
        if self.options.push_loopback_only { Err(Blocked::NotLoopback) } else { Ok(()) }
    }

    fn is_in_cluster(&self, host: &str, address: IpAddr) -> bool {
        let mut networks = self.site.networks.iter().chain(&self.options.push_private_networks);
        matches!(self.without_cluster_domain(host).rsplit_once('.'), Some((_, "svc" | "pod")))
            || networks.any(|network| network.contains(&unwrap_ipv4(address)))
    }

    fn without_cluster_domain<'a>(&self, host: &'a str) -> &'a str {
        let host = host.trim_end_matches('.');
        let mut domains = self.site.domain.iter().chain([&self.options.push_cluster_domain]);
        domains.find_map(|domain| host.strip_suffix(domain.as_str())?.strip_suffix('.')).unwrap_or(host)
    }

    /// None: the host is not the name of a Kubernetes Service.
    fn check_service(&self, host: &str, owner: Option<&str>) -> Option<Result<(), Blocked>> {
        let (_, namespace) = self.without_cluster_domain(host).strip_suffix(".svc")?.rsplit_once('.')?;
        let is_allowed = match owner {
            Some(owner) => owner == namespace,
            None => self.options.push_namespaces.iter().any(|allowed| allowed == "*" || allowed == namespace),
        };
        Some(if is_allowed { Ok(()) } else { Err(Blocked::Namespace(namespace.to_owned())) })
    }
}

/// The addresses of a literal or of `localhost`, at least one. None: the host needs DNS.
pub(super) fn fixed_addresses(host: &str) -> Option<Vec<IpAddr>> {
    match host {
        "localhost" => Some(vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()]),
        _ => host.parse().ok().map(|address| vec![address]),
    }
}
