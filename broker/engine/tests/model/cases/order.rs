//! Whose turn it is: message groups and priorities.

use super::*;
use cmq_engine::attributes::GroupLimits;

#[test]
fn a_fifo_group_waits_for_its_delayed_messages_across_chunks() {
    let mut world = World::new();
    world.put(FIFO, |attributes| attributes.settings.retention_seconds = 1_000);
    // One that is untouched, so that the ones behind it lie in chunks, and one behind them.
    world.send(FIFO, plain(1));
    for _ in 0..3 {
        world.send(FIFO, delayed(plain(700), 5_000));
    }
    world.send(FIFO, plain(1));
    let (first, _) = world.receive(FIFO, 10);
    assert_eq!(first.len(), 1);
    world.delete(&first, StaleHandle::Refuse);
    world.checkpoint_and_crash();
    assert_eq!(world.receive(FIFO, 10), (Vec::new(), false));
    world.now_ms += 5_000;
    world.quiesce();
    world.checkpoint_and_crash();
    let mut sequences = Vec::new();
    while sequences.len() < 2_101 {
        let (found, _) = world.receive(FIFO, 50);
        sequences.extend(found.iter().map(|delivery| delivery.id.sequence));
        world.delete(&found, StaleHandle::Refuse);
    }
    assert_eq!(sequences, Vec::from_iter(1..=2_101));
    world.finish();
}

#[test]
fn a_fifo_group_keeps_its_order_when_a_delay_ends_behind_an_untouched_message() {
    let mut world = World::new();
    world.put(FIFO, |_| ());
    world.send(FIFO, plain(1));
    world.send(FIFO, delayed(plain(1), 1_000));
    world.now_ms += 2_000;
    let found = world.drain(FIFO, 10);
    assert_eq!(found.iter().map(|delivery| delivery.id.sequence).collect::<Vec<_>>(), [0, 1]);
    world.finish();
}

#[test]
fn clean_up_frees_what_fifo_groups_hold_exactly_once() {
    for waits_ms in [0, 2_000, 100_000] {
        let mut world = World::new();
        world.put_with_dead_letters(FIFO, DeadLetterRule::MaxTimeToLiveSeconds(50));
        for group in 0..20 {
            let group = format!("group {group}");
            world.send(FIFO, in_group(&group, 1));
            world.send(FIFO, delayed(in_group(&group, 700), 1_000));
            world.send(FIFO, delayed(in_group(&group, 2), 55_000));
        }
        world.now_ms += waits_ms;
        world.run(&Op::Expire);
        world.receive(FIFO, 10);
        world.run(&Op::Remove { slot: FIFO });
        while world.replica.shard.has_remains() {
            world.run(&Op::CleanUp);
            world.checkpoint_and_crash();
        }
        world.finish();
    }
}

#[test]
fn groups_of_a_standard_queue_take_turns() {
    let mut world = World::new();
    world.put(PLAIN, |_| ());
    world.send(PLAIN, in_group("a", 6));
    world.send(PLAIN, in_group("b", 2));
    world.send(PLAIN, plain(3));
    let lanes = |found: Vec<Delivery>| found.iter().map(|delivery| delivery.id.lane.0).collect::<Vec<_>>();
    assert_eq!(lanes(world.receive(PLAIN, 2).0), [2, 3]);
    assert_eq!(lanes(world.receive(PLAIN, 5).0), [0, 2, 3, 0, 2]);
    assert_eq!(lanes(world.receive(PLAIN, 10).0), [0, 2, 2, 2]);
    world.finish();
}

#[test]
fn groups_take_turns_when_messages_are_deleted_at_once() {
    for slot in [PLAIN, FIFO] {
        let mut world = World::new();
        world.put(slot, |_| ());
        world.send(slot, in_group("a", 5));
        world.send(slot, in_group("b", 3));
        let mut lanes = Vec::new();
        for turn in 0..10 {
            if turn == 4 {
                world.send(slot, in_group("c", 2));
            }
            let (found, _) = world.receive(slot, 1);
            world.delete(&found, StaleHandle::Refuse);
            lanes.push(found[0].id.lane.0);
        }
        assert_eq!(lanes, [2, 3, 2, 3, 2, 3, 4, 2, 4, 2]);
        world.finish();
    }
}

