//! Node 1 starts on data of another history, as after a repair with losses, or a time apart on an old copy.

use super::*;

/// The key of receipt handles that a cluster has, and the one that a repair gives it.
const KEY: [u8; 32] = [7; 32];
const NEW_KEY: [u8; 32] = [8; 32];

/// Slots that are ordered to be the members, one order after the other.
type Orders<'a> = &'a [&'a [u8]];

impl Cluster {
    fn take_orders(&mut self, orders: Orders<'_>) {
        for slots in orders {
            assert!(self.order(Vec::from_iter(slots.iter().copied().map(member))));
            self.pass(20_000);
        }
    }

    /// Node 1 begins alone. Its volume is copied between two lists of orders, and put back after 20 messages.
    fn with_copy_between(before: Orders<'_>, after: Orders<'_>) -> Self {
        let mut cluster = Self::new(1, &[1; 3]);
        assert!(cluster.takes(creation("q")));
        cluster.pass(2_000);
        cluster.take_orders(before);
        let copy = cluster.node(1).disk.with(|rows| rows.clone());
        cluster.take_orders(after);
        (0..20).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
        cluster.pass(4_000);
        cluster.node(1).disk.with(|rows| *rows = copy);
        cluster.restart(1);
        cluster
    }

    /// Gives a node a new lineage.
    fn repair(&mut self, node: NodeId) {
        self.node(node).disk.with(|rows| {
            for row in rows.values_mut() {
                if let Some(at) = row.windows(KEY.len()).position(|part| part == KEY) {
                    *row = [&row[..at], &NEW_KEY, &row[at + KEY.len()..]].concat().into();
                }
            }
        });
        self.restart(node);
    }

    /// Lets node 1 run out of the reach of the others, until it has a high term and a long log. Then it takes these orders.
    fn outrun(&mut self, orders: Orders<'_>) {
        let mut others = self.nodes.split_off(&2);
        for _ in 0..60 {
            self.restart(1);
            self.pass(500);
        }
        // A checkpoint cuts the log, as a repair does.
        assert!(self.takes(creation("apart")));
        self.pass(3_000);
        self.take_orders(orders);
        others.values_mut().for_each(|other| other.world = self.node(1).world);
        self.nodes.append(&mut others);
    }

    fn counts(&self) -> Vec<u64> {
        self.nodes.values().map(|node| node.driver.counts(QueueId(0)).active).collect()
    }
}

#[test]
fn a_repaired_voter_of_three_neither_replaces_nor_stops_the_others() {
    let mut cluster = Cluster::with_copy_between(&[&[1, 2, 3]], &[]);
    cluster.repair(1);
    cluster.pass(30_000);
    assert!(matches!(cluster.send_at(2), Some(Reply::Sent(..))));
    assert_eq!(cluster.counts(), [0, 21, 21]);
}

#[test]
#[should_panic(expected = "Displaced")]
fn a_repaired_copy_from_before_the_others_came_stops() {
    let mut cluster = Cluster::with_copy_between(&[], &[&[1, 2, 3]]);
    cluster.repair(1);
    cluster.pass(2_000);
}

#[test]
fn a_copy_of_an_only_voter_stops_even_if_it_has_outrun_the_others() {
    let cases: [(Orders<'_>, Orders<'_>); 4] =
        [(&[], &[]), (&[], &[&[1, 2, 3]]), (&[&[1, 2]], &[]), (&[&[1, 2, 3], &[1]], &[&[1, 2, 3]])];
    for (before, apart) in cases {
        for starts_again in [false, true] {
            let mut cluster = Cluster::with_copy_between(before, &[&[1, 2, 3]]);
            cluster.outrun(apart);
            if starts_again {
                cluster.sync_ms.insert(1, 200);
                cluster.restart(1);
            }
            // Node 2 is the one that every copy may know.
            cluster.nodes.remove(&3);
            let stop = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| cluster.pass(5_000)));
            let stop = stop.err().and_then(|stop| stop.downcast::<String>().ok());
            assert!(stop.is_some_and(|stop| stop.contains("Displaced")), "{before:?}, {apart:?}");
            assert_eq!(cluster.counts()[1], 20);
        }
    }
}

#[test]
fn a_voter_that_missed_its_removal_stops_nobody() {
    for is_repaired in [false, true] {
        let mut cluster = Cluster::new(1, &[1; 3]);
        assert!(cluster.takes(creation("q")));
        cluster.take_orders(&[&[1, 2, 3]]);
        let away = cluster.nodes.remove(&3).unwrap();
        cluster.take_orders(&[&[1]]);
        cluster.nodes.retain(|node, _| *node == 1);
        cluster.pass(20_000);
        if is_repaired {
            cluster.repair(1);
        }
        cluster.nodes.insert(3, away);
        cluster.pass(10_000);
        assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
    }
}

#[test]
fn the_second_of_two_takes_the_data_of_the_repaired_voter() {
    let mut cluster = Cluster::with_copy_between(&[], &[&[1, 2]]);
    cluster.repair(1);
    cluster.outrun(&[&[1, 2]]);
    cluster.pass(20_000);
    assert!(matches!(cluster.send_at(2), Some(Reply::Sent(..))));
    assert_eq!(cluster.counts()[..2], [1, 1]);
}

#[test]
fn the_voter_of_two_does_not_count_on_a_longer_log_of_another_lineage() {
    let mut other = Cluster::with_copy_between(&[], &[]);
    other.repair(1);
    other.outrun(&[]);
    let mut cluster = Cluster::new(1, &[1; 2]);
    cluster.take_orders(&[&[1, 2]]);
    cluster.node(2).disk = other.node(1).disk.clone();
    cluster.restart(2);
    cluster.pass(5_000);
    assert!(cluster.nodes.values().all(|node| node.driver.tails.heard.is_empty()));
}
