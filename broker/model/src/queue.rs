//! The settings of a queue, with their defaults, and with the widest bounds that any protocol or manifest allows.

use std::ops::RangeInclusive;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Seconds that a message sent without a delay of its own stays hidden.
pub const DELAY_SECONDS: RangeInclusive<u32> = 0..=3_600;
/// Seconds that a received message stays hidden from other receivers.
pub const VISIBILITY_TIMEOUT_SECONDS: RangeInclusive<u32> = 0..=43_200;
/// Seconds after which a message is dropped, received or not.
pub const RETENTION_SECONDS: RangeInclusive<u32> = 60..=1_296_000;
/// Seconds for which a deleted message can be brought back.
pub const REWIND_SECONDS: RangeInclusive<u32> = 0..=1_296_000;
/// Seconds that a receive waits for a message when the call does not say.
pub const POLLING_WAIT_SECONDS: RangeInclusive<u32> = 0..=30;
/// Bytes of one message.
pub const MAX_MESSAGE_BYTES: RangeInclusive<u32> = 1_024..=1_048_576;
/// Messages that a queue holds before sends are refused.
pub const MAX_MESSAGES: RangeInclusive<u64> = 1_000_000..=1_000_000_000;
/// Messages that are out under a lease at once.
pub const MAX_IN_FLIGHT: RangeInclusive<u32> = 1..=120_000;
/// Messages that consumers get from a queue in one second.
pub const RECEIVES_PER_SECOND: RangeInclusive<u32> = 1..=1_000_000;
/// Messages that are hidden by a delay at once. The default is the upper end, so that only memory limits them.
pub const MAX_DELAYED: RangeInclusive<u32> = 1..=1_000_000_000;
/// Receives after which a message moves to the dead-letter queue.
pub const MAX_RECEIVE_COUNT: RangeInclusive<u32> = 1..=1_000;
/// Seconds of age at which an undeleted message moves to the dead-letter queue.
pub const MAX_TIME_TO_LIVE_SECONDS: RangeInclusive<u32> = 300..=43_200;
/// Seconds that a message waits before it is tried again.
pub const RETRY_BACKOFF_SECONDS: RangeInclusive<u32> = 1..=43_200;
/// Sources that one dead-letter queue serves at most. A shard looks at all of them when that queue changes.
///
/// Beyond it: the broker refuses the call.
pub const DEAD_LETTER_SOURCES_MAX: u16 = 1_000;

