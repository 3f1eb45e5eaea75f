//! `cmq delete` and `cmq purge`. Their questions name the broker and the owner, so that nobody empties the wrong queue.

use anyhow::{Result, ensure};
use clap::Args;
use cmq_admin::people::Role;
use cmq_admin::places::PlaceKind;
use cmq_admin::{MessageCounts, MessageDone, QueueDetails, QueueDone};
use http::Method;
use serde_json::json;

use super::Outcome;
use crate::client::Path;
use crate::job::{Action, Job};
use crate::listing::find_reference;
use crate::places::{Holder, IN_TRASH, OUTSIDE_ARCHIVES, Within};
use crate::selection::Selection;
use crate::subscription::Subscription;
use crate::target::Target;
use crate::terminal::Terminal;
use crate::terminal::format::{count, namespace_of, place_in};
use crate::trash;

#[derive(Args)]
pub(crate) struct Delete {
    /// Name of the queue, or TOPIC/SUBSCRIPTION for its parked messages
    queue: String,
    /// CMQ or SQS id of one message
    #[arg(value_name = "ID", conflicts_with = "selection", required_unless_present_any = ["selection", "places"])]
    message: Option<String>,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    within: Within,
}

impl Delete {
    pub(super) async fn run(mut self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let holder = Holder::connect(target, &self.queue, self.within.is_given()).await?;
        let kinds = self.within.kinds(&[holder.home()], OUTSIDE_ARCHIVES)?;
        if let Some(id) = self.message.as_ref().filter(|_| kinds == [PlaceKind::Queue]) {
            return delete_one(&holder, id, terminal).await;
        }
        self.selection.id.extend(self.message);
        let selection = self.selection.resolve(&holder.client).await?;
        let mut job = Job::new(&holder.client, holder.places(&kinds).await?, selection);
        // The trash comes first, so that it keeps what this command puts there.
        job.places.reverse();
        let is_final = |kind| kind == PlaceKind::History || IN_TRASH.contains(&kind);
        let notice = match job.places.iter().any(|place| is_final(place.kind)) {
            true => "What is in the trash or the rewind history is erased, which cannot be undone.".into(),
            false => trash::discard_notice(&holder.client.broker().await?),
        };
        let question = |messages| format!("This deletes {messages}. {notice}");
        let tally = job.ask_and_run(Action::Delete, terminal, question).await?;
        let line = format!("Deleted {} of {}.", count(tally.done, "message"), self.queue);
        terminal.show(
            &json!({"name": holder.name, "deleted": tally.done, "kept": tally.kept}),
            [line].into_iter().chain(tally.kept_line()),
        )?;
        Ok(Outcome::success_if(tally.is_complete()))
    }
}

async fn delete_one(
    Holder { client, name: queue, .. }: &Holder,
    id: &str,
    terminal: &Terminal,
) -> Result<Outcome> {
    let details: QueueDetails = client.get(&Path::new(["queues", queue])).await?;
    let broker = client.broker().await?;
    let (place, notice) = (place_in(&broker.name, namespace_of(&details)), trash::discard_notice(&broker));
    terminal.confirm(format!("This deletes 1 message from {queue} on {place}. {notice}"))?;
    // A `ref` changes when the message is received, so it is looked up after the question.
    let path = Path::new(["queues", queue, "messages", &find_reference(client, queue, id).await?]);
    let done: MessageDone = client.call(Method::DELETE, &path).await?;
    terminal.show(&done, [format!("Deleted message {id}.")])?;
    Ok(Outcome::Success)
}

#[derive(Args)]
pub(crate) struct Purge {
    /// Name of the queue, or TOPIC/SUBSCRIPTION for its parked messages
    queue: String,
    /// Keep nothing in the trash under this name, also not what expired or was purged or deleted earlier
    #[arg(long)]
    erase: bool,
    #[command(flatten)]
    selection: Selection,
}

impl Purge {
    pub(super) async fn run(self, target: &Target, terminal: &Terminal) -> Result<Outcome> {
        let holder = Holder::connect(target, &self.queue, false).await?;
        if self.erase {
            holder.client.require_role(Role::Admin, "--erase").await?;
        }
        match &holder.subscription {
            Some(subscription) => self.purge_parked(&holder, subscription, terminal).await,
            None => self.purge_queue(&holder, terminal).await,
        }
    }

    async fn purge_parked(
        self,
        holder: &Holder,
        subscription: &Subscription,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        let client = &holder.client;
        let (broker, status) = (client.broker().await?, subscription.status());
        let mut selection = self.selection.resolve(client).await?;
        // The answer does not cover what is parked while the question is open.
        selection.sent_before_ms = Some(selection.sent_before_ms.unwrap_or(u64::MAX).min(broker.now_ms + 1));
        let job = Job::new(client, holder.places(&[PlaceKind::Parked]).await?, selection);
        let owner = status.declared_by.as_ref().map(|object| &*object.namespace).or(status.tenant.as_deref());
        terminal.confirm(format!(
            "This deletes {}{} of {subscription} on {}. {}",
            self.selection.extent(),
            count(status.parked, "parked message"),
            place_in(&broker.name, owner),
            if self.erase { trash::ERASE_NOTICE.into() } else { trash::discard_notice(&broker) },
        ))?;
        let purged = job.run(Action::Delete).await?.done;
        if self.erase {
            trash::erase_subscription(client, status).await?;
        }
        terminal.show(
            &json!({"topic": status.topic, "subscription": status.name, "purged": purged}),
            [format!("Purged {} of {subscription}.", count(purged, "parked message"))],
        )?;
        Ok(Outcome::success_if(purged > 0 || self.selection.is_all()))
    }

    async fn purge_queue(
        self,
        Holder { client, name: queue, .. }: &Holder,
        terminal: &Terminal,
    ) -> Result<Outcome> {
        ensure!(
            self.selection.is_all(),
            "options that select messages need TOPIC/SUBSCRIPTION; use `cmq delete` for a queue"
        );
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
