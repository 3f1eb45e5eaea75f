//! The trash against a naive model: a list of messages for each epoch. A real catalogue decides which epochs there are, and the shard
//! hears of its changes late and merged. Catalogue and shard crash now and then, and a run may begin with engine version 4.

#![allow(clippy::unwrap_used, reason = "in a test a failure may panic")]

mod takes;

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::attributes::{DeduplicationScope, QueueAttributes, QueueId, QueueKind, QueueSettings};
use cmq_engine::browse::Visited;
use cmq_engine::catalogue::{Catalogue, CatalogueCommand, Labels, PutMode, TrashCommand, TrashEntry};
use cmq_engine::command::{Command, NewMessage, Origin, StaleHandle};
use cmq_engine::ledger::RemovalCause;
use cmq_engine::message::{BodyRef, DeliveryId, QueueEpoch};
use cmq_engine::outcome::{Deleted, Outcome, VisibilityChange};
use cmq_engine::row::RowKey;
use cmq_engine::take::Fate;
use cmq_engine::version::{ENGINE_VERSIONS, EngineVersion, TRASH_SINCE};
use proptest::prelude::*;

use super::config;
use super::replica::{Replica, Step};
use super::take::DISCARDED;

const NAMES: [&str; 2] = ["standard", "ordered.fifo"];
const HIDDEN_MS: u64 = 5_000;

#[derive(Clone, Debug)]
enum Op {
    Send {
        queue: usize,
        group: u8,
        count: usize,
        is_delayed: bool,
    },
    Receive {
        queue: usize,
        deletes: bool,
    },
    /// A consumer deletes the message of a lease, or changes its visibility.
    Finish {
        nth: usize,
        hides_ms: Option<u64>,
    },
    /// Gives each so manyth message of an epoch a fate. A move goes to the queue that has its name.
    Take {
        nth: usize,
        visited: Visited,
        stride: usize,
        fate: Fate,
    },
    Raise,
    Create(usize),
    Purge(usize),
    Delete(usize),
    Undo(usize),
    Erase(usize),
    Wait(u64),
    Checkpoint,
    Crash,
}

fn ops() -> impl Strategy<Value = Vec<Op>> {
    let (queue, count) = (0..NAMES.len(), prop_oneof![9 => 1..6_usize, 1 => Just(600)]);
    let send = (queue.clone(), 0..3_u8, count, prop::bool::weighted(0.2));
    let ends = [Fate::Discard, Fate::Erase, Fate::Finish, Fate::FinishIfReady, Fate::MakeReady];
    let fate = prop_oneof![1 => Just(Fate::Discard), 2 => Just(Fate::Move(None)), 3 => prop::sample::select(ends.to_vec())];
    let take = (0..8_usize, prop_oneof![2 => Just(Visited::STORED), 1 => Just(DISCARDED)], 1..4_usize, fate);
    let op = prop_oneof![
        5 => take.prop_map(|(nth, visited, stride, fate)| Op::Take { nth, visited, stride, fate }),
        6 => send.prop_map(|(queue, group, count, is_delayed)| Op::Send { queue, group, count, is_delayed }),
        3 => (queue.clone(), any::<bool>()).prop_map(|(queue, deletes)| Op::Receive { queue, deletes }),
        3 => (0..8_usize, prop::option::of(prop_oneof![Just(0), 0..HIDDEN_MS]))
            .prop_map(|(nth, hides_ms)| Op::Finish { nth, hides_ms }),
        1 => Just(Op::Raise),
        2 => queue.clone().prop_map(Op::Create),
        2 => queue.clone().prop_map(Op::Purge),
        1 => queue.prop_map(Op::Delete),
        3 => (0..8_usize).prop_map(Op::Undo),
        1 => (0..8_usize).prop_map(Op::Erase),
        2 => (0..HIDDEN_MS).prop_map(Op::Wait),
        1 => Just(Op::Checkpoint),
        1 => Just(Op::Crash),
    ];
    prop::collection::vec(op, 1..60)
}

