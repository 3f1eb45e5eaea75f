//! Messages that go to another queue, and those that come back: dead letters, redrives, purges and rewinds.

use super::*;
use cmq_engine::attributes::QueueSettings;

#[test]
fn a_message_moves_at_the_receive_that_would_be_once_too_often() {
    for slot in [SOURCE, FIFO] {
        let target = dead_letter_slot(slot).expect("a place with one");
        let mut world = World::new();
        world.put_with_dead_letters(slot, DeadLetterRule::MaxReceiveCount(3));
        world.send(slot, in_group("a", 2));
        for receive_count in 1..=3 {
            let (found, _) = world.receive(slot, 10);
            assert_eq!(
                found.iter().map(|delivery| delivery.receive_count).collect::<Vec<_>>(),
                [receive_count; 2]
            );
            world.now_ms += 10_000;
            assert_eq!(world.receive(slot, 10), (Vec::new(), false));
            world.now_ms += 20_000;
            assert_eq!(world.counts(target).active, 0);
            if receive_count == 1 {
                // Retention counts from the first send: a longer one, for 90 s pass here.
                let queue = Op::Put {
                    slot: target,
                    attributes: QueueAttributes {
                        settings: QueueSettings { retention_seconds: 600, ..attributes(target).settings },
                        ..attributes(target)
                    },
                };
                world.run(&queue);
                world.put(slot, |attributes| {
                    attributes.settings.retention_seconds = 600;
                    let rule = DeadLetterRule::MaxReceiveCount(3);
                    attributes.dead_letter = Some(DeadLetterPolicy { queue: QueueId(0), rule });
                });
            }
        }
        assert_eq!(world.receive(slot, 10), (Vec::new(), false));
        assert_eq!((world.counts(slot), world.counts(target).active), (Counts::default(), 2));
        let (found, _) = world.receive(target, 10);
        assert_eq!(found.iter().map(|delivery| delivery.id.sequence).collect::<Vec<_>>(), [0, 1]);
        let age_ms = if slot == FIFO { 0 } else { 90_000 };
        assert_eq!((found[0].receive_count, found[0].sent_ms), (4, world.now_ms - age_ms));
        assert_eq!(found[0].dead_letter.map(|dead| dead.source), Some(world.queue(slot)));
        world.finish();
    }
}

#[test]
fn a_fifo_queue_takes_only_its_own_dead_letters() {
    let mut world = World::new();
    world.put_with_dead_letters(FIFO, DeadLetterRule::MaxReceiveCount(1));
    let target = dead_letter_slot(FIFO).expect("a place with one");
    world.send(FIFO, in_group("a", 3));
    world.run(&Op::Receive { slot: FIFO, max: 16, max_bytes: u32::MAX, visibility_ms: Some(0) });
    assert!(world.drain(FIFO, 16).is_empty());
    // Another queue in its place, whose groups may have their homes on other shards.
    world.run(&Op::Remove { slot: FIFO });
    world.put_with_dead_letters(FIFO, DeadLetterRule::MaxReceiveCount(1));
    let seen = world.walk_at_rest(target);
    let other = Some(world.queue(FIFO));
    let (outcome, _) = world.apply(Command::Redrive { message: seen[0].id, target: other });
    assert_eq!(outcome, Outcome::Handled(Handled::Unsuited));
    world.run(&Op::Redrive { slot: target, to: Some(FIFO), rate: None });
    world.quiesce();
    assert_eq!((world.counts(FIFO).active, world.counts(target).active), (0, 3));
    world.finish();
}

#[test]
fn messages_stay_until_the_dead_letter_queue_is_known() {
    let target = dead_letter_slot(SOURCE).expect("a place with one");
    for rule in [DeadLetterRule::MaxReceiveCount(1), DeadLetterRule::MaxTimeToLiveSeconds(10)] {
        let mut world = World::new();
        world.put_with_dead_letters(SOURCE, rule);
        world.send(SOURCE, plain(3));
        // As a shard sees it that has half of a catalogue's changes.
        world.run(&Op::Remove { slot: target });
        for receive_count in 1..=3 {
            let receive = Command::Receive {
                queue: world.queue(SOURCE),
                max: 3,
                max_bytes: u32::MAX,
                visibility_ms: Some(5_000),
                attempt: None,
            };
            let Outcome::Received { deliveries, .. } = world.apply(receive).0 else { panic!("nothing") };
            assert_eq!(deliveries.len(), 3);
            assert!(deliveries.iter().all(|delivery| delivery.receive_count == receive_count));
            world.run(&Op::Wait { ms: 5_000 });
            world.quiesce();
            world.checkpoint_and_crash();
        }
        world.put_with_dead_letters(SOURCE, rule);
        world.quiesce();
        assert!(world.drain(SOURCE, 16).is_empty());
        assert_eq!((world.counts(SOURCE).active, world.counts(target).active), (0, 3));
        world.finish();
    }
}

