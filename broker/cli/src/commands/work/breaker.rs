//! The circuit breaker, which tells a broken handler from bad messages.
//!
//! Only the failure of a first delivery counts. A message that has come back is known to fail, and the queue hands it out before all
//! others, so a pause after it would keep the good ones waiting.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use super::handler::Verdict;
use crate::aws::sqs::Message;

/// This many batches may fail in a row before a worker pauses.
const FAILURES_TOLERATED: u32 = 5;
/// The same before the pause grows for failures that the handler reports.
const REPORTS_TOLERATED: u32 = 60;
const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// Counts the batches that have failed since the last success of any worker.
#[derive(Default)]
pub(super) struct Breaker(watch::Sender<u32>);

impl Breaker {
    /// Takes note of a verdict, and says how long its worker must pause.
    pub(super) fn record(&self, batch: &[Message], verdict: &Verdict) -> Option<Duration> {
        let grows_after = match verdict {
            Verdict::NotDelivered => return None,
            Verdict::Handled { failed_ids }
                if batch.iter().any(|it| !failed_ids.contains(&it.message_id)) =>
            {
                self.0.send_replace(0);
                return None;
            }
            // A handler also reports a long run of bad messages in this way, and the good ones are behind them.
            Verdict::Handled { .. } | Verdict::Failed(_) => REPORTS_TOLERATED,
            Verdict::Unhealthy(_) | Verdict::TimedOut => FAILURES_TOLERATED,
        };
        if batch.iter().all(|message| message.receive_count() > 1) {
            return None;
        }
        let earlier = *self.0.borrow();
        self.0.send_replace(earlier.saturating_add(1));
        let doublings = earlier.saturating_sub(grows_after);
        (earlier >= FAILURES_TOLERATED).then(|| PAUSE_MAX.min(PAUSE_MIN * 2_u32.saturating_pow(doublings)))
    }

    /// Waits for this long, or until another worker has a success.
    pub(super) async fn pause(&self, duration: Duration) {
        _ = timeout(duration, self.0.subscribe().wait_for(|failures| *failures == 0)).await;
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pauses(breaker: &Breaker, batches: usize, receive_count: u32, verdict: &Verdict) -> Vec<u64> {
        let attributes = json!({ "ApproximateReceiveCount": receive_count.to_string() });
        let message =
            json!([{ "MessageId": "a", "Body": "", "ReceiptHandle": "", "Attributes": attributes }]);
        let batch: Vec<Message> = serde_json::from_value(message).unwrap();
        Vec::from_iter((0..batches).map(|_| breaker.record(&batch, verdict).unwrap_or_default().as_secs()))
    }

    #[test]
    fn pauses_double_for_a_broken_handler_until_a_success() {
        let breaker = Breaker::default();
        for verdict in [Verdict::Unhealthy("crash".into()), Verdict::TimedOut] {
            assert_eq!(pauses(&breaker, 12, 1, &verdict), [0, 0, 0, 0, 0, 1, 2, 4, 8, 16, 32, 60]);
            assert_eq!(pauses(&breaker, 100, 1, &verdict), [60; 100]);
            assert_eq!(pauses(&breaker, 1, 2, &Verdict::Handled { failed_ids: vec![] }), [0]);
        }
    }

    #[test]
    fn failures_that_the_handler_reports_slow_it_down_first() {
        for verdict in [Verdict::Failed("500".into()), Verdict::Handled { failed_ids: vec!["a".into()] }] {
            assert_eq!(pauses(&Breaker::default(), 8, 1, &verdict), [0, 0, 0, 0, 0, 1, 1, 1]);
            assert_eq!(pauses(&Breaker::default(), 67, 1, &verdict)[59..], [1, 1, 2, 4, 8, 16, 32, 60]);
        }
    }

    #[test]
    fn messages_that_have_come_back_change_nothing() {
        let breaker = Breaker::default();
        for pause in [0, 0, 0, 0, 0, 1, 2] {
            assert_eq!(pauses(&breaker, 20, 2, &Verdict::TimedOut), [0; 20]);
            assert_eq!(pauses(&breaker, 1, 1, &Verdict::TimedOut), [pause]);
        }
    }
}