#[derive(Clone, Debug)]
struct Message {
    body: BodyRef,
    group: u8,
    sent_ms: u64,
    delayed_until_ms: u64,
    leased_until_ms: u64,
    /// Of its latest delivery.
    handle: Option<DeliveryId>,
    /// The moments at which it has returned, under engine version 4 each with its entry. Messages of a group that share them have an order.
    way: Vec<(u64, u64)>,
}

struct World {
    catalogue: Catalogue,
    catalogue_rows: BTreeMap<RowKey, Vec<u8>>,
    replica: Replica,
    now_ms: u64,
    index: u64,
    model: BTreeMap<QueueEpoch, Vec<Message>>,
    /// What the trash lanes of each epoch have.
    discarded: BTreeMap<QueueEpoch, Vec<Message>>,
    /// The bodies that the shard has taken and not freed.
    bodies: BTreeSet<BodyRef>,
    /// Whether all messages have come under the newest engine version.
    began_newest: bool,
}

impl World {
    fn new() -> Self {
        Self::with_engine(*ENGINE_VERSIONS.end())
    }

    fn with_engine(engine: u32) -> Self {
        let mut world = Self {
            catalogue: Catalogue::default(),
            catalogue_rows: BTreeMap::new(),
            replica: Replica::new(false),
            now_ms: 1_000_000,
            index: 0,
            model: BTreeMap::new(),
            discarded: BTreeMap::new(),
            bodies: BTreeSet::new(),
            began_newest: engine == *ENGINE_VERSIONS.end(),
        };
        world.raise(engine);
        world.operate(TrashCommand::KeepFor { seconds: 86_400 });
        (0..NAMES.len()).for_each(|queue| world.run(&Op::Create(queue)));
        world
    }

    fn raise(&mut self, number: u32) {
        let version = EngineVersion { number, program: "test".into() };
        self.order(CatalogueCommand::Raise(version.clone()));
        self.apply(Command::Raise(version));
    }

    fn is_newest(&self) -> bool {
        self.catalogue.engine().number > TRASH_SINCE
    }

    fn order(&mut self, command: impl Into<CatalogueCommand>) {
        _ = self.catalogue.apply(&command.into(), self.now_ms);
    }

    fn operate(&mut self, command: TrashCommand) {
        _ = self.catalogue.apply(&command.into(), self.now_ms);
    }

    fn step(&mut self, step: &Step) -> Outcome {
        let (outcome, effects) = self.replica.run(step);
        effects
            .dead_bodies
            .iter()
            .for_each(|body| assert!(self.bodies.remove(body), "{body:?} is freed twice"));
        outcome
    }

    fn apply(&mut self, command: Command) -> Outcome {
        self.index += 1;
        let first_body = BodyRef { index: self.index, position: 0 };
        self.bodies.extend((0..command.bodies()).map(|offset| first_body.later(offset)));
        self.step(&Step::Apply { command, stamp_ms: self.now_ms, first_body })
    }

    fn live(&self, name: &str) -> Option<QueueEpoch> {
        let entry = self.catalogue.queues().find(|entry| &*entry.name == name)?;
        Some(QueueEpoch { queue: entry.id, epoch: entry.epoch })
    }

    fn entry(&self, nth: usize) -> Option<TrashEntry> {
        let count = self.catalogue.trash().count().max(1);
        self.catalogue.trash().nth(nth % count).map(|entry| TrashEntry::clone(entry))
    }

