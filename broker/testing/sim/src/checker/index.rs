//! The history sorted by message.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cmq_engine::browse::MessageState;
use cmq_engine::command::StaleHandle;
use cmq_engine::message::{BodyRef, DeliveryId};
use cmq_engine::outcome::{Deleted, Delivery, Handled, VisibilityChange};
use cmq_replication::{GroupId, Reply};

use crate::history::{
    Action, EPOCH_MS, History, KnownQueue, Meant, Observations, Operation, OperationId, Origin, QueueNumber,
    SentMessage, origin_of, verdict,
};

/// What rounding to milliseconds may add up to.
const ROUNDING_MS: u64 = 2;

/// Names a stored message in one queue: shard, queue, epoch, lane, sequence.
pub(super) type MessageKey = (u16, u32, u32, u64, u64);

/// Names a body: shard and address.
pub(super) type BodyKey = (u16, BodyRef);

/// One message in one answer to a receive.
#[derive(Clone, Copy, Debug)]
pub(super) struct Handed<'a> {
    pub(super) operation: OperationId,
    /// Place in the answer.
    pub(super) place: usize,
    pub(super) queue: QueueNumber,
    pub(super) shard: GroupId,
    pub(super) delivery: &'a Delivery,
    pub(super) head: &'a Bytes,
    pub(super) body: &'a Bytes,
    pub(super) origin: Option<Origin>,
    /// Stamp of the receive, at the latest.
    pub(super) stamp_ms: u64,
    /// By how much it may be earlier.
    pub(super) margin_ms: u64,
    pub(super) asked_us: u64,
    pub(super) answered_us: u64,
    /// From when on the message may have been deleted, or be ready again.
    pub(super) free_from_us: u64,
}

impl Handed<'_> {
    pub(super) fn key(&self) -> MessageKey {
        key(self.shard, &self.delivery.id)
    }

    pub(super) fn body_key(&self) -> BodyKey {
        (self.shard.0, self.delivery.body)
    }

    pub(super) fn earliest_stamp_ms(&self) -> u64 {
        self.stamp_ms - self.margin_ms
    }

    /// When the lease ends, at the earliest.
    pub(super) fn until_ms(&self) -> u64 {
        self.delivery.visible_again_ms
    }
}

/// One handle in one delete.
#[derive(Clone, Copy, Debug)]
pub(super) struct Attempt {
    pub(super) operation: OperationId,
    pub(super) place: usize,
    pub(super) generation: u32,
    pub(super) stale: StaleHandle,
    /// None: in doubt.
    pub(super) verdict: Option<Deleted>,
    pub(super) asked_us: u64,
    pub(super) answered_us: u64,
}

impl Attempt {
    /// Whether it may have deleted the message.
    pub(super) fn may_be_done(&self) -> bool {
        matches!(self.verdict, None | Some(Deleted::Done))
    }
}

/// What an operator asked of one message.
#[derive(Clone, Copy, Debug)]
pub(super) struct Operated {
    pub(super) operation: OperationId,
    pub(super) meant: Meant,
    /// None: in doubt.
    pub(super) verdict: Option<Handled>,
    pub(super) asked_us: u64,
    pub(super) answered_us: u64,
}

impl Operated {
    /// Whether it may have happened.
    pub(super) fn may_be_done(&self) -> bool {
        matches!(self.verdict, None | Some(Handled::Done))
    }
}

/// One message in one acknowledged send.
#[derive(Clone, Copy, Debug)]
pub(super) struct Acknowledged {
    pub(super) origin: Origin,
    pub(super) queue: QueueNumber,
    pub(super) body: BodyKey,
    pub(super) asked_us: u64,
    pub(super) answered_us: u64,
}

/// The history sorted by message.
#[derive(Debug)]
pub(super) struct Index<'a> {
    pub(super) history: &'a History,
    pub(super) observations: &'a Observations,
    /// In the order of the operations.
    pub(super) handed: Vec<Handed<'a>>,
    /// In the order of their generations.
    pub(super) by_message: BTreeMap<MessageKey, Vec<Handed<'a>>>,
    pub(super) by_body: BTreeMap<BodyKey, Vec<Handed<'a>>>,
    pub(super) acknowledged: Vec<Acknowledged>,
    /// Deletes, and removals by an operator.
    pub(super) attempts: BTreeMap<MessageKey, Vec<Attempt>>,
    /// Discards and erasures.
    pub(super) removals: Vec<Operated>,
    pub(super) undos: Vec<Operated>,
    pub(super) returns: BTreeMap<MessageKey, Vec<Operated>>,
    /// Changes of the time for which a delivery hides its message.
    pub(super) changes: BTreeMap<MessageKey, Vec<Change>>,
    /// Receives with an attempt id, by queue and id.
    pub(super) by_attempt: BTreeMap<(QueueNumber, u64), Attempted>,
    /// Messages of receives that repeated others.
    pub(super) repeated: Vec<Handed<'a>>,
    /// Redrives, of whole queues or one message, that may have happened. An undo begins a new life too, and counts as one.
    pub(super) redrives: Vec<Order>,
    /// Purges and rewinds that may have happened.
    pub(super) purges: Vec<Order>,
    pub(super) rewinds: Vec<(Order, u64)>,
    skew_ms: u64,
}

