//! Tags of queues.

use cmq_engine::attributes::AttributesPatch;
use cmq_engine::catalogue::LabelChange;
use serde::{Deserialize, Serialize};

use super::Context;
use super::attributes::Texts;
use super::bounded_list::{BoundedList, BoundedMap};
use super::error::Error;
use crate::tags::{PREFIX, TAGS_MAX, label, of};

/// Tags as callers send them.
pub(super) type GivenTags = BoundedMap<String, TAGS_MAX>;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TagQueue {
    queue_url: Option<String>,
    tags: Option<GivenTags>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UntagQueue {
    queue_url: Option<String>,
    tag_keys: Option<BoundedList<String, TAGS_MAX>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListQueueTags {
    queue_url: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Tags {
    #[serde(skip_serializing_if = "Texts::is_empty")]
    tags: Texts,
}

impl TagQueue {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<(), Error> {
        let queue = context.queue_to_repeat(self.queue_url.as_deref()).await?;
        let changes = labels(self.tags.ok_or_else(|| Error::lacking("Tags"))?)?;
        let after = queue.labels.with(&changes);
        // Setting equal tags needs only the right `view`.
        if after == queue.labels {
            return Ok(());
        }
        // Calls at the same time may have added more than that together.
        if of(&after).count() > TAGS_MAX.max(of(&queue.labels).count()) {
            return Err(too_many());
        }
        context.service.queues().change_queue(&queue.name, AttributesPatch::default(), changes).await?;
        Ok(())
    }
}

impl UntagQueue {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<(), Error> {
        let queue = context.latest_queue(self.queue_url.as_deref()).await?;
        let keys = self.tag_keys.ok_or_else(|| Error::lacking("TagKeys"))?.all().map_err(|_| too_many())?;
        let changes = keys.iter().map(|key| (format!("{PREFIX}{key}").into(), None)).collect();
        context.service.queues().change_queue(&queue.name, AttributesPatch::default(), changes).await?;
        Ok(())
    }
}

impl ListQueueTags {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<Tags, Error> {
        let queue = context.latest_queue(self.queue_url.as_deref()).await?;
        Ok(Tags { tags: of(&queue.labels).map(|(key, value)| (key.to_owned(), value.to_owned())).collect() })
    }
}

fn too_many() -> Error {
    Error::invalid_parameter(format!("Too many tags: a queue can have {TAGS_MAX}."))
}

/// Tags as labels of a queue.
///
/// # Errors
/// A key or a value that is too long or has other characters.
pub(super) fn labels(tags: GivenTags) -> Result<Vec<LabelChange>, Error> {
    let tags = tags.all().map_err(|_| too_many())?;
    tags.iter().map(|(key, value)| label(key, value).map_err(Error::invalid_parameter)).collect()
}
