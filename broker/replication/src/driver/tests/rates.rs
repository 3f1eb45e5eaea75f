//! `receivesPerSecond` on one node. Time passes only as far as the driver asks for a turn, so a missing timer shows.

use super::*;
use crate::requests::throttle::Throttles;

const QUEUE: QueueId = QueueId(0);
const LONG_MS: u64 = 20_000;
/// At one message a second, when the second one may follow the first.
const NEXT_TOKEN_MS: u64 = 901;

/// A consumer, and how many messages it got.
type Served = (u64, usize);

pub(super) fn limit(mode: PutMode, kind: QueueKind, receives_per_second: Option<u32>) -> CatalogueCommand {
    let mut command = creation("q");
    if let CatalogueCommand::Put { mode: own, attributes, .. } = &mut command {
        (*own, attributes.kind, attributes.settings.receives_per_second) = (mode, kind, receives_per_second);
    }
    command
}

fn poll(consumer: u64, max: u16, wait_ms: u64) -> Input<u64> {
    let receive = Receive { queue: QUEUE, max, wait_ms, visibility_ms: None, attempt: None };
    Input::Request(consumer, Request::Receive { ticket: consumer, receive })
}

impl Bench {
    /// A backlog on each shard.
    fn with_rate(shards: u16, rate: u32) -> Self {
        let mut bench = Self::new(shards);
        bench.ask(Request::Catalogue(limit(PutMode::Create, QueueKind::Standard, Some(rate))));
        (0..shards).for_each(|_| bench.send(QUEUE, 1_000, 0));
        bench
    }

    /// Turns until receives are answered, or the clock shows `until_ms`.
    fn serve(&mut self, mut inputs: Vec<Input<u64>>, until_ms: u64) -> Vec<Served> {
        let mut served = Vec::new();
        loop {
            let output = self.turn(std::mem::take(&mut inputs));
            for (consumer, reply) in output.replies {
                match reply {
                    Reply::Received(messages) => served.push((consumer, messages.len())),
                    other => assert!(matches!(other, Reply::Catalogue(Ok(_))), "{other:?}"),
                }
            }
            if let Some((batch, _)) = output.batch {
                inputs.push(self.write(batch));
            } else if served.is_empty()
                && let Some(wake_ms) = self.driver.next_wake_ms().filter(|wake_ms| *wake_ms <= until_ms)
            {
                self.world.monotonic_ms = self.world.monotonic_ms.max(wake_ms);
            } else {
                return served;
            }
        }
    }

    fn entries(&self) -> u64 {
        self.driver.replicas().map(|replica| replica.applied).sum()
    }
}

#[test]
fn consumers_share_the_rate_in_turn_on_any_number_of_shards() {
    for (shards, rate) in [(1, 1), (1, 20), (3, 1), (3, 20), (3, 150)] {
        let (mut bench, mut got) = (Bench::with_rate(shards, rate), [0; 5]);
        let mut polls = Vec::from_iter((0..5).map(|ticket| poll(ticket, 1, LONG_MS)));
        let mut tickets = [0, 1, 2, 3, 4];
        while let served = bench.serve(std::mem::take(&mut polls), 5_000)
            && !served.is_empty()
        {
            for (ticket, messages) in served {
                let consumer = tickets.iter().position(|own| *own == ticket).unwrap();
                got[consumer] += messages as u32;
                tickets[consumer] = tickets.into_iter().max().unwrap() + 1;
                polls.push(poll(tickets[consumer], 1, LONG_MS));
            }
        }
        assert_eq!(got.iter().sum::<u32>(), (51 * rate).div_ceil(10), "{shards} shards at {rate}: {got:?}");
        assert!(
            got.iter().all(|messages| messages.abs_diff(got[0]) <= 1),
            "{shards} shards at {rate}: {got:?}"
        );
    }
}

