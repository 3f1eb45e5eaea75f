//! Holds back the changes of queues that would drop messages, until their [`Grace`] is over.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use cmq_engine::attributes::QueueAttributes;
use cmq_engine::catalogue::{DeletionPolicy, QueueEntry};
use cmq_engine::shard::Counts;
use cmq_service::Service;
use cmq_service::declare::WantedQueue;
use cmq_service::types::ServiceError;
use tokio::time::Instant;

use super::REALM;
use super::grace::{Cause, Grace, Loss};

/// Stands between what the files want and what is declared.
#[derive(Debug)]
pub(super) struct Guard {
    grace: Grace,
}

/// What may be done now.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Verdict {
    /// The wanted queues, with the old value in each field whose change waits.
    pub(super) wanted: Vec<WantedQueue>,
    /// Removed queues with the policy `Delete` that still take messages.
    pub(super) close: Vec<Arc<QueueEntry>>,
    /// Closed queues with the policy `Delete` whose grace period is over.
    pub(super) delete: Vec<Arc<QueueEntry>>,
    /// Removed queues that must stay, even if they have only messages for a rewind.
    pub(super) keep: HashSet<Box<str>>,
}

/// A way in which a queue loses messages.
#[derive(Clone, Copy, Debug)]
enum Risk {
    Removal(DeletionPolicy),
    /// `index` is that of the wanted queue.
    Retention {
        index: usize,
        new: u32,
    },
    Rewind {
        index: usize,
        new: u32,
    },
}

impl Guard {
    pub(super) fn new(period: Duration) -> Self {
        Self { grace: Grace::new(period) }
    }

    /// Compares the wanted queues with those that exist. Changes none of them.
    pub(super) async fn review(
        &mut self,
        service: &Service,
        wanted: &[WantedQueue],
    ) -> Result<Verdict, ServiceError> {
        let (queues, risks): (Vec<_>, Vec<_>) = risks(&service.queues(), wanted).into_iter().unzip();
        let counts = service.counts_of(&queues).await?;
        let losses = risks.iter().zip(&queues).zip(&counts);
        let losses = losses.map(|((risk, queue), counts)| (risk.loss(queue), risk.messages(counts)));
        self.grace.review(losses, Instant::now());

        let mut verdict = Verdict { wanted: wanted.to_vec(), ..Verdict::default() };
        for ((risk, queue), counts) in risks.into_iter().zip(queues).zip(&counts) {
            let (old, is_held) = (&queue.attributes, self.grace.holds(&risk.loss(&queue)));
            match risk {
                Risk::Removal(policy) => {
                    verdict.keep.extend(is_held.then(|| queue.name.clone()));
                    // An empty queue goes like any closed one, once every shard refuses sends: one may follow the count.
                    let has_expired = !is_held && risk.messages(counts) > 0;
                    match policy {
                        DeletionPolicy::Delete if !old.closed => verdict.close.push(queue),
                        DeletionPolicy::Delete if has_expired => verdict.delete.push(queue),
                        _ => {}
                    }
                }
                _ if !is_held => {}
                Risk::Retention { index, .. } => {
                    verdict.wanted[index].attributes.retention_seconds = old.retention_seconds;
                }
                Risk::Rewind { index, .. } => keep_rewind(&mut verdict.wanted[index].attributes, old),
            }
        }
        Ok(verdict)
    }

    /// How many changes wait.
    pub(super) fn waiting(&self) -> usize {
        self.grace.waiting()
    }

    /// Makes each change wait a whole period from the next review.
    pub(super) fn reset(&mut self) {
        self.grace.reset();
    }
}

/// A rewind window must fit into the retention, and excludes limits for message groups.
fn keep_rewind(new: &mut QueueAttributes, old: &QueueAttributes) {
    new.rewind_seconds = old.rewind_seconds;
    new.retention_seconds = new.retention_seconds.max(old.rewind_seconds);
    new.group_max_in_flight = old.group_max_in_flight;
}

fn risks(present: &[Arc<QueueEntry>], wanted: &[WantedQueue]) -> Vec<(Arc<QueueEntry>, Risk)> {
    let indexes: HashMap<&str, usize> = wanted.iter().map(|queue| &*queue.name).zip(0..).collect();
    let mut risks = Vec::new();
    for queue in present {
        let mut add = |risk| risks.push((queue.clone(), risk));
        match (indexes.get(&*queue.name), &queue.owner) {
            (_, Some(owner)) if owner.object.realm != REALM => {}
            (Some(&index), _) if !queue.attributes.closed || reopens(&wanted[index], queue) => {
                let (old, new) = (&queue.attributes, &wanted[index].attributes);
                if new.retention_seconds < old.retention_seconds {
                    add(Risk::Retention { index, new: new.retention_seconds });
                }
                if new.rewind_seconds < old.rewind_seconds {
                    add(Risk::Rewind { index, new: new.rewind_seconds });
                }
            }
            (_, Some(owner)) => add(Risk::Removal(owner.deletion)),
            (_, None) => {}
        }
    }
    risks
}

/// Whether a declaration gets the closed queue of its name. Otherwise it waits until that queue is gone.
fn reopens(wanted: &WantedQueue, closed: &QueueEntry) -> bool {
    closed.namespace() == Some(&*wanted.owner.object.namespace)
        && closed.attributes.kind == wanted.attributes.kind
}

impl Risk {
    fn loss(self, queue: &QueueEntry) -> Loss {
        let old = &queue.attributes;
        let cause = match self {
            Self::Removal(_) => Cause::Removed,
            Self::Retention { new, .. } => {
                Cause::Lowered { field: "retentionSeconds", old: old.retention_seconds, new }
            }
            Self::Rewind { new, .. } => {
                Cause::Lowered { field: "rewindSeconds", old: old.rewind_seconds, new }
            }
        };
        Loss { kind: "queue", name: queue.name.clone(), cause }
    }

    /// An upper bound. `Counts::oldest_ms` cannot narrow it, because an old dead letter may stand behind a young message.
    fn messages(self, counts: &Counts) -> u64 {
        let stored = counts.active + counts.in_flight + counts.delayed;
        match self {
            Self::Removal(DeletionPolicy::Retain) => 0,
            Self::Removal(DeletionPolicy::Delete) => stored + counts.rewindable,
            Self::Removal(DeletionPolicy::DeleteIfEmpty) | Self::Rewind { .. } => counts.rewindable,
            Self::Retention { .. } => stored,
        }
    }
}
