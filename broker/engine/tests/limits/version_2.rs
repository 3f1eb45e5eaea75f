//! From engine version 2 on, applying refuses no delay, group or deduplication id, and admission keeps a memory budget.

mod pressure;

use cmq_engine::attributes::FORMER_MAX_DELAYED;
use cmq_engine::attributes::GroupLimits;
use cmq_engine::attributes::QueueSettings;
use cmq_engine::catalogue::Redrive;
use cmq_engine::limits::{OWN_LANES_MAX, REDRIVE_LANES_MAX, SHARED_LANES};
use cmq_engine::row::RowKey;
use cmq_engine::shard::Admission;
use cmq_engine::version::EngineVersion;

use super::*;

const DEAD: QueueId = QueueId(3);
/// A hundredth of the budget of a broker with 1 GiB.
const BUDGET: usize = (256 << 20) / 100;
const FIFO_KIND: QueueKind = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };

fn delayed(number: usize) -> NewMessage {
    NewMessage { delay_ms: Some(1 + number as u64 * 7_919 % 900_000), ..PLAIN }
}

fn grouped(number: usize) -> NewMessage {
    NewMessage { group: Some(format!("{number:036}").into()), ..PLAIN }
}

fn ordered(number: usize, group: usize) -> NewMessage {
    NewMessage {
        origin: Origin::Client { priority: 0, deduplication: Some(number as u128) },
        ..grouped(group)
    }
}

impl Bench {
    fn raised() -> Self {
        let mut bench = Self { now_ms: 1_800_000_000_000, ..Self::new() };
        bench.raise();
        bench
    }

    fn raise(&mut self) {
        self.apply(&Command::Raise(EngineVersion { number: 2, program: "test".into() }));
    }

    fn put(&mut self, queue: QueueId, attributes: QueueAttributes, redrive: Option<Redrive>) {
        let changes = vec![Change::Put { queue, epoch: 0, attributes, rewinds: Vec::new(), redrive }];
        self.apply(&Command::Catalogue { revision: self.shard.revision() + 1, is_complete: false, changes });
    }

    /// Makes [`DEAD`] take the messages of a queue after a second.
    fn put_source(&mut self, queue: QueueId, attributes: QueueAttributes) {
        let policy = DeadLetterPolicy { queue: DEAD, rule: DeadLetterRule::MaxTimeToLiveSeconds(1) };
        self.put(DEAD, QueueAttributes { kind: attributes.kind, ..QueueAttributes::default() }, None);
        self.put(queue, QueueAttributes { dead_letter: Some(policy), ..attributes }, None);
    }

    fn wait(&mut self, time_ms: u64) {
        self.now_ms += time_ms;
        self.expire();
    }

    fn send_many(&mut self, queue: QueueId, count: usize, message: impl Fn(usize) -> NewMessage) {
        for from in (0..count).step_by(BATCH) {
            let messages = (from..count.min(from + BATCH)).map(&message).collect();
            assert!(matches!(self.send(queue, messages), Outcome::Sent(_)), "{from}");
        }
    }

    fn admission(&self, queue: QueueId, message: NewMessage) -> Admission {
        self.shard.admission(queue, &[message], [&self.shard].into_iter(), 0, BUDGET)
    }

    /// Sends as long as messages fit; returns how many did.
    fn fill_budget(&mut self, queue: QueueId, message: impl Fn(usize) -> NewMessage) -> usize {
        let mut count = 0;
        while matches!(self.admission(queue, message(count)), Admission::Fits(_)) {
            assert!(matches!(self.send(queue, vec![message(count)]), Outcome::Sent(_)));
            count += 1;
        }
        count
    }

    fn restart(&mut self) {
        for (key, row) in std::mem::take(&mut self.shard).export() {
            self.shard.restore(&key, &row).expect("an exported row");
        }
        self.shard.finish_restore();
    }
}

