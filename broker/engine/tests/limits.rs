//! The bounds of a shard: what is beyond them is refused, what does not add to them goes on, and room comes back.

mod holes;
mod ticks;
mod transfers;
mod version_2;

use std::sync::Arc;

use cmq_engine::attributes::{
    DeadLetterPolicy, DeadLetterRule, DeduplicationScope, QueueAttributes, QueueId, QueueKind, QueueSettings,
    RetryBackoff,
};
use cmq_engine::catalogue::Change;
use cmq_engine::chunk::{Chunk, Pages};
use cmq_engine::command::{Command, NewMessage, Origin, StaleHandle};
use cmq_engine::limits::{
    ATTEMPTS_MAX, DEDUPLICATION_IDS_MAX, DEDUPLICATION_WINDOW_MS, HIDDEN_MAX, IN_FLIGHT_RESERVE, LANES_MAX,
    OUT_MAX, PARKED_RECORDS_MAX, RECEIVES_IN_FRONT, RECORDS_CROWDED, RETURNED_MAX, STEPS_MAX,
};
use cmq_engine::message::{BodyRef, DeliveryId};
use cmq_engine::outcome::{Deleted, Effects, Outcome, Refusal};
use cmq_engine::shard::Shard;

const STANDARD: QueueId = QueueId(1);
const FIFO: QueueId = QueueId(2);
/// Queues of the test.
const QUEUES: usize = 2;
/// Messages of one send.
const BATCH: usize = 1_000;
const RETENTION_MS: u64 = 3_600_000;

const PLAIN: NewMessage = NewMessage {
    bytes: 0,
    delay_ms: None,
    group: None,
    has_head: false,
    origin: Origin::Client { priority: 0, deduplication: None },
};

#[derive(Default)]
struct Bench {
    shard: Shard,
    chunks: Pages,
    index: u64,
    now_ms: u64,
    /// Those of the latest receive.
    deliveries: Vec<DeliveryId>,
}

impl Bench {
    fn new() -> Self {
        let mut bench = Self::default();
        let fifo = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
        let put = |queue, kind| Change::Put {
            queue,
            epoch: 0,
            rewinds: Vec::new(),
            redrive: None,
            attributes: QueueAttributes {
                kind,
                settings: QueueSettings {
                    retention_seconds: (RETENTION_MS / 1_000) as u32,
                    max_delayed: u32::MAX,
                    max_in_flight: u32::MAX,
                    ..QueueSettings::default()
                },
                ..QueueAttributes::default()
            },
        };
        let changes = vec![put(STANDARD, QueueKind::Standard), put(FIFO, fifo)];
        bench.apply(&Command::Catalogue { revision: 1, is_complete: true, changes });
        bench
    }

    fn apply(&mut self, command: &Command) -> (Outcome, Effects) {
        self.index += 1;
        self.shard.prefetch(command, self.now_ms);
        let first_body = BodyRef { index: self.index, position: 0 };
        let (outcome, effects) = self.shard.apply(command, first_body, &self.chunks);
        for (key, row) in &effects.closed_chunks {
            self.chunks.insert(*key, Arc::new(Chunk::decode(row).expect("a chunk row that was just made")));
        }
        (outcome, effects)
    }

    /// Receives up to `max` messages; answers how many came.
    fn receive(&mut self, queue: QueueId, max: u16) -> usize {
        match self
            .apply(&Command::Receive { queue, max, max_bytes: u32::MAX, visibility_ms: None, attempt: None })
            .0
        {
            Outcome::Received { deliveries, .. } => {
                self.deliveries = deliveries.iter().map(|delivery| delivery.id).collect();
                deliveries.len()
            }
            other => panic!("a receive answered {other:?}"),
        }
    }

    fn send(&mut self, queue: QueueId, messages: Vec<NewMessage>) -> Outcome {
        let count = messages.len();
        let refusal = self.shard.refusal(queue, &messages);
        let (outcome, effects) = self.apply(&Command::Send { queue, messages });
        match outcome {
            Outcome::Refused(refused) => {
                assert_eq!(refusal, Some(refused));
                assert_eq!(effects.dead_bodies.len(), count, "the bodies of a refused send are let go");
            }
            _ => assert_eq!(refusal, None),
        }
        outcome
    }