#[test]
fn without_a_token_a_short_poll_is_empty_and_a_long_poll_writes_nothing() {
    for shards in [1, 3] {
        let mut bench = Bench::with_rate(shards, 1);
        assert_eq!(bench.serve(vec![poll(1, 10, 0)], 0), [(1, 1)]);
        let entries = bench.entries();
        assert_eq!(bench.serve(vec![poll(2, 10, 0)], 0), [(2, 0)]);
        assert_eq!(bench.serve(vec![poll(3, 10, 500), poll(4, 10, LONG_MS)], LONG_MS), [(3, 0)]);
        assert_eq!(bench.serve(Vec::new(), NEXT_TOKEN_MS - 1), []);
        assert_eq!(bench.entries(), entries);
        assert_eq!(bench.serve(Vec::new(), NEXT_TOKEN_MS), [(4, 1)]);
    }
}

#[test]
fn a_short_poll_does_not_take_the_token_that_a_long_poll_waited_for() {
    let mut bench = Bench::with_rate(3, 1);
    assert_eq!(bench.serve(vec![poll(1, 1, 0), poll(2, 1, LONG_MS)], 0), [(1, 1)]);
    bench.serve(Vec::new(), 0);
    bench.world.monotonic_ms = NEXT_TOKEN_MS;
    assert_eq!(bench.serve(vec![poll(3, 1, 0)], NEXT_TOKEN_MS), [(3, 0), (2, 1)]);
}

#[test]
fn a_raised_lowered_or_removed_rate_takes_effect_at_once() {
    let change =
        |rate| Input::Request(0, Request::Catalogue(limit(PutMode::Update, QueueKind::Standard, rate)));
    for shards in [1, 3] {
        let mut bench = Bench::with_rate(shards, 1);
        assert_eq!(bench.serve(vec![poll(1, 10, 0), poll(2, 10, LONG_MS)], 0), [(1, 1)]);
        assert_eq!(bench.serve(vec![change(Some(1_000))], 0), [(2, 10)]);
        assert_eq!(bench.serve(vec![change(Some(20))], 0), []);
        assert_eq!(bench.serve(vec![poll(3, 10, 0), poll(4, 10, LONG_MS)], 0), [(3, 2)]);
        assert_eq!(bench.serve(vec![change(None)], 0), [(4, 10)]);
    }
}

#[test]
fn a_node_that_has_missed_deliveries_learns_of_them_by_one_entry() {
    let mut bench = Bench::with_rate(1, 1);
    bench.receive(QUEUE);
    // As after a snapshot.
    bench.driver.shared.throttles = Throttles::default();
    let entries = bench.entries();
    assert_eq!(bench.serve(vec![poll(1, 1, LONG_MS)], NEXT_TOKEN_MS), [(1, 1)]);
    assert_eq!(bench.entries(), entries + 2);
}

#[test]
fn a_repeated_attempt_needs_no_token_and_takes_none() {
    let (mut bench, kind) = (Bench::new(3), QueueKind::Fifo { deduplication: DeduplicationScope::Queue });
    bench.ask(Request::Catalogue(limit(PutMode::Create, kind, Some(1))));
    for group in ["a", "b"] {
        bench.send_like(QUEUE, 1, NewMessage { group: Some(group.into()), ..MESSAGE });
    }
    for ticket in 1..=3 {
        let receive = Receive { queue: QUEUE, max: 1, wait_ms: 0, visibility_ms: None, attempt: Some(7) };
        assert_eq!(bench.serve(vec![Input::Request(1, Request::Receive { ticket, receive })], 0), [(1, 1)]);
    }
    assert_eq!(bench.serve(vec![poll(4, 1, LONG_MS)], NEXT_TOKEN_MS), [(4, 1)]);
}

#[test]
fn tokens_follow_a_manual_clock() {
    let mut bench = Bench::with_rate(3, 1);
    bench.driver.shared.config.is_clock_manual = true;
    bench.receive(QUEUE);
    assert_eq!(bench.serve(vec![poll(1, 1, LONG_MS)], LONG_MS), []);
    bench.world.wall_ms += NEXT_TOKEN_MS;
    assert_eq!(bench.serve(Vec::new(), LONG_MS), [(1, 1)]);
}

#[test]
fn an_idle_queue_is_not_at_its_rate() {
    let mut bench = Bench::with_rate(3, 1);
    assert!(!bench.driver.is_at_rate(QUEUE));
    bench.receive(QUEUE);
    assert!(bench.driver.is_at_rate(QUEUE));
    bench.serve(Vec::new(), 2_000);
    assert!(!bench.driver.is_at_rate(QUEUE));
}
