//! How many pushes one broker starts for one subscription, and when: a congestion window, a rate limit and a circuit breaker. No I/O.

use std::time::Duration;

use tokio::time::Instant;

const INITIAL_WINDOW: usize = 2;
/// Consecutive [`Outcome::Overloaded`] attempts that open the circuit breaker.
const FAILURES_TO_OPEN: u32 = 10;
const PROBE_DELAY_MIN: Duration = Duration::from_secs(1);
const PROBE_DELAY_MAX: Duration = Duration::from_secs(60);
/// Under a rate limit, the pushes of this much time may start together.
const BURST: Duration = Duration::from_millis(100);

/// What an attempt says about the endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Delivered,
    /// The endpoint responded, and did not want this message.
    Rejected,
    /// A server error, which the load or this message may have caused.
    Failed,
    /// No connection, no response, 429 or 502 to 504: any other message would have failed too.
    Overloaded,
}

/// This broker's share of a subscription's limits.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    pub(super) concurrency: usize,
    /// The mean time between two pushes; zero without a rate limit.
    pub(super) interval: Duration,
    pub(super) has_breaker: bool,
}

#[derive(Clone, Copy, Debug)]
enum Breaker {
    Closed { failures: u32 },
    Open { delay: Duration, probe_at: Instant },
}

#[derive(Debug)]
pub(super) struct Flow {
    window: usize,
    breaker: Breaker,
    throttled_until: Instant,
}

impl Flow {
    pub(super) fn new(now: Instant) -> Self {
        Self { window: INITIAL_WINDOW, breaker: Breaker::Closed { failures: 0 }, throttled_until: now }
    }

    #[cfg(test)]
    fn is_breaker_open(&self) -> bool {
        matches!(self.breaker, Breaker::Open { .. })
    }

    /// How many more pushes may start, and from when on. None: one of those in flight must end first.
    pub(super) fn next(&self, in_flight: usize, limits: Limits) -> Option<(usize, Instant)> {
        let (window, at) = match self.breaker {
            Breaker::Closed { .. } => (self.window.min(limits.concurrency), self.throttled_until),
            Breaker::Open { probe_at, .. } => (1, probe_at.max(self.throttled_until)),
        };
        let burst = BURST
            .as_nanos()
            .checked_div(limits.interval.as_nanos())
            .map_or(window, |burst| burst.max(1) as usize);
        (in_flight < window).then(|| (burst.min(window - in_flight), at))
    }

    pub(super) fn started(&mut self, limits: Limits, now: Instant) {
        self.throttled_until = self.throttled_until.max(now) + limits.interval;
    }

    pub(super) fn ended(&mut self, outcome: Outcome, limits: Limits, now: Instant) {
        self.window = match outcome {
            Outcome::Delivered => (self.window + 1).min(limits.concurrency),
            Outcome::Rejected => self.window,
            Outcome::Failed | Outcome::Overloaded => (self.window / 2).max(1),
        };
        let open = |delay| Breaker::Open { delay, probe_at: now + delay };
        self.breaker = match self.breaker {
            // Retries are received before new messages. If poison messages kept the breaker open, they would be its only probes.
            _ if outcome != Outcome::Overloaded || !limits.has_breaker => Breaker::Closed { failures: 0 },
            Breaker::Closed { failures } if failures + 1 < FAILURES_TO_OPEN => {
                Breaker::Closed { failures: failures + 1 }
            }
            Breaker::Closed { .. } => open(PROBE_DELAY_MIN),
            // A push that was in flight when the breaker opened is not a probe.
            Breaker::Open { probe_at, .. } if now < probe_at => self.breaker,
            Breaker::Open { delay, .. } => open((delay * 2).min(PROBE_DELAY_MAX)),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Limits = Limits { concurrency: 8, interval: Duration::ZERO, has_breaker: true };

    fn after(outcome: Outcome, times: usize, limits: Limits) -> (Flow, Instant) {
        let now = Instant::now();
        let mut flow = Flow::new(now);
        (0..times).for_each(|_| flow.ended(outcome, limits, now));
        (flow, now)
    }

    #[test]
    fn the_window_grows_to_its_limit_and_halves_on_overload() {
        let (mut flow, now) = after(Outcome::Delivered, 20, LIMITS);
        assert_eq!((flow.next(3, LIMITS), flow.next(8, LIMITS)), (Some((5, now)), None));
        flow.ended(Outcome::Rejected, LIMITS, now);
        flow.ended(Outcome::Overloaded, LIMITS, now);
        assert_eq!(flow.next(0, LIMITS), Some((4, now)));
    }

    #[test]
    fn an_open_breaker_probes_with_one_message_until_it_is_delivered() {
        assert!(!after(Outcome::Overloaded, 9, LIMITS).0.is_breaker_open());
        assert!(!after(Outcome::Overloaded, 99, Limits { has_breaker: false, ..LIMITS }).0.is_breaker_open());
        let (mut flow, mut now) = after(Outcome::Overloaded, 15, LIMITS);
        for seconds in [1, 2, 4, 8, 16, 32, 60, 60] {
            now += Duration::from_secs(seconds);
            assert_eq!((flow.next(0, LIMITS), flow.next(1, LIMITS)), (Some((1, now)), None));
            flow.ended(Outcome::Overloaded, LIMITS, now);
        }
        flow.ended(Outcome::Delivered, LIMITS, now);
        assert!(flow.next(0, LIMITS).is_some_and(|(count, at)| count == 2 && at <= now));
    }

    #[test]
    fn a_rate_limit_spaces_the_pushes() {
        let limits = Limits { interval: Duration::from_millis(40), ..LIMITS };
        let (mut flow, now) = after(Outcome::Delivered, 20, limits);
        flow.started(limits, now);
        flow.started(limits, now);
        assert_eq!(flow.next(2, limits), Some((2, now + Duration::from_millis(80))));
    }
}
