//! FIFO topics. A publish is one send to the topic's own queue, which orders and deduplicates; a dispatcher fans it out from there.
//!
//! Direct sends would not do: two FIFO targets are on different shards in general, and could see concurrent publishes in different orders.
//!
//! The fan-out goes to the outboxes, which never refuse it, so no subscriber holds up another.

pub(crate) mod record;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cmq_cluster::recording::CallerName;
use cmq_cluster::types::{MessageId, Outgoing, PublishId, ServiceError};
use cmq_cluster::uuid::Uuids;
use cmq_engine::attributes::{MAX_MESSAGE_BYTES, QueueId};
use cmq_engine::head::{BESIDE_BYTES_MAX, MessageHead};
use cmq_queues::send;
use cmq_replication::Received;
use futures_util::StreamExt;
use futures_util::future::{join, join_all};
use tokio::sync::watch;

use crate::consumer::{Consumer, Lease, TRANSFER_MESSAGES_MAX};
use crate::copy::{MessageCopy, Source};
use crate::deliver::retryable;
use crate::faults::Fault;
use crate::publication::{Original, sequence_number};
use crate::publish::{Routed, paced, sends_at_once};
use crate::{CopySender, Job, Progress, Published, Topic, TopicCore, TopicError};

/// Bytes of a record without its subscriptions, which other teams can add. A topic with messages this large has at most 256.
const RECORD_BYTES_MAX: u32 = *MAX_MESSAGE_BYTES.end() + BESIDE_BYTES_MAX as u32 / 2;

impl TopicCore {
    /// Stores messages in the queue of their topic; those of one group in order, all or none.
    pub(crate) async fn append_to_fifo(
        &self,
        caller: Option<&CallerName>,
        topic: &Topic,
        messages: &[Routed],
    ) -> Result<Vec<Result<Published, ServiceError>>, TopicError> {
        let uuids = self.cluster.uuids()?;
        let mut by_home: BTreeMap<_, (Vec<usize>, Vec<Outgoing>)> = BTreeMap::new();
        for (at, Routed { original, subscriptions, revision }) in messages.iter().enumerate() {
            let encode = |subscriptions: &[QueueId]| match topic.archive_queue() {
                Some(_) => record::encode_whole(&original.message, subscriptions, *revision),
                None => record::encode(&original.message, subscriptions),
            };
            let body = encode(subscriptions);
            let is_too_large = |record: &[u8]| record.len() > RECORD_BYTES_MAX as usize;
            if is_too_large(&body) && is_too_large(&encode(&[])) {
                return Err(TopicError::MessageTooLarge { size: body.len(), limit: RECORD_BYTES_MAX });
            }
            // The sender holds the region, for which the format of a record has no place.
            let head = MessageHead { sender: original.region.clone(), ..original.message.head() };
            let record = Outgoing { head: Some(Box::new(head)), ..Outgoing::text(body) };
            let (positions, records) = by_home.entry(send::home(&topic.entry, &record)).or_default();
            positions.push(at);
            records.push(record);
        }
        let sends = by_home.into_values().map(|(positions, records)| async move {
            (positions, self.queues.store(&self.cluster.directory, caller, &topic.entry, records).await)
        });
        let mut outcomes = vec![Err(ServiceError::Unknown); messages.len()];
        for (positions, stored) in join_all(sends).await {
            for (nth, at) in positions.into_iter().enumerate() {
                outcomes[at] =
                    stored.as_ref().map_err(|error| retryable(error.clone())).map(|ids| Published {
                        id: publish_id(&uuids, ids[nth]),
                        sequence_number: Some(sequence_number(ids[nth])),
                        matched: messages[at].subscriptions.len(),
                    });
            }
        }
        Ok(outcomes)
    }
}

fn publish_id(uuids: &Uuids, message: MessageId) -> PublishId {
    PublishId::parse(&uuids.of(message)).expect("it is a UUID")
}

/// The queue of a FIFO topic, for its dispatcher.
#[derive(Clone, Debug)]
pub struct FifoTopic(Consumer);

/// The next messages of one lane, which their lease locks: that of a shard, or that of a message group from engine version 2.
#[derive(Debug)]
pub struct FifoGroup {
    lease: Lease,
    messages: Vec<Routed>,
    /// The subscriptions that lack some of them, each with how many of the messages it is through with. None: before the first try.
    waiting: Option<Vec<(QueueId, usize)>>,
    is_archived: bool,
    /// Whether a fan-out of engine version 2 may have delivered some of them.
    is_in_doubt: bool,
    sends_at_once: usize,
}

impl FifoTopic {
    /// It is closed when the sender of `open` is dropped.
    pub fn new(sender: CopySender, topic: QueueId, open: watch::Receiver<()>) -> Self {
        Self(Consumer::new(sender, topic, &Job::FanOut, open))
    }

    pub(crate) fn progress(&self) -> Option<Arc<Progress>> {
        self.0.progress()
    }

