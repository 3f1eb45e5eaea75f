//! Whose turn it is, and what is refused.

use cmq_engine::command::{NewMessage, Origin, StaleHandle};
use cmq_engine::message::{DeliveryId, LaneId, QueueEpoch};

use super::*;

const NOISY: QueueId = QueueId(1);
const QUIET: QueueId = QueueId(2);

fn client(command: Command, bodies: Vec<Bytes>, message_bytes: usize) -> Operation<u64> {
    Operation::new(ReplyTo::Client(0), command, bodies, message_bytes)
}

fn send(queue: QueueId, bytes: usize) -> Operation<u64> {
    let message = NewMessage {
        bytes: bytes as u32,
        delay_ms: None,
        group: None,
        has_head: false,
        origin: Origin::Client { priority: 0, deduplication: None },
    };
    client(Command::Send { queue, messages: vec![message] }, vec![vec![0; bytes].into()], 0)
}

fn receive(queue: QueueId, max: u16, message_bytes: usize) -> Operation<u64> {
    client(
        Command::Receive { queue, max, max_bytes: u32::MAX, visibility_ms: None, attempt: None },
        Vec::new(),
        message_bytes,
    )
}

fn delete(queue: QueueId) -> Operation<u64> {
    let queue = QueueEpoch { queue, epoch: 0 };
    let delivery = DeliveryId { queue, lane: LaneId(0), sequence: 0, generation: 1 };
    client(Command::Delete { deliveries: vec![delivery], stale: StaleHandle::Refuse }, Vec::new(), 0)
}

/// The entries of one turn, each as the queues of its operations.
fn turn(pending: &mut Pending<u64>) -> Vec<Vec<QueueId>> {
    let mut allowance = Allowance::default();
    let mut entries = Vec::new();
    while pending.has_more(&allowance) {
        let entry = pending.take(&mut allowance, 0);
        assert!(!entry.is_empty(), "a turn that has more takes something");
        entries.push(entry.iter().map(Operation::queue).collect());
    }
    entries
}

fn count(entries: &[Vec<QueueId>], queue: QueueId) -> usize {
    entries.iter().flatten().filter(|of| **of == queue).count()
}

#[test]
fn a_quiet_queue_is_in_the_first_entry_behind_any_backlog() {
    for noise in [|| send(NOISY, 4_000), || receive(NOISY, 16, 1_000), || delete(NOISY)] {
        for quiet in [|| send(QUIET, 1_000), || receive(QUIET, 1, 1_000), || delete(QUIET)] {
            let mut pending = Pending::default();
            (0..4_000).for_each(|_| pending.push(noise()));
            pending.push(quiet());
            let mut allowance = Allowance::default();
            let first = pending.take(&mut allowance, 0);
            assert!(first.iter().any(|operation| operation.queue() == QUIET), "{:?}", quiet().command);
        }
    }
}

#[test]
fn a_turn_takes_a_bounded_share_and_the_next_ones_the_rest() {
    for (noise, bytes) in [
        (send as fn(QueueId, usize) -> Operation<u64>, 60_000),
        (|queue, bytes| receive(queue, 16, bytes / 16), 60_000),
        (|queue, _| delete(queue), 64),
    ] {
        let mut pending = Pending::default();
        let all = 3 * TURN_BYTES_MAX / bytes;
        (0..all).for_each(|_| pending.push(noise(NOISY, bytes)));
        let mut turns = 0;
        while !pending.is_empty() {
            let taken = count(&turn(&mut pending), NOISY);
            assert!(taken * bytes <= TURN_BYTES_MAX + 2 * bytes, "{taken} operations of {bytes} bytes");
            turns += 1;
        }
        assert!(turns >= 3, "{turns} turns");
        assert_eq!(pending.total, Share::default());
        assert!(pending.shares.is_empty());
    }
}

#[test]
fn a_receive_pays_for_no_more_than_it_may_hand_out() {
    let mut pending = Pending::default();
    let command =
        Command::Receive { queue: NOISY, max: 10, max_bytes: 4_096, visibility_ms: None, attempt: None };
    (0..100).for_each(|_| pending.push(client(command.clone(), Vec::new(), 1 << 20)));
    assert_eq!(count(&turn(&mut pending), NOISY), 100);
}

#[test]
fn late_receives_leave_the_line_at_once() {
    let mut pending = Pending::default();
    for until_ms in [[1_000; 50], [1_001; 50]].concat() {
        pending.push(Operation { until_ms: Some(until_ms), ..receive(NOISY, 1, TURN_BYTES_MAX / 4) });
    }
    let taken = pending.take(&mut Allowance::default(), 1_000);
    assert_eq!(taken.iter().filter(|operation| !operation.is_late(1_000)).count(), 4);
}

#[test]
fn queues_share_a_turn_by_bytes() {
    let mut pending = Pending::default();
    (0..150).for_each(|_| pending.push(send(NOISY, 64_000)));
    (0..4_000).for_each(|_| pending.push(send(QUIET, 1_000)));
    let entries = turn(&mut pending);
    let (large, small) = (count(&entries, NOISY) * 64_064, count(&entries, QUIET) * 1_064);
    assert!(large.abs_diff(small) <= 4 * 64_064, "{large} and {small} bytes");
}

