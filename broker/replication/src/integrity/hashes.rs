//! Replicas compare their states: each has a rolling hash, which is the same on all that applied the same entries.
//!
//! The leader tells its hash now and then. Where a replica finds another one than its own, it tells all what it has, and so do the
//! others. So each learns what every other one has at the same entry, and the one that differs from a majority knows that it is wrong:
//! a wrong leader stops itself, and not its followers.

use std::collections::BTreeMap;

use cmq_engine::faults::{self, Fault};

use crate::{Fatal, GroupId, NodeId};

/// Applied indexes between two remembered state hashes.
pub(crate) const HASH_INTERVAL: u64 = 64;
/// Indexes of which hashes are remembered.
const HASHES_MAX: usize = 64;

/// The hash of a state at an applied index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StateHash {
    pub(crate) index: u64,
    pub(crate) hash: u64,
}

/// State hashes by the applied index.
#[derive(Debug, Default)]
pub(crate) struct Hashes {
    known: BTreeMap<u64, Known>,
    /// The newest index that this replica told as leader.
    announced: u64,
    /// Whether the log has a line about a difference.
    is_reported: bool,
}

/// What is known of one index.
#[derive(Debug, Default)]
struct Known {
    own: Option<u64>,
    others: BTreeMap<NodeId, u64>,
    /// Whether the others heard this replica's.
    is_told: bool,
}

/// What follows from the hashes of an index.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    /// Nothing: nobody has another one, or nothing new is known.
    Fine,
    /// Others have another one: all must hear this replica's.
    Tell(u64),
    /// A majority has another one, this node among them.
    Wrong(NodeId),
}

impl Hashes {
    /// Records a hash of this replica.
    pub(crate) fn record(&mut self, own: StateHash) {
        self.note(own.index, |known| known.own = Some(own.hash));
    }

    /// Records a hash of another replica.
    pub(crate) fn hear(&mut self, from: NodeId, other: StateHash) {
        self.note(other.index, |known| _ = known.others.insert(from, other.hash));
    }

    /// Compares the hashes at an index. Returns this replica's if the others must hear it, and fails if a majority has another one.
    pub(crate) fn compare(
        &mut self,
        group: GroupId,
        index: u64,
        voters: &[NodeId],
    ) -> Result<Option<StateHash>, Fatal> {
        match self.judge(index, voters) {
            Verdict::Fine => Ok(None),
            Verdict::Tell(hash) => {
                if !std::mem::replace(&mut self.is_reported, true) {
                    tracing::error!(
                        group = group.0,
                        index,
                        "replicas differ: the one that differs from a majority stops; of two, nobody knows which is right"
                    );
                }
                Ok(Some(StateHash { index, hash }))
            }
            Verdict::Wrong(peer) => Err(Fatal::Diverged { group: group.0, peer, index }),
        }
    }

    /// Whether any replica has had another hash since the process started.
    pub(crate) fn has_differed(&self) -> bool {
        self.is_reported
    }

    fn note(&mut self, index: u64, note: impl FnOnce(&mut Known)) {
        note(self.known.entry(index).or_default());
        if self.known.len() > HASHES_MAX {
            self.known.pop_first();
        }
    }

    /// Forgets everything: the state is another one.
    pub(crate) fn clear(&mut self) {
        self.known.clear();
    }

    fn judge(&mut self, index: u64, voters: &[NodeId]) -> Verdict {
        let Some(known) = self.known.get_mut(&index) else { return Verdict::Fine };
        let Some(own) = known.own else { return Verdict::Fine };
        let different = || known.others.iter().filter(|(_, hash)| **hash != own);
        for (node, hash) in different() {
            let alike = known.others.iter().filter(|(node, other)| *other == hash && voters.contains(node));
            let alike = alike.count();
            // Of two that differ, nobody can tell which one is wrong.
            if alike >= 2 && 2 * alike > voters.len() || faults::is_active(Fault::OneWordStops) {
                return Verdict::Wrong(*node);
            }
        }
        if different().next().is_none() || std::mem::replace(&mut known.is_told, true) {
            return Verdict::Fine;
        }
        Verdict::Tell(own)
    }

    /// What this replica tells as leader: its newest hash, once.
    pub(crate) fn announce(&mut self) -> Option<StateHash> {
        let newest = self
            .known
            .iter()
            .rev()
            .find_map(|(index, known)| Some(StateHash { index: *index, hash: known.own? }));
        let newest = newest.filter(|newest| newest.index > self.announced)?;
        self.announced = newest.index;
        Some(newest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What three replicas conclude, each of which has one of the hashes and hears all that is told, from the leader's word on.
    fn stopped(hashes: [u64; 3], leader: usize) -> Vec<usize> {
        let mut replicas: [Hashes; 3] = Default::default();
        for (replica, hash) in replicas.iter_mut().zip(hashes) {
            replica.note(64, |known| known.own = Some(hash));
        }
        let (mut told, mut stopped) = (vec![(leader, replicas[leader].announce().unwrap().hash)], Vec::new());
        assert_eq!(replicas[leader].announce(), None, "once");
        while let Some((from, hash)) = told.pop() {
            for to in (0..3).filter(|to| *to != from) {
                replicas[to].note(64, |known| _ = known.others.insert(from as NodeId + 1, hash));
                match replicas[to].judge(64, &[1, 2, 3]) {
                    Verdict::Fine => {}
                    Verdict::Tell(own) => told.push((to, own)),
                    Verdict::Wrong(_) => stopped.push(to),
                }
            }
        }
        stopped.sort_unstable();
        stopped.dedup();
        stopped
    }

    #[test]
    fn the_one_that_differs_stops_whoever_leads() {
        for leader in 0..3 {
            assert!(stopped([7, 7, 7], leader).is_empty());
            assert_eq!(stopped([7, 7, 8], leader), [2], "{leader} leads");
            assert_eq!(stopped([8, 7, 7], leader), [0], "{leader} leads");
            assert!(stopped([7, 8, 9], leader).is_empty(), "no majority is of one mind");
        }
    }

    #[test]
    fn of_two_none_stops_and_one_that_is_behind_compares_later() {
        let mut late = Hashes::default();
        for (node, hash) in [(1, 7), (2, 7)] {
            late.note(128, |known| _ = known.others.insert(node, hash));
            assert_eq!(late.judge(128, &[1, 2, 3]), Verdict::Fine);
        }
        late.note(128, |known| known.own = Some(8));
        assert_eq!(late.judge(128, &[1, 2, 3]), Verdict::Wrong(1));
        assert_eq!(late.judge(128, &[1]), Verdict::Tell(8), "only one votes");
        assert_eq!(late.judge(128, &[1]), Verdict::Fine, "told once");
        (0..1_000).for_each(|at| late.note(at, |_| ()));
        assert_eq!(late.known.len(), HASHES_MAX);
    }
}
