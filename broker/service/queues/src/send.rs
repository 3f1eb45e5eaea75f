//! Messages in.

use std::collections::BTreeMap;

use bytes::Bytes;
use cmq_cluster::directory::Directory;
use cmq_cluster::failure;
use cmq_cluster::recording::CallerName;
use cmq_cluster::recording::uses::Use;
use cmq_cluster::types::{MessageId, Outgoing, ServiceError};
use cmq_engine::attributes::{QueueKind, check_delay};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::command::{NewMessage, Origin};
use cmq_engine::head::BESIDE_BYTES_MAX;
use cmq_replication::bodies::body::Message;
use cmq_replication::{GroupId, Reply};
use futures_util::future::join_all;
use sha2::{Digest, Sha256};
use xxhash_rust::xxh3::{xxh3_64, xxh3_128};

use crate::{QueueCore, Queues};

pub use cmq_replication::deduplication::in_scope;

impl Queues<'_> {
    /// Stores up to [`BATCH_MESSAGES_MAX`](cmq_cluster::types::BATCH_MESSAGES_MAX) messages of one group, or without any, durably; all or
    /// none.
    ///
    /// # Errors
    /// Queue missing, a limit or the rate of the queue, or the broker cannot take the call now.
    pub async fn send(self, queue: &str, messages: Vec<Outgoing>) -> Result<Vec<MessageId>, ServiceError> {
        let entry = self.find_for_send(queue).await?;
        self.core.check_source_is_empty(&entry)?;
        messages.iter().try_for_each(|message| check(&entry, message))?;
        self.core.admit_messages(&entry, messages.len())?;
        self.core.store(&self.caller.directory, self.caller.name.as_ref(), &entry, messages).await
    }

    /// Stores up to [`BATCH_MESSAGES_MAX`](cmq_cluster::types::BATCH_MESSAGES_MAX) messages durably, and says of each what became of it,
    /// in order. Those of one group of a FIFO queue are stored in order, all or none.
    ///
    /// # Errors
    /// Queue missing, the rate of the queue, or the broker cannot take the call now.
    pub async fn send_each(
        self,
        queue: &str,
        messages: Vec<Outgoing>,
    ) -> Result<Vec<Result<MessageId, ServiceError>>, ServiceError> {
        let entry = self.find_for_send(queue).await?;
        self.core.check_source_is_empty(&entry)?;
        self.core.admit_messages(&entry, messages.len())?;
        let mut sent: Vec<_> = messages.iter().map(|_| Err(ServiceError::Unknown)).collect();
        let mut together: BTreeMap<_, (Vec<usize>, Vec<Outgoing>)> = BTreeMap::new();
        for (at, message) in messages.into_iter().enumerate() {
            match check(&entry, &message) {
                Err(refusal) => sent[at] = Err(refusal),
                Ok(()) => {
                    // Delayed messages have a limit of their own. Only FIFO queues need the order.
                    let goes_apart =
                        entry.attributes.kind == QueueKind::Standard && delay_seconds(&entry, &message) > 0;
                    let (places, messages) =
                        together.entry((home(&entry, &message), goes_apart)).or_default();
                    places.push(at);
                    messages.push(message);
                }
            }
        }
        let (entry, caller) = (&entry, self.caller.name.as_ref());
        let stored = together.into_values().map(|(places, messages)| async move {
            (places, self.core.store(&self.caller.directory, caller, entry, messages).await)
        });
        for (places, outcome) in join_all(stored).await {
            for (number, at) in places.into_iter().enumerate() {
                sent[at] = outcome.as_ref().map(|ids| ids[number]).map_err(Clone::clone);
            }
        }
        Ok(sent)
    }

    /// As [`Queues::find`], and counts one send against the rate of the queue.
    pub async fn find_for_send(self, queue: &str) -> Result<std::sync::Arc<QueueEntry>, ServiceError> {
        let entry = self.find(queue).await?;
        self.core.cluster.note_use(self.caller.name.as_ref(), entry.id, Use::Send);
        if self.core.cluster.limiter.send(entry.id) {
            Ok(entry)
        } else {
            Err(self.core.cluster.refuse_for_rate(entry.id))
        }
    }
}

