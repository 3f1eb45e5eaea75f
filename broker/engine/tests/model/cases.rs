//! Cases that chance meets too rarely, in the same world: the model and both replicas check every step.

use cmq_engine::attributes::{
    DeadLetterPolicy, DeadLetterRule, DeduplicationScope, QueueAttributes, QueueId, QueueKind, QueueSettings,
    RetryBackoff,
};
use cmq_engine::command::{Command, NewMessage, Origin, StaleHandle};
use cmq_engine::limits::{CHUNK_MESSAGES, RETURNED_MAX, STEPS_MAX};
use cmq_engine::message::{DEFAULT_LANE, DeliveryId};
use cmq_engine::outcome::{Deleted, Delivery, Handled, Outcome, Refusal, VisibilityChange};
use cmq_engine::shard::Counts;

use crate::model::workload::{Op, dead_letter_slot, is_fifo, retry_backoff};
use crate::model::world::World;

mod attempts;
mod behind;
mod fairness;
mod holes;
mod ledgers;
mod lineages;
mod order;
mod rates;
mod returns;
mod takes;
mod version_2;
mod waits;

const PLAIN: usize = 0;
const SOURCE: usize = 1;
const FIFO: usize = 3;

fn attributes(slot: usize) -> QueueAttributes {
    let fifo = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
    let kind = if is_fifo(slot) { fifo } else { QueueKind::Standard };
    QueueAttributes {
        kind,
        settings: QueueSettings { retention_seconds: 60, max_in_flight: 100_000, ..QueueSettings::default() },
        ..QueueAttributes::default()
    }
}

impl World {
    fn newest() -> Self {
        let mut world = Self::new();
        world.run(&Op::RaiseToTakes);
        world
    }

    fn pass(&mut self, ms: u64) {
        self.now_ms += ms;
        self.quiesce();
        self.checkpoint_and_crash();
    }

    fn put(&mut self, slot: usize, change: impl FnOnce(&mut QueueAttributes)) {
        let mut attributes = attributes(slot);
        change(&mut attributes);
        self.run(&Op::Put { slot, attributes });
    }

    /// A queue and its dead-letter queue.
    fn put_with_dead_letters(&mut self, slot: usize, rule: DeadLetterRule) {
        self.put(dead_letter_slot(slot).expect("a place with one"), |_| ());
        self.put(slot, |attributes| {
            attributes.dead_letter = Some(DeadLetterPolicy { queue: QueueId(0), rule });
        });
    }

    fn send(&mut self, slot: usize, messages: Vec<NewMessage>) {
        self.run(&Op::Send { slot, messages });
    }

    fn receive(&mut self, slot: usize, max: u16) -> (Vec<Delivery>, bool) {
        match self.apply(self.receives(slot, max)).0 {
            Outcome::Received { deliveries, is_partial, .. } => (deliveries, is_partial),
            other => panic!("a receive answered {other:?}"),
        }
    }

    fn delete(&mut self, deliveries: &[Delivery], stale: StaleHandle) -> Vec<Deleted> {
        let deliveries: Vec<DeliveryId> = deliveries.iter().map(|delivery| delivery.id).collect();
        match self.apply(Command::Delete { deliveries, stale }).0 {
            Outcome::Deleted(verdicts) => verdicts,
            other => panic!("a delete answered {other:?}"),
        }
    }

    pub(crate) fn put_plain(&mut self, slot: usize) {
        self.put(slot, |_| ());
    }

    pub(crate) fn send_plain(&mut self, slot: usize, count: u64) {
        self.send(slot, plain(count));
    }

    /// Receives up to `max` messages; answers their sequences.
    pub(crate) fn take(&mut self, slot: usize, max: u16) -> Vec<u64> {
        self.receive(slot, max).0.iter().map(|delivery| delivery.id.sequence).collect()
    }

    /// As `take`, and deletes them.
    pub(crate) fn take_and_delete(&mut self, slot: usize, max: u16) -> Vec<u64> {
        // A hole over whole chunks ends the search for once.
        let mut taken = self.receive(slot, max);
        while taken.0.is_empty() && taken.1 {
            taken = self.receive(slot, max);
        }
        self.delete(&taken.0, StaleHandle::Refuse);
        taken.0.iter().map(|delivery| delivery.id.sequence).collect()
    }

    pub(crate) fn checkpoint(&mut self) {
        self.run(&Op::Checkpoint);
    }