#[test]
fn dead_letters_go_back() {
    let count = STEPS_MAX as u64 + 300;
    for slot in [SOURCE, FIFO] {
        let mut world = World::new();
        world.put_with_dead_letters(slot, DeadLetterRule::MaxReceiveCount(1));
        let target = dead_letter_slot(slot).expect("a place with one");
        let refill = |world: &mut World| {
            world.send(slot, in_group("a", count));
            while world.counts(target).active < count {
                let receive = Command::Receive {
                    queue: world.queue(slot),
                    max: 700,
                    max_bytes: u32::MAX,
                    visibility_ms: Some(0),
                    attempt: None,
                };
                world.apply(receive);
            }
            assert_eq!((world.counts(slot).active, world.counts(target).active), (0, count));
        };
        refill(&mut world);
        world.run(&Op::Wait { ms: 1_000 });
        // A step at a time, and no further when it is stopped.
        world.run(&Op::Redrive { slot: target, to: None, rate: None });
        world.run(&Op::Expire);
        world.checkpoint_and_crash();
        world.run(&Op::StopRedrive { slot: target });
        world.quiesce();
        let progress = world.replica.shard.redrive_progress(world.queue(target)).expect("it is there");
        assert!(!progress.is_running && (1..count).contains(&progress.moved), "{progress:?}");
        assert_eq!(world.counts(slot).active, progress.moved);
        world.run(&Op::Redrive { slot: target, to: None, rate: None });
        world.quiesce();
        assert_eq!((world.counts(slot).active, world.counts(target).active), (count, 0));
        // A new life: it may be received as often, and as long, as any other.
        let (found, _) = world.receive(slot, 1);
        assert_eq!((found[0].receive_count, found[0].sent_ms), (1, world.now_ms));
        assert_eq!(found[0].dead_letter, None);
        // What cannot go stays, and is not tried again and again.
        world.run(&Op::Purge { slot });
        refill(&mut world);
        world.run(&Op::Remove { slot });
        world.run(&Op::Redrive { slot: target, to: None, rate: None });
        world.quiesce();
        let progress = world.replica.shard.redrive_progress(world.queue(target)).expect("it is there");
        assert_eq!((progress.total, progress.moved, progress.kept), (count, 0, count));
        assert_eq!(world.counts(target).active, count);
        world.checkpoint_and_crash();
        world.finish();
    }
}

#[test]
fn a_fifo_group_goes_back_to_a_full_queue_in_its_order() {
    let mut world = World::new();
    world.put_with_dead_letters(FIFO, DeadLetterRule::MaxReceiveCount(1));
    let target = dead_letter_slot(FIFO).expect("a place with one");
    world.send(FIFO, in_group("a", 3));
    world.run(&Op::Receive { slot: FIFO, max: 16, max_bytes: u32::MAX, visibility_ms: Some(0) });
    assert!(world.drain(FIFO, 16).is_empty());
    // The second finds the queue full, and a consumer makes room before the third.
    world.put(FIFO, |attributes| attributes.settings.max_messages = 1);
    world.run(&Op::Redrive { slot: target, to: None, rate: Some(30) });
    let mut bodies = Vec::new();
    for _ in 0..3 {
        world.run(&Op::Wait { ms: 100 });
        world.quiesce();
        let found = world.drain(FIFO, 16);
        world.delete(&found, StaleHandle::Refuse);
        bodies.extend(found.iter().map(|delivery| delivery.body));
    }
    assert!(bodies.len() == 3 && bodies.is_sorted(), "{bodies:?}");
    world.finish();
}