    /// Sends `max` messages of one kind, the last ones alone, and asserts that one more is refused.
    fn fill(&mut self, queue: QueueId, max: usize, message: impl Fn(usize) -> NewMessage) {
        for from in (0..max).step_by(BATCH) {
            let messages = (from..max.min(from + BATCH)).map(&message).collect();
            assert!(matches!(self.send(queue, messages), Outcome::Sent(_)), "{from}");
        }
        assert_eq!(self.send(queue, vec![message(max)]), Outcome::Refused(Refusal::ShardFull));
        assert_eq!(self.send(queue, vec![PLAIN, message(max)]), Outcome::Refused(Refusal::ShardFull));
    }

    fn expire(&mut self) {
        let mut expiries = 0;
        while self.shard.next_due_ms().is_some_and(|due_ms| due_ms <= self.now_ms) {
            let (_, effects) = self.apply(&Command::Expire);
            assert!(effects.dead_bodies.len() <= STEPS_MAX);
            expiries += 1;
            assert!(expiries < 1_000_000, "it gets on");
        }
    }
}

#[test]
fn message_groups() {
    let group = |number: usize| NewMessage { group: Some(format!("{number}").into()), ..PLAIN };
    let mut bench = Bench::new();
    // One queue alone takes half. Its groups go on, and other queues begin new ones.
    bench.fill(FIFO, (LANES_MAX - QUEUES) / 2, group);
    assert!(matches!(bench.send(FIFO, vec![group(0)]), Outcome::Sent(_)));
    assert!(matches!(bench.send(STANDARD, vec![group(0)]), Outcome::Sent(_)));
    assert!(matches!(bench.send(FIFO, vec![PLAIN]), Outcome::Sent(_)));
    assert!(matches!(bench.send(STANDARD, vec![PLAIN]), Outcome::Sent(_)));
    // A group that is empty takes no room.
    bench.now_ms = RETENTION_MS;
    bench.expire();
    bench.fill(STANDARD, (LANES_MAX - QUEUES) / 2, group);
}

#[test]
fn groups_of_dead_letters_count_for_their_source() {
    const DEAD: QueueId = QueueId(3);
    let group = |number: usize| NewMessage { group: Some(format!("{number}").into()), ..PLAIN };
    let mut bench = Bench::new();
    let put = |queue, dead_letter| {
        let attributes = QueueAttributes { dead_letter, ..QueueAttributes::default() };
        Change::Put { queue, epoch: 0, attributes, rewinds: Vec::new(), redrive: None }
    };
    let policy = DeadLetterPolicy { queue: DEAD, rule: DeadLetterRule::MaxTimeToLiveSeconds(1) };
    let changes = vec![put(DEAD, None), put(STANDARD, Some(policy))];
    bench.apply(&Command::Catalogue { revision: 2, is_complete: false, changes });
    let mut sent = 0;
    while matches!(bench.send(STANDARD, (sent..sent + BATCH).map(group).collect()), Outcome::Sent(_)) {
        sent += BATCH;
        bench.now_ms += 1_000;
        bench.expire();
    }
    assert!(sent <= LANES_MAX / 2, "{sent}");
    assert!(matches!(bench.send(FIFO, (0..BATCH).map(group).collect()), Outcome::Sent(_)));
}

#[test]
fn deduplication_ids() {
    let id = |number: usize| NewMessage {
        origin: Origin::Client { priority: 0, deduplication: Some(number as u128) },
        ..PLAIN
    };
    let mut bench = Bench::new();
    // One queue alone takes half. Its duplicates are answered, and other queues get on.
    bench.fill(FIFO, DEDUPLICATION_IDS_MAX / 2, id);
    assert!(matches!(bench.send(FIFO, vec![id(0)]), Outcome::Sent(_)));
    assert!(matches!(bench.send(STANDARD, vec![id(0)]), Outcome::Sent(_)));
    assert!(matches!(bench.send(FIFO, vec![PLAIN]), Outcome::Sent(_)));
    // They are forgotten without any traffic.
    bench.now_ms = bench.shard.next_due_ms().expect("ids are forgotten by and by");
    assert!(bench.now_ms < RETENTION_MS);
    bench.expire();
    assert!(matches!(bench.send(FIFO, (0..BATCH).map(id).collect()), Outcome::Sent(_)));
}

