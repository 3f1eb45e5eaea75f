//! What a shard costs the members that do not hold it, in Raft messages.

use super::placement::RECEIVE;
use super::*;

const WITNESS: NodeId = 5;

impl Cluster {
    fn sent(&self, from: NodeId, kind: MessageType) -> usize {
        self.raft_messages.iter().flatten().filter(|sent| **sent == (from, kind)).count()
    }
}

#[test]
fn a_witness_applies_each_entry_at_once_and_acknowledges_one_in_eight() {
    // Without the marks, leader and witness are to each other as one of release 0.2.0.
    for (drops_marks, acks) in [(false, 10), (true, 160)] {
        let mut cluster = Cluster::of_five(1);
        let leader = cluster.leader();
        (cluster.raft_messages, cluster.drops_marks) = (Some(Vec::new()), drops_marks);
        for _ in 0..80 {
            assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
            assert_eq!(cluster.node(WITNESS).driver.hash(SHARD), cluster.node(leader).driver.hash(SHARD));
        }
        assert_eq!(cluster.sent(WITNESS, MessageType::MsgAppendResponse), acks);
    }
}

#[test]
fn the_leader_knows_after_a_heartbeat_how_far_a_witness_is() {
    let mut cluster = Cluster::of_five(1);
    let leader = cluster.leader();
    for is_lost in [false, false, true, true] {
        cluster.deaf = is_lost.then_some((WITNESS, SHARD));
        cluster.send_at(leader).unwrap();
        cluster.deaf = None;
        cluster.pass(2 * TICK_MS);
        let raft = cluster.node(leader).driver.groups[1].raft();
        assert_eq!(raft.matched(WITNESS), Some(raft.last_index()));
    }
}

#[test]
fn a_witness_is_served_at_once_after_a_broken_connection() {
    let mut cluster = Cluster::of_five(1);
    for _ in 0..8 {
        assert!(matches!(cluster.send_at(WITNESS), Some(Reply::Sent(..))));
        cluster.settle(cluster.leader(), Some(Input::Lost(WITNESS)));
        assert!(matches!(cluster.ask_at(WITNESS, RECEIVE), Some(Reply::Received(_))));
    }
}

#[test]
fn a_witness_with_a_slow_disk_gets_as_many_entries_ahead_as_a_holder() {
    let mut cluster = Cluster::of_five(1);
    let leader = cluster.leader();
    let last = |cluster: &mut Cluster, node| cluster.node(node).driver.groups[1].raft().last_index();
    (0..15 - last(&mut cluster, leader) % 8).for_each(|_| _ = cluster.send_at(leader));
    cluster.sync_ms.insert(WITNESS, 500);
    (0..8).for_each(|_| _ = cluster.send_at(leader));
    assert_eq!(last(&mut cluster, WITNESS), last(&mut cluster, leader));
}

#[test]
fn only_holders_confirm_a_read() {
    let mut cluster = Cluster::of_five(1);
    let leader = cluster.leader();
    cluster.raft_messages = Some(Vec::new());
    for node in [leader, WITNESS] {
        assert!(matches!(cluster.ask_at(node, Request::Count(QueueId(0))), Some(Reply::Counted(_))));
    }
    assert_eq!(cluster.sent(leader, MessageType::MsgHeartbeat), 2 * 2);
    assert_eq!(cluster.sent(WITNESS, MessageType::MsgHeartbeatResponse), 0);
}