    fn run(&mut self, op: &Op) {
        match *op {
            Op::Send { queue, group, count, is_delayed } => self.send(NAMES[queue], group, count, is_delayed),
            Op::Receive { queue, deletes } => _ = self.receive(NAMES[queue], deletes),
            Op::Finish { nth, hides_ms } => self.finish(nth, hides_ms),
            Op::Take { nth, visited, stride, fate } => self.take(nth, visited, stride, fate),
            Op::Raise => self.raise(*ENGINE_VERSIONS.end()),
            Op::Create(queue) => {
                let fifo = QueueKind::Fifo { deduplication: DeduplicationScope::Queue };
                let kind = if NAMES[queue].ends_with(".fifo") { fifo } else { QueueKind::Standard };
                self.order(CatalogueCommand::Put {
                    name: NAMES[queue].into(),
                    mode: PutMode::Create,
                    attributes: QueueAttributes {
                        kind,
                        settings: QueueSettings {
                            rewind_seconds: 600 * (1 - queue as u32),
                            ..QueueSettings::default()
                        },
                        ..Default::default()
                    },
                    labels: Labels::default(),
                    dead_letter_queue: None,
                    sources_max: 0,
                    owner: None,
                    recreate_wait_ms: 0,
                });
            }
            Op::Purge(queue) => self.order(CatalogueCommand::Purge { name: NAMES[queue].into(), wait_ms: 0 }),
            Op::Delete(queue) => {
                self.order(CatalogueCommand::Delete { name: NAMES[queue].into(), unbinds: false })
            }
            Op::Undo(nth) => {
                let Some(TrashEntry { id, queue, .. }) = self.entry(nth) else { return };
                match self.live(&queue.name) {
                    Some(target) => self.operate(TrashCommand::Return { id, target: target.queue }),
                    None => self.operate(TrashCommand::Restore { id, name: queue.name.clone() }),
                }
            }
            Op::Erase(nth) => {
                self.entry(nth).into_iter().for_each(|it| self.operate(TrashCommand::Erase { id: it.id }))
            }
            Op::Wait(time_ms) => {
                self.now_ms += time_ms;
                self.settle();
                self.step(&Step::CleanUp);
            }
            Op::Checkpoint => self.replica.checkpoint(),
            Op::Crash => self.crash(),
        }
    }

    fn crash(&mut self) {
        self.replica.crash();
        for (key, row) in self.catalogue.checkpoint() {
            self.catalogue_rows.remove(&key);
            self.catalogue_rows.extend(row.map(|row| (key, row)));
        }
        let before = std::mem::take(&mut self.catalogue);
        self.catalogue_rows.iter().for_each(|(key, row)| self.catalogue.restore(key, row).unwrap());
        assert_eq!(self.catalogue.export(), before.export());
        assert_eq!(self.catalogue.changes_since(0, usize::MAX), before.changes_since(0, usize::MAX));
    }

    fn send(&mut self, name: &str, group: u8, count: usize, is_delayed: bool) {
        self.settle();
        let Some(epoch) = self.live(name) else { return };
        let delay_ms = if is_delayed { HIDDEN_MS } else { 0 };
        let has_group = group > 0 || name.ends_with(".fifo");
        let message = NewMessage {
            bytes: 10,
            delay_ms: Some(delay_ms),
            group: has_group.then(|| group.to_string().into()),
            has_head: false,
            origin: Origin::Client { priority: 0, deduplication: None },
        };
        let outcome = self.apply(Command::Send { queue: epoch.queue, messages: vec![message; count] });
        let Outcome::Sent(bodies) = outcome else { panic!("{outcome:?}") };
        let (sent_ms, delayed_until_ms) = (self.now_ms, self.now_ms + delay_ms);
        let sent = |body| Message {
            body,
            group,
            sent_ms,
            delayed_until_ms,
            leased_until_ms: 0,
            handle: None,
            way: Vec::new(),
        };
        self.model.entry(epoch).or_default().extend(bodies.into_iter().map(sent));
    }

