//! An ordered map that is cheap while it is small. A B-tree allocates room for eleven entries at once, and most lanes have one record.

use std::collections::BTreeMap;
use std::mem;
use std::ops::Range;

/// Entries beyond which the vector becomes a tree. The tree becomes a vector again at a quarter of this.
const FEW_MAX: usize = 16;

/// At most one of the two collections holds entries.
#[derive(Clone, Debug)]
pub(super) struct SmallMap<V> {
    few: Vec<(u64, V)>,
    many: BTreeMap<u64, V>,
}

impl<V> SmallMap<V> {
    pub(super) const fn new() -> Self {
        Self { few: Vec::new(), many: BTreeMap::new() }
    }

    pub(super) fn len(&self) -> usize {
        self.few.len() + self.many.len()
    }

    pub(super) fn get(&self, key: u64) -> Option<&V> {
        match self.search(key) {
            Ok(at) => Some(&self.few[at].1),
            Err(_) => self.many.get(&key),
        }
    }

    pub(super) fn get_mut(&mut self, key: u64) -> Option<&mut V> {
        match self.search(key) {
            Ok(at) => Some(&mut self.few[at].1),
            Err(_) => self.many.get_mut(&key),
        }
    }

    pub(super) fn insert(&mut self, key: u64, value: V) -> Option<V> {
        match self.search(key) {
            Ok(at) => Some(mem::replace(&mut self.few[at].1, value)),
            Err(at) if self.many.is_empty() && self.few.len() < FEW_MAX => {
                if self.few.is_empty() {
                    self.few.reserve_exact(1);
                }
                self.few.insert(at, (key, value));
                None
            }
            Err(_) => {
                self.many.extend(mem::take(&mut self.few));
                self.many.insert(key, value)
            }
        }
    }

    pub(super) fn remove(&mut self, key: u64) -> Option<V> {
        if let Ok(at) = self.search(key) {
            let (_, value) = self.few.remove(at);
            if self.few.len() <= self.few.capacity() / 4 {
                self.few.shrink_to_fit();
            }
            return Some(value);
        }
        let value = self.many.remove(&key)?;
        if self.many.len() <= FEW_MAX / 4 {
            self.few = mem::take(&mut self.many).into_iter().collect();
        }
        Some(value)
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = (u64, &V)> {
        let few = self.few.iter().map(|(key, value)| (*key, value));
        few.chain(self.many.iter().map(|(key, value)| (*key, value)))
    }

    pub(super) fn range(&self, keys: Range<u64>) -> impl Iterator<Item = (u64, &V)> {
        let [start, end] = [keys.start, keys.end].map(|key| self.search(key).unwrap_or_else(|at| at));
        let few = self.few[start..end].iter().map(|(key, value)| (*key, value));
        few.chain(self.many.range(keys).map(|(key, value)| (*key, value)))
    }

    fn search(&self, key: u64) -> Result<usize, usize> {
        self.few.binary_search_by_key(&key, |(key, _)| *key)
    }
}
