//! Links and disks that take less than the leader has for them.

use super::placement::RECEIVE;
use super::*;

const BYTES: usize = 64 << 10;

impl Cluster {
    pub(super) fn send_bytes_at(&mut self, node: NodeId, bytes: usize) -> Option<Reply> {
        let (messages, bodies) =
            (vec![NewMessage { bytes: bytes as u32, ..MESSAGE }], vec![vec![b'x'; bytes].into()]);
        self.ask_at(node, Request::Send { queue: QueueId(0), messages, bodies, home: None })
    }
}

#[test]
fn heartbeats_bring_a_follower_no_more_entries_but_find_those_that_got_lost() {
    let (mut cluster, [leader, slow, _]) = Cluster::of_three();
    cluster.node(leader).driver.shared.config.log_bytes = KEPT_LOG_BYTES_MAX;
    cluster.gets_only_heartbeats = Some(slow);
    (0..100).for_each(|_| assert!(matches!(cluster.send_bytes_at(leader, BYTES), Some(Reply::Sent(..)))));
    cluster.turn_bytes = 0;
    cluster.pass(1_000);
    assert!(cluster.turn_bytes < BYTES, "{}", cluster.turn_bytes);
    cluster.gets_only_heartbeats = None;
    cluster.pass(500);
    assert_eq!(cluster.node(slow).driver.counts(QueueId(0)).active, 100);
}

#[test]
fn a_receive_passes_the_sends_that_the_others_cannot_take_yet() {
    let (mut cluster, [leader, first, second]) = Cluster::of_three();
    cluster.sync_ms.extend([(first, 300), (second, 300)]);
    cluster.send_at(leader);
    cluster.pass(1_000);
    cluster.replies.clear();
    for _ in 0..40 {
        assert_eq!(cluster.send_bytes_at(leader, BYTES), None);
    }
    cluster.ask_at(leader, RECEIVE);
    cluster.pass(2_800);
    let ahead = cluster.replies.iter().position(|reply| matches!(reply, Reply::Received(_)));
    assert!(ahead.is_some_and(|sends| sends <= 5), "{ahead:?}");
    assert_eq!(cluster.replies.iter().filter(|reply| matches!(reply, Reply::Sent(..))).count(), 40);
}

#[test]
fn sends_that_get_no_entry_are_answered_while_deletes_get_theirs() {
    let (mut cluster, [leader, first, second]) = Cluster::of_three();
    cluster.sync_ms.extend([(first, 60_000), (second, 60_000)]);
    for _ in 0..20 {
        assert_eq!(cluster.send_bytes_at(leader, BYTES), None);
    }
    for _ in 0..8 {
        let delete = Request::Delete { shard: SHARD, deliveries: Vec::new(), stale: StaleHandle::Refuse };
        cluster.settle(leader, Some(Input::Request(0, delete)));
        cluster.pass(500);
    }
    assert_eq!(cluster.leader(), leader);
    let refused = cluster.replies.iter().filter(|reply| matches!(reply, Reply::Busy(_))).count();
    assert!(refused >= 15, "{:?}", cluster.replies);
}

#[test]
fn a_send_of_another_node_is_refused_before_its_caller_gives_up_and_never_stored() {
    let (mut cluster, [leader, first, second]) = Cluster::of_three();
    cluster.sync_ms.extend([(first, 1_000), (second, 1_000)]);
    (0..12).for_each(|_| assert_eq!(cluster.send_bytes_at(first, 8 * BYTES), None));
    cluster.pass(20_000);
    let count =
        |is_so: fn(&Reply) -> bool| cluster.replies.iter().filter(|reply| is_so(reply)).count() as u64;
    let (sent, unknown) =
        (count(|reply| matches!(reply, Reply::Sent(..))), count(|reply| *reply == Reply::Unknown));
    let refused = count(|reply| matches!(reply, Reply::Busy(_)));
    assert!(refused >= 8, "{:?}", cluster.replies);
    assert_eq!(cluster.node(leader).driver.counts(QueueId(0)).active, sent + unknown);
}
