//! One step on the way to what is wanted, and the command that it takes.

use std::collections::HashMap;
use std::sync::Arc;

use cmq_cluster::types::{Class, ServiceError};
use cmq_engine::attributes::{
    DEAD_LETTER_SOURCES_MAX, DeadLetterPolicy, DeadLetterRule, QueueAttributes, QueueId,
};
use cmq_engine::catalogue::{CatalogueCommand, DeletionPolicy, Labels, Owner, PutMode, QueueEntry};

use crate::declare::{Change, Changed, Problem, QueueDeclaration};

/// A dead-letter queue by its name on the wire, and when messages move there.
pub(super) type Bound = (Box<str>, DeadLetterRule);

/// One step.
#[derive(Clone, Debug, PartialEq)]
pub(in super::super) enum Step {
    /// The queue as it is wanted.
    Put {
        queue: Box<QueueDeclaration>,
        bound: Option<Bound>,
        /// None: only the declarer is noted, which is no news to users.
        change: Option<Change>,
        /// When its new schedules start.
        start_ms: Option<u64>,
    },
    /// The queue refuses sends and loses its schedules and its source, but keeps its owner.
    Close { entry: Arc<QueueEntry>, owner: Owner, bound: Option<Bound> },
    /// The queue is not declared any more, unless it changed after `revision`.
    Withdraw { entry: Arc<QueueEntry>, owner: Owner, revision: u64 },
}

impl Step {
    /// The queue that it is about.
    pub(in super::super) fn queue(&self) -> &str {
        match self {
            Self::Put { queue, .. } => &queue.name,
            Self::Close { entry, .. } | Self::Withdraw { entry, .. } => &entry.name,
        }
    }

    /// Labels with the grants, the source and the drain key that it leaves the queue with.
    pub(in super::super) fn rights(&self) -> Labels {
        match self {
            Self::Put { queue, .. } => queue.link_labels().with_grants(queue.grants_label().as_deref()),
            Self::Close { entry, .. } => entry.labels.with_source(None, None),
            Self::Withdraw { .. } => Labels::default(),
        }
    }

    fn owner(&self) -> Owner {
        match self {
            Self::Put { queue, .. } => queue.stored_owner(),
            Self::Close { owner, .. } | Self::Withdraw { owner, .. } => owner.clone(),
        }
    }

    /// Why there is no use in trying it after other steps failed: a queue of its dead-letter queue's name may be
    /// somebody else's then.
    pub(in super::super) fn lacks(&self, failed: &HashMap<Box<str>, ServiceError>) -> Option<ServiceError> {
        let Self::Put { bound: Some((target, _)), .. } = self else { return None };
        Some(match failed.get(target)? {
            busy if matches!(busy.class(), Class::Unavailable | Class::Unknown) => busy.clone(),
            _ => ServiceError::DeadLetterQueueMissing(target.to_string()),
        })
    }

    /// What is asked of the catalogue.
    pub(in super::super) fn command(&self, recreate_wait_ms: u64) -> CatalogueCommand {
        let put = |mode, attributes, labels, bound: &Option<Bound>| CatalogueCommand::Put {
            name: self.queue().into(),
            mode,
            attributes: QueueAttributes {
                // The catalogue puts in the number that belongs to the name.
                dead_letter: bound
                    .as_ref()
                    .map(|(_, rule)| DeadLetterPolicy { queue: QueueId(0), rule: *rule }),
                ..attributes
            },
            labels,
            dead_letter_queue: bound.as_ref().map(|(target, _)| target.clone()),
            sources_max: DEAD_LETTER_SOURCES_MAX,
            owner: Some(self.owner()),
            recreate_wait_ms,
        };
        match self {
            Self::Put { queue, bound, change, start_ms } => {
                // Who creates a queue takes none that a client made a moment ago.
                let mode = if *change == Some(Change::Created) { PutMode::Create } else { PutMode::Declare };
                put(mode, QueueAttributes::from(&queue.definition), queue.labels(*start_ms), bound)
            }
            Self::Close { entry, bound, .. } => {
                let without_schedules = Labels::default()
                    .with_grants(entry.labels.grants())
                    .with_drain_key(entry.labels.drain_key())
                    .with_trace(entry.labels.is_traced())
                    .with_declarer(entry.labels.declarer().as_ref());
                let attributes = QueueAttributes { closed: true, ..entry.attributes.clone() };
                put(PutMode::Declare, attributes, without_schedules, bound)
            }
            Self::Withdraw { entry, owner, revision } => CatalogueCommand::Withdraw {
                name: entry.name.clone(),
                owner: owner.clone(),
                revision: *revision,
            },
        }
    }

    /// What it did, where that is worth telling.
    pub(in super::super) fn changed(&self) -> Option<Changed> {
        let Self::Put { queue, change, .. } = self else { return None };
        Some(Changed { queue: queue.name.clone(), owner: queue.owner.clone(), change: (*change)? })
    }

    /// What went wrong with it.
    pub(in super::super) fn problem(&self, error: ServiceError) -> Problem {
        Problem { queue: self.queue().into(), owner: self.owner().object, error }
    }

    /// Says that it is done.
    pub(in super::super) fn log(&self) {
        let Owner { object, deletion } = self.owner();
        let (queue, owner) = (self.queue(), tracing::field::display(&object));
        match (self, deletion) {
            (Self::Put { change: None, .. }, _) => {}
            (Self::Put { change: Some(Change::Adopted), .. }, _) => {
                tracing::warn!(queue, owner, "queue was there without an owner, and is as declared now");
            }
            (Self::Put { .. }, _) => tracing::info!(queue, owner, "queue is in place"),
            (Self::Close { .. }, _) => {
                tracing::info!(queue, "nobody declares the queue any more: it accepts no messages")
            }
            (Self::Withdraw { .. }, DeletionPolicy::Retain) => {
                tracing::info!(
                    queue,
                    owner,
                    "nobody declares the queue any more: it stays, and clients may change it"
                );
            }
            (Self::Withdraw { .. }, DeletionPolicy::Delete) => {
                tracing::info!(
                    queue,
                    owner,
                    "nobody declares the queue any more: it is deleted with its messages"
                );
            }
            // Asked for again while it waits: said before.
            (Self::Withdraw { entry, .. }, DeletionPolicy::DeleteIfEmpty) if entry.attributes.closed => {}
            (Self::Withdraw { .. }, DeletionPolicy::DeleteIfEmpty) => {
                tracing::info!(
                    queue,
                    owner,
                    "nobody declares the queue any more: it accepts no messages, and will be deleted when it is empty"
                );
            }
        }
    }
}
