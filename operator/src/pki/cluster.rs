//! The DNS name by which a certificate says which Broker it is for, so that Brokers can share an authority.
//!
//! A pod whose certificate has this name demands it of the operator and of backups, so these must get it first.

use crate::names;

/// How a broker tells the name from others.
const PREFIX: &str = "cmq-cluster-name.";

/// The name of a Broker. It is in the domain of the pods, which an issuer of their certificate allows already.
pub(crate) fn name(broker: &str, namespace: &str) -> String {
    format!("{PREFIX}{}.{namespace}.svc", names::pods_service(broker))
}

/// Whether a broker would take a DNS name for that of a cluster.
pub(crate) fn is_name(name: &str) -> bool {
    name.to_ascii_lowercase().starts_with(PREFIX)
}