#[test]
fn a_redrive_keeps_its_rate() {
    const COUNT: u64 = 60;
    let mut world = World::new();
    world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxReceiveCount(1));
    let target = dead_letter_slot(SOURCE).expect("a place with one");
    world.send(SOURCE, in_group("a", COUNT / 2));
    world.send(SOURCE, plain(COUNT / 2));
    while world.counts(target).active < COUNT {
        world.run(&Op::Receive { slot: SOURCE, max: 16, max_bytes: u32::MAX, visibility_ms: Some(0) });
    }
    // Ten a second: this is one of three shards.
    world.run(&Op::Redrive { slot: target, to: None, rate: Some(30) });
    for tenths in 1..=COUNT {
        world.run(&Op::Wait { ms: 100 });
        world.quiesce();
        let moved = world.counts(SOURCE).active;
        assert!(
            (tenths.saturating_sub(1)..=tenths + 1).contains(&moved),
            "{moved} after {tenths} tenths of a second"
        );
        if tenths == 20 {
            world.checkpoint_and_crash();
        }
        if tenths == 30 {
            // A shard that was away does not send everything at once that it might have sent.
            world.run(&Op::StopRedrive { slot: target });
            world.run(&Op::Wait { ms: 5_000 });
            let left = world.counts(target).active;
            world.run(&Op::Redrive { slot: target, to: None, rate: Some(30) });
            world.run(&Op::Wait { ms: 5_000 });
            world.quiesce();
            let moved = left - world.counts(target).active;
            assert!((1..=3).contains(&moved), "{moved} at once");
            break;
        }
    }
    while world.counts(target).active > 0 {
        world.run(&Op::Wait { ms: 100 });
        world.quiesce();
    }
    world.quiesce();
    let progress = world.replica.shard.redrive_progress(world.queue(target)).expect("it is there");
    assert!(!progress.is_running, "{progress:?}");
    world.finish();
}

#[test]
fn a_single_message_that_goes_back_counts_for_no_redrive() {
    let mut world = World::new();
    world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxReceiveCount(1));
    let target = dead_letter_slot(SOURCE).expect("a place with one");
    world.send(SOURCE, plain(1));
    world.run(&Op::Receive { slot: SOURCE, max: 1, max_bytes: u32::MAX, visibility_ms: Some(0) });
    assert!(world.drain(SOURCE, 16).is_empty());
    let message = world.walk_at_rest(target)[0].id;
    let (outcome, _) = world.apply(Command::Redrive { message, target: None });
    assert_eq!(outcome, Outcome::Handled(Handled::Done));
    let progress = world.replica.shard.redrive_progress(world.queue(target)).expect("it is there");
    assert_eq!((progress.total, progress.moved), (0, 0));
}

#[test]
fn a_redrive_leaves_what_is_deleted() {
    let mut world = World::new();
    world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxReceiveCount(1));
    let target = dead_letter_slot(SOURCE).expect("a place with one");
    world.put(target, |attributes| attributes.settings.rewind_seconds = 60);
    for count in [10, 7] {
        world.run(&Op::Wait { ms: 10_000 });
        world.send(SOURCE, plain(count));
        world.run(&Op::Receive { slot: SOURCE, max: 16, max_bytes: u32::MAX, visibility_ms: Some(0) });
        assert!(world.drain(SOURCE, 16).is_empty());
        let found = world.drain(target, 16);
        assert_eq!(found.len() as u64, count);
        world.delete(&found, StaleHandle::Refuse);
    }
    // The start lies between the two: the first ten stay deleted, but are not put back yet.
    world.run(&Op::Rewind { slot: target, back_ms: 5_000 });
    let seen = world.walk_at_rest(target);
    let deleted = seen.iter().find(|view| view.slot.sent_ms < world.now_ms).expect("it is there yet");
    let (outcome, _) = world.apply(Command::Redrive { message: deleted.id, target: None });
    assert_eq!(outcome, Outcome::Handled(Handled::Missing));
    world.run(&Op::Redrive { slot: target, to: None, rate: None });
    world.quiesce();
    assert_eq!((world.counts(SOURCE).active, world.counts(target).rewindable), (7, 10));
    world.finish();
}

#[test]
fn a_purge_leaves_nothing_of_before() {
    let mut world = World::new();
    world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxReceiveCount(1));
    let target = dead_letter_slot(SOURCE).expect("a place with one");
    world.send(SOURCE, plain(2 * CHUNK_MESSAGES + 10));
    let (old, _) = world.receive(SOURCE, 16);
    world.run(&Op::Purge { slot: SOURCE });
    assert_eq!(world.counts(SOURCE), Counts::default());
    assert_eq!(world.delete(&old, StaleHandle::Accept), vec![Deleted::Gone; 16]);
    // What moves into a purged queue stays there, and its remains free only what is theirs.
    world.send(SOURCE, plain(3));
    world.receive(SOURCE, 16);
    world.run(&Op::Purge { slot: target });
    world.run(&Op::Wait { ms: 30_000 });
    assert!(world.receive(SOURCE, 16).0.is_empty());
    assert_eq!(world.counts(target).active, 3);
    world.checkpoint_and_crash();
    world.run(&Op::Purge { slot: SOURCE });
    world.run(&Op::Purge { slot: SOURCE });
    assert_eq!(world.drain(target, 16).len(), 3);
    world.checkpoint_and_crash();
    world.finish();
}

