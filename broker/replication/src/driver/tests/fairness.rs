//! Which of two shards serves a receive.

use super::*;

fn fill(bench: &mut Bench, queue: QueueId, shard: u16, group: Option<&str>, count: usize) {
    let messages = vec![NewMessage { group: group.map(Into::into), ..MESSAGE }; count];
    let (bodies, home) = (vec![Bytes::from_static(b"x"); count], Some(GroupId(shard)));
    assert!(matches!(bench.ask(Request::Send { queue, messages, bodies, home }), Reply::Sent(..)));
    bench.world.monotonic_ms += 10;
}

fn next_shards(bench: &mut Bench, queue: QueueId) -> [u16; 10] {
    std::array::from_fn(|_| bench.receive(queue).shard.0)
}

#[test]
fn the_shard_whose_group_has_the_fewest_leases_goes_first() {
    for slow in [Some("slow"), None] {
        let mut bench = Bench::new(2);
        let queue = bench.create("q");
        fill(&mut bench, queue, 1, slow, 100);
        assert_eq!(next_shards(&mut bench, queue), [1; 10]);
        fill(&mut bench, queue, 2, Some("quiet"), 100);
        assert_eq!(next_shards(&mut bench, queue), [2; 10], "beside {slow:?}");
        assert_eq!(next_shards(&mut bench, queue).iter().filter(|shard| **shard == 1).count(), 5);
    }
}

#[test]
fn without_groups_the_oldest_message_goes_first_whatever_is_in_flight() {
    let mut bench = Bench::new(2);
    let queue = bench.create("q");
    fill(&mut bench, queue, 1, None, 10);
    fill(&mut bench, queue, 2, None, 10);
    assert_eq!(next_shards(&mut bench, queue), [1; 10]);
}
