//! Takes and trash lanes: what a person removes or an expiry takes can be brought back, and what is erased cannot.

use cmq_engine::browse::{MessageView, Visited};
use cmq_engine::ledger::RemovalCause;
use cmq_engine::message::BodyRef;
use cmq_engine::row::RowKey;
use cmq_engine::shard::TrashLanes;
use cmq_engine::take::Fate;

use super::*;
use crate::model::take::{DELETED, DISCARDED, EXPIRED};

impl World {
    fn trash_lanes(&self, slot: usize) -> TrashLanes {
        let shard = &self.replica.shard;
        shard.trash_lanes(shard.epoch(self.queue(slot)).expect("a queue that is there"))
    }

    fn take_all(&mut self, slot: usize, visited: Visited, fate: Fate) -> Vec<Handled> {
        let seen = self.walk_whole(slot, visited);
        seen.chunks(1_000).flat_map(|batch| self.take_views(batch, fate)).collect()
    }

    fn undo(&mut self, slot: usize, visited: Visited) -> Vec<Handled> {
        self.take_all(slot, visited, Fate::Move(Some(self.queue(slot))))
    }

    fn received_bodies(&mut self, slot: usize) -> Vec<BodyRef> {
        self.drain(slot, 500).iter().map(|delivery| delivery.body).collect()
    }
}

fn bodies(views: &[MessageView]) -> Vec<BodyRef> {
    views.iter().map(|view| view.slot.body).collect()
}

#[test]
fn a_rewind_brings_back_only_what_consumers_deleted_and_nobody_erased() {
    let mut world = World::newest();
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    world.send_plain(PLAIN, 900);
    let all = world.walk_at_rest(PLAIN);
    world.take_and_delete(PLAIN, 600);
    for (views, fate) in all[600..].chunks(100).zip([Fate::Discard, Fate::Erase, Fate::Finish]) {
        assert_eq!(world.take_views(views, fate), [Handled::Done; 100]);
    }
    // Of a closed chunk, and of the open one.
    let history = world.walk_whole(PLAIN, DELETED);
    assert_eq!(world.take_views(&history[500..550], Fate::Erase), [Handled::Done; 50]);
    world.checkpoint_and_crash();
    world.run(&Op::Rewind { slot: PLAIN, back_ms: 1_000 });
    assert_eq!(world.received_bodies(PLAIN), [bodies(&all[..500]), bodies(&all[550..600])].concat());
    assert_eq!(bodies(&world.walk_whole(PLAIN, DISCARDED)), bodies(&all[600..700]));
    world.finish();
}

#[test]
fn a_take_misses_no_message_and_hits_no_other_after_the_history_has_sorted_itself() {
    let mut world = World::newest();
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    world.send_plain(PLAIN, 3);
    let mut taken = world.receive(PLAIN, 3).0;
    taken.reverse();
    world.delete(&taken, StaleHandle::Refuse);
    let history = world.walk_whole(PLAIN, DELETED);
    assert_eq!(world.take_views(&history[..1], Fate::Erase), [Handled::Done]);
    world.run(&Op::Rewind { slot: PLAIN, back_ms: 1_000 });
    assert_eq!(world.take_views(&history[1..], Fate::Erase), [Handled::Done, Handled::Missing]);
    assert_eq!(world.received_bodies(PLAIN), [taken[2].body]);
    world.finish();
}

/// The first of the group outlasts its retention in flight or ready, and the others wait behind it, the last one in its delay.
fn undo_an_expired_group(lease_ms: Option<u64>) {
    let mut world = World::newest();
    world.put_plain(FIFO);
    world.send(FIFO, in_group("a", 2 * CHUNK_MESSAGES));
    world.send(FIFO, delayed(in_group("a", 1), 50_000));
    let all = world.walk_at_rest(FIFO);
    if lease_ms.is_some() {
        world.run(&Op::Receive { slot: FIFO, max: 1, max_bytes: u32::MAX, visibility_ms: lease_ms });
    }
    world.pass(60_000);
    world.pass(30_000);
    assert_eq!(world.undo(FIFO, EXPIRED), vec![Handled::Done; all.len()]);
    assert_eq!(bodies(&world.walk_at_rest(FIFO)), bodies(&all));
    world.finish();
}

#[test]
fn an_undo_of_expired_messages_keeps_the_order_of_their_group() {
    [None, Some(90_000)].into_iter().for_each(undo_an_expired_group);
}

#[cfg(feature = "test-faults")]
#[test]
#[should_panic = "expired before"]
fn a_group_that_ages_during_a_lease_is_found() {
    cmq_engine::faults::activate(Some(cmq_engine::faults::Fault::LeasedGroupAges));
    undo_an_expired_group(Some(90_000));
}

