//! Hash maps keep the memory of their fullest moment. The limits of a shard count only what is in them now.

use std::collections::HashMap;
use std::hash::Hash;

/// Gives memory back when most of it is unused. That is rare enough to cost a constant time for each removal.
pub(crate) fn shrink<K: Eq + Hash, V>(map: &mut HashMap<K, V>) {
    if map.capacity() > 8 * map.len() + 64 {
        map.shrink_to(2 * map.len());
    }
}