    pub(crate) fn crash(&mut self) {
        self.run(&Op::Crash);
    }

    /// Rows of records.
    pub(crate) fn records(&self) -> usize {
        let rows = self.replica.shard.export();
        rows.iter().filter(|(key, _)| matches!(key, cmq_engine::row::RowKey::Records(..))).count()
    }

    fn counts(&self, slot: usize) -> Counts {
        self.replica.shard.counts(self.queue(slot)).expect("a queue that is there")
    }

    fn checkpoint_and_crash(&mut self) {
        self.run(&Op::Checkpoint);
        self.run(&Op::Crash);
    }

    fn finish(mut self) {
        self.quiesce();
        self.outlive_everything();
        self.end();
    }
}

fn plain(count: u64) -> Vec<NewMessage> {
    (0..count)
        .map(|at| NewMessage {
            bytes: at as u32,
            delay_ms: None,
            group: None,
            has_head: false,
            origin: Origin::Client { priority: 0, deduplication: None },
        })
        .collect()
}

fn in_group(group: &str, count: u64) -> Vec<NewMessage> {
    plain(count).into_iter().map(|message| NewMessage { group: Some(group.into()), ..message }).collect()
}

fn delayed(mut messages: Vec<NewMessage>, delay_ms: u64) -> Vec<NewMessage> {
    messages.iter_mut().for_each(|message| message.delay_ms = Some(delay_ms));
    messages
}

#[test]
fn chunks_close_and_go_at_every_boundary() {
    for slot in [PLAIN, FIFO] {
        for before in [0, 1, 2, CHUNK_MESSAGES - 1, CHUNK_MESSAGES, CHUNK_MESSAGES + 1] {
            for count in [CHUNK_MESSAGES - 1, CHUNK_MESSAGES, CHUNK_MESSAGES + 1, 3 * CHUNK_MESSAGES] {
                let mut world = World::new();
                world.put(slot, |_| ());
                if before > 0 {
                    world.send(slot, plain(before));
                    let (first, _) = world.receive(slot, before as u16);
                    assert_eq!(first.len() as u64, before);
                    world.delete(&first, StaleHandle::Refuse);
                }
                world.send(slot, plain(count));
                world.checkpoint_and_crash();
                let mut sequences = Vec::new();
                while sequences.len() < count as usize {
                    let (found, is_partial) = world.receive(slot, 100);
                    assert!(!is_partial && !found.is_empty());
                    world.delete(&found, StaleHandle::Refuse);
                    sequences.extend(found.iter().map(|delivery| delivery.id.sequence));
                }
                assert_eq!(sequences, Vec::from_iter(before..before + count));
                assert_eq!(world.counts(slot), Counts::default());
                world.checkpoint_and_crash();
                world.finish();
            }
        }
    }
}

#[test]
fn expiry_gets_on_by_bounded_steps() {
    let steps = STEPS_MAX as u64;
    for count in [steps - 1, steps, steps + 1, 2 * steps, 5_000] {
        for is_delayed in [false, true] {
            let mut world = World::new();
            world.put(PLAIN, |attributes| attributes.settings.retention_seconds = 100);
            for from in (0..count).step_by(1_000) {
                let batch = plain(1_000.min(count - from));
                world.send(PLAIN, if is_delayed { delayed(batch, 70_000) } else { batch });
            }
            world.put(PLAIN, |_| ());
            world.now_ms += 70_000;
            let mut left = count;
            while left > 0 {
                world.run(&Op::Expire);
                let stored = world.counts(PLAIN).active + world.counts(PLAIN).delayed;
                assert!(stored < left && left - stored <= steps, "{left} to {stored}");
                left = stored;
            }
            world.finish();
        }
    }
}

#[test]
fn a_receive_past_expired_messages_gets_on() {
    let mut world = World::new();
    world.put(PLAIN, |_| ());
    for _ in 0..4 {
        world.send(PLAIN, plain(1_000));
    }
    world.now_ms += 59_999;
    world.send(PLAIN, plain(3));
    world.now_ms += 1;
    // No expiry has run: the receive drops what it meets, as far as its pages and steps go.
    let mut receives = 0;
    let found = loop {
        receives += 1;
        let (found, is_partial) = world.receive(PLAIN, 10);
        if !is_partial {
            break found;
        }
        assert!(receives < 20);
    };
    assert_eq!((found.len(), found[0].sent_ms + 1), (3, world.now_ms));
    assert!(receives >= 4_000 / STEPS_MAX, "{receives}");
    world.finish();
}