#[test]
fn an_undo_keeps_priority_and_origin_and_begins_a_new_retention() {
    let mut world = World::newest();
    let dead = dead_letter_slot(SOURCE).unwrap();
    world.put_with_dead_letters(SOURCE, DeadLetterRule::MaxReceiveCount(1));
    let urgent =
        NewMessage { origin: Origin::Client { priority: 3, deduplication: None }, ..plain(1).remove(0) };
    world.send(SOURCE, vec![urgent]);
    world.take(SOURCE, 1);
    world.pass(30_000);
    world.drain(SOURCE, 1);
    world.pass(200_000);
    assert_eq!(world.undo(dead, EXPIRED), [Handled::Done]);
    let back = world.walk_at_rest(dead).remove(0);
    assert_eq!((back.priority(), back.slot.sent_ms), (3, world.now_ms));
    assert_eq!(back.slot.dead_letter.map(|it| it.source), Some(world.queue(SOURCE)));
    world.finish();
}

#[test]
fn a_fifo_move_stops_at_a_message_in_flight() {
    let mut world = World::newest();
    let dead = dead_letter_slot(FIFO).unwrap();
    world.put_with_dead_letters(FIFO, DeadLetterRule::MaxTimeToLiveSeconds(10));
    world.send(FIFO, [in_group("a", 2), in_group("b", 2)].concat());
    world.pass(10_000);
    world.take(dead, 1);
    let verdicts = world.take_all(dead, Visited::STORED, Fate::Move(None));
    assert_eq!(verdicts, [Handled::Unsuited, Handled::Unsuited, Handled::Done, Handled::Done]);
    world.finish();
}

#[test]
fn each_message_stays_in_the_trash_for_the_time_that_held_at_its_removal() {
    let mut world = World::newest();
    world.put_plain(PLAIN);
    for seconds in [100, 10, 0, 100] {
        world.run(&Op::KeepTrash { seconds });
        world.send_plain(PLAIN, 1);
        world.take_all(PLAIN, Visited::STORED, Fate::Discard);
    }
    for (time_ms, left) in [(9_999, 3), (1, 2), (89_999, 2), (1, 0)] {
        world.pass(time_ms);
        assert_eq!(world.trash_lanes(PLAIN).discarded, left);
    }
    assert_eq!(world.replica.shard.removals().of(RemovalCause::TrashDropped).messages, 0);
}

#[test]
fn the_oldest_part_of_the_trash_gives_way_and_is_counted() {
    let mut world = World::newest();
    world.put(PLAIN, |attributes| attributes.settings.max_messages = 1_000);
    for _ in 0..6 {
        world.send_plain(PLAIN, 1_000);
        world.pass(60_000);
    }
    let before = world.trash_lanes(PLAIN);
    let oldest = before.oldest.unwrap();
    assert_eq!((before.expired, before.peak_bytes, oldest.messages), (6_000, 499_500, CHUNK_MESSAGES));
    assert_eq!(world.replica.shard.sizes().memory_bytes, 0);
    world.run(&Op::DropTrash { slot: PLAIN });
    world.checkpoint_and_crash();
    let removals = world.replica.shard.removals();
    assert_eq!(
        (removals.of(RemovalCause::TrashDropped).messages, removals.messages()),
        (oldest.messages, 6_000)
    );
    assert_eq!(world.trash_lanes(PLAIN).bytes, before.bytes - oldest.bytes);
    assert_eq!(world.trash_lanes(PLAIN).peak_bytes, before.peak_bytes);
    world.finish();
}

/// A cluster may still go back to the release before, which has to do the same and read the rows.
#[test]
fn engine_version_5_has_no_takes_no_trash_lanes_and_none_of_their_rows() {
    let mut world = World::new();
    world.run(&Op::RaiseToBoundedFloors);
    world.run(&Op::KeepTrash { seconds: 100 });
    world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
    world.put_plain(FIFO);
    world.send_plain(PLAIN, 3);
    world.send(FIFO, in_group("a", 3));
    world.run(&Op::Receive { slot: FIFO, max: 1, max_bytes: u32::MAX, visibility_ms: Some(90_000) });
    assert_eq!(world.take_all(PLAIN, Visited::STORED, Fate::Erase), [Handled::Unsuited; 3]);
    world.run(&Op::RemoveOne { slot: PLAIN, nth: 1 });
    assert_eq!((world.counts(PLAIN).rewindable, world.replica.shard.sizes().holes), (1, 1));
    for (key, row) in world.replica.shard.export() {
        match key {
            RowKey::Machine => assert_eq!(row[0], 2),
            RowKey::Lane(..) | RowKey::Records(..) => assert_eq!(row[0], 1, "{key:?}"),
            _ => {}
        }
    }
    world.pass(60_000);
    assert_eq!((world.model.live_bodies(), world.counts(FIFO).in_flight), (1, 1));
    world.finish();
}
