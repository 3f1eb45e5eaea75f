//! A job that atomic sends bring back to a FIFO queue is no duplicate of itself, and other duplicates stay so.

use cmq_engine::limits::DEDUPLICATION_WINDOW_MS;
use cmq_engine::message::BodyRef;
use cmq_engine::version::EngineVersion;

use super::*;

const OTHER_FIFO: usize = 7;

impl World {
    fn with_jobs(engine: u32) -> Self {
        let mut world = Self::new();
        world.raise_to(engine);
        for slot in [PLAIN, FIFO, OTHER_FIFO] {
            world.put(slot, |attributes| attributes.settings.retention_seconds = 3_600);
        }
        world
    }

    fn raise_to(&mut self, number: u32) {
        self.apply(Command::Raise(EngineVersion { number, program: "test".into() }));
    }

    /// Finishes the next message of `from` with one in `to`, as a broker proposes it, and repeats that. Answers whether it is stored.
    fn hand_on(&mut self, from: usize, to: usize, id: u128) -> bool {
        let (finished, queue, held) = (self.receive(from, 1).0[0].id, self.queue(to), self.held());
        let mut message = job(to, id).remove(0);
        let may_propose = |id: &u128| self.replica.shard.may_propose_id(&finished, queue, *id);
        message.set_deduplication(message.deduplication().filter(may_propose));
        let command =
            Command::CompleteAndSend { finished, stale: StaleHandle::Refuse, queue, message, content: 0 };
        let sent: Vec<BodyRef> = match self.apply(command.clone()).0 {
            Outcome::Sent(sent) => sent,
            other => panic!("an atomic send answered {other:?}"),
        };
        self.checkpoint_and_crash();
        assert_eq!(self.apply(command).0, Outcome::Sent(sent));
        self.held() == held
    }

    fn held(&self) -> u64 {
        let shard = &self.replica.shard;
        shard.queues().map(|queue| crate::model::world::held(shard, queue)).sum()
    }
}

fn job(slot: usize, id: u128) -> Vec<NewMessage> {
    if is_fifo(slot) {
        vec![NewMessage {
            origin: Origin::Client { priority: 0, deduplication: Some(id) },
            ..in_group("g", 1).remove(0)
        }]
    } else {
        plain(1)
    }
}

/// The queues and deduplication ids by which a job comes back to `FIFO` and the id 1.
const ROUNDS: [&[(usize, u128)]; 4] = [
    &[(FIFO, 1)],
    &[(FIFO, 2), (FIFO, 1)],
    &[(PLAIN, 0), (PLAIN, 0), (FIFO, 1)],
    &[(OTHER_FIFO, 1), (PLAIN, 0), (FIFO, 1)],
];

#[test]
fn a_job_goes_round_for_longer_than_the_window_whenever_the_engine_is_raised() {
    for round in ROUNDS {
        for raised_after in (0..4).chain([usize::MAX]) {
            let (mut world, mut from) = (World::with_jobs(if raised_after == 0 { 6 } else { 5 }), FIFO);
            world.send(FIFO, job(FIFO, 1));
            for (hop, &(to, id)) in round.iter().cycle().take(18).enumerate() {
                if hop == raised_after {
                    world.raise_to(6);
                }
                assert!(world.hand_on(from, to, id), "hop {hop} of {round:?}, raised after {raised_after}");
                (from, world.now_ms) = (to, world.now_ms + DEDUPLICATION_WINDOW_MS / 7);
            }
            world.finish();
        }
    }
}

#[test]
fn the_duplicate_of_another_job_is_dropped_wherever_that_is_by_now() {
    let mut world = World::with_jobs(6);
    world.send(FIFO, job(FIFO, 1));
    world.send(FIFO, job(FIFO, 2));
    assert!(!world.hand_on(FIFO, FIFO, 2), "it waits in the queue");
    assert!(world.hand_on(FIFO, OTHER_FIFO, 2));
    world.send(PLAIN, plain(2));
    assert!(!world.hand_on(PLAIN, FIFO, 2), "it has gone on");
    world.take_and_delete(OTHER_FIFO, 1);
    assert!(!world.hand_on(PLAIN, OTHER_FIFO, 2), "it is done");
    world.finish();
}

