//! Clients that use the broker at random: what they ask next, and what they remember of the answers.

mod handles;
mod orders;
mod queues;
mod sends;

use std::collections::BTreeMap;

use cmq_engine::attributes::{QueueAttributes, QueueKind, QueueSettings};
use cmq_replication::Received;
use fastrand::Rng;

use crate::history::{Action, History, KnownQueue, QueueNumber};
use crate::plan::{Plan, pick};
use handles::Handles;

pub(crate) use queues::{population, queue, with_rate};

/// All clients of a broker. They share what they know, as clients of one application do.
#[derive(Debug)]
pub(crate) struct Clients {
    rng: Rng,
    handles: Handles,
    /// Deduplication ids that were used lately.
    deduplication_ids: BTreeMap<QueueNumber, Vec<u128>>,
    next_deduplication_id: u64,
    drain_cursor: usize,
    has_bulk: bool,
}

impl Clients {
    /// Clients of a planned broker.
    pub(crate) fn new(rng: Rng, plan: &Plan) -> Self {
        Self {
            rng,
            handles: Handles::default(),
            deduplication_ids: BTreeMap::new(),
            next_deduplication_id: 0,
            drain_cursor: 0,
            has_bulk: plan.has_bulk,
        }
    }

    /// What a client does next.
    pub(crate) fn next(&mut self, history: &mut History, now_us: u64) -> Action {
        let action = match self.rng.u32(..1_000) {
            0..420 => self.send(history),
            420..760 => self.receive(history),
            760..935 => self.delete(),
            935..940 => Some(Action::LookUp),
            940..955 => self.follow(history),
            955..970 => self.handles.next_change(&mut self.rng),
            970..978 => {
                let queue = self.live_queue(history, |_| true);
                queue.map(Action::Count)
            }
            978..985 => self.change_all(history, now_us),
            _ => Some(self.create_or_remove(history)),
        };
        action.unwrap_or(Action::Count(0))
    }

    /// The next step of emptying all queues: handles that were received are used, then more is received from one of the
    /// queues that `stored` says hold something.
    pub(crate) fn drain(&mut self, stored: &[QueueNumber]) -> Option<Action> {
        if let Some(action) = self.handles.next_delete(&mut self.rng, true) {
            return Some(action);
        }
        self.drain_cursor += 1;
        let queue = *stored.get(self.drain_cursor % stored.len().max(1))?;
        Some(Action::Receive { queue, max: 16, wait_ms: 0, visibility_ms: Some(20_000), attempt: None })
    }

    /// Whether all handles that were received are used.
    pub(crate) fn has_no_handles(&self) -> bool {
        self.handles.is_empty()
    }

    /// Forgets all handles.
    pub(crate) fn forget_handles(&mut self) {
        self.handles = Handles::default();
    }

    fn live_queue(&mut self, history: &History, suits: impl Fn(&KnownQueue) -> bool) -> Option<QueueNumber> {
        let live = history.queues_where(|queue| queue.is_live() && suits(queue));
        if live.is_empty() { None } else { Some(*pick(&mut self.rng, &live)) }
    }

    /// A queue that suits, or now and then one that is closed, to see that it empties and stays empty.
    fn used_queue(&mut self, history: &History, suits: impl Fn(&KnownQueue) -> bool) -> Option<QueueNumber> {
        let closing = (self.rng.u8(..6) == 0).then(|| self.live_queue(history, KnownQueue::is_closing));
        closing.flatten().or_else(|| self.live_queue(history, suits))
    }

    fn receive(&mut self, history: &History) -> Option<Action> {
        if self.rng.u8(..12) == 0 {
            let mut latest = history.operations.iter().rev().map(|operation| &operation.action);
            return latest.find(|action| matches!(action, Action::Receive { attempt: Some(_), .. })).cloned();
        }
        let queue = self.used_queue(history, |_| true)?;
        let max = if self.rng.bool() { 1 } else { self.rng.u16(2..=16) };
        let wait_ms = if self.rng.bool() { 0 } else { self.rng.u64(100..5_000) };
        let visibility_ms = match self.rng.u8(..20) {
            0 => Some(0),
            1 => Some(self.rng.u64(5_000..15_000)),
            2..10 => Some(self.rng.u64(100..5_000)),
            // The stamp of a receive is told from its lease.
            _ if history.queues[queue].is_changing() => Some(self.rng.u64(100..5_000)),
            _ => None,
        };
        let has_attempt = history.queues[queue].is_fifo() && self.rng.u8(..3) == 0;
        let attempt = has_attempt.then_some(history.operations.len() as u64);
        Some(Action::Receive { queue, max, wait_ms, visibility_ms, attempt })
    }

    fn delete(&mut self) -> Option<Action> {
        self.handles.next_delete(&mut self.rng, false)
    }

    /// Remembers what was received.
    pub(crate) fn heard(&mut self, received: &[Received], is_drain: bool) {
        for one in received {
            self.handles.take(one, is_drain, &mut self.rng);
        }
    }
}

/// A removal that was asked for and not answered, for the end. A queue whose creation was answered too late stays unused.
pub(crate) fn remove_again(history: &History) -> Option<Action> {
    let is_open = |action: &&Action| match action {
        Action::Remove(queue) | Action::Withdraw(queue) | Action::DeleteClosed { queue, .. } => {
            let queue = &history.queues[*queue];
            queue.removal_asked_us.is_some() && !queue.is_removed
        }
        _ => false,
    };
    history.operations.iter().rev().map(|operation| &operation.action).find(is_open).cloned()
}

/// Turns rewinding off, for the end.
pub(crate) fn turn_off_rewinding(queue: QueueNumber, history: &History) -> Action {
    let attributes = history.queues[queue].attributes.clone();
    Action::Change(
        queue,
        QueueAttributes {
            settings: QueueSettings { rewind_seconds: 0, ..attributes.settings },
            ..attributes
        },
    )
}

/// What decides the shard of a message: the queue, or its message group.
fn home_of(queue: QueueNumber, attributes: &QueueAttributes, group: Option<&str>) -> Option<u64> {
    use cmq_engine::attributes::DeduplicationScope::{MessageGroup, Queue};
    let key = match attributes.kind {
        QueueKind::Standard => {
            attributes.settings.groups?;
            group?.to_owned()
        }
        QueueKind::Fifo { deduplication: Queue } => format!("{queue}"),
        QueueKind::Fifo { deduplication: MessageGroup } => format!("{queue} {}", group.unwrap_or_default()),
    };
    Some(xxhash_rust::xxh3::xxh3_64(key.as_bytes()))
}