#[test]
fn receives_that_can_be_repeated() {
    let in_group = |number: usize| NewMessage { group: Some(number.to_string().into()), ..PLAIN };
    let mut bench = Bench::new();
    for first in [0, ATTEMPTS_MAX] {
        bench.send(FIFO, (first..first + ATTEMPTS_MAX).map(in_group).collect());
    }
    let receive = |bench: &mut Bench, id: usize| {
        bench.now_ms += 1;
        let (max_bytes, attempt) = (u32::MAX, Some(id as u128));
        let receive = Command::Receive { queue: FIFO, max: 1, max_bytes, visibility_ms: None, attempt };
        let Outcome::Received { deliveries, .. } = bench.apply(&receive).0 else { panic!("it was refused") };
        deliveries[0].id
    };
    let repeated = |bench: &Bench| {
        let ids =
            (0..2 * ATTEMPTS_MAX).filter(|id| bench.shard.repeats(FIFO, *id as u128, bench.now_ms).is_some());
        ids.collect::<Vec<_>>()
    };
    // Each is answered, and the last ones can be repeated.
    let taken: Vec<DeliveryId> = (0..=ATTEMPTS_MAX).map(|id| receive(&mut bench, id)).collect();
    assert_eq!(repeated(&bench), Vec::from_iter(1..=ATTEMPTS_MAX));
    assert_eq!(receive(&mut bench, ATTEMPTS_MAX), taken[ATTEMPTS_MAX]);
    // Those whose messages are finished make room.
    bench.apply(&Command::Delete { deliveries: taken, stale: StaleHandle::Refuse });
    let rest = ATTEMPTS_MAX + 1..2 * ATTEMPTS_MAX;
    rest.clone().for_each(|id| _ = receive(&mut bench, id));
    assert_eq!(repeated(&bench), Vec::from_iter(rest));
}

#[test]
fn followers_leave_room_for_deduplication_ids() {
    let id = |number: usize| NewMessage {
        origin: Origin::Client { priority: 0, deduplication: Some(number as u128) },
        ..PLAIN
    };
    let mut bench = Bench::new();
    let follow = |bench: &mut Bench, content| {
        let finished = bench.deliveries.last().copied().expect("a message was received");
        let stale = StaleHandle::Accept;
        bench.apply(&Command::CompleteAndSend { finished, stale, queue: STANDARD, message: PLAIN, content }).0
    };
    bench.send(STANDARD, vec![PLAIN; 2]);
    assert_eq!(bench.receive(STANDARD, 1), 1);
    let first = follow(&mut bench, 1);
    assert!(matches!(first, Outcome::Sent(_)));
    assert_eq!(follow(&mut bench, 1), first);
    bench.fill(FIFO, DEDUPLICATION_IDS_MAX / 2, id);
    // It is done as before, but a repetition is not known as one.
    assert_eq!(bench.receive(STANDARD, 1), 1);
    assert!(matches!(follow(&mut bench, 1), Outcome::Sent(_)));
    assert_eq!(follow(&mut bench, 1), Outcome::Deleted(vec![Deleted::Gone]));
    assert_eq!(bench.shard.sizes().deduplication_ids, DEDUPLICATION_IDS_MAX / 2 + 1);
}

#[test]
fn long_delays_take_no_room_from_returned_messages() {
    let delayed = NewMessage { delay_ms: Some(RETENTION_MS - 1), ..PLAIN };
    let mut bench = Bench::new();
    for _ in 0..RECORDS_CROWDED.div_ceil(2 * BATCH) {
        for queue in [STANDARD, FIFO] {
            assert!(matches!(bench.send(queue, vec![delayed.clone(); BATCH]), Outcome::Sent(_)));
        }
    }
    bench.send(STANDARD, vec![PLAIN]);
    assert_eq!(bench.receive(STANDARD, 1), 1);
    // The lease ends, and the handle still finds its message.
    bench.now_ms = RETENTION_MS / 2;
    bench.expire();
    let delete = Command::Delete { deliveries: bench.deliveries.clone(), stale: StaleHandle::Accept };
    assert_eq!(bench.apply(&delete).0, Outcome::Deleted(vec![Deleted::Done]));
}

