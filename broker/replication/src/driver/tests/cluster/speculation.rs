//! Long polls that follow a send into the log.

use cmq_engine::attributes::{DeadLetterPolicy, DeadLetterRule};

use super::*;

const QUEUE: QueueId = QueueId(0);

fn poll() -> Request {
    let receive = Receive { queue: QUEUE, max: 1, wait_ms: 20_000, visibility_ms: None, attempt: None };
    Request::Receive { ticket: 1, receive }
}

/// Three nodes, the leader first, with a long poll at one of them. The tests' disks take one batch at a time.
fn polled_at(at: usize) -> (Cluster, [NodeId; 3]) {
    let (mut cluster, nodes) = Cluster::of_three();
    cluster.nodes.values_mut().for_each(|bench| _ = bench.driver.report_syncs(SyncSpeed::Saturated));
    assert_eq!(cluster.ask_at(nodes[at], poll()), None);
    (cluster, nodes)
}

fn is_first_delivery(reply: &Reply) -> bool {
    matches!(reply, Reply::Received(all) if all.len() == 1 && all[0].delivery.receive_count == 1)
}

#[test]
fn one_sync_stores_and_delivers_a_message_even_if_its_body_is_not_cached() {
    let mut bench = Bench::new(1);
    bench.create("q");
    bench.driver.shared.config.cached_backlog_max = 0;
    bench.driver.report_syncs(SyncSpeed::Slow);
    assert_eq!(bench.settle(vec![Input::Request(1, poll())]), []);
    for (delay_ms, is_delivered) in [(Some(5_000), false), (None, true)] {
        let messages = vec![NewMessage { delay_ms, ..MESSAGE }];
        let send = Request::Send { queue: QUEUE, messages, bodies: vec!["x".into()], home: None };
        let output = bench.turn(vec![Input::Request(2, send)]);
        assert_eq!(output.replies, []);
        assert_eq!(bench.driver.shared.receives.claimed(QUEUE), u64::from(is_delivered));
        let persisted = bench.write(output.batch.unwrap().0);
        let replies = bench.turn(vec![persisted]).replies;
        assert_eq!(replies.iter().any(|(_, reply)| is_first_delivery(reply)), is_delivered);
    }
    assert!(bench.driver.shared.receives.is_all_released());
}

#[test]
fn a_long_poll_outlasts_a_send_that_times_out() {
    for at in [0, 1] {
        let (mut cluster, nodes) = polled_at(at);
        cluster.sync_ms.extend(nodes.map(|node| (node, 4_000)));
        assert_eq!(cluster.send_at(nodes[0]), None);
        assert_eq!(cluster.node(nodes[at]).driver.shared.receives.claimed(QUEUE), 1, "before any sync");
        cluster.sync_ms.clear();
        cluster.pass(8_000);
        let replies = &cluster.replies;
        assert!(
            matches!(&replies[..], [Reply::Unknown, poll] if is_first_delivery(poll)),
            "{at}: {replies:?}"
        );
    }
}

#[test]
fn a_long_poll_waits_on_when_its_send_is_overwritten() {
    let (mut cluster, [leader, other, _]) = polled_at(0);
    cluster.unheard = Some(leader);
    assert_eq!(cluster.send_at(leader), None);
    cluster.pass(5_000);
    cluster.unheard = None;
    cluster.pass(3_000);
    let last = cluster.send_at(other);
    cluster.replies.extend(last);
    cluster.pass(500);
    assert!(cluster.replies.iter().any(is_first_delivery), "{:?}", cluster.replies);
}

#[test]
fn no_poll_speculates_where_a_stall_could_make_a_dead_letter() {
    for (count, visibility_ms, speculates) in [(1, 30_000, false), (2, 5_999, false), (2, 6_000, true)] {
        let mut bench = Bench::new(1);
        let (dead, mut put) = (bench.create("dead"), creation("q"));
        let CatalogueCommand::Put { attributes, dead_letter_queue, .. } = &mut put else { unreachable!() };
        attributes.dead_letter =
            Some(DeadLetterPolicy { queue: dead, rule: DeadLetterRule::MaxReceiveCount(count) });
        *dead_letter_queue = Some("dead".into());
        let Reply::Catalogue(Ok(Some(queue))) = bench.ask(Request::Catalogue(put)) else {
            panic!("no queue")
        };
        bench.driver.report_syncs(SyncSpeed::Slow);
        let receive =
            Receive { queue, max: 1, wait_ms: 20_000, visibility_ms: Some(visibility_ms), attempt: None };
        assert_eq!(bench.settle(vec![Input::Request(1, Request::Receive { ticket: 1, receive })]), []);
        let send = Request::Send { queue, messages: vec![MESSAGE], bodies: vec!["x".into()], home: None };
        bench.turn(vec![Input::Request(2, send)]);
        assert_eq!(
            bench.driver.shared.receives.claimed(queue),
            u64::from(speculates),
            "{count} {visibility_ms}"
        );
    }
}
