//! Limits of a queue on three shards.

use cmq_engine::attributes::{DeduplicationScope, QueueKind};
use cmq_engine::browse::{BrowseBounds, Place, Visited};
use cmq_engine::chunk::Pages;
use cmq_engine::outcome::Refusal;

use super::*;
use crate::runtime::browse::{Filter, Walk};

const QUEUE: QueueId = QueueId(0);

fn with_queue(limited: QueueAttributes) -> Bench {
    let (mut bench, mut command) = (Bench::new(3), creation("q"));
    if let CatalogueCommand::Put { attributes, .. } = &mut command {
        *attributes = limited;
    }
    bench.ask(Request::Catalogue(command));
    bench
}

fn send(delay_ms: u64, home: Option<GroupId>) -> Request {
    let messages = vec![NewMessage { delay_ms: Some(delay_ms), ..MESSAGE }];
    Request::Send { queue: QUEUE, messages, bodies: vec![Bytes::from_static(b"x")], home }
}

fn receive(ticket: u64, wait_ms: u64) -> Input<u64> {
    let receive = Receive { queue: QUEUE, max: 16, wait_ms, visibility_ms: None, attempt: None };
    Input::Request(0, Request::Receive { ticket, receive })
}

fn delete(held: &Received) -> Request {
    Request::Delete { shard: held.shard, deliveries: vec![held.delivery.id], stale: StaleHandle::Refuse }
}

#[test]
fn stored_messages_count_over_all_shards() {
    let mut bench =
        with_queue(QueueAttributes::from(QueueSettings { max_messages: 4, ..QueueSettings::default() }));
    (0..4).for_each(|_| bench.send(QUEUE, 1, 0));
    for home in [None, Some(GroupId(1))] {
        assert_eq!(bench.ask(send(0, home)), Reply::Refused(Refusal::HeapFull));
    }
    let held = bench.receive(QUEUE);
    bench.ask(delete(&held));
    bench.send(QUEUE, 1, 0);
}

#[test]
fn a_repeated_send_to_a_full_queue_gets_the_first_answer() {
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    let mut bench = with_queue(QueueAttributes {
        kind,
        settings: QueueSettings { max_messages: 2, ..QueueSettings::default() },
        ..QueueAttributes::default()
    });
    let send = |id, shard| {
        let messages =
            vec![NewMessage { origin: Origin::Client { priority: 0, deduplication: Some(id) }, ..MESSAGE }];
        let bodies = vec![Bytes::from_static(b"x")];
        Request::Send { queue: QUEUE, messages, bodies, home: Some(GroupId(shard)) }
    };
    bench.ask(send(1, 1));
    let first = bench.ask(send(2, 2));
    assert!(matches!(first, Reply::Sent(..)), "{first:?}");
    assert_eq!(bench.ask(send(2, 2)), first);
    assert_eq!(bench.ask(send(3, 2)), Reply::Refused(Refusal::HeapFull));
}

#[test]
fn messages_in_flight_count_over_all_shards() {
    let mut bench =
        with_queue(QueueAttributes::from(QueueSettings { max_in_flight: 3, ..QueueSettings::default() }));
    (0..3).for_each(|_| bench.send(QUEUE, 2, 0));
    let held = [bench.receive(QUEUE), bench.receive(QUEUE)];
    let replies = bench.settle(vec![receive(1, 0), receive(2, 0), receive(3, 10_000)]);
    assert!(
        matches!(&replies[..], [Reply::Refused(Refusal::TooManyInFlight), Reply::Received(one)] if one.len() == 1),
        "{replies:?}"
    );
    // No shard is at the limit by itself, and yet a delete wakes the long poll.
    let replies = bench.settle(vec![Input::Request(0, delete(&held[0]))]);
    assert!(
        matches!(&replies[..], [Reply::Deleted(_), Reply::Received(one)] if one.len() == 1),
        "{replies:?}"
    );
}

#[test]
fn a_send_goes_to_the_shard_that_has_room() {
    let mut bench =
        with_queue(QueueAttributes::from(QueueSettings { max_delayed: 2, ..QueueSettings::default() }));
    for shard in [1, 1, 2, 2] {
        bench.ask(send(1_000, Some(GroupId(shard))));
    }
    let full = Reply::Refused(Refusal::TooManyDelayed);
    assert_eq!(bench.ask(send(1_000, Some(GroupId(1)))), full, "a message with a home goes nowhere else");
    (0..2).for_each(|_| bench.send(QUEUE, 1, 1_000));
    assert_eq!(bench.ask(send(1_000, None)), full);
}

