//! Old messages behind newer ones: the queue tells their age, and they leave its counts when they are too old.

use cmq_engine::limits::RUNS_MAX;

use super::*;

const SECOND_MS: u64 = 1_000;

impl World {
    fn send_delayed(&mut self, slot: usize, count: u64, delay_ms: u64) {
        for size in (0..count).step_by(500).map(|sent| (count - sent).min(500)) {
            let delayed = plain(size).into_iter().map(|it| NewMessage { delay_ms: Some(delay_ms), ..it });
            self.send(slot, delayed.collect());
        }
    }

    /// Messages of now come to wait behind one that is 20 seconds younger. Returns the time of their send.
    fn hide(&mut self, count: u64) -> u64 {
        let sent_ms = self.now_ms;
        self.send_delayed(PLAIN, count, 30 * SECOND_MS);
        self.pass(20 * SECOND_MS);
        self.send_delayed(PLAIN, 1, SECOND_MS);
        self.pass(10 * SECOND_MS - 1);
        self.pass(1);
        sent_ms
    }
}

#[test]
fn messages_whose_delay_ends_behind_a_newer_one_show_their_age_and_expire_in_time() {
    for count in [30, 3 * CHUNK_MESSAGES, 10_005] {
        let mut world = World::newest();
        world.put_plain(PLAIN);
        let sent_ms = world.hide(count);
        assert_eq!((world.counts(PLAIN).active, world.counts(PLAIN).oldest_ms), (count + 1, Some(sent_ms)));
        assert_eq!(world.replica.shard.expiry(world.queue(PLAIN)).unwrap().at_ms, sent_ms + 60 * SECOND_MS);
        world.pass(30 * SECOND_MS - 1);
        assert_eq!(world.counts(PLAIN).active, count + 1);
        world.pass(1);
        assert_eq!(world.replica.shard.sizes().records, 0, "a hole is no record");
        let counts = world.counts(PLAIN);
        assert_eq!((counts.active, counts.oldest_ms), (1, Some(sent_ms + 20 * SECOND_MS)));
        assert_eq!(world.take_and_delete(PLAIN, 10), [0]);
        assert_eq!(world.records(), 0, "nothing is remembered of the holes");
    }
}

#[test]
fn engine_version_5_leaves_them_behind_the_newer_one() {
    let mut world = World::new();
    world.run(&Op::RaiseToBoundedFloors);
    world.put_plain(PLAIN);
    let sent_ms = world.hide(30);
    world.pass(30 * SECOND_MS);
    let counts = world.counts(PLAIN);
    assert_eq!((counts.active, counts.oldest_ms), (31, Some(sent_ms + 20 * SECOND_MS)));
}

#[test]
fn their_age_ends_with_them_although_the_newer_one_is_still_in_flight() {
    let mut world = World::newest();
    world.put_plain(PLAIN);
    let sent_ms = world.hide(3);
    let (taken, _) = world.receive(PLAIN, 10);
    world.delete(&taken[1..3], StaleHandle::Refuse);
    assert_eq!(world.counts(PLAIN).oldest_ms, Some(sent_ms));
    world.delete(&taken[3..], StaleHandle::Refuse);
    assert_eq!(world.counts(PLAIN).oldest_ms, Some(sent_ms + 20 * SECOND_MS));
}

#[test]
fn their_age_ends_when_an_operator_removes_them() {
    let mut world = World::newest();
    world.put_plain(PLAIN);
    let sent_ms = world.hide(3);
    let seen = world.walk_at_rest(PLAIN);
    for (at, oldest_ms) in [(2, sent_ms), (3, sent_ms), (1, sent_ms + 20 * SECOND_MS)] {
        world.apply(Command::Remove { message: seen[at].id });
        assert_eq!(world.counts(PLAIN).oldest_ms, Some(oldest_ms));
    }
}

#[test]
fn dead_letters_show_the_oldest_in_more_runs_than_a_lane_keeps() {
    const COUNT: u64 = 3 * RUNS_MAX as u64;
    let mut world = World::newest();
    let dead = dead_letter_slot(SOURCE).unwrap();
    world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxReceiveCount(1));
    let (first_ms, mut taken) = (world.now_ms, Vec::new());
    for _ in 0..COUNT {
        world.send_plain(SOURCE, 1);
        taken.extend(world.receive(SOURCE, 1).0);
        world.now_ms += 10;
    }
    for delivery in taken.iter().rev() {
        world.apply(Command::ChangeVisibility {
            deliveries: vec![(delivery.id, 0)],
            stale: StaleHandle::Refuse,
        });
        world.drain(SOURCE, 1);
        assert_eq!(world.counts(dead).oldest_ms, Some(delivery.sent_ms));
    }
    world.checkpoint_and_crash();
    for _ in 0..COUNT {
        assert_eq!(world.counts(dead).oldest_ms, Some(first_ms));
        world.take_and_delete(dead, 1);
    }
    assert_eq!(world.counts(dead), Counts::default());
}

#[test]
fn a_message_that_a_redrive_puts_behind_the_others_shows_its_age() {
    let mut world = World::newest();
    world.put_plain(PLAIN);
    let sent_ms = world.now_ms;
    world.send_plain(PLAIN, 1);
    world.pass(20 * SECOND_MS);
    world.send_plain(PLAIN, 1);
    // Neither has a source to go to.
    world.run(&Op::Redrive { slot: PLAIN, to: None, rate: Some(1) });
    world.pass(SECOND_MS);
    assert_eq!(world.replica.shard.oldest_in_line_ms(world.queue(PLAIN)), Some(sent_ms + 20 * SECOND_MS));
    assert_eq!(world.counts(PLAIN).oldest_ms, Some(sent_ms));
}

#[test]
fn old_messages_arrive_in_a_lane_whose_page_the_same_command_reads() {
    let mut world = World::newest();
    world.put_plain(FIFO);
    world.send(FIFO, in_group("a", 400));
    // None has a source to go to, so each is put behind the newer ones.
    world.run(&Op::Redrive { slot: FIFO, to: None, rate: None });
    world.now_ms += 1;
    world.send(FIFO, in_group("a", 400));
    world.pass(SECOND_MS);
    assert_eq!(world.counts(FIFO).active, 800);
    world.finish();
}

#[test]
fn a_rewind_shows_an_old_message_that_was_deleted_a_chunk_later() {
    let mut world = World::newest();
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    let sent_ms = world.now_ms;
    world.send_plain(PLAIN, 1);
    let (old, _) = world.receive(PLAIN, 1);
    world.now_ms += 100;
    world.send_plain(PLAIN, CHUNK_MESSAGES - 1);
    world.send_plain(PLAIN, 10);
    while !world.take_and_delete(PLAIN, 100).is_empty() {}
    world.delete(&old, StaleHandle::Refuse);
    world.run(&Op::Rewind { slot: PLAIN, back_ms: 5_000 });
    assert_eq!(world.counts(PLAIN).oldest_ms, Some(sent_ms));
}
