//! `cmq delete` and `cmq purge`. Their questions name the broker and the owner, so that nobody empties the wrong queue.

use anyhow::{Result, ensure};
use clap::Args;
use cmq_admin::people::Role;
use cmq_admin::{MessageCounts, MessageDone, QueueDetails, QueueDone};
use http::Method;
use serde_json::json;

use super::Outcome;
use crate::client::{Client, Path};
use crate::listing::find_reference;
use crate::selection::Selection;
use crate::subscription::{self, Subscription};
use crate::target::Target;
use crate::terminal::Terminal;
use crate::terminal::format::{count, namespace_of, place_in};
use crate::trash;

#[derive(Args)]
pub(crate) struct Delete {
    /// Name of the queue
    queue: String,
    /// CMQ or SQS id of the message
    id: String,
}

impl Delete {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let client = target.connect_to_queue(&mut self.queue).await?;
        let Self { queue, id } = &self;
        let details: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
        let broker = place_in(&client.broker().await?.name, namespace_of(&details));
        terminal.confirm(format!("This deletes 1 message from {queue} on {broker}."))?;
        // A `ref` changes when the message is received, so it is looked up after the question.
        let path = Path::new(["queues", queue, "messages", &find_reference(&client, queue, id).await?]);
        let done: MessageDone = client.call(Method::DELETE, &path).await?;
        terminal.show(&done, [format!("Deleted message {id}.")])?;
        Ok(Outcome::Success)
    }
}

#[derive(Args)]
pub(crate) struct Purge {
    /// Name of the queue, or TOPIC/SUBSCRIPTION for its parked messages
    queue: String,
    /// Keep nothing in the trash under this name, also not from earlier purges and deletions
    #[arg(long)]
    erase: bool,
    #[command(flatten)]
    selection: Selection,
}

impl Purge {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let (client, subscription) = subscription::connect(target, &mut self.queue).await?;
        if self.erase {
            client.require_role(Role::Admin, "--erase").await?;
        }
        match subscription {
            Some(subscription) => self.purge_parked(&client, &subscription, terminal).await,
            None => self.purge_queue(&client, terminal).await,
        }
    }

    async fn purge_parked(
        self,
        client: &Client,
        subscription: &Subscription,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        let (broker, status) = (client.broker().await?, subscription.status());
        let owner = status.declared_by.as_ref().map(|object| &*object.namespace).or(status.tenant.as_deref());
        let extent = self.selection.extent();
        let parked = count(status.parked, "parked message");
        terminal.confirm(format!(
            "This deletes {extent}{parked} of {subscription} on {}. It cannot be undone.",
            place_in(&broker.name, owner)
        ))?;
        // The answer does not cover what was parked while the question was open.
        let before_ms = Some(broker.now_ms + 1);
        let purged = self.selection.apply(client, subscription.path("parked/purge"), before_ms).await?.done;
        if self.erase {
            trash::erase_subscription(client, status).await?;
        }
        terminal.show(
            &json!({"topic": status.topic, "subscription": status.name, "purged": purged}),
            [format!("Purged {} of {subscription}.", count(purged, "parked message"))],
        )?;
        Ok(Outcome::success_if(purged > 0 || self.selection.is_all()))
    }

    async fn purge_queue(self, client: &Client, terminal: &Terminal) -> Result<Outcome> {
        ensure!(
            self.selection.is_all(),
            "options that select messages need TOPIC/SUBSCRIPTION; use `cmq delete` for a queue"
        );
        let queue = &self.queue;
        let details: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
        let MessageCounts { ready, in_flight, delayed, rewindable, .. } = details.counts;
        let messages = count(ready + in_flight + delayed, "message");
        let history =
            if rewindable > 0 { format!(", and {rewindable} kept for a rewind") } else { String::new() };
        let broker = place_in(&client.broker().await?.name, namespace_of(&details));
        let undo_notice = trash::undo_notice(client, ready + in_flight + delayed, self.erase).await?;
        terminal.confirm(format!(
            "This deletes {messages} ({in_flight} in flight) from {queue} on {broker}{history}. {undo_notice}"
        ))?;
        let done: QueueDone = client.call(Method::POST, &Path::new(["queues", queue, "purge"])).await?;
        if self.erase {
            trash::erase_queue(client, &details).await?;
        }
        terminal.show(&done, [format!("Purged {queue}, which had {messages}.")])?;
        Ok(Outcome::Success)
    }
}
