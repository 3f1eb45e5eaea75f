//! A health record of the catalogue, with what this broker has observed and has yet to report.

use cmq_engine::catalogue::{DeliveryFailure, Health};

/// Least time between two reports that differ only in the text of the error.
const ERROR_REFRESH_MS: u64 = 30_000;

#[derive(Debug, Default)]
pub(super) struct HealthRecord {
    pub(super) replicated: Health,
    /// The latest observation of this broker, and the counts that it has not reported.
    pub(super) local: Health,
    /// Of the latest report, which may still be on its way.
    reported_ms: u64,
}

impl HealthRecord {
    pub(super) fn observe(&mut self, failure: Option<DeliveryFailure>, now_ms: u64) {
        // An observation is later than all that this broker has heard of or reported, even if its clock is slow.
        self.local.observed_ms = now_ms.max(self.replicated.observed_ms.max(self.reported_ms) + 1);
        self.local.failure = failure;
    }

    /// What the catalogue should hear; None while things go as it knows. The counts are taken out.
    pub(super) fn take_report(&mut self) -> Option<Health> {
        let Self { replicated, local, .. } = self;
        let newer_by_ms = local.observed_ms.saturating_sub(replicated.observed_ms);
        let differs = match (&local.failure, &replicated.failure) {
            (Some(own), Some(known)) => {
                own.cause != known.cause || own.error != known.error && newer_by_ms >= ERROR_REFRESH_MS
            }
            (own, known) => own.is_some() != known.is_some(),
        };
        let is_news = differs && newer_by_ms > 0 || local.dead_lettered + local.dropped > 0;
        let report = is_news.then(|| local.clone());
        (local.dead_lettered, local.dropped) = (0, 0);
        self.reported_ms = report.as_ref().map_or(self.reported_ms, |report| report.observed_ms);
        report
    }

    /// Takes back the counts of a report that the catalogue did not get.
    pub(super) fn restore_report(&mut self, report: &Health) {
        self.local.dead_lettered += report.dead_lettered;
        self.local.dropped += report.dropped;
    }
}
