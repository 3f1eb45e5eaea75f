//! Two replicas and the model, run in lock-step.

use std::collections::BTreeMap;

use cmq_engine::attributes::QueueId;
use cmq_engine::browse::{MessageView, Visited};
use cmq_engine::catalogue::{Change, Redrive, Rewind};
use cmq_engine::command::{Command, StaleHandle};
use cmq_engine::ledger::RemovalCause;
use cmq_engine::limits::{PRIORITY_MAX, REWINDS_MAX};
use cmq_engine::message::{BodyRef, DeliveryId, QueueEpoch};
use cmq_engine::outcome::{Delivery, Effects, Handled, Outcome};
use cmq_engine::row::RowKey;
use cmq_engine::shard::{Counts, Shard};
use cmq_engine::take::Fate;
use cmq_engine::version::EngineVersion;

use crate::model::reference::Model;
use crate::model::replica::{Replica, Step, assert_same};
use crate::model::workload::{self, Op, SLOTS};

/// Expires that may be needed until nothing is due: more means that time does not get on.
const EXPIRES_MAX: usize = 2_000;

/// Longer than any retention, delay, lease or window of the workload.
const OUTLIVES_ALL_MS: u64 = 10_000_000;
/// The longest time for which the workload keeps trash.
const OUTLIVES_TRASH_MS: u64 = 86_400_000;

pub(crate) struct World {
    pub(crate) model: Model,
    pub(crate) replica: Replica,
    pub(crate) witness: Replica,
    slots: [Option<QueueId>; SLOTS],
    changes: Vec<Option<Change>>,
    /// What was sent before is out of the reach of rewinds.
    floors_ms: [u64; SLOTS],
    /// What the latest take in each place had to choose from.
    pub(crate) walked: [Vec<MessageView>; SLOTS],
    next_queue: u32,
    revision: u64,
    index: u64,
    pub(crate) now_ms: u64,
}

/// Appends a rewind to the latest ones, as the catalogue does.
fn note(rewinds: &mut Vec<Rewind>, start_ms: u64) {
    rewinds.push(Rewind { number: rewinds.last().map_or(0, |last| last.number) + 1, start_ms });
    if rewinds.len() > REWINDS_MAX {
        rewinds.remove(0);
    }
}

/// How many messages a shard has in a queue.
pub(crate) fn held(shard: &Shard, queue: QueueId) -> u64 {
    shard.counts(queue).map_or(0, |counts| counts.active + counts.in_flight + counts.delayed)
}

fn raise(number: u32) -> Command {
    Command::Raise(EngineVersion { number, program: "test".into() })
}

impl World {
    pub(crate) fn new() -> Self {
        Self {
            model: Model::default(),
            replica: Replica::new(false),
            witness: Replica::new(true),
            slots: [None; SLOTS],
            changes: vec![None; SLOTS],
            floors_ms: [0; SLOTS],
            walked: Default::default(),
            next_queue: 0,
            revision: 0,
            index: 0,
            now_ms: 1_000_000,
        }
    }

    fn step(&mut self, step: &Step) -> (Outcome, Effects) {
        let (outcome, effects) = self.replica.run(step);
        let (outcome_there, effects_there) = self.witness.run(step);
        assert_eq!(outcome, outcome_there);
        assert_eq!(effects, effects_there);
        (outcome, effects)
    }

