//! The founding of a cluster, and who belongs to it.

use super::*;

#[test]
fn the_first_founding_counts() {
    let mut catalogue = Catalogue::default();
    assert!(!catalogue.is_founded());
    for cluster_id in [7, 8] {
        let members = vec![member(1, cluster_id)];
        let found = CatalogueCommand::Found { cluster_id, handle_key: [cluster_id as u8; 32], members };
        assert_eq!(catalogue.apply(&found, 0).0, Ok(None));
    }
    assert_eq!((catalogue.cluster_id(), catalogue.handle_key()), (7, &[7; 32]));
    assert_eq!(restored(&catalogue).cluster_id(), 7);
    assert_eq!(restored(&catalogue).seats(), catalogue.seats());
}

#[test]
fn a_broker_that_ran_alone_gets_members_once() {
    let mut catalogue = Catalogue::default();
    for (cluster_id, members) in [(7, vec![]), (8, vec![member(1, 10)]), (9, vec![member(1, 11)])] {
        let found = CatalogueCommand::Found { cluster_id, handle_key: [0; 32], members };
        assert_eq!(catalogue.apply(&found, 0).0, Ok(None));
    }
    assert_eq!(catalogue.cluster_id(), 7);
    assert_eq!(catalogue.members().map(|seat| seat.member.volume).collect::<Vec<_>>(), [10]);
}

fn member(slot: u8, volume: u128) -> Member {
    Member { slot, volume, address: format!("{slot}:9325").into(), zone: "".into() }
}

#[test]
fn a_lost_volume_makes_another_node() {
    let mut catalogue = Catalogue::default();
    let mut order = |members: &[(u8, u128)]| {
        let members = members.iter().map(|(slot, volume)| member(*slot, *volume)).collect();
        let (outcome, _) = catalogue.apply(&CatalogueCommand::SetMembers { members }, 0);
        outcome.map(|_| catalogue.members().map(Seat::node).collect::<Vec<_>>())
    };
    assert_eq!(order(&[(1, 10)]), Ok(vec![1]));
    assert_eq!(order(&[(3, 30), (1, 10), (2, 20)]), Ok(vec![1, 2, 3]));
    assert_eq!(order(&[(1, 10), (2, 21), (3, 30)]), Ok(vec![1, 2 | 1 << 8, 3]));
    assert_eq!(order(&[(1, 10)]), Ok(vec![1]));
    assert_eq!(order(&[(1, 10), (2, 21), (3, 31)]), Ok(vec![1, 2 | 1 << 8, 3 | 1 << 8]), "2 kept its volume");
    assert_eq!(order(&[(1, 10), (2, 20)]), Ok(vec![1, 2]), "the volume before is the node before");
    assert_eq!(order(&[(1, 10), (2, 23)]), Ok(vec![1, 2 | 2 << 8]), "no number is for two volumes");
    assert_eq!(order(&[(1, 11), (2, 22), (3, 32)]), Err(CatalogueRefusal::NoMemberStays));
    for wrong in [&[(1, 10), (1, 11)][..], &[(1, 10), (0, 1)], &[(1, 10), (10, 1)]] {
        assert_eq!(order(wrong), Err(CatalogueRefusal::MembersWrong));
    }
}

#[test]
fn a_node_that_lost_its_data_gives_its_place_to_an_empty_volume_once() {
    let mut catalogue = Catalogue::default();
    let members = vec![member(1, 10), member(2, 20), member(3, 30)];
    catalogue.apply(&CatalogueCommand::SetMembers { members }, 0).0.unwrap();
    let mut replace = |node, volume| {
        let (outcome, event) = catalogue.apply(&CatalogueCommand::ReplaceVolume { node, volume }, 0);
        assert_eq!(outcome, Ok(None));
        let seats: Vec<_> = catalogue.members().map(|seat| (seat.node(), seat.member.volume)).collect();
        (event.is_some(), seats)
    };
    let replaced = vec![(1, 10), (2 | 1 << 8, 21), (3, 30)];
    assert_eq!(replace(2, 21), (true, replaced.clone()));
    // Each of the others asks for it, and some are late.
    assert_eq!(replace(2, 21), (false, replaced.clone()));
    assert_eq!(replace(4, 40), (false, replaced));
    catalogue.apply(&CatalogueCommand::SetMembers { members: vec![member(1, 10)] }, 0).0.unwrap();
    let (_, event) = catalogue.apply(&CatalogueCommand::ReplaceVolume { node: 3, volume: 31 }, 0);
    assert_eq!(event, None, "it has left");
}

#[test]
fn a_change_of_members_that_is_forgotten_does_not_count_as_lacking() {
    let mut catalogue = Catalogue::default();
    let mut change = |number: u64| {
        let members = vec![member(1, 10), member(2, number.into())];
        assert_eq!(catalogue.apply(&CatalogueCommand::SetMembers { members }, 10 * number).0, Ok(None));
        [0, 5, 10, 20, 25].map(|stamp_ms| restored(&catalogue).lacks_member_change(stamp_ms))
    };
    assert_eq!(change(1), [false, true, false, true, true]);
    let last =
        (2..=cmq_engine::limits::MEMBER_CHANGES_MAX as u64 + 1).fold(None, |_, number| Some(change(number)));
    assert_eq!(last, Some([false, false, false, false, true]));
}
