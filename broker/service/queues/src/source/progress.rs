//! What one broker has seen of one source, and the status that follows from it.

use std::time::Duration;

use cmq_admin::{SourceCounts, SourceState, SourceStatus};
use cmq_base::wall_clock;
use parking_lot::Mutex;
use tokio::time::Instant;

/// For how long a refused message is shown. It returns after each lease, but to any of the brokers.
const REFUSAL_SHOWN: Duration = Duration::from_mins(5);

/// A call to the source. Each needs another right, so the success of one says nothing about the others.
#[derive(Clone, Copy, Debug)]
pub enum Step {
    /// Counting the messages.
    Count,
    /// Receiving.
    Receive,
    /// Deleting what is stored.
    Delete,
}

/// The state of one source on this broker.
#[derive(Debug)]
pub struct Progress {
    queue: String,
    url: String,
    seen: Mutex<Seen>,
}

#[derive(Debug, Default)]
struct Seen {
    /// None: the latest count has failed, or there was none.
    counts: Option<SourceCounts>,
    was_empty: bool,
    /// Receives that brought messages.
    receives: u64,
    moved: u64,
    last_move_ms: Option<u64>,
    /// By [`Step`].
    failures: [Option<String>; 3],
    refusal: Option<Refusal>,
    obstacle: Option<String>,
}

#[derive(Debug)]
struct Refusal {
    message_id: String,
    reason: String,
    at: Instant,
}

impl Progress {
    pub(super) fn new(queue: &str, url: &str) -> Self {
        Self { queue: queue.into(), url: url.into(), seen: Mutex::default() }
    }

    pub(super) fn url(&self) -> &str {
        &self.url
    }

    pub(super) fn moved(&self) -> u64 {
        self.seen.lock().moved
    }

    /// The latest counts. None: they are not known now.
    pub fn counts(&self) -> Option<SourceCounts> {
        self.seen.lock().counts
    }

    /// Whether the source had no message when this broker last learned anything of it.
    pub fn was_empty(&self) -> bool {
        self.seen.lock().was_empty
    }

    /// What to pass to [`Progress::counted`], from before the call.
    pub fn receives(&self) -> u64 {
        self.seen.lock().receives
    }

    /// Notes the counts. They do not prove the source empty if a message has come since [`Progress::receives`] gave `receives`.
    pub fn counted(&self, counts: SourceCounts, receives: u64) {
        self.succeeded(Step::Count);
        let mut seen = self.seen.lock();
        let is_empty = counts.total() == 0 && seen.receives == receives;
        if is_empty && !seen.was_empty {
            tracing::info!(queue = self.queue, "source is drained");
        }
        (seen.counts, seen.was_empty) = (Some(counts), is_empty);
        if is_empty {
            (seen.refusal, seen.failures[Step::Delete as usize]) = (None, None);
        }
    }

    /// Notes that a receive has brought messages.
    pub fn received(&self) {
        let mut seen = self.seen.lock();
        seen.receives += 1;
        seen.was_empty = false;
    }

    /// Notes why a step has failed. Everybody who may see the queue can read `reason`.
    pub fn failed(&self, step: Step, reason: String) {
        let mut seen = self.seen.lock();
        if seen.failures.iter().all(Option::is_none) {
            tracing::warn!(queue = self.queue, reason, "source fails");
        }
        seen.failures[step as usize] = Some(reason);
        if matches!(step, Step::Count) {
            seen.counts = None;
        }
    }

    /// Ends the failure of a step.
    pub fn succeeded(&self, step: Step) {
        let mut seen = self.seen.lock();
        if seen.failures[step as usize].take().is_some() && seen.failures.iter().all(Option::is_none) {
            tracing::info!(queue = self.queue, "source responds again");
        }
    }

    /// Notes what keeps this broker from moving messages, or that nothing does.
    pub fn set_obstacle(&self, obstacle: Option<String>) {
        let mut seen = self.seen.lock();
        if obstacle.is_some() {
            // No receive would end it.
            seen.failures[Step::Receive as usize] = None;
        }
        seen.obstacle = obstacle;
    }

    pub(super) fn stored(&self, message_id: &str) {
        let mut seen = self.seen.lock();
        seen.moved += 1;
        seen.last_move_ms = Some(wall_clock::now_ms());
        seen.refusal.take_if(|refusal| refusal.message_id == message_id);
    }

    pub(super) fn refused(&self, message_id: &str, why: &str) {
        let reason = format!("message {message_id} stays at the source: {why}");
        let mut seen = self.seen.lock();
        if seen.refusal.is_none() {
            tracing::warn!(queue = self.queue, reason, "queue refuses a message of its source");
        }
        seen.refusal = Some(Refusal { message_id: message_id.into(), reason, at: Instant::now() });
    }

    pub(super) fn status(&self) -> SourceStatus {
        let seen = self.seen.lock();
        let refusal = seen.refusal.as_ref().filter(|refusal| refusal.at.elapsed() < REFUSAL_SHOWN);
        let failure = seen.failures.iter().flatten().next().or(refusal.map(|refusal| &refusal.reason));
        let (state, reason) = match (failure, &seen.obstacle) {
            (Some(reason), _) => (SourceState::Failing, Some(reason.clone())),
            _ if seen.counts.is_none() => (SourceState::Starting, None),
            _ if seen.was_empty => (SourceState::Drained, None),
            (None, Some(reason)) => (SourceState::Waiting, Some(reason.clone())),
            (None, None) => (SourceState::Moving, None),
        };
        let (counts, last_move_ms) = (seen.counts, seen.last_move_ms);
        SourceStatus { url: self.url.clone(), state, reason, counts, last_move_ms }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONE: SourceCounts = SourceCounts { ready: 0, in_flight: 0, delayed: 0 };

    #[test]
    fn an_outage_keeps_what_was_last_seen() {
        for (counts, was_empty) in [(NONE, true), (SourceCounts { delayed: 1, ..NONE }, false)] {
            let progress = Progress::new("q", "url");
            assert!(!progress.was_empty());
            progress.counted(counts, 0);
            progress.failed(Step::Count, "down".into());
            let status = progress.status();
            assert_eq!((status.state, status.counts), (SourceState::Failing, None));
            assert_eq!(progress.was_empty(), was_empty);
        }
    }

    #[test]
    fn a_count_from_before_a_receive_proves_nothing() {
        let progress = Progress::new("q", "url");
        let before = progress.receives();
        progress.received();
        progress.counted(NONE, before);
        assert_eq!(progress.status().state, SourceState::Moving);
        progress.counted(NONE, progress.receives());
        assert_eq!(progress.status().state, SourceState::Drained);
    }

    #[test]
    fn a_refusal_ends_with_its_own_message_only() {
        let progress = Progress::new("q", "url");
        progress.refused("a", "it is too large");
        progress.stored("b");
        assert_eq!(progress.status().state, SourceState::Failing);
        progress.stored("a");
        assert_eq!(progress.status().state, SourceState::Starting);
    }
}
