//! The names of queues and topics on a broker that gives each namespace its own.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Every protocol allows underscores in a name, and Kubernetes allows none in a namespace.
const SEPARATOR: &str = "__";
const NAMESPACE_CHARS_MAX: usize = 63;

/// Where the name of a declared queue or topic is unique.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Naming {
    /// On the whole broker.
    #[default]
    Shared,
    /// In its namespace. Other namespaces call it `NAMESPACE__NAME`.
    PerNamespace,
}

impl Naming {
    /// The name that a new queue or topic of a namespace gets.
    pub fn new_name(self, namespace: &str, name: &str) -> String {
        match self {
            Self::Shared => name.to_owned(),
            Self::PerNamespace => qualify(namespace, name),
        }
    }
}

/// `NAMESPACE__NAME`, unless the name has that prefix already.
pub fn qualify(namespace: &str, name: &str) -> String {
    match split(name) {
        Some((prefix, _)) if prefix == namespace => name.to_owned(),
        _ => [namespace, SEPARATOR, name].concat(),
    }
}

/// The namespace and the short name, if a name has the qualified form. The form alone proves no owner.
pub fn split(name: &str) -> Option<(&str, &str)> {
    let (namespace, short) = name.split_once(SEPARATOR)?;
    let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    let is_namespace =
        (1..=NAMESPACE_CHARS_MAX).contains(&namespace.len()) && namespace.bytes().all(is_plain);
    (is_namespace && !short.is_empty()).then_some((namespace, short))
}

/// The remedy if an object asks for `wanted`, but has the name `stored` that only [`Naming::PerNamespace`] gives it.
pub fn remedy_for_lost_naming(wanted: &str, stored: &str) -> Option<&'static str> {
    let remedy = "--naming per-namespace on the broker, as before (spec.naming: PerNamespace in a Broker)";
    split(stored).is_some_and(|(_, short)| short == wanted).then_some(remedy)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_name_leads_out_of_its_namespace() {
        for name in ["jobs", "jobs.fifo", "_jobs", "__", "staging__jobs", "prod__jobs", "prod__"] {
            let qualified = qualify("prod", name);
            assert_eq!(split(&qualified).unwrap().0, "prod", "{name}");
            assert_eq!(qualify("prod", &qualified), qualified);
        }
        assert_eq!(["jobs", "__jobs", "a_b__jobs", "App__jobs"].map(split), [None; 4]);
    }
}
