//! `cmq load`: sends the messages of a file to a queue, in the order of the file.

pub(super) mod batches;
pub(super) mod entry;
mod exported;
mod objects;
mod records;
mod sqs;
#[cfg(test)]
mod tests;

use std::fs::File;
use std::io::Read;
use std::path::PathBuf;

use anyhow::{Context, Result};
use clap::Args;
use cmq_admin::{QueueDetails, QueueKind};
use serde_json::json;

use super::Outcome;
use super::send::announced_stdin;
use crate::client::Path;
use crate::destination::Destination;
use crate::input;
use crate::retry::{self, Retry};
use crate::target::Target;
use crate::terminal::format::count;
use crate::terminal::{Terminal, note};
use records::Records;

#[derive(Args)]
pub(crate) struct Load {
    /// Name of the queue
    queue: String,
    /// JSON from `cmq export` or the console, received SQS messages, Lambda events, or entries of send-message-batch; - for standard input
    #[arg(default_value = "-")]
    file: PathBuf,
    /// Put messages that have no group into this one
    #[arg(short, long)]
    group: Option<String>,
    /// Skip the messages that begin before this line, to continue a load that has stopped
    #[arg(long, value_name = "N", default_value_t = 1)]
    from_line: u64,
    /// Then skip this many messages, to continue within a line
    #[arg(long, value_name = "N", default_value_t = 0)]
    skip: u64,
}

impl Load {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect_to_queue(&mut self.queue).await?;
        let queue: QueueDetails = client.get(&Path::new(["queues", &self.queue])).await?;
        let is_fifo = queue.kind == QueueKind::Fifo;
        let now_ms = client.broker().await?.now_ms;
        let records = self
            .open()
            .and_then(|file| Records::read(file, &self, is_fifo, now_ms))
            .with_context(|| format!("nothing was loaded from {}", input::name(&self.file)))?;
        records.warnings().for_each(note);
        let destination = Destination::new(client, &self.queue, is_fifo, Retry::new(retry::BRIEF));
        let loaded = batches::send(&destination, records).await?;
        terminal.show(
            &json!({"queue": self.queue, "loaded": loaded}),
            [format!("Loaded {} into {}.", count(loaded, "message"), self.queue)],
        )?;
        Ok(Outcome::success_if(loaded > 0))
    }

    fn open(&self) -> Result<Box<dyn Read>> {
        Ok(if self.file == *"-" { Box::new(announced_stdin()) } else { Box::new(File::open(&self.file)?) })
    }
}
