//! The work on one source: it is counted, and has as many rounds at once as its backlog fills.

use std::sync::Arc;
use std::time::Duration;

use cmq_admin::SourceCounts;
use cmq_aws::sqs::{BATCH_MAX, Counts};
use cmq_queues::source::{Intake, Step};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::Hindrance;
use super::memory::{SHARE_BYTES, Share};
use super::remote::{LONG_POLL, Remote, explain};
use super::round::Round;

/// Rounds of one source at once.
const ROUNDS_MAX: usize = 64;
/// How long a receive waits beside others, or after a failure, whose end should show soon.
const SHORT_POLL: Duration = Duration::from_secs(1);
/// The pause after a failure doubles up to this.
const BACKOFF_MAX: Duration = Duration::from_secs(8);
const COUNTED_EVERY: Duration = Duration::from_secs(2);
const EMPTY_COUNTED_EVERY: Duration = Duration::from_secs(20);

pub(super) struct Drain {
    pub(super) remote: Remote,
    pub(super) intake: Intake,
    pub(super) share: Share,
    pub(super) hindrance: Hindrance,
    /// It is closed when the drain is to end.
    pub(super) end: watch::Receiver<()>,
}

impl Drain {
    pub(super) async fn run(self) {
        let drain = Arc::new(self);
        let counting = async {
            tokio::select! {
                () = drain.count() => {}
                () = drain.ended() => {}
            }
        };
        tokio::join!(counting, drain.clone().move_messages());
    }

    async fn count(&self) {
        let progress = self.intake.progress();
        loop {
            let (began, receives) = (Instant::now(), progress.receives());
            match self.remote.count().await {
                Ok(Counts { ready, in_flight, delayed }) => {
                    progress.counted(SourceCounts { ready, in_flight, delayed }, receives);
                }
                Err(error) => progress.failed(Step::Count, explain("GetQueueAttributes", &error)),
            }
            loop {
                tokio::time::sleep(COUNTED_EVERY).await;
                let is_idle = progress.was_empty() && progress.counts().is_some();
                if !is_idle || began.elapsed() >= EMPTY_COUNTED_EVERY {
                    break;
                }
            }
        }
    }

    /// Each round that finds more to do adds another, and each that does not takes some away, down to one long poll.
    async fn move_messages(self: Arc<Self>) {
        // The first poll is short, because the drain before this one may have left a failure.
        let (mut rounds, mut width, mut backoff) = (JoinSet::new(), 1, SHORT_POLL / 2);
        loop {
            while rounds.len() < width && !self.has_ended() {
                let place = if rounds.is_empty() { None } else { self.share.extra_round() };
                if place.is_none() && !rounds.is_empty() {
                    break;
                }
                let wait = if width == 1 && backoff.is_zero() { LONG_POLL } else { SHORT_POLL };
                let drain = self.clone();
                rounds.spawn(async move {
                    let _place = place;
                    drain.round(wait).await
                });
            }
            let Some(round) = rounds.join_next().await else { return };
            let round = round.unwrap_or(Round::Failed);
            let backlog = self.intake.progress().counts().map_or(0, |counts| counts.ready);
            width = next_width(width, round, backlog);
            if round != Round::Failed {
                backoff = Duration::ZERO;
            } else if rounds.is_empty() {
                backoff = (backoff * 2).clamp(SHORT_POLL, BACKOFF_MAX);
                self.pause(backoff).await;
            }
        }
    }

    pub(super) fn has_ended(&self) -> bool {
        self.end.has_changed().is_err()
    }

    pub(super) async fn ended(&self) {
        _ = self.end.clone().changed().await;
    }

    /// Sleeps, but not beyond the end of the drain.
    pub(super) async fn pause(&self, time: Duration) {
        _ = timeout(time, self.ended()).await;
    }
}

fn next_width(width: usize, round: Round, backlog: u64) -> usize {
    let batch = usize::from(BATCH_MAX);
    let wanted = match round {
        Round::Moved { messages, bytes } if messages == batch || backlog > (width * batch) as u64 => {
            (width + 1).min(SHARE_BYTES / bytes.max(1))
        }
        Round::Moved { .. } => width - 1,
        Round::Idle => width / 2,
        Round::Hindered | Round::Failed => 1,
    };
    wanted.clamp(1, ROUNDS_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rounds_follow_the_backlog_within_the_share_of_memory() {
        let settled =
            |from, round, backlog| (0..100).fold(from, |width, _| next_width(width, round, backlog));
        assert_eq!(settled(1, Round::Moved { messages: 10, bytes: 1_000 }, 0), ROUNDS_MAX);
        assert_eq!(settled(1, Round::Moved { messages: 1, bytes: SHARE_BYTES / 4 }, 1_000), 4);
        assert_eq!(settled(ROUNDS_MAX, Round::Moved { messages: 1, bytes: 100 }, 0), 1);
        assert_eq!(settled(ROUNDS_MAX, Round::Idle, 1_000), 1);
    }
}
