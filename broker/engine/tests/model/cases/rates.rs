//! The receive rate: what takes a token, and what keeps the bucket.

use cmq_engine::disposition::Disposition;

use super::*;

impl World {
    fn put_with_rate(&mut self, slot: usize, rate: Option<u32>) {
        self.put(slot, |attributes| attributes.settings.receives_per_second = rate);
    }

    fn next_token_ms(&self, slot: usize) -> Option<u64> {
        self.replica.shard.next_token_ms(self.queue(slot))
    }
}

#[test]
fn a_rate_allows_a_burst_and_then_one_message_for_each_token() {
    let mut world = World::newest();
    world.put_with_rate(PLAIN, Some(50));
    world.send_plain(PLAIN, 100);
    assert_eq!(world.take(PLAIN, 10).len(), 5);
    assert_eq!(world.receive(PLAIN, 10), (Vec::new(), false));
    assert!(!world.replica.shard.is_at_flight_limit(world.queue(PLAIN)), "a client would get an error");
    for _ in 0..10 {
        let token_ms = world.next_token_ms(PLAIN).unwrap();
        world.pass(token_ms - 1 - world.now_ms);
        assert_eq!(world.take(PLAIN, 10).len(), 0);
        world.pass(1);
        assert_eq!(world.take(PLAIN, 10).len(), 1);
    }
    world.pass(10_000);
    assert_eq!(world.replica.shard.tokens(world.queue(PLAIN), world.now_ms), 5, "a rest saves up no more");
    world.finish();
}

#[test]
fn a_purge_keeps_the_bucket_and_another_rate_fills_it() {
    let mut world = World::newest();
    world.put_with_rate(PLAIN, Some(1));
    world.send_plain(PLAIN, 1);
    assert_eq!(world.take(PLAIN, 10).len(), 1);
    world.run(&Op::Purge { slot: PLAIN });
    world.send_plain(PLAIN, 20);
    world.checkpoint_and_crash();
    assert_eq!(world.take(PLAIN, 10).len(), 0);
    world.put_with_rate(PLAIN, Some(20));
    assert_eq!(world.take(PLAIN, 10).len(), 2);
    world.put_with_rate(PLAIN, None);
    assert_eq!((world.take(PLAIN, 10).len(), world.next_token_ms(PLAIN)), (10, None));
    world.finish();
}

#[test]
fn a_repeated_attempt_takes_no_token_and_a_release_gives_none_back() {
    let mut world = World::newest();
    world.put_with_rate(FIFO, Some(1));
    world.send(FIFO, in_group("a", 2));
    let queue = world.queue(FIFO);
    let attempt =
        Command::Receive { queue, max: 10, max_bytes: u32::MAX, visibility_ms: None, attempt: Some(7) };
    let (first, token_ms) = (world.apply(attempt.clone()).0, world.next_token_ms(FIFO));
    assert_eq!(world.apply(attempt).0, first);
    let Outcome::Received { deliveries, .. } = first else { panic!("a receive answered {first:?}") };
    let [delivery] = &deliveries[..] else { panic!("one token gave {deliveries:?}") };

    let mut shard = world.replica.shard.clone();
    shard.dispose(&Disposition::release(delivery));
    assert_eq!((shard.active(queue), shard.next_token_ms(queue)), (2, token_ms));
    world.finish();
}

#[test]
fn engine_version_5_has_no_rate() {
    let mut world = World::new();
    world.run(&Op::RaiseToBoundedFloors);
    world.put_with_rate(PLAIN, Some(1));
    world.send_plain(PLAIN, 20);
    assert_eq!((world.take(PLAIN, 10).len(), world.next_token_ms(PLAIN)), (10, None));
    world.run(&Op::RaiseToTakes);
    assert_eq!(world.take(PLAIN, 10).len(), 1);
    world.finish();
}