/// The receives with one attempt id.
#[derive(Debug, Default)]
pub(super) struct Attempted {
    /// In the order in which they were asked for.
    pub(super) operations: Vec<OperationId>,
    /// What they handed out, with the generations.
    handed: BTreeSet<(MessageKey, u32)>,
}

/// One change of the time for which a delivery hides its message.
#[derive(Clone, Copy, Debug)]
pub(super) struct Change {
    pub(super) generation: u32,
    /// From when it was done.
    pub(super) visibility_ms: u64,
    /// None: in doubt.
    pub(super) verdict: Option<VisibilityChange>,
    pub(super) asked_us: u64,
    pub(super) answered_us: u64,
    /// Whether it came with a receive that was repeated.
    pub(super) is_repetition: bool,
    stale: StaleHandle,
}

impl Change {
    /// Whether it may have happened.
    pub(super) fn may_be_done(&self) -> bool {
        matches!(self.verdict, None | Some(VisibilityChange::Done))
    }
}

/// Something that was asked of a whole queue.
#[derive(Clone, Copy, Debug)]
pub(super) struct Order {
    pub(super) queue: QueueNumber,
    pub(super) asked_us: u64,
    /// None: in doubt.
    pub(super) answered_us: Option<u64>,
}

pub(super) fn key(shard: GroupId, id: &DeliveryId) -> MessageKey {
    (shard.0, id.queue.queue.0, id.queue.epoch, id.lane.0, id.sequence)
}

fn order(queue: QueueNumber, operation: &Operation) -> Order {
    let answered_us = operation.reply.as_ref().map(|_| operation.answered_us);
    Order { queue, asked_us: operation.asked_us, answered_us }
}

impl<'a> Index<'a> {
    pub(super) fn new(history: &'a History, observations: &'a Observations, skew_ms: u64) -> Self {
        let mut index = Self {
            history,
            observations,
            handed: Vec::new(),
            by_message: BTreeMap::new(),
            by_body: BTreeMap::new(),
            acknowledged: Vec::new(),
            attempts: BTreeMap::new(),
            removals: Vec::new(),
            undos: Vec::new(),
            returns: BTreeMap::new(),
            changes: BTreeMap::new(),
            by_attempt: BTreeMap::new(),
            repeated: Vec::new(),
            redrives: Vec::new(),
            purges: Vec::new(),
            rewinds: Vec::new(),
            skew_ms,
        };
        for (id, operation) in (0..).zip(&history.operations) {
            index.add(id, operation);
        }
        index.add_repetitions();
        index.add_changes_by_earlier_handles();
        let mut handed = std::mem::take(&mut index.handed);
        for one in &mut handed {
            let deletes = index.attempts(&one.key()).iter().map(|attempt| attempt.asked_us);
            let returned_us = index.returned_from_us(&one.key(), one.delivery.id.generation);
            one.free_from_us = deletes.fold(returned_us, u64::min);
        }
        index.handed = handed;
        for handed in &index.handed {
            index.by_message.entry(handed.key()).or_default().push(*handed);
            index.by_body.entry(handed.body_key()).or_default().push(*handed);
        }
        for handed in index.by_message.values_mut() {
            handed.sort_by_key(|handed| handed.delivery.id.generation);
        }
        index
    }

