//! What queues take of a broker's memory even when they are empty. Every broker has a part of each queue for each shard.
//!
//! A broker that lacks this memory cannot start, and a shard cannot be removed. So whatever adds queues or shards checks first.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const KIB: u64 = 1_024;
const MIB: u64 = 1_024 * KIB;

/// Bytes that a queue takes in each shard.
const PART_BYTES: u64 = 3 * KIB;
/// Bytes that a queue takes once, in the catalogue and its indexes.
const QUEUE_BYTES: u64 = 2 * KIB;
/// Bytes of a shard without queues.
const SHARD_BYTES: u64 = 16 * KIB;

/// Bytes that queues may take however low `--state-memory` is: enough for 10,000 on one shard.
///
/// Beyond it: queues may take as much as `--state-memory`, on top of it. Then the broker refuses new queues, topics, subscriptions and shards.
pub const LIMIT_BYTES_MIN: u64 = 50 * MIB;
/// Unless it is set, `--state-memory` is one part in so many of the process's memory limit.
pub const MEMORY_LIMIT_PARTS: u64 = 4;

/// Bytes that queues may take at a broker with this `--state-memory`.
pub fn limit_bytes(state_bytes: u64) -> u64 {
    state_bytes.max(LIMIT_BYTES_MIN)
}

/// What decides whether the queues fit into the memory of each broker. A queue takes 2 KiB, and 3 KiB more for each shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct QueueMemory {
    /// Number of queues, with the hidden ones of topics and subscriptions.
    pub queues: u64,
    /// Number of shards.
    pub shards: u16,
    /// Bytes that the stored users of queues and topics take on top.
    pub user_bytes: u64,
    /// Bytes that the smallest member has for them.
    pub limit_bytes: u64,
}

impl QueueMemory {
    /// Bytes that the queues and shards take at each broker.
    pub fn needed_bytes(self) -> u64 {
        let shards = u64::from(self.shards);
        self.queues.saturating_mul(QUEUE_BYTES + shards * PART_BYTES).saturating_add(self.other_bytes())
    }

    /// The lowest memory limit, in MiB, under which a broker with default flags has those bytes.
    pub fn memory_limit_mib(self) -> u64 {
        self.needed_bytes().div_ceil(MIB) * MEMORY_LIMIT_PARTS
    }

    /// How many queues fit.
    pub fn queues_max(self) -> u64 {
        let shards = u64::from(self.shards);
        self.limit_bytes.saturating_sub(self.other_bytes()) / (QUEUE_BYTES + shards * PART_BYTES)
    }

    /// Bytes that do not depend on the number of queues.
    fn other_bytes(self) -> u64 {
        self.user_bytes.saturating_add(u64::from(self.shards) * SHARD_BYTES)
    }

    /// How many entries of the trash fit, for each of which every shard keeps a part. They get what the queues leave, and at least an
    /// eighth of the limit, so that a slip can be undone at a full broker too.
    pub fn trash_entries(self) -> u64 {
        let bytes = self.limit_bytes.saturating_sub(self.needed_bytes()).max(self.limit_bytes / 8);
        bytes / (u64::from(self.shards.max(1)) * PART_BYTES)
    }

    /// The same queues on another number of shards.
    #[must_use]
    pub fn with_shards(self, shards: u16) -> Self {
        Self { shards, ..self }
    }

    /// # Errors
    /// The queues need more than the limit.
    pub fn check(self) -> Result<(), Shortfall> {
        if self.needed_bytes() <= self.limit_bytes { Ok(()) } else { Err(Shortfall(self)) }
    }

    /// Checks the growth to a number of shards. Those that exist always pass, also beyond the limit.
    ///
    /// # Errors
    /// There would be more shards, and the queues would need more than the limit.
    pub fn check_growth(self, shards: u16) -> Result<(), Shortfall> {
        if shards <= self.shards { Ok(()) } else { self.with_shards(shards).check() }
    }
}

/// Queues and shards that do not fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shortfall(pub QueueMemory);

impl fmt::Display for Shortfall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let QueueMemory { queues, shards, limit_bytes, .. } = self.0;
        let (needed, limit, pod) =
            (self.0.needed_bytes().div_ceil(MIB), limit_bytes / MIB, self.0.memory_limit_mib());
        let plural = if shards == 1 { "" } else { "s" };
        write!(
            f,
            "{queues} queues, topics and subscriptions on {shards} shard{plural} need {needed} MiB of memory at each broker, and the \
             smallest has {limit} MiB for them; have fewer, or raise the memory limit of the pods to {pod}Mi or --state-memory to {needed}MiB"
        )
    }
}

impl std::error::Error for Shortfall {}

#[cfg(test)]
mod tests {
    use super::*;

    fn in_pod(mib: u64, queues: u64, shards: u16) -> QueueMemory {
        QueueMemory {
            queues,
            shards,
            user_bytes: 0,
            limit_bytes: limit_bytes(mib * MIB / MEMORY_LIMIT_PARTS),
        }
    }

    #[test]
    fn the_counts_of_the_manual_fit() {
        for (mib, shards, queues) in [
            (64, 1, 10_000),
            (256, 1, 13_000),
            (256, 3, 5_900),
            (256, 9, 2_200),
            (256, 64, 330),
            (1_024, 1, 30_000),
            (1_024, 3, 23_000),
            (1_024, 9, 9_000),
            (1_024, 64, 1_300),
            (2_048, 3, 30_000),
            (2_048, 9, 18_000),
            (2_048, 64, 2_600),
            // A new broker starts with any number of shards.
            (64, 511, 0),
        ] {
            assert_eq!(in_pod(mib, queues, shards).check(), Ok(()), "{mib} MiB");
            let most = in_pod(mib, queues, shards).queues_max();
            assert_eq!([most, most + 1].map(|it| in_pod(mib, it, shards).check().is_ok()), [true, false]);
        }
    }

    #[test]
    fn users_take_the_room_of_queues() {
        let full = in_pod(256, in_pod(256, 0, 1).queues_max(), 1);
        let used = QueueMemory { user_bytes: 50 * KIB, ..full };
        assert_eq!((used.queues_max() + 10, used.check().is_ok()), (full.queues, false));
    }

    #[test]
    fn a_refusal_names_a_limit_that_is_enough() {
        let refusal = in_pod(256, 1_000, 4).check_growth(400).unwrap_err().to_string();
        assert!(refusal.contains("need 1181 MiB") && refusal.contains("has 64 MiB"), "{refusal}");
        assert!(refusal.contains("pods to 4724Mi"), "{refusal}");
        assert_eq!(in_pod(4_724, 1_000, 4).check_growth(400), Ok(()));
        in_pod(4_720, 1_000, 4).check_growth(400).unwrap_err();
    }

    #[test]
    fn the_trash_gets_what_the_queues_leave_and_never_nothing() {
        assert_eq!([0, 200, 10_000].map(|queues| in_pod(256, queues, 64).trash_entries()), [336, 133, 42]);
    }

    #[test]
    fn shards_that_exist_pass_beyond_the_limit() {
        let memory = in_pod(256, 10_000, 64);
        assert_eq!([1, 64, 65].map(|shards| memory.check_growth(shards).is_ok()), [true, true, false]);
    }
}
