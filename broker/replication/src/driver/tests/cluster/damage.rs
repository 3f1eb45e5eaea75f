//! A node meets damaged bodies.

use super::placement::{MESSAGES, RECEIVE};
use super::*;

const DAMAGES: [fn(&mut Cluster, NodeId); 2] = [Cluster::damage, Cluster::flip_bodies];

impl Cluster {
    /// Three nodes with more messages than the log keeps; the leader of the shard comes first.
    fn with_backlog() -> (Self, [NodeId; 3]) {
        let (mut cluster, nodes) = Self::of_three();
        (0..MESSAGES).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
        cluster.pass(5_000);
        (cluster, nodes)
    }

    /// The disk notices it.
    fn damage(&mut self, node: NodeId) {
        self.node(node).disk.is_damaged.store(true, Relaxed);
    }

    /// Only the checksums of the bodies tell: as if bits had flipped in memory, on their way to the tables.
    fn flip_bodies(&mut self, node: NodeId) {
        self.node(node).disk.with(|rows| {
            let is_body =
                |(tree, key): &(Tree, Bytes)| *tree == Tree::Log && keys::KeyPrefix::body_of(key).is_some();
            for (_, row) in rows.iter_mut().filter(|(key, row)| is_body(key) && !row.is_empty()) {
                *row = [&row[..row.len() - 1], b"?"].concat().into();
            }
        });
    }

    /// A receive at a node fails to read its body, once.
    fn meet_damage(&mut self, node: NodeId) {
        self.node(node).driver.shared.bodies = BodyCache::new(1 << 20);
        self.damage(node);
        self.ask_at(node, RECEIVE);
        self.pass(500);
        assert!(matches!(self.replies.pop(), Some(Reply::Received(_))), "it borrows the body");
        self.node(node).disk.is_damaged.store(false, Relaxed);
        assert!(self.damaged.contains(&node));
    }

    /// The same while another node is away, so that it goes on with its data.
    fn outlast_damage(&mut self, node: NodeId, other: NodeId) {
        let away = self.nodes.remove(&other).unwrap();
        self.pass(5_000);
        self.meet_damage(node);
        let world = self.node(node).world;
        self.nodes.insert(other, BenchOf { world, ..away });
        self.pass(15_000);
    }

    fn is_settled(&self) -> bool {
        self.nodes.values().all(|bench| bench.driver.membership().1)
    }
}

#[test]
fn a_damaged_leader_that_is_needed_lets_the_sound_voter_send_the_snapshot() {
    for damage in DAMAGES {
        let (mut cluster, [leader, failed, sound]) = Cluster::with_backlog();
        damage(&mut cluster, leader);
        cluster.replace(failed);
        cluster.pass(8_000);
        assert_eq!(cluster.leader(), sound);
        assert!(cluster.is_settled());
        assert_eq!(cluster.stored(), [MESSAGES; 3]);
    }
}

#[test]
fn a_damaged_leader_that_is_needed_lets_the_sound_voter_send_the_log() {
    for damage in DAMAGES {
        let mut cluster = Cluster::with_log(3, &[1; 3], (1 << 20, 1 << 30));
        assert!(cluster.takes(creation("q")));
        (0..MESSAGES).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
        // Then the entries are on the disks alone.
        cluster.pass(3_000);
        (1..=3).for_each(|node| cluster.restart(node));
        cluster.pass(8_000);
        let leader = cluster.leader();
        let (failed, sound) = (leader % 3 + 1, (leader + 1) % 3 + 1);
        damage(&mut cluster, leader);
        let new = cluster.replace(failed);
        cluster.pass(8_000);
        assert_eq!(cluster.leader(), sound);
        assert_eq!(cluster.stored(), [MESSAGES; 3]);
        assert_eq!(cluster.node(new).driver.figures().groups[1].copied_bytes, 0, "no snapshot");
    }
}

#[test]
fn a_damaged_voter_that_is_needed_borrows_the_body_for_its_client() {
    for damage in DAMAGES {
        let (mut cluster, [_, failed, damaged]) = Cluster::with_backlog();
        cluster.nodes.remove(&failed);
        cluster.pass(5_000);
        cluster.node(damaged).driver.shared.bodies = BodyCache::new(1 << 20);
        damage(&mut cluster, damaged);
        assert_eq!(cluster.ask_at(damaged, RECEIVE), None);
        cluster.pass(500);
        assert_eq!(Vec::from_iter(&cluster.damaged), [&damaged]);
        assert!(
            matches!(&cluster.replies[..], [Reply::Received(held)] if held[0].body == "x"),
            "{:?}",
            cluster.replies
        );
    }
}

