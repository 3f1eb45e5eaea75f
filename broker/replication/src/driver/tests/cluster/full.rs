//! Disks fill up.

use super::*;

const RECEIVE: Request = Request::Receive {
    ticket: 0,
    receive: Receive { queue: QueueId(0), max: 1, wait_ms: 0, visibility_ms: None, attempt: None },
};

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Free {
    AboveReserve,
    Reserve,
    LastReserve,
}

impl Cluster {
    pub(super) fn set_free(&mut self, node: NodeId, free: Free) {
        let world = &mut self.node(node).world;
        (world.has_room, world.is_on_last_reserve) = (free == Free::AboveReserve, free == Free::LastReserve);
    }

    /// Receives and deletes so many messages.
    fn drain_at(&mut self, node: NodeId, count: usize) {
        for _ in 0..count {
            let Some(Reply::Received(held)) = self.ask_at(node, RECEIVE) else { panic!() };
            let deliveries = vec![held[0].delivery.id];
            let delete = Request::Delete { shard: SHARD, deliveries, stale: StaleHandle::Refuse };
            assert!(matches!(self.ask_at(node, delete), Some(Reply::Deleted(_))));
            self.pass(500);
        }
    }
}

#[test]
fn a_full_leader_hands_over_and_follows_down_to_its_last_reserve() {
    let (mut cluster, [full, other, _]) = Cluster::of_three();
    cluster.set_free(full, Free::Reserve);
    cluster.pass(200);
    assert!(matches!(cluster.send_at(full), Some(Reply::Sent(..))));

    cluster.set_free(full, Free::LastReserve);
    assert!(matches!(cluster.send_at(other), Some(Reply::Sent(..))));
    cluster.pass(5_000);
    assert_eq!(cluster.node(full).driver.counts(QueueId(0)).active, 1);
    assert!(cluster.node(full).driver.is_held_up());
    assert_eq!(cluster.ask_at(full, RECEIVE), Some(Reply::DiskFull), "it could not hand the message out");

    cluster.set_free(full, Free::AboveReserve);
    cluster.pass(2_000);
    cluster.drain_at(full, 2);
}

#[test]
fn a_full_learner_stops_nothing() {
    let mut cluster = Cluster::new(1, &[1; 2]);
    assert!(cluster.order([1, 2].map(member)) && cluster.takes(creation("q")));
    cluster.pass(5_000);
    cluster.set_free(2, Free::LastReserve);
    cluster.pass(200);
    assert!(matches!(cluster.send(SHARD), Reply::Sent(..)));
}

#[test]
fn one_that_is_away_has_no_room_to_count_on() {
    let (mut cluster, [leader, full, away]) = Cluster::of_three();
    cluster.set_free(full, Free::Reserve);
    cluster.nodes.remove(&away);
    cluster.pass(3_000);
    assert_eq!(cluster.send_at(leader), Some(Reply::DiskFull));
}

#[test]
fn a_send_that_meets_a_full_majority_holds_up_no_delete() {
    let (mut cluster, nodes @ [leader, ..]) = Cluster::of_three();
    nodes[1..].iter().for_each(|node| cluster.set_free(*node, Free::LastReserve));
    assert_eq!(cluster.send_at(leader), None, "each of the two counts on the other");
    cluster.set_free(leader, Free::LastReserve);
    cluster.pass(4_000);
    assert!(matches!(cluster.replies.pop(), Some(Reply::Sent(..))));
    nodes.iter().for_each(|node| assert_eq!(cluster.send_at(*node), Some(Reply::DiskFull)));
    cluster.drain_at(nodes[1], 1);
}

#[test]
fn deletes_reach_a_node_that_stayed_behind() {
    let (mut cluster, [leader, first, second]) = Cluster::of_three();
    cluster.node(leader).driver.shared.config.log_bytes = KEPT_LOG_BYTES_MAX;
    cluster.send_at(leader);
    cluster.set_free(first, Free::LastReserve);
    for _ in 0..30 {
        assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
        cluster.pass(200);
    }
    cluster.drain_at(second, 31);
    cluster.pass(6_000);
    assert!(cluster.node(first).driver.is_ready());
    assert_eq!(cluster.node(first).driver.hash(SHARD), cluster.node(leader).driver.hash(SHARD));
}

