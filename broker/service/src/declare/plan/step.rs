//! One step on the way to what is wanted, and the command that it takes.

use std::collections::HashMap;
use std::sync::Arc;

use cmq_engine::attributes::{
    DEAD_LETTER_SOURCES_MAX, DeadLetterPolicy, DeadLetterRule, QueueAttributes, QueueId,
};
use cmq_engine::catalogue::{CatalogueCommand, DeletionPolicy, Owner, PutMode, QueueEntry};

use crate::declare::{Change, Changed, DeclaredLabels, Problem};
use crate::types::{Class, ServiceError};

/// A dead-letter queue by its name on the wire, and when messages move there.
pub(super) type Bound = (Box<str>, DeadLetterRule);

/// One step.
#[derive(Clone, Debug, PartialEq)]
pub(in super::super) enum Step {
    /// The queue as it is wanted.
    Put {
        queue: Box<str>,
        owner: Owner,
        attributes: QueueAttributes,
        labels: DeclaredLabels,
        bound: Option<Bound>,
        /// None: only the declarer is noted, which is no news to users.
        change: Option<Change>,
    },
    /// The queue is not declared any more, unless it changed after `revision`.
    Withdraw { entry: Arc<QueueEntry>, owner: Owner, revision: u64 },
}

impl Step {
    /// The queue that it is about.
    pub(in super::super) fn queue(&self) -> &str {
        match self {
            Self::Put { queue, .. } => queue,
            Self::Withdraw { entry, .. } => &entry.name,
        }
    }

    pub(in super::super) fn grants(&self) -> Option<&str> {
        if let Self::Put { labels, .. } = self { labels.grants() } else { None }
    }

    fn owner(&self) -> &Owner {
        match self {
            Self::Put { owner, .. } | Self::Withdraw { owner, .. } => owner,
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
        match self {
            Self::Put { queue, owner, attributes, labels, bound, change } => {
                // Who creates a queue takes none that a client made a moment ago.
                let mode = if *change == Some(Change::Created) { PutMode::Create } else { PutMode::Declare };
                // The catalogue puts in the number that belongs to the name.
                let dead_letter =
                    bound.as_ref().map(|(_, rule)| DeadLetterPolicy { queue: QueueId(0), rule: *rule });
                CatalogueCommand::Put {
                    name: queue.clone(),
                    mode,
                    attributes: QueueAttributes { dead_letter, ..attributes.clone() },
                    labels: labels.encode(),
                    dead_letter_queue: bound.as_ref().map(|(target, _)| target.clone()),
                    sources_max: DEAD_LETTER_SOURCES_MAX,
                    owner: Some(owner.clone()),
                    recreate_wait_ms,
                }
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
        let Self::Put { queue, owner, change, .. } = self else { return None };
        Some(Changed { queue: queue.clone(), owner: owner.object.clone(), change: (*change)? })
    }

    /// What went wrong with it.
    pub(in super::super) fn problem(&self, error: ServiceError) -> Problem {
        Problem { queue: self.queue().into(), owner: self.owner().object.clone(), error }
    }

    /// Says that it is done.
    pub(in super::super) fn log(&self) {
        let (queue, owner) = (self.queue(), tracing::field::display(&self.owner().object));
        match (self, self.owner().deletion) {
            (Self::Put { change: None, .. }, _) => {}
            (Self::Put { change: Some(Change::Adopted), .. }, _) => {
                tracing::warn!(queue, owner, "queue was there without an owner, and is as declared now");
            }
            (Self::Put { .. }, _) => tracing::info!(queue, owner, "queue is in place"),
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
