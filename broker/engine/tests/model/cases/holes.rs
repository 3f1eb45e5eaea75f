//! Holes that are bits: whatever happens to their lane, no message comes back from one, and no other goes with it.

use cmq_engine::browse::{MessageView, Seen};
use cmq_engine::chunk::{Chunk, ChunkKey};
use cmq_engine::message::BodyRef;
use cmq_engine::shard::Shard;
use cmq_engine::take::Fate;

use super::*;
use crate::model::take::{DELETED, DISCARDED};

const COUNT: u64 = 3 * CHUNK_MESSAGES + 100;

/// A whole chunk, single ones in each other, and the last ones.
fn is_hole(sequence: u64) -> bool {
    (500..1_100).contains(&sequence) || sequence % 7 == 3 || sequence >= COUNT - 5
}

impl World {
    /// Gives a fate to those of some messages that are to be holes. Returns the bodies of the others.
    fn punch(&mut self, views: Vec<MessageView>, fate: Fate) -> Vec<BodyRef> {
        let (holes, others): (Vec<_>, Vec<_>) = views.into_iter().partition(|view| is_hole(view.id.sequence));
        assert_eq!(self.take_views(&holes, fate), vec![Handled::Done; holes.len()]);
        self.checkpoint_and_crash();
        others.iter().map(|view| view.slot.body).collect()
    }

    fn with_holes(slot: usize, fate: Fate) -> (Self, Vec<BodyRef>) {
        let mut world = Self::newest();
        world.put_plain(slot);
        world.send(slot, in_group("a", COUNT));
        let all = world.walk_at_rest(slot);
        let left = world.punch(all, fate);
        (world, left)
    }

    fn consume(&mut self, slot: usize) -> Vec<BodyRef> {
        let mut bodies = Vec::new();
        while self.counts(slot).active > 0 {
            let (found, _) = self.receive(slot, 100);
            self.delete(&found, StaleHandle::Refuse);
            bodies.extend(found.iter().map(|delivery| delivery.body));
        }
        bodies
    }
}

#[test]
fn receives_pass_holes_and_forget_them() {
    for slot in [PLAIN, FIFO] {
        let (mut world, left) = World::with_holes(slot, Fate::Erase);
        assert_eq!(world.replica.shard.sizes().records, 0);
        assert_eq!(world.consume(slot), left);
        assert_eq!(world.records(), 0);
        world.finish();
    }
}

#[test]
fn a_purge_frees_each_body_once_although_its_clean_up_is_interrupted() {
    for fate in [Fate::Erase, Fate::Discard] {
        let (mut world, _) = World::with_holes(PLAIN, fate);
        world.run(&Op::Purge { slot: PLAIN });
        while world.replica.shard.has_remains() {
            world.run(&Op::CleanUp);
            world.checkpoint_and_crash();
        }
        assert_eq!((world.model.live_bodies(), world.records()), (0, 0));
    }
}

#[test]
fn holes_of_the_history_stay_through_a_rewind_and_through_its_end() {
    for is_rewound in [true, false] {
        let mut world = World::newest();
        world.put(PLAIN, |attributes| attributes.settings.rewind_seconds = 60);
        world.send_plain(PLAIN, COUNT);
        world.consume(PLAIN);
        let history = world.walk_whole(PLAIN, DELETED);
        let left = world.punch(history, Fate::Erase);
        assert_eq!(world.counts(PLAIN).rewindable, left.len() as u64);
        if is_rewound {
            world.run(&Op::Rewind { slot: PLAIN, back_ms: 1_000 });
            assert_eq!(world.consume(PLAIN), left);
        } else {
            world.run(&Op::DropHistory { slot: PLAIN });
        }
        world.finish();
    }
}

#[test]
fn holes_that_engine_version_5_made_are_passed_among_bits() {
    let mut world = World::new();
    world.run(&Op::RaiseToBoundedFloors);
    world.put_plain(PLAIN);
    world.send_plain(PLAIN, COUNT);
    // Between bits, beside them, and at both ends of a chunk.
    let all = world.walk_at_rest(PLAIN);
    let records = [1, 2, 4, 511, 512, 800, 1_100, COUNT as usize - 1];
    records.iter().for_each(|at| _ = world.apply(Command::Remove { message: all[*at].id }));
    world.run(&Op::RaiseToTakes);
    assert_eq!(world.take_views(&all[1..3], Fate::Erase), [Handled::Missing; 2]);
    let rest = world.walk_at_rest(PLAIN);
    let left = world.punch(rest, Fate::Discard);
    assert_eq!(world.replica.shard.sizes().holes, records.len());
    assert_eq!(world.consume(PLAIN), left);
    assert_eq!((world.replica.shard.sizes().holes, world.records()), (0, 0));
    world.finish();
}

#[test]
fn a_repair_gives_up_messages_between_holes_and_of_the_trash() {
    let (mut world, _) = World::with_holes(PLAIN, Fate::Discard);
    let (stored, trashed) = (world.walk_at_rest(PLAIN), world.walk_whole(PLAIN, DISCARDED));
    let mut repaired = world.replica.shard.clone();
    let mut left = Vec::new();
    for views in [stored, trashed] {
        // From the head on, with the holes between them, and one further behind.
        let (lane, lost) = (views[0].id.lane, Vec::from_iter((0..20).chain([views[500].id.sequence])));
        repaired.give_up(world.queue(PLAIN), lane, &lost);
        let stays = |view: &&MessageView| view.id.lane != lane || !lost.contains(&view.id.sequence);
        left.extend(views.iter().filter(stays).map(|view| view.slot.body));
    }
    let mut shard = Shard::default();
    repaired.export().iter().for_each(|(key, row)| shard.restore(key, row).unwrap());
    shard.finish_restore();
    let mut found = Vec::new();
    let chunk = |key: &ChunkKey| world.replica.pages([*key]).get(key).map(|chunk| Chunk::clone(chunk));
    shard.survey(chunk, |seen| match seen {
        Seen::Message(view) => found.push(view.slot.body),
        Seen::Unknown { chunk, .. } => panic!("{chunk:?} is there"),
    });
    assert_eq!((shard.bodies(), found), (left.len() as u64, left));
}