    pub(crate) fn apply(&mut self, command: Command) -> (Outcome, Effects) {
        self.index += 1;
        let first_body = BodyRef { index: self.index, position: (self.index % 5) as u16 };
        let step = Step::Apply { command: command.clone(), stamp_ms: self.now_ms, first_body };
        let shard = &self.replica.shard;
        let held_before = BTreeMap::from_iter(shard.queues().map(|queue| (queue, held(shard, queue))));
        let segment =
            if let Command::Remove { message } = &command { self.segment_of(message) } else { Vec::new() };
        let present =
            if let Command::Take { queue, .. } = &command { self.present_in(*queue) } else { Vec::new() };
        let (outcome, effects) = self.step(&step);
        let now = self.now_ms;
        let departed = |world: &mut Self| Effects {
            dead_bodies: [effects.dead_bodies.clone(), world.newly_expired()].concat(),
            ..effects.clone()
        };
        match &command {
            Command::Send { queue, messages } => {
                self.model.send((*queue, None), messages, first_body, now, &outcome, &effects);
            }
            Command::Receive { queue, max, max_bytes, visibility_ms, attempt } => {
                let (room, how) = ((*max, *max_bytes), (*visibility_ms, *attempt));
                let departed = departed(self);
                self.model.receive(*queue, room, how, now, &outcome, &departed);
            }
            Command::Delete { deliveries, .. }
                if self.model.is_version_4
                    && matches!(deliveries[..], [DeliveryId { generation: 0, .. }]) =>
            {
                self.model.delete_unleased(&deliveries[0], now, &outcome, &effects);
            }
            Command::Delete { deliveries, stale } => {
                let deliveries = Vec::from_iter(deliveries.iter().map(|id| self.model.acts_on(id, *stale)));
                self.model.delete(&deliveries, *stale, now, &outcome, &effects);
            }
            Command::CompleteAndSend { finished, stale, queue, message, content } => {
                let next = (*queue, message, *content, first_body);
                self.model.follow((finished, *stale), next, now, &outcome, &effects);
            }
            Command::ChangeVisibility { deliveries, stale } => {
                assert!(effects.dead_bodies.is_empty());
                let changes =
                    Vec::from_iter(deliveries.iter().map(|(id, ms)| (self.model.acts_on(id, *stale), *ms)));
                self.model.change_visibility(&changes, *stale, now, &outcome);
            }
            Command::Expire => {
                let departed = departed(self);
                self.model.expire(now, &departed);
            }
            Command::Take { queue, fate, messages } => {
                self.model.take_chosen((queue.queue, *fate, messages), &present, now, &outcome, &effects);
            }
            Command::KeepTrash { seconds } => {
                let verdict = if self.model.has_takes() { Handled::Done } else { Handled::Unsuited };
                assert_eq!((&outcome, &effects), (&Outcome::Handled(verdict), &Effects::default()));
                self.model.keep_trash(*seconds);
            }
            Command::Remove { message } if !segment.is_empty() => {
                assert_eq!(outcome, Outcome::Handled(Handled::Done));
                self.model.drop_segment(message.queue.queue, &segment, now);
            }
            Command::Remove { message } => self.model.remove_one(message, now, &outcome, &effects),
            Command::Redrive { message, .. } => self.model.redrive_one(message, now, &outcome, &effects),
            Command::Return { message } => {
                assert!(effects.dead_bodies.is_empty());
                self.model.return_one(message, now, &outcome);
            }
            Command::Raise(version) => {
                assert_eq!(effects, Effects::default());
                self.model.raised_at.get_or_insert(first_body);
                self.model.is_version_2 |= version.number >= 2;
                self.model.is_version_3 |= version.number >= 3;
                self.model.is_version_4 |= version.number >= 4;
                if version.number >= 6 {
                    self.model.version_6_from.get_or_insert(first_body);
                }
                if version.number >= 5 && !self.model.is_version_5 {
                    self.model.bound_floors(now);
                }
            }
            Command::Catalogue { changes, is_complete, .. } => {
                assert!(effects.dead_bodies.is_empty());
                self.take_catalogue(changes, *is_complete, &held_before);
            }
        }
        let shard = &self.replica.shard;
        for queue in self.model.queues() {
            self.model.check_counts(queue, shard.counts(queue), now);
            self.model.check_trash_sums(queue, shard.trash_lanes(shard.epoch(queue).expect("it is there")));
        }
        assert_eq!(shard.trash_seconds(), self.model.trash_seconds());
        self.model.check_bodies(self.replica.shard.bodies());
        self.model.check_ledgers(&self.replica.shard);
        (outcome, effects)
    }

    fn take_catalogue(&mut self, changes: &[Change], is_complete: bool, held: &BTreeMap<QueueId, u64>) {
        let (held, now) = (|queue: &QueueId| held.get(queue).copied().unwrap_or(0), self.now_ms);
        for queue in self.model.queues() {
            if is_complete && !changes.iter().any(|change| change.queue() == queue) {
                self.model.remove(queue, RemovalCause::QueueDeleted, held(&queue), now);
            }
        }
        for change in changes {
            match change {
                Change::Put { queue, epoch, rewinds, redrive, attributes } => {
                    self.model.put(*queue, *epoch, rewinds, attributes, (held(queue), now));
                    self.model.redrive(*queue, redrive.as_ref(), now);
                }
                Change::Remove { queue } => {
                    _ = self.model.remove(*queue, RemovalCause::QueueDeleted, held(queue), now)
                }
            }
        }
        for slot in 0..SLOTS {
            let seen = self.walk_whole(slot, Visited { in_flight: true, ..Visited::NONE });
            self.model.renew_waits(self.queue(slot), &seen);
        }
    }

