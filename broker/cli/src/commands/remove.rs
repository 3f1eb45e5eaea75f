//! `cmq delete` and `cmq purge`. Their questions name the broker, so that nobody empties the wrong cluster.

use anyhow::Result;
use clap::Args;
use cmq_admin::{MessageCounts, MessageDone, QueueDetails, QueueDone};
use http::Method;

use super::Outcome;
use super::peek::find_reference;
use crate::client::Path;
use crate::kubernetes::Subject;
use crate::target::Target;
use crate::terminal::Terminal;
use crate::terminal::format::count;

#[derive(Args)]
pub(crate) struct Delete {
    /// Name of the queue
    queue: String,
    /// CMQ or SQS id of the message
    id: String,
}

impl Delete {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let Self { queue, id } = &self;
        let client = target.connect(Subject::Queue(queue)).await?;
        terminal
            .confirm(format!("This deletes 1 message from {queue} on {}.", client.broker().await?.name))?;
        // A `ref` changes when the message is received, so it is looked up after the question.
        let path = Path::new(["queues", queue, "messages", &find_reference(&client, queue, id).await?]);
        let done: MessageDone = client.call(Method::DELETE, &path).await?;
        terminal.show(&done, [format!("Deleted message {id}.")])?;
        Ok(Outcome::Success)
    }
}

#[derive(Args)]
pub(crate) struct Purge {
    /// Name of the queue
    queue: String,
}

impl Purge {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let queue = &self.queue;
        let client = target.connect(Subject::Queue(queue)).await?;
        let details: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
        let MessageCounts { ready, in_flight, delayed, rewindable, .. } = details.counts;
        let messages = count(ready + in_flight + delayed, "message");
        let history =
            if rewindable > 0 { format!(", and {rewindable} kept for a rewind") } else { String::new() };
        let broker = client.broker().await?.name;
        terminal.confirm(format!(
            "This deletes {messages} ({in_flight} in flight) from {queue} on {broker}{history}. It cannot be undone."
        ))?;
        let done: QueueDone = client.call(Method::POST, &Path::new(["queues", queue, "purge"])).await?;
        terminal.show(&done, [format!("Purged {queue}, which had {messages}.")])?;
        Ok(Outcome::Success)
    }
}