#[test]
fn a_group_with_a_slow_message_keeps_its_turn() {
    let mut world = World::new();
    world.put(PLAIN, |_| ());
    world.send(PLAIN, in_group("quiet", 2));
    let quiet = world.receive(PLAIN, 1).0[0].id.lane;
    world.send(PLAIN, in_group("noisy", 30));
    let turn = (0..30).position(|_| {
        let (found, _) = world.receive(PLAIN, 1);
        world.delete(&found, StaleHandle::Refuse);
        found[0].id.lane == quiet
    });
    assert_eq!(turn, Some(0));
    world.finish();
}

#[test]
fn a_group_has_only_so_many_in_flight() {
    let mut world = World::new();
    let limit = |limit: Option<u32>| {
        let limit = limit.map(|max_in_flight| GroupLimits { max_in_flight });
        move |attributes: &mut QueueAttributes| {
            (attributes.settings.groups, attributes.settings.retry_backoff) = (limit, retry_backoff(6));
        }
    };
    world.put(6, limit(Some(2)));
    world.send(6, in_group("busy", 4));
    world.send(6, delayed(in_group("busy", 3), 1_000));
    world.send(6, in_group("quiet", 1));
    let available = |world: &World| world.replica.shard.available(world.queue(6), 0);
    assert_eq!(available(&world), 4, "two of each group at most");
    let busy = |found: &[Delivery]| found.iter().filter(|one| one.id.lane.0 == 2).count();
    let first = world.receive(6, 10).0;
    assert_eq!((busy(&first), first.len()), (2, 3), "the other group goes on");
    assert_eq!(world.receive(6, 10).0, []);
    assert_eq!(available(&world), 0);
    world.send(6, plain(3));
    assert_eq!(available(&world), 5, "messages without a group have no limit");
    assert_eq!(world.receive(6, 10).0.len(), 3, "messages without a group have no limit");
    world.now_ms += 1_000;
    assert_eq!(world.receive(6, 10).0, [], "those that were delayed count too");
    world.checkpoint_and_crash();
    world.delete(&first[..1], StaleHandle::Refuse);
    let second = world.receive(6, 10).0;
    assert_eq!((busy(&second), second.len()), (1, 1));

    // What waits after its lease takes no place, and cannot take one that others have.
    let kept = first.iter().rfind(|one| one.id.lane.0 == 2).expect("two of them were").id;
    let change = |visibility_ms| Command::ChangeVisibility {
        deliveries: vec![(kept, visibility_ms)],
        stale: StaleHandle::Accept,
    };
    world.apply(change(0));
    assert_eq!(world.receive(6, 10).0.len(), 1);
    let refused = Outcome::VisibilityChanged(vec![VisibilityChange::NotInFlight]);
    assert_eq!(world.apply(change(5_000)).0, refused);
    let done = Outcome::VisibilityChanged(vec![VisibilityChange::Done]);
    assert_eq!(world.apply(change(0)).0, done, "to wait on takes no place");

    world.put(6, limit(None));
    assert_eq!(busy(&world.receive(6, 10).0), 3);
    world.finish();
}

#[test]
fn a_delayed_message_holds_up_nothing_in_a_group_of_a_standard_queue() {
    let count = 2 * CHUNK_MESSAGES;
    for at_head in [true, false] {
        let mut world = World::new();
        world.put(PLAIN, |_| ());
        world.send(PLAIN, in_group("a", u64::from(!at_head)));
        world.send(PLAIN, delayed(in_group("a", count), 5_000));
        world.send(PLAIN, in_group("a", 1));
        world.checkpoint_and_crash();
        assert_eq!(world.drain(PLAIN, 500).len(), 1 + usize::from(!at_head));
        world.now_ms += 5_000;
        assert_eq!(world.drain(PLAIN, 500).len() as u64, count);
        world.finish();
    }
}