impl QueueCore {
    /// Stores messages that have the same home, all or none.
    pub async fn store(
        &self,
        directory: &Directory,
        caller: Option<&CallerName>,
        entry: &QueueEntry,
        messages: Vec<Outgoing>,
    ) -> Result<Vec<MessageId>, ServiceError> {
        let home = messages.first().and_then(|message| home(entry, message));
        let notes = self.cluster.notes(caller, entry.id).map(|notes| notes.before_send(&messages));
        let (messages, bodies) = messages.into_iter().map(|message| parts(entry, message)).unzip();
        match self.cluster.node.send(entry.id, messages, bodies, home).await {
            Reply::Sent(shard, bodies) => {
                notes.inspect(|notes| notes.sent(shard, &bodies));
                Ok(bodies.into_iter().map(|body| MessageId::of(shard, body)).collect())
            }
            Reply::Refused(refusal) => Err(self.refused(directory, refusal, entry).await),
            other => Err(failure(other)),
        }
    }
}

/// The deduplication id that a message without one gets where the content decides: SHA-256 of the text in hex digits.
pub fn content_id(body: &[u8]) -> String {
    base16ct::lower::encode_string(&Sha256::digest(body))
}

/// Refuses a message that the queue never takes, before others go with it in one step.
pub fn check(entry: &QueueEntry, message: &Outgoing) -> Result<(), ServiceError> {
    let attributes = &entry.attributes;
    let (size, limit) = (message.size(), attributes.settings.max_message_bytes);
    let beside = message.head.as_ref().map_or(0, |head| head.beside_bytes());
    if size > limit as usize || beside > BESIDE_BYTES_MAX {
        return Err(ServiceError::MessageTooLarge { size: size + beside, limit });
    }
    let rule = attributes.dead_letter.map(|policy| policy.rule);
    check_delay(delay_seconds(entry, message), attributes.settings.retention_seconds, rule)
        .map_err(ServiceError::DelayTooLong)
}

fn delay_seconds(entry: &QueueEntry, message: &Outgoing) -> u64 {
    message.delay.map_or(entry.attributes.settings.delay_seconds.into(), |delay| delay.as_secs())
}

/// The shard that a message must go to, where that is fixed.
pub fn home(entry: &QueueEntry, message: &Outgoing) -> Option<GroupId> {
    let group = message.head.as_ref().and_then(|head| head.group.as_deref());
    entry.home(group.map(|group| xxh3_64(group.as_bytes()))).map(GroupId)
}

/// What the engine is told of a message, and what is stored of it.
pub fn parts(entry: &QueueEntry, message: Outgoing) -> (NewMessage, Bytes) {
    let deduplication = deduplication_hash(entry, &message);
    let Outgoing { body, delay, priority, head } = message;
    let body = head.as_ref().map_or_else(|| body.clone(), |head| Message::with_head(head, &body));
    let new = NewMessage {
        // With the head, for answers have to hold it too.
        bytes: body.len() as u32,
        delay_ms: delay.map(|delay| delay.as_millis() as u64),
        has_head: head.is_some(),
        group: head.and_then(|head| head.group),
        origin: Origin::Client { priority, deduplication },
    };
    (new, body)
}

fn deduplication_hash(entry: &QueueEntry, message: &Outgoing) -> Option<u128> {
    let QueueKind::Fifo { deduplication: scope } = entry.attributes.kind else { return None };
    let given = message.head.as_ref().and_then(|head| head.deduplication_id.as_deref());
    let hash = match given {
        Some(id) => xxh3_128(id.as_bytes()),
        None if entry.attributes.content_based_deduplication => {
            xxh3_128(content_id(&message.body).as_bytes())
        }
        None => return None,
    };
    let group = message.head.as_ref().and_then(|head| head.group.as_deref());
    Some(in_scope(hash, scope, group))
}
