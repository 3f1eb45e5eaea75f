//! A member starts on data of another history, as after a restore or a repair with losses.

use super::*;
use crate::replication::tails::Report;

/// Three nodes with 20 messages that grew from node 1. That one starts on a volume whose only voter it is, in a higher term and with
/// a longer log than the others have. `wanted` are the members that were ordered there.
fn with_other_data(wanted: &[u8]) -> Cluster {
    let mut cluster = Cluster::new(1, &[1; 3]);
    assert!(cluster.order([1, 2, 3].map(member)) && cluster.takes(creation("q")));
    cluster.pass(15_000);
    (0..20).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
    cluster.pass(4_000);

    let mut other = Cluster::new(1, &[1]);
    other.node(1).disk = Arc::default();
    other.node(1).driver.shared.config.entropy = (1, [8; 32]);
    for _ in 0..40 {
        other.restart(1);
        other.pass(500);
    }
    assert!(other.order(Vec::from_iter(wanted.iter().copied().map(member))));
    other.pass(20_000);
    cluster.node(1).disk = other.node(1).disk.clone();
    cluster.restart(1);
    cluster
}

#[test]
fn data_of_another_history_neither_replaces_nor_stops_the_others() {
    let mut cluster = with_other_data(&[1, 2, 3]);
    cluster.pass(30_000);
    assert!(matches!(cluster.send_at(2), Some(Reply::Sent(..))));
    let counts = cluster.nodes.values().map(|node| node.driver.counts(QueueId(0)).active);
    assert_eq!(Vec::from_iter(counts), [0, 21, 21]);
}

#[test]
#[should_panic(expected = "OtherLineage")]
fn a_sole_voter_stops_when_members_of_whom_it_never_knew_remember_other_data() {
    with_other_data(&[1]).pass(2_000);
}

#[test]
fn a_sole_voter_is_not_stopped_by_data_from_before_its_repair() {
    let mut cluster = with_other_data(&[1]);
    // They are witnesses, or have left: they never counted on its log.
    let report = Report { lineage: 9, own: vec![(9, 9); 2], yours: vec![(0, 0); 2], ..Report::default() };
    let body = PeerBody::Report(Box::new(report));
    let said = cluster.node(1).turn(vec![Input::Peer(2, PeerMessage { group: GroupId::CATALOGUE, body })]);
    assert!(said.fatal.is_none() && said.messages.is_empty());
}
