//! `cmq receive`.

use anyhow::{Context, Result};
use clap::{Args, value_parser};
use cmq_admin::{AcknowledgeRequest, AcknowledgeResponse, ReceiveRequest, ReceiveResponse};

use super::Outcome;
use crate::client::{ApiError, Path};
use crate::target::Target;
use crate::terminal::format::time;
use crate::terminal::{Terminal, message, note};

#[derive(Args)]
pub(crate) struct Receive {
    /// Name of the queue
    queue: String,
    /// Receive up to this many messages, 16 at most
    #[arg(short, long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u16).range(1..=16))]
    limit: u16,
    /// Wait this long for a message, 20 seconds at most
    #[arg(short, long, value_name = "SECONDS", default_value_t = 0, value_parser = value_parser!(u32).range(..=20))]
    wait: u32,
    /// Hide the received messages for this long [default: the timeout of the queue]
    #[arg(long, value_name = "SECONDS")]
    visibility_timeout: Option<u32>,
    /// Delete the messages after printing them
    #[arg(long)]
    delete: bool,
}

impl Receive {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect_to_queue(&mut self.queue).await?;
        let path = |action| Path::new(["queues", &self.queue, action]);
        let request = ReceiveRequest {
            max: Some(self.limit),
            wait_seconds: Some(self.wait),
            visibility_seconds: self.visibility_timeout,
        };
        let ReceiveResponse { messages } = client.post(&path("receive"), &request).await?;
        let Some(first) = messages.first() else {
            note(format_args!("No message is ready in {}.", self.queue));
            return Ok(Outcome::Negative);
        };
        // Printing comes first: if it fails, the messages stay in the queue.
        terminal.show_all(&messages, messages.iter().flat_map(message::received))?;
        if !self.delete {
            note(format_args!(
                "Hidden until {}. Pass --delete to consume messages.",
                time(first.visible_again_ms)
            ));
            return Ok(Outcome::Success);
        }
        let receipt_handles = messages.into_iter().map(|message| message.receipt_handle).collect();
        let response: AcknowledgeResponse =
            client.post(&path("acknowledge"), &AcknowledgeRequest { receipt_handles }).await?;
        match response.errors.into_iter().flatten().next() {
            Some(error) => Err(ApiError(error)).context("a message was printed, but not deleted"),
            None => Ok(Outcome::Success),
        }
    }
}