#[test]
fn a_damaged_voter_does_not_count_on_one_that_is_about_to_end() {
    let (mut cluster, [_, evicted, damaged]) = Cluster::with_backlog();
    cluster.meet_damage(damaged);
    cluster.pass(6_000);
    cluster.nodes.remove(&evicted);
    cluster.pass(20_000);
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
}

#[test]
fn a_damaged_voter_does_not_count_on_one_that_may_give_up_too() {
    let (mut cluster, [_, first, second]) = Cluster::with_backlog();
    cluster.meet_damage(first);
    cluster.pass(5_000);
    cluster.meet_damage(second);
    // The first has decided by then, and the second has not.
    cluster.pass(9_000);
    assert!(!cluster.node(first).driver.shared.health.awaits_verdict());
}

#[test]
fn a_damaged_voter_does_not_count_on_two_that_cannot_reach_each_other() {
    let (mut cluster, [leader, damaged, other]) = Cluster::with_backlog();
    cluster.meet_damage(damaged);
    cluster.cut(leader, other);
    cluster.pass(20_000);
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
}

#[test]
fn two_damaged_voters_serve_on() {
    let (mut cluster, [leader, failed, other]) = Cluster::with_backlog();
    cluster.damage(leader);
    cluster.damage(other);
    cluster.replace(failed);
    let term = |cluster: &mut Cluster| cluster.node(leader).driver.figures().groups[1].term;
    let first = term(&mut cluster);
    for _ in 0..40 {
        cluster.pass(1_000);
        assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
    }
    assert!(!cluster.is_settled());
    assert!(term(&mut cluster) <= first + 10, "each hands over once in ten seconds");
}

#[test]
fn a_witness_fills_from_the_sound_voter_while_the_damaged_one_is_needed() {
    let mut cluster = Cluster::of_five(1);
    let leader = cluster.leader();
    cluster.damage(leader);
    cluster.nodes.remove(&(leader % 3 + 1));
    cluster.pass(60_000);
    assert!(cluster.order([leader as u8, (leader as u8 + 1) % 3 + 1, 4].map(member)));
    cluster.pass(60_000);
    assert!(cluster.node(4).driver.groups[1].raft().has_vote(4));
    assert_eq!(cluster.stored()[2], MESSAGES);
}

#[test]
#[should_panic(expected = "planted")]
fn a_damaged_voter_that_is_not_needed_ends() {
    let mut cluster = Cluster::of_five(1);
    // One witness fills, and only the holder that it asks first stays damaged: several would need each other.
    cluster.set_free(5, Free::Reserve);
    cluster.pass(1_000);
    (1..=3).for_each(|node| cluster.damage(node));
    assert!(cluster.takes(CatalogueCommand::SetReplicationFactor(5)));
    let is_met = |_| {
        cluster.pass(TICK_MS);
        !cluster.damaged.is_empty()
    };
    assert!((0..100).any(is_met));
    for (node, bench) in &cluster.nodes {
        bench.disk.is_damaged.store(cluster.damaged.contains(node), Relaxed);
    }
    cluster.pass(15_000);
}

#[test]
fn a_damaged_voter_does_not_count_on_one_that_has_no_room_to_catch_up() {
    let (mut cluster, [leader, full, damaged]) = Cluster::with_backlog();
    // It misses more than the log keeps, and has no room for a snapshot.
    cluster.set_free(full, Free::LastReserve);
    let away = cluster.nodes.remove(&full).unwrap();
    cluster.pass(5_000);
    for _ in 0..50 {
        assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
        cluster.pass(250);
    }
    let world = cluster.node(leader).world;
    cluster.nodes.insert(full, BenchOf { world, ..away });
    cluster.set_free(full, Free::LastReserve);
    cluster.pass(5_000);
    let shared = &cluster.node(full).driver.shared;
    assert_eq!(shared.health.disk(shared.world), crate::leadership::pulse::DiskState::Stuck);

    cluster.meet_damage(damaged);
    cluster.pass(20_000);
    assert!(matches!(cluster.ask_at(leader, RECEIVE), Some(Reply::Received(_))));
}

#[test]
fn a_sound_voter_that_is_less_fit_does_not_hand_the_lead_back_to_a_damaged_one() {
    for is_full in [false, true] {
        let (mut cluster, [leader, failed, sound]) = Cluster::with_backlog();
        match is_full {
            true => cluster.set_free(sound, Free::Reserve),
            false => cluster.node(sound).world.wall_ms += 2_000,
        }
        cluster.pass(8_000);
        assert_eq!(cluster.leader(), leader);
        cluster.damage(leader);
        let term = |cluster: &mut Cluster| cluster.node(leader).driver.figures().groups[1].term;
        let first = term(&mut cluster);
        let new = cluster.replace(failed);
        // So the snapshot takes more than a tick.
        cluster.sync_ms.insert(new, 2 * TICK_MS);
        cluster.pass(30_000);
        assert_eq!(cluster.stored(), [MESSAGES; 3]);
        assert!(term(&mut cluster) - first <= 2, "to the sound voter, and then to a fitter one");
    }
}