    fn receive(&mut self, name: &str, deletes: bool) -> usize {
        self.settle();
        let Some(epoch) = self.live(name) else { return 0 };
        let (queue, visibility_ms) = (epoch.queue, Some(HIDDEN_MS));
        let outcome = self.apply(Command::Receive {
            queue,
            max: 200,
            max_bytes: 1 << 20,
            visibility_ms,
            attempt: None,
        });
        let Outcome::Received { deliveries, .. } = outcome else { panic!("{outcome:?}") };
        let (messages, now_ms) = (self.model.entry(epoch).or_default(), self.now_ms);
        for delivery in &deliveries {
            let at = messages.iter().position(|it| it.body == delivery.body).expect("it is in this queue");
            let message = &messages[at];
            assert_eq!(delivery.sent_ms, message.sent_ms, "a message keeps its age");
            assert!(message.delayed_until_ms.max(message.leased_until_ms) <= now_ms, "{message:?} is hidden");
            let is_ahead = |it: &Message| (it.group, &it.way) == (message.group, &message.way);
            let is_passed = messages[..at].iter().any(|it| is_ahead(it) && it.leased_until_ms <= now_ms);
            assert!(!is_passed || !name.ends_with(".fifo"), "{message:?} is out of order");
            (messages[at].leased_until_ms, messages[at].handle) = (now_ms + HIDDEN_MS, Some(delivery.id));
        }
        if deletes && !deliveries.is_empty() {
            messages.retain(|it| deliveries.iter().all(|delivery| delivery.body != it.body));
            let deliveries = deliveries.iter().map(|delivery| delivery.id).collect();
            self.apply(Command::Delete { deliveries, stale: StaleHandle::Refuse });
        }
        deliveries.len()
    }

    /// Uses a handle whose queue exists, wherever its message is now.
    fn finish(&mut self, nth: usize, hides_ms: Option<u64>) {
        self.settle();
        let mut leases = Vec::new();
        for (epoch, messages) in self.model.iter().filter(|(epoch, _)| self.catalogue.has(epoch.queue)) {
            let leased = messages.iter().enumerate().filter(|(_, it)| it.leased_until_ms > self.now_ms);
            leases.extend(leased.filter_map(|(at, it)| Some((*epoch, at, it.handle?))));
        }
        leases.retain(|_| self.is_newest());
        let Some(&(epoch, at, handle)) = leases.get(nth % leases.len().max(1)) else { return };
        let (is_live, stale) = (self.replica.shard.epoch(epoch.queue) == Some(epoch), StaleHandle::Refuse);
        if let Some(hides_ms) = hides_ms {
            let outcome =
                self.apply(Command::ChangeVisibility { deliveries: vec![(handle, hides_ms)], stale });
            let verdict = if is_live { VisibilityChange::Done } else { VisibilityChange::Missing };
            assert_eq!(outcome, Outcome::VisibilityChanged(vec![verdict]));
            if is_live {
                self.model.get_mut(&epoch).unwrap()[at].leased_until_ms = self.now_ms + hides_ms;
            }
        } else {
            let outcome = self.apply(Command::Delete { deliveries: vec![handle], stale });
            assert_eq!(outcome, Outcome::Deleted(vec![if is_live { Deleted::Done } else { Deleted::Gone }]));
            self.model.get_mut(&epoch).unwrap().remove(at);
        }
    }

    fn hear_catalogue(&mut self) {
        let (revision, is_complete, changes) =
            self.catalogue.changes_since(self.replica.shard.revision(), usize::MAX);
        self.apply(Command::Catalogue { revision, is_complete, changes });
    }

    /// A queue counts what it holds, and what is returning to it.
    fn check_counts(&self) {
        let (shard, held) =
            (&self.replica.shard, |epoch| self.model.get(&epoch).map_or(0, |it| it.len() as u64));
        for epoch in NAMES.iter().filter_map(|name| self.live(name)) {
            let returning = self.catalogue.trash().filter(|entry| entry.returns_to == Some(epoch.queue));
            let expected = held(epoch) + returning.map(|entry| held(entry.epoch())).sum::<u64>();
            let counts = shard.counts(epoch.queue).unwrap();
            assert_eq!(counts.active + counts.in_flight + counts.delayed, expected, "{epoch:?}");
            assert_eq!([counts.oldest_ms.is_some(), shard.expiry(epoch.queue).is_some()], [expected > 0; 2]);
            assert!(shard.ledger(epoch.queue).unwrap().balances(expected));
            let oldest_ms = self.model.get(&epoch).and_then(|own| own.iter().map(|it| it.sent_ms).min());
            if self.began_newest && oldest_ms.is_some() {
                assert!(counts.oldest_ms <= oldest_ms, "{counts:?} hides a message of {oldest_ms:?}");
            }
        }
    }