#[test]
fn receives_of_one_turn_keep_the_limit_of_a_fifo_queue() {
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    let mut bench = with_queue(QueueAttributes {
        kind,
        settings: QueueSettings { max_in_flight: 10, ..QueueSettings::default() },
        ..QueueAttributes::default()
    });
    for shard in 1..=3 {
        let messages = vec![NewMessage { group: Some(shard.to_string().into()), ..MESSAGE }; 10];
        let bodies = vec![Bytes::from_static(b"x"); 10];
        bench.ask(Request::Send { queue: QUEUE, messages, bodies, home: Some(GroupId(shard)) });
    }
    bench.settle((1..=6).map(|ticket| receive(ticket, 0)).collect());
    assert_eq!(bench.driver.counts(QUEUE).in_flight, 10);
}

#[test]
fn receives_keep_the_limit_when_delays_have_just_ended() {
    let mut bench =
        with_queue(QueueAttributes::from(QueueSettings { max_in_flight: 10, ..QueueSettings::default() }));
    (0..3).for_each(|_| bench.send(QUEUE, 10, 1_000));
    bench.world.monotonic_ms += 1_000;
    bench.world.wall_ms += 1_000;
    bench.settle((1..=3).map(|ticket| receive(ticket, 0)).collect());
    let in_flight = bench.driver.counts(QUEUE).in_flight;
    assert!((1..=10).contains(&in_flight), "{in_flight}");
}

#[test]
fn receives_keep_the_limit_when_sends_are_on_their_way_to_the_disk() {
    let mut bench =
        with_queue(QueueAttributes::from(QueueSettings { max_in_flight: 10, ..QueueSettings::default() }));
    (1..=3).for_each(|shard| _ = bench.ask(send(0, Some(GroupId(shard)))));
    let sends = (0..30).map(|number| Input::Request(0, send(0, Some(GroupId(1 + number % 3)))));
    let (batch, _) = bench.turn(sends.collect()).batch.unwrap();
    let persisted = bench.write(batch);
    bench.settle((1..=3).map(|ticket| receive(ticket, 0)).chain([persisted]).collect());
    let in_flight = bench.driver.counts(QUEUE).in_flight;
    assert!((1..=10).contains(&in_flight), "{in_flight}");
}

#[test]
fn a_repeated_receive_keeps_the_limit_if_its_messages_are_deleted_first() {
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    let mut bench = with_queue(QueueAttributes {
        kind,
        settings: QueueSettings { max_in_flight: 10, ..QueueSettings::default() },
        ..QueueAttributes::default()
    });
    let first = Receive { queue: QUEUE, max: 10, wait_ms: 0, visibility_ms: None, attempt: Some(7) };
    bench.ask(send(0, Some(GroupId(1))));
    let held = receive_at_once(&mut bench, &[first]);
    (0..9).for_each(|_| _ = bench.ask(send(0, Some(GroupId(2)))));
    assert_eq!(receive_at_once(&mut bench, &[Receive { attempt: None, ..first }]).len(), 9);
    (0..10).for_each(|_| _ = bench.ask(send(0, Some(GroupId(1)))));
    let repeat = Input::Request(0, Request::Receive { ticket: 2, receive: first });
    bench.settle(vec![Input::Request(0, delete(&held[0])), repeat]);
    assert_eq!(bench.driver.counts(QUEUE).in_flight, 10);
}

#[test]
fn receives_of_one_turn_go_to_all_shards_that_have_messages() {
    let mut bench = with_queue(QueueAttributes::default());
    (0..3).for_each(|_| bench.send(QUEUE, 1, 0));
    let (batch, _) = bench.turn((1..=3).map(|ticket| receive(ticket, 10_000)).collect()).batch.unwrap();
    let persisted = bench.write(batch);
    let replies = bench.turn(vec![persisted]).replies;
    assert!(replies.iter().all(|(_, reply)| matches!(reply, Reply::Received(_))), "{replies:?}");
    assert_eq!(replies.len(), 3, "all with one commit");
}

#[test]
fn a_receive_from_a_fifo_queue_claims_no_more_than_its_shard_has() {
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    let mut bench = with_queue(QueueAttributes {
        kind,
        settings: QueueSettings { max_in_flight: 10, ..QueueSettings::default() },
        ..QueueAttributes::default()
    });
    (1..=3).for_each(|shard| _ = bench.ask(send(0, Some(GroupId(shard)))));
    bench.settle((1..=3).map(|ticket| receive(ticket, 0)).collect());
    assert_eq!(bench.driver.counts(QUEUE).in_flight, 3);
}

