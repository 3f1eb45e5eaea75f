//! The rule for what a shorter retention or rewind window would drop. The planner of manifests and the operator share it.

use std::fmt;

use crate::{MessageCounts, QueueDetails};

/// A change that makes a queue keep messages for a shorter time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shortening {
    /// The field of the Queue's spec.
    pub field: &'static str,
    /// Seconds before the change.
    pub from: u32,
    /// Seconds after it.
    pub to: u32,
    /// The most messages that it drops.
    pub messages: u64,
    /// The seconds that are in force, if dead letters or an undo have made them more than `from`. The change ends that too.
    in_force: Option<u32>,
}

impl Shortening {
    /// A change of `retentionSeconds`, if it lowers the value.
    pub fn of_retention(from: u32, to: u32, counts: &MessageCounts) -> Option<Self> {
        // The age of the oldest message cannot narrow the count, because it misses what came behind a younger one before engine version 6.
        let messages = counts.ready.saturating_add(counts.in_flight).saturating_add(counts.delayed);
        (to < from).then_some(Self { field: "retentionSeconds", from, to, messages, in_force: None })
    }

    /// A change of `rewindSeconds`, if it lowers the value.
    pub fn of_rewind(from: u32, to: u32, counts: &MessageCounts) -> Option<Self> {
        (to < from).then_some(Self {
            field: "rewindSeconds",
            from,
            to,
            messages: counts.rewindable,
            in_force: None,
        })
    }

    /// The same change of a queue that keeps its messages for so many seconds now.
    #[must_use]
    pub fn with_time_in_force(self, seconds: u32) -> Self {
        Self { in_force: (seconds > self.from).then_some(seconds), ..self }
    }
}

impl fmt::Display for Shortening {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let in_force = self.in_force.map(|seconds| format!(" ({seconds} in force)")).unwrap_or_default();
        write!(f, "lowers {} from {}{in_force} to {}", self.field, self.from, self.to)
    }
}

impl QueueDetails {
    /// Whether it may hold messages that are older than its oldest one in sight, because dead letters and returned messages come in any
    /// order of age. Only those that came under engine version 6 are always in sight.
    pub fn may_hide_older_messages(&self) -> bool {
        let MessageCounts { ready, in_flight, delayed, .. } = self.counts;
        ready + in_flight + delayed > 1
            && (!self.dead_letter_sources.is_empty()
                || self.retention_in_force_seconds > self.attributes.settings.retention_seconds)
    }
}