    /// Lets the shard hear of the catalogue and do what is due. At each step it must hold what the model holds.
    fn settle(&mut self) {
        self.hear_catalogue();
        for steps in 0.. {
            if self.replica.shard.next_due_ms().is_none_or(|due_ms| due_ms > self.now_ms) {
                break;
            }
            self.check_counts();
            assert!(steps < 1_000, "something is due for ever");
            self.apply(Command::Expire);
        }
        let trash = Vec::from_iter(self.catalogue.trash().cloned());
        let live = Vec::from_iter(NAMES.iter().filter_map(|name| self.live(name)));
        self.model.retain(|epoch, _| live.contains(epoch) || trash.iter().any(|it| it.epoch() == *epoch));
        self.discarded.retain(|epoch, _| self.model.contains_key(epoch));
        self.check_discarded();
        for entry in &trash {
            if let Some(target) = live.iter().find(|live| Some(live.queue) == entry.returns_to) {
                let mut returned = self.take_ready(entry);
                // The lease of a predecessor ends.
                returned
                    .iter_mut()
                    .filter(|_| target.queue != entry.queue.id)
                    .for_each(|it| it.leased_until_ms = 0);
                self.model.entry(*target).or_default().extend(returned);
            }
        }
        self.check_counts();
        let (shard, held) =
            (&self.replica.shard, |epoch| self.model.get(&epoch).map_or(0, |it| it.len() as u64));
        for epoch in trash.iter().map(|entry| entry.epoch()) {
            let trashed = shard.trashed(epoch).unwrap_or_default();
            assert_eq!(trashed.messages, held(epoch), "{epoch:?} in the trash");
            assert!(trashed.ledger.balances(trashed.messages));
        }
        assert!(shard.trash().all(|epoch| trash.iter().any(|entry| entry.epoch() == epoch)));
    }

    /// Takes the messages of an entry. Engine version 4 leaves those that something hides or holds up.
    fn take_ready(&mut self, entry: &TrashEntry) -> Vec<Message> {
        let takes_all = self.is_newest();
        let (messages, now_ms) = (self.model.entry(entry.epoch()).or_default(), self.now_ms);
        let is_fifo = entry.queue.attributes.kind != QueueKind::Standard;
        let mut held_up =
            BTreeSet::from_iter(messages.iter().filter(|it| it.leased_until_ms > now_ms).map(|it| it.group));
        let is_ready = |message: &mut Message| {
            let is_hidden = message.delayed_until_ms.max(message.leased_until_ms) > now_ms;
            held_up.extend(is_hidden.then_some(message.group));
            takes_all || !(is_hidden || is_fifo && held_up.contains(&message.group))
        };
        let mut ready = Vec::from_iter(messages.extract_if(.., is_ready));
        ready
            .iter_mut()
            .for_each(|message| message.way.push((self.index, if takes_all { 0 } else { entry.id })));
        ready
    }

    /// Consumes all that is live or returning, erases the rest, and finds nothing left.
    fn end(mut self) {
        self.run(&Op::Wait(HIDDEN_MS));
        for (queue, name) in NAMES.into_iter().enumerate() {
            while self.receive(name, true) > 0 {}
            assert!(self.live(name).is_none_or(|epoch| self.model[&epoch].is_empty()));
            self.run(&Op::Delete(queue));
        }
        self.crash();
        while self.entry(0).is_some() {
            self.run(&Op::Erase(0));
        }
        self.settle();
        while self.replica.shard.has_remains() {
            self.step(&Step::CleanUp);
        }
        self.replica.checkpoint();
        self.replica.assert_empty();
        assert_eq!(self.bodies, BTreeSet::new());
    }
}