#[test]
fn a_send_goes_by_the_retention_that_was_set_a_moment_ago() {
    let mut bench = with_queue(QueueAttributes::from(QueueSettings {
        retention_seconds: 60,
        ..QueueSettings::default()
    }));
    assert_eq!(bench.ask(send(120_000, None)), Reply::Refused(Refusal::DelayTooLong));
    let mut longer = creation("q");
    if let CatalogueCommand::Put { mode, .. } = &mut longer {
        *mode = PutMode::Update;
    }
    let batch = bench.change(longer).expect("the shards have yet to write the change");
    let persisted = bench.write(batch);
    let replies = bench.settle(vec![Input::Request(0, send(120_000, None)), persisted]);
    assert!(matches!(&replies[..], [Reply::Sent(..)]), "{replies:?}");
}

/// Makes several receives in one turn, and gives all messages that come.
fn receive_at_once(bench: &mut Bench, receives: &[Receive]) -> Vec<Received> {
    let inputs =
        (1..).zip(receives).map(|(ticket, &receive)| Input::Request(0, Request::Receive { ticket, receive }));
    let messages = |reply| match reply {
        Reply::Received(messages) => messages,
        other => panic!("{other:?}"),
    };
    bench.settle(inputs.collect()).into_iter().flat_map(messages).collect()
}

#[test]
fn receives_of_one_turn_take_the_urgent_messages_of_all_shards() {
    let mut bench = with_queue(QueueAttributes::default());
    // The size tells the priority.
    for (count, priority) in [(5, 0), (1, 5), (2, 9)] {
        let message = NewMessage {
            bytes: 1 + u32::from(priority),
            origin: Origin::Client { priority, deduplication: None },
            ..MESSAGE
        };
        (0..3).for_each(|_| bench.send_like(QUEUE, count, message.clone()));
    }
    let receive = Receive { queue: QUEUE, max: 1, wait_ms: 0, visibility_ms: None, attempt: None };
    let received = receive_at_once(&mut bench, &[receive; 8]);
    let mut priorities = Vec::from_iter(received.iter().map(|it| it.delivery.bytes - 1));
    priorities.sort_unstable();
    assert_eq!(priorities, [5, 5, 9, 9, 9, 9, 9, 9]);
}

#[test]
fn a_repeat_is_not_kept_out_by_the_claim_of_its_first_try() {
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    for wait_ms in [0, 10_000] {
        let mut bench = with_queue(QueueAttributes {
            kind,
            settings: QueueSettings { max_in_flight: 1, ..QueueSettings::default() },
            ..QueueAttributes::default()
        });
        bench.ask(send(0, Some(GroupId(1))));
        let receives = [7, 8, 7].map(|attempt| Receive {
            queue: QUEUE,
            max: 1,
            wait_ms,
            visibility_ms: None,
            attempt: Some(attempt),
        });
        assert_eq!(receive_at_once(&mut bench, &receives).len(), 2, "{wait_ms}");
    }
}

#[test]
fn long_polls_take_the_groups_of_a_fifo_queue_with_one_commit() {
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    let mut bench = with_queue(QueueAttributes { kind, ..QueueAttributes::default() });
    for group in 0..10 {
        let messages = vec![NewMessage { group: Some(group.to_string().into()), ..MESSAGE }; 16];
        let bodies = vec![Bytes::from_static(b"x"); 16];
        bench.ask(Request::Send { queue: QUEUE, messages, bodies, home: Some(GroupId(1)) });
    }
    let (batch, _) = bench.turn((1..=10).map(|ticket| receive(ticket, 10_000)).collect()).batch.unwrap();
    let persisted = bench.write(batch);
    assert_eq!(bench.turn(vec![persisted]).replies.len(), 10);
}

#[test]
fn receives_claim_the_fifo_groups_whose_leases_have_just_ended() {
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    let mut bench = with_queue(QueueAttributes {
        kind,
        settings: QueueSettings { max_in_flight: 10, ..QueueSettings::default() },
        ..QueueAttributes::default()
    });
    for shard in 1..=2 {
        (0..20).for_each(|_| _ = bench.ask(send(0, Some(GroupId(shard)))));
        bench.receive(QUEUE);
    }
    bench.world.monotonic_ms += 60_000;
    bench.world.wall_ms += 60_000;
    bench.settle((1..=2).map(|ticket| receive(ticket, 10_000)).collect());
    assert_eq!(bench.driver.counts(QUEUE).in_flight, 10);
}

