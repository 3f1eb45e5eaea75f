use super::*;

const WORKING: Leader =
    Leader { disk: Disk::Working, has_fast_quorum: true, corruption: None, recent_index: Some(10) };
const HUNG: Leader = Leader { disk: Disk::Hung, ..WORKING };
const ALL_SLOW: Leader = Leader { has_fast_quorum: false, ..WORKING };
const CORRUPTED: Leader = Leader { corruption: Some(Severity::First), ..WORKING };
const CORRUPTED_AGAIN: Leader = Leader { corruption: Some(Severity::Repeated), ..WORKING };

const GOOD: Peer = Peer {
    node: 0,
    matched: Some(10),
    is_voter: true,
    keeps_vote: true,
    is_present: true,
    hears_leader: true,
    is_fit: true,
    is_corrupt: false,
};
const AHEAD: Peer = Peer { matched: Some(11), ..GOOD };
const BEHIND: Peer = Peer { matched: Some(9), ..GOOD };
const SILENT: Peer = Peer { matched: None, is_present: false, hears_leader: false, ..GOOD };
const LEAVER: Peer = Peer { keeps_vote: false, ..GOOD };
const LEARNER: Peer = Peer { is_voter: false, ..LEAVER };
const UNFIT: Peer = Peer { is_fit: false, ..GOOD };
const CORRUPT: Peer = Peer { is_corrupt: true, ..GOOD };

#[test]
fn the_next_leader_is_chosen_by_these_rules() {
    let (leaving, both, neither) = (Motive::Leaving, Motive::Yielding(&[2, 3]), Motive::Yielding(&[]));
    // The rule, the motive, the leader, nodes 2 and 3, and the transferees in order.
    let cases = [
        ("the longest log first", both, WORKING, [AHEAD, GOOD], Some(vec![2, 3])),
        ("intact before long", both, WORKING, [GOOD, Peer { is_corrupt: true, ..AHEAD }], Some(vec![2, 3])),
        ("fit before intact", neither, CORRUPTED, [CORRUPT, UNFIT], Some(vec![2, 3])),
        ("intact first the second time", neither, CORRUPTED_AGAIN, [CORRUPT, UNFIT], Some(vec![3, 2])),
        ("only voters that respond", leaving, WORKING, [LEARNER, SILENT], Some(vec![])),
        ("only fitter nodes", Motive::Yielding(&[2]), WORKING, [GOOD, AHEAD], Some(vec![2])),
        ("none that lags or leaves", both, WORKING, [LEAVER, BEHIND], Some(vec![])),
        ("a hung leader takes those", both, HUNG, [LEAVER, BEHIND], Some(vec![2, 3])),
        ("so does a leaving one", leaving, ALL_SLOW, [LEAVER, BEHIND], Some(vec![2, 3])),
        ("no election on slow disks", both, ALL_SLOW, [GOOD, GOOD], None),
        ("nor if all disks hang", both, Leader { disk: Disk::Hung, ..ALL_SLOW }, [GOOD, GOOD], None),
        (
            "a full leader risks it",
            both,
            Leader { disk: Disk::Full, ..ALL_SLOW },
            [AHEAD, GOOD],
            Some(vec![2, 3]),
        ),
        ("no corrupt one while a node lags", both, WORKING, [CORRUPT, BEHIND], Some(vec![])),
        ("an absent node does not lag", both, WORKING, [CORRUPT, SILENT], Some(vec![2])),
        ("corruption prefers one that stays", neither, CORRUPTED, [GOOD, LEAVER], Some(vec![2])),
        ("unless that is corrupt too", neither, CORRUPTED, [LEAVER, CORRUPT], Some(vec![2, 3])),
    ];
    for (rule, motive, leader, [two, three], expected) in cases {
        let choice = choose(motive, leader, &[Peer { node: 2, ..two }, Peer { node: 3, ..three }]);
        assert_eq!(choice.map(|choice| choice.transferees), expected, "{rule}");
    }
}

#[test]
fn each_transferee_gets_its_time_and_a_working_leader_pauses_before_it_starts_over() {
    let (mut offers, peers) = (Offers::default(), [Peer { node: 2, ..AHEAD }, Peer { node: 3, ..GOOD }]);
    for (now_ms, pending, expected) in [
        (0, None, Some(2)),
        (HEIR_WITHIN_MS - 1, Some(2), None),
        (HEIR_WITHIN_MS, Some(2), Some(3)),
        (2 * HEIR_WITHIN_MS, Some(3), None),
        (HEIR_WITHIN_MS + RETRY_MS - 1, None, None),
        (HEIR_WITHIN_MS + RETRY_MS, None, Some(2)),
    ] {
        let choice = choose(Motive::Yielding(&[2, 3]), WORKING, &peers).unwrap();
        assert_eq!(offers.next(choice, pending, now_ms), expected, "at {now_ms} ms");
    }
}
