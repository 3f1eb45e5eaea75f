//! Messages out and away.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use cmq_base::answers::{AnswerShare, RECEIVED_BYTES_MAX};
use cmq_cluster::directory::Directory;
use cmq_cluster::failure;
use cmq_cluster::handle::Handles;
use cmq_cluster::recording::Consuming;
use cmq_cluster::recording::uses::Use;
use cmq_cluster::refusals::Limit;
use cmq_cluster::types::{BATCH_MESSAGES_MAX, MessageId, ReceivedMessage, ServiceError};
use cmq_engine::attributes::{DelayError, QueueId, QueueKind};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::command::StaleHandle;
use cmq_engine::head::{BESIDE_BYTES_MAX, MessageHead};
use cmq_engine::limits::RECEIVE_BYTES_MAX;
use cmq_engine::message::DeliveryId;
use cmq_engine::outcome::{Deleted, Refusal, VisibilityChange};
use cmq_replication::{GroupId, Receive, Received, Reply, Request};
use futures_util::future::join_all;
use tokio::time::sleep;
use xxhash_rust::xxh3::xxh3_128;

use crate::drain::SHUT_OUT_WAIT;
use crate::{QueueCore, Queues};

const _: () = assert!(RECEIVED_BYTES_MAX == RECEIVE_BYTES_MAX as usize + 2 * BESIDE_BYTES_MAX);

/// A delivery with its new visibility timeout in milliseconds, or with None for a delete.
type Named = (DeliveryId, Option<u64>);

