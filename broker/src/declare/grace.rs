//! The grace period of grave losses. A truncated or misplaced file looks like a deliberate change, so such a change is
//! announced first, and restoring the file cancels it.
//!
//! The deadlines are in memory. A restart begins them anew, so downtime never uses up a grace period.

use std::collections::HashMap;
use std::time::Duration;

use cmq_admin::Loss;
use cmq_base::text::escape;
use tokio::time::Instant;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Waiting { until: Instant },
    Expired,
}

/// The changes that wait.
#[derive(Debug)]
pub(super) struct Grace {
    period: Duration,
    losses: HashMap<String, State>,
}

impl Grace {
    pub(super) fn new(period: Duration) -> Self {
        Self { period, losses: HashMap::new() }
    }

    /// Takes all grave losses that the files would cause now, and forgets earlier ones.
    pub(super) fn review(&mut self, losses: &[Loss], now: Instant) {
        let mut earlier = std::mem::take(&mut self.losses);
        for loss in losses {
            let (loss, messages) = (escape(loss), loss.messages);
            let known = earlier.remove(&loss).or_else(|| self.losses.get(&loss).copied());
            let drops =
                if messages > 0 { format!(", which drops up to {messages} messages") } else { String::new() };
            let mut state = known.unwrap_or(State::Waiting { until: now + self.period });
            if matches!(state, State::Waiting { until } if until <= now) {
                tracing::warn!(messages, "the grace period is over: {loss}{drops}");
                state = State::Expired;
            } else if known.is_none() {
                let seconds = self.period.as_secs();
                tracing::warn!(
                    messages,
                    "in {seconds} s (--manifests-grace), {loss}{drops}; restore the manifests to cancel it"
                );
            }
            self.losses.insert(loss, state);
        }
        for (loss, _) in earlier.iter().filter(|(_, state)| **state != State::Expired) {
            tracing::info!("a change no longer waits, because it is cancelled or drops nothing: {loss}");
        }
    }

    /// Whether a loss was announced a whole period ago.
    pub(super) fn is_over(&self, loss: &Loss) -> bool {
        self.losses.get(&escape(loss)) == Some(&State::Expired)
    }

    /// When the period of a loss ends. None: it does not wait.
    pub(super) fn ends(&self, loss: &Loss) -> Option<Instant> {
        match self.losses.get(&escape(loss))? {
            State::Waiting { until } => Some(*until),
            State::Expired => None,
        }
    }

    /// How many changes wait.
    pub(super) fn waiting(&self) -> usize {
        self.losses.values().filter(|state| **state != State::Expired).count()
    }

    /// Forgets all deadlines: the next review announces each loss again.
    pub(super) fn reset(&mut self) {
        self.losses.clear();
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    /// Whether a period of 10 s is over at each review of `(second, messages)`. None: the file is restored.
    fn over<const N: usize>(reviews: [(u64, Option<u64>); N]) -> [bool; N] {
        let loss = |messages: u64| -> Loss {
            from_value(json!({"object": "Queue a/b", "effect": "is deleted", "messages": messages})).unwrap()
        };
        let (mut grace, start) = (Grace::new(Duration::from_secs(10)), Instant::now());
        reviews.map(|(second, messages)| {
            grace.review(messages.map(loss).as_slice(), start + Duration::from_secs(second));
            grace.is_over(&loss(1))
        })
    }

    #[test]
    fn a_loss_waits_one_period_while_its_count_changes() {
        assert_eq!(over([0, 9, 10, 11].map(|second| (second, Some(second)))), [false, false, true, true]);
    }

    #[test]
    fn a_repeated_mistake_gets_a_whole_period() {
        let reviews = [(0, Some(1)), (5, None), (9, Some(1)), (18, Some(1)), (19, Some(1))];
        assert_eq!(over(reviews), [false, false, false, false, true]);
    }
}