    fn add(&mut self, id: OperationId, operation: &'a Operation) {
        let Operation { action, asked_us, answered_us, reply, .. } = operation;
        let (asked_us, answered_us) = (*asked_us, *answered_us);
        match (action, reply) {
            (Action::Send { queue, .. }, Some(Reply::Sent(shard, bodies))) => {
                for (place, body) in (0..).zip(bodies) {
                    let origin = Origin { operation: id, place };
                    let body = (shard.0, *body);
                    let queue = *queue;
                    self.acknowledged.push(Acknowledged { origin, queue, body, asked_us, answered_us });
                }
            }
            (Action::Receive { queue, visibility_ms, attempt, .. }, Some(Reply::Received(received))) => {
                let attributes = &self.history.queues[*queue].attributes;
                let visibility_ms = visibility_ms
                    .unwrap_or(u64::from(attributes.settings.visibility_timeout_seconds) * 1_000);
                let margin_ms = self.history.margins_ms.get(&id).copied().unwrap_or(0);
                let mut attempted =
                    attempt.map(|attempt| self.by_attempt.entry((*queue, attempt)).or_default());
                for (place, one) in received.iter().enumerate() {
                    let delivery = (key(one.shard, &one.delivery.id), one.delivery.id.generation);
                    let is_first =
                        attempted.as_mut().is_none_or(|attempted| attempted.handed.insert(delivery));
                    let list = if is_first { &mut self.handed } else { &mut self.repeated };
                    list.push(Handed {
                        operation: id,
                        place,
                        queue: *queue,
                        shard: one.shard,
                        delivery: &one.delivery,
                        head: &one.head,
                        body: &one.body,
                        origin: origin_of(&one.body),
                        stamp_ms: one.delivery.visible_again_ms.saturating_sub(visibility_ms) + margin_ms,
                        margin_ms,
                        asked_us,
                        answered_us,
                        free_from_us: u64::MAX,
                    });
                }
            }
            (Action::Delete { shard, handles, stale }, reply) => {
                for (place, handle) in handles.iter().enumerate() {
                    let verdict = match reply {
                        Some(Reply::Deleted(verdicts)) => verdicts.get(place).copied(),
                        _ => None,
                    };
                    self.attempts.entry(key(*shard, &handle.id)).or_default().push(Attempt {
                        operation: id,
                        place,
                        generation: handle.id.generation,
                        stale: *stale,
                        verdict,
                        asked_us,
                        answered_us,
                    });
                }
            }
            (Action::Follow { .. }, _) => self.add_follower(id, operation),
            (Action::ChangeVisibility { shard, changes, stale }, reply) => {
                for (place, (id, visibility_ms)) in changes.iter().enumerate() {
                    let verdict = match reply {
                        Some(Reply::VisibilityChanged(verdicts)) => verdicts.get(place).copied(),
                        _ => None,
                    };
                    let (generation, visibility_ms) = (id.generation, *visibility_ms);
                    let is_repetition = false;
                    let change = Change {
                        generation,
                        visibility_ms,
                        verdict,
                        asked_us,
                        answered_us,
                        is_repetition,
                        stale: *stale,
                    };
                    self.changes.entry(key(*shard, id)).or_default().push(change);
                }
            }
            (Action::RedriveOne(Meant { queue, .. }) | Action::Redrive(queue), _) => {
                self.redrives.push(order(*queue, operation));
            }
            // A bound was in the way.
            (Action::RemoveOne(_) | Action::ReturnOne(_), Some(Reply::Refused(_))) => {}
            (
                Action::RemoveOne(meant)
                | Action::EraseOne(meant)
                | Action::UndoOne(meant, _)
                | Action::ReturnOne(meant),
                reply,
            ) => {
                let verdict = reply.as_ref().and_then(verdict);
                let operated = Operated { operation: id, meant: *meant, verdict, asked_us, answered_us };
                let key = key(meant.shard, &meant.message);
                if matches!(action, Action::ReturnOne(_)) {
                    return self.returns.entry(key).or_default().push(operated);
                }
                if matches!(action, Action::UndoOne(..)) {
                    self.redrives.push(order(meant.queue, operation));
                    return self.undos.push(operated);
                }
                self.removals.push(operated);
                // A place in the rewind history may be that of another message by the time of a rewind.
                let verdict = verdict.filter(|_| meant.state != MessageState::Deleted);
                self.attempts.entry(key).or_default().push(Attempt {
                    operation: id,
                    place: 0,
                    generation: u32::MAX,
                    stale: StaleHandle::Accept,
                    verdict: verdict.map(|verdict| match verdict {
                        Handled::Done => Deleted::Done,
                        Handled::Missing | Handled::Unsuited => Deleted::Stale,
                    }),
                    asked_us,
                    answered_us,
                });
            }
            (Action::Purge(queue), Some(Reply::Catalogue(Ok(_))) | None) => {
                self.purges.push(order(*queue, operation));
            }
            (Action::Rewind { queue, start_ms }, Some(Reply::Catalogue(Ok(_))) | None) => {
                self.rewinds.push((order(*queue, operation), *start_ms));
            }
            _ => {}
        }
    }