#[test]
fn urgent_messages_come_first() {
    let urgent = |priority, count| -> Vec<NewMessage> {
        plain(count)
            .into_iter()
            .map(|message| NewMessage { origin: Origin::Client { priority, deduplication: None }, ..message })
            .collect()
    };
    let mut world = World::new();
    world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxReceiveCount(1));
    world.send(SOURCE, plain(2));
    world.send(SOURCE, in_group("a", 1));
    world.send(SOURCE, urgent(1, 1));
    world.send(SOURCE, urgent(9, 2));
    world.send(SOURCE, delayed(urgent(8, 1), 1_000));
    let lanes = |found: Vec<Delivery>| Vec::from_iter(found.iter().map(|one| u64::MAX - one.id.lane.0));
    assert_eq!(lanes(world.receive(SOURCE, 1).0), [9]);
    world.checkpoint_and_crash();
    world.now_ms += 1_000;
    assert_eq!(lanes(world.receive(SOURCE, 3).0), [9, 8, 1]);
    assert_eq!(world.receive(SOURCE, 10).0.len(), 3);

    // They stay urgent as dead letters.
    world.now_ms += 30_000;
    assert_eq!(world.receive(SOURCE, 10).0, []);
    assert_eq!(lanes(world.receive(2, 4).0), [9, 9, 8, 1]);
    world.finish();
}

impl World {
    /// Receives one message after the other, each visible again at once, and deletes all except those that fail. Gives their sequences.
    fn work(&mut self, slot: usize, receives: usize, fails: impl Fn(&Delivery) -> bool) -> Vec<u64> {
        let queue = self.queue(slot);
        let receive = |_| {
            let receive = Command::Receive {
                queue,
                max: 1,
                max_bytes: u32::MAX,
                visibility_ms: Some(0),
                attempt: None,
            };
            let (Outcome::Received { deliveries, .. }, _) = self.apply(receive) else { panic!("refused") };
            if !fails(&deliveries[0]) {
                self.delete(&deliveries, StaleHandle::Accept);
            }
            self.quiesce();
            self.checkpoint_and_crash();
            deliveries[0].id.sequence
        };
        (0..receives).map(receive).collect()
    }
}

#[test]
fn a_message_that_failed_three_times_lets_the_backlog_pass() {
    let mut world = World::new();
    world.put(PLAIN, |_| ());
    world.send(PLAIN, plain(3));
    let fails = |delivery: &Delivery| delivery.id.sequence == 0;
    assert_eq!(world.work(PLAIN, 4, fails), [0, 0, 0, 1]);
    world.send(PLAIN, plain(2));
    assert_eq!(world.work(PLAIN, 6, fails), [2, 0, 3, 4, 0, 0], "later sends do not pass it");
    world.finish();
}

#[test]
fn messages_that_keep_failing_take_turns() {
    let mut world = World::new();
    world.put(PLAIN, |_| ());
    world.send(PLAIN, plain(2));
    assert_eq!(world.work(PLAIN, 10, |_| true), [0, 0, 0, 1, 1, 1, 0, 1, 0, 1]);
    world.finish();
}

#[test]
fn a_group_of_a_fifo_queue_and_a_queue_with_dead_letters_try_again_first() {
    let mut world = World::new();
    world.put(FIFO, |_| ());
    world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxReceiveCount(9));
    for slot in [FIFO, SOURCE] {
        world.send(slot, plain(2));
        assert_eq!(world.work(slot, 6, |_| true), [0; 6]);
    }
    world.finish();
}

#[test]
fn a_queue_with_a_back_off_tries_again_first() {
    let mut world = World::new();
    world.put(PLAIN, |attributes| {
        (attributes.settings.retry_backoff, attributes.settings.retention_seconds) = (retry_backoff(6), 1_000)
    });
    world.send(PLAIN, plain(2));
    for _ in 0..5 {
        assert_eq!(world.work(PLAIN, 1, |_| true), [0]);
        world.now_ms += 20_000;
        world.quiesce();
    }
    world.finish();
}

