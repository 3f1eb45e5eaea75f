//! The token bucket of [`receives_per_second`](crate::attributes::QueueSettings::receives_per_second).
//!
//! It is one stamp, as in the generic cell rate algorithm, so time refills it without a write. A message may go up to a tenth of a second
//! before its turn. That is the burst, and it also keeps a receive that comes a little late from lowering the rate.

use crate::codec::{DecodeError, Reader, Writer};

const MILLISECOND_NS: u64 = 1_000_000;
const SECOND_NS: u64 = 1_000 * MILLISECOND_NS;
const TOLERANCE_NS: u64 = SECOND_NS / 10;

/// A token bucket, which is full at first. Each `rate` is in tokens per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TokenBucket {
    /// When it is full again, in Unix nanoseconds.
    full_ns: u64,
}

/// The tokens of a full bucket: those of a tenth of a second, rounded up.
pub fn burst(rate: u32) -> u64 {
    TokenBucket::default().tokens(rate, 0)
}

impl TokenBucket {
    /// How many tokens it has at `now_ms`.
    pub fn tokens(self, rate: u32, now_ms: u64) -> u64 {
        TOLERANCE_NS.saturating_sub(self.refill_ns(now_ms)).div_ceil(interval_ns(rate))
    }

    /// Takes tokens. Those that it does not have are a debt, which later ones repay.
    pub fn take(&mut self, rate: u32, count: u64, now_ms: u64) {
        let from_ns = self.full_ns.max(now_ms.saturating_mul(MILLISECOND_NS));
        self.full_ns = from_ns.saturating_add(count.saturating_mul(interval_ns(rate)));
    }

    /// From when it has `count` tokens, which must be no more than the [`burst`].
    pub fn due_ms(self, rate: u32, count: u64) -> u64 {
        let last_ns = self.full_ns.saturating_add(count.saturating_sub(1).saturating_mul(interval_ns(rate)));
        last_ns.checked_sub(TOLERANCE_NS).map_or(0, |early_ns| early_ns / MILLISECOND_NS + 1)
    }

    /// Whether it needs longer to refill than any bucket that gave only the tokens that it had.
    pub(crate) fn is_overdrawn(self, now_ms: u64) -> bool {
        self.refill_ns(now_ms) > TOLERANCE_NS + SECOND_NS
    }

    fn refill_ns(self, now_ms: u64) -> u64 {
        self.full_ns.saturating_sub(now_ms.saturating_mul(MILLISECOND_NS))
    }

    pub(crate) fn encode(self, out: &mut Writer) {
        out.int(self.full_ns);
    }

    pub(crate) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { full_ns: from.int()? })
    }
}

fn interval_ns(rate: u32) -> u64 {
    SECOND_NS.div_ceil(rate.max(1).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    const START_MS: u64 = 1_700_000_000_000;

    #[test]
    fn the_burst_is_a_tenth_of_a_second_and_at_least_one_token() {
        assert_eq!([1, 10, 11, 30, 1_000, 1_000_000].map(burst), [1, 1, 2, 3, 100, 100_000]);
    }

    #[test]
    fn tokens_come_at_the_time_that_it_names() {
        for rate in [1, 3, 10, 75, 1_000, 1_000_000] {
            let mut bucket = TokenBucket::default();
            bucket.take(rate, 3 * burst(rate), START_MS);
            for count in [1, burst(rate)] {
                let due_ms = bucket.due_ms(rate, count);
                assert!(bucket.tokens(rate, due_ms - 1) < count, "{count} at {rate} a second");
                assert!(bucket.tokens(rate, due_ms) >= count, "{count} at {rate} a second");
            }
        }
    }

    #[test]
    fn a_consumer_that_comes_late_still_gets_the_whole_rate() {
        let (mut bucket, mut now_ms) = (TokenBucket::default(), START_MS);
        for _ in 0..100 {
            assert_eq!(bucket.tokens(10, now_ms), 1);
            bucket.take(10, 1, now_ms);
            now_ms = bucket.due_ms(10, 1) + 50;
        }
        assert_eq!(now_ms - START_MS, 9_951);
    }
}