fn check(engine: u32, ops: &[Op]) {
    let mut world = World::with_engine(engine);
    ops.iter().for_each(|op| world.run(op));
    world.end();
}

proptest! {
    #![proptest_config(config(400))]

    #[test]
    fn the_trash_agrees_with_the_model(engine in TRASH_SINCE..=*ENGINE_VERSIONS.end(), ops in ops(), is_scaled_down: bool) {
        #[cfg(feature = "test-faults")]
        cmq_engine::faults::scale_down(is_scaled_down);
        check(engine, &ops);
        #[cfg(feature = "test-faults")]
        cmq_engine::faults::scale_down(false);
    }
}

#[cfg(feature = "test-faults")]
#[test]
fn the_model_finds_each_planted_bug() {
    use cmq_engine::faults::Fault::{
        TrashDelivers, TrashFiledLate, TrashIgnoresDeletes, TrashStays, UndoDropsOrigin, UndoForgetsLeases,
    };
    use cmq_engine::faults::activate;
    let send = |group| Op::Send { queue: 1, group, count: 3, is_delayed: false };
    let (receive, delete) = (Op::Receive { queue: 1, deletes: false }, Op::Finish { nth: 0, hides_ms: None });
    let ops = [send(1), receive, send(2), Op::Purge(1), Op::Wait(1), delete.clone(), Op::Undo(0), delete];
    check(*ENGINE_VERSIONS.end(), &ops);
    for fault in
        [TrashFiledLate, UndoDropsOrigin, TrashDelivers, TrashStays, UndoForgetsLeases, TrashIgnoresDeletes]
    {
        activate(Some(fault));
        let is_found = std::panic::catch_unwind(|| check(*ENGINE_VERSIONS.end(), &ops)).is_err();
        activate(None);
        assert!(is_found, "{fault:?}");
    }
}

#[test]
fn messages_in_the_trash_take_no_budget_and_expire_without_a_second_count() {
    let mut world = World::new();
    world.settle();
    let empty = world.replica.shard.sizes();
    world.send(NAMES[1], 1, 5, true);
    world.run(&Op::Purge(1));
    world.settle();
    assert_eq!(world.replica.shard.sizes(), empty);
    assert_eq!(world.bodies.len(), 5);
    world.now_ms += u64::from(QueueAttributes::default().settings.retention_seconds) * 1_000;
    world.model.clear();
    world.settle();
    let lanes = Vec::from_iter(world.replica.shard.all_trash_lanes().map(|(_, lanes)| lanes.expired));
    assert_eq!((lanes, world.bodies.len()), (vec![5], 5));
    world.now_ms += 86_400_000;
    world.settle();
    assert_eq!(world.bodies.len(), 0);
    let removals = world.replica.shard.removals();
    assert_eq!((removals.of(RemovalCause::Purged).messages, removals.messages()), (5, 5));
}

#[test]
fn undone_messages_behind_a_newer_one_show_their_age_and_leave_the_counts_when_they_expire() {
    const HOUR_MS: u64 = 3_600_000;
    for (queue, group, is_delayed) in
        [(0, 0, false), (0, 0, true), (0, 1, false), (1, 1, false), (1, 1, true)]
    {
        let mut world = World::new();
        let sent_ms = world.now_ms;
        world.send(NAMES[queue], group, 30, false);
        world.run(&Op::Wait(90 * HOUR_MS));
        world.run(&Op::Purge(queue));
        world.send(NAMES[queue], group, 1, is_delayed);
        [Op::Undo(0), Op::Wait(1), Op::Checkpoint, Op::Crash].iter().for_each(|op| world.run(op));
        let epoch = world.live(NAMES[queue]).unwrap();
        let oldest_ms = |world: &World| world.replica.shard.counts(epoch.queue).unwrap().oldest_ms;
        assert_eq!(oldest_ms(&world), Some(sent_ms));
        assert_eq!(world.replica.shard.expiry(epoch.queue).unwrap().at_ms, sent_ms + 96 * HOUR_MS);

        world.now_ms = sent_ms + 96 * HOUR_MS;
        (0..2).for_each(|_| _ = world.apply(Command::Expire));
        world.model.get_mut(&epoch).unwrap().truncate(1);
        world.settle();
        assert_eq!(oldest_ms(&world), Some(sent_ms + 90 * HOUR_MS));
        assert_eq!(world.replica.shard.removals().of(RemovalCause::Expired).messages, 30);
        world.end();
    }
}

