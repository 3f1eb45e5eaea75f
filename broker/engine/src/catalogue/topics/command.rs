//! What a log entry asks about topics and subscriptions, and how it is written.

use crate::attributes::{QueueAttributes, QueueId};
use crate::catalogue::{FENCE_NAME, Health, Labels, Owner, Settings};
use crate::codec::{DecodeError, Reader, Writer};

/// One operation on a topic or a subscription. Changes name the revision that their sender saw, so whatever it checked still holds.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopicCommand {
    /// Creates or replaces an entry.
    Put(Box<TopicPut>),
    /// Deletes an entry with its hidden queue.
    Delete {
        /// The entry.
        id: QueueId,
        /// The revision that it must have.
        revision: u64,
        /// Whether a topic takes its subscriptions with it; else it must have none.
        cascades: bool,
    },
    /// Adds what one broker saw to the health of a subscription.
    Report(QueueId, Health),
    /// Notes that an archive is about to lose the records from before a stamp. Needs engine version 6.
    RaiseArchiveFloor(QueueId, u64),
}

/// What a topic or a subscription is to be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicPut {
    /// Name of the entry, which no queue of a client can have.
    pub name: Box<str>,
    /// The revision that it must have; None: it must not exist.
    pub revision: Option<u64>,
    /// The topic of a subscription; None: it is a topic.
    pub topic: Option<QueueId>,
    /// Those of its hidden queue, which has no dead-letter policy.
    pub attributes: QueueAttributes,
    /// All settings.
    pub settings: Settings,
    /// All labels.
    pub labels: Labels,
    /// Who declares it; None: a client.
    pub owner: Option<Owner>,
    /// The retention of a topic's archive, which needs engine version 6. None: it has no archive, and one that it had is deleted.
    pub archive_seconds: Option<u32>,
}

/// Refusals that only a [`TopicCommand`] gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TopicRefusal {
    /// The engine version that rules has no topics, no parked copies or no archives.
    EngineTooOld,
    /// As many topics as a Broker takes.
    TooManyTopics,
    /// More subscriptions than the Broker takes, or the topic with its size limit.
    TooManySubscriptions,
    /// The topic has subscriptions.
    HasSubscriptions,
}

impl TopicCommand {
    /// Bytes that count against the limits of labels.
    pub fn label_bytes(&self) -> usize {
        match self {
            Self::Put(put) => put.label_bytes(),
            Self::Delete { .. } | Self::Report(..) | Self::RaiseArchiveFloor(..) => 0,
        }
    }

    pub(in crate::catalogue) fn encode(&self, out: &mut Writer) {
        match self {
            Self::Put(put) => {
                match put.archive_seconds {
                    None => out.u8(1),
                    Some(seconds) => out.u8(4).int(seconds.into()),
                };
                out.blob(put.name.as_bytes()).int_option(put.revision);
                out.int_option(put.topic.map(|topic| u64::from(topic.0))).blob(put.settings.0.as_bytes());
                put.labels.encode(out);
                Owner::encode(put.owner.as_ref(), out);
                put.attributes.encode(out);
            }
            Self::Delete { id, revision, cascades } => {
                out.u8(2).int(u64::from(id.0)).int(*revision).flag(*cascades);
            }
            Self::Report(id, health) => _ = health.encode(out.u8(3).int(u64::from(id.0))),
            Self::RaiseArchiveFloor(id, floor_ms) => _ = out.u8(5).int(u64::from(id.0)).int(*floor_ms),
        }
    }

    pub(in crate::catalogue) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match from.u8()? {
            tag @ (1 | 4) => Self::Put(Box::new(TopicPut {
                archive_seconds: (tag == 4).then(|| from.int32()).transpose()?,
                name: from.text()?.into(),
                revision: from.int_option()?,
                topic: from.int32_option()?.map(QueueId),
                settings: Settings(from.text()?.into()),
                labels: Labels::decode(from)?,
                owner: Owner::decode(from)?,
                attributes: QueueAttributes::decode(from)?,
            })),
            2 => Self::Delete { id: QueueId(from.int32()?), revision: from.int()?, cascades: from.flag()? },
            3 => Self::Report(QueueId(from.int32()?), Health::decode(from)?),
            5 => Self::RaiseArchiveFloor(QueueId(from.int32()?), from.int()?),
            _ => return Err(from.error()),
        })
    }
}

impl TopicPut {
    pub(super) fn is_fence(&self) -> bool {
        &*self.name == FENCE_NAME
    }

    pub(super) fn label_bytes(&self) -> usize {
        self.labels.bytes() + self.settings.0.len()
    }
}