#[test]
fn messages_that_end_behind_untouched_ones_are_forgotten_on_disk_too() {
    let mut world = World::new();
    world.put(FIFO, |attributes| attributes.settings.retention_seconds = 200);
    // So many groups that one expiry does not reach the untouched messages of all.
    for group in 0..40 {
        let group = format!("group {group}");
        world.send(FIFO, in_group(&group, 1));
        world.send(FIFO, delayed(in_group(&group, 2), 100_000));
    }
    world.put(FIFO, |_| ());
    world.now_ms += 100_000;
    for _ in 0..6 {
        world.run(&Op::Expire);
        world.checkpoint_and_crash();
    }
    assert_eq!(world.counts(FIFO), Counts::default());
    world.finish();
}

#[test]
fn leases_that_ended_make_room_in_flight() {
    let mut world = World::new();
    world.put(PLAIN, |attributes| attributes.settings.max_in_flight = 3);
    world.send(PLAIN, plain(10));
    assert_eq!(world.receive(PLAIN, 10).0.len(), 3);
    assert_eq!(world.receive(PLAIN, 1), (Vec::new(), false));
    assert!(world.replica.shard.is_at_flight_limit(world.queue(PLAIN)));
    world.now_ms += 30_000;
    assert_eq!(world.receive(PLAIN, 10).0.len(), 3);
    world.finish();
}

#[test]
fn a_stale_handle_does_what_its_protocol_says() {
    use Deleted::{Done, Gone, Stale};
    // Whether the lease has ended, whether the message went out again, and what the older handle does.
    for (stale, ended, again, verdict) in [
        (StaleHandle::Refuse, false, false, Done),
        (StaleHandle::Refuse, true, false, Stale),
        (StaleHandle::Refuse, true, true, Stale),
        (StaleHandle::Accept, false, false, Done),
        (StaleHandle::Accept, true, false, Done),
        (StaleHandle::Accept, true, true, Stale),
    ] {
        for is_noticed in [false, true] {
            let mut world = World::new();
            world.put(PLAIN, |_| ());
            world.send(PLAIN, plain(1));
            let (first, _) = world.receive(PLAIN, 1);
            world.now_ms += if ended { 30_000 } else { 29_999 };
            if is_noticed {
                world.quiesce();
            }
            if again {
                assert_eq!(world.receive(PLAIN, 1).0.len(), 1);
            }
            assert_eq!(world.delete(&first, stale), [verdict]);
            let next = if verdict == Done { Gone } else { Stale };
            assert_eq!(world.delete(&first, stale), [next]);
            world.finish();
        }
    }
}

#[test]
fn what_waits_again_in_great_numbers_costs_no_memory() {
    let count = 3 * RETURNED_MAX as u64;
    for is_rewound in [false, true] {
        let mut world = World::new();
        world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxReceiveCount(2));
        let target = dead_letter_slot(SOURCE).expect("a place with one");
        world.put(target, |attributes| attributes.settings.retention_seconds = 4_000);
        world.put(SOURCE, |attributes| {
            let rule = DeadLetterRule::MaxReceiveCount(2);
            attributes.dead_letter = Some(DeadLetterPolicy { queue: QueueId(0), rule });
            (attributes.settings.retention_seconds, attributes.settings.rewind_seconds) = (4_000, 4_000);
        });
        // Three sends, for the bytes grow with the place, and a receive takes only so many.
        (0..3).for_each(|_| world.send(SOURCE, plain(count / 3)));
        if is_rewound {
            let all = world.drain(SOURCE, 500);
            world.delete(&all, StaleHandle::Refuse);
            world.run(&Op::Rewind { slot: SOURCE, back_ms: 1_000 });
        }
        let first = world.drain(SOURCE, 500);
        world.checkpoint_and_crash();
        world.run(&Op::Wait { ms: 30_000 });
        world.quiesce();
        assert_eq!(world.replica.shard.sizes().records, RETURNED_MAX);
        // Of the first a handle still finds the message, of the last no more.
        let ends = [first[0], first[first.len() - 1]];
        assert_eq!(world.delete(&ends, StaleHandle::Accept), [Deleted::Done, Deleted::Gone]);
        world.checkpoint_and_crash();
        let again = world.drain(SOURCE, 500);
        assert_eq!(again.len() as u64, count - 1);
        assert!(again.iter().all(|delivery| delivery.receive_count == 2));
        world.run(&Op::Wait { ms: 30_000 });
        assert!(world.drain(SOURCE, 500).is_empty());
        assert_eq!((world.counts(SOURCE).active, world.counts(target).active), (0, count - 1));
        world.finish();
    }
}