#[test]
fn a_job_that_was_put_back_still_keeps_its_duplicates_out() {
    for engine in [5, 6] {
        let mut world = World::with_jobs(engine);
        world.send(PLAIN, plain(2));
        assert!(world.hand_on(PLAIN, FIFO, 1) && world.hand_on(FIFO, FIFO, 1));
        assert!(!world.hand_on(PLAIN, FIFO, 1));
        world.send(FIFO, job(FIFO, 1));
        assert_eq!(world.held(), 1);
        world.finish();
    }
}

#[test]
fn a_job_comes_back_from_a_dead_letter_queue() {
    let dead = dead_letter_slot(FIFO).unwrap();
    for way_back in [&[FIFO][..], &[PLAIN, FIFO]] {
        let (mut world, mut from) = (World::with_jobs(6), dead);
        world.put_with_dead_letters(FIFO, DeadLetterRule::MaxReceiveCount(1));
        world.send(FIFO, job(FIFO, 1));
        assert!(world.hand_on(FIFO, FIFO, 1));
        world.receive(FIFO, 1);
        world.now_ms += 30_000;
        assert!(world.receive(FIFO, 1).0.is_empty());
        for &to in way_back {
            assert!(world.hand_on(from, to, 1), "{way_back:?}");
            from = to;
        }
        world.finish();
    }
}

#[test]
fn a_refusal_leaves_the_job_where_it_is() {
    let mut world = World::with_jobs(6);
    world.put(FIFO, |attributes| attributes.settings.max_messages = 1);
    world.send(FIFO, job(FIFO, 1));
    assert!(world.hand_on(FIFO, FIFO, 1), "it takes its own place");
    assert!(world.hand_on(FIFO, PLAIN, 0));
    world.send(FIFO, job(FIFO, 2));
    let (finished, queue, message) =
        (world.receive(PLAIN, 1).0[0].id, world.queue(FIFO), job(FIFO, 1).remove(0));
    let back = Command::CompleteAndSend { finished, stale: StaleHandle::Refuse, queue, message, content: 0 };
    assert_eq!((world.apply(back).0, world.held()), (Outcome::Refused(Refusal::HeapFull), 2));
    world.finish();
}

#[test]
fn engine_version_5_applies_an_atomic_send_as_its_release_did() {
    let mut world = World::with_jobs(5);
    world.send(FIFO, job(FIFO, 1));
    let (finished, queue, message) =
        (world.receive(FIFO, 1).0[0].id, world.queue(FIFO), job(FIFO, 1).remove(0));
    world.apply(Command::CompleteAndSend {
        finished,
        stale: StaleHandle::Refuse,
        queue,
        message,
        content: 0,
    });
    assert_eq!(world.held(), 0);
    world.finish();
}

#[test]
fn each_round_of_a_job_counts_against_the_memory_budget() {
    let mut world = World::with_jobs(6);
    let is_charged = |world: &mut World, from, to| {
        let finished = world.receive(from, 1).0[0].id;
        let id = world.replica.shard.id_to_admit(&finished, &job(to, 1)[0], 0);
        world
            .apply(Command::ChangeVisibility { deliveries: vec![(finished, 0)], stale: StaleHandle::Refuse });
        world.hand_on(from, to, 1);
        id.is_some_and(|id| id != 1)
    };
    world.send(PLAIN, plain(1));
    let hops = [(PLAIN, PLAIN), (PLAIN, FIFO), (FIFO, FIFO), (FIFO, PLAIN), (PLAIN, PLAIN)];
    assert_eq!(hops.map(|(from, to)| is_charged(&mut world, from, to)), [false, true, true, false, true]);
    world.finish();
}
