//! Shards are added to a cluster that serves.

use cmq_engine::catalogue::Growth;
use cmq_engine::outcome::Deleted;

use super::*;

const NEW: GroupId = GroupId(3);

impl Cluster {
    /// Grows to three shards, and sends a message to the last.
    fn grow(&mut self) {
        assert!(self.takes(creation("q")));
        assert!(self.takes(CatalogueCommand::Grow(Growth::to(NEW.0))));
        assert!(matches!(self.send(NEW), Reply::Sent(..)));
    }

    fn assert_grown(&self) {
        for (node, Bench { driver, .. }) in &self.nodes {
            assert!(driver.is_ready() && driver.membership().1, "node {node}: {driver:?}");
            assert_eq!(
                (driver.shared.topology.shards(), driver.counts(QueueId(0)).active),
                (NEW.0, 1),
                "node {node}"
            );
        }
    }
}

#[test]
fn new_shards_serve_at_once_on_all_members() {
    let mut cluster = Cluster::new(3, &[1; 4]);
    assert!(cluster.order([1, 2, 3, 4].map(member)));
    cluster.pass(5_000);
    let before_ms = cluster.node(1).world.monotonic_ms;
    cluster.grow();
    assert!(cluster.node(1).world.monotonic_ms - before_ms <= 200, "they waited for an election time-out");
    assert!(cluster.nodes.values().all(|bench| bench.driver.is_ready()));
    cluster.pass(10_000);
    cluster.assert_grown();
}

#[test]
fn new_shards_need_no_founder_and_outlive_a_kill_of_all() {
    let mut cluster = Cluster::new(3, &[1; 5]);
    assert!(cluster.order([3, 4, 5].map(member)));
    cluster.pass(15_000);
    cluster.nodes.retain(|node, _| *node >= 3);
    cluster.grow();
    (3..=5).for_each(|node| cluster.restart(node));
    cluster.pass(15_000);
    cluster.assert_grown();
}

#[test]
fn new_shards_wait_for_no_newcomer_and_go_by_no_flag() {
    let mut cluster = Cluster::new(1, &[1, 2, 9]);
    let mut newcomers = cluster.nodes.split_off(&2);
    assert!(cluster.order([1, 2, 3].map(member)));
    cluster.grow();
    cluster.nodes.append(&mut newcomers);
    cluster.pass(15_000);
    assert!(cluster.order([member(3)]));
    cluster.pass(45_000);
    cluster.nodes.retain(|node, _| *node == 3);
    cluster.assert_grown();
}

