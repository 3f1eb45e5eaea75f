//! `cmq load`: sends the messages of an export to a queue, in the order of the file.

mod records;

use std::path::PathBuf;

use anyhow::{Context, Result, anyhow};
use clap::Args;
use cmq_admin::{QueueDetails, QueueKind};
use serde_json::json;
use tokio::signal::ctrl_c;

use super::Outcome;
use super::send::BATCH_MAX;
use crate::client::{ApiError, Path};
use crate::destination::Destination;
use crate::input;
use crate::retry::{self, Retry};
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, progress};
use records::{Record, Records};

#[derive(Args)]
pub(crate) struct Load {
    /// Name of the queue
    queue: String,
    /// A file from `cmq export` or from the console; - for standard input
    #[arg(default_value = "-")]
    file: PathBuf,
    /// Put messages that have no group into this one
    #[arg(short, long)]
    group: Option<String>,
    /// Skip the lines before this one, to continue a load that has stopped
    #[arg(long, value_name = "N", default_value_t = 1)]
    from_line: u64,
}

impl Load {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect_to_queue(&mut self.queue).await?;
        let queue: QueueDetails = client.get(&Path::new(["queues", &self.queue])).await?;
        let is_fifo = queue.kind == QueueKind::Fifo;
        let records = Records::read(&self, is_fifo, client.broker().await?.now_ms)
            .with_context(|| format!("nothing was loaded from {}", input::name(&self.file)))?;
        let destination = Destination::new(client, &self.queue, is_fifo, Retry::new(retry::BRIEF));
        let loaded = send(&destination, records).await?;
        terminal.show(
            &json!({"queue": self.queue, "loaded": loaded}),
            [format!("Loaded {} into {}.", count(loaded, "message"), self.queue)],
        )?;
        Ok(Outcome::success_if(loaded > 0))
    }
}

async fn send(destination: &Destination<'_>, mut records: Records) -> Result<u64> {
    let progress = progress("{bar:30} {human_pos} of {human_len} messages");
    progress.set_length(records.total());
    let mut interrupt = std::pin::pin!(ctrl_c());
    loop {
        let batch = records.next_batch(BATCH_MAX)?;
        if batch.is_empty() {
            return Ok(progress.position());
        }
        let mut pending = Vec::from_iter(&batch);
        let result = tokio::select! {
            result = store(destination, &mut pending) => result,
            _ = &mut interrupt => Err(anyhow!("interrupted")),
        };
        progress.inc((batch.len() - pending.len()) as u64);
        result.map_err(|error| {
            let line = pending.first().map_or(0, |record| record.line());
            let loaded = count(progress.position(), "message");
            anyhow!("line {line}: {error:#}\nLoaded {loaded}. For the rest, repeat with --from-line {line}.")
        })?;
    }
}

/// The broker refuses a whole batch for one invalid message. Sending them singly finds its line.
async fn store(destination: &Destination<'_>, pending: &mut Vec<&Record>) -> Result<()> {
    match destination.store(pending).await {
        Err(error) if ApiError::code_of(&error) == Some("invalid_body") => {
            while let Some(&first) = pending.first() {
                destination.store(&mut vec![first]).await.map_err(explain_old_broker)?;
                pending.remove(0);
            }
            Ok(())
        }
        result => result,
    }
}

fn explain_old_broker(error: anyhow::Error) -> anyhow::Error {
    if !error.to_string().starts_with("unknown field") {
        return error;
    }
    anyhow!(
        "the broker is too old for priorities and tags; upgrade it, or drop them with `jq -c 'del(.priority, .tags)'`"
    )
}
