use cmq_admin::{Cluster, ClusterMember, MemberHealth, MembersAnswer};

use super::*;

/// A letter for each member: `o` is well, `u` unreachable, `c` corrupt, `f` full, `n` new and unreachable. The first one responds.
fn state(members: &str) -> State {
    let mut answer = MembersAnswer {
        volume: "v1".into(),
        node: 1,
        settled: true,
        shards: 1,
        replication_factor: 3,
        ..Default::default()
    };
    let mut cluster = Cluster::default();
    for (slot, letter) in (1..).zip(members.chars()) {
        let (volume, address, node) = (format!("v{slot}"), format!("n{slot}:1"), u64::from(slot));
        let (wanted, reachable, votes) = (true, !"un".contains(letter), (letter != 'n').into());
        answer.members.push(MemberStatus {
            slot,
            volume,
            address,
            node,
            wanted,
            reachable,
            votes,
            ..Default::default()
        });
        let health =
            MemberHealth { takes_sends: letter != 'f', damaged: letter == 'c', ..Default::default() };
        cluster.members.push(ClusterMember {
            node,
            health: reachable.then_some(health),
            ..Default::default()
        });
    }
    State { answer, cluster }
}

fn refusal(state: &State, change: &str) -> String {
    let mut plan = Plan::keeping(state);
    let member = |slot| state.find(slot).unwrap();
    let new = || Newcomer { volume: "new".into(), resources: None };
    let planned = match change.split_once(' ').unwrap() {
        ("add", address) => plan.add(address, new(), String::new()),
        ("replace", slot) => plan.replace(member(slot), &member(slot).address, new(), true),
        ("claim", slot) => plan.replace(member(slot), &member(slot).address, new(), false),
        ("move", slot) => plan.replace(member(slot), "new:1", new(), false),
        ("address", slot) => plan.relocate(member(slot), Some("new:1"), None),
        ("shards", shards) => plan.lay_out(state, shards.parse().ok(), None),
        ("factor", factor) => plan.lay_out(state, None, factor.parse().ok()),
        (_, slots) => {
            slots.split(' ').for_each(|slot| plan.remove(member(slot)));
            Ok(())
        }
    };
    planned.and_then(|()| plan.check(state)).err().map(|error| error.to_string()).unwrap_or_default()
}

#[test]
fn what_endangers_the_quorum_is_refused() {
    for (members, change, expected) in [
        ("ooo", "remove 3", ""),
        ("oou", "remove 3", ""),
        ("oou", "remove 2", "member 3 (n3:1) is unreachable"),
        ("oco", "remove 3", "member 2 (n2:1) has corrupt data"),
        ("ofo", "remove 3", "has a full disk"),
        ("ocu", "remove 3", "has corrupt data"),
        ("ooouu", "remove 5", ""),
        ("ooouu", "remove 4 5", ""),
        ("ooouu", "remove 3 4", "member 5 (n5:1) is unreachable"),
        ("ooo", "remove 1", "name a member that stays"),
        ("ooo", "remove 1 2 3", "at least one member"),
        ("ooo", "replace 3", ""),
        ("ooo", "claim 3", "is healthy"),
        ("oou", "claim 3", ""),
        ("ooo", "address 2", ""),
        ("onn", "address 1", ""),
        ("oou", "address 2", "member 3 (n3:1) is unreachable"),
        ("ooo", "move 3", "is healthy"),
        ("ooc", "move 3", ""),
        ("oou", "move 3", ""),
        ("ooo", "replace 1", "name a member that stays"),
        ("ocu", "replace 3", ""),
        ("ooouu", "replace 4", ""),
        ("oou", "replace 2", "member 3 (n3:1) is unreachable"),
        ("fcf", "add n4:1", ""),
        ("oou", "add n4:1", "is unreachable"),
        ("oou", "add n3:1", "cmq members replace 3"),
        ("ooooooooo", "add n10:1", "at most 9"),
        ("oou", "shards 2", "is unreachable"),
        ("ooo", "shards 0", "cannot be removed"),
        ("oooo", "factor 5", "needs 5 members"),
        ("ooooo", "factor 4", "3 or 5"),
        ("ooooo", "factor 5", ""),
    ] {
        let refusal = refusal(&state(members), change);
        let is_right = refusal.contains(expected) && refusal.is_empty() == expected.is_empty();
        assert!(is_right, "{change} of {members}: {refusal}");
    }
}

