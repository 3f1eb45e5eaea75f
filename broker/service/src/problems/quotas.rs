//! Which quotas refuse sends.

use std::collections::HashMap;

use cmq_metrics::quotas::{QuotaStats, Resource};

/// A rate quota refuses only at moments, so it stays a problem for this long after a refusal.
const REFUSAL_SHOWN_MS: u64 = 5 * 60_000;

/// For each namespace with a rate quota: the sends that this broker has refused, and when a survey last saw that count grow.
#[derive(Debug, Default)]
pub(super) struct Refusals(HashMap<String, (u64, u64)>);

impl Refusals {
    /// Takes the current state of all quotas, and returns those that refuse sends.
    pub(super) fn refusing<'a>(&mut self, quotas: &'a [QuotaStats], now_ms: u64) -> Vec<&'a QuotaStats> {
        let refused =
            quotas.iter().filter(|quota| quota.resource == Resource::SendRate && quota.refusals > 0);
        let seen = |quota: &QuotaStats| {
            let unchanged = self.0.get(&quota.namespace).filter(|(refusals, _)| *refusals == quota.refusals);
            (quota.namespace.clone(), unchanged.copied().unwrap_or((quota.refusals, now_ms)))
        };
        self.0 = refused.map(seen).collect();
        let refuses = |quota: &&QuotaStats| match quota.resource {
            Resource::Backlog => quota.used >= Some(quota.limit),
            Resource::SendRate => {
                self.0.get(&quota.namespace).is_some_and(|(_, grew_ms)| now_ms < grew_ms + REFUSAL_SHOWN_MS)
            }
            Resource::Queues => false,
        };
        quotas.iter().filter(refuses).collect()
    }
}
