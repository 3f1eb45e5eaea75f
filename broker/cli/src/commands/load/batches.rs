//! Sends messages in batches and in order, for `cmq load` and `cmq restore`.

use anyhow::{Result, anyhow};
use tokio::signal::ctrl_c;

use crate::client::ApiError;
use crate::commands::send::BATCH_MAX;
use crate::destination::{Destination, Storable};
use crate::terminal::progress;

/// Messages that were all read and checked.
pub(crate) trait Batches {
    type Message: Storable;

    fn total(&self) -> u64;

    /// Empty at the end.
    fn next_batch(&mut self, messages_max: usize) -> Result<Vec<Self::Message>>;

    /// Says how to go on with `next`, the first message that is not known to be stored.
    fn stopped(&self, next: &Self::Message, sent: u64, cause: &anyhow::Error) -> anyhow::Error;
}

/// Returns how many were sent.
pub(crate) async fn send(destination: &Destination<'_>, mut batches: impl Batches) -> Result<u64> {
    let progress = progress("{bar:30} {human_pos} of {human_len} messages");
    progress.set_length(batches.total());
    let mut interrupt = std::pin::pin!(ctrl_c());
    loop {
        let batch = batches.next_batch(BATCH_MAX)?;
        if batch.is_empty() {
            return Ok(progress.position());
        }
        let mut pending = Vec::from_iter(&batch);
        let result = tokio::select! {
            result = store(destination, &mut pending) => result,
            _ = &mut interrupt => Err(anyhow!("interrupted; if the broker has stored this batch, it will arrive twice")),
        };
        progress.inc((batch.len() - pending.len()) as u64);
        if let (Err(cause), Some(next)) = (result, pending.first()) {
            return Err(batches.stopped(next, progress.position(), &cause));
        }
    }
}

/// The broker refuses a whole batch for one invalid message. Sending them singly finds it.
async fn store(destination: &Destination<'_>, pending: &mut Vec<&impl Storable>) -> Result<()> {
    match destination.store(pending).await {
        Err(error) if ApiError::code_of(&error) == Some("invalid_body") => {
            while let Some(&first) = pending.first() {
                destination.store(&mut vec![first]).await?;
                pending.remove(0);
            }
            Ok(())
        }
        result => result,
    }
}