    fn catalogue(&mut self, is_complete: bool, changes: Vec<Change>) {
        self.revision += 1;
        self.apply(Command::Catalogue { revision: self.revision, is_complete, changes });
        let queues: Vec<QueueId> = self.replica.shard.queues().collect();
        assert_eq!(queues, self.model.queues());
        assert_eq!(self.replica.shard.revision(), self.revision);
    }

    pub(crate) fn quiesce(&mut self) {
        for _ in 0..EXPIRES_MAX {
            if self.replica.shard.next_due_ms().is_none_or(|due_ms| due_ms > self.now_ms) {
                return self.model.quiesce(self.now_ms);
            }
            self.apply(Command::Expire);
        }
        panic!("something stays due: {:?} at {}", self.replica.shard.next_due_ms(), self.now_ms);
    }

    /// A receive of up to `max` messages for the queue's own visibility timeout.
    pub(crate) fn receives(&self, slot: usize, max: u16) -> Command {
        let queue = self.queue(slot);
        Command::Receive { queue, max, max_bytes: u32::MAX, visibility_ms: None, attempt: None }
    }

    /// Receives until nothing is found any more; answers what was found.
    pub(crate) fn drain(&mut self, slot: usize, max: u16) -> Vec<Delivery> {
        let mut found = Vec::new();
        for _ in 0..EXPIRES_MAX {
            match self.apply(self.receives(slot, max)).0 {
                Outcome::Received { deliveries, is_partial, .. } if deliveries.is_empty() && !is_partial => {
                    return found;
                }
                Outcome::Received { deliveries, .. } => found.extend(deliveries),
                other => panic!("a receive answered {other:?}"),
            }
        }
        panic!("a queue that cannot be drained");
    }

    /// A queue that is there, or one that never is.
    pub(crate) fn queue(&self, slot: usize) -> QueueId {
        self.slots[slot].unwrap_or(QueueId(1_000_000))
    }

    fn handles(&self, back: usize, count: usize, stride: usize) -> Vec<DeliveryId> {
        let handles = self.model.handles().iter().rev().map(|(id, _)| *id);
        handles.skip(back).step_by(stride).take(count).collect()
    }

