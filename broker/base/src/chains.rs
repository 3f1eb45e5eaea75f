//! Chains of dead-letter queues, as manifests and declarations need to order them.

use std::collections::HashMap;
use std::hash::Hash;

/// For each source in `links`, the number of links to the end of its chain; None if the chain runs into a cycle. Takes linear time.
pub fn lengths<K: Copy + Eq + Hash>(links: &HashMap<K, K>) -> HashMap<K, Option<usize>> {
    let mut lengths = HashMap::new();
    for start in links.keys() {
        let (mut path, mut at) = (Vec::new(), *start);
        while let Some(next) = links.get(&at).filter(|_| !lengths.contains_key(&at)) {
            // A walk that comes back here finds this mark.
            lengths.insert(at, None);
            path.push(at);
            at = *next;
        }
        if let Some(rest) = lengths.get(&at).copied().unwrap_or(Some(0)) {
            lengths.extend(path.into_iter().rev().zip((rest + 1..).map(Some)));
        }
    }
    lengths
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chains_end_and_cycles_do_not() {
        let lengths = lengths(&HashMap::from([(1, 2), (2, 3), (4, 2), (5, 6), (6, 7), (7, 6)]));
        assert_eq!(
            [1, 2, 4, 5, 6, 7].map(|key| lengths[&key]),
            [Some(2), Some(1), Some(2), None, None, None]
        );
    }
}