#[test]
fn hidden_messages() {
    let delayed = |_| NewMessage { delay_ms: Some(60_000), ..PLAIN };
    let mut bench = Bench::new();
    // One queue alone takes half, and others still get on.
    bench.fill(STANDARD, HIDDEN_MAX / 2, delayed);
    assert!(matches!(bench.send(FIFO, vec![PLAIN]), Outcome::Sent(_)));
    assert_eq!(bench.receive(FIFO, 1), 1);
    // So does the same queue with those that are not delayed.
    assert!(matches!(bench.send(STANDARD, vec![PLAIN]), Outcome::Sent(_)));
    assert_eq!(bench.receive(STANDARD, 1), 1);
    // Once their delays have ended, they cost no more than others, and make room for as many.
    bench.now_ms = 60_000;
    bench.expire();
    assert_eq!(bench.shard.sizes().hidden, 0);
    assert_eq!(bench.shard.sizes().records, 2);
    bench.fill(STANDARD, HIDDEN_MAX / 2, delayed);
    // A queue may have half of what is free in flight. Then its receives are refused, and those of others are not.
    bench.fill(FIFO, HIDDEN_MAX / 4, delayed);
    for _ in 0..(HIDDEN_MAX / 4 + IN_FLIGHT_RESERVE) / 2 / 500 {
        assert_eq!(bench.receive(STANDARD, 500), 500);
    }
    let receive =
        Command::Receive { queue: STANDARD, max: 1, max_bytes: u32::MAX, visibility_ms: None, attempt: None };
    assert_eq!(bench.apply(&receive).0, Outcome::Refused(Refusal::ShardFull));
    assert_eq!(bench.receive(FIFO, 1), 1);
    bench.now_ms = 120_000;
    bench.expire();
    assert_eq!(bench.receive(STANDARD, 16), 16);
}

#[test]
fn delayed_messages_of_many_queues_leave_room_for_receives() {
    let delayed = NewMessage { delay_ms: Some(60_000), ..PLAIN };
    let attributes =
        QueueAttributes::from(QueueSettings { max_delayed: u32::MAX, ..QueueSettings::default() });
    let mut bench = Bench::new();
    // Each takes half of what is free, and the last one the last place.
    for queue in (3..).map(QueueId) {
        let free = HIDDEN_MAX - bench.shard.sizes().hidden;
        if free == 0 {
            break;
        }
        let attributes = attributes.clone();
        let changes = vec![Change::Put { queue, epoch: 0, attributes, rewinds: Vec::new(), redrive: None }];
        bench.apply(&Command::Catalogue { revision: queue.0.into(), is_complete: false, changes });
        bench.fill(queue, free.div_ceil(2), |_| delayed.clone());
    }
    bench.send(STANDARD, vec![PLAIN; 16]);
    assert_eq!(bench.receive(STANDARD, 16), 16);
}

#[test]
fn leases_that_ended() {
    let mut bench = Bench::new();
    let count = HIDDEN_MAX / 4;
    for _ in 0..count / BATCH {
        assert!(matches!(bench.send(STANDARD, vec![PLAIN; BATCH]), Outcome::Sent(_)));
    }
    let mut received = 0;
    while received < count {
        received += bench.receive(STANDARD, 500);
    }
    assert_eq!(bench.shard.sizes().hidden, count);
    bench.now_ms = 30_000;
    bench.expire();
    assert_eq!((bench.shard.sizes().hidden, bench.shard.sizes().records), (0, RETURNED_MAX));
    assert_eq!(bench.receive(STANDARD, 16), 16);
}

#[test]
fn messages_that_wait_for_their_retry() {
    let mut bench = Bench::new();
    let retry_backoff = Some(RetryBackoff { min_seconds: 3_600, max_seconds: 3_600 });
    let attributes = QueueAttributes::from(QueueSettings {
        retry_backoff,
        visibility_timeout_seconds: 1,
        ..QueueSettings::default()
    });
    let changes =
        vec![Change::Put { queue: STANDARD, epoch: 0, attributes, rewinds: Vec::new(), redrive: None }];
    bench.apply(&Command::Catalogue { revision: 2, is_complete: false, changes });
    for _ in 0..=OUT_MAX / BATCH {
        assert!(matches!(bench.send(STANDARD, vec![PLAIN; BATCH]), Outcome::Sent(_)));
    }
    let mut deliveries = Vec::new();
    while bench.receive(STANDARD, 500) > 0 {
        deliveries = vec![bench.deliveries[0]];
        bench.now_ms += 1_000;
        bench.expire();
    }
    assert_eq!(bench.shard.sizes().hidden, OUT_MAX);
    let (_, effects) = bench.apply(&Command::Delete { deliveries, stale: StaleHandle::Accept });
    assert!(effects.woken.contains(&STANDARD));
    assert_eq!(bench.receive(STANDARD, 16), 1);
}

