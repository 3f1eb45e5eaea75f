//! How fast a queue hands out messages on one shard, from engine version 6 on.
//!
//! Each delivery takes a token, and nothing else does. A repeated attempt gets its messages again without one. A release gives none back,
//! because the bucket may be full again by then, and the refund would add to the burst.

use super::{Context, Queue};
use crate::faults::{self, Fault};
use crate::rate::TokenBucket;
use crate::row::RowKey;

impl Queue {
    /// See [`crate::shard::Shard::receive_rate`].
    pub(crate) fn receive_rate(&self) -> Option<u32> {
        self.attributes.settings.receives_per_second.filter(|_| self.is_at_version_6)
    }

    /// A repair can set the time of a shard back, and receives must not wait until it has caught up.
    pub(crate) fn bucket(&self, stamp_ms: u64) -> TokenBucket {
        if self.bucket.is_overdrawn(stamp_ms) { TokenBucket::default() } else { self.bucket }
    }

    /// How many messages the rate allows at a stamp.
    pub(crate) fn tokens(&self, stamp_ms: u64) -> u64 {
        self.receive_rate().map_or(u64::MAX, |rate| self.bucket(stamp_ms).tokens(rate, stamp_ms))
    }

    pub(super) fn take_tokens(&mut self, count: u64, context: &mut Context<'_>) {
        if let Some(rate) = self.receive_rate()
            && count > 0
            && !faults::is_active(Fault::RateIgnored)
        {
            self.bucket = self.bucket(context.stamp_ms);
            self.bucket.take(rate, count, context.stamp_ms);
            context.dirty.mark(RowKey::Queue(self.epoch));
        }
    }
}