    /// Waits for messages; None: it is closed.
    pub async fn receive(&self) -> Option<Vec<FifoGroup>> {
        let received = self.0.receive(TRANSFER_MESSAGES_MAX, true).await?;
        let groups = received.chunk_by(|one, next| one.delivery.id.lane == next.delivery.id.lane);
        let mut groups = Vec::from_iter(groups.filter_map(|group| self.read(group)));
        // The groups of one receive are fanned out side by side, and so share the room for copies.
        let at_once = sends_at_once(groups.iter().flat_map(|group| &group.messages));
        groups.iter_mut().for_each(|group| group.sends_at_once = at_once);
        Some(groups)
    }

    /// None: a message cannot be read. It stays, and holds up its group.
    fn read(&self, group: &[Received]) -> Option<FifoGroup> {
        let uuids = self.0.core().cluster.uuids().ok()?;
        let mut messages = Vec::new();
        for received @ Received { delivery, head, body, .. } in group {
            let (message, subscriptions, revision) = record::decode(head, body)
                .inspect_err(|error| tracing::error!(%error, "a message group of a FIFO topic is held up"))
                .ok()?;
            let source = Source::of(received);
            let region = MessageHead::decode(head).ok()?.sender;
            let original = Original::new(
                publish_id(&uuids, source.id()),
                message,
                region,
                delivery.sent_ms,
                Some(source),
            );
            messages.push(Routed { original, subscriptions, revision });
        }
        let is_in_doubt =
            group.iter().any(|one| !Source::of(one).is_sequenced && one.delivery.receive_count > 1);
        let lease = self.0.lease(group)?;
        Some(FifoGroup { lease, messages, waiting: None, is_archived: false, is_in_doubt, sends_at_once: 1 })
    }

    /// Sends the group's messages to the archive and the subscriptions that lack them. Returns whether all have them now.
    pub async fn fan_out(&self, group: &mut FifoGroup) -> bool {
        let core = self.0.core();
        // A subscription or queue that this broker has not heard of yet would pass for a deleted one.
        if core.cluster.refresh().await.is_err() {
            return false;
        }
        let Some(topic) = core.index.topic_by_id(self.0.queue()) else { return true };
        if group.waiting.is_none()
            && topic.archive_queue().is_some()
            && core.match_behind_seams(&topic, &mut group.messages).await.is_err()
        {
            return false;
        }
        let (messages, is_in_doubt, is_archived) =
            (&group.messages[..], group.is_in_doubt, group.is_archived);
        let resume = |(subscription, done): (QueueId, usize)| async move {
            (subscription, done + self.deliver(subscription, &messages[done..], is_in_doubt).await)
        };
        let waiting = group.waiting.clone().unwrap_or_else(|| {
            let named = messages.iter().flat_map(|routed| routed.subscriptions.iter().copied());
            BTreeSet::from_iter(named).into_iter().map(|subscription| (subscription, 0)).collect()
        });
        let sends = paced(waiting, group.sends_at_once, resume).collect::<Vec<_>>();
        let archive = async { is_archived || core.archive(&topic, messages).await.is_ok() };
        let (mut waiting, is_archived) = self.0.renewing(&group.lease, join(sends, archive)).await;
        waiting.retain(|(_, done)| *done < messages.len());
        let is_done = waiting.is_empty() && is_archived;
        (group.waiting, group.is_archived) = (Some(waiting), is_archived);
        is_done
    }

    /// Delivers in order, and returns how many of the messages the subscription is through with.
    async fn deliver(&self, subscription: QueueId, messages: &[Routed], is_in_doubt: bool) -> usize {
        let (core, sender) = (self.0.core(), self.0.sender());
        let Some(subscription) = core.index.subscription(subscription) else { return messages.len() };
        let Some(topic) = core.index.topic_of(&subscription) else { return messages.len() };
        let copy = |routed: &Routed| MessageCopy {
            is_in_doubt,
            waits_for: subscription.order_ahead_of(routed),
            ..routed.original.copy_for(&topic, &subscription, core)
        };
        let copies = Vec::from_iter(messages.iter().filter(|routed| routed.is_for(&subscription)).map(copy));
        let waits = Fault::FanOutWaitsForTarget.is_active() && core.target_failure(&subscription).is_some();
        let is_stored = !waits && sender.store_in_outbox(&subscription, &copies).await.is_ok();
        if is_stored { messages.len() } else { 0 }
    }

    /// Sets the lease to end after `duration`. Returns false if it has ended already.
    pub async fn hold(&self, group: &FifoGroup, duration: Duration) -> bool {
        self.0.hide(&group.lease, duration).await
    }

    /// Deletes the messages, which unlocks their group.
    pub async fn finish(&self, group: FifoGroup) {
        self.0.delete(&group.lease).await;
    }

    pub(crate) async fn closed(&self) {
        self.0.closed().await;
    }
}