#[test]
fn one_that_is_behind_has_no_room_to_count_on() {
    let (mut cluster, [leader, full, behind]) = Cluster::of_three();
    cluster.set_free(full, Free::Reserve);
    cluster.deaf = Some((behind, SHARD));
    for _ in 0..=1_000 / TICK_MS {
        assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))), "it may be a little behind");
        cluster.pass(TICK_MS);
    }
    cluster.pass(1_000);
    assert_eq!(cluster.send_at(leader), Some(Reply::DiskFull));
    cluster.drain_at(leader, 1);
    cluster.set_free(full, Free::AboveReserve);
    cluster.pass(200);
    assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
}

#[test]
fn a_send_that_meets_a_full_and_a_hung_disk_holds_up_no_delete() {
    let (mut cluster, [leader, full, hung]) = Cluster::of_three();
    cluster.set_free(full, Free::LastReserve);
    cluster.sync_ms.insert(hung, 60_000);
    assert_eq!(cluster.send_at(leader), None);
    cluster.pass(2_500);
    assert!(matches!(cluster.replies.pop(), Some(Reply::Sent(..))));
    assert_eq!(cluster.send_at(leader), Some(Reply::DiskFull));
    cluster.drain_at(leader, 1);
}

#[test]
fn a_node_that_stays_behind_is_probed_once_a_second() {
    let (mut cluster, [leader, full, _]) = Cluster::of_three();
    cluster.set_free(full, Free::LastReserve);
    cluster.send_at(leader);
    cluster.pass(1_000);
    let mut refusals = Vec::new();
    for _ in 0..5_000 / TICK_MS {
        cluster.pass(TICK_MS);
        assert!(cluster.node(full).driver.is_held_up());
        refusals.push(cluster.node(full).driver.shared.health.stuck_ms());
    }
    refusals.dedup();
    assert!((5..=6).contains(&refusals.len()), "{refusals:?}");
}

/// A node that has missed more than the log keeps, and returns on its last reserve. So many messages of such a size wait by then.
fn full_node_after_a_long_absence(messages: usize, bytes: usize) -> (Cluster, NodeId) {
    let (mut cluster, [leader, full, _]) = Cluster::of_three();
    cluster.set_free(full, Free::LastReserve);
    let away = cluster.nodes.remove(&full).unwrap();
    cluster.pass(5_000);
    for _ in 0..50 {
        assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..))));
        cluster.drain_at(leader, 1);
    }
    for _ in 0..messages {
        assert!(matches!(cluster.send_bytes_at(leader, bytes), Some(Reply::Sent(..))));
    }
    let world = World { monotonic_ms: cluster.node(leader).world.monotonic_ms, ..away.world };
    cluster.nodes.insert(full, BenchOf { world, ..away });
    cluster.pass(40_000);
    (cluster, full)
}

#[test]
fn a_full_node_takes_a_small_snapshot_and_no_other() {
    for (messages, bytes, fits) in [(0, 1, true), (3, 100, true), (4, 100, false), (3, 4_000, false)] {
        let (mut cluster, full) = full_node_after_a_long_absence(messages, bytes);
        let driver = &cluster.node(full).driver;
        assert_eq!(driver.is_ready(), fits, "{messages} of {bytes} bytes");
        assert_eq!(driver.counts(QueueId(0)).active, if fits { messages as u64 } else { 0 });
    }
}

#[test]
fn a_follower_without_room_keeps_as_much_of_the_log_as_its_leader() {
    let (mut cluster, [leader, follower, away]) = Cluster::of_three();
    cluster.nodes.remove(&away);
    cluster.nodes.values_mut().for_each(|bench| bench.driver.shared.config.log_bytes = KEPT_LOG_BYTES_MAX);
    cluster.pass(5_000);
    let missed_from = cluster.node(leader).driver.groups[1].raft().last().index;
    (0..8).for_each(|_| assert!(matches!(cluster.send_at(leader), Some(Reply::Sent(..)))));
    [leader, follower].into_iter().for_each(|node| cluster.set_free(node, Free::Reserve));
    cluster.drain_at(leader, 2);
    cluster.pass(3_000);
    let floors = [leader, follower].map(|node| cluster.node(node).driver.groups[1].raft().floor());
    assert!(floors.iter().all(|floor| *floor <= missed_from), "{floors:?} beyond {missed_from}");
}
