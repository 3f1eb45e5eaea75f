//! Each way in which a message can go is counted, and retention floors keep what would go too early.

use cmq_engine::ledger::RemovalCause;
use cmq_engine::limits::DELETED_QUEUES_MAX;

use super::*;

const DAY_MS: u64 = 86_400_000;

impl World {
    fn with_ledgers() -> Self {
        let mut world = Self::new();
        world.run(&Op::RaiseToBoundedFloors);
        world
    }

    /// The count of a cause and its latest stamp, after a restart.
    fn removed(&mut self, slot: usize, cause: RemovalCause) -> (u64, u64) {
        self.checkpoint_and_crash();
        let tally =
            self.replica.shard.ledger(self.queue(slot)).expect("a queue that is there").removals.of(cause);
        (tally.messages, tally.latest_ms)
    }

    /// Lets time pass, and everything happen that is due.
    fn wait(&mut self, ms: u64) {
        self.now_ms += ms;
        self.quiesce();
    }

    fn retention_days(&self, slot: usize) -> u32 {
        self.replica.shard.retention_seconds(self.queue(slot)).expect("a queue that is there") / 86_400
    }

    /// A source that keeps 14 days, and gives up after one receive. Returns its dead-letter queue, which keeps a minute.
    fn put_long_lived_source(&mut self) -> usize {
        let dead = dead_letter_slot(SOURCE).expect("a place with one");
        self.put_plain(dead);
        self.put(SOURCE, |attributes| {
            attributes.settings.retention_seconds = 14 * 86_400;
            attributes.settings.visibility_timeout_seconds = 0;
            attributes.dead_letter =
                Some(DeadLetterPolicy { queue: QueueId(0), rule: DeadLetterRule::MaxReceiveCount(1) });
        });
        dead
    }
}

#[test]
fn expiry_purge_and_discard_are_counted_by_cause() {
    let mut world = World::with_ledgers();
    world.put_plain(PLAIN);
    world.send_plain(PLAIN, 3);
    assert_eq!(world.replica.shard.expiry(world.queue(PLAIN)).unwrap().at_ms, world.now_ms + 60_000);
    world.wait(60_000);
    let expired_ms = world.now_ms;
    world.wait(1);
    world.send_plain(PLAIN, 8);
    world.take_and_delete(PLAIN, 1);
    world.run(&Op::DeleteUnleased { slot: PLAIN, nth: 3 });
    world.run(&Op::RemoveOne { slot: PLAIN, nth: 2 });
    world.run(&Op::Purge { slot: PLAIN });
    assert_eq!(world.removed(PLAIN, RemovalCause::Expired), (3, expired_ms));
    assert_eq!(world.removed(PLAIN, RemovalCause::Removed), (1, world.now_ms));
    assert_eq!(world.removed(PLAIN, RemovalCause::Purged), (5, world.now_ms));
    let ledger = world.replica.shard.ledger(world.queue(PLAIN)).unwrap();
    assert_eq!((ledger.entered, ledger.deleted), (11, 2));
}

#[test]
fn a_lowered_retention_expires_older_messages_and_counts_them() {
    let mut world = World::with_ledgers();
    world.put(PLAIN, |attributes| attributes.settings.retention_seconds = 3_600);
    world.send_plain(PLAIN, 3);
    world.wait(60_000);
    world.send_plain(PLAIN, 1);
    world.put_plain(PLAIN);
    world.quiesce();
    assert_eq!(world.removed(PLAIN, RemovalCause::Expired), (3, world.now_ms));
}

#[test]
fn a_ledger_opens_with_what_an_older_version_stored() {
    let mut world = World::new();
    world.run(&Op::RaiseToPacking);
    world.put_plain(PLAIN);
    world.send_plain(PLAIN, 5);
    world.take_and_delete(PLAIN, 2);
    world.run(&Op::RaiseToLedgers);
    world.wait(60_000);
    assert_eq!(world.removed(PLAIN, RemovalCause::Expired).0, 3);
}

#[test]
fn the_latest_deleted_queues_that_held_messages_are_remembered() {
    let mut world = World::with_ledgers();
    for messages in (1..=70).chain([0]) {
        world.put_plain(PLAIN);
        (0..messages).for_each(|_| world.send_plain(PLAIN, 1));
        world.run(&Op::Remove { slot: PLAIN });
    }
    world.checkpoint_and_crash();
    let shard = &world.replica.shard;
    assert!(shard.deleted_queues().map(|queue| queue.messages).eq(71 - DELETED_QUEUES_MAX as u64..=70));
    assert_eq!(shard.removals().of(RemovalCause::QueueDeleted).messages, (1..=70).sum::<u64>());
}

