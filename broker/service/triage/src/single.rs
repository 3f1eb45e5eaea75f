//! What an operator does to one message.

use cmq_cluster::reference::MessageRef;
use cmq_cluster::run_to_end;
use cmq_cluster::types::MessageId;
use cmq_cluster::walk::{MessageQuery, SeenMessage, TriageError};
use cmq_engine::outcome::Handled;
use cmq_engine::take::Fate;

use crate::places::Place;
use crate::{Action, Cursor, Triage};

/// How an operator names a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageName {
    /// By where it stands: found at once.
    Reference(MessageRef),
    /// By its number, which has to be searched for.
    Id(MessageId),
}

impl Triage<'_> {
    /// Deletes a message whatever its state, which puts it into the trash. A handle of it is stale afterwards.
    ///
    /// # Errors
    /// Queue or message missing, or the broker cannot take the call now.
    pub async fn remove_message(self, queue: &str, name: MessageName) -> Result<MessageRef, TriageError> {
        self.take_message(queue, name, Fate::Discard, "deleted").await
    }

    /// Makes a message ready that is in flight or delayed. The handle of that delivery is stale afterwards.
    ///
    /// # Errors
    /// Queue or message missing, the message is in another state, or the broker cannot take the call now.
    pub async fn return_message(self, queue: &str, name: MessageName) -> Result<MessageRef, TriageError> {
        self.take_message(queue, name, Fate::MakeReady, "returned").await
    }

    /// Moves one message to `to`, or to the queue or subscription that gave it up. It goes on when the caller leaves.
    ///
    /// # Errors
    /// A queue or the message missing, a message that is not ready or cannot go there, or the broker cannot take the call now.
    pub async fn redrive_message(
        self,
        queue: &str,
        name: MessageName,
        to: Option<&str>,
    ) -> Result<MessageRef, TriageError> {
        let (core, caller, queue) = (self.core.clone(), self.caller.clone(), queue.to_owned());
        let to = to.map(str::to_owned);
        run_to_end(async move {
            let triage = Triage::new(&core, &caller);
            let SeenMessage { id, reference, .. } = triage.find_message(&queue, name).await?;
            let cursor = Some(Cursor { shard: reference.shard, place: reference.delivery });
            let only = MessageQuery { id: Some(id), cursor, ..MessageQuery::all(1) };
            let place = Place::of_queue(triage.queues().find(&queue).await?);
            let progress = triage.act(&place, &Action::Move(to.clone()), only.into()).await?;
            if progress.done == 0 {
                return Err(if progress.kept > 0 { TriageError::CannotGo } else { TriageError::MessageMissing });
            }
            tracing::info!(queue, to, reference = %reference.encode(), "dead letter sent back by an operator");
            Ok(reference)
        })
        .await?
    }

    /// Gives a message a fate, and logs what was `done`. Both go on when the caller leaves.
    async fn take_message(
        self,
        queue: &str,
        name: MessageName,
        fate: Fate,
        done: &'static str,
    ) -> Result<MessageRef, TriageError> {
        let (core, caller, queue) = (self.core.clone(), self.caller.clone(), queue.to_owned());
        run_to_end(async move {
            let seen = Triage::new(&core, &caller).find_message(&queue, name).await?;
            let reference = seen.reference;
            match core.cluster.take(&[seen], fate).await?.pop() {
                Some(Handled::Done) => {
                    tracing::info!(queue, reference = %reference.encode(), "message {done} by an operator");
                    Ok(reference)
                }
                Some(Handled::Unsuited) => Err(TriageError::WrongState),
                Some(Handled::Missing) | None => Err(TriageError::MessageMissing),
            }
        })
        .await?
    }

    /// The message with the delivery that its name means, which may not be its latest.
    async fn find_message(self, queue: &str, name: MessageName) -> Result<SeenMessage, TriageError> {
        let reference = self.locate(queue, name).await?;
        let mut seen = self.core.cluster.look_at(reference).await?;
        if seen.is_none() {
            self.cluster().catch_up().await?;
            seen = self.core.cluster.look_at(reference).await?;
        }
        let mut seen = seen.ok_or(TriageError::MessageMissing)?;
        (seen.reference, seen.view.id) = (reference, reference.delivery);
        Ok(seen)
    }

    /// Finds out where a message stands.
    pub(crate) async fn locate(self, queue: &str, name: MessageName) -> Result<MessageRef, TriageError> {
        let entry = self.queues().find(queue).await?;
        match name {
            MessageName::Reference(found) if found.delivery.queue.queue == entry.id => Ok(found),
            MessageName::Reference(_) => Err(TriageError::MessageMissing),
            MessageName::Id(id) => {
                let query = MessageQuery { id: Some(id), ..MessageQuery::all(1) };
                let page = self.messages(queue, query).await?;
                match (page.messages.first(), page.cursor) {
                    (Some(seen), _) => Ok(seen.reference),
                    (None, None) => Err(TriageError::MessageMissing),
                    (None, Some(_)) => Err(TriageError::NotFoundWithinBound),
                }
            }
        }
    }
}