#[test]
fn a_damaged_leader_lets_a_voter_that_leaves_send_the_snapshots() {
    let mut cluster = Cluster::new(3, &[1; 5]);
    assert!(cluster.takes(creation("q")));
    (0..MESSAGES).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
    cluster.pass(5_000);
    let leader = cluster.leader();
    cluster.damage(leader);
    assert!(cluster.order([leader as u8, 4, 5].map(member)));
    let is_copied = (0..120).any(|_| {
        cluster.pass(1_000);
        cluster.stored()[3..] == [MESSAGES; 2]
    });
    assert!(is_copied, "two sound voters run: {:?}", cluster.stored());
}

#[test]
fn a_full_leader_gives_way_to_voters_that_once_met_damage() {
    let (mut cluster, [leader, first, second]) = Cluster::with_backlog();
    for (damaged, other) in [(first, second), (second, first)] {
        cluster.outlast_damage(damaged, other);
    }
    assert_eq!(cluster.leader(), leader);
    cluster.set_free(leader, Free::Reserve);
    cluster.pass(10_000);
    assert!(matches!(cluster.send_at(first), Some(Reply::Sent(..))), "two of three have room");
}

#[test]
fn two_damaged_voters_let_the_one_that_leaves_send_the_snapshot() {
    for free in [Free::AboveReserve, Free::Reserve] {
        let mut cluster = Cluster::new(3, &[1; 4]);
        assert!(cluster.takes(creation("q")));
        (0..MESSAGES).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
        cluster.pass(5_000);
        let leader = cluster.leader();
        let other = leader % 3 + 1;
        cluster.set_free(other % 3 + 1, free);
        cluster.damage(leader);
        cluster.damage(other);
        assert!(cluster.order([leader as u8, other as u8, 4].map(member)));
        let is_copied = (0..120).any(|_| {
            cluster.pass(1_000);
            cluster.stored()[3] == MESSAGES
        });
        assert!(is_copied, "a sound voter runs: {:?}", cluster.stored());
    }
}

#[test]
fn damage_in_replaced_rows_ends_no_needed_voter_and_holds_up_no_snapshot() {
    let (mut cluster, [leader, behind, failed]) = Cluster::with_backlog();
    for incarnation in 1..=2 {
        let away = cluster.nodes.remove(&behind).unwrap();
        cluster.pass(5_000);
        for _ in 0..100 {
            assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
            cluster.pass(250);
        }
        let (world, third) = (cluster.node(leader).world, cluster.nodes.remove(&failed).unwrap());
        cluster.nodes.insert(behind, BenchOf { world, ..away });
        cluster.damage(behind);
        cluster.pass(30_000);
        assert_eq!(cluster.node(behind).driver.groups[1].prefix().incarnation, incarnation);
        assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
        let world = cluster.node(leader).world;
        cluster.nodes.insert(failed, BenchOf { world, ..third });
    }
    cluster.node(behind).disk.is_damaged.store(false, Relaxed);
    cluster.nodes.remove(&failed);
    cluster.pass(20_000);
    let [first, valid] = [0, 2].map(|incarnation| keys::KeyPrefix { group: SHARD, incarnation }.first());
    cluster.node(behind).disk.with(|rows| {
        assert!(!rows.keys().any(|(_, key)| (&first..&valid).contains(&key)), "it tries again");
    });
}

#[test]
fn a_leader_that_a_member_does_not_hear_gives_way_to_a_damaged_voter() {
    let (mut cluster, [leader, damaged, other]) = Cluster::with_backlog();
    cluster.outlast_damage(damaged, other);
    assert_eq!(cluster.leader(), leader);
    // One way only: its pulses still arrive.
    cluster.cuts.push((leader, other));
    cluster.pass(30_000);
    assert_eq!(cluster.leader(), damaged);
}

#[test]
fn a_damaged_leader_first_tries_the_voter_that_has_room() {
    let (mut cluster, [leader, once_damaged, full]) = Cluster::with_backlog();
    cluster.outlast_damage(once_damaged, full);
    cluster.set_free(full, Free::Reserve);
    cluster.pass(2_000);
    let term = |cluster: &mut Cluster| cluster.node(leader).driver.figures().groups[1].term;
    let first = term(&mut cluster);
    cluster.meet_damage(leader);
    cluster.pass(1_000);
    assert_eq!((cluster.leader(), term(&mut cluster)), (once_damaged, first + 1));
}