#[test]
fn the_budget_holds_what_the_manual_says() {
    type Message = fn(usize) -> NewMessage;
    let cases: [(QueueId, Message, usize); 6] = [
        (STANDARD, delayed, 5_000_000),
        (FIFO, |number| ordered(number, number), 500_000),
        (
            FIFO,
            |number| NewMessage { group: Some(format!("{number:0128}").into()), ..ordered(number, 0) },
            400_000,
        ),
        (FIFO, |number| ordered(number, number % 10), 15_000 * 300),
        (FIFO, |number| NewMessage { delay_ms: Some(900_000), ..ordered(number, number % 10) }, 2_500_000),
        (FIFO, |number| NewMessage { delay_ms: Some(900_000), ..ordered(number, number) }, 280_000),
    ];
    for (queue, message, documented) in cases {
        let count = 100 * Bench::raised().fill_budget(queue, message);
        assert!((documented..documented * 5 / 4).contains(&count), "{count}, not {documented}");
    }
}

#[test]
fn a_queue_at_its_share_stops_only_what_needs_more_memory() {
    let mut bench = Bench::raised();
    bench.fill_budget(STANDARD, delayed);
    assert_eq!(bench.admission(STANDARD, delayed(0)), Admission::Refused);
    assert_eq!(bench.admission(STANDARD, PLAIN), Admission::Fits(0));
    assert_eq!(bench.admission(STANDARD, grouped(0)), Admission::InSharedLanes);
    let ids = bench.fill_budget(FIFO, |number| ordered(number, 0));
    assert!(ids > 5_000, "{ids}");
    assert_eq!(bench.admission(FIFO, ordered(0, 0)), Admission::Fits(0), "a duplicate");
    assert_eq!(bench.receive(FIFO, 10), 10);
    bench.wait(DEDUPLICATION_WINDOW_MS + 1_000);
    assert_eq!(bench.shard.sizes().deduplication_ids, 0);
    bench.send_many(STANDARD, BUDGET / 40, delayed);
    assert_eq!(bench.admission(STANDARD, grouped(0)), Admission::Refused, "far above the budget");
}

#[test]
fn a_failing_consumer_at_the_limit_stops_no_other_queue() {
    let mut bench = Bench::raised();
    bench.fill_budget(FIFO, grouped);
    while bench.receive(FIFO, 10) > 0 {}
    for time_ms in [0, 60_000] {
        bench.wait(time_ms);
        assert!(bench.shard.sizes().memory_bytes > BUDGET * 3 / 2);
        assert_eq!(bench.admission(FIFO, grouped(0)), Admission::Refused);
        for message in [delayed(0), grouped(0)] {
            assert!(matches!(bench.admission(STANDARD, message), Admission::Fits(_)));
        }
    }
}

#[test]
fn fifo_dead_letters_stop_their_source_and_no_other_queue() {
    let mut bench = Bench::raised();
    bench.put_source(FIFO, QueueAttributes { kind: FIFO_KIND, ..QueueAttributes::default() });
    bench.fill_budget(FIFO, grouped);
    bench.wait(1_000);
    assert_eq!(bench.admission(FIFO, grouped(0)), Admission::Refused);
    assert!(matches!(bench.admission(STANDARD, delayed(0)), Admission::Fits(_)));
}

#[test]
fn raising_the_version_lifts_the_counts() {
    let mut bench = Bench::new();
    bench.put(
        STANDARD,
        QueueAttributes::from(QueueSettings { max_delayed: FORMER_MAX_DELAYED, ..QueueSettings::default() }),
        None,
    );
    bench.fill(FIFO, (LANES_MAX - QUEUES) / 2, grouped);
    bench.send_many(STANDARD, FORMER_MAX_DELAYED as usize, delayed);
    assert_eq!(bench.send(STANDARD, vec![delayed(0)]), Outcome::Refused(Refusal::TooManyDelayed));
    assert_eq!(bench.admission(FIFO, grouped(0)), Admission::Fits(0), "version 1 has no budget");
    bench.raise();
    bench.send_many(FIFO, BATCH, |number| grouped(LANES_MAX + number));
    bench.send_many(STANDARD, HIDDEN_MAX, delayed);
    assert_eq!(bench.receive(FIFO, 10), 10);
}