impl<'a> Queues<'a> {
    pub(crate) fn consuming(self, queue: QueueId) -> Consuming<'a> {
        Consuming::new(&self.core.cluster.recorder, &self.core.cluster.node, self.caller.name.as_ref(), queue)
    }

    /// Hands out up to `max` messages; waits up to `wait` (None: the queue's own) for the first. Empty: there was none.
    /// Nobody else gets them for as long as `visibility` says (None: the queue's own timeout).
    /// `share` has room for the answer then, as far as it is larger than the messages by no more than
    /// [`cmq_base::answers`] says.
    ///
    /// # Errors
    /// Queue missing, too many in flight, the rate of the queue, or the broker cannot take the call now.
    pub async fn receive(
        self,
        queue: &str,
        max: usize,
        wait: Option<Duration>,
        visibility: Option<Duration>,
        share: &mut AnswerShare,
    ) -> Result<Vec<ReceivedMessage>, ServiceError> {
        self.receive_attempt(queue, max, wait, visibility, None, share).await
    }

    /// As [`Queues::receive`]. Repeated with the same attempt id within five minutes, it hands out the same messages under the
    /// same handles, unless one of them was deleted or its visibility changed. Only FIFO queues know attempt ids.
    ///
    /// # Errors
    /// As there.
    pub async fn receive_attempt(
        self,
        queue: &str,
        max: usize,
        wait: Option<Duration>,
        visibility: Option<Duration>,
        attempt_id: Option<&str>,
        share: &mut AnswerShare,
    ) -> Result<Vec<ReceivedMessage>, ServiceError> {
        let entry = self.find(queue).await?;
        self.core.cluster.note_use(self.caller.name.as_ref(), entry.id, Use::Receive);
        if !self.core.cluster.limiter.receive(entry.id) {
            return Err(self.core.cluster.refuse_for_rate(entry.id));
        }
        let own_wait = Duration::from_secs(u64::from(entry.attributes.settings.polling_wait_seconds));
        let is_fifo = entry.attributes.kind != QueueKind::Standard;
        let receive = Receive {
            queue: entry.id,
            max: max.clamp(1, BATCH_MESSAGES_MAX) as u16,
            wait_ms: wait.unwrap_or(own_wait).as_millis() as u64,
            visibility_ms: visibility.map(|visibility| visibility.as_millis() as u64),
            attempt: attempt_id.map(|id| xxh3_128(id.as_bytes())).filter(|_| is_fifo),
        };
        let consuming = self.consuming(entry.id).waiting();
        if self.is_shut_out(&entry) {
            sleep(wait.unwrap_or(own_wait).min(SHUT_OUT_WAIT)).await;
            consuming.received(&[]);
            return Ok(Vec::new());
        }
        let reply = pin!(async {
            tokio::select! {
                biased;
                reply = self.core.cluster.node.receive(receive, share) => reply,
                () = self.until_shut_out(entry.id), if is_fifo => Reply::Received(Vec::new()),
            }
        });
        match self.while_in_scope(&entry, reply).await? {
            Reply::Received(messages) => {
                consuming.received(&messages);
                // Not before: the key may change while a receive waits.
                let handles = self.core.cluster.handles()?;
                Ok(messages.into_iter().filter_map(|received| received_message(&handles, received)).collect())
            }
            Reply::Refused(refusal) => Err(self.core.refused(&self.caller.directory, refusal, &entry).await),
            other => Err(failure(other)),
        }
    }

    /// Deletes the messages that the handles name; one outcome a handle, in order. `stale` is what a handle does whose lease has
    /// ended; FIFO queues refuse it always.
    ///
    /// # Errors
    /// Queue missing.
    pub async fn delete(
        self,
        queue: &str,
        handles: &[&str],
        stale: StaleHandle,
    ) -> Result<Vec<Result<(), ServiceError>>, ServiceError> {
        let entry = self.find(queue).await?;
        let stale = stale_handle(&entry, stale);
        let asked = handles.iter().map(|handle| (*handle, None));
        let delete = |shard, named: &[Named]| {
            let deliveries = named.iter().map(|(delivery, _)| *delivery).collect();
            Request::Delete { shard, deliveries, stale }
        };
        self.on_deliveries(&entry, asked, delete).await
    }

    /// Changes for how long from now messages stay hidden that were handed out; zero makes one ready. One outcome a handle, in
    /// order. `stale` is as for [`Queues::delete`].
    ///
    /// # Errors
    /// Queue missing.
    pub async fn change_visibility(
        self,
        queue: &str,
        handles: &[(&str, Duration)],
        stale: StaleHandle,
    ) -> Result<Vec<Result<(), ServiceError>>, ServiceError> {
        let entry = self.find(queue).await?;
        let stale = stale_handle(&entry, stale);
        let asked = handles.iter().map(|(handle, hidden)| (*handle, Some(hidden.as_millis() as u64)));
        let change = |shard, named: &[Named]| {
            let deliveries =
                named.iter().map(|(delivery, hidden_ms)| (*delivery, hidden_ms.unwrap_or(0))).collect();
            Request::ChangeVisibility { shard, deliveries, stale }
        };
        self.on_deliveries(&entry, asked, change).await
    }

    /// Asks each shard for what concerns its deliveries; one outcome a handle, in order.
    async fn on_deliveries(
        self,
        entry: &QueueEntry,
        asked: impl ExactSizeIterator<Item = (&str, Option<u64>)>,
        request: impl Fn(GroupId, &[Named]) -> Request,
    ) -> Result<Vec<Result<(), ServiceError>>, ServiceError> {
        let keyed = self.core.cluster.handles()?;
        let mut verdicts = vec![Err(ServiceError::HandleInvalid); asked.len()];
        let mut by_shard: BTreeMap<GroupId, (Vec<usize>, Vec<Named>)> = BTreeMap::new();
        let mut names_newer_queue = false;
        for (at, (handle, what)) in asked.enumerate() {
            let Some((shard, delivery)) = keyed.decode(handle) else { continue };
            names_newer_queue |= delivery.queue.queue > entry.id;
            if delivery.queue.queue == entry.id {
                let (places, deliveries) = by_shard.entry(shard).or_default();
                places.push(at);
                deliveries.push((delivery, what));
            }
        }
        if names_newer_queue {
            self.core.check_not_created_anew(&self.caller.directory, entry).await?;
        }
        let request = &request;
        let replies = by_shard.into_iter().map(|(shard, (places, deliveries))| async move {
            (self.core.cluster.node.request(request(shard, &deliveries)).await, shard, places, deliveries)
        });
        for (reply, shard, places, deliveries) in join_all(replies).await {
            let outcomes: Vec<Result<(), ServiceError>> = match reply {
                Reply::Deleted(outcomes) => outcomes.into_iter().map(deleted).collect(),
                Reply::VisibilityChanged(outcomes) => outcomes.into_iter().map(visibility_changed).collect(),
                // What other shards did is none of its business.
                other => vec![Err(failure(other)); places.len()],
            };
            self.consuming(entry.id).settled(shard, &deliveries, &outcomes);
            for (at, outcome) in places.into_iter().zip(outcomes) {
                verdicts[at] = outcome;
            }
        }
        Ok(verdicts)
    }
}

