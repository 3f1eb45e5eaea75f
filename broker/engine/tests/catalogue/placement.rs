//! Which members are to store which shard.

use std::collections::BTreeSet;

use cmq_engine::catalogue::{Catalogue, CatalogueCommand, Growth, Member};
use cmq_engine::limits::SHARDS_MAX;

/// Orders a member for each letter, which names its zone, then shards. A space is no zone.
fn order(catalogue: &mut Catalogue, zones: &str, shards: u16) -> Vec<BTreeSet<u8>> {
    let member = |(slot, zone): (u8, char)| Member {
        slot,
        volume: 1,
        address: "".into(),
        zone: zone.to_string().trim().into(),
    };
    let members = (1..).zip(zones.chars()).map(member).collect();
    for command in [CatalogueCommand::SetMembers { members }, CatalogueCommand::Grow(Growth::to(shards))] {
        catalogue.apply(&command, 0).0.expect("the order is right");
    }
    let plan =
        (1..=catalogue.shards()).map(|shard| catalogue.holders(shard).map(|seat| seat.member.slot).collect());
    let plan: Vec<BTreeSet<u8>> = plan.collect();
    assert!(
        plan.iter().all(|holders| holders.len() == zones.len().min(catalogue.replication_factor().into()))
    );
    plan
}

/// The fewest and the most shards that one of so many members holds.
fn shares(plan: &[BTreeSet<u8>], members: u8) -> (usize, usize) {
    let held = (1..=members).map(|slot| plan.iter().filter(|holders| holders.contains(&slot)).count());
    (held.clone().min().unwrap_or(0), held.max().unwrap_or(0))
}

#[test]
fn members_hold_equal_shares_and_old_shards_go_only_to_newcomers() {
    for (factor, least, step) in [(3, 0, 1), (3, 0, 2), (3, 7, 1), (3, 20, 3), (5, 0, 1), (5, 11, 2)] {
        let (mut catalogue, mut before) = (Catalogue::default(), Vec::new());
        catalogue.apply(&CatalogueCommand::SetReplicationFactor(factor), 0).0.unwrap();
        for members in (1..=9_u8).step_by(step) {
            let plan = order(&mut catalogue, &" ".repeat(members.into()), least.max(members).into());
            let (fewest, most) = shares(&plan, members);
            assert!(most <= fewest + 1, "{plan:?}");
            let mut gained = plan.iter().zip(&before).flat_map(|(now, before)| now.difference(before));
            assert!(gained.all(|slot| usize::from(members - slot) < step), "{before:?}, {plan:?}");
            before = plan;
        }
    }
}

#[test]
fn those_who_stay_share_the_shards_of_one_that_leaves() {
    let mut catalogue = Catalogue::default();
    order(&mut catalogue, "     ", 20);
    assert_eq!(shares(&order(&mut catalogue, "    ", 20), 4), (15, 15));
}

#[test]
fn every_shard_is_in_all_three_zones() {
    for zones in ["aabc", "abcab", "aaabbbccc", "abcabcabc"] {
        let mut catalogue = Catalogue::default();
        order(&mut catalogue, &zones[..3], 9);
        let plan = order(&mut catalogue, zones, 9);
        for holders in &plan {
            let of = BTreeSet::from_iter(holders.iter().map(|slot| zones.as_bytes()[usize::from(slot - 1)]));
            assert_eq!(of.len(), 3, "{zones}: {plan:?}");
        }
        assert!(shares(&plan, zones.len() as u8).0 >= 3, "{zones}: {plan:?}");
    }
}

#[test]
fn the_plan_outlives_a_restart() {
    let (mut catalogue, mut restored) = (Catalogue::default(), Catalogue::default());
    order(&mut catalogue, "abc", SHARDS_MAX);
    catalogue.apply(&CatalogueCommand::SetReplicationFactor(5), 0).0.unwrap();
    let plan = order(&mut catalogue, "abcabc", SHARDS_MAX);
    catalogue.export().iter().for_each(|(key, row)| restored.restore(key, row).unwrap());
    assert_eq!(order(&mut restored, "abcabc", SHARDS_MAX), plan);
}

#[test]
fn a_layout_foretells_what_each_member_copies() {
    for (before, after, factor, shards) in
        [("   ", "     ", 3, 7), ("     ", "    ", 3, 5), ("aabbc", "aabbc", 5, 5), ("aab", "aabc", 3, 9)]
    {
        let mut catalogue = Catalogue::default();
        let old = order(&mut catalogue, before, 5);
        let layout = catalogue.layout();
        order(&mut catalogue, after, 5);
        catalogue.apply(&CatalogueCommand::SetReplicationFactor(factor), 0).0.unwrap();
        let new = order(&mut catalogue, after, shards);

        let members = Vec::from_iter(catalogue.members().map(|seat| seat.member.clone()));
        let copied = |member: &Member| {
            let is_gained = |at: &usize| new[*at].contains(&member.slot) && !old[*at].contains(&member.slot);
            Vec::from_iter((0..5).filter(is_gained))
        };
        let expected = Vec::from_iter(members.iter().map(copied));
        assert!(expected.iter().any(|shards| !shards.is_empty()), "{before:?} to {after:?}");
        assert_eq!(layout.copies_after(&members, Some(factor), Some(shards)), expected);
    }
}
