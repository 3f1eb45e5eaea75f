//! Facts that the operator stores only in the message of a condition, and reads back from there.
//!
//! They have no field of their own, because a rollback of the CRDs would prune it. So these words are a stored format: statuses that earlier
//! releases wrote must still match. No other module reads a message of the operator.

use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use crate::wakes::Key;

/// A fact about an object. `Display` gives the words for it, which the rest of the message follows.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Remembered<'a> {
    /// A Queue or Topic was refused this name, because another namespace had it.
    NameRefused { name: &'a str, broker: &'a Key },
    /// This Job failed to make a backup.
    BackupFailed { job: &'a str },
}

impl Remembered<'_> {
    /// Whether a message records this fact.
    pub(crate) fn is_in(&self, message: &str) -> bool {
        message.starts_with(&self.to_string())
    }

    /// Whether any of these conditions records this fact.
    pub(crate) fn is_among(&self, conditions: &[Condition]) -> bool {
        conditions.iter().any(|condition| self.is_in(&condition.message))
    }
}

impl fmt::Display for Remembered<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NameRefused { name, broker } => {
                write!(f, "another namespace had the name {name} on Broker {broker} first")
            }
            Self::BackupFailed { job } => write!(f, "Job {job}: "),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_messages_of_released_operators_match_their_facts_only() {
        let (bus, other) = (Key::new("shop", "bus"), Key::new("shop", "bus-2"));
        let refused = |name, broker| Remembered::NameRefused { name, broker };
        let failed = |job| Remembered::BackupFailed { job };
        let name_refused = "another namespace had the name orders on Broker shop/bus first; the annotation cmq.dev/adopt=\"true\" takes it \
                            once it is free, and spec.naming: PerNamespace of the Broker lets both have it";
        for (message, fact, similar) in [
            (name_refused, refused("orders", &bus), refused("order", &bus)),
            (name_refused, refused("orders", &bus), refused("orders", &other)),
            (
                "Job bus-cmq-12: no pod of it starts; events say why",
                failed("bus-cmq-12"),
                failed("bus-cmq-1"),
            ),
        ] {
            assert!(fact.is_in(message) && !similar.is_in(message), "{message}");
        }
    }
}
