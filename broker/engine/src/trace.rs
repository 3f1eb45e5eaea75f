//! What happens to the messages of traced queues. It is no part of the replicated state: each replica records what it is asked to.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::attributes::QueueId;
use crate::message::{BodyRef, DeadLetterReason, DeliveryId};
use crate::outcome::Moved;

/// One step in the life of a message, or of all messages that a queue has on a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Event {
    /// The queue that had the message.
    pub queue: QueueId,
    /// The stamp of the command; for a timeout, the end of the lease.
    pub at_ms: u64,
    /// The message. None: the whole queue.
    pub body: Option<BodyRef>,
    /// What happened.
    pub step: Step,
}

/// What happened. A delivery is the one that the caller's receipt handle names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Stored, with a delay of so many milliseconds.
    Sent(u64),
    /// A duplicate of it was not stored.
    Deduplicated,
    /// Leased, with this receive count.
    Received(DeliveryId, u32),
    /// Hidden for so many milliseconds by its receiver; 0: given back.
    Hidden(DeliveryId, u64),
    /// Its receive reached nobody, and does not count. True: that has made it ready.
    Released(DeliveryId, bool),
    /// Its lease ran out.
    TimedOut,
    /// Deleted by its receiver.
    Deleted(DeliveryId),
    /// Dropped at the end of its retention.
    Expired,
    /// Moved to this dead-letter queue.
    DeadLettered(QueueId, DeadLetterReason),
    /// Moved to this queue by a redrive.
    Redriven(QueueId),
    /// Came from this queue, which is not traced, as a dead letter or by a redrive.
    MovedIn(QueueId),
    /// Deleted without a receipt handle.
    Removed,
    /// An operator ended its lease or delay.
    MadeReady,
    /// A purge began this epoch.
    Purged(u32),
    /// The rewind of this number took place.
    Rewound(u64),
}

/// The traced queues of a shard, and their events until they are taken.
#[derive(Clone, Debug, Default)]
pub struct Recorder {
    queues: Arc<BTreeSet<QueueId>>,
    events: Vec<Event>,
}

impl Recorder {
    /// Records the events of these queues from now on.
    pub fn select(&mut self, queues: &Arc<BTreeSet<QueueId>>) {
        if !Arc::ptr_eq(&self.queues, queues) {
            self.queues = queues.clone();
        }
    }

    /// Removes and returns the events, in the order in which they were applied.
    pub fn take(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }

    /// Records a move once: at its source, or else at its target.
    pub(crate) fn add_move(&mut self, Moved { from, to, body }: Moved, at_ms: u64, step: Step) {
        let (queue, step) =
            if self.queues.contains(&from) { (from, step) } else { (to, Step::MovedIn(from)) };
        self.of(queue, at_ms).add(body, step);
    }

    pub(crate) fn of(&mut self, queue: QueueId, at_ms: u64) -> QueueTrace<'_> {
        QueueTrace { events: self.queues.contains(&queue).then_some(&mut self.events), queue, at_ms }
    }
}

/// Takes the events of one queue during one command.
#[derive(Debug)]
pub(crate) struct QueueTrace<'a> {
    /// None: the queue is not traced.
    events: Option<&'a mut Vec<Event>>,
    queue: QueueId,
    at_ms: u64,
}

impl QueueTrace<'_> {
    pub(crate) fn add(&mut self, body: impl Into<Option<BodyRef>>, step: Step) {
        self.add_at(self.at_ms, body, step);
    }

    pub(crate) fn add_at(&mut self, at_ms: u64, body: impl Into<Option<BodyRef>>, step: Step) {
        if let Some(events) = &mut self.events {
            events.push(Event { queue: self.queue, at_ms, body: body.into(), step });
        }
    }
}
