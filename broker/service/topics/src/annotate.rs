//! What calls may store on a topic that they may not change: tags, and the SNS attributes for which a declaration has no field. Frameworks write them at
//! every start.

use cmq_engine::catalogue::Labels;
use cmq_engine::limits::LABELS_BYTES_MAX;

use crate::entry::Draft;
use crate::labels::{SIGNATURE_VERSION, SPELLINGS};
use crate::removal::FLUSHING;
use crate::{Topic, TopicError, TopicSettings, Topics, validate};

/// Leaves room for the grants and lists of the declaration.
const ANNOTATIONS_BYTES_MAX: usize = LABELS_BYTES_MAX / 3 * 2;

fn is_annotation((name, _): &(&str, &str)) -> bool {
    name.starts_with("tag:") || name.starts_with("attribute:")
}

fn annotation_bytes(labels: &Labels) -> usize {
    labels.iter().filter(is_annotation).map(|(name, text)| name.len() + text.len()).sum()
}

impl Topic {
    /// A declaration resets the setting, and keeps the label.
    pub fn signs_for_queues(&self) -> bool {
        self.settings.signs_for_queues || SIGNATURE_VERSION.read(&self.labels).is_some()
    }
}

impl Topics<'_> {
    /// What to store for a call's edit of a topic that it may not change. None: it changes nothing, and so needs no right.
    pub(crate) fn annotated(
        self,
        topic: &Topic,
        mut draft: Draft<TopicSettings>,
    ) -> Result<Option<Draft<TopicSettings>>, TopicError> {
        draft.settings.signs_for_queues = topic.settings.signs_for_queues;
        // A spelling would go stale when the declaration changes its setting.
        SPELLINGS.iter().for_each(|key| key.copy(&topic.labels, &mut draft.labels));
        if draft == topic.draft() {
            return Ok(None);
        }
        self.queues().authorize(&topic.entry)?;
        let [old, new] = [&topic.labels, &draft.labels];
        let [old_rest, new_rest] = [old, new].map(|labels| labels.iter().filter(|it| !is_annotation(it)));
        if !old_rest.eq(new_rest) || draft.settings != topic.settings {
            self.check_may_change_topic(topic)?;
        }
        let is_allowed = match self.caller.directory.identity() {
            // Signatures change what every subscriber gets.
            Some(identity) => {
                topic.namespace() == Some(identity.parts().0)
                    || SIGNATURE_VERSION.read(old) == SIGNATURE_VERSION.read(new)
            }
            None => self.has_namespace(topic.namespace()),
        };
        if !is_allowed {
            return Err(TopicError::Forbidden(
                "the Topic belongs to another namespace; ask its owner to set this",
            ));
        }
        // A write would cancel the deletion.
        if topic.is_closed() {
            return Err(FLUSHING.into());
        }
        validate::require(
            annotation_bytes(new) <= ANNOTATIONS_BYTES_MAX.max(annotation_bytes(old)),
            format!(
                "a declared topic may have {} KiB of tags and attributes; remove some",
                ANNOTATIONS_BYTES_MAX >> 10
            ),
        )?;
        Ok(Some(draft))
    }
}
