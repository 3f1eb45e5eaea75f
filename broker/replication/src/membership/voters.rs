//! Which of the holders of a group vote.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::catalogue::Seat;

use crate::NodeId;

/// How many of so many nodes vote. With two, one more vote would only be one more that can be lacking.
pub(super) fn voters_of(nodes: usize) -> usize {
    match nodes {
        0..=2 => 1,
        3 | 4 => 3,
        _ => 5,
    }
}

/// The nodes that are to vote: as few of one zone as can be, and else those that do already. Nobody waits for a learner that is
/// behind while another node could vote. A node without a zone has one of its own.
pub(super) fn wanted_voters(
    wanted: &BTreeSet<NodeId>,
    voters: &BTreeSet<NodeId>,
    zones: &BTreeMap<NodeId, Box<str>>,
    is_caught_up: impl Fn(NodeId) -> bool,
) -> BTreeSet<NodeId> {
    let mut chosen = BTreeSet::<NodeId>::new();
    for _ in 0..voters_of(wanted.len()) {
        let best = wanted.difference(&chosen).copied().min_by_key(|node| {
            let (is_new, is_behind) = (!voters.contains(node), !is_caught_up(*node));
            let taken = chosen.iter().filter_map(|voter| zones.get(voter));
            let neighbours = taken.filter(|zone| zones.get(node) == Some(*zone)).count();
            (is_new && is_behind, neighbours, is_new, is_behind, Seat::slot_of(*node))
        });
        chosen.extend(best);
    }
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_votes_goes_on_voting_and_an_even_number_never_does() {
        let set = |nodes: &[NodeId]| nodes.iter().copied().collect::<BTreeSet<_>>();
        for (wanted, voters, next) in [
            (&[1][..], &[1][..], &[1][..]),
            (&[1, 2], &[1], &[1]),
            (&[1, 2], &[2], &[2]),
            (&[1, 2, 3], &[1], &[1, 2, 3]),
            (&[1, 2, 3, 4], &[1, 2, 4], &[1, 2, 4]),
            (&[1, 2, 3, 4, 5], &[1, 2, 4], &[1, 2, 3, 4, 5]),
            (&[2, 3, 4], &[1, 2, 3], &[2, 3, 4]),
            (&[3], &[1, 2, 3], &[3]),
        ] {
            assert_eq!(
                wanted_voters(&set(wanted), &set(voters), &BTreeMap::new(), |_| true),
                set(next),
                "{wanted:?} of {voters:?}"
            );
        }
    }

    #[test]
    fn votes_spread_over_zones_and_then_stay() {
        for (names, behind, next) in [
            ("aabc", 0, &[1, 3, 4][..]),
            ("aabc", 4, &[1, 2, 3]),
            ("aabb", 0, &[1, 2, 3]),
            ("aaabbc", 0, &[1, 2, 4, 5, 6]),
            ("aaabbbccc", 7, &[1, 2, 4, 5, 8]),
        ] {
            let zones: BTreeMap<NodeId, Box<str>> =
                (1..).zip(names.chars().map(|name| name.to_string().into())).collect();
            let (wanted, first) = (zones.keys().copied().collect(), (1..=next.len() as u64).collect());
            let voters = wanted_voters(&wanted, &first, &zones, |node| node != behind);
            assert!(voters.iter().eq(next), "{names}: {voters:?}");
            assert_eq!(wanted_voters(&wanted, &voters, &zones, |node| node != behind && node != 1), voters);
        }
    }

    #[test]
    fn of_two_that_stay_the_first_slot_votes_also_with_a_new_volume() {
        let first: NodeId = 1 | 1 << 8;
        let (wanted, voters) = (BTreeSet::from([first, 2]), BTreeSet::from([first, 2, 3]));
        assert_eq!(wanted_voters(&wanted, &voters, &BTreeMap::new(), |_| true), BTreeSet::from([first]));
    }
}
