//! What gives way when state memory gets short: the fairness of large standard queues, and the records of failed FIFO messages.

use cmq_engine::outcome::VisibilityChange;
use cmq_engine::shared_lanes;

use super::*;

impl Bench {
    fn packing() -> Self {
        let mut bench = Self::raised();
        bench.apply(&Command::Raise(EngineVersion { number: 3, program: "test".into() }));
        bench
    }

    fn lanes_to_share(&self, queue: QueueId) -> Option<usize> {
        self.shard.lanes_to_share(queue, [&self.shard].into_iter(), 0, BUDGET)
    }

    /// Receives from [`FIFO`] as long as the budget allows it.
    fn receive_admitted(&mut self) -> Vec<DeliveryId> {
        let mut handles = Vec::new();
        while Shard::admits_receive(FIFO, [&self.shard].into_iter(), 0, BUDGET) && self.receive(FIFO, 10) > 0
        {
            handles.append(&mut self.deliveries);
        }
        handles
    }

    fn delete_one(&mut self, handle: DeliveryId, stale: StaleHandle) -> Deleted {
        match self.apply(&Command::Delete { deliveries: vec![handle], stale }).0 {
            Outcome::Deleted(verdicts) => verdicts[0],
            other => panic!("a delete answered {other:?}"),
        }
    }
}

#[test]
fn groups_of_standard_queues_leave_room_for_fifo_queues() {
    for queues in [1, 40, 200] {
        let mut bench = Bench::raised();
        let ids = (10..10 + queues).map(QueueId);
        ids.clone().for_each(|id| bench.put(id, QueueAttributes::default(), None));
        for (number, id) in ids.cycle().take(40_000).enumerate() {
            let mut message = grouped(number);
            if let Some(lanes) = bench.lanes_to_share(id) {
                message.group = message.group.map(|group| shared_lanes::name_among(&group, lanes));
            }
            assert!(matches!(bench.send(id, vec![message]), Outcome::Sent(_)));
        }
        let percent = bench.shard.sizes().memory_bytes * 100 / BUDGET;
        assert!((50..90).contains(&percent), "{queues} queues take {percent} %");
    }
}

#[test]
fn a_small_queue_keeps_its_lanes_beside_a_large_one() {
    let mut bench = Bench::raised();
    bench.fill_budget(FIFO, grouped);
    bench.send_many(STANDARD, 20, grouped);
    assert_eq!([STANDARD, FIFO].map(|id| bench.lanes_to_share(id)), [None, None]);
    bench.send_many(STANDARD, 100, grouped);
    assert_eq!(bench.lanes_to_share(STANDARD), Some(4));
}

#[test]
fn failing_consumers_stay_near_the_budget_and_reach_every_message() {
    for depth in [1, 10] {
        let mut bench = Bench::packing();
        let sent = bench.fill_budget(FIFO, |number| grouped(number / depth));
        let mut tried = std::collections::HashSet::new();
        for _ in 0..100 {
            tried.extend(bench.receive_admitted().iter().map(|handle| (handle.lane, handle.sequence)));
            assert!(bench.shard.sizes().memory_bytes <= BUDGET * 6 / 5);
            bench.wait(30_000);
            assert!(matches!(bench.admission(STANDARD, delayed(0)), Admission::Fits(_)));
        }
        assert_eq!(tried.len(), sent);
        bench.restart();
        while bench.receive(FIFO, 10) > 0 {
            bench
                .apply(&Command::Delete { deliveries: bench.deliveries.clone(), stale: StaleHandle::Refuse });
        }
        assert_eq!(bench.shard.sizes().memory_bytes, 0);
    }
}

#[test]
fn a_queue_far_beyond_the_budget_can_be_drained() {
    let mut bench = Bench::packing();
    bench.send_many(FIFO, 20_000, grouped);
    assert!(bench.shard.sizes().memory_bytes > 2 * BUDGET);
    assert!((500..1_000).contains(&bench.receive_admitted().len()));
}

#[test]
fn receipt_handles_of_packed_messages_work_as_before() {
    let mut bench = Bench::packing();
    bench.send_many(FIFO, 200, |number| grouped(number / 2));
    let handles = bench.receive_admitted();
    bench.wait(30_000);
    assert_eq!(bench.delete_one(handles[199], StaleHandle::Refuse), Deleted::Stale);
    assert_eq!(bench.shard.sizes().records, 64);
    bench.restart();

    let stale = StaleHandle::Accept;
    assert_eq!(bench.delete_one(handles[199], stale), Deleted::Done);
    let hide = Command::ChangeVisibility { deliveries: vec![(handles[196], 1_000)], stale };
    assert_eq!(bench.apply(&hide).0, Outcome::VisibilityChanged(vec![VisibilityChange::Done]));
    let follow = Command::CompleteAndSend {
        finished: handles[194],
        stale,
        queue: STANDARD,
        message: PLAIN,
        content: 0,
    };
    assert!(matches!(bench.apply(&follow).0, Outcome::Sent(_)));
    bench.send_many(FIFO, 600, |_| grouped(96));
    assert_eq!(bench.delete_one(handles[192], stale), Deleted::Done, "its chunk has closed");

    assert!(bench.receive_admitted().contains(&DeliveryId { generation: 2, ..handles[190] }));
    assert_eq!(bench.delete_one(handles[190], stale), Deleted::Stale, "another consumer has it");
}
