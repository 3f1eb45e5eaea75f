//! Earlier receipt handles and chains of dead-letter queues.

use super::*;

#[test]
fn an_earlier_handle_deletes_only_from_a_standard_queue_in_version_2() {
    for (is_raised, slot, stale, expected) in [
        (true, PLAIN, StaleHandle::Accept, Deleted::Done),
        (false, PLAIN, StaleHandle::Accept, Deleted::Stale),
        (true, FIFO, StaleHandle::Accept, Deleted::Stale),
        (true, PLAIN, StaleHandle::Refuse, Deleted::Stale),
    ] {
        let mut world = World::new();
        if is_raised {
            world.run(&Op::Raise);
        }
        world.put_plain(slot);
        world.send_plain(slot, 1);
        let (earlier, _) = world.receive(slot, 1);
        world.now_ms += 30_000;
        assert_eq!(world.take(slot, 1).len(), 1);
        assert_eq!(world.delete(&earlier, stale), [expected], "{is_raised} {slot} {stale:?}");
    }
}

#[test]
fn each_queue_of_a_chain_counts_its_own_receives() {
    for [first, middle, last] in [[6, 5, 2], [7, 3, 4]] {
        let mut world = World::new();
        world.run(&Op::Raise);
        for (slot, max) in [(last, None), (middle, Some(2)), (first, Some(3))] {
            world.put(slot, |attributes| {
                let rule = max.map(DeadLetterRule::MaxReceiveCount);
                attributes.dead_letter = rule.map(|rule| DeadLetterPolicy { queue: QueueId(0), rule });
                attributes.settings.visibility_timeout_seconds = 0;
            });
        }
        world.send_plain(first, 1);
        assert_eq!(world.drain(first, 1).len(), 3);
        world.checkpoint();
        world.run(&Op::Crash);
        assert_eq!(world.drain(middle, 1).len(), 2);
        assert_eq!(world.receive(last, 1).0[0].receive_count, 6);
    }
}
