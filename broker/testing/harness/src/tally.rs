//! How often something of each kind happened.

use std::collections::BTreeMap;

/// Counts by kind.
#[derive(Clone, Debug)]
pub struct Tally<K>(BTreeMap<K, u64>);

impl<K> Default for Tally<K> {
    fn default() -> Tally<K> {
        Tally(BTreeMap::new())
    }
}

impl<K: Copy + Ord> Tally<K> {
    /// Counts `times` more of a kind; gives how many there are.
    pub fn add(&mut self, kind: K, times: u64) -> u64 {
        if times == 0 {
            return self.get(kind);
        }
        let count = self.0.entry(kind).or_default();
        *count += times;
        *count
    }

    /// How many there are of a kind.
    #[must_use]
    pub fn get(&self, kind: K) -> u64 {
        self.0.get(&kind).copied().unwrap_or_default()
    }

    /// The kinds of which there are some, in order.
    pub fn iter(&self) -> impl Iterator<Item = (K, u64)> {
        self.0.iter().map(|(kind, count)| (*kind, *count))
    }

    /// How many there are of all kinds.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.0.values().sum()
    }

    /// Adds the counts of another one.
    pub fn merge(&mut self, other: &Tally<K>) {
        for (kind, count) in other.iter() {
            self.add(kind, count);
        }
    }
}