/// Sends, receives and deletes so many messages.
fn consume(world: &mut World, slot: usize, count: u64) {
    world.send(slot, plain(count));
    let found = world.drain(slot, 16);
    assert_eq!(found.len() as u64, count);
    assert_eq!(world.delete(&found, StaleHandle::Refuse), vec![Deleted::Done; found.len()]);
}

#[test]
fn a_rewind_brings_closed_chunks_back_in_order() {
    let mut world = World::new();
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    let count = 2 * CHUNK_MESSAGES + 100;
    consume(&mut world, PLAIN, count);
    world.checkpoint_and_crash();
    for _ in 0..2 {
        assert_eq!((world.counts(PLAIN).active, world.counts(PLAIN).rewindable), (0, count));
        world.run(&Op::Rewind { slot: PLAIN, back_ms: 30_000 });
        assert_eq!((world.counts(PLAIN).active, world.counts(PLAIN).rewindable), (count, 0));
        world.checkpoint_and_crash();
        // What is sent later waits behind what came back.
        world.send(PLAIN, plain(1));
        let found = world.drain(PLAIN, 16);
        assert!(found.iter().map(|delivery| delivery.body).is_sorted());
        assert_eq!(found.len() as u64, count + 1);
        let (last, back) = found.split_last().unwrap();
        world.delete(back, StaleHandle::Refuse);
        world.run(&Op::Wait { ms: 1_000 });
        assert_eq!(world.delete(&[*last], StaleHandle::Refuse), [Deleted::Done]);
        world.run(&Op::Rewind { slot: PLAIN, back_ms: 0 });
        world.quiesce();
        assert_eq!(world.counts(PLAIN), Counts { rewindable: count + 1, ..Counts::default() });
        world.run(&Op::Purge { slot: PLAIN });
        consume(&mut world, PLAIN, count);
    }
    world.finish();
}

#[test]
fn a_rewind_puts_back_what_was_sent_before_its_start() {
    let mut world = World::new();
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    consume(&mut world, PLAIN, 10);
    world.run(&Op::Wait { ms: 10_000 });
    consume(&mut world, PLAIN, 7);
    world.run(&Op::Rewind { slot: PLAIN, back_ms: 5_000 });
    world.quiesce();
    assert_eq!((world.counts(PLAIN).active, world.counts(PLAIN).rewindable), (7, 10));
    // An earlier start finds the rest, and not again what is there already.
    world.run(&Op::Rewind { slot: PLAIN, back_ms: 20_000 });
    assert_eq!((world.counts(PLAIN).active, world.counts(PLAIN).rewindable), (17, 0));
    world.checkpoint_and_crash();
    assert_eq!(world.drain(PLAIN, 16).len(), 17);
    world.finish();
}

#[test]
fn what_is_kept_ends_with_its_time_or_with_rewinding() {
    let mut world = World::new();
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 20);
    consume(&mut world, PLAIN, 10);
    world.run(&Op::Wait { ms: 19_999 });
    world.quiesce();
    assert_eq!(world.counts(PLAIN).rewindable, 10);
    world.run(&Op::Wait { ms: 1 });
    world.quiesce();
    assert_eq!(world.counts(PLAIN).rewindable, 0);
    // Off and on again: what was kept is gone, at once.
    consume(&mut world, PLAIN, 10);
    world.put(PLAIN, |_| ());
    assert_eq!(world.counts(PLAIN).rewindable, 0);
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    world.run(&Op::Wait { ms: 1 });
    consume(&mut world, PLAIN, 3);
    world.run(&Op::Rewind { slot: PLAIN, back_ms: 50_000 });
    world.quiesce();
    assert_eq!(world.drain(PLAIN, 16).len(), 3);
    world.finish();
}