#[test]
fn a_redrive_takes_a_message_that_waits_behind_newer_ones() {
    let mut world = World::new();
    world.put(PLAIN, |_| ());
    world.put(SOURCE, |_| ());
    world.send(PLAIN, plain(3));
    world.work(PLAIN, 3, |_| true);
    world.run(&Op::Redrive { slot: PLAIN, to: Some(SOURCE), rate: None });
    world.quiesce();
    assert_eq!((world.counts(PLAIN).active, world.counts(SOURCE).active), (0, 3));
    let bodies = Vec::from_iter(world.drain(SOURCE, 3).iter().map(|delivery| delivery.body));
    assert!(bodies.is_sorted(), "{bodies:?}");
    world.finish();
}

#[test]
fn between_shards_rewound_messages_come_before_the_highest_priority() {
    let mut world = World::new();
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    world.send(
        PLAIN,
        vec![NewMessage {
            origin: Origin::Client { priority: 9, deduplication: None },
            ..plain(1).remove(0)
        }],
    );
    let rank = |world: &World| {
        let shard = &world.replica.shard;
        shard.queues().find_map(|queue| shard.next(queue, world.now_ms)).unwrap().rank
    };
    let urgent = rank(&world);
    world.take_and_delete(PLAIN, 1);
    world.run(&Op::Rewind { slot: PLAIN, back_ms: 10_000 });
    world.quiesce();
    assert!(rank(&world) < urgent);
    world.finish();
}

#[test]
fn rewound_messages_that_keep_failing_take_turns_with_the_others() {
    let mut world = World::new();
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    world.send(PLAIN, plain(4));
    world.take_and_delete(PLAIN, 4);
    world.run(&Op::Rewind { slot: PLAIN, back_ms: 10_000 });
    world.quiesce();
    // Three times each, and the lane is ready all the time.
    world.work(PLAIN, 3 * 4, |_| true);
    world.send(PLAIN, plain(9));
    let (found, _) = world.receive(PLAIN, 4);
    let is_rewound = Vec::from_iter(found.iter().map(|delivery| delivery.id.lane != DEFAULT_LANE));
    assert_eq!(is_rewound, [true, false, true, false]);
    world.finish();
}

#[test]
fn parked_messages_take_no_places_from_those_that_failed_once() {
    let mut world = World::new();
    world.put(PLAIN, |_| ());
    world.send(PLAIN, plain(RETURNED_MAX as u64 + 2));
    for max in [16; 3 * RETURNED_MAX / 16].into_iter().chain([2]) {
        world.run(&Op::Receive { slot: PLAIN, max, max_bytes: u32::MAX, visibility_ms: Some(0) });
        world.quiesce();
    }
    let places = Vec::from_iter(world.drain(PLAIN, 16).iter().map(|delivery| delivery.id.lane));
    assert_eq!(places.iter().filter(|lane| **lane == DEFAULT_LANE).count(), RETURNED_MAX + 2);
    world.finish();
}

#[test]
fn more_failing_messages_of_a_rewind_than_can_be_parked_let_others_pass() {
    let mut world = World::new();
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    world.send(PLAIN, plain(RETURNED_MAX as u64 + 16));
    let all = world.drain(PLAIN, 16);
    world.delete(&all, StaleHandle::Refuse);
    world.run(&Op::Rewind { slot: PLAIN, back_ms: 10_000 });
    world.send(PLAIN, plain(1));
    for _ in 0..250 {
        world.run(&Op::Receive { slot: PLAIN, max: 16, max_bytes: u32::MAX, visibility_ms: Some(0) });
    }
    world.quiesce();
    assert!(world.walk_at_rest(PLAIN).iter().all(|view| view.slot.receive_count > 0));
}
