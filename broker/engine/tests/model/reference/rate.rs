//! The receive rate, without a bucket: no interval has more deliveries than the rate allows in it and in 100 ms more.

use super::Queue;

impl Queue {
    /// How many messages may be handed out at `now`.
    pub(super) fn allowance(&self, rate: u32, now: u64) -> u64 {
        let allowed_since = |since_ms: u64| ((now - since_ms + 100) * u64::from(rate)).div_ceil(1_000);
        let latest_first = self.delivered_ms.iter().rev().zip(1_u64..);
        latest_first.map(|(at_ms, count)| allowed_since(*at_ms) - count).fold(allowed_since(now), u64::min)
    }
}