#[test]
fn parked_messages() {
    let mut bench = Bench::new();
    let groups = PARKED_RECORDS_MAX / BATCH + 2;
    for number in 0..groups {
        let message = NewMessage { group: Some(format!("{number}").into()), ..PLAIN };
        assert!(matches!(bench.send(STANDARD, vec![message; BATCH]), Outcome::Sent(_)));
    }
    let fail_all = |bench: &mut Bench| {
        let received = std::iter::repeat_with(|| bench.receive(STANDARD, 500)).take_while(|count| *count > 0);
        assert_eq!(received.sum::<usize>(), groups * BATCH);
        bench.now_ms += 60_000;
        bench.expire();
        bench.shard.sizes().records
    };
    for _ in 1..RECEIVES_IN_FRONT {
        assert_eq!(fail_all(&mut bench), groups * BATCH);
    }
    // The others wait on disk.
    assert_eq!(fail_all(&mut bench), PARKED_RECORDS_MAX - 1);
    fail_all(&mut bench);
}

#[test]
fn messages_of_a_queue() {
    let mut bench = Bench::new();
    let attributes = QueueAttributes::from(QueueSettings {
        max_messages: 3,
        max_in_flight: 2,
        max_delayed: 1,
        ..QueueSettings::default()
    });
    let changes =
        vec![Change::Put { queue: STANDARD, epoch: 0, attributes, rewinds: Vec::new(), redrive: None }];
    bench.apply(&Command::Catalogue { revision: 2, is_complete: false, changes });
    let delayed = NewMessage { delay_ms: Some(60_000), ..PLAIN };
    assert!(matches!(bench.send(STANDARD, vec![delayed.clone()]), Outcome::Sent(_)));
    assert_eq!(bench.send(STANDARD, vec![delayed]), Outcome::Refused(Refusal::TooManyDelayed));
    assert_eq!(bench.send(STANDARD, vec![PLAIN; 3]), Outcome::Refused(Refusal::HeapFull));
    assert!(matches!(bench.send(STANDARD, vec![PLAIN; 2]), Outcome::Sent(_)));
    assert_eq!(bench.send(STANDARD, vec![PLAIN]), Outcome::Refused(Refusal::HeapFull));
    assert_eq!(bench.receive(STANDARD, 16), 2);
    assert_eq!(bench.receive(STANDARD, 16), 0);
}

#[test]
fn a_message_that_takes_the_place_of_another_needs_no_room() {
    let mut bench = Bench::new();
    bench.send(STANDARD, vec![PLAIN; 3]);
    let attributes = QueueAttributes::from(QueueSettings { max_messages: 1, ..QueueSettings::default() });
    let changes =
        vec![Change::Put { queue: STANDARD, epoch: 0, attributes, rewinds: Vec::new(), redrive: None }];
    bench.apply(&Command::Catalogue { revision: 2, is_complete: false, changes });
    bench.receive(STANDARD, 1);
    let (finished, stale) = (bench.deliveries[0], StaleHandle::Refuse);
    let follow = Command::CompleteAndSend { finished, stale, queue: STANDARD, message: PLAIN, content: 0 };
    assert!(matches!(bench.apply(&follow).0, Outcome::Sent(_)));
    assert_eq!(bench.send(STANDARD, vec![PLAIN]), Outcome::Refused(Refusal::HeapFull));
}

#[test]
fn a_repeated_send_is_answered_by_a_queue_that_has_closed() {
    let message =
        |id| vec![NewMessage { origin: Origin::Client { priority: 0, deduplication: Some(id) }, ..PLAIN }];
    let mut bench = Bench::new();
    let first = bench.send(FIFO, message(1));
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
    let attributes = QueueAttributes { kind, closed: true, ..QueueAttributes::default() };
    let changes = vec![Change::Put { queue: FIFO, epoch: 0, attributes, rewinds: Vec::new(), redrive: None }];
    bench.apply(&Command::Catalogue { revision: 2, is_complete: false, changes });
    assert_eq!(bench.send(FIFO, message(1)), first);
    assert_eq!(bench.send(FIFO, message(2)), Outcome::Refused(Refusal::QueueClosed));
}

