//! The meanings of the catalogue's commands, and of the changes that it sends to shards.

use crate::attributes::{AttributesPatch, QueueAttributes, QueueId};
use crate::catalogue::{CatalogueCommand, Change, Redrive, TOPICS_ENGINE_VERSION};
use crate::message::QueueEpoch;
use crate::version::EngineVersion;

/// The label that holds the access policy of SQS, which has no effect.
const POLICY_LABEL: &str = "Policy";
/// The labels that hold the encryption attributes of SQS, which have no effect.
const ENCRYPTION_LABELS: [&str; 3] =
    ["KmsDataKeyReusePeriodSeconds", "KmsMasterKeyId", "SqsManagedSseEnabled"];
const TAG_PREFIX: &str = "tag:";

/// What a command says about one queue, where the engine version has a trash.
pub(crate) struct QueueUpdate<'a> {
    /// What the queue is now.
    pub(crate) live: &'a Change,
    /// Its epochs that stay in the trash, oldest first.
    pub(crate) trashed: Vec<TrashedEpoch<'a>>,
}

/// An epoch that the catalogue lists in its trash.
pub(crate) struct TrashedEpoch<'a> {
    pub(crate) epoch: QueueEpoch,
    pub(crate) attributes: &'a QueueAttributes,
    /// The queue into which the shard moves its messages.
    pub(crate) returns_to: Option<QueueId>,
}

impl<'a> QueueUpdate<'a> {
    /// The updates that the changes of a command hold.
    pub(crate) fn all(changes: &'a [Change]) -> impl Iterator<Item = Self> {
        changes.chunk_by(|one, next| one.queue() == next.queue()).filter_map(|of_queue| {
            let (live, earlier) = of_queue.split_last()?;
            let has_ended = |it: &TrashedEpoch<'_>| !matches!(live, Change::Put { epoch, .. } if *epoch <= it.epoch.epoch);
            Some(Self { live, trashed: earlier.iter().filter_map(TrashedEpoch::read).filter(has_ended).collect() })
        })
    }
}

impl<'a> TrashedEpoch<'a> {
    /// The change that lists it, if it comes before that of its queue.
    pub(crate) fn change(&self, since_ms: u64) -> Change {
        let redrive = self.returns_to.map(|target| Redrive {
            number: 1,
            target: Some(target),
            is_by_owner: false,
            is_stopped: false,
            started_ms: since_ms,
            rate: None,
            shards: 1,
        });
        let QueueEpoch { queue, epoch } = self.epoch;
        Change::Put { queue, epoch, rewinds: Vec::new(), redrive, attributes: self.attributes.clone() }
    }

    fn read(change: &'a Change) -> Option<Self> {
        let Change::Put { queue, epoch, redrive, attributes, .. } = change else { return None };
        let epoch = QueueEpoch { queue: *queue, epoch: *epoch };
        Some(Self { epoch, attributes, returns_to: redrive.and_then(|order| order.target) })
    }
}

impl CatalogueCommand {
    /// Whether it only changes labels that no declaration has, and so is allowed for a declared queue.
    pub(crate) fn is_relabelling(&self, engine: &EngineVersion) -> bool {
        engine.number >= TOPICS_ENGINE_VERSION && self.only_replaces_policy()
            || engine.has_declared_annotations() && self.only_annotates()
    }

    /// Whether it only replaces a queue's access policy. Frameworks do that when they subscribe a queue to a topic, so engine versions
    /// with topics allow it for declared queues too.
    pub fn only_replaces_policy(&self) -> bool {
        self.only_changes_policy_and(|_| false)
    }

    /// Whether it only changes a queue's access policy, tags or encryption attributes. A declaration has no field for these, and frameworks
    /// write them at every start, so engine version 3 allows it for declared queues too.
    pub fn only_annotates(&self) -> bool {
        self.only_changes_policy_and(|name| name.starts_with(TAG_PREFIX) || ENCRYPTION_LABELS.contains(&name))
    }

    fn only_changes_policy_and(&self, is_allowed: impl Fn(&str) -> bool) -> bool {
        let Self::Patch { patch, labels, .. } = self else { return false };
        // Statements that were added singly are labels of their own, and go with the old policy.
        let may_remove = labels.iter().any(|(name, _)| &**name == POLICY_LABEL);
        *patch == AttributesPatch::default()
            && !labels.is_empty()
            && labels.iter().all(|(name, text)| {
                &**name == POLICY_LABEL || is_allowed(name) || may_remove && text.is_none()
            })
    }
}
