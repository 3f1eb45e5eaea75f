//! `receivesPerSecond` with consumers at three nodes.

use super::super::rates::limit;
use super::*;

const QUEUE: QueueId = QueueId(0);
const STEP_MS: u64 = 5;

#[test]
fn all_nodes_together_get_the_rate_and_take_turns() {
    for shards in [1, 3] {
        let mut cluster = Cluster::new(3, &[shards; 3]);
        assert!(cluster.takes(limit(PutMode::Create, QueueKind::Standard, Some(5))));
        cluster.pass(2_500);
        for home in (1..=shards).map(|shard| Some(GroupId(shard))) {
            let (messages, bodies) = (vec![MESSAGE; 100], vec![Bytes::from_static(b"x"); 100]);
            assert!(matches!(
                cluster.ask(Request::Send { queue: QUEUE, messages, bodies, home }),
                Reply::Sent(..)
            ));
        }
        let mut served = [0; 3];
        for ticket in 0..6_000 / STEP_MS {
            for node in 1..=3 {
                let receive =
                    Receive { queue: QUEUE, max: 10, wait_ms: 20_000, visibility_ms: None, attempt: None };
                let is_free = cluster.node(node).driver.waiting_receives(QUEUE) == 0;
                cluster
                    .settle(node, is_free.then_some(Input::Request(0, Request::Receive { ticket, receive })));
                // The network has no delay, so a response comes in the step of the node that asked.
                for reply in cluster.replies.drain(..) {
                    let Reply::Received(messages) = reply else { panic!("{reply:?}") };
                    served[node as usize - 1] += messages.len();
                }
            }
            for bench in cluster.nodes.values_mut() {
                bench.world.monotonic_ms += STEP_MS;
                bench.world.wall_ms += STEP_MS;
            }
        }
        assert!((30..=31).contains(&served.iter().sum::<usize>()), "{shards} shards: {served:?}");
        assert!(served.iter().all(|messages| *messages >= 9), "{shards} shards: {served:?}");
    }
}