    pub(crate) fn run(&mut self, op: &Op) {
        match op {
            Op::Send { slot, messages } => {
                _ = self.apply(Command::Send { queue: self.queue(*slot), messages: messages.clone() })
            }
            Op::Receive { slot, max, max_bytes, visibility_ms } => {
                let (queue, visibility_ms) = (self.queue(*slot), *visibility_ms);
                let may_find = self.replica.shard.next(queue, self.now_ms).is_some();
                let (outcome, _) = self.apply(Command::Receive {
                    queue,
                    max: *max,
                    max_bytes: *max_bytes,
                    visibility_ms,
                    attempt: None,
                });
                if let Outcome::Received { deliveries, .. } = outcome {
                    assert!(may_find || deliveries.is_empty());
                }
            }
            Op::Attempt { slot, max, max_bytes, visibility_ms, id } => {
                let (queue, max, max_bytes, visibility_ms) =
                    (self.queue(*slot), *max, *max_bytes, *visibility_ms);
                self.apply(Command::Receive { queue, max, max_bytes, visibility_ms, attempt: Some(*id) });
            }
            Op::Delete { back, count, stride, stale } => {
                let deliveries = self.handles(*back, *count, *stride);
                self.apply(Command::Delete { deliveries, stale: *stale });
            }
            Op::Follow { slot, back, message, content, stale, twice } => {
                let (queue, message, content, stale) = (self.queue(*slot), message.clone(), *content, *stale);
                if let Some(finished) = self.handles(*back, 1, 1).pop() {
                    let follow = Command::CompleteAndSend { finished, stale, queue, message, content };
                    (0..=u8::from(*twice)).for_each(|_| _ = self.apply(follow.clone()));
                }
            }
            Op::ChangeVisibility { back, count, visibility_ms, stale } => {
                let deliveries = self.handles(*back, *count, 1);
                let deliveries = deliveries.into_iter().map(|id| (id, *visibility_ms)).collect();
                self.apply(Command::ChangeVisibility { deliveries, stale: *stale });
            }
            Op::DeleteForged { back, sequence, generation } => {
                let mut deliveries = self.handles(*back, 1, 1);
                for id in &mut deliveries {
                    // Generation 0 is no forgery where it needs no lease.
                    (id.sequence, id.generation) =
                        (*sequence, (*generation).max(self.model.is_version_4.into()));
                }
                self.apply(Command::Delete { deliveries, stale: StaleHandle::Accept });
            }
            Op::RemoveOne { slot, nth } => self.remove_one(*slot, *nth),
            Op::ReturnOne { slot, nth, off } => self.return_one(*slot, *nth, *off),
            Op::OperateForged { slot, lane, sequence } => self.operate_forged(*slot, *lane, *sequence),
            Op::Take { slot, choice, fate } => self.take_some(*slot, *choice, *fate),
            Op::Move { slot, choice, to } => {
                self.take_some(*slot, *choice, Fate::Move(to.map(|to| self.queue(to))));
            }
            Op::KeepTrash { seconds } => _ = self.apply(Command::KeepTrash { seconds: *seconds }),
            Op::DropTrash { slot } => self.drop_trash(*slot),
            Op::Expire => _ = self.apply(Command::Expire),
            Op::Quiesce => self.quiesce(),
            Op::Wait { ms } => self.now_ms += ms,
            Op::WaitForDue { more_ms } => {
                let due_ms = self.replica.shard.next_due_ms().unwrap_or(0);
                self.now_ms = self.now_ms.max(due_ms) + more_ms;
            }
            Op::Put { slot, attributes } => {
                let mut attributes = attributes.clone();
                let next =
                    if self.model.is_version_2 { workload::chained_slot } else { workload::dead_letter_slot };
                let target = next(*slot).and_then(|slot| self.slots[slot]);
                attributes.dead_letter = attributes.dead_letter.zip(target).map(|(mut policy, target)| {
                    policy.queue = target;
                    policy
                });
                let queue = self.slots[*slot].unwrap_or_else(|| {
                    self.next_queue += 1;
                    QueueId(self.next_queue)
                });
                self.slots[*slot] = Some(queue);
                let (epoch, rewinds, redrive) = match self.changes[*slot].take() {
                    Some(Change::Put { epoch, rewinds, redrive, attributes: old, .. }) => {
                        let reach_ms = attributes.rewind_reach_ms();
                        if reach_ms < old.rewind_reach_ms() {
                            self.floors_ms[*slot] = self.floors_ms[*slot].max(self.now_ms + 1 - reach_ms);
                        }
                        (epoch, rewinds, redrive)
                    }
                    _ => {
                        self.floors_ms[*slot] = 0;
                        (0, Vec::new(), None)
                    }
                };
                self.change(*slot, Change::Put { queue, epoch, rewinds, redrive, attributes });
            }
            Op::Rewind { slot, back_ms } => {
                let start_ms = self.now_ms.saturating_sub(*back_ms).max(self.floors_ms[*slot]);
                if let Some(mut change) = self.changes[*slot].clone()
                    && let Change::Put { rewinds, .. } = &mut change
                {
                    note(rewinds, start_ms);
                    self.change(*slot, change);
                }
            }
            Op::Redrive { slot, to, rate } => {
                // As the catalogue has it: between queues of one kind.
                let target = to.filter(|to| workload::is_fifo(*to) == workload::is_fifo(*slot));
                let target = target.and_then(|to| self.slots[to]);
                let started_ms = self.now_ms;
                self.order_redrive(*slot, |latest| {
                    let number = latest.map_or(0, |latest| latest.number) + 1;
                    Some(Redrive {
                        number,
                        target,
                        is_by_owner: false,
                        is_stopped: false,
                        started_ms,
                        rate: *rate,
                        shards: 3,
                    })
                });
            }
            Op::StopRedrive { slot } => {
                self.order_redrive(*slot, |latest| Some(Redrive { is_stopped: true, ..latest? }));
            }
            Op::RedriveOne { slot, nth } => self.redrive_one(*slot, *nth),
            Op::Purge { slot } => {
                if let Some(mut change) = self.changes[*slot].take()
                    && let Change::Put { epoch, .. } = &mut change
                {
                    *epoch += 1;
                    self.change(*slot, change);
                }
            }
            Op::Remove { slot } => {
                if let Some(queue) = self.slots[*slot].take() {
                    self.changes[*slot] = None;
                    self.catalogue(false, vec![Change::Remove { queue }]);
                }
            }
            Op::Complete { without } => {
                self.slots[*without] = None;
                self.changes[*without] = None;
                let changes = self.changes.iter().flatten().cloned().collect();
                self.catalogue(true, changes);
            }
            Op::Raise => _ = self.apply(raise(2)),
            Op::RaiseToPacking => _ = self.apply(raise(3)),
            Op::RaiseToLedgers => _ = self.apply(raise(4)),
            Op::RaiseToBoundedFloors => _ = self.apply(raise(5)),
            Op::RaiseToTakes => _ = self.apply(raise(6)),
            Op::DeleteUnleased { slot, nth } => self.delete_unleased(*slot, *nth),
            Op::DropHistory { slot } => self.drop_history(*slot),
            Op::Restore { age_ms } => self.restore(*age_ms),
            Op::CleanUp => self.clean_up(),
            Op::Checkpoint => self.replica.checkpoint(),
            Op::Crash => {
                self.replica.crash();
                assert_same(&self.replica.shard, &self.witness.shard);
            }
        }
    }