#[test]
fn what_came_back_has_its_time_to_the_dead_letter_queue_again() {
    let mut world = World::new();
    let target = dead_letter_slot(SOURCE).expect("a place with one");
    world.put(target, |attributes| attributes.settings.retention_seconds = 4_000);
    world.put(SOURCE, |attributes| {
        let rule = DeadLetterRule::MaxTimeToLiveSeconds(10);
        attributes.dead_letter = Some(DeadLetterPolicy { queue: QueueId(0), rule });
        (attributes.settings.rewind_seconds, attributes.settings.retention_seconds) = (60, 4_000);
    });
    consume(&mut world, SOURCE, 5);
    world.run(&Op::Wait { ms: 30_000 });
    world.run(&Op::Rewind { slot: SOURCE, back_ms: 50_000 });
    world.run(&Op::Wait { ms: 9_999 });
    world.quiesce();
    assert_eq!((world.counts(SOURCE).active, world.counts(target).active), (5, 0));
    world.run(&Op::Wait { ms: 1 });
    world.quiesce();
    assert_eq!((world.counts(SOURCE).active, world.counts(target).active), (0, 5));
    world.finish();
}

#[test]
fn what_was_delayed_in_a_group_moves_at_its_own_age() {
    let mut world = World::new();
    world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxTimeToLiveSeconds(30));
    let target = dead_letter_slot(SOURCE).expect("a place with one");
    world.send(SOURCE, delayed(in_group("g", 1), 20_000));
    world.run(&Op::Wait { ms: 10_000 });
    world.send(SOURCE, in_group("g", 1));
    for counts in [(2, 0), (1, 1), (0, 2)] {
        world.run(&Op::Wait { ms: 10_000 });
        world.quiesce();
        world.checkpoint_and_crash();
        assert_eq!((world.counts(SOURCE).active, world.counts(target).active), counts);
    }
}

#[test]
fn a_fifo_group_moves_in_its_order_after_a_long_pause() {
    let mut world = World::new();
    world.put_with_dead_letters(FIFO, DeadLetterRule::MaxTimeToLiveSeconds(30));
    let target = dead_letter_slot(FIFO).expect("a place with one");
    // One has come back, one is untouched, and one is delayed.
    world.send(FIFO, in_group("a", 2));
    world.run(&Op::Receive { slot: FIFO, max: 1, max_bytes: u32::MAX, visibility_ms: Some(1_000) });
    world.run(&Op::Wait { ms: 1_000 });
    world.quiesce();
    world.send(FIFO, delayed(in_group("a", 1), 5_000));
    world.now_ms += 40_000;
    world.quiesce();
    let bodies = Vec::from_iter(world.drain(target, 16).iter().map(|delivery| delivery.body));
    assert!(bodies.len() == 3 && bodies.is_sorted(), "{bodies:?}");
    world.finish();
}

#[test]
fn what_is_delayed_under_a_new_time_to_live_moves_at_its_own_age() {
    let mut world = World::new();
    let target = dead_letter_slot(SOURCE).expect("a place with one");
    world.put(target, |attributes| attributes.settings.retention_seconds = 4_000);
    world.put(SOURCE, |_| ());
    world.send(SOURCE, delayed(plain(1), 1_000));
    world.run(&Op::Wait { ms: 1_000 });
    world.quiesce();
    let policy = DeadLetterPolicy { queue: QueueId(0), rule: DeadLetterRule::MaxTimeToLiveSeconds(50) };
    world.put(SOURCE, |attributes| attributes.dead_letter = Some(policy));
    // Its delay ends after that of a much younger one, behind which its retention would end.
    world.send(SOURCE, delayed(plain(1), 45_000));
    world.run(&Op::Wait { ms: 39_000 });
    world.send(SOURCE, delayed(plain(1), 1_000));
    for _ in 0..60 {
        world.run(&Op::Wait { ms: 1_000 });
        world.quiesce();
    }
    assert_eq!(world.counts(target).active, 3);
    world.finish();
}

