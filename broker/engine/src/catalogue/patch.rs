//! Changes of single attributes and labels. They are merged where commands are applied, one after the other, so that two callers
//! who change different ones at once do not undo each other's change.

use super::{Applied, Catalogue, CatalogueCommand, CatalogueRefusal, LabelChange, PutMode, QueueEntry};
use crate::attributes::{
    AttributesPatch, DeadLetterChange, DeadLetterPolicy, DeadLetterRule, QueueAttributes, QueueId,
    QueueSettings, check_delay,
};

impl Catalogue {
    pub(super) fn relabel(&mut self, name: &str, changes: &[LabelChange]) -> Applied {
        let old = self.find(name)?;
        let labels = old.labels.with(changes);
        if labels == old.labels {
            return Ok((Some(old.id), None));
        }
        self.check_labels(Some(&old), &labels)?;
        self.store(QueueEntry { labels, modified_ms: self.stamp_ms, ..QueueEntry::clone(&old) })
    }

    pub(super) fn patch(
        &mut self,
        name: &str,
        patch: &AttributesPatch,
        labels: &[LabelChange],
        sources_max: u16,
    ) -> Applied {
        let entry = self.find(name)?;
        if let Some(declared) = &entry.owner {
            return Err(CatalogueRefusal::Declared(declared.object.clone()));
        }
        let mut attributes = entry.attributes.clone();
        patch.apply(&mut attributes);
        let dead_letter_queue = match &patch.dead_letter {
            DeadLetterChange::Keep => {
                attributes.dead_letter.and_then(|policy| self.names.get(&policy.queue).cloned())
            }
            DeadLetterChange::Unbind => {
                attributes.dead_letter = None;
                None
            }
            DeadLetterChange::Bind { queue, rule } => {
                // The number is found by the name below.
                attributes.dead_letter = Some(DeadLetterPolicy { queue: QueueId(0), rule: *rule });
                Some(queue.clone())
            }
        };
        check_relations(&attributes)?;
        let mut labels = entry.labels.with(labels);
        if patch.dead_letter != DeadLetterChange::Keep {
            labels = labels.without_detached_dead_letter();
        }
        self.put(&CatalogueCommand::Put {
            name: name.into(),
            mode: PutMode::Update,
            attributes,
            labels,
            dead_letter_queue,
            sources_max,
            owner: None,
            recreate_wait_ms: 0,
        })
    }
}

/// What only the merged attributes can show.
fn check_relations(attributes: &QueueAttributes) -> Result<(), CatalogueRefusal> {
    let QueueAttributes {
        settings: QueueSettings { delay_seconds, retention_seconds, rewind_seconds, .. },
        ..
    } = *attributes;
    let rule = attributes.dead_letter.map(|policy| policy.rule);
    check_delay(delay_seconds.into(), retention_seconds, rule).map_err(CatalogueRefusal::DelayTooLong)?;
    match rule {
        _ if rewind_seconds > retention_seconds => Err(CatalogueRefusal::RewindAboveRetention),
        Some(DeadLetterRule::MaxTimeToLiveSeconds(seconds)) if seconds >= retention_seconds => {
            Err(CatalogueRefusal::TimeToLiveNotBelowRetention)
        }
        _ => Ok(()),
    }
}
