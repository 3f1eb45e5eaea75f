//! Lanes that message groups of a standard queue share when there are too many for a lane each. Only fairness gets coarser: the head of
//! a message keeps its real group.
//!
//! A shared lane is a group with a reserved name, so it moves to a dead-letter queue and back like any other.

use crate::faults::scaled;
use crate::limits::SHARED_LANES;
use crate::outcome::Digest;

/// No protocol allows this character in a group name.
const PREFIX: char = '\0';

/// The name of the lane that a group shares. Replicas must agree on it, so the hash is fixed.
pub fn name_for(group: &str) -> Box<str> {
    if is_shared(group) {
        return group.into();
    }
    let mut digest = Digest(0);
    group.bytes().for_each(|byte| _ = digest.add(byte.into()));
    format!("{PREFIX}{}", digest.0 % scaled(SHARED_LANES, 2) as u64).into()
}

pub(crate) fn is_shared(name: &str) -> bool {
    name.starts_with(PREFIX)
}
