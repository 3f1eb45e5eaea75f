//! What an operator does to one message.

use cmq_cluster::reference::MessageRef;
use cmq_cluster::types::{MessageId, ServiceError};
use cmq_cluster::walk::{MessageQuery, TOO_MANY_HOLES, TriageError};
use cmq_cluster::{failure, run_to_end};
use cmq_engine::outcome::{Handled, Refusal};
use cmq_replication::{Reply, Request};

use crate::{Triage, TriageCore};

/// How an operator names a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageName {
    /// By where it stands: found at once.
    Reference(MessageRef),
    /// By its number, which has to be searched for.
    Id(MessageId),
}

impl Triage<'_> {
    /// Deletes a message whatever its state. A handle of it is stale afterwards.
    ///
    /// # Errors
    /// Queue or message missing, or the broker cannot take the call now.
    pub async fn remove_message(self, queue: &str, name: MessageName) -> Result<MessageRef, TriageError> {
        let found = self.locate(queue, name).await?;
        let log = move |queue: &str| {
            tracing::info!(queue, reference = %found.encode(), "message deleted by an operator");
        };
        self.core
            .operate(queue, Request::Remove { shard: found.shard, message: found.delivery }, log)
            .await?;
        Ok(found)
    }

    /// Makes a message ready that is in flight or delayed. The handle of that delivery is stale afterwards.
    ///
    /// # Errors
    /// Queue or message missing, the message is in another state, or the broker cannot take the call now.
    pub async fn return_message(self, queue: &str, name: MessageName) -> Result<MessageRef, TriageError> {
        let found = self.locate(queue, name).await?;
        let log = move |queue: &str| {
            tracing::info!(queue, reference = %found.encode(), "message returned by an operator");
        };
        self.core
            .operate(queue, Request::Return { shard: found.shard, message: found.delivery }, log)
            .await?;
        Ok(found)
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

impl TriageCore {
    /// Changes a message, and then calls `log` with the name of its queue. Both go on when the caller leaves.
    pub(crate) async fn operate(
        &self,
        queue: &str,
        request: Request,
        log: impl FnOnce(&str) + Send + 'static,
    ) -> Result<(), TriageError> {
        let (node, name) = (self.cluster.node.clone(), queue.to_owned());
        let change = async move {
            let reply = node.request(request).await;
            if matches!(reply, Reply::Handled(Handled::Done)) {
                log(&name);
            }
            reply
        };
        match run_to_end(change).await? {
            Reply::Handled(Handled::Done) => Ok(()),
            Reply::Handled(Handled::Missing) => Err(TriageError::MessageMissing),
            Reply::Handled(Handled::Unsuited) => Err(TriageError::WrongState),
            Reply::Refused(Refusal::QueueMissing) => Err(ServiceError::QueueMissing(queue.into()).into()),
            Reply::Refused(_) => Err(TOO_MANY_HOLES.into()),
            other => Err(failure(other).into()),
        }
    }
}
