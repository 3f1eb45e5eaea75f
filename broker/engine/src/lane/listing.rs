//! What the tables and sums of a queue hold of one lane. The lane remembers it, so that its old entries can be found after a change.

use std::num::NonZeroU64;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Listing {
    /// Its rank among the lanes that have something to hand out; None if it has nothing.
    pub(crate) rank: Option<u8>,
    /// The timer for the age of its oldest untouched message.
    pub(crate) age_timer: OptionalStamp,
    /// When its oldest message was sent.
    pub(crate) oldest: OptionalStamp,
    pub(crate) leased: u32,
    /// See [`super::Lane::memory_bytes`].
    pub(crate) memory_bytes: u16,
}

/// An `Option<u64>` in half the bytes. `u64::MAX`, which no clock reaches, counts as None.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct OptionalStamp(Option<NonZeroU64>);

impl OptionalStamp {
    pub(crate) fn new(stamp_ms: Option<u64>) -> Self {
        Self(stamp_ms.and_then(|stamp_ms| NonZeroU64::new(!stamp_ms)))
    }

    pub(crate) fn ms(self) -> Option<u64> {
        self.0.map(|inverted| !inverted.get())
    }
}
