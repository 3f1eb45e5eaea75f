//! The archive of a topic: a hidden queue that nobody receives from, with a [record] of each publish.
//!
//! A standard publish stores its record beside its copies, and is acknowledged only with it. On a FIFO topic the fan-out transfers the
//! record under a watermark, so the archive has each message once, and in the order of its shard.
//!
//! An archive refuses nothing for its size. Records expire in the engine, and `trim.rs` removes the oldest beyond `maxBytes`.

pub(crate) mod record;
mod trim;

use std::sync::Arc;

use bytes::Bytes;
use cmq_cluster::failure;
use cmq_cluster::types::{ServiceError, stored};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::command::{NewMessage, Origin};
use cmq_engine::shard::Counts;
use cmq_engine::transfer::Transfer;
use cmq_engine::version::ARCHIVES_SINCE;
use cmq_queues::send;
use cmq_replication::{GroupId, Reply};
use xxhash_rust::xxh3::xxh3_128;

use crate::copy::Source;
use crate::deliver::retryable;
use crate::manage::CONTENDED;
use crate::publish::Routed;
use crate::{ArchiveStatus, Topic, TopicCore, TopicError, Topics};

pub use record::Archived;

/// Bytes of several records that go in one send.
const SEND_BYTES_MAX: usize = 512 << 10;

impl Topic {
    /// The hidden queue of its archive.
    pub fn archive_queue(&self) -> Option<&Arc<QueueEntry>> {
        self.archive.as_ref()
    }

    /// Unix milliseconds from which on its archive has every publish. None: it has no archive.
    ///
    /// The catalogue moves the beginning before `maxBytes` removes a record. So a reader has missed nothing if the topic, read anew
    /// afterwards, still begins before the reader's position.
    pub fn archive_beginning_ms(&self, now_ms: u64) -> Option<u64> {
        self.archive_queue()?.archive_beginning_ms(now_ms)
    }
}

impl Topics<'_> {
    /// What the archive of a topic holds, with every publish that has reached it. None: the topic has no archive.
    ///
    /// # Errors
    /// Topic missing, or the broker cannot take the call now.
    pub async fn archive_status(self, topic: &str) -> Result<Option<ArchiveStatus>, TopicError> {
        let topic = self.topic_to_repeat(topic).await?;
        let Some(archive) = topic.archive_queue() else { return Ok(None) };
        let backlogs = self.core.backlogs(&[archive.id]).await?;
        Ok(self.core.archive_status(&topic, &backlogs.of(Some(archive.id))))
    }
}

impl TopicCore {
    /// The status of a topic's archive whose queue has these counts. None: the topic has no archive.
    pub fn archive_status(&self, topic: &Topic, counts: &Counts) -> Option<ArchiveStatus> {
        let beginning_ms = topic.archive_beginning_ms(self.cluster.clock().0)?;
        Some(ArchiveStatus { messages: stored(counts), bytes: counts.bytes, beginning_ms })
    }

    /// Whether a topic has an archive with messages.
    pub(crate) async fn has_archived(&self, topic: &Topic) -> Result<bool, TopicError> {
        let Some(archive) = topic.archive_queue().map(|queue| queue.id) else { return Ok(false) };
        Ok(self.backlogs(&[archive]).await?.messages(archive) > 0)
    }

    /// Refuses an archive while members of an older release, which could not read it, may still be in the cluster.
    pub async fn check_archives_in_force(&self) -> Result<(), ServiceError> {
        let is_in_force = self.cluster.replica.catalogue_has_reached(ARCHIVES_SINCE).await?;
        if is_in_force { Ok(()) } else { Err(ServiceError::EngineWaits("an archive")) }
    }

    /// The topic, with the archive that its settings name. Only a repair can have lost that, and it then begins anew.
    pub(crate) async fn with_archive(&self, topic: Arc<Topic>) -> Result<Arc<Topic>, TopicError> {
        let lacks_archive = |topic: &Topic| topic.settings.archive.is_some() && topic.archive.is_none();
        if !lacks_archive(&topic) {
            return Ok(topic);
        }
        // In a conflict another publish was faster.
        _ = self.put_entry(topic.draft().into_put(&topic.name, Some(&topic))).await?;
        self.index.topic_by_id(topic.id).filter(|topic| !lacks_archive(topic)).ok_or(CONTENDED)
    }

    /// Stores a record of each message, if the topic has an archive. Those of a FIFO topic must be of one lane, in its order.
    pub(crate) async fn archive(&self, topic: &Topic, messages: &[Routed]) -> Result<(), ServiceError> {
        let (Some(archive), Some(first)) = (topic.archive_queue(), messages.first()) else { return Ok(()) };
        let home = first.original.source.map(Source::shard);
        let records = Vec::from_iter(messages.iter().map(|routed| parts(archive, routed)));
        let mut records = records.into_iter().peekable();
        while let Some(next) = records.next() {
            let (mut bytes, mut batch) = (next.1.len(), vec![next]);
            while let Some(next) = records.next_if(|(_, body)| bytes + body.len() <= SEND_BYTES_MAX) {
                bytes += next.1.len();
                batch.push(next);
            }
            match self.send_records(archive, batch, home).await {
                Err(ServiceError::QueueMissing(_)) if !self.index.has(archive.id) => break,
                other => other.map_err(retryable)?,
            }
        }
        Ok(())
    }

    async fn send_records(
        &self,
        archive: &QueueEntry,
        records: Vec<(NewMessage, Bytes)>,
        home: Option<GroupId>,
    ) -> Result<(), ServiceError> {
        let (messages, bodies) = records.into_iter().unzip();
        match self.cluster.node.send(archive.id, messages, bodies, home).await {
            Reply::Sent(..) => Ok(()),
            Reply::Refused(refusal) => {
                Err(self.queues.refused(&self.cluster.directory, refusal, archive).await)
            }
            other => Err(failure(other)),
        }
    }
}

/// What the engine is told of a record, and what is stored of it. By its origin the shard recognises a repeated fan-out.
fn parts(archive: &QueueEntry, routed: &Routed) -> (NewMessage, Bytes) {
    let (mut message, body) = send::parts(archive, record::encode(routed));
    if let Some(source) = routed.original.source {
        let kind = Transfer::FanOut;
        message.origin = match source.sequence() {
            Some(sequence) => Origin::SequencedTransfer { kind, sequence },
            None => Origin::Transfer { kind, deduplication: Some(xxh3_128(&source.id().0.to_be_bytes())) },
        };
    }
    (message, body)
}
