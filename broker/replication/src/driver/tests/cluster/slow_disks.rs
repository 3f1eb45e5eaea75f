//! Disks that get slow, on one node and on all.

use super::*;
use crate::requests::forwarder::CALL_WITHIN_MS;

const QUEUE: QueueId = QueueId(0);

impl Cluster {
    /// Sends at each of the `nodes` every 300 ms. Returns how many sends succeed.
    fn load(&mut self, nodes: &[NodeId], time_ms: u64) -> usize {
        for _ in 0..time_ms / 300 {
            for node in nodes {
                let reply = self.send_at(*node);
                self.replies.extend(reply);
            }
            self.pass(300);
        }
        self.replies.drain(..).filter(|reply| matches!(reply, Reply::Sent(..))).count()
    }

    fn shards_led_by(&mut self, node: NodeId) -> usize {
        self.node(node).driver.groups[1..].iter().filter(|group| group.is_serving()).count()
    }
}

#[test]
fn leaders_stay_and_serve_when_all_disks_slow_down_at_once() {
    for (sync_ms, head_start_ms) in [(1_200, 0), (1_500, 0), (1_200, 400), (1_500, 400), (2_000, 900)] {
        let (mut cluster, nodes) = Cluster::of_three();
        let terms = cluster.terms();
        cluster.sync_ms = nodes.map(|node| (node, sync_ms)).into();
        // The leader begins with a write of its own, so it notices first.
        cluster.node(nodes[0]).driver.shared.batch.push_synced(crate::offline::shards_row(1));
        cluster.settle(nodes[0], None);
        cluster.pass(head_start_ms);
        for _ in 0..4 {
            // A send may wait for the sync under way, and then for its own.
            let sent = cluster.load(&nodes, 7_500);
            assert!(sent > 0 || 2 * sync_ms > CALL_WITHIN_MS, "{sync_ms} ms");
            assert!(cluster.nodes.values().any(|it| it.driver.is_ready() && !it.driver.is_held_up()));
        }
        assert_eq!(cluster.terms(), terms, "{sync_ms} ms, {head_start_ms} ms earlier");
    }
}

#[test]
fn a_leader_whose_disk_hangs_without_an_entry_hands_over() {
    let (mut cluster, [leader, ..]) = Cluster::of_three();
    cluster.sync_ms.insert(leader, 10_000);
    cluster.node(leader).driver.shared.batch.push_synced(crate::offline::shards_row(1));
    cluster.pass(1_200);
    assert_ne!(cluster.leader(), leader);
}

#[test]
fn a_leader_in_an_outage_hands_over_although_another_disk_has_only_just_recovered() {
    let (mut cluster, [leader, recovered, fast]) = Cluster::of_three();
    cluster.sync_ms.insert(recovered, 2_400);
    cluster.load(&[leader], 15_000);
    cluster.sync_ms = [(leader, 3_300)].into();
    cluster.load(&[fast], 4_200);
    assert_eq!(cluster.leader(), fast);
    assert!(cluster.load(&[fast], 900) > 0);
}

#[test]
fn an_election_on_slow_disks_takes_one_term() {
    for sync_ms in [700, 1_500, 4_000] {
        let (mut cluster, nodes) = Cluster::of_three();
        cluster.sync_ms = nodes.map(|node| (node, sync_ms)).into();
        cluster.load(&nodes, 3 * sync_ms);
        let term = cluster.terms()[1];
        cluster.nodes.remove(&nodes[0]);
        cluster.pass(2_000 + 8 * sync_ms);
        let leader = cluster.leader();
        assert_eq!(cluster.node(leader).driver.groups[1].raft().term(), term + 1, "{sync_ms} ms");
    }
}

#[test]
fn a_follower_whose_syncs_outlast_a_call_stays_unready_and_forwards_nothing() {
    let (mut cluster, [leader, slow, _]) = Cluster::of_three();
    cluster.sync_ms.insert(slow, 4_000);
    assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
    cluster.pass(1_100);
    let receive = Receive { queue: QUEUE, max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
    cluster.pass(4_000);
    for ticket in 0..60 {
        assert!(cluster.node(slow).driver.is_held_up(), "{ticket}");
        let replies = [cluster.send_at(slow), cluster.ask_at(slow, Request::Receive { ticket, receive })];
        assert!(matches!(replies, [Some(Reply::Busy(_)), Some(Reply::Busy(_))]), "{replies:?}");
        cluster.pass(500);
    }
    let counts = cluster.node(leader).driver.counts(QUEUE);
    assert_eq!((counts.active, counts.in_flight), (1, 0));
    cluster.sync_ms.clear();
    cluster.pass(7_000);
    assert!(matches!(cluster.send_at(slow), Some(Reply::Sent(..))), "it has timed its idle disk again");
}

#[test]
fn a_leader_that_is_slower_than_most_hands_over_and_gets_nothing_back_until_it_is_fast() {
    for sync_ms in [100, 400] {
        let mut cluster = Cluster::new(3, &[3; 3]);
        assert!(cluster.takes(creation("q")));
        cluster.pass(70_000);
        assert_eq!(cluster.shards_led_by(1), 1);
        cluster.sync_ms.insert(1, sync_ms);
        cluster.load(&[1, 2, 3], 4_000);
        assert_eq!(cluster.shards_led_by(1), 1, "it may be over soon");
        cluster.load(&[1, 2, 3], 4_000);
        assert_eq!(cluster.shards_led_by(1), 0, "{sync_ms} ms");
        let terms = cluster.terms();
        cluster.load(&[2, 3], 60_000);
        cluster.pass(90_000);
        assert_eq!(cluster.terms(), terms);
        cluster.sync_ms.clear();
        cluster.pass(60_000);
        assert_eq!(cluster.shards_led_by(1), 1);
    }
}

#[test]
fn a_leader_stays_that_is_no_slower_than_most() {
    let (mut cluster, nodes) = Cluster::of_three();
    let terms = cluster.terms();
    cluster.sync_ms = [(nodes[0], 400), (nodes[1], 300)].into();
    cluster.load(&nodes, 30_000);
    assert_eq!(cluster.terms(), terms);
}