#[test]
fn a_deletion_is_reported_until_its_messages_are_back() {
    for is_created_again in [false, true] {
        let mut world = World::new();
        world.send(NAMES[0], 0, 5, false);
        world.run(&Op::Delete(0));
        if is_created_again {
            world.run(&Op::Create(0));
        }
        world.settle();
        let reported = |world: &World| {
            Vec::from_iter(world.replica.shard.deleted_queues().map(|it| (it.queue, it.messages)))
        };
        assert_eq!(reported(&world), [(QueueId(0), 5)]);
        world.run(&Op::Undo(0));
        assert_eq!(world.receive(NAMES[0], true), 5);
        assert_eq!(reported(&world), []);
    }
}

#[test]
fn a_group_that_is_in_two_entries_returns_in_its_order() {
    let mut world = World::new();
    for _ in 0..2 {
        (0..3).for_each(|_| world.send(NAMES[1], 1, 600, false));
        world.run(&Op::Purge(1));
    }
    world.run(&Op::Undo(1));
    world.run(&Op::Undo(0));
    assert_eq!(world.receive(NAMES[1], true), 200);
    world.end();
}

#[test]
fn a_handle_works_while_its_message_is_on_its_way_back() {
    let mut world = World::new();
    world.send(NAMES[0], 0, 2, false);
    world.receive(NAMES[0], false);
    let epoch = world.live(NAMES[0]).unwrap();
    let [first, second] = [0, 1].map(|at| world.model[&epoch][at].handle.unwrap());
    world.run(&Op::Purge(0));
    world.run(&Op::Undo(0));
    world.hear_catalogue();
    let stale = StaleHandle::Refuse;
    let deleted = world.apply(Command::Delete { deliveries: vec![first], stale });
    let released = world.apply(Command::ChangeVisibility { deliveries: vec![(second, 0)], stale });
    assert_eq!(deleted, Outcome::Deleted(vec![Deleted::Done]));
    assert_eq!(released, Outcome::VisibilityChanged(vec![VisibilityChange::Done]));
    let messages = world.model.get_mut(&epoch).unwrap();
    messages.remove(0);
    messages[0].leased_until_ms = 0;
    assert_eq!(world.receive(NAMES[0], true), 1);
}

#[test]
fn a_handle_from_before_an_undo_deletes_and_sends_in_one_step() {
    let mut world = World::new();
    world.send(NAMES[0], 0, 1, false);
    world.receive(NAMES[0], false);
    let epoch = world.live(NAMES[0]).unwrap();
    let finished = world.model[&epoch][0].handle.unwrap();
    [Op::Purge(0), Op::Undo(0), Op::Wait(1)].iter().for_each(|op| world.run(op));
    let message = NewMessage {
        bytes: 1,
        delay_ms: None,
        group: None,
        has_head: false,
        origin: Origin::Client { priority: 0, deduplication: None },
    };
    let follow = Command::CompleteAndSend {
        finished,
        stale: StaleHandle::Refuse,
        queue: epoch.queue,
        message,
        content: 1,
    };
    assert!(matches!(world.apply(follow), Outcome::Sent(_)));
    let counts = world.replica.shard.counts(epoch.queue).unwrap();
    assert_eq!((counts.active, counts.delayed), (1, 0));
}