#[test]
fn history_goes_oldest_segment_first_and_spares_undeleted_messages() {
    let mut world = World::with_ledgers();
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    for _ in 0..2 {
        world.send_plain(PLAIN, CHUNK_MESSAGES);
        while !world.take_and_delete(PLAIN, 16).is_empty() {}
        world.wait(10_000);
    }
    world.send_plain(PLAIN, 1);
    world.run(&Op::DropHistory { slot: PLAIN });
    assert_eq!(world.removed(PLAIN, RemovalCause::HistoryDropped), (CHUNK_MESSAGES, world.now_ms));
    world.run(&Op::Rewind { slot: PLAIN, back_ms: 15_000 });
    world.quiesce();
    assert_eq!((world.counts(PLAIN).active, world.counts(PLAIN).rewindable), (CHUNK_MESSAGES + 1, 0));
}

#[test]
fn a_rewind_that_comes_first_saves_the_whole_segment() {
    let mut world = World::with_ledgers();
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    world.send_plain(PLAIN, 3);
    world.take_and_delete(PLAIN, 2);
    let (_, message) = world.replica.shard.oldest_history(world.queue(PLAIN)).unwrap();
    world.take_and_delete(PLAIN, 1);
    world.run(&Op::Rewind { slot: PLAIN, back_ms: 1_000 });
    assert_eq!(world.apply(Command::Remove { message }).0, Outcome::Handled(Handled::Missing));
    assert_eq!(world.take(PLAIN, 16).len(), 3);
}

#[test]
fn a_dead_letter_lives_as_long_as_it_would_have_in_its_source() {
    let mut world = World::with_ledgers();
    let dead = world.put_long_lived_source();
    world.send_plain(SOURCE, 2);
    world.wait(5 * DAY_MS);
    world.drain(SOURCE, 16);
    world.checkpoint_and_crash();
    world.wait(9 * DAY_MS - 1);
    assert_eq!(world.counts(dead).active, 2);
    world.wait(1);
    assert_eq!(world.removed(dead, RemovalCause::Expired), (2, world.now_ms));

    // The floor has ended with the last message.
    world.send_plain(dead, 1);
    world.wait(60_000);
    assert_eq!(world.counts(dead).active, 0);
}

#[test]
fn a_dead_letter_behind_a_younger_one_does_not_expire_before_the_warning() {
    const RETENTION_MS: u64 = 14 * DAY_MS;
    let mut world = World::with_ledgers();
    let dead = world.put_long_lived_source();
    world.send(SOURCE, vec![NewMessage { delay_ms: Some(11 * DAY_MS), ..plain(1).remove(0) }]);
    world.wait(10 * DAY_MS);
    world.send_plain(SOURCE, 1);
    world.drain(SOURCE, 16);
    world.wait(2 * DAY_MS);
    world.drain(SOURCE, 16);
    world.wait(3 * DAY_MS);
    let expiry_ms = |world: &World| world.replica.shard.expiry(world.queue(dead)).expect("messages").at_ms;
    let announced_ms = expiry_ms(&world);
    assert_eq!((world.counts(dead).active, announced_ms), (2, world.now_ms + 9 * DAY_MS));

    world.checkpoint_and_crash();
    assert_eq!(world.drain(dead, 1).len(), 2);
    world.wait(DAY_MS);
    assert_eq!(world.removed(dead, RemovalCause::Expired).0, 0);
    assert!((announced_ms - RETENTION_MS / 16..=announced_ms).contains(&expiry_ms(&world)));
    world.wait(8 * DAY_MS);
    assert_eq!(world.removed(dead, RemovalCause::Expired).0, 2);
}

#[test]
fn a_redrive_moves_overdue_dead_letters_that_waited_behind_younger_ones() {
    for rate in [None, Some(3)] {
        let mut world = World::with_ledgers();
        let dead = world.put_long_lived_source();
        world.send(SOURCE, vec![NewMessage { delay_ms: Some(11 * DAY_MS), ..plain(1).remove(0) }]);
        for _ in 0..2 {
            world.wait(6 * DAY_MS);
            world.send_plain(SOURCE, 1);
            world.drain(SOURCE, 16);
        }
        world.wait(3 * DAY_MS);
        assert_eq!(world.counts(dead).active, 3);
        world.run(&Op::Redrive { slot: dead, to: None, rate });
        (0..5).for_each(|_| world.wait(1_000));
        assert_eq!((world.counts(SOURCE).active, world.counts(dead).active), (3, 0));
    }
}

