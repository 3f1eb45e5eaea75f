//! The attributes of a queue as the catalogue and the shards hold them, and their stored form.

mod patch;

use cmq_model::QueueDefinition;
use cmq_model::definition::{DeadLetter, QueueRef};

use crate::codec::{DecodeError, Reader, Writer};

pub use cmq_model::definition::DeduplicationScope;
pub use cmq_model::queue::*;
pub use patch::{AttributesPatch, DeadLetterChange};

/// The highest `max_delayed` of engine version 1, under which every queue of an SQS client got it. Since then it means no limit.
pub const FORMER_MAX_DELAYED: u32 = 120_000;

/// Number of a queue, unique in its Broker and never used again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct QueueId(pub u32);

/// How a queue orders and deduplicates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum QueueKind {
    /// Best-effort order; message groups share the queue fairly.
    #[default]
    Standard,
    /// Strict order inside a message group; deduplication inside a window of five minutes.
    Fifo {
        /// Where a deduplication id is unique.
        deduplication: DeduplicationScope,
    },
}

/// When a message moves to the dead-letter queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeadLetterRule {
    /// At the receive that would be one more than this many (CMQ `policy` 0, SQS `maxReceiveCount`).
    MaxReceiveCount(u32),
    /// At this age in seconds (CMQ `policy` 1).
    MaxTimeToLiveSeconds(u32),
}

impl DeadLetterRule {
    /// The rule of a valid definition.
    pub fn of(dead_letter: &DeadLetter) -> Self {
        match (dead_letter.max_receive_count, dead_letter.max_time_to_live_seconds) {
            (Some(count), _) => Self::MaxReceiveCount(count),
            (None, Some(seconds)) => Self::MaxTimeToLiveSeconds(seconds),
            (None, None) => unreachable!("validation refuses a dead-letter queue without a rule"),
        }
    }

    /// The definition that has this rule, and the queue of the object `name` as its target.
    pub fn with_target(self, name: &str) -> DeadLetter {
        let (max_receive_count, max_time_to_live_seconds) = match self {
            Self::MaxReceiveCount(count) => (Some(count), None),
            Self::MaxTimeToLiveSeconds(seconds) => (None, Some(seconds)),
        };
        DeadLetter { queue_ref: QueueRef { name: name.into() }, max_receive_count, max_time_to_live_seconds }
    }

    fn encode(self, out: &mut Writer) {
        let (tag, value) = match self {
            Self::MaxReceiveCount(count) => (1, count),
            Self::MaxTimeToLiveSeconds(seconds) => (2, seconds),
        };
        out.u8(tag).int(u64::from(value));
    }

    fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        match from.u8()? {
            1 => Ok(Self::MaxReceiveCount(from.int32()?)),
            2 => Ok(Self::MaxTimeToLiveSeconds(from.int32()?)),
            _ => Err(from.error()),
        }
    }
}

/// Where undeliverable messages of a queue go.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeadLetterPolicy {
    /// The dead-letter queue.
    pub queue: QueueId,
    /// When a message moves.
    pub rule: DeadLetterRule,
}

/// Why a delay is too long.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DelayError {
    /// A message would expire, after so many seconds, before its delay ends.
    #[error("the messages of the queue expire after {0} seconds, so their delay must be shorter")]
    NotBelowRetention(u32),
    /// A message would move to the dead-letter queue, after so many seconds, before its delay ends.
    #[error(
        "the messages of the queue move to its dead-letter queue after {0} seconds, so their delay must be shorter"
    )]
    NotBelowTimeToLive(u32),
}

/// Checks the delay of a message, or of a queue.
///
/// # Errors
/// When it does not end before a message expires, or moves to the dead-letter queue.
pub fn check_delay(
    delay_seconds: u64,
    retention_seconds: u32,
    rule: Option<DeadLetterRule>,
) -> Result<(), DelayError> {
    let ends_after = |seconds: u32| delay_seconds >= u64::from(seconds);
    match rule {
        Some(DeadLetterRule::MaxTimeToLiveSeconds(seconds)) if ends_after(seconds) => {
            Err(DelayError::NotBelowTimeToLive(seconds))
        }
        _ if ends_after(retention_seconds) => Err(DelayError::NotBelowRetention(retention_seconds)),
        _ => Ok(()),
    }
}

/// All that the shards know of a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct QueueAttributes {
    /// Standard or FIFO; fixed when the queue is created, except for the deduplication scope.
    pub kind: QueueKind,
    /// FIFO queues: a message sent without a deduplication id gets the hash of its body as one.
    pub content_based_deduplication: bool,
    /// What every kind of queue has.
    pub settings: QueueSettings,
    /// None: a message is delivered until it is deleted or expires.
    pub dead_letter: Option<DeadLetterPolicy>,
    /// Sends are refused: nobody declares the queue any more, and it goes when it is empty. Set by the catalogue alone.
    pub closed: bool,
    /// Whether this is a hidden queue of engine version 3, which has no limits for groups. Set by the catalogue alone.
    ///
    /// A relay ignores message groups, so its backlog takes no state memory, and a FIFO relay hands out the messages of a shard in the
    /// order of their addresses. Lanes that an upgrade or a repair left in a FIFO relay go first, and have no place in that order.
    pub is_relay: bool,
    /// Whether this relay is the archive of a topic. Its messages are meant to expire, so they then count as deleted, and skip the trash.
    /// Set by the catalogue alone.
    pub is_archive: bool,
}

