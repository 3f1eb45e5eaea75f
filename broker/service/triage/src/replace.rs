//! Replaces a message by an edited one. The edit is durable before the original is deleted, so a failure leaves both, never neither.

use std::slice;
use std::sync::Arc;

use bytes::Bytes;
use cmq_admin::triage::Replaced;
use cmq_cluster::origin::take_origin;
use cmq_cluster::recording::{Kind, Record};
use cmq_cluster::run_to_end;
use cmq_cluster::types::{Outgoing, ServiceError};
use cmq_cluster::walk::{BodyPart, MessageQuery, SeenMessage, StoredMessage, TriageError};
use cmq_engine::attributes::QueueKind;
use cmq_engine::browse::MessageState;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::head::{Attribute, MessageHead};
use cmq_engine::outcome::Handled;
use cmq_engine::take::Fate;
use cmq_queues::send;
use xxhash_rust::xxh3::{xxh3_64, xxh3_128_with_seed};

use crate::{MessageName, Triage, TriageCore};

const ORIGINAL_GONE: &str = "The original was deleted or moved meanwhile, so a consumer may get both.";
const ORIGINAL_RECEIVED: &str = "A consumer received the original meanwhile, so both may be processed. Delete the original if it comes back.";

impl Triage<'_> {
    /// Sends a ready message with another body, and perhaps other attributes, and then deletes the original. It goes to `to`, or to the
    /// source of a dead letter, or else to its own queue.
    ///
    /// # Errors
    /// A queue or the message missing, the message is not ready, its destination refuses it, or the broker cannot take the call now.
    pub async fn replace_message(
        self,
        queue: &str,
        name: MessageName,
        body: Bytes,
        attributes: Option<Vec<Attribute>>,
        to: Option<&str>,
    ) -> Result<Replaced, TriageError> {
        let whole = MessageQuery { body: BodyPart::Whole, ..MessageQuery::all(1) };
        let (original, _) = self.read_message(queue, name, whole.into()).await?;
        if original.seen.view.state != MessageState::Ready {
            return Err(TriageError::CannotGo);
        }
        let queue = self.queues().find(queue).await?;
        let target = match (to, original.seen.view.slot.dead_letter) {
            (Some(to), _) => Some(self.queues().find(to).await?),
            (None, Some(moved)) => {
                Some(self.caller.directory.find_id(moved.source).ok_or(TriageError::CannotGo)?)
            }
            (None, None) => original.copy_origin().is_none().then(|| queue.clone()),
        };
        let mut head = match &*original.head {
            [] => MessageHead::default(),
            head => MessageHead::decode(head).map_err(|error| ServiceError::internal(error.to_string()))?,
        };
        head.attributes = attributes.unwrap_or(head.attributes);
        // Consumers may trust the sender, who did not write this body.
        head.sender = None;
        let (core, caller) = (self.core.clone(), self.caller.clone());
        run_to_end(async move {
            let triage = Triage::new(&core, &caller);
            let reference = original.seen.reference.encode();
            let mut replaced = match target {
                Some(target) => triage.replace_in_queue(target, &original, head, body).await?,
                None => triage.replace_copy(&queue, &original, head, body).await?,
            };
            replaced.warning = core.delete_original(&original.seen).await;
            tracing::info!(
                queue = &*queue.name,
                to = replaced.to,
                reference,
                "message replaced by an operator"
            );
            Ok(replaced)
        })
        .await?
    }

    async fn replace_in_queue(
        self,
        target: Arc<QueueEntry>,
        original: &StoredMessage,
        mut head: MessageHead,
        body: Bytes,
    ) -> Result<Replaced, TriageError> {
        let (uuids, is_fifo) = (self.cluster().uuids()?, target.attributes.kind != QueueKind::Standard);
        if is_fifo && head.group.is_none() {
            return Err(TriageError::CannotGo);
        }
        // The edit is no dead letter, so no redrive may take it to a subscription.
        take_origin(&mut head);
        // With the id of the original or of its content, the queue could drop the edit as a duplicate. This one drops only a repeated call.
        let content = xxh3_128_with_seed(&body, xxh3_64(&head.encode()));
        head.deduplication_id = is_fifo.then(|| format!("edit-{}-{content:032x}", original.seen.id.0).into());
        let edited = Outgoing {
            priority: original.seen.view.priority(),
            head: (head != MessageHead::default()).then(|| head.into()),
            ..Outgoing::text(body)
        };
        let id = self.queues().send(&target.name, vec![edited]).await?.pop().ok_or(ServiceError::Unknown)?;
        self.note_edit(&original.seen, |note| Record { to: Some(target.id), number: id.0, ..note });
        Ok(Replaced {
            to: target.name.to_string(),
            id: Some(id.0.to_string()),
            sqs_id: Some(uuids.of(id)),
            ..Replaced::default()
        })
    }

    /// Redrives the dead letter of a subscription as if it had the edited content.
    async fn replace_copy(
        self,
        queue: &QueueEntry,
        original: &StoredMessage,
        head: MessageHead,
        body: Bytes,
    ) -> Result<Replaced, TriageError> {
        let encoded = head.encode();
        send::check(queue, &Outgoing { head: Some(head.into()), ..Outgoing::text(body.clone()) })?;
        let origin = self.send_edited_copy(queue, &original.seen, &encoded, body).await?;
        let to = format!("{}/{}", origin.topic, origin.subscription);
        // Whoever reads the trace of the queue may not see the subscription.
        self.note_edit(&original.seen, |note| Record { text: "the subscription that gave it up", ..note });
        Ok(Replaced { alias: self.source_alias(&to), to, ..Replaced::default() })
    }

    /// Tells the trace of `original` where its edit went, which has another id.
    fn note_edit(self, original: &SeenMessage, with_target: impl FnOnce(Record<'_>) -> Record<'_>) {
        if let Some(notes) = self.core.cluster.notes(self.caller.name.as_ref(), original.view.id.queue.queue)
        {
            notes.add([with_target(Record { message: original.id.0, ..notes.by_caller(Kind::Replaced) })]);
        }
    }
}

impl TriageCore {
    /// Returns a warning unless it deleted the message. One in flight stays: deleting it would unlock its group while a consumer works.
    async fn delete_original(&self, original: &SeenMessage) -> Option<String> {
        match self.cluster.take(slice::from_ref(original), Fate::FinishIfReady).await.as_deref() {
            Ok([Handled::Done]) => None,
            Ok([Handled::Unsuited]) => Some(ORIGINAL_RECEIVED.into()),
            Ok(_) => Some(ORIGINAL_GONE.into()),
            Err(error) => Some(format!("The original may still be there ({error}). Delete it.")),
        }
    }
}
