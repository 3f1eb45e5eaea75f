//! Who may be repaired: only a broker that decides alone.

use cmq_engine::catalogue::Member;
use cmq_replication::log::entry;
use cmq_storage::ScanLimit;
use protobuf::Message as _;
use raft::eraftpb::{
    ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2, ConfState, Entry, EntryType,
};

use super::*;

/// A volume of node 2 with a damaged body, whose groups have these members at their checkpoints.
fn of_second_node(dir: &Path, voters: &[NodeId], learners: &[NodeId]) {
    let body = SHARD.body(fill(dir)[300]);
    edit(dir, bad(Tree::Log, body));
    std::fs::write(dir.join("member"), "volume 2\nnode 2\nfounder 1 1\n").unwrap();
    for group in [CATALOGUE.group, SHARD.group] {
        let members = ConfState::from((voters.to_vec(), learners.to_vec()));
        let row = Progress { members, ..progress(dir, group) }.encode();
        edit(dir, Write::Put(Tree::Meta, keys::progress(group), row));
    }
}

#[test]
fn a_member_without_the_vote_is_not_repaired() {
    let dir = tempfile::tempdir().unwrap();
    of_second_node(dir.path(), &[1], &[2]);
    assert!(!repair(&arguments(dir.path(), May::Lose)).unwrap(), "it would be ahead of its leader");
}

#[test]
fn a_voter_that_waits_in_vain_for_the_others_may_go_on_with_its_damage() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    of_second_node(dir, &[1, 2, 3], &[]);
    std::fs::write(dir.join("member"), "volume 2\nnode 2\nfounder 1 1\nothers\nanew 5\n").unwrap();
    assert!(!repair(&arguments(dir, May::Apply)).unwrap() && peers::begins_anew(dir).unwrap());
    assert!(repair(&arguments(dir, May::Lose)).unwrap() && !peers::begins_anew(dir).unwrap());
    assert_eq!(lost_lines(dir).len(), 1, "its log must stay as the others know it");
}

#[test]
fn a_member_whose_rows_of_the_others_are_lost_is_not_repaired() {
    for (member, lost_progress) in [
        // Its rows may be from the time before the others came.
        ("volume 1\nnode 1\nfounder 1 1\nothers\n", &[SHARD][..]),
        // The second of two, which does not vote.
        ("volume 2\nnode 2\nfounder 1 1\n", &[CATALOGUE, SHARD]),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        fill(dir);
        std::fs::write(dir.join("member"), member).unwrap();
        edit_all(dir, lost_progress.iter().map(|of| bad(Tree::Meta, keys::progress(of.group))).collect());
        assert!(!repair(&arguments(dir, May::Lose)).unwrap(), "{member}");
    }
}

#[test]
fn a_broker_that_has_left_is_not_taken_for_the_one_that_stays() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let stays = Member { slot: 1, volume: 1, address: "a:1".into(), zone: "".into() };
    let config = driver::Config { members: vec![stays], ..driver::Config::standalone(1, (1, [7; 32])) };
    let node = start_with(config, store(dir)).unwrap();
    create_queue(&node);
    stop(node);
    edit_all(dir, [CATALOGUE, SHARD].map(|of| bad(Tree::Meta, keys::progress(of.group))).into());
    for (node, is_repaired) in [(2, false), (1, true)] {
        std::fs::write(dir.join("member"), format!("volume {node}\nnode {node}\nfounder 1 1\n")).unwrap();
        assert_eq!(repair(&arguments(dir, May::Lose)).unwrap(), is_repaired);
    }
}

#[test]
fn only_a_person_can_tell_that_the_others_never_got_the_data() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    // Nothing shows that rows are missing.
    edit(dir, bad(Tree::Log, SHARD.body(fill(dir)[300])));
    for (others, is_repaired) in [("others\n", false), ("", true)] {
        std::fs::write(dir.join("member"), format!("volume 1\nnode 1\nfounder 1 1\n{others}anew 2\n"))
            .unwrap();
        assert_eq!(repair(&arguments(dir, May::Lose)).unwrap(), is_repaired);
    }
    assert!(!peers::begins_anew(dir).unwrap());
}

#[test]
fn members_that_changed_after_the_checkpoint_count() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    of_second_node(dir, &[1], &[2]);
    let change = |change_type, node_id| ConfChangeSingle { change_type, node_id, ..Default::default() };
    let changes = vec![change(ConfChangeType::AddNode, 2), change(ConfChangeType::AddLearnerNode, 1)];
    let joint = ConfChangeV2 {
        transition: ConfChangeTransition::Explicit,
        changes: changes.into(),
        ..Default::default()
    };
    for (offset, change) in [(1, joint), (2, ConfChangeV2::default())] {
        assert!(!repair(&arguments(dir, May::Lose)).unwrap(), "node 1 still votes");
        for prefix in [CATALOGUE, SHARD] {
            let (index, term) = progress(dir, prefix.group).applied.into();
            let (index, data) = (index + offset, change.write_to_bytes().unwrap().into());
            let entry =
                Entry { entry_type: EntryType::EntryConfChangeV2, index, term, data, ..Entry::default() };
            let (header, _) = entry::rows(&entry, prefix.group).unwrap();
            edit(dir, Write::Put(Tree::Log, prefix.header(index), header));
        }
    }
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    assert_eq!(progress(dir, SHARD.group).members, ConfState::from(([2], [1])));
}

#[test]
fn a_lost_row_of_progress_costs_no_vote_and_no_snapshot() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    of_second_node(dir, &[2], &[]);
    // As after a snapshot.
    let (next, mut writes) = (KeyPrefix { incarnation: 1, ..SHARD }, Vec::new());
    for tree in [Tree::Log, Tree::State] {
        let all = ScanLimit { rows: usize::MAX, bytes: usize::MAX };
        for (key, row) in store(dir).scan(tree, &SHARD.first(), &SHARD.end(), all).unwrap() {
            writes.push(Write::Put(tree, [&next.first(), KeyPrefix::strip(&key)].concat().into(), row));
            writes.push(Write::Delete(tree, key));
        }
    }
    writes.push(bad(Tree::Meta, keys::progress(SHARD.group)));
    edit_all(dir, writes);
    assert!(repair(&arguments(dir, May::Lose)).unwrap());
    assert_eq!(progress(dir, SHARD.group).members.voters, [2]);
    let node = start_as(2, dir).unwrap();
    assert_eq!(drain(&node.handle()).len(), MESSAGES - usize::from(IN_FLIGHT) - 1);
    stop(node);
}

#[test]
fn a_voter_that_waits_in_vain_may_go_on_with_a_damaged_chunk() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    of_second_node(dir, &[1, 2, 3], &[]);
    let chunk = cmq_engine::chunk::ChunkKey { queue: EPOCH, lane: DEFAULT_LANE, number: 0 };
    edit(dir, bad(Tree::State, SHARD.row(&RowKey::Chunk(chunk))));
    std::fs::write(dir.join("member"), "volume 2\nnode 2\nfounder 1 1\nothers\nanew 5\n").unwrap();
    let shown = findings::of(&Volume::open(dir, &std::env::temp_dir()).unwrap());
    assert!(shown.is_empty(), "inspect shows {shown:?}");
    assert!(repair(&arguments(dir, May::Lose)).unwrap() && !peers::begins_anew(dir).unwrap());
}