#[test]
fn delays_that_ended_cost_no_memory() {
    for slot in [PLAIN, FIFO] {
        let mut world = World::new();
        world.put(slot, |_| ());
        // The later half comes first in a queue that has no order.
        world.send(slot, delayed(plain(700), 2_000));
        world.send(slot, delayed(plain(700), 1_000));
        world.run(&Op::Wait { ms: 1_500 });
        world.quiesce();
        assert_eq!(world.counts(slot).active, 700);
        world.checkpoint_and_crash();
        assert_eq!(world.receive(slot, 16).0.len(), if slot == FIFO { 0 } else { 16 });
        world.run(&Op::Wait { ms: 500 });
        world.quiesce();
        assert_eq!(world.replica.shard.sizes().records, if slot == FIFO { 0 } else { 16 });
        world.checkpoint_and_crash();
        assert_eq!(world.drain(slot, 700).len(), if slot == FIFO { 700 } else { 1_384 });
        world.finish();
    }
}

#[test]
fn attributes_hold_at_once_for_messages_in_every_state() {
    let mut world = World::new();
    let long = |attributes: &mut QueueAttributes| attributes.settings.retention_seconds = 4_000;
    world.put(SOURCE, long);
    world.put(dead_letter_slot(SOURCE).expect("a place with one"), long);
    // Untouched in a closed and in the open chunk, returned, leased and delayed.
    world.send(SOURCE, plain(CHUNK_MESSAGES + 20));
    let (leased, _) = world.receive(SOURCE, 16);
    world.run(&Op::Receive { slot: SOURCE, max: 5, max_bytes: u32::MAX, visibility_ms: Some(0) });
    let mut delayed = plain(4);
    delayed.iter_mut().for_each(|message| message.delay_ms = Some(100_000));
    world.send(SOURCE, delayed);
    world.run(&Op::Wait { ms: 70_000 });
    world.quiesce();
    assert_eq!(world.counts(SOURCE).delayed, 4);
    // Lower retention: all go but the delayed ones, which go when they would come out.
    world.put(SOURCE, |_| ());
    world.quiesce();
    assert_eq!(world.counts(SOURCE), Counts { delayed: 4, oldest_ms: Some(1_000_000), ..Counts::default() });
    assert_eq!(world.delete(&leased[..1], StaleHandle::Accept), [Deleted::Gone]);
    world.put(SOURCE, long);
    world.run(&Op::Wait { ms: 40_000 });
    world.quiesce();
    assert_eq!(world.counts(SOURCE).active, 4);
    // A rule by receives counts those of before, a limit of messages in flight what is out.
    world.run(&Op::Receive { slot: SOURCE, max: 2, max_bytes: u32::MAX, visibility_ms: Some(0) });
    let (held, _) = world.receive(SOURCE, 1);
    world.put(SOURCE, |attributes| {
        long(attributes);
        attributes.settings.max_in_flight = 1;
        let rule = DeadLetterRule::MaxReceiveCount(1);
        attributes.dead_letter = Some(DeadLetterPolicy { queue: QueueId(0), rule });
    });
    assert_eq!(world.receive(SOURCE, 1), (Vec::new(), false));
    world.delete(&held, StaleHandle::Refuse);
    let (rest, _) = world.receive(SOURCE, 16);
    assert_eq!(rest[0].receive_count, 1);
    world.finish();
}

#[test]
fn a_message_that_waits_for_its_retry_leaves_its_place_in_flight() {
    let mut world = World::new();
    world.put(6, |attributes| {
        (attributes.settings.retry_backoff, attributes.settings.max_in_flight) = (retry_backoff(6), 1)
    });
    world.send(6, plain(3));
    assert_eq!(world.take(6, 10), [0]);
    world.now_ms += 30_000;
    world.quiesce();
    world.checkpoint_and_crash();
    assert_eq!(world.take(6, 10), [1]);
    world.finish();
}

