//! The settings of a queue outside the engine, with their bounds and defaults.
//!
//! Manifests are read into [`QueueSettings`], the admin API shows it, and the `Queue` resource takes its bounds and defaults from here.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A closed range of numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds<T> {
    /// The least value allowed.
    pub min: T,
    /// The greatest value allowed.
    pub max: T,
}

impl<T> Bounds<T> {
    /// From `min` to `max`.
    pub const fn new(min: T, max: T) -> Self {
        Self { min, max }
    }
}

/// Seconds that a message sent without a delay of its own stays hidden.
pub const DELAY_SECONDS: Bounds<i32> = Bounds::new(0, 3_600);
/// Seconds that a received message stays hidden from other receivers.
pub const VISIBILITY_TIMEOUT_SECONDS: Bounds<i32> = Bounds::new(0, 43_200);
/// Seconds that a message waits before it is tried again.
pub const RETRY_BACKOFF_SECONDS: Bounds<i32> = Bounds::new(1, 43_200);
/// Seconds after which a message is dropped.
pub const RETENTION_SECONDS: Bounds<i32> = Bounds::new(60, 1_296_000);
/// Seconds for which a deleted message can be brought back.
pub const REWIND_SECONDS: Bounds<i32> = Bounds::new(0, 1_296_000);
/// Seconds that a receive waits for a message when the call does not say.
pub const POLLING_WAIT_SECONDS: Bounds<i32> = Bounds::new(0, 30);
/// Bytes of one message.
pub const MAX_MESSAGE_BYTES: Bounds<i32> = Bounds::new(1_024, 1_048_576);
/// Messages that a queue holds.
pub const MAX_MESSAGES: Bounds<i64> = Bounds::new(1_000_000, 1_000_000_000);
/// Messages that are out under a lease at once.
pub const MAX_IN_FLIGHT: Bounds<i32> = Bounds::new(1, 120_000);
/// Messages that are hidden by a delay at once.
pub const MAX_DELAYED: Bounds<i32> = Bounds::new(1, 1_000_000_000);
/// Receives after which a message moves to the dead-letter queue.
pub const MAX_RECEIVE_COUNT: Bounds<i32> = Bounds::new(1, 1_000);
/// Seconds of age at which a message moves to the dead-letter queue.
pub const MAX_TIME_TO_LIVE_SECONDS: Bounds<i32> = Bounds::new(300, 43_200);

/// The settings that every kind of queue has. Each is the field of the same name in the spec of a Queue.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct QueueSettings {
    /// How long a new message is hidden, unless its send has a delay.
    pub delay_seconds: u32,
    /// How long a received message is hidden from other consumers.
    pub visibility_timeout_seconds: u32,
    /// The wait before a message is delivered again.
    pub retry_backoff: Option<RetryBackoff>,
    /// The age at which a message is dropped.
    pub retention_seconds: u32,
    /// The age up to which a rewind brings a deleted message back.
    pub rewind_seconds: u32,
    /// How long a receive waits for a message, unless the call says.
    pub polling_wait_seconds: u32,
    /// The largest message.
    pub max_message_bytes: u32,
    /// The most messages that the queue holds.
    pub max_messages: u64,
    /// The most messages in flight.
    pub max_in_flight: u32,
    /// Limits of each message group of a standard queue.
    pub groups: Option<GroupLimits>,
    /// The most delayed messages.
    #[serde(default = "default_max_delayed")]
    pub max_delayed: u32,
    /// Whether receives get no messages.
    pub paused: bool,
}

/// The definition of a Queue has no default for this field, because brokers of release 0.1.0 would refuse it.
fn default_max_delayed() -> u32 {
    MAX_DELAYED.max.cast_unsigned()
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
            groups: None,
            max_delayed: default_max_delayed(),
            paused: false,
        }
    }
}

/// A wait that doubles with each receive of a message.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RetryBackoff {
    /// The wait after the first receive.
    pub min_seconds: u32,
    /// The longest wait.
    pub max_seconds: u32,
}

/// Limits of each message group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct GroupLimits {
    /// The most messages of one group in flight.
    pub max_in_flight: u32,
}