#[test]
fn what_needs_an_entry_of_its_own_is_not_held_up_by_others() {
    let mut pending = Pending::default();
    for _ in 0..100 {
        (0..10).for_each(|_| pending.push(receive(QUIET, 1, 1_000)));
        pending.push(send(QUIET, 1_000));
        pending.push(send(NOISY, ENTRY_BYTES_MAX));
        assert_eq!(count(&turn(&mut pending), NOISY), 1);
    }
}

#[test]
fn a_queue_keeps_its_order() {
    let mut pending = Pending::default();
    for at in 0..2_000 {
        let command = Command::Receive {
            queue: NOISY,
            max: 1,
            max_bytes: u32::MAX,
            visibility_ms: Some(at),
            attempt: None,
        };
        pending.push(client(command, Vec::new(), 10));
        pending.push(receive(QUIET, 1, 10));
    }
    let mut allowance = Allowance::default();
    let mut next = 0;
    while pending.has_more(&allowance) {
        for operation in pending.take(&mut allowance, 0) {
            if let Command::Receive { visibility_ms: Some(at), .. } = operation.command {
                assert_eq!(at, next);
                next += 1;
            }
        }
    }
    assert_eq!(next, 2_000);
}

#[test]
fn what_waits_is_bounded_for_each_kind_and_one_queue_leaves_room_for_others() {
    for noise in [|| send(NOISY, 10), || receive(NOISY, 16, 10), || delete(NOISY)] {
        let mut pending = Pending::default();
        while pending.has_room(NOISY, 10) {
            pending.push(noise());
        }
        assert_eq!(pending.total.requests, WAITING_OPERATIONS_MAX / 2);
        while pending.has_room(QUIET, 10) {
            pending.push(send(QUIET, 10));
        }
        assert_eq!(pending.total.requests, WAITING_OPERATIONS_MAX * 3 / 4);
        turn(&mut pending);
        assert!(pending.has_room(NOISY, 10) && pending.has_room(QUIET, 10), "room comes back");
    }
    let mut pending = Pending::default();
    while pending.has_room(NOISY, 1 << 20) {
        pending.push(send(NOISY, 1 << 20));
    }
    assert_eq!(pending.total.requests, 8);
    assert!(pending.has_room(NOISY, 0), "its deletes and receives go on");
    assert!(pending.has_room(QUIET, 1 << 20) && !pending.has_room(QUIET, WAITING_BYTES_MAX));
    assert_eq!(pending.drain().len(), 8);
    assert_eq!(pending.total, Share::default());
}

#[test]
fn changes_of_the_catalogue_are_bounded() {
    let mut pending = Pending::default();
    let fill = |pending: &mut Pending<u64>| {
        while pending.has_room_for_change() {
            let delete = CatalogueCommand::Delete { name: "orders".into(), unbinds: false };
            pending.push_catalogue(ReplyTo::Client(0), delete);
        }
    };
    fill(&mut pending);
    assert_eq!(pending.take_catalogue().len(), CHANGES_PER_ENTRY);
    fill(&mut pending);
    assert_eq!(pending.drain().len(), WAITING_CHANGES_MAX);
}

#[test]
fn large_labels_of_queues_make_small_entries() {
    let mut pending = Pending::default();
    let change = |bytes: usize| CatalogueCommand::Patch {
        name: "orders".into(),
        patch: Default::default(),
        sources_max: 1,
        revision: None,
        labels: vec![("a".into(), Some("x".repeat(bytes - 2).into()))],
    };
    while pending.has_room_for_change() {
        pending.push_catalogue(ReplyTo::Client(0), change(ENTRY_BYTES_MAX / 2));
    }
    let count = pending.catalogue.len();
    assert_eq!(count, 2 * WAITING_BYTES_MAX / ENTRY_BYTES_MAX);
    assert_eq!(pending.take_catalogue().len(), 2);
    assert!(pending.has_room_for_change(), "room comes back");
    assert_eq!(pending.drain().len(), count - 2);
    // One that is larger than an entry should be has one of its own.
    pending.push_catalogue(ReplyTo::Client(0), change(2 * ENTRY_BYTES_MAX));
    assert_eq!(pending.take_catalogue().len(), 1);
    assert_eq!((pending.take_catalogue().len(), pending.label_bytes), (0, 0));
}

#[test]
fn removals_wait_for_one_barrier_while_the_rest_goes_on() {
    let (mut pending, barriers) = (Pending::default(), [QueueId(8), QueueId(9)]);
    pending.hold_removals(Some(barriers[0]));
    for operation in [delete(QUIET), send(NOISY, 1), receive(NOISY, 1, 1)] {
        pending.push(operation);
    }
    pending.hold_removals(Some(barriers[0]));
    assert_eq!(turn(&mut pending), [[NOISY, NOISY]]);
    assert!(pending.has_held() && pending.bytes() > 0);

    pending.hold_removals(Some(barriers[1]));
    pending.push(delete(NOISY));
    assert_eq!(turn(&mut pending), [[QUIET]]);
    assert_eq!(pending.drain().len(), 1, "the next leader gets what was held");
    assert!(!pending.has_held() && pending.bytes() == 0);
}