    /// On a standard queue, an accepted handle may also have changed any later delivery that began before the change was answered.
    fn add_changes_by_earlier_handles(&mut self) {
        for handed in self.handed.iter().filter(|handed| !self.history.queues[handed.queue].is_fifo()) {
            let Some(changes) = self.changes.get_mut(&handed.key()) else { continue };
            let generation = handed.delivery.id.generation;
            let reaches = |change: &&Change| {
                change.stale == StaleHandle::Accept
                    && change.generation < generation
                    && change.may_be_done()
                    && (change.verdict.is_none() || handed.asked_us <= change.answered_us)
            };
            let in_doubt =
                |change: &Change| Change { generation, verdict: None, stale: StaleHandle::Refuse, ..*change };
            let implied = Vec::from_iter(changes.iter().filter(reaches).map(in_doubt));
            changes.extend(implied);
        }
    }

    /// A receive that repeats another hides its messages anew, as a change of their visibility does.
    fn add_repetitions(&mut self) {
        for (id, operation) in (0..).zip(&self.history.operations) {
            let Action::Receive { queue, attempt: Some(attempt), .. } = operation.action else { continue };
            let attempted = self.by_attempt.entry((queue, attempt)).or_default();
            attempted.operations.push(id);
            let (asked_us, answered_us) = (operation.asked_us, operation.answered_us);
            for (message, generation) in &attempted.handed {
                // A receive whose messages are deleted before their bodies come looks for others.
                let mut deletes = self.attempts.get(message).into_iter().flatten();
                let is_overtaken = matches!(&operation.reply, Some(Reply::Received(received))
                    if received.iter().all(|one| key(one.shard, &one.delivery.id) != *message))
                    && deletes.any(|delete| delete.asked_us < answered_us && asked_us < delete.answered_us);
                if operation.reply.is_none() || is_overtaken {
                    self.changes.entry(*message).or_default().push(Change {
                        generation: *generation,
                        visibility_ms: 0,
                        verdict: None,
                        asked_us,
                        answered_us,
                        is_repetition: true,
                        stale: StaleHandle::Refuse,
                    });
                }
            }
        }
        for one in &self.repeated {
            self.changes.entry(one.key()).or_default().push(Change {
                generation: one.delivery.id.generation,
                visibility_ms: one.until_ms() - one.stamp_ms,
                verdict: Some(VisibilityChange::Done),
                asked_us: one.asked_us,
                answered_us: one.answered_us,
                is_repetition: true,
                stale: StaleHandle::Refuse,
            });
        }
    }

    /// A message that was finished, and the one that follows it. When it is asked again, it is done once.
    fn add_follower(&mut self, id: OperationId, operation: &'a Operation) {
        let Operation { action, asked_us, answered_us, reply, .. } = operation;
        let Action::Follow { shard, handle, stale, queue, .. } = action else { return };
        let before = &self.history.operations[..id as usize];
        let earlier: Vec<&Operation> =
            before.iter().filter(|earlier| super::follow::is_repeated(&earlier.action, action)).collect();
        let is_known = earlier.iter().any(|earlier| earlier.reply == *reply);
        let verdict = match reply {
            // Nothing was done.
            Some(Reply::Refused(_)) => return,
            Some(Reply::Deleted(verdicts)) => verdicts.first().copied(),
            Some(Reply::Sent(..)) if earlier.iter().any(|earlier| earlier.reply.is_none()) => None,
            Some(Reply::Sent(..)) => Some(if is_known { Deleted::Gone } else { Deleted::Done }),
            _ => None,
        };
        self.attempts.entry(key(*shard, &handle.id)).or_default().push(Attempt {
            operation: id,
            place: 0,
            generation: handle.id.generation,
            stale: *stale,
            verdict,
            asked_us: *asked_us,
            answered_us: *answered_us,
        });
        if let Some(Reply::Sent(shard, bodies)) = reply
            && !is_known
        {
            self.acknowledged.extend(bodies.iter().map(|body| Acknowledged {
                origin: Origin { operation: id, place: 0 },
                queue: *queue,
                body: (shard.0, *body),
                asked_us: earlier.first().map_or(*asked_us, |first| first.asked_us),
                answered_us: *answered_us,
            }));
        }
    }

