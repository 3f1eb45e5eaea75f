//! A message waits from the moment at which it is due.

use super::*;

const SECOND_MS: u64 = 1_000;
/// A standard queue that the workload gives a backoff.
const RETRYING: usize = 6;

impl World {
    fn waiting_since_ms(&mut self, slot: usize) -> Option<u64> {
        self.checkpoint_and_crash();
        self.counts(slot).waiting_since_ms
    }
}

#[test]
fn a_delay_is_no_wait_in_open_and_in_closed_chunks() {
    for count in [2, 2 * CHUNK_MESSAGES + 2] {
        for (slot, messages) in
            [(PLAIN, plain(count)), (PLAIN, in_group("a", count)), (FIFO, in_group("a", count))]
        {
            let mut world = World::newest();
            world.put_plain(slot);
            let sent_ms = world.now_ms;
            messages.chunks(500).for_each(|batch| world.send(slot, delayed(batch.to_vec(), 20 * SECOND_MS)));
            world.pass(10 * SECOND_MS);
            assert_eq!(world.waiting_since_ms(slot), None);
            // The shard notices the end of the delays late.
            world.pass(15 * SECOND_MS);
            assert_eq!(world.counts(slot).oldest_ms, Some(sent_ms));
            while world.counts(slot).active > 0 {
                assert_eq!(world.waiting_since_ms(slot), Some(sent_ms + 20 * SECOND_MS));
                world.take_and_delete(slot, 300);
            }
            assert_eq!(world.waiting_since_ms(slot), None);
            world.finish();
        }
    }
}

#[test]
fn a_fifo_message_is_due_with_the_delay_before_it() {
    let mut world = World::newest();
    world.put_plain(FIFO);
    let due_ms = world.now_ms + 20 * SECOND_MS;
    world.send(FIFO, delayed(in_group("a", 1), 20 * SECOND_MS));
    world.send(FIFO, in_group("a", 1));
    assert_eq!(world.waiting_since_ms(FIFO), None);
    world.pass(25 * SECOND_MS);
    world.take_and_delete(FIFO, 1);
    assert_eq!(world.waiting_since_ms(FIFO), Some(due_ms));
    world.finish();
}

#[test]
fn a_message_that_always_fails_keeps_waiting() {
    for slot in [PLAIN, FIFO] {
        let mut world = World::newest();
        world.put(slot, |attributes| attributes.settings.visibility_timeout_seconds = 5);
        let sent_ms = world.now_ms;
        world.send(slot, in_group("a", 1));
        for _ in 0..5 {
            assert_eq!(world.take(slot, 1).len(), 1);
            assert_eq!(world.waiting_since_ms(slot), Some(sent_ms));
            world.pass(5 * SECOND_MS);
            assert_eq!(world.waiting_since_ms(slot), Some(sent_ms));
        }
        world.finish();
    }
}

#[test]
fn the_end_of_a_backoff_starts_the_wait_anew() {
    for is_noticed in [true, false] {
        let mut world = World::newest();
        world.put(RETRYING, |attributes| {
            attributes.settings.visibility_timeout_seconds = 5;
            attributes.settings.retry_backoff = Some(RetryBackoff { min_seconds: 10, max_seconds: 10 });
        });
        let sent_ms = world.now_ms;
        world.send_plain(RETRYING, 1);
        world.take(RETRYING, 1);
        if is_noticed {
            world.pass(6 * SECOND_MS);
            assert_eq!(world.waiting_since_ms(RETRYING), None);
        }
        world.pass(20 * SECOND_MS);
        assert_eq!(world.waiting_since_ms(RETRYING), Some(sent_ms + 15 * SECOND_MS));
        world.finish();
    }
}

#[test]
fn a_message_that_is_made_ready_waits_from_then() {
    for slot in [PLAIN, FIFO] {
        for count in [1, CHUNK_MESSAGES] {
            let mut world = World::newest();
            world.put_plain(slot);
            world.send(slot, delayed(in_group("a", count), 50 * SECOND_MS));
            world.pass(10 * SECOND_MS);
            let ready_ms = world.now_ms;
            world.return_one(slot, 0, 0);
            world.pass(10 * SECOND_MS);
            world.run(&Op::Expire);
            assert_eq!(world.waiting_since_ms(slot), Some(ready_ms));
            world.finish();
        }
    }
}

#[test]
fn a_dead_letter_waits_from_its_move_and_from_its_redrive() {
    let mut world = World::newest();
    world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxReceiveCount(1));
    let (dead, sent_ms) = (dead_letter_slot(SOURCE).unwrap(), world.now_ms);
    world.send_plain(SOURCE, 1);
    world.take(SOURCE, 1);
    world.pass(30 * SECOND_MS);
    assert_eq!(world.take(SOURCE, 1).len(), 0);
    assert_eq!(world.counts(dead).oldest_ms, Some(sent_ms));
    assert_eq!(world.waiting_since_ms(dead), Some(sent_ms + 30 * SECOND_MS));
    world.pass(10 * SECOND_MS);
    world.redrive_one(dead, 0);
    assert_eq!(world.waiting_since_ms(SOURCE), Some(sent_ms + 40 * SECOND_MS));
    world.finish();
}

#[test]
fn a_wait_shows_behind_many_older_groups_that_are_delayed() {
    let mut world = World::newest();
    world.put_plain(FIFO);
    let groups = (0..200).flat_map(|group| in_group(&format!("group {group}"), 1));
    world.send(FIFO, delayed(groups.collect(), 50 * SECOND_MS));
    world.pass(SECOND_MS);
    world.send(FIFO, in_group("ready", 1));
    assert_eq!(world.waiting_since_ms(FIFO), Some(world.now_ms));
    world.finish();
}