#[test]
fn a_restore_gives_each_message_one_retention_also_as_a_later_dead_letter() {
    let mut world = World::with_ledgers();
    let dead = world.put_long_lived_source();
    world.send_plain(SOURCE, 2);
    world.run(&Op::Restore { age_ms: 30 * DAY_MS });
    world.wait(DAY_MS);
    assert_eq!(world.drain(SOURCE, 16).len(), 2);
    world.wait(13 * DAY_MS - 1);
    assert_eq!(world.counts(dead).active, 2);
    world.wait(1);
    assert_eq!(world.counts(dead).active, 0);
}

#[test]
fn a_lowered_retention_clears_the_floor() {
    let mut world = World::with_ledgers();
    let dead = world.put_long_lived_source();
    world.put(dead, |attributes| attributes.settings.retention_seconds = 4 * 86_400);
    world.send_plain(SOURCE, 1);
    world.drain(SOURCE, 16);
    world.wait(DAY_MS);
    world.put(dead, |attributes| attributes.settings.retention_seconds = 5 * 86_400);
    assert_eq!(world.retention_days(dead), 14);
    world.put(dead, |attributes| attributes.settings.retention_seconds = 3_600);
    world.wait(0);
    assert_eq!(world.removed(dead, RemovalCause::Expired).0, 1);
}

#[test]
fn the_end_of_the_retention_of_dead_copies_keeps_the_floor_unless_it_is_a_lowered_retention() {
    for (own_days, in_force_days) in [(4, 14), (3, 3)] {
        let mut world = World::with_ledgers();
        let dead = world.put_long_lived_source();
        for days in [4, 28] {
            world.put(dead, |attributes| attributes.settings.retention_seconds = days * 86_400);
        }
        world.send_plain(SOURCE, 1);
        world.drain(SOURCE, 16);
        world.checkpoint_and_crash();
        world.put(dead, |attributes| attributes.settings.retention_seconds = own_days * 86_400);
        assert_eq!(world.retention_days(dead), in_force_days);
    }
}

#[test]
fn a_floor_ends_in_a_queue_that_is_never_empty_and_shorter_retentions_do_not_renew_it() {
    let mut world = World::with_ledgers();
    let dead = world.put_long_lived_source();
    for day in 0..31 {
        world.send_plain(SOURCE, 1);
        world.drain(SOURCE, 16);
        world.put(SOURCE, |attributes| {
            (attributes.settings.retention_seconds, attributes.settings.visibility_timeout_seconds) =
                (2 * 86_400, 0);
            attributes.dead_letter =
                Some(DeadLetterPolicy { queue: QueueId(0), rule: DeadLetterRule::MaxReceiveCount(1) });
        });
        assert!(day >= 28 || world.retention_days(dead) == 14, "day {day}");
        world.wait(DAY_MS);
        world.checkpoint_and_crash();
    }
    assert_eq!(world.retention_days(dead), 2);
    assert!(world.counts(dead).active <= 2);
}

#[test]
fn redrives_that_move_nothing_keep_a_message_for_two_retentions_at_most() {
    let mut world = World::with_ledgers();
    world.put(PLAIN, |attributes| attributes.settings.retention_seconds = 4 * 86_400);
    // A message that is no dead letter has nowhere to go.
    world.send_plain(PLAIN, 1);
    for _ in 0..8 {
        assert_eq!(world.counts(PLAIN).active, 1);
        world.run(&Op::Redrive { slot: PLAIN, to: None, rate: None });
        world.wait(0);
        world.wait(DAY_MS);
    }
    assert_eq!(world.removed(PLAIN, RemovalCause::Expired).0, 1);
}

#[test]
fn bounding_a_floor_of_engine_version_4_lets_nothing_expire_earlier() {
    let mut world = World::new();
    world.run(&Op::RaiseToLedgers);
    let dead = world.put_long_lived_source();
    world.send_plain(SOURCE, 1);
    world.drain(SOURCE, 16);
    for _ in 0..4 {
        world.wait(10 * DAY_MS);
        world.put(SOURCE, |_| ());
        world.run(&Op::Redrive { slot: dead, to: Some(SOURCE), rate: Some(1) });
        world.run(&Op::StopRedrive { slot: dead });
    }
    let expiry = world.replica.shard.expiry(world.queue(dead)).expect("a message");
    world.run(&Op::RaiseToBoundedFloors);
    world.checkpoint_and_crash();
    assert_eq!(world.replica.shard.expiry(world.queue(dead)), Some(expiry));
}