#[test]
fn a_repeat_that_waits_is_answered_with_its_first_try() {
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup };
    let mut bench = with_queue(QueueAttributes { kind, ..QueueAttributes::default() });
    let poll = |id| Receive { queue: QUEUE, max: 1, wait_ms: 20_000, visibility_ms: None, attempt: Some(id) };
    assert!(receive_at_once(&mut bench, &[7, 8, 7].map(poll)).is_empty());
    let replies = bench.settle(vec![Input::Request(0, send(0, Some(GroupId(1))))]);
    assert!(matches!(&replies[..], [Reply::Sent(..), Reply::Received(_), Reply::Received(_)]), "{replies:?}");
}

#[test]
fn the_memory_budget_holds_for_all_shards_together() {
    let mut bench = with_queue(QueueAttributes::default());
    bench.driver.shared.config.state_bytes = 8_000;
    let full = Reply::Refused(Refusal::MemoryFull);
    let replies = bench.settle((0..200).map(|_| Input::Request(0, send(1_000, None))).collect());
    assert_eq!(
        replies.iter().filter(|reply| **reply != full).count(),
        7_000 / cmq_engine::memory::DELAY_BYTES
    );
    assert_eq!(bench.ask(send(1_000, None)), full);

    bench.send_like(QUEUE, 1, NewMessage { group: Some("new".into()), ..MESSAGE });
    assert!(bench.driver.shard_machines().all(|shard| shard.lane_of_group(QUEUE, "new").is_none()));
    let held = bench.receive(QUEUE);
    let follow = Request::CompleteAndSend {
        shard: held.shard,
        finished: held.delivery.id,
        stale: StaleHandle::Refuse,
        queue: QUEUE,
        message: NewMessage { delay_ms: Some(1_000), ..MESSAGE },
        content: 0,
        body: Bytes::from_static(b"x"),
    };
    assert_eq!(bench.ask(follow), full);
    assert_eq!(bench.ask(delete(&held)), Reply::Deleted(vec![cmq_engine::outcome::Deleted::Done]));
    bench.pass(2_000);
    assert!(matches!(bench.ask(send(1_000, None)), Reply::Sent(..)));
}

fn send_to_group(bench: &mut Bench, group: usize) {
    let messages = vec![NewMessage { group: Some(group.to_string().into()), ..MESSAGE }];
    let bodies = vec![Bytes::from_static(b"x")];
    let sent = bench.ask(Request::Send { queue: QUEUE, messages, bodies, home: Some(GroupId(1)) });
    assert!(matches!(sent, Reply::Sent(..)), "{sent:?}");
}

#[test]
fn a_walk_finds_a_group_in_its_own_lane_and_in_one_of_few_shared_ones() {
    let mut bench = with_queue(QueueAttributes::default());
    (0..100).for_each(|group| send_to_group(&mut bench, group));
    bench.driver.shared.config.state_bytes = 60_000;
    send_to_group(&mut bench, 7);
    let filter = Filter { group: Some("7".into()), ..Filter::default() };
    let bounds = BrowseBounds { found_max: 10, looks_max: 100, pages_max: 1, lane: None };
    let (mut next, mut groups) = (Some(Place::FIRST), Vec::new());
    while let Some(from) = next {
        let walk = Walk {
            shard: GroupId(1),
            queue: QUEUE,
            epoch: None,
            from,
            visited: Visited::STORED,
            filter: filter.clone(),
        };
        let browsed = bench.driver.browse(&walk, bounds, &Pages::default()).unwrap().browsed;
        next = browsed.next;
        groups.extend(browsed.found.into_iter().map(|view| view.group));
    }
    assert_eq!(groups, [Some("7".into()), None]);
}

#[test]
fn beyond_the_budget_a_fifo_receive_waits_for_messages_in_flight() {
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
    let mut bench = with_queue(QueueAttributes { kind, ..QueueAttributes::default() });
    (0..101).for_each(|group| send_to_group(&mut bench, group));
    bench.driver.shared.config.state_bytes = 8_000;
    let held = Vec::from_iter((0..100).map(|_| bench.receive(QUEUE)));
    assert_eq!(bench.settle(vec![receive(2, 20_000)]), []);
    let replies = bench.settle(vec![Input::Request(0, delete(&held[0]))]);
    assert!(
        matches!(&replies[..], [Reply::Deleted(_), Reply::Received(last)] if last.len() == 1),
        "{replies:?}"
    );
}