#[test]
fn a_repeated_send_needs_no_room() {
    let kind = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
    let fifo = QueueAttributes {
        kind,
        settings: QueueSettings { delay_seconds: 900, ..QueueSettings::default() },
        ..QueueAttributes::default()
    };
    let message =
        |id| NewMessage { origin: Origin::Client { priority: 0, deduplication: Some(id) }, ..PLAIN };
    for (attributes, refusal) in [
        (
            QueueAttributes { settings: QueueSettings { max_messages: 2, ..fifo.settings }, ..fifo.clone() },
            Refusal::HeapFull,
        ),
        (
            QueueAttributes { settings: QueueSettings { max_delayed: 2, ..fifo.settings }, ..fifo.clone() },
            Refusal::TooManyDelayed,
        ),
    ] {
        let mut bench = Bench::new();
        let put = |revision, attributes| {
            let change =
                Change::Put { queue: FIFO, epoch: 0, attributes, rewinds: Vec::new(), redrive: None };
            Command::Catalogue { revision, is_complete: false, changes: vec![change] }
        };
        bench.apply(&put(2, attributes));
        let first = bench.send(FIFO, vec![message(1)]);
        assert!(matches!(bench.send(FIFO, vec![message(1), message(2)]), Outcome::Sent(_)));
        assert_eq!(bench.send(FIFO, vec![message(1)]), first);
        assert_eq!(bench.send(FIFO, vec![message(1), message(3)]), Outcome::Refused(refusal));
        bench.apply(&put(
            3,
            QueueAttributes { settings: QueueSettings { max_messages: 1, ..fifo.settings }, ..fifo.clone() },
        ));
        assert_eq!(bench.send(FIFO, vec![message(1)]), first, "it holds more than it may");
        // After its window the id is that of a new message.
        bench.now_ms += DEDUPLICATION_WINDOW_MS;
        bench.apply(&Command::Expire);
        assert_eq!(bench.send(FIFO, vec![message(1)]), Outcome::Refused(Refusal::HeapFull));
    }
}

#[test]
fn bytes_of_a_receive() {
    let mut bench = Bench::new();
    let message = |bytes| NewMessage { bytes, ..PLAIN };
    bench.send(STANDARD, [vec![message(100); 6], vec![message(401), message(1)]].concat());
    let mut receive = |max_bytes| {
        let receive =
            Command::Receive { queue: STANDARD, max: 16, max_bytes, visibility_ms: None, attempt: None };
        match bench.apply(&receive).0 {
            Outcome::Received { deliveries, next_bytes, is_partial: false } => (deliveries, next_bytes),
            other => panic!("a receive answered {other:?}"),
        }
    };
    for (max_bytes, count, next_bytes) in
        [(400, 4, 100), (400, 2, 401), (400, 0, 401), (401, 1, 1), (401, 1, 0)]
    {
        let (deliveries, next) = receive(max_bytes);
        assert_eq!((deliveries.len(), next), (count, next_bytes));
        // What did not fit was not handed out, and does not count as received.
        assert!(deliveries.iter().all(|delivery| delivery.receive_count == 1));
    }
}

#[test]
fn a_rewound_message_that_always_fails_lets_others_pass_on_a_crowded_shard() {
    const REWOUND: QueueId = QueueId(3);
    const OTHER: QueueId = QueueId(4);
    let put = |revision, queue, visibility_timeout_seconds, rewinds| {
        let attributes = QueueAttributes::from(QueueSettings {
            visibility_timeout_seconds,
            rewind_seconds: 60,
            max_in_flight: u32::MAX,
            ..QueueSettings::default()
        });
        let changes = vec![Change::Put { queue, epoch: 0, attributes, rewinds, redrive: None }];
        Command::Catalogue { revision, is_complete: false, changes }
    };
    let mut bench = Bench::new();
    bench.apply(&put(2, OTHER, 30, Vec::new()));
    bench.apply(&put(3, REWOUND, 1, Vec::new()));
    for queue in [STANDARD, OTHER] {
        (0..OUT_MAX / BATCH).for_each(|_| _ = bench.send(queue, vec![PLAIN; BATCH]));
        while bench.receive(queue, 500) > 0 {}
    }
    assert!(bench.shard.sizes().records >= RECORDS_CROWDED);
    bench.send(REWOUND, vec![PLAIN; 2]);
    bench.receive(REWOUND, 1);
    let live = bench.deliveries[0].lane;
    bench.apply(&Command::Delete { deliveries: bench.deliveries.clone(), stale: StaleHandle::Refuse });
    bench.apply(&put(4, REWOUND, 1, vec![cmq_engine::catalogue::Rewind { number: 1, start_ms: 0 }]));
    let has_passed = (0..10).any(|_| {
        bench.now_ms += 1_000;
        assert_eq!(bench.receive(REWOUND, 1), 1);
        bench.deliveries[0].lane == live
    });
    assert!(has_passed);
}
