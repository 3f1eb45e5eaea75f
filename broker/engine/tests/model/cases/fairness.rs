//! The message group with the fewest leases goes first.

use super::*;

impl World {
    fn lanes_served(&mut self, max: u16) -> Vec<u64> {
        self.receive(PLAIN, max).0.iter().map(|delivery| delivery.id.lane.0).collect()
    }

    /// Lane 2 has three leases, and is first in turn. Lane 3 has none.
    fn put_slow_and_quiet(&mut self) {
        self.put_plain(PLAIN);
        self.send(PLAIN, in_group("slow", 10));
        assert_eq!(self.lanes_served(3), [2, 2, 2]);
        self.send(PLAIN, in_group("quiet", 10));
    }

    fn next_leases(&self) -> Option<u32> {
        self.replica.shard.next(self.queue(PLAIN), self.now_ms).map(|next| next.leases)
    }
}

#[test]
fn the_group_with_the_fewest_leases_goes_first_and_equal_ones_take_turns() {
    let mut world = World::newest();
    world.put_slow_and_quiet();
    assert_eq!(world.lanes_served(2), [3, 3]);
    world.checkpoint_and_crash();
    assert_eq!(world.next_leases(), Some(2));
    assert_eq!(world.lanes_served(5), [3, 2, 3, 2, 3]);
    world.finish();
}

#[test]
fn a_delete_and_the_end_of_a_lease_move_a_group_forward() {
    let mut world = World::newest();
    world.put_slow_and_quiet();
    world.pass(10_000);
    let quiet = world.receive(PLAIN, 3).0;
    world.delete(&quiet[..1], StaleHandle::Refuse);
    assert_eq!(world.lanes_served(1), [3]);
    world.pass(20_000);
    assert_eq!(world.lanes_served(3), [2, 2, 2]);
    world.finish();
}

#[test]
fn messages_without_a_group_count_as_one_group_in_all_their_lanes() {
    let mut world = World::newest();
    world.put_plain(PLAIN);
    world.send_plain(PLAIN, 3);
    assert_eq!(world.lanes_served(3), [0, 0, 0]);
    world.send(PLAIN, delayed(plain(3), 1_000));
    world.pass(1_000);
    assert_eq!(world.next_leases(), Some(3));
    world.send(PLAIN, in_group("quiet", 4));
    assert_eq!(world.lanes_served(5), [2, 2, 2, u64::MAX, 2]);
    world.finish();
}

#[test]
fn leases_count_from_the_raise_to_engine_version_6() {
    let mut world = World::new();
    world.run(&Op::RaiseToBoundedFloors);
    world.put_slow_and_quiet();
    assert_eq!(world.lanes_served(2), [2, 3]);
    assert_eq!(world.next_leases(), Some(0));
    world.checkpoint();
    world.run(&Op::RaiseToTakes);
    assert_eq!(world.lanes_served(2), [3, 3]);
    world.crash();
    world.checkpoint_and_crash();
    assert_eq!(world.lanes_served(2), [3, 2]);
    world.finish();
}