#[test]
fn what_waits_again_moves_at_its_own_age() {
    for is_delayed in [false, true] {
        let mut world = World::new();
        world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxTimeToLiveSeconds(30));
        let target = dead_letter_slot(SOURCE).expect("a place with one");
        let receive = |world: &mut World, max, visibility_ms| {
            let visibility_ms = Some(visibility_ms);
            world.run(&Op::Receive { slot: SOURCE, max, max_bytes: u32::MAX, visibility_ms });
        };
        // Old messages wait again behind a young one, for they were hidden longer.
        let most = RETURNED_MAX as u16;
        let old = if is_delayed {
            world.send(SOURCE, delayed(plain(2), 20_000));
            world.run(&Op::Wait { ms: 10_000 });
            world.send(SOURCE, delayed(plain(1), 1_000));
            2
        } else {
            world.send(SOURCE, plain(u64::from(most) + 2));
            receive(&mut world, most, 1_000);
            receive(&mut world, 2, 20_000);
            world.run(&Op::Wait { ms: 10_000 });
            world.quiesce();
            world.send(SOURCE, plain(1));
            receive(&mut world, most + 1, 1_000);
            u64::from(most) + 2
        };
        for ms in [1_000, 9_000] {
            world.run(&Op::Wait { ms });
            world.quiesce();
            world.checkpoint_and_crash();
        }
        assert_eq!((world.counts(SOURCE).active, world.counts(target).active), (old + 1, 0));
        world.run(&Op::Wait { ms: 10_000 });
        world.quiesce();
        assert_eq!((world.counts(SOURCE).active, world.counts(target).active), (1, old));
        world.finish();
    }
}

#[test]
fn what_waits_for_its_retry_moves_at_its_own_age() {
    for slot in [SOURCE, FIFO] {
        let mut world = World::new();
        let target = dead_letter_slot(slot).expect("a place with one");
        world.put(target, |attributes| attributes.settings.retention_seconds = 4_000);
        // The wait would end after the retention.
        world.put(slot, |attributes| {
            let rule = DeadLetterRule::MaxTimeToLiveSeconds(40);
            attributes.dead_letter = Some(DeadLetterPolicy { queue: QueueId(0), rule });
            attributes.settings.retry_backoff = Some(RetryBackoff { min_seconds: 100, max_seconds: 100 });
        });
        world.send(slot, in_group("a", 1));
        assert_eq!(world.take(slot, 1), [0]);
        for (ms, counts) in [(30_000, (1, 0)), (9_999, (1, 0)), (1, (0, 1))] {
            world.run(&Op::Wait { ms });
            world.quiesce();
            world.checkpoint_and_crash();
            assert_eq!((world.counts(slot).in_flight, world.counts(target).active), counts);
        }
        world.finish();
    }
}

#[test]
fn a_slow_redrive_ends_soon_after_its_target() {
    let mut world = World::new();
    let dead = dead_letter_slot(SOURCE).expect("a place with one");
    world.put(dead, |_| ());
    world.put(PLAIN, |_| ());
    world.send(dead, plain(10));
    world.run(&Op::Redrive { slot: dead, to: Some(PLAIN), rate: Some(1) });
    world.run(&Op::Remove { slot: PLAIN });
    world.now_ms += 1_000;
    world.quiesce();
    let progress = world.replica.shard.redrive_progress(world.queue(dead)).expect("the queue is there");
    assert_eq!((progress.is_running, progress.kept), (false, 10));
    world.finish();
}

#[test]
fn a_fifo_group_that_stays_for_different_reasons_keeps_its_order() {
    let (mut world, dead) = (World::new(), dead_letter_slot(FIFO).expect("a place with one"));
    world.put_with_dead_letters(FIFO, DeadLetterRule::MaxReceiveCount(1));
    world.send(FIFO, in_group("a", 1));
    world.run(&Op::Receive { slot: FIFO, max: 1, max_bytes: u32::MAX, visibility_ms: Some(0) });
    assert!(world.drain(FIFO, 16).is_empty());
    // The source of the first is gone, and the second never had one.
    world.send(dead, in_group("a", 1));
    world.run(&Op::Remove { slot: FIFO });
    world.run(&Op::Redrive { slot: dead, to: None, rate: None });
    world.quiesce();
    let stayed = world.drain(dead, 16);
    assert!(stayed[0].body < stayed[1].body);
}

#[test]
fn a_fifo_dead_letter_of_engine_1_is_received_and_deleted_under_engine_3() {
    let mut world = World::new();
    world.put_with_dead_letters(FIFO, DeadLetterRule::MaxReceiveCount(1));
    world.send(FIFO, vec![NewMessage { group: Some("g".into()), ..plain(1).remove(0) }]);
    assert_eq!(world.take(FIFO, 1).len(), 1);
    world.run(&Op::Wait { ms: 31_000 });
    assert!(world.take(FIFO, 1).is_empty());
    world.run(&Op::RaiseToPacking);
    let (dead_letters, _) = world.receive(dead_letter_slot(FIFO).unwrap(), 1);
    assert_eq!((dead_letters[0].receive_count, dead_letters[0].id.generation), (2, 2));
    assert_eq!(world.delete(&dead_letters, StaleHandle::Refuse), [Deleted::Done]);
}