#[test]
fn a_node_that_has_not_heard_of_a_shard_answers_for_it_too() {
    let mut cluster = Cluster::new(3, &[1; 3]);
    let behind = if cluster.node(3).driver.serves(GroupId::CATALOGUE) { 2 } else { 3 };
    cluster.deaf = Some((behind, GroupId::CATALOGUE));
    cluster.grow();
    assert!(matches!(cluster.send(NEW), Reply::Sent(..)));
    let receive = Receive { queue: QueueId(0), max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
    let Reply::Received(held) = cluster.ask(Request::Receive { ticket: 0, receive }) else { panic!() };
    let delete =
        Request::Delete { shard: NEW, deliveries: vec![held[0].delivery.id], stale: StaleHandle::Refuse };
    for request in [delete, Request::Count(QueueId(0)), Request::Receive { ticket: 1, receive }] {
        cluster.settle(behind, Some(Input::Request(0, request)));
    }
    cluster.pass(500);
    assert_eq!(cluster.replies, []);
    cluster.deaf = None;
    cluster.pass(2_000);
    let is_right = |reply: &Reply| match reply {
        Reply::Deleted(verdicts) => verdicts == &[Deleted::Done],
        Reply::Counted(counts) => counts.active == 1,
        Reply::Received(received) => received.len() == 1,
        _ => false,
    };
    assert!(cluster.replies.len() == 3 && cluster.replies.iter().all(is_right), "{:?}", cluster.replies);
}

#[test]
fn a_broker_that_runs_alone_grows_by_its_flag_and_never_shrinks() {
    let mut bench = Bench::new(2);
    for (flag, shards) in [(1, 2), (4, 4), (3, 4)] {
        let config = Config::standalone(flag, (1, [7; 32]));
        (bench.driver, _) = Driver::open(config, bench.disk.clone(), 0, bench.world).unwrap();
        bench.settle(Vec::new());
        assert!(bench.driver.is_ready());
        assert_eq!(bench.driver.shared.topology.shards(), shards);
    }
}

#[test]
fn a_new_shard_has_the_time_of_the_others_after_a_clock_was_ahead() {
    let mut bench = Bench::new(1);
    let queue = bench.create("q");
    // The system clock stays behind, and so does the catalogue.
    bench.world.monotonic_ms += DAY_MS;
    bench.send(queue, 1, 0);
    bench.world.monotonic_ms += 2_000;
    bench.settle(Vec::new());
    let ahead_ms = bench.driver.groups[1].machine().stamp_ms();
    let config = Config::standalone(2, (1, [7; 32]));
    (bench.driver, _) = Driver::open(config, bench.disk.clone(), 0, bench.world).unwrap();
    bench.settle(Vec::new());
    assert_eq!(bench.driver.groups[2].machine().stamp_ms(), ahead_ms);
}

#[test]
fn a_receive_that_others_always_beat_at_one_shard_goes_to_another() {
    let mut cluster = Cluster::new(3, &[2; 3]);
    assert!(cluster.takes(creation("q")));
    let Reply::Sent(patient, _) = cluster.send(GroupId(2)) else { panic!() };
    let (leader, queue) = (cluster.leader(), QueueId(0));
    let receive = Receive { queue, max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
    let receive = || Request::Receive { ticket: 0, receive };
    let urgent = || {
        let (messages, bodies) = (
            vec![NewMessage { origin: Origin::Client { priority: 9, deduplication: None }, ..MESSAGE }],
            vec![Bytes::from_static(b"x")],
        );
        Request::Send { queue, messages, bodies, home: Some(SHARD) }
    };
    cluster.ask_at(leader, urgent()).unwrap();
    cluster.calls = Some(Vec::new());
    assert_eq!(cluster.ask_at(leader % 3 + 1, receive()), None);
    for tries in 0.. {
        if !cluster.replies.is_empty() {
            break;
        }
        assert!(tries < 20, "it never ends");
        let calls = cluster.calls.replace(Vec::new()).unwrap();
        // No round ends before the next urgent message is there.
        cluster.muted = Some(GroupId::CATALOGUE);
        assert!(matches!(cluster.ask_at(leader, receive()), Some(Reply::Received(_))));
        calls.into_iter().for_each(|(to, call)| cluster.settle(to, Some(call)));
        let answer = cluster.replies.pop();
        cluster.ask_at(leader, urgent()).unwrap();
        cluster.replies.extend(answer);
        cluster.muted = None;
        cluster.pass(TICK_MS);
    }
    assert!(
        matches!(&cluster.replies[..], [Reply::Received(got)] if got.iter().any(|one| one.shard == patient)),
        "{:?}",
        cluster.replies
    );
}

#[test]
fn the_shards_that_a_node_leads_get_equal_parts_of_its_sends() {
    const SHARDS: u16 = 7;
    let mut cluster = Cluster::new(3, &[SHARDS; 3]);
    assert!(cluster.takes(creation("q")));
    cluster.pass(2_500);
    for node in 1..=3 {
        let driver = &cluster.node(node).driver;
        let led = Vec::from_iter((1..=SHARDS).map(GroupId).filter(|shard| driver.serves(*shard)));
        let mut parts = BTreeMap::new();
        for _ in 0..usize::from(SHARDS) * led.len() {
            let Some(Reply::Sent(shard, _)) = cluster.send_at(node) else { panic!() };
            *parts.entry(shard).or_insert(0) += 1;
        }
        assert_eq!(parts, BTreeMap::from_iter(led.into_iter().map(|shard| (shard, SHARDS))));
    }
}
