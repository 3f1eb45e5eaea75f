//! A member starts on data of another history, as after a restore, a repair with losses, or a time apart on an old copy.

use super::*;
use crate::replication::tails::Report;

/// The key of receipt handles that the cluster has, and another one.
const SAME: u8 = 7;
const OTHER: u8 = 8;

/// A volume whose only voter is node 1, in a high term and with a long log. It has this key, and has taken these orders of members.
fn other_volume(key: u8, orders: &[&[u8]]) -> Arc<Memory> {
    let mut other = Cluster::new(1, &[1]);
    other.node(1).disk = Arc::default();
    other.node(1).driver.shared.config.entropy = (1, [key; 32]);
    for _ in 0..60 {
        other.restart(1);
        other.pass(500);
    }
    for order in orders {
        assert!(other.order(Vec::from_iter(order.iter().copied().map(member))));
        other.pass(20_000);
    }
    other.node(1).disk.clone()
}

/// So many nodes with 20 messages, that grew from node 1. That one starts on another volume.
fn with_other_data(nodes: u8, key: u8, orders: &[&[u8]]) -> Cluster {
    let mut cluster = Cluster::new(1, &vec![1; nodes.into()]);
    assert!(cluster.order(Vec::from_iter((1..=nodes).map(member))) && cluster.takes(creation("q")));
    cluster.pass(15_000);
    (0..20).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
    cluster.pass(4_000);
    cluster.node(1).disk = other_volume(key, orders);
    cluster.restart(1);
    cluster
}

fn counts(cluster: &Cluster) -> Vec<u64> {
    cluster.nodes.values().map(|node| node.driver.counts(QueueId(0)).active).collect()
}

#[test]
fn data_of_another_lineage_neither_replaces_nor_stops_the_others() {
    let mut cluster = with_other_data(3, OTHER, &[&[1, 2, 3]]);
    cluster.pass(30_000);
    assert!(matches!(cluster.send_at(2), Some(Reply::Sent(..))));
    assert_eq!(counts(&cluster), [0, 21, 21]);
}

#[test]
#[should_panic(expected = "Displaced")]
fn a_repaired_copy_from_before_the_others_came_stops() {
    with_other_data(3, OTHER, &[]).pass(2_000);
}

#[test]
#[should_panic(expected = "Displaced")]
fn a_copy_from_before_the_others_came_stops_even_if_it_has_outrun_them() {
    with_other_data(3, SAME, &[]).pass(3_000);
}

#[test]
fn former_members_do_not_stop_a_repaired_node() {
    let mut cluster = with_other_data(3, OTHER, &[&[1, 2, 3], &[1]]);
    cluster.pass(10_000);
    assert!(cluster.node(1).driver.serves(SHARD));
}

#[test]
fn the_second_of_two_takes_the_data_of_the_repaired_voter() {
    let mut cluster = with_other_data(2, OTHER, &[&[1, 2]]);
    cluster.pass(20_000);
    assert!(cluster.takes(creation("q")) && matches!(cluster.send_at(2), Some(Reply::Sent(..))));
    assert_eq!(counts(&cluster), [1, 1]);
}

#[test]
fn the_voter_of_two_does_not_count_on_a_longer_log_of_another_lineage() {
    let mut cluster = Cluster::new(1, &[1; 2]);
    assert!(cluster.order([1, 2].map(member)));
    cluster.pass(15_000);
    cluster.node(2).disk = other_volume(OTHER, &[]);
    cluster.restart(2);
    cluster.pass(5_000);
    assert!(cluster.nodes.values().all(|node| node.driver.tails.heard.is_empty()));
}

#[test]
fn a_copy_stops_for_a_new_member_in_the_slot_of_an_old_one() {
    let mut cluster = with_other_data(3, SAME, &[&[1, 2, 3], &[1]]);
    cluster.nodes.retain(|node, _| *node == 1);
    cluster.pass(2_000);
    let bench = cluster.node(1);
    let report = Report { yours: vec![(1, 1); 2], ..Report::default() };
    let message = PeerMessage { group: GroupId::CATALOGUE, body: PeerBody::Report(Box::new(report)) };
    let fatal = bench.driver.turn([Input::Peer(2 | 1 << 8, message)], bench.world).fatal;
    assert!(matches!(fatal, Some(Fatal::Displaced { .. })), "{fatal:?}");
}
