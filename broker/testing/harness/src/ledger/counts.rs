//! What the counts of a queue may be, from what was acknowledged and what is in doubt.

use std::ops::RangeInclusive;

use super::{CLOCK_TOLERANCE, Finding, Ledger, Span};

/// What the broker says the counts of a queue are.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Ready.
    pub active: u64,
    /// Under a lease.
    pub in_flight: u64,
    /// Hidden by a delay.
    pub delayed: u64,
}

impl Counts {
    fn total(self) -> u64 {
        self.active + self.in_flight + self.delayed
    }
}

/// What the counts of a queue may be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Expected {
    pub(super) total: RangeInclusive<u64>,
    pub(super) in_flight: RangeInclusive<u64>,
    pub(super) delayed: RangeInclusive<u64>,
}

impl Ledger {
    /// What the counts may be within `span`, when nothing else is under way.
    pub(super) fn expected(&self, span: Span) -> Expected {
        let visibility = self.rules.visibility;
        let (mut total, mut in_flight, mut delayed) = ((0, 0), (0, 0), (0, 0));
        for message in self.open.values() {
            let certain = u64::from(message.is_certain());
            total.0 += certain;
            total.1 += 1;
            if let Some(delivery) = message.deliveries.last() {
                if delivery.span.start + visibility > span.end + CLOCK_TOLERANCE {
                    in_flight.0 += certain;
                }
                if delivery.span.end + visibility + CLOCK_TOLERANCE > span.start {
                    in_flight.1 += 1;
                }
            } else if !message.delay.is_zero() {
                if message.send.start + message.delay > span.end + CLOCK_TOLERANCE {
                    delayed.0 += certain;
                }
                if message.send.end.saturating_add(message.delay + CLOCK_TOLERANCE) > span.start {
                    delayed.1 += 1;
                }
            }
        }
        for lost in &self.lost_receives {
            if lost.end + visibility + CLOCK_TOLERANCE > span.start {
                in_flight.1 += lost.messages_max;
            }
        }
        Expected {
            total: total.0..=total.1,
            in_flight: in_flight.0..=in_flight.1,
            delayed: delayed.0..=delayed.1,
        }
    }

    /// What is wrong with the counts that the queue gave within `span`, when nothing else was under way.
    #[must_use]
    pub fn check_counts(&self, span: Span, counts: Counts) -> Option<(Finding, String)> {
        let expected = self.expected(span);
        let text = || format!("the queue says {counts:?}, and has {expected:?}");
        if counts.total() < *expected.total.start() {
            return Some((Finding::Missing, text()));
        }
        let is_right = expected.total.contains(&counts.total())
            && expected.in_flight.contains(&counts.in_flight)
            && expected.delayed.contains(&counts.delayed);
        (!is_right).then(|| (Finding::Miscounted, text()))
    }
}
