//! `ChangeMessageVisibility` and `ChangeMessageVisibilityBatch`.

use std::time::Duration;

use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::{QueueKind, VISIBILITY_TIMEOUT_SECONDS};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::command::StaleHandle;
use serde::Deserialize;

use super::Context;
use super::batch::{self, BatchAnswer, Done, Entries};
use super::error::{Error, Kind};
use super::value::Integer;

/// A message to hide or show, alone or as the entry of a batch.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ChangeMessageVisibility {
    queue_url: Option<String>,
    id: Option<String>,
    receipt_handle: Option<String>,
    visibility_timeout: Option<Integer>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ChangeMessageVisibilityBatch {
    queue_url: Option<String>,
    entries: Option<Entries<ChangeMessageVisibility>>,
}

impl ChangeMessageVisibility {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<(), Error> {
        let queue = context.queue(self.queue_url.as_deref()).await?;
        let change = self.read()?;
        let refused = |error, handle: &str| match error {
            ServiceError::HandleStale if queue.attributes.kind == QueueKind::Standard => {
                Error::new(Kind::MessageNotInflight, "The message referred to isn't in flight.")
            }
            other => Error::of_handle(other, handle),
        };
        change_all(context, &queue, &[change], refused).await?.into_iter().collect()
    }

    /// The handle, and for how long its message is to be hidden.
    fn read(self) -> Result<(String, Duration), Error> {
        const NAME: &str = "VisibilityTimeout";
        let handle = self.receipt_handle.ok_or_else(|| Error::lacking("ReceiptHandle"))?;
        let Integer(seconds) = self.visibility_timeout.ok_or_else(|| Error::lacking(NAME))?;
        match u32::try_from(seconds) {
            Ok(seconds) if VISIBILITY_TIMEOUT_SECONDS.contains(&seconds) => {
                Ok((handle, Duration::from_secs(seconds.into())))
            }
            _ => {
                Err(Error::invalid(seconds, NAME, "VisibilityTimeout must be an integer between 0 and 43200"))
            }
        }
    }
}

impl ChangeMessageVisibilityBatch {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<BatchAnswer<Done>, Error> {
        let queue = context.queue(self.queue_url.as_deref()).await?;
        let entries = batch::check(self.entries, "ChangeMessageVisibility", |entry| entry.id.take())?;
        let (read, changes) = batch::read(entries, ChangeMessageVisibility::read);
        let outcomes = change_all(context, &queue, &changes, Error::of_handle_in_batch).await?;
        read.answer(outcomes.into_iter().map(|outcome| outcome.map(|()| Done {})))
            .map(|answer| answer.audited(context.service))
    }
}

/// One outcome a change, in order.
async fn change_all(
    context: &Context<'_>,
    queue: &QueueEntry,
    changes: &[(String, Duration)],
    refused: impl Fn(ServiceError, &str) -> Error,
) -> Result<Vec<Result<(), Error>>, Error> {
    let borrowed: Vec<_> = changes.iter().map(|(handle, hidden)| (handle.as_str(), *hidden)).collect();
    let outcomes =
        context.service.queues().change_visibility(&queue.name, &borrowed, StaleHandle::Accept).await?;
    let outcomes = outcomes.into_iter().zip(changes);
    Ok(outcomes.map(|(outcome, (handle, _))| outcome.map_err(|error| refused(error, handle))).collect())
}