impl QueueCore {
    /// Says why a call was refused, to a caller that sees `directory`.
    pub async fn refused(&self, directory: &Directory, refusal: Refusal, queue: &QueueEntry) -> ServiceError {
        if refusal == Refusal::QueueMissing
            && let Err(error) = self.check_not_created_anew(directory, queue).await
        {
            return error;
        }
        if let Some(limit) = Limit::of(refusal, queue.id) {
            self.cluster.note_refusal(limit);
        }
        refused(refusal, queue)
    }

    /// Fails if another node has deleted a queue and created one of its name, which the next call will find; or if that cannot be told.
    async fn check_not_created_anew(
        &self,
        directory: &Directory,
        queue: &QueueEntry,
    ) -> Result<(), ServiceError> {
        self.cluster.refresh().await?;
        if directory.find(&queue.name).is_some_and(|now| now.id != queue.id) {
            return Err(ServiceError::Busy("the queue was created anew a moment ago"));
        }
        Ok(())
    }
}

pub(crate) fn deleted(outcome: Deleted) -> Result<(), ServiceError> {
    match outcome {
        Deleted::Done => Ok(()),
        Deleted::Stale => Err(ServiceError::HandleStale),
        Deleted::Gone => Err(ServiceError::MessageGone),
        Deleted::Unknown => Err(ServiceError::HandleInvalid),
    }
}

fn visibility_changed(outcome: VisibilityChange) -> Result<(), ServiceError> {
    match outcome {
        VisibilityChange::Done => Ok(()),
        VisibilityChange::Missing => Err(ServiceError::MessageGone),
        VisibilityChange::NotInFlight => Err(ServiceError::HandleStale),
        VisibilityChange::TooLong => Err(ServiceError::HiddenTooLong),
    }
}

/// Once a lease of a FIFO queue has ended, the next message may be on its way: a late handle must not change the order.
pub(crate) fn stale_handle(entry: &QueueEntry, asked: StaleHandle) -> StaleHandle {
    if entry.attributes.kind == QueueKind::Standard { asked } else { StaleHandle::Refuse }
}

/// None: it cannot be read, which must not keep the others from their receiver.
fn received_message(handles: &Handles, received: Received) -> Option<ReceivedMessage> {
    let Received { shard, delivery, head, body } = received;
    let head = match &head[..] {
        [] => MessageHead::default(),
        bytes => MessageHead::decode(bytes)
            .inspect_err(|error| tracing::error!(%error, "a message is left out that cannot be read"))
            .ok()?,
    };
    Some(ReceivedMessage {
        id: MessageId::of(shard, delivery.body),
        receipt_handle: handles.encode(shard, &delivery.id),
        body,
        sent_ms: head.first_sent_ms.unwrap_or(delivery.sent_ms),
        head,
        first_received_ms: delivery.first_received_ms,
        visible_again_ms: delivery.visible_again_ms,
        receive_count: delivery.receive_count,
        dead_letter_source: delivery.dead_letter.map(|dead_letter| dead_letter.source),
    })
}

fn refused(refusal: Refusal, queue: &QueueEntry) -> ServiceError {
    match refusal {
        Refusal::QueueMissing => ServiceError::QueueMissing(queue.name.to_string()),
        Refusal::HeapFull => ServiceError::HeapFull,
        Refusal::TooManyInFlight | Refusal::TooManyDelayed => ServiceError::TooManyInFlightOrDelayed,
        Refusal::QueueClosed => ServiceError::QueueClosed(queue.name.to_string()),
        Refusal::DelayTooLong => ServiceError::DelayTooLong(DelayError::NotBelowRetention(
            queue.attributes.settings.retention_seconds,
        )),
        Refusal::MemoryFull => ServiceError::MemoryFull,
        Refusal::ShardFull => ServiceError::Busy("a shard has too many messages in flight (add shards)"),
    }
}
