//! Logs how the removal counts grow: one line for each cause, from one broker of the cluster.

use std::collections::HashMap;
use std::convert::Infallible;
use std::time::Duration;

use cmq_admin::problems::Subject;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_engine::ledger::{RemovalCause, Removals};
use tokio::time::{sleep, timeout};

use super::survey::{Survey, Surveyor};
use crate::MonitorCore;

/// The least time between two lines of a cause, and the longest between two surveys, which also notice the refusals of quotas.
const PERIOD: Duration = Duration::from_mins(1);
/// How soon the first removal after a quiet period is logged.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Queues and subscriptions that one line names.
const NAMES_MAX: usize = 10;
/// The first pass has no counts to compare with. It reports the causes with a removal this recent, such as an expiry at the start.
const RECENT_MS: u64 = 60_000;

/// The counts at the previous pass. Every broker keeps them, so that a new leader of the catalogue repeats nothing.
#[derive(Debug, Default)]
pub struct RemovalLog {
    /// None before the first pass.
    totals: Option<Removals>,
    of_each: HashMap<(QueueId, usize), u64>,
}

/// The removals of one cause since the previous pass.
#[derive(Debug, PartialEq, Eq)]
pub struct Growth {
    /// Why the messages were removed.
    pub cause: RemovalCause,
    /// None in the first pass.
    pub messages: Option<u64>,
    /// All messages that were removed for this cause, also before the previous pass.
    pub total: u64,
    /// The first names of the queues and subscriptions that lost them, for the log.
    pub from: String,
}

impl RemovalLog {
    /// Logs the growth at most once a minute, while this broker leads the catalogue.
    pub(crate) async fn run(mut self, surveyor: &Surveyor, core: &MonitorCore) -> Infallible {
        loop {
            // After a failure, the next line includes what this one would have had.
            if self.write(surveyor, core).await.unwrap_or(false) {
                sleep(PERIOD).await;
            } else {
                _ = timeout(PERIOD, self.totals_change(core)).await;
            }
        }
    }

    async fn totals_change(&self, core: &MonitorCore) {
        loop {
            sleep(POLL_INTERVAL).await;
            if core.cluster.replica.all_removals().await.is_ok_and(|now| Some(now) != self.totals) {
                return;
            }
        }
    }

    /// Returns whether anything has grown since the previous call.
    async fn write(&mut self, surveyor: &Surveyor, core: &MonitorCore) -> Result<bool, ServiceError> {
        let leads = core.cluster.replica.leads_catalogue().await?;
        let survey = surveyor.survey(core).await?;
        let grown = self.advance(&survey, core.cluster.clock().0);
        for Growth { cause, messages, total, from } in grown.iter().filter(|_| leads) {
            if matches!(cause, RemovalCause::Expired | RemovalCause::Corrupted) {
                tracing::warn!(?cause, messages, total, from, "messages were lost");
            } else {
                tracing::info!(?cause, messages, total, from, "messages were removed");
            }
        }
        Ok(!grown.is_empty())
    }

    /// Compares a survey with the previous one, and returns the causes whose counts grew. The first pass returns those with recent removals.
    pub fn advance(&mut self, survey: &Survey, now_ms: u64) -> Vec<Growth> {
        let before = self.totals.replace(*survey.removals());
        let of_each_before = std::mem::take(&mut self.of_each);
        let mut grown = Vec::new();
        for (index, cause) in RemovalCause::ALL.iter().copied().enumerate() {
            let is_new = |known: u64, messages: u64, latest_ms: u64| {
                messages > known && (before.is_some() || now_ms < latest_ms + RECENT_MS)
            };
            let mut names = Vec::new();
            for (id, subject, messages, latest_ms) in counts(survey, cause) {
                self.of_each.insert((id, index), messages);
                if is_new(of_each_before.get(&(id, index)).copied().unwrap_or(0), messages, latest_ms) {
                    names.push(subject);
                }
            }
            let (tally, known) =
                (survey.removals().of(cause), before.map(|before| before.of(cause).messages));
            if is_new(known.unwrap_or(0), tally.messages, tally.latest_ms) {
                let messages = known.map(|known| tally.messages - known);
                grown.push(Growth { cause, messages, total: tally.messages, from: listed(&names) });
            }
        }
        grown
    }
}

/// Each holder with removals of a cause: its id, its name, their number, and the time of the latest.
fn counts(survey: &Survey, cause: RemovalCause) -> impl Iterator<Item = (QueueId, &Subject, u64, u64)> {
    let existing = survey.holders().iter().map(move |holder| {
        let tally = holder.removals.of(cause);
        (holder.id, &holder.subject, tally.messages, tally.latest_ms)
    });
    let deleted = survey.deleted().iter().filter(move |_| cause == RemovalCause::QueueDeleted);
    let deleted = deleted.map(|(id, queue)| (*id, &queue.subject, queue.messages, queue.at_ms));
    existing.chain(deleted).filter(|(_, _, messages, _)| *messages > 0)
}

fn listed(subjects: &[&Subject]) -> String {
    let mut names = Vec::from_iter(subjects.iter().take(NAMES_MAX).map(ToString::to_string));
    names.extend((subjects.len() > NAMES_MAX).then(|| format!("and {} more", subjects.len() - NAMES_MAX)));
    names.join(", ")
}
