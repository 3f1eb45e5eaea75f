//! The deduplication key that a proposed message carries.

use cmq_engine::attributes::DeduplicationScope;
use cmq_engine::faults::{self, Fault};
use xxhash_rust::xxh3::xxh3_128;

/// What a queue remembers of the hash of a deduplication id: the same for two messages only if one repeats the other.
pub fn in_scope(hash: u128, scope: DeduplicationScope, group: Option<&str>) -> u128 {
    let is_by_group = match scope {
        DeduplicationScope::Queue => faults::is_active(Fault::ScopeAlwaysGroup),
        DeduplicationScope::MessageGroup => !faults::is_active(Fault::ScopeAlwaysQueue),
    };
    match group {
        Some(group) if is_by_group => xxh3_128(&[&hash.to_be_bytes()[..], group.as_bytes()].concat()),
        _ => hash,
    }
}
