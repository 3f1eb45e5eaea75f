//! A node starts on an older copy of its volume.

use super::*;

/// Nodes 1 and 2 have stored a message that 3 lacks. Then 1 is gone, and 2 has a volume from before. 2 and 3 have just started.
fn rolled_back() -> Cluster {
    let mut cluster = Cluster::new(3, &[1; 3]);
    assert!(cluster.takes(creation("q")));
    let copy = cluster.node(2).disk.with(|rows| rows.clone());
    cluster.deaf = Some((3, SHARD));
    cluster.pass(5_000);
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
    cluster.pass(4_000);
    cluster.nodes.remove(&1);
    cluster.deaf = None;
    cluster.node(2).disk.with(|rows| *rows = copy);
    cluster.restart(2);
    cluster.restart(3);
    cluster
}

#[test]
#[should_panic(expected = "LostTail { group: 1")]
fn an_older_copy_is_told_so_by_a_node_that_lacks_the_entries_too() {
    rolled_back().pass(TICK_MS);
}

#[test]
fn a_loss_that_a_person_accepted_is_forgotten() {
    let mut cluster = rolled_back();
    // No new entry makes up for the lost ones.
    cluster.muted = Some(SHARD);
    for accepts_loss in [true, false] {
        cluster.node(2).driver.shared.config.accepts_loss = accepts_loss;
        cluster.restart(2);
        cluster.pass(5_000);
    }
    cluster.muted = None;
    cluster.pass(5_000);
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
}

#[test]
fn votes_wait_for_the_report_of_the_candidate_and_a_while_for_a_majority() {
    let mut cluster = Cluster::new(5, &[1; 5]);
    assert!(cluster.takes(CatalogueCommand::SetReplicationFactor(5)));
    cluster.pass(20_000);
    let cases: [(&[NodeId], u64, bool); 4] =
        [(&[3, 4], 3_000, false), (&[2], 0, false), (&[2, 3], 0, true), (&[2], 3_000, true)];
    for (heard, waited_ms, votes) in cases {
        cluster.restart(1);
        let bench = cluster.node(1);
        bench.world.monotonic_ms += waited_ms;
        bench.settle(heard.iter().copied().map(report).collect());
        let msg_type = MessageType::MsgRequestPreVote;
        let ask = Message { msg_type, from: 2, to: 1, term: 99, log_term: 98, ..Message::default() };
        let body = PeerBody::Raft(Box::new(ask));
        let said = bench.turn(vec![Input::Peer(2, PeerMessage { group: SHARD, body })]).messages;
        assert_eq!(
            said.iter().any(|(_, message)| message.group == SHARD),
            votes,
            "{heard:?}, {waited_ms} ms"
        );
    }
}

/// Three nodes, of which some followers are started on repaired copies from before 20 sends; the leader of before, and the followers.
fn with_repaired(followers: usize) -> (Cluster, [NodeId; 3]) {
    let (mut cluster, nodes) = Cluster::of_three();
    let repaired = &nodes[1..=followers];
    let copies =
        Vec::from_iter(repaired.iter().map(|node| cluster.node(*node).disk.with(|rows| rows.clone())));
    (0..20).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
    cluster.pass(2_000);
    for (node, copy) in repaired.iter().zip(copies) {
        cluster.node(*node).disk.with(|rows| *rows = copy);
        cluster.node(*node).driver.shared.config.accepts_loss = true;
        cluster.restart(*node);
    }
    (cluster, nodes)
}

#[test]
fn a_repaired_node_follows_a_leader_that_has_led_all_the_time() {
    let (mut cluster, [_, repaired, _]) = with_repaired(1);
    cluster.pass(10_000);
    assert_eq!(cluster.node(repaired).driver.counts(QueueId(0)).active, 20);
}

#[test]
fn repaired_nodes_do_not_outvote_one_that_has_more() {
    let (mut cluster, [whole, ..]) = with_repaired(2);
    cluster.restart(whole);
    cluster.deaf = Some((whole, SHARD));
    cluster.pass(5_000);
    cluster.deaf = None;
    cluster.pass(10_000);
    assert!(cluster.nodes.values().all(|node| node.driver.counts(QueueId(0)).active == 20));
}

#[test]
fn a_repaired_node_does_not_stand_against_one_that_has_more() {
    let (mut cluster, [whole, repaired, short]) = Cluster::of_three();
    let copy = cluster.node(repaired).disk.with(|rows| rows.clone());
    cluster.deaf = Some((short, SHARD));
    (0..20).for_each(|_| assert!(matches!(cluster.send_at(whole), Some(Reply::Sent(..)))));
    cluster.pass(2_000);
    cluster.node(repaired).disk.with(|rows| *rows = copy);
    cluster.node(repaired).driver.shared.config.accepts_loss = true;
    cluster.restart(repaired);
    cluster.restart(whole);
    cluster.deaf = Some((whole, SHARD));
    cluster.pass(10_000);
    assert!(!cluster.nodes.values().any(|node| node.driver.serves(SHARD)));
}

#[test]
fn an_older_copy_that_nobody_has_told_so_makes_no_majority_against_one_that_has_more() {
    let (mut cluster, [whole, copied, short]) = Cluster::of_three();
    cluster.cuts = vec![(whole, short), (copied, short)];
    let copy = cluster.node(copied).disk.with(|rows| rows.clone());
    (0..20).for_each(|_| assert!(matches!(cluster.send_at(whole), Some(Reply::Sent(..)))));
    cluster.pass(2_000);
    // As when its connection still leads to the process on the original volume.
    cluster.cuts = vec![(whole, copied)];
    cluster.node(copied).disk.with(|rows| *rows = copy);
    [copied, whole, short].into_iter().for_each(|node| cluster.restart(node));
    cluster.deaf = Some((whole, SHARD));
    cluster.pass(20_000);
    assert!(!cluster.nodes.values().any(|node| node.driver.serves(SHARD)));
}

#[test]
fn a_repaired_node_applies_no_entries_that_were_overwritten() {
    let (mut cluster, [repaired, ..]) = Cluster::of_three();
    // It leads, and its copy ends with entries that nobody else gets.
    cluster.unheard = Some(repaired);
    for _ in 0..3 {
        assert_eq!(cluster.send_at(repaired), None);
        cluster.pass(TICK_MS);
    }
    let copy = cluster.node(repaired).disk.with(|rows| rows.clone());
    cluster.restart(repaired);
    cluster.pass(5_000);
    cluster.unheard = None;
    cluster.pass(3_000);

    cluster.node(repaired).disk.with(|rows| *rows = copy);
    cluster.node(repaired).driver.shared.config.accepts_loss = true;
    cluster.restart(repaired);
    cluster.pass(10_000);
    assert!(cluster.nodes.values().all(|node| node.driver.counts(QueueId(0)).active == 0));
    assert!(matches!(cluster.send_at(repaired), Some(Reply::Sent(..))));
}
