//! From engine version 6 on, holes have no limit.

use cmq_engine::limits::{CHUNK_MESSAGES, HOLES_MAX, TAKE_MESSAGES_MAX};
use cmq_engine::message::DEFAULT_LANE;
use cmq_engine::outcome::Handled;
use cmq_engine::row::RowKey;
use cmq_engine::take::{Chosen, Fate};
use cmq_engine::version::{EngineVersion, TAKE_SINCE};

use super::*;

/// Messages of the backlog. Seven of eight become holes.
const BACKLOG: usize = 300_000;

impl Bench {
    /// Sends plain messages, and returns them as a walk would choose them.
    fn backlog(&mut self, queue: QueueId, count: usize) -> Vec<Chosen> {
        let mut bodies = Vec::new();
        for _ in 0..count / BATCH {
            let Outcome::Sent(sent) = self.send(queue, vec![PLAIN; BATCH]) else {
                panic!("a send is refused")
            };
            bodies.extend(sent);
        }
        let chosen =
            |(sequence, body)| Chosen { lane: DEFAULT_LANE, sequence, generation: 0, body, group: None };
        (0..).zip(bodies).map(chosen).collect()
    }

    fn take(&mut self, queue: QueueId, fate: Fate, messages: &[Chosen]) -> Outcome {
        let queue = self.shard.epoch(queue).expect("a queue that is there");
        self.apply(&Command::Take { queue, fate, messages: messages.to_vec() }).0
    }

    /// What a client and an operator are answered who work on the other queue.
    fn use_other_queue(&mut self) -> Vec<Outcome> {
        let all = self.backlog(FIFO, BATCH);
        let queue = self.shard.epoch(FIFO).expect("a queue that is there");
        let message = DeliveryId { queue, lane: DEFAULT_LANE, sequence: 1, generation: 0 };
        let receive =
            Command::Receive { queue: FIFO, max: 10, max_bytes: 1, visibility_ms: None, attempt: None };
        vec![
            self.apply(&Command::Remove { message }).0,
            self.take(FIFO, Fate::Erase, &all[3..6]),
            self.apply(&receive).0,
        ]
    }
}

#[test]
fn holes_cost_a_bit_each_and_change_no_outcome_in_another_queue() {
    let (mut bench, mut without) = (Bench::new(), Bench::new());
    let [mut holes, _] = [&mut bench, &mut without].map(|bench| {
        bench.apply(&Command::Raise(EngineVersion { number: TAKE_SINCE, program: "test".into() }));
        bench.backlog(STANDARD, BACKLOG)
    });
    holes.retain(|chosen| !chosen.sequence.is_multiple_of(8));
    assert!(holes.len() > HOLES_MAX);
    for batch in holes.chunks(TAKE_MESSAGES_MAX) {
        assert_eq!(
            bench.take(STANDARD, Fate::Discard, batch),
            Outcome::Taken(vec![Handled::Done; batch.len()])
        );
    }
    let (sizes, plain) = (bench.shard.sizes(), without.shard.sizes());
    assert_eq!((sizes.records, sizes.memory_bytes), (plain.records, plain.memory_bytes));
    let rows = bench.shard.export();
    let of_holes =
        rows.iter().filter(|(key, _)| matches!(key, RowKey::Records(..))).map(|(_, row)| row.len());
    assert_eq!(of_holes.sum::<usize>(), BACKLOG.div_ceil(CHUNK_MESSAGES as usize) * 65);

    without.index = bench.index;
    assert_eq!(bench.use_other_queue(), without.use_other_queue());
    assert_eq!(bench.receive(STANDARD, 100), 100);
    assert!(bench.deliveries.iter().map(|id| id.sequence).eq((0..800).step_by(8)));
}