    fn restore(&mut self, age_ms: u64) {
        self.apply(raise(4));
        self.now_ms += age_ms;
        for replica in [&mut self.replica, &mut self.witness] {
            replica.shard.restart_retention(self.now_ms);
            // A restore is not in the log.
            replica.checkpoint();
        }
        self.model.restart_retention(self.now_ms);
        self.model.check_ledgers(&self.replica.shard);
    }

    fn order_redrive(&mut self, slot: usize, order: impl Fn(Option<Redrive>) -> Option<Redrive>) {
        if let Some(mut change) = self.changes[slot].clone()
            && let Change::Put { redrive, .. } = &mut change
        {
            *redrive = order(*redrive);
            self.change(slot, change);
        }
    }

    fn change(&mut self, slot: usize, change: Change) {
        self.changes[slot] = Some(change.clone());
        self.catalogue(false, vec![change]);
    }

    fn clean_up(&mut self) {
        let (_, effects) = self.step(&Step::CleanUp);
        self.model.clean_up(&effects);
    }

    /// Time passes until every message and every deduplication id is too old: nothing but the queues is left.
    pub(crate) fn outlive_everything(&mut self) {
        for time_ms in [OUTLIVES_ALL_MS, OUTLIVES_TRASH_MS] {
            self.now_ms += time_ms;
            self.quiesce();
        }
        for queue in self.model.queues() {
            // A shard to which nothing happens does not know how late it is, and so how old this figure is.
            let late_work_s = self.replica.shard.counts(queue).and_then(|counts| counts.late_work_s);
            assert_eq!(self.replica.shard.counts(queue), Some(Counts { late_work_s, ..Counts::default() }));
        }
        assert_eq!(self.replica.shard.sizes().memory_bytes, 0);
        let epochs = self.replica.shard.queues().filter_map(|queue| self.replica.shard.epoch(queue));
        let epochs: Vec<QueueEpoch> = epochs.collect();
        for (key, _) in self.replica.shard.export() {
            match key {
                RowKey::Records(epoch, ..)
                | RowKey::Deduplication(epoch, _)
                | RowKey::DeduplicationBlock(epoch, _) => {
                    assert!(!epochs.contains(&epoch), "{key:?} is left");
                }
                // Lanes without a group stay.
                RowKey::Lane(epoch, lane) => {
                    assert!(
                        !epochs.contains(&epoch)
                            || lane.0 < 2
                            || lane.0 >= u64::MAX - u64::from(PRIORITY_MAX)
                    );
                }
                RowKey::Machine | RowKey::Queue(_) | RowKey::Chunk(_) => {}
            }
        }
    }

    /// Removes every queue and frees what it held: no row, no chunk and no body is left.
    pub(crate) fn end(&mut self) {
        self.catalogue(true, Vec::new());
        while self.replica.shard.has_remains() {
            self.clean_up();
        }
        assert_eq!(self.model.live_bodies(), 0, "bodies leaked");
        for replica in [&mut self.replica, &mut self.witness] {
            replica.checkpoint();
            replica.assert_empty();
        }
    }
}
