//! What an entry of the catalogue is: a queue, a topic or subscription with its hidden queue, or the archive of a topic.

use std::fmt;
use std::sync::Arc;

use crate::attributes::QueueId;
use crate::codec::{DecodeError, Reader, Writer};

/// What an entry is to clients. To shards every entry is a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// A queue that clients use.
    #[default]
    Queue,
    /// A topic. If it is FIFO, its queue orders and deduplicates what is published.
    Topic(Settings),
    /// A subscription. Its queue is its outbox.
    Subscription {
        /// The topic's entry.
        topic: QueueId,
        /// Target, filter and the like.
        settings: Settings,
        /// How its deliveries go. A change of it makes no new revision.
        health: Health,
    },
    /// The archive of a topic. Nobody receives from its queue, and it belongs to whoever has the topic.
    Archive {
        /// The topic's entry.
        topic: QueueId,
        /// Publishes before this stamp may be missing, whatever the retention is now.
        floor_ms: u64,
    },
}

/// Settings that only the service reads. They may hold credentials, so `Debug` does not show them.
#[derive(Clone, PartialEq, Eq)]
pub struct Settings(pub Arc<str>);

impl fmt::Debug for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Settings({} bytes)", self.0.len())
    }
}

/// What brokers have reported of a subscription's deliveries, or what one of them adds to that.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Health {
    /// When the delivery was tried that `failure` describes, in Unix milliseconds. The latest observation wins.
    pub observed_ms: u64,
    /// None: that delivery succeeded.
    pub failure: Option<DeliveryFailure>,
    /// Messages that were given up and went to the dead-letter queue.
    pub dead_lettered: u64,
    /// Messages that were given up and are lost.
    pub dropped: u64,
}

/// Why deliveries fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryFailure {
    /// Unix milliseconds of the first failure in a row.
    pub since_ms: u64,
    /// The service's code for the kind of failure.
    pub cause: u8,
    /// The latest error, for people.
    pub error: Box<str>,
}

impl Role {
    /// Bytes that count against the limits of labels.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Queue | Self::Archive { .. } => 0,
            Self::Topic(settings) | Self::Subscription { settings, .. } => settings.0.len(),
        }
    }

    /// The topic of a subscription.
    pub fn topic(&self) -> Option<QueueId> {
        if let Self::Subscription { topic, .. } = self { Some(*topic) } else { None }
    }

    /// The topic of an archive.
    pub fn archived_topic(&self) -> Option<QueueId> {
        if let Self::Archive { topic, .. } = self { Some(*topic) } else { None }
    }

    /// The entry that it is deleted with: the topic of a subscription or an archive, or the subscription of parked copies.
    pub fn parent(&self) -> Option<QueueId> {
        self.topic().or(self.archived_topic())
    }

    /// A queue is the single byte 1, as in engine version 1. In a row, 0 stands for a removal.
    pub(super) fn encode<'a>(&self, out: &'a mut Writer) -> &'a mut Writer {
        match self {
            Self::Queue => out.u8(1),
            Self::Topic(settings) => out.u8(2).blob(settings.0.as_bytes()),
            Self::Subscription { topic, settings, health } => {
                health.encode(out.u8(3).int(u64::from(topic.0)).blob(settings.0.as_bytes()))
            }
            Self::Archive { topic, floor_ms } => out.u8(4).int(u64::from(topic.0)).int(*floor_ms),
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match from.u8()? {
            1 => Self::Queue,
            2 => Self::Topic(Settings(from.text()?.into())),
            3 => Self::Subscription {
                topic: QueueId(from.int32()?),
                settings: Settings(from.text()?.into()),
                health: Health::decode(from)?,
            },
            4 => Self::Archive { topic: QueueId(from.int32()?), floor_ms: from.int()? },
            _ => return Err(from.error()),
        })
    }
}

impl Health {
    /// Takes in the report of one broker.
    pub(super) fn merge(&mut self, report: &Self) {
        self.dead_lettered = self.dead_lettered.saturating_add(report.dead_lettered);
        self.dropped = self.dropped.saturating_add(report.dropped);
        if report.observed_ms > self.observed_ms {
            let earlier = std::mem::replace(&mut self.failure, report.failure.clone());
            if let (Some(earlier), Some(failure)) = (earlier, &mut self.failure) {
                failure.since_ms = earlier.since_ms;
            }
            self.observed_ms = report.observed_ms;
        }
    }

    pub(super) fn encode<'a>(&self, out: &'a mut Writer) -> &'a mut Writer {
        out.int(self.observed_ms).int(self.dead_lettered).int(self.dropped).flag(self.failure.is_some());
        match &self.failure {
            Some(failure) => out.int(failure.since_ms).u8(failure.cause).blob(failure.error.as_bytes()),
            None => out,
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (observed_ms, dead_lettered, dropped) = (from.int()?, from.int()?, from.int()?);
        let failure = match from.flag()? {
            true => {
                Some(DeliveryFailure { since_ms: from.int()?, cause: from.u8()?, error: from.text()?.into() })
            }
            false => None,
        };
        Ok(Self { observed_ms, failure, dead_lettered, dropped })
    }
}
