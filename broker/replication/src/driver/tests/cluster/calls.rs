//! Calls that wait for a shard in trouble, and what they may cost those of other shards.

use std::cell::Cell;
use std::rc::Rc;

use super::*;
use crate::requests::forwarder::CALL_BYTES_MAX;

const QUEUE: QueueId = QueueId(0);
const OTHER_SHARD: GroupId = GroupId(2);
/// The second of two members. It has no vote, so it keeps a leader that it does not hear.
const FOLLOWER: NodeId = 2;

/// A client that can leave, and knows what is set aside for it.
#[derive(Clone, Debug, Default)]
struct Client {
    is_gone: Rc<Cell<bool>>,
    set_aside: Rc<Cell<usize>>,
}

impl Token for Client {
    fn is_gone(&self) -> bool {
        self.is_gone.get()
    }

    fn set_aside(&mut self, body_bytes: usize) -> bool {
        self.set_aside.set(body_bytes);
        true
    }

    fn release(&mut self) {
        self.set_aside.set(0);
    }
}

impl ClusterOf<Client> {
    /// Two members with two shards, and a message in the first.
    fn of_two() -> Self {
        let mut cluster = Self::new(1, &[2; 2]);
        assert!(cluster.order([1, 2].map(member)) && cluster.takes(creation("q")));
        cluster.pass(5_000);
        cluster.send(SHARD);
        cluster
    }

    fn with_silent_shard() -> Self {
        let mut cluster = Self::of_two();
        cluster.deaf = Some((FOLLOWER, SHARD));
        cluster.pass(2_500);
        cluster
    }

    fn begin_receive(&mut self) -> Client {
        let receive = Receive { queue: QUEUE, max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
        let client = Client::default();
        self.settle(FOLLOWER, Some(Input::Request(client.clone(), Request::Receive { ticket: 1, receive })));
        assert_eq!(self.replies, []);
        client
    }
}

#[test]
fn a_receive_has_memory_for_its_answer_only_while_a_leader_has_it() {
    let mut cluster = ClusterOf::with_silent_shard();
    let client = cluster.begin_receive();
    assert_eq!(client.set_aside.get(), 0);
    (cluster.deaf, cluster.calls) = (None, Some(Vec::new()));
    cluster.pass(500);
    assert!(client.set_aside.get() > 0 && cluster.calls.is_some_and(|calls| calls.len() == 1));
}

#[test]
fn a_receive_whose_client_has_left_is_neither_sent_nor_repeated() {
    let mut lost = ClusterOf::of_two();
    lost.calls = Some(Vec::new());
    for mut cluster in [ClusterOf::with_silent_shard(), lost] {
        cluster.begin_receive().is_gone.set(true);
        (cluster.deaf, cluster.calls) = (None, None);
        cluster.pass(3_500);
        assert_eq!(cluster.node(1).driver.counts(QUEUE).in_flight, 0);
        assert!(cluster.node(FOLLOWER).driver.shared.receives.is_all_released());
    }
}

#[test]
fn sends_avoid_a_shard_whose_leader_is_silent() {
    let mut cluster = ClusterOf::with_silent_shard();
    for _ in 0..2 {
        let reply = cluster.send_at(FOLLOWER);
        assert!(matches!(reply, Some(Reply::Sent(OTHER_SHARD, _))), "{reply:?}");
    }
}

#[test]
fn sends_to_such_a_shard_leave_room_for_those_to_others() {
    const BYTES: usize = 1 << 16;
    let mut cluster = ClusterOf::with_silent_shard();
    cluster.calls = Some(Vec::new());
    let send = |shard| Request::Send {
        queue: QUEUE,
        messages: vec![NewMessage { bytes: BYTES as u32, ..MESSAGE }],
        bodies: vec![vec![7; BYTES].into()],
        home: Some(shard),
    };
    let refusal = (0..=CALL_BYTES_MAX / BYTES).find_map(|_| cluster.ask_at(FOLLOWER, send(SHARD)));
    assert!(matches!(refusal, Some(Reply::Busy(_))), "{refusal:?}");
    // It takes no bytes, so it may wait too.
    cluster.begin_receive();
    cluster.calls = None;
    let reply = cluster.ask_at(FOLLOWER, send(OTHER_SHARD));
    assert!(matches!(reply, Some(Reply::Sent(..))), "{reply:?}");
}

#[test]
fn a_round_that_takes_no_message_waits_for_no_tick() {
    let mut cluster = ClusterOf::of_two();
    for request in [Request::Count(QUEUE), Request::Refresh] {
        cluster.settle(1, Some(Input::Request(Client::default(), request)));
        let BenchOf { driver, world, .. } = cluster.node(1);
        assert_eq!(driver.next_wake_ms(), Some(world.monotonic_ms));
        cluster.settle(1, None);
        assert!(matches!(cluster.replies.pop(), Some(Reply::Counted(_) | Reply::Refreshed)));
    }
}

impl ClusterOf<Client> {
    /// Three nodes, the leader first, and a FIFO group of two messages.
    fn with_group() -> (Self, [NodeId; 3]) {
        let (mut cluster, mut fifo) = (Self::new(3, &[1; 3]), creation("q"));
        let CatalogueCommand::Put { attributes, .. } = &mut fifo else { panic!() };
        attributes.kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
        assert!(cluster.takes(fifo));
        (0..2).for_each(|_| assert!(matches!(cluster.send(SHARD), Reply::Sent(..))));
        cluster.pass(2_500);
        let leader = cluster.leader();
        (cluster, [leader, leader % 3 + 1, (leader + 1) % 3 + 1])
    }

