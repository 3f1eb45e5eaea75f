//! `DeleteMessage` and `DeleteMessageBatch`.

use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueKind;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::command::StaleHandle;
use serde::Deserialize;

use super::Context;
use super::batch::{self, BatchAnswer, Done, Entries};
use super::error::Error;

/// A message to delete, alone or as the entry of a batch.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteMessage {
    queue_url: Option<String>,
    id: Option<String>,
    receipt_handle: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteMessageBatch {
    queue_url: Option<String>,
    entries: Option<Entries<DeleteMessage>>,
}

impl DeleteMessage {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<(), Error> {
        let queue = context.queue(self.queue_url.as_deref()).await?;
        let handle = self.receipt_handle.ok_or_else(|| Error::lacking("ReceiptHandle"))?;
        delete_all(context, &queue, &[handle], Error::of_handle).await?.into_iter().collect()
    }
}

impl DeleteMessageBatch {
    pub(super) async fn serve(self, context: &mut Context<'_>) -> Result<BatchAnswer<Done>, Error> {
        let queue = context.queue(self.queue_url.as_deref()).await?;
        let entries = batch::check(self.entries, "DeleteMessage", |entry| entry.id.take())?;
        let handle =
            |entry: DeleteMessage| entry.receipt_handle.ok_or_else(|| Error::lacking("ReceiptHandle"));
        let (read, handles) = batch::read(entries, handle);
        let outcomes = delete_all(context, &queue, &handles, Error::of_handle_in_batch).await?;
        read.answer(outcomes.into_iter().map(|outcome| outcome.map(|()| Done {})))
            .map(|answer| answer.audited(context.service))
    }
}

/// One outcome a handle, in order.
///
/// A delete may be repeated, so what is gone is as good as deleted. On a standard queue a stale handle is never an error.
async fn delete_all(
    context: &Context<'_>,
    queue: &QueueEntry,
    handles: &[String],
    refused: fn(ServiceError, &str) -> Error,
) -> Result<Vec<Result<(), Error>>, Error> {
    let borrowed: Vec<&str> = handles.iter().map(String::as_str).collect();
    let outcomes = context.service.queues().delete(&queue.name, &borrowed, StaleHandle::Accept).await?;
    let outcome = |(outcome, handle): (Result<(), ServiceError>, &String)| match outcome {
        Ok(()) | Err(ServiceError::MessageGone) => Ok(()),
        Err(ServiceError::HandleStale) if queue.attributes.kind == QueueKind::Standard => Ok(()),
        Err(error) => Err(refused(error, handle)),
    };
    Ok(outcomes.into_iter().zip(handles).map(outcome).collect())
}