/// By this limit, which no other queue may have, stored attributes tell a relay.
const RELAY_GROUP_LIMIT: u32 = u32::MAX;

/// Introduces a receive rate, in the place where other attributes begin with their kind. Only engine version 6 has any.
const RATE_TAG: u8 = 40;
/// Marks an archive, ahead of all else. Only engine version 6 has any.
const ARCHIVE_TAG: u8 = 41;

impl From<QueueSettings> for QueueAttributes {
    /// A standard queue.
    fn from(settings: QueueSettings) -> Self {
        Self { settings, ..Self::default() }
    }
}

impl From<&QueueDefinition> for QueueAttributes {
    /// Without the dead-letter queue, whose id only the catalogue knows.
    fn from(&QueueDefinition { settings, fifo, .. }: &QueueDefinition) -> Self {
        Self {
            kind: fifo.map_or(QueueKind::Standard, |fifo| QueueKind::Fifo {
                deduplication: fifo.deduplication_scope,
            }),
            content_based_deduplication: fifo.is_some_and(|fifo| fifo.content_based_deduplication),
            ..Self::from(settings)
        }
    }
}

impl QueueAttributes {
    /// Milliseconds after its send for which a deleted message can be brought back; 0: not at all.
    pub fn rewind_reach_ms(&self) -> u64 {
        match self.kind {
            QueueKind::Standard => {
                u64::from(self.settings.rewind_seconds.min(self.settings.retention_seconds)) * 1_000
            }
            QueueKind::Fifo { .. } => 0,
        }
    }

    /// The limit of messages in flight by which lanes and shards treat a group. A relay has one that no group reaches.
    pub fn group_limit(&self) -> Option<u32> {
        if self.is_relay {
            Some(RELAY_GROUP_LIMIT)
        } else {
            self.settings.groups.map(|groups| groups.max_in_flight)
        }
    }

    pub(crate) fn encode(&self, out: &mut Writer) {
        // The pattern has no `..`, so a new setting does not compile until it has a stored form.
        let QueueSettings {
            delay_seconds,
            visibility_timeout_seconds,
            retry_backoff,
            retention_seconds,
            rewind_seconds,
            polling_wait_seconds,
            max_message_bytes,
            max_messages,
            max_in_flight,
            receives_per_second,
            groups: _,
            max_delayed,
            paused,
        } = self.settings;
        if self.is_archive {
            out.u8(ARCHIVE_TAG);
        }
        if let Some(rate) = receives_per_second {
            out.u8(RATE_TAG).int(rate.into());
        }
        let kind = match self.kind {
            QueueKind::Standard => 0,
            QueueKind::Fifo { deduplication: DeduplicationScope::Queue } => 1,
            QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup } => 2,
        };
        out.u8(kind).flag(self.content_based_deduplication).flag(self.closed);
        out.flag(paused);
        for value in [
            delay_seconds,
            visibility_timeout_seconds,
            retention_seconds,
            rewind_seconds,
            polling_wait_seconds,
            max_message_bytes,
        ] {
            out.int(u64::from(value));
        }
        out.int(max_messages).int(u64::from(max_in_flight)).int(u64::from(max_delayed));
        out.int_option(self.group_limit().map(u64::from));
        out.int_option(retry_backoff.map(|backoff| u64::from(backoff.min_seconds)));
        out.int(retry_backoff.map_or(0, |backoff| u64::from(backoff.max_seconds)));
        match self.dead_letter {
            None => _ = out.u8(0),
            Some(DeadLetterPolicy { queue, rule }) => rule.encode(out.u8(1).int(u64::from(queue.0))),
        }
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (is_archive, first) = match from.u8()? {
            ARCHIVE_TAG => (true, from.u8()?),
            first => (false, first),
        };
        let (receives_per_second, kind) = match first {
            RATE_TAG => (Some(from.int32()?), from.u8()?),
            kind => (None, kind),
        };
        let kind = match kind {
            0 => QueueKind::Standard,
            1 => QueueKind::Fifo { deduplication: DeduplicationScope::Queue },
            2 => QueueKind::Fifo { deduplication: DeduplicationScope::MessageGroup },
            _ => return Err(from.error()),
        };
        let (content_based_deduplication, closed) = (from.flag()?, from.flag()?);
        let mut settings = QueueSettings {
            receives_per_second,
            paused: from.flag()?,
            delay_seconds: from.int32()?,
            visibility_timeout_seconds: from.int32()?,
            retention_seconds: from.int32()?,
            rewind_seconds: from.int32()?,
            polling_wait_seconds: from.int32()?,
            max_message_bytes: from.int32()?,
            max_messages: from.int()?,
            max_in_flight: from.int32()?,
            max_delayed: from.int32()?,
            groups: from.int32_option()?.map(|max_in_flight| GroupLimits { max_in_flight }),
            retry_backoff: {
                let (min_seconds, max_seconds) = (from.int32_option()?, from.int32()?);
                min_seconds.map(|min_seconds| RetryBackoff { min_seconds, max_seconds })
            },
        };
        let is_relay = settings.groups.take_if(|groups| groups.max_in_flight == RELAY_GROUP_LIMIT).is_some();
        let dead_letter = match from.u8()? {
            0 => None,
            1 => {
                let queue = QueueId(from.int32()?);
                Some(DeadLetterPolicy { queue, rule: DeadLetterRule::decode(from)? })
            }
            _ => return Err(from.error()),
        };
        Ok(Self { kind, content_based_deduplication, settings, dead_letter, closed, is_relay, is_archive })
    }
}
