//! What keeps the messages of a queue, and which of it a change takes away.
//!
//! Files, the operator and the adoption of a queue each ask for consent in their own way, but all by this list.

use crate::definition::{DeletionPolicy, QueueDefinition};

/// A part of a definition that keeps messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protection {
    /// The length of `retentionSeconds`.
    Retention,
    /// The length of `rewindSeconds`.
    Rewind,
    /// Any dead-letter queue.
    DeadLetter,
    /// `deletionPolicy: Retain`.
    Retain,
}

impl Protection {
    /// Every protection.
    pub const ALL: [Self; 4] = [Self::Retention, Self::Rewind, Self::DeadLetter, Self::Retain];

    /// Its field in the spec.
    pub fn field(self) -> &'static str {
        match self {
            Self::Retention => "retentionSeconds",
            Self::Rewind => "rewindSeconds",
            Self::DeadLetter => "deadLetter",
            Self::Retain => "deletionPolicy",
        }
    }
}

/// The protections of `old` that `new` lacks or shortens, in the order of [`Protection::ALL`].
pub fn losses(old: &QueueDefinition, new: &QueueDefinition) -> Vec<Protection> {
    let retains = |queue: &QueueDefinition| queue.deletion_policy == DeletionPolicy::Retain;
    let is_lost = |protection: &Protection| match protection {
        Protection::Retention => new.settings.retention_seconds < old.settings.retention_seconds,
        Protection::Rewind => new.settings.rewind_seconds < old.settings.rewind_seconds,
        Protection::DeadLetter => old.dead_letter.is_some() && new.dead_letter.is_none(),
        Protection::Retain => retains(old) && !retains(new),
    };
    Protection::ALL.into_iter().filter(is_lost).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::QueueSettings;
    use crate::definition::{DeadLetter, QueueRef};

    #[test]
    fn only_a_change_that_keeps_less_is_a_loss() {
        let plain = QueueDefinition::default();
        let with_target = |name: &str| QueueDefinition {
            deletion_policy: DeletionPolicy::Retain,
            settings: QueueSettings { retention_seconds: 345_601, rewind_seconds: 1, ..plain.settings },
            dead_letter: Some(DeadLetter {
                queue_ref: QueueRef { name: name.into() },
                max_receive_count: Some(3),
                max_time_to_live_seconds: None,
            }),
            ..plain.clone()
        };
        let safe = with_target("dead");
        assert_eq!(losses(&safe, &plain), Protection::ALL);
        assert_eq!(losses(&plain, &safe), []);
        assert_eq!(losses(&safe, &with_target("other")), []);
        let deleting = QueueDefinition { deletion_policy: DeletionPolicy::Delete, ..safe.clone() };
        assert_eq!(losses(&safe, &deleting), [Protection::Retain]);
    }
}
