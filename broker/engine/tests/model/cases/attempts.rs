//! Receives that are repeated by their attempt id.

use cmq_engine::limits::DEDUPLICATION_WINDOW_MS;

use super::*;

const ID: u128 = 7;

impl World {
    /// Receives from the FIFO queue with the attempt id.
    fn attempt(&mut self, max: u16, visibility_ms: u64) -> Vec<Delivery> {
        let (queue, visibility_ms) = (self.queue(FIFO), Some(visibility_ms));
        let receive = Command::Receive { queue, max, max_bytes: u32::MAX, visibility_ms, attempt: Some(ID) };
        match self.apply(receive).0 {
            Outcome::Received { deliveries, .. } => deliveries,
            other => panic!("a receive answered {other:?}"),
        }
    }
}

fn handles(deliveries: &[Delivery]) -> Vec<DeliveryId> {
    deliveries.iter().map(|delivery| delivery.id).collect()
}

#[test]
fn a_repeated_receive_hides_its_messages_anew() {
    let mut world = World::new();
    // As many are out as may be.
    world.put(FIFO, |attributes| attributes.settings.max_in_flight = 3);
    world.send(FIFO, [in_group("a", 2), in_group("b", 3)].concat());
    let first = world.attempt(3, 10_000);
    assert_eq!(first.len(), 3);
    for _ in 0..3 {
        world.now_ms += 9_000;
        world.checkpoint_and_crash();
        let again = world.attempt(1, 10_000);
        assert_eq!(handles(&again), handles(&first));
        assert_eq!(again[0].visible_again_ms, world.now_ms + 10_000);
    }
    world.now_ms += 10_000;
    let later = world.attempt(3, 10_000);
    assert!(later[0].id.generation > first[0].id.generation, "their time was over");
    world.finish();
}

#[test]
fn what_a_receiver_does_ends_the_attempt() {
    for change in 0..4 {
        let mut world = World::new();
        world.put(FIFO, |_| ());
        world.send(FIFO, in_group("a", 3));
        let first = world.attempt(2, 30_000);
        let (one, stale) = (first[1].id, StaleHandle::Refuse);
        match change {
            0 => assert_eq!(world.delete(&first[..1], stale), [Deleted::Done]),
            1 => _ = world.apply(Command::ChangeVisibility { deliveries: vec![(one, 20_000)], stale }),
            2 => world.run(&Op::ReturnOne { slot: FIFO, nth: 1, off: 0 }),
            _ => world.run(&Op::Purge { slot: FIFO }),
        }
        assert_eq!(world.attempt(2, 30_000), []);
        world.finish();
    }
}

#[test]
fn an_attempt_id_can_be_used_again_after_its_window() {
    let mut world = World::new();
    world.put(FIFO, |attributes| attributes.settings.retention_seconds = 10_000);
    world.send(FIFO, [in_group("a", 1), in_group("b", 1)].concat());
    let first = world.attempt(1, 1_000_000);
    world.now_ms += DEDUPLICATION_WINDOW_MS - 1;
    assert_eq!(handles(&world.attempt(1, 1_000_000)), handles(&first));
    world.now_ms += 1;
    let second = world.attempt(1, 1_000_000);
    assert_ne!(second[0].id.lane, first[0].id.lane);
    assert_eq!(handles(&world.attempt(1, 1_000_000)), handles(&second));
    world.finish();
}