/// The settings that every kind of queue has.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase", default)]
pub struct QueueSettings {
    /// Seconds for which a new message is hidden, if its send names no delay. CMQ: `delaySeconds` of a send, no queue
    /// attribute. SQS: `DelaySeconds`.
    #[schemars(range(min = *DELAY_SECONDS.start(), max = *DELAY_SECONDS.end()))]
    pub delay_seconds: u32,
    /// Seconds for which a received message is hidden from other consumers. If it is not deleted by then, it is
    /// delivered again. CMQ: `visibilityTimeout`. SQS: `VisibilityTimeout`.
    #[schemars(range(min = *VISIBILITY_TIMEOUT_SECONDS.start(), max = *VISIBILITY_TIMEOUT_SECONDS.end()))]
    pub visibility_timeout_seconds: u32,
    /// Lets a message wait before it is delivered again, longer after each receive. Default: it is delivered again as soon as the
    /// visibility timeout ends, or a consumer gives it back. No counterpart in CMQ and SQS.
    pub retry_backoff: Option<RetryBackoff>,
    /// Seconds after which a message is dropped, whether it was received or not. CMQ: `msgRetentionSeconds`. SQS:
    /// `MessageRetentionPeriod`.
    #[schemars(range(min = *RETENTION_SECONDS.start(), max = *RETENTION_SECONDS.end()))]
    pub retention_seconds: u32,
    /// Seconds after its send in which a deleted message can be brought back by a rewind. At most `retentionSeconds`.
    /// 0 turns rewind off, and FIFO queues allow only 0. CMQ: `rewindSeconds`. SQS: no counterpart.
    #[schemars(range(min = *REWIND_SECONDS.start(), max = *REWIND_SECONDS.end()))]
    pub rewind_seconds: u32,
    /// Seconds that a receive waits for a message, if the call does not say. CMQ: `pollingWaitSeconds`. SQS:
    /// `ReceiveMessageWaitTimeSeconds`.
    #[schemars(range(min = *POLLING_WAIT_SECONDS.start(), max = *POLLING_WAIT_SECONDS.end()))]
    pub polling_wait_seconds: u32,
    /// Largest size of a message in bytes. CMQ: `maxMsgSize`. SQS: `MaximumMessageSize`.
    #[schemars(range(min = *MAX_MESSAGE_BYTES.start(), max = *MAX_MESSAGE_BYTES.end()))]
    pub max_message_bytes: u32,
    /// Largest number of messages in the queue. Beyond it, sends are refused. CMQ: `maxMsgHeapNum`. SQS: no
    /// counterpart.
    #[schemars(range(min = *MAX_MESSAGES.start(), max = *MAX_MESSAGES.end()))]
    pub max_messages: u64,
    /// Largest number of messages in flight: received, not deleted, and not visible again. Those that wait for a retry
    /// (`retryBackoff`) do not count. Beyond it, receives get no message. CMQ: the limit of error 10690, no attribute.
    /// SQS: the limit of `OverLimit`, no attribute.
    #[schemars(range(min = *MAX_IN_FLIGHT.start(), max = *MAX_IN_FLIGHT.end()))]
    pub max_in_flight: u32,
    /// Largest number of messages that all consumers together get in one second. A tenth of it may go out at once. Beyond it, a receive
    /// waits, or gets no message. Default: no limit. No counterpart in CMQ and SQS.
    #[schemars(range(min = *RECEIVES_PER_SECOND.start(), max = *RECEIVES_PER_SECOND.end()))]
    pub receives_per_second: Option<u32>,
    /// What holds for each message group of a standard queue. Not for a FIFO queue, which hands out each group in its
    /// order, nor with `rewindSeconds`. Default: no limits. No counterpart in CMQ and SQS.
    pub groups: Option<GroupLimits>,
    /// Largest number of delayed messages on each shard. Beyond it, sends with a delay are refused. Default: only the broker's memory
    /// limits them. 120000, the maximum of release 0.1.0, means the same. CMQ: the limit of error 10690, no attribute. SQS: no counterpart.
    #[schemars(range(min = *MAX_DELAYED.start(), max = *MAX_DELAYED.end()))]
    pub max_delayed: u32,
    /// While this is true, receives get no message. Sends and deletes go on, and messages still expire. The pause ends when this
    /// object is deleted and no longer in use. No counterpart in CMQ and SQS.
    pub paused: bool,
}

impl Default for QueueSettings {
    /// The defaults of CMQ, with the larger message size and the unlimited delays of SQS.
    fn default() -> Self {
        Self {
            delay_seconds: 0,
            visibility_timeout_seconds: 30,
            retry_backoff: None,
            retention_seconds: 345_600,
            rewind_seconds: 0,
            polling_wait_seconds: 0,
            max_message_bytes: 1_048_576,
            max_messages: 100_000_000,
            max_in_flight: 120_000,
            receives_per_second: None,
            groups: None,
            max_delayed: *MAX_DELAYED.end(),
            paused: false,
        }
    }
}

/// How long a message waits after a receive that did not finish it. In a FIFO queue, those behind it in its group wait too.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct RetryBackoff {
    /// Seconds after the first receive. After each further one the message waits twice as long. No counterpart in CMQ and SQS.
    #[schemars(range(min = *RETRY_BACKOFF_SECONDS.start(), max = *RETRY_BACKOFF_SECONDS.end()))]
    pub min_seconds: u32,
    /// Most seconds that a message waits. No counterpart in CMQ and SQS.
    #[serde(default = "RetryBackoff::longest")]
    #[schemars(range(min = *RETRY_BACKOFF_SECONDS.start(), max = *RETRY_BACKOFF_SECONDS.end()))]
    pub max_seconds: u32,
}

impl RetryBackoff {
    fn longest() -> u32 {
        *RETRY_BACKOFF_SECONDS.end()
    }

    /// The wait in milliseconds after so many receives.
    pub fn after(self, receives: u32) -> u64 {
        let doublings = receives.saturating_sub(1).min(u32::BITS);
        (u64::from(self.min_seconds) << doublings).min(u64::from(self.max_seconds)) * 1_000
    }
}

/// Limits for each message group: the messages that were sent with the same `MessageGroupId`.
#[derive(JsonSchema, Serialize, Deserialize, Clone, Copy, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct GroupLimits {
    /// Largest number of messages of one group that consumers have at the same time. Those beyond it wait, and other groups go
    /// on. No counterpart in CMQ and SQS.
    #[schemars(range(min = *MAX_IN_FLIGHT.start(), max = *MAX_IN_FLIGHT.end()))]
    pub max_in_flight: u32,
}