#[test]
fn groups_share_lanes_unless_the_source_limits_them() {
    for (groups, lanes) in
        [(None, OWN_LANES_MAX + SHARED_LANES), (Some(GroupLimits { max_in_flight: 1 }), 3 * OWN_LANES_MAX)]
    {
        let mut bench = Bench::raised();
        bench.put_source(
            STANDARD,
            QueueAttributes::from(QueueSettings { groups, ..QueueSettings::default() }),
        );
        for (first, count) in [(0, 2 * OWN_LANES_MAX), (2 * OWN_LANES_MAX, OWN_LANES_MAX)] {
            bench.send_many(STANDARD, count, |number| grouped(first + number));
            assert!(bench.shard.sizes().lanes <= 3 + lanes + first.min(OWN_LANES_MAX));
            bench.wait(1_000);
        }
        assert_eq!(bench.shard.sizes().lanes, 3 + lanes);
        assert_eq!(bench.shard.counts(DEAD).unwrap().active, 3 * OWN_LANES_MAX as u64);
    }
}

#[test]
fn scattered_delays_end_without_rewriting_their_rows() {
    let mut bench = Bench::raised();
    bench.send_many(STANDARD, 100 * 512, delayed);
    bench.shard.checkpoint();
    bench.wait(20_000);
    let counts = bench.shard.counts(STANDARD).unwrap();
    assert!(counts.active > 1_000);
    assert!(!bench.shard.checkpoint().iter().any(|(key, _)| matches!(key, RowKey::Records(..))));
    bench.restart();
    assert_eq!(bench.shard.counts(STANDARD), Some(counts));
    bench.wait(900_000);
    assert_eq!(
        (bench.shard.counts(STANDARD).unwrap().active, bench.shard.sizes().memory_bytes),
        (100 * 512, 0)
    );
}

#[test]
fn a_capture_keeps_its_moment() {
    let mut bench = Bench::raised();
    bench.send_many(STANDARD, BATCH, delayed);
    bench.send_many(FIFO, BATCH, |number| ordered(number, number));
    let (rows, capture) = (bench.shard.export(), bench.shard.capture());
    bench.send_many(FIFO, BATCH, |number| ordered(BATCH + number, number));
    bench.wait(RETENTION_MS);
    assert!(capture.eq(rows));
}

#[test]
fn a_redrive_of_many_groups_goes_in_batches() {
    let count = 3 * REDRIVE_LANES_MAX;
    for is_stopped in [false, true] {
        let mut bench = Bench::raised();
        bench.put(DEAD, QueueAttributes::default(), None);
        bench.send_many(DEAD, count, grouped);
        bench.shard.checkpoint();
        let target = Some(STANDARD);
        let order = Redrive {
            number: 1,
            target,
            is_by_owner: false,
            is_stopped: false,
            started_ms: 0,
            rate: None,
            shards: 1,
        };
        bench.put(DEAD, QueueAttributes::default(), Some(order));
        assert!(bench.shard.dirty_rows() <= REDRIVE_LANES_MAX + 2);
        bench.restart();
        bench.put(DEAD, QueueAttributes::default(), Some(Redrive { is_stopped, ..order }));
        bench.expire();
        let progress = bench.shard.redrive_progress(DEAD).unwrap();
        assert_eq!((progress.moved, progress.is_running), (if is_stopped { 0 } else { count as u64 }, false));
    }
}

#[test]
fn failing_consumers_of_a_crowded_shard_get_one_message_of_each_fifo_group() {
    let mut bench = Bench::raised();
    bench.put(FIFO, QueueAttributes { kind: FIFO_KIND, ..QueueAttributes::default() }, None);
    let groups = RECORDS_CROWDED / 100 + 200;
    bench.send_many(FIFO, 100 * groups, |number| grouped(number / 100));
    while bench.shard.sizes().records < RECORDS_CROWDED {
        assert_eq!(bench.receive(FIFO, 100), 100);
        bench.wait(30_000);
    }
    assert_eq!(bench.receive(FIFO, 100), 100);
    assert!(bench.deliveries.iter().all(|delivery| delivery.sequence == 0));
}
