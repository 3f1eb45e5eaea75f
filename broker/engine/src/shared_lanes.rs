//! Lanes that message groups of a standard queue share when there are too many for a lane each. Only fairness gets coarser: the head of
//! a message keeps its real group.
//!
//! A shared lane is a group with a reserved name, so it moves to a dead-letter queue and back like any other.

use crate::faults::scaled;
use crate::limits::SHARED_LANES;
use crate::memory::SHARED_LANE_BYTES;
use crate::outcome::Digest;

/// No protocol allows this character in a group name.
const PREFIX: char = '\0';

/// How many lanes the groups of a queue share: the fewer, the less memory is left. Stored messages are found by these numbers, so
/// none may be removed.
const COUNTS: [usize; 3] = [SHARED_LANES, 64, COUNT_MIN];

/// The fewest lanes that groups share.
pub const COUNT_MIN: usize = 4;

/// The name of the lane that a group shares. Replicas must agree on it, so the hash is fixed.
pub fn name_for(group: &str) -> Box<str> {
    name_among(group, SHARED_LANES)
}

/// The names of all shared lanes that can hold messages of a group.
pub fn names_for(group: &str) -> impl Iterator<Item = Box<str>> {
    COUNTS.into_iter().map(|lanes| name_among(group, lanes))
}

/// How many shared lanes a queue gets for so many bytes.
pub(crate) fn count_within(bytes: usize) -> usize {
    COUNTS.into_iter().find(|lanes| lanes * SHARED_LANE_BYTES <= bytes).unwrap_or(COUNT_MIN)
}

/// [`name_for`] with as many `lanes` as [`crate::shard::Shard::lanes_to_share`] allows.
pub fn name_among(group: &str, lanes: usize) -> Box<str> {
    if is_shared(group) {
        return group.into();
    }
    let mut digest = Digest(0);
    group.bytes().for_each(|byte| _ = digest.add(byte.into()));
    format!("{PREFIX}{}", digest.0 % scaled(lanes.max(1), 2) as u64).into()
}

pub(crate) fn is_shared(name: &str) -> bool {
    name.starts_with(PREFIX)
}