#[test]
fn a_removal_that_is_stuck_can_be_taken_back() {
    let mut state = state("ofoo");
    (state.answer.settled, state.answer.members[3].wanted) = (false, false);
    assert!(state.leaving("n3:1").is_none());
    let mut plan = Plan::keeping(&state);
    plan.keep(state.leaving("n4:1").unwrap());
    plan.check(&state).unwrap();
    assert_eq!(plan.request.members, Vec::from_iter(state.answer.members.iter().map(entry)));
}

#[test]
fn during_a_change_a_member_that_has_joined_goes_only_if_unreachable() {
    let mut state = state("ooou");
    state.answer.settled = false;
    assert_eq!([refusal(&state, "remove 4"), refusal(&state, "replace 4")], ["", ""]);
    state.answer.members[3].reachable = true;
    for change in ["remove 4", "replace 4", "add n5:1", "shards 4"] {
        assert!(refusal(&state, change).contains("still in progress"), "{change}");
    }
}

/// A change in progress. The members in `joining` vote only in the catalogue, and have a copy unless they are full.
fn stuck(members: &str, joining: &[u8]) -> State {
    let mut state = state(members);
    state.answer.settled = false;
    for (member, letter) in state.answer.members.iter_mut().zip(members.chars()) {
        let has_joined = !joining.contains(&member.slot);
        let has_copy = has_joined || letter == 'o';
        (member.shard_votes, member.holds, member.fills) =
            (Some(has_joined.into()), has_copy.into(), (!has_copy).into());
    }
    state
}

#[test]
fn a_member_that_has_not_joined_can_go_while_it_runs() {
    for (members, joining, change, expected) in [
        ("oof", &[2, 3][..], "remove 3", ""),
        ("oof", &[2, 3], "remove 2 3", ""),
        ("oof", &[2, 3], "move 3", ""),
        ("oof", &[2, 3], "add n4:1", "run `cmq members remove 3`"),
        ("oof", &[2, 3], "shards 2", "`cmq members replace 3`"),
        ("fff", &[2, 3], "remove 3", ""),
        ("ffff", &[4], "remove 4", ""),
        ("fffu", &[4], "remove 4", ""),
        ("ooof", &[4], "remove 3", "member 4 (n4:1) has a full disk"),
        ("oouf", &[4], "remove 4", "member 3 (n3:1) is unreachable"),
        ("cff", &[2, 3], "remove 2 3", "member 1 (n1:1) has corrupt data"),
        ("cof", &[2, 3], "remove 2 3", "member 1 (n1:1) has corrupt data"),
    ] {
        let refusal = refusal(&stuck(members, joining), change);
        let is_right = refusal.contains(expected) && refusal.is_empty() == expected.is_empty();
        assert!(is_right, "{change} of {members}: {refusal}");
    }
}

#[test]
fn a_member_that_takes_over_from_another_is_not_replaced_while_it_runs() {
    let mut state = stuck("ofo", &[2]);
    state.answer.members[2].wanted = false;
    assert!(refusal(&state, "move 2").contains("run `cmq members add n3:1`"));
}

#[test]
fn a_second_volume_is_not_replaced_until_the_first_successor_votes() {
    for (joining, is_refused) in [(&[2, 3][..], true), (&[2], false)] {
        let mut state = stuck("off", joining);
        state.answer.degraded = true;
        assert_eq!(!refusal(&state, "move 2").is_empty(), is_refused, "{joining:?}");
    }
}

#[test]
fn a_raised_replication_factor_can_be_taken_back() {
    let mut state = stuck("oooof", &[4, 5]);
    state.answer.replication_factor = 5;
    assert_eq!(refusal(&state, "factor 3"), "");
}

#[test]
fn the_table_shows_who_votes_now() {
    let lines = stuck("oof", &[2, 3]).lines();
    let rows = lines[1..4].iter().map(|line| Vec::from_iter(line.split_whitespace().skip(4)).join(" "));
    assert_eq!(
        Vec::from_iter(rows),
        [
            "yes 1 shard ok",
            "catalogue only 1 shard ok",
            "catalogue only 0 shards disk full, backfilling 1 shard"
        ]
    );
}
