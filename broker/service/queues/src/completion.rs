//! One message is done, and here is the next: both in one step.

use cmq_admin::access::Right;
use cmq_cluster::failure;
use cmq_cluster::reference::{Cursor, MessageRef};
use cmq_cluster::trail::Object;
use cmq_cluster::types::{MessageId, Outgoing, ServiceError};
use cmq_cluster::walk::MessageQuery;
use cmq_engine::attributes::QueueKind;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::command::StaleHandle;
use cmq_engine::head::MessageHead;
use cmq_replication::{Reply, Request};
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::Queues;
use crate::messages::{deleted, stale_handle};
use crate::send::{check, home, parts};

/// Why a message was not finished, and the next one not sent.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompletionError {
    /// The handle does not finish its message.
    #[error(transparent)]
    Handle(ServiceError),
    /// One shard keeps the order or the limit of a message group, and the finished message is on another one.
    #[error(
        "the finished message and the next one must be on one shard, and queue {queue} keeps this message group on another one"
    )]
    OtherShard {
        /// Where the next message was to go.
        queue: String,
        /// Whether that is FIFO. Else it limits its message groups.
        is_fifo: bool,
    },
    /// Everything else that a send may be refused for.
    #[error(transparent)]
    Send(#[from] ServiceError),
}

impl Queues<'_> {
    /// Finishes the message that `handle` names, of whichever queue, and stores `next` in `queue`: both or neither. The same
    /// call again is answered with the same id, for [`DEDUPLICATION_WINDOW_MS`](cmq_engine::limits::DEDUPLICATION_WINDOW_MS).
    ///
    /// # Errors
    /// As for a send, and when the handle is no longer valid, or both messages cannot be on one shard. Nothing was done then,
    /// unless the error says that nobody knows.
    pub async fn complete_and_send(
        self,
        queue: &str,
        handle: &str,
        next: Outgoing,
    ) -> Result<MessageId, CompletionError> {
        let entry = self.find_for_send(queue).await?;
        check(&entry, &next)?;
        let invalid = || CompletionError::Handle(ServiceError::HandleInvalid);
        let (shard, finished) = self.core.cluster.handles()?.decode(handle).ok_or_else(invalid)?;
        let mut source = self.caller.directory.find_id(finished.queue.queue);
        if source.is_none() {
            // Another node may have created it a moment ago.
            self.core.cluster.refresh().await?;
            if self.caller.directory.hides(finished.queue.queue) {
                return Err(invalid());
            }
            source = self.caller.directory.find_id(finished.queue.queue);
        }
        if let Some(source) = source.as_ref().filter(|_| self.caller.directory.identity().is_some()) {
            let receiver = self.caller.needing(Right::Receive);
            let receiver = Queues::new(self.core, &receiver);
            if receiver.stored_queue(&source.name).is_err() {
                self.core.cluster.refresh().await?;
                receiver.stored_queue(&source.name)?;
            }
        }
        if home(&entry, &next).is_some_and(|home| home != shard) {
            let is_fifo = entry.attributes.kind != QueueKind::Standard;
            return Err(CompletionError::OtherShard { queue: queue.to_owned(), is_fifo });
        }
        let content = content_hash(&next);
        let notes = self
            .core
            .cluster
            .notes(self.caller.name.as_ref(), entry.id)
            .map(|notes| notes.before_send(std::slice::from_ref(&next)));
        let settled =
            |outcome| self.consuming(finished.queue.queue).settled(shard, &[(finished, None)], &[outcome]);
        let (message, body) = parts(&entry, next);
        // Boxed, so that other sends do not hold the memory of this future.
        let frees_as_much = async {
            Box::pin(self.freed_bytes(source.as_deref(), MessageRef { shard, delivery: finished })).await
                >= Some(message.bytes)
        };
        self.core
            .admit_successor(source.as_deref(), &entry, frees_as_much)
            .await
            .map_err(ServiceError::Quota)?;
        // Where the queue is gone, the call may still be one that was done before.
        let stale = source.map_or(StaleHandle::Refuse, |source| stale_handle(&source, StaleHandle::Accept));
        let request =
            Request::CompleteAndSend { shard, finished, stale, queue: entry.id, message, content, body };
        match self.core.cluster.node.request(request).await {
            Reply::Sent(shard, bodies) => {
                settled(Ok(()));
                notes.inspect(|notes| notes.sent(shard, &bodies));
                let id = bodies.first().map(|body| MessageId::of(shard, *body));
                Ok(id.ok_or(ServiceError::Unknown)?)
            }
            Reply::Deleted(verdicts) => {
                let refused = verdicts.into_iter().find_map(|verdict| deleted(verdict).err());
                let refused = refused.unwrap_or(ServiceError::HandleInvalid);
                settled(Err(refused.clone()));
                Err(CompletionError::Handle(refused))
            }
            Reply::Refused(refusal) => {
                Err(self.core.refused(&self.caller.directory, refusal, &entry).await.into())
            }
            other => Err(failure(other).into()),
        }
    }

    /// The backlog that finishing a message frees. None: it is not found, or is kept for a rewind.
    async fn freed_bytes(self, queue: Option<&QueueEntry>, finished: MessageRef) -> Option<u32> {
        let queue = queue.filter(|queue| queue.attributes.settings.rewind_seconds == 0)?;
        let from_here = MessageQuery {
            cursor: Some(Cursor { shard: finished.shard, place: finished.delivery }),
            ..MessageQuery::all(1)
        };
        let _turn = self.core.size_checks.acquire().await;
        self.core.cluster.catch_up().await.ok()?;
        self.caller.add_to_trail(Object::Queue(&queue.name));
        let queue = self.core.any_queue(&queue.name)?;
        let seen = self.core.cluster.stored_messages(&queue, from_here).await.ok()?.0.pop()?.seen;
        (seen.reference == finished).then_some(seen.view.slot.bytes)
    }
}

/// Tells a message from others that a worker sends with the same handle. A repeated call may have another trace.
fn content_hash(message: &Outgoing) -> u64 {
    let head = MessageHead { trace: None, ..message.head.as_deref().cloned().unwrap_or_default() };
    let mut rest = head.encode();
    rest.extend(message.delay.map_or(u64::MAX, |delay| delay.as_secs()).to_be_bytes());
    rest.push(message.priority);
    xxh3_64_with_seed(&message.body, xxh3_64(&rest))
}