    /// Puts a receive into the log, while the next sync of every node takes so long.
    fn receive_slowly(&mut self, node: NodeId, sync_ms: u64, attempt: Option<u128>) -> Client {
        self.sync_ms = (1..=3).map(|node| (node, sync_ms)).collect();
        let (client, receive) =
            (Client::default(), Receive { queue: QUEUE, max: 2, wait_ms: 0, visibility_ms: None, attempt });
        self.settle(node, Some(Input::Request(client.clone(), Request::Receive { ticket: 1, receive })));
        self.sync_ms.clear();
        client
    }

    /// Receives, and returns the receive counts.
    fn receive_counts(&mut self) -> Vec<u32> {
        self.replies.clear();
        let receive = Receive { queue: QUEUE, max: 2, wait_ms: 0, visibility_ms: None, attempt: None };
        let Reply::Received(all) = self.ask(Request::Receive { ticket: 2, receive }) else { panic!() };
        all.iter().map(|one| one.delivery.receive_count).collect()
    }
}

#[test]
fn a_receive_whose_client_has_left_or_timed_out_is_released_at_once_and_does_not_count() {
    for (at, leaves, sync_ms) in [(0, true, 200), (1, true, 200), (0, false, 4_000), (1, false, 4_000)] {
        let (mut cluster, nodes) = ClusterOf::with_group();
        cluster.receive_slowly(nodes[at], sync_ms, None).is_gone.set(leaves);
        cluster.pass(sync_ms + 100);
        assert_eq!(cluster.replies, [Reply::Unknown]);
        assert_eq!(cluster.receive_counts(), [1, 1], "at {at}, after {sync_ms} ms");
        cluster.pass(5_000);
        assert_eq!(cluster.receive_counts(), [0; 0], "the second lease holds");
    }
}

#[test]
fn a_lost_release_is_repeated() {
    let (mut cluster, [_, follower, _]) = ClusterOf::with_group();
    cluster.receive_slowly(follower, 200, None).is_gone.set(true);
    cluster.unheard = Some(follower);
    cluster.pass(500);
    assert_eq!(cluster.node(follower).driver.counts(QUEUE).in_flight, 2);
    cluster.unheard = None;
    cluster.pass(1_000);
    assert_eq!(cluster.receive_counts(), [1, 1]);
}

#[test]
fn a_stop_waits_for_a_release_that_was_lost() {
    let (mut cluster, [_, follower, _]) = ClusterOf::with_group();
    cluster.receive_slowly(follower, 200, None).is_gone.set(true);
    cluster.unheard = Some(follower);
    cluster.settle(follower, Some(Input::Stop));
    cluster.pass(500);
    cluster.unheard = None;
    while !cluster.node(follower).driver.may_end() {
        cluster.pass(TICK_MS);
    }
    assert_eq!(cluster.node(follower).driver.counts(QUEUE).in_flight, 0);
}

#[test]
fn a_lease_stays_whose_response_may_have_been_written() {
    let (mut cluster, [_, follower, _]) = ClusterOf::with_group();
    cluster.receive_slowly(follower, 200, Some(7)).is_gone.set(true);
    cluster.pass(3_000);
    assert_eq!(cluster.receive_counts(), [0; 0], "its client may have repeated the attempt elsewhere");

    let (mut cluster, [_, follower, _]) = ClusterOf::with_group();
    cluster.receive_slowly(follower, 200, None);
    cluster.pass(300);
    assert!(matches!(cluster.replies[..], [Reply::Received(_)]));
    cluster.node(follower).driver.shared.config.seed += 1;
    cluster.restart(follower);
    cluster.pass(3_000);
    assert_eq!(cluster.receive_counts(), [0; 0], "the next process applies the receive again");
}

#[test]
fn a_release_leaves_a_message_hidden_that_an_earlier_receiver_has_hidden_again() {
    let (mut cluster, [leader, follower, _]) = ClusterOf::<Client>::of_three();
    cluster.send(SHARD);
    let receive = Receive { queue: QUEUE, max: 1, wait_ms: 0, visibility_ms: Some(0), attempt: None };
    let Reply::Received(first) = cluster.ask(Request::Receive { ticket: 0, receive }) else { panic!() };
    cluster.pass(2_500);
    cluster.receive_slowly(follower, 200, None).is_gone.set(true);
    let deliveries = vec![(first[0].delivery.id, 5_000)];
    cluster
        .ask_at(leader, Request::ChangeVisibility { shard: SHARD, deliveries, stale: StaleHandle::Accept });
    cluster.pass(3_000);
    assert_eq!(cluster.receive_counts(), [0; 0]);
    cluster.pass(3_000);
    assert_eq!(cluster.receive_counts(), [2]);
}