#[test]
fn a_shorter_back_off_holds_for_messages_that_wait() {
    let fixed = |seconds| Some(RetryBackoff { min_seconds: seconds, max_seconds: seconds });
    for (backoff, waits_ms) in [(None, 0), (fixed(5), 5_000), (fixed(2_000), 990_000)] {
        let mut world = World::new();
        let put = |world: &mut World, backoff| {
            world.put(FIFO, |queue| {
                (queue.settings.retry_backoff, queue.settings.retention_seconds) = (backoff, 4_000)
            });
            world.checkpoint_and_crash();
        };
        put(&mut world, fixed(1_000));
        world.send(FIFO, in_group("a", 2));
        assert_eq!(world.take(FIFO, 1), [0]);
        world.now_ms += 40_000;
        world.quiesce();
        world.checkpoint_and_crash();
        put(&mut world, backoff);
        if waits_ms > 0 {
            world.now_ms += waits_ms - 1;
            assert!(world.take(FIFO, 1).is_empty(), "{backoff:?}");
            world.now_ms += 1;
        }
        assert_eq!(world.take(FIFO, 1), [0], "{backoff:?}");
        world.finish();
    }
}

#[test]
fn a_pause_stops_only_receives_and_outlives_a_crash() {
    let mut world = World::new();
    world.put(PLAIN, |_| ());
    world.send(PLAIN, plain(1));
    let (held, _) = world.receive(PLAIN, 1);
    world.put(PLAIN, |attributes| attributes.settings.paused = true);
    world.send(PLAIN, plain(2));
    world.checkpoint_and_crash();
    assert_eq!(world.receive(PLAIN, 10), (Vec::new(), false));
    assert_eq!(world.delete(&held, StaleHandle::Refuse), [Deleted::Done]);
    world.put(PLAIN, |_| ());
    assert_eq!(world.take(PLAIN, 10), [1, 2]);
    world.finish();
}

#[test]
fn a_message_waits_longer_after_each_receive() {
    for slot in [6, 7] {
        let mut world = World::new();
        world.put(slot, |attributes| {
            (attributes.settings.retry_backoff, attributes.settings.retention_seconds) =
                (retry_backoff(slot), 4_000);
        });
        world.send(slot, plain(2));
        let first = world.receive(slot, 1).0;
        for pause_ms in [3_000, 6_000, 12_000, 20_000, 20_000] {
            world.now_ms += 30_000 + pause_ms - 1;
            // Of a FIFO queue those behind it wait too.
            let others = world.receive(slot, 2).0;
            assert_eq!(others.len(), usize::from(slot == 6 && pause_ms == 3_000), "after {pause_ms}");
            world.delete(&others, StaleHandle::Refuse);
            world.checkpoint_and_crash();
            assert_eq!(world.counts(slot).in_flight, 1);
            world.now_ms += 1;
            assert_eq!(world.receive(slot, 1).0[0].body, first[0].body);
        }
        // Its receiver gives it back: it waits from now on, and a late delete still counts.
        let latest = DeliveryId { generation: 6, ..first[0].id };
        for _ in 0..2 {
            let (deliveries, stale) = (vec![(latest, 0)], StaleHandle::Accept);
            world.apply(Command::ChangeVisibility { deliveries, stale });
            assert_eq!(world.counts(slot).in_flight, 1);
        }
        assert!(world.receive(slot, 1).0.is_empty());
        let latest = Delivery { id: latest, ..first[0] };
        assert_eq!(world.delete(&[latest], StaleHandle::Refuse), [Deleted::Stale]);
        assert_eq!(world.delete(&[latest], StaleHandle::Accept), [Deleted::Done]);
        assert_eq!(world.receive(slot, 1).0.len(), usize::from(slot == 7));
        world.finish();
    }
}

#[test]
fn a_wait_counts_from_the_end_of_the_lease() {
    let mut world = World::new();
    world.put(6, |attributes| attributes.settings.retry_backoff = retry_backoff(6));
    world.send(6, plain(1));
    assert_eq!(world.take(6, 1), [0]);
    world.now_ms += 32_999;
    world.run(&Op::ChangeVisibility { back: 0, count: 1, visibility_ms: 0, stale: StaleHandle::Accept });
    world.walk_at_rest(6);
    assert!(world.take(6, 1).is_empty());
    world.now_ms += 1;
    assert_eq!(world.take(6, 1), [0]);
    world.finish();
}

