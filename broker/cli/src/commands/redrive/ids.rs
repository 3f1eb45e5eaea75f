//! A redrive of exactly the listed messages. Messages keep their ids when they move, so the same list brings them back.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use cmq_admin::{MessageDone, QueueDetails, QueueKind, Redrive as Task, RedriveRequest, RedriveState};
use futures_util::{StreamExt, stream};
use tempfile::NamedTempFile;
use tokio::time::{MissedTickBehavior, interval};

use crate::client::{ApiError, Client, Path};
use crate::input;
use crate::listing::{Pages, messages_of};
use crate::selection::Selection;
use crate::terminal::progress;

/// A shard lets no more messages leave from the middle of a backlog.
pub(super) const IDS_MAX: usize = 250_000;
const CONCURRENCY: usize = 16;

/// CMQ or SQS ids of messages.
pub(super) struct Ids(BTreeSet<String>);

impl Ids {
    /// The selected messages of a queue that are in `state` now.
    pub(super) async fn list(
        client: &Client,
        queue: &str,
        selection: &Selection,
        state: &str,
    ) -> Result<Self> {
        let path = selection.narrow(messages_of(queue)).with("state", state);
        let (mut ids, mut pages) = (BTreeSet::new(), Pages::new(client, path));
        let progress = progress("listed {human_pos} messages");
        while let Some(messages) = pages.next().await? {
            ids.extend(messages.into_iter().map(|listed| listed.message.id));
            ensure!(ids.len() <= IDS_MAX, "{queue} has more than {IDS_MAX} messages");
            progress.set_position(ids.len() as u64);
        }
        Ok(Self(ids))
    }

    pub(super) fn read(file: &std::path::Path) -> Result<Self> {
        Ok(Self(input::text(file)?.split_whitespace().map(String::from).collect()))
    }

    /// Writes them to a new file in the temporary directory.
    pub(super) fn save(&self) -> Result<PathBuf> {
        let write = || -> Result<PathBuf> {
            let mut file = NamedTempFile::with_prefix("cmq-redrive-")?;
            file.write_all(String::from_iter(self.0.iter().flat_map(|id| [id.as_str(), "\n"])).as_bytes())?;
            Ok(file.keep()?.1)
        };
        write().context("cannot save the ids of the messages (set TMPDIR to a writable directory)")
    }

    /// Moves those that `queue` still has. One that is not ready, or that its destination refuses, counts as kept.
    pub(super) async fn redrive(
        mut self,
        client: &Client,
        queue: &str,
        request: &RedriveRequest,
        rate: Option<u16>,
    ) -> Result<Task> {
        let (total, mut moved, mut kept) = (self.0.len() as u64, 0, 0);
        let progress = progress("{bar:30} {human_pos} of {human_len} messages");
        progress.set_length(total);
        let details: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
        // Concurrent calls would reorder a message group, and exceed a rate.
        let concurrency = if details.kind == QueueKind::Fifo || rate.is_some() { 1 } else { CONCURRENCY };
        let mut pace = rate.map(|rate| {
            let mut pace = interval(Duration::from_secs(1) / u32::from(rate));
            pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
            pace.reset();
            pace
        });
        let mut pages = Pages::new(client, messages_of(queue));
        while !self.0.is_empty()
            && let Some(mut messages) = pages.next().await?
        {
            messages
                .retain(|listed| self.0.remove(&listed.message.id) || self.0.remove(&listed.message.sqs_id));
            let calls =
                messages.iter().map(|listed| redrive_one(client, queue, &listed.message.reference, request));
            let mut results = stream::iter(calls).buffered(concurrency);
            while let Some(result) = results.next().await {
                match result {
                    Ok(_) => moved += 1,
                    Err(error) => match ApiError::code_of(&error) {
                        Some("cannot_go") => kept += 1,
                        Some("message_not_found") => {}
                        _ => return Err(error.context(format!("stopped after {moved} of {total} messages"))),
                    },
                }
                progress.inc(1);
                if let Some(pace) = &mut pace {
                    pace.tick().await;
                }
            }
        }
        Ok(Task {
            queue: queue.into(),
            to: request.to.clone(),
            state: RedriveState::Done,
            total,
            moved,
            kept,
            rate: None,
            stop_reason: None,
        })
    }
}

pub(super) async fn redrive_one(
    client: &Client,
    queue: &str,
    reference: &str,
    request: &RedriveRequest,
) -> Result<MessageDone> {
    client.post(&Path::new(["queues", queue, "messages", reference, "redrive"]), request).await
}