    /// The queue of a number.
    pub(super) fn queue(&self, number: QueueNumber) -> &'a KnownQueue {
        &self.history.queues[number]
    }

    /// Whether nobody ever asked to remove or to purge a queue.
    pub(super) fn is_never_cleared(&self, queue: QueueNumber) -> bool {
        self.queue(queue).removal_asked_us.is_none() && self.purges.iter().all(|purge| purge.queue != queue)
    }

    /// Deliveries of a message in one queue, in the order of their generations.
    pub(super) fn of_message(&self, key: &MessageKey) -> &[Handed<'a>] {
        self.by_message.get(key).map_or(&[], Vec::as_slice)
    }

    /// Deliveries of a body, in any queue.
    pub(super) fn of_body(&self, body: &BodyKey) -> &[Handed<'a>] {
        self.by_body.get(body).map_or(&[], Vec::as_slice)
    }

    /// Whether the message of a delivery was ever leased without that being counted.
    pub(super) fn was_released(&self, handed: &Handed<'_>) -> bool {
        self.observations.released.contains(&(handed.shard, handed.delivery.body))
    }

    /// Deletes of a message.
    pub(super) fn attempts(&self, key: &MessageKey) -> &[Attempt] {
        self.attempts.get(key).map_or(&[], Vec::as_slice)
    }

    /// Whether an operator or the receiver may have changed before a time when the lease of a delivery ends.
    pub(super) fn may_be_returned(&self, key: &MessageKey, generation: u32, by_us: u64) -> bool {
        self.returned_from_us(key, generation) < by_us
    }

    /// From when on that may be so.
    fn returned_from_us(&self, key: &MessageKey, generation: u32) -> u64 {
        let returns = self.returns.get(key).into_iter().flatten();
        let changes = self.changes.get(key).into_iter().flatten();
        let returns = returns.filter(|one| one.meant.message.generation == generation && one.may_be_done());
        let changes = changes.filter(|one| one.generation == generation && one.may_be_done());
        let asked_us = returns.map(|one| one.asked_us).chain(changes.map(|one| one.asked_us));
        asked_us.min().unwrap_or(u64::MAX)
    }

    /// Whether somebody may have ended the lease of a message before a time, or changed it otherwise than by a repeated receive.
    pub(super) fn may_be_changed(&self, key: &MessageKey, by_us: u64) -> bool {
        let mut returns = self.returns.get(key).into_iter().flatten();
        let mut changes = self.changes.get(key).into_iter().flatten();
        returns.any(|one| one.may_be_done() && one.asked_us < by_us)
            || changes.any(|one| !one.is_repetition && one.may_be_done() && one.asked_us < by_us)
    }

    /// Whether dead letters of a queue may have come back to it, or changed their places in it, before a time.
    pub(super) fn may_be_redriven(&self, queue: QueueNumber, by_us: u64) -> bool {
        let dead_letters = self.queue(queue).dead_letter;
        let is_of = |order: &Order| order.queue == queue || Some(order.queue) == dead_letters;
        self.redrives.iter().any(|order| is_of(order) && order.asked_us < by_us)
    }

    /// Whether a delivery surely tells the stamp of its send. A redrive gives a new one, and so does the move to a FIFO queue.
    pub(super) fn has_first_stamp(&self, handed: &Handed<'_>) -> bool {
        let is_renewed = handed.delivery.dead_letter.is_some() && self.queue(handed.queue).is_fifo();
        !is_renewed && !self.may_be_redriven(handed.queue, handed.answered_us)
    }

    /// The message of a delivery, as it was sent.
    pub(super) fn sent(&self, handed: &Handed<'_>) -> Option<&'a SentMessage> {
        self.history.sent(handed.origin?)
    }

    /// The queue that the message of a delivery was sent to.
    pub(super) fn sent_to(&self, handed: &Handed<'_>) -> Option<QueueNumber> {
        match &self.history.operations.get(handed.origin?.operation as usize)?.action {
            Action::Send { queue, .. } | Action::Follow { queue, .. } => Some(*queue),
            _ => None,
        }
    }

    /// The least stamp that an entry can have that was proposed at this time or later.
    pub(super) fn stamp_from(&self, time_us: u64) -> u64 {
        (EPOCH_MS + time_us / 1_000).saturating_sub(self.skew_ms + ROUNDING_MS)
    }

    /// The greatest stamp that an entry can have that was proposed at this time or before.
    pub(super) fn stamp_until(&self, time_us: u64) -> u64 {
        EPOCH_MS + time_us / 1_000 + self.skew_ms + ROUNDING_MS
    }

    /// Virtual microseconds of the last answer.
    pub(super) fn end_us(&self) -> u64 {
        self.history.operations.iter().map(|operation| operation.answered_us).max().unwrap_or(0)
    }
}