#[test]
fn a_message_does_not_wait_for_its_move() {
    for is_noticed in [false, true] {
        let mut world = World::new();
        let target = dead_letter_slot(6).expect("a place with one");
        world.put_plain(target);
        world.put(6, |attributes| {
            let rule = DeadLetterRule::MaxReceiveCount(1);
            attributes.dead_letter = Some(DeadLetterPolicy { queue: QueueId(0), rule });
            attributes.settings.retry_backoff = retry_backoff(6);
        });
        world.send(6, plain(1));
        assert_eq!(world.take(6, 1), [0]);
        world.now_ms += 30_000;
        if is_noticed {
            world.quiesce();
        }
        // Now it cannot move, and so waits, unless it is ready already.
        world.run(&Op::Remove { slot: target });
        assert_eq!(world.take(6, 1).len(), usize::from(is_noticed));
        world.finish();
    }
}

#[test]
fn one_message_ends_and_the_next_begins() {
    let mut world = World::new();
    world.put(PLAIN, |attributes| attributes.settings.max_messages = 2);
    world.put(SOURCE, |attributes| attributes.settings.max_messages = 1);
    let new = |bytes| NewMessage { bytes, ..plain(1).remove(0) };
    world.send(PLAIN, vec![new(1), new(2)]);
    let taken: Vec<DeliveryId> = world.receive(PLAIN, 2).0.iter().map(|delivery| delivery.id).collect();
    let follow_by = |world: &mut World, finished: DeliveryId, slot: usize, content: u64| {
        let (stale, queue) = (StaleHandle::Accept, world.queue(slot));
        world.apply(Command::CompleteAndSend { finished, stale, queue, message: new(3), content }).0
    };
    let follow = |world: &mut World, finished, slot| follow_by(world, finished, slot, 1);
    // A full queue takes what comes in the place of another.
    let first = follow(&mut world, taken[0], PLAIN);
    assert!(matches!(first, Outcome::Sent(_)));
    assert_eq!(follow(&mut world, taken[0], PLAIN), first, "a repetition");
    assert_eq!(follow(&mut world, taken[0], SOURCE), Outcome::Deleted(vec![Deleted::Gone]), "another call");
    let another = follow_by(&mut world, taken[0], PLAIN, 2);
    assert_eq!(another, Outcome::Deleted(vec![Deleted::Gone]), "another message");
    // What is refused leaves the finished message where it is.
    world.send(SOURCE, vec![new(4)]);
    assert_eq!(follow(&mut world, taken[1], SOURCE), Outcome::Refused(Refusal::HeapFull));
    let held = world.receive(SOURCE, 1).0;
    assert_eq!(world.delete(&held, StaleHandle::Accept), [Deleted::Done]);
    assert!(matches!(follow(&mut world, taken[1], SOURCE), Outcome::Sent(_)));
    world.now_ms += 300_000;
    assert_eq!(follow(&mut world, taken[0], PLAIN), Outcome::Deleted(vec![Deleted::Gone]), "too late");
    world.end();
}

#[test]
fn a_follower_that_comes_too_late_counts_for_the_advice() {
    let mut world = World::new();
    world.put(PLAIN, |_| ());
    world.send(PLAIN, plain(3));
    let (late, _) = world.receive(PLAIN, 3);
    world.now_ms += 40_000;
    world.receive(PLAIN, 3);
    for Delivery { id: finished, .. } in late {
        let (queue, message) = (world.queue(PLAIN), plain(1).remove(0));
        world.apply(Command::CompleteAndSend {
            finished,
            stale: StaleHandle::Accept,
            queue,
            message,
            content: 0,
        });
    }
    assert_eq!(world.counts(PLAIN).late_work_s, Some(45));
    world.finish();
}

#[test]
fn a_late_receiver_cannot_hide_its_message_beyond_the_limit_in_flight() {
    let mut world = World::new();
    world.put(6, |attributes| {
        (attributes.settings.retry_backoff, attributes.settings.max_in_flight) = (retry_backoff(6), 1)
    });
    world.send(6, plain(2));
    let first = world.receive(6, 1).0[0].id;
    world.now_ms += 30_000;
    assert_eq!(world.take(6, 1), [1]);
    let late = Command::ChangeVisibility { deliveries: vec![(first, 5_000)], stale: StaleHandle::Accept };
    assert_eq!(world.apply(late).0, Outcome::VisibilityChanged(vec![VisibilityChange::NotInFlight]));
}
