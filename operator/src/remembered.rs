//! Facts that the operator stores only in the message of a condition, and reads back from there.
//!
//! They have no field of their own, because a rollback of the CRDs would prune it. So these words are a stored format: statuses that 0.2.0
//! and 0.3.0 wrote must still match. No other module reads a message of the operator.

use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::Condition;

use crate::wakes::Key;

/// A fact about an object. `Display` gives the words for it, which the rest of the message follows.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Remembered<'a> {
    /// A Queue or Topic was refused this name, because another namespace had it.
    NameRefused { name: &'a str, broker: &'a Key },
    /// A reconcile stopped at this child, which it may not change.
    StoppedAt { kind: &'a str, name: &'a str },
    /// This Job failed to make a backup.
    BackupFailed { job: &'a str },
}

impl Remembered<'_> {
    /// Whether a message records this fact.
    pub(crate) fn is_in(&self, message: &str) -> bool {
        let words = self.to_string();
        match self {
            Self::NameRefused { .. } | Self::BackupFailed { .. } => message.starts_with(&words),
            // A condition may put its own words before this cause.
            Self::StoppedAt { .. } => message.contains(&words),
        }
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
            Self::StoppedAt { kind, name } => write!(f, "{kind} {name} exists and"),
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
        let stopped = |name| Remembered::StoppedAt { kind: "ConfigMap", name };
        let failed = |job| Remembered::BackupFailed { job };
        let name_refused = "another namespace had the name orders on Broker shop/bus first; the annotation cmq.dev/adopt=\"true\" takes it \
                            once it is free, and spec.naming: PerNamespace of the Broker lets both have it";
        let stop_of_0_2_0 = "ConfigMap bus-cmq exists and was not made by the operator; it is not touched";
        let stop_of_0_3_0 = "ConfigMap bus-cmq exists and records that a rollback dropped push.paused from the spec. Apply the manifest \
                             again, or consent by removing the annotation cmq.dev/rollback-fence from the ConfigMap; it is not touched";
        for (message, fact, similar) in [
            (name_refused, refused("orders", &bus), refused("order", &bus)),
            (name_refused, refused("orders", &bus), refused("orders", &other)),
            (stop_of_0_2_0, stopped("bus-cmq"), stopped("bus")),
            (stop_of_0_3_0, stopped("bus-cmq"), stopped("bus")),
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
