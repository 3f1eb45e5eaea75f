//! Which quotas refuse calls.

use std::collections::HashMap;

use cmq_cluster::refusals::REFUSAL_SHOWN_MS;
use cmq_metrics::quotas::{QuotaStats, Resource};

/// For each quota of each namespace: the calls that this broker has refused, and when a survey last saw that count grow.
#[derive(Debug, Default)]
pub(super) struct Refusals(HashMap<(String, Resource), (u64, u64)>);

impl Refusals {
    /// Takes the current state of all quotas, and returns those that refuse calls.
    pub(super) fn refusing<'a>(&mut self, quotas: &'a [QuotaStats], now_ms: u64) -> Vec<&'a QuotaStats> {
        let key = |quota: &QuotaStats| (quota.namespace.clone(), quota.resource);
        let seen = |quota: &QuotaStats| {
            let unchanged = self.0.get(&key(quota)).filter(|(refusals, _)| *refusals == quota.refusals);
            (key(quota), unchanged.copied().unwrap_or((quota.refusals, now_ms)))
        };
        self.0 = quotas.iter().filter(|quota| quota.refusals > 0).map(seen).collect();
        let refuses = |quota: &&QuotaStats| {
            let is_used_up = quota.used >= Some(quota.limit);
            let has_refused =
                self.0.get(&key(quota)).is_some_and(|(_, grew_ms)| now_ms < grew_ms + REFUSAL_SHOWN_MS);
            match quota.resource {
                Resource::Backlog => is_used_up,
                Resource::SendRate => has_refused,
                // A team may well have all the queues that it was granted.
                Resource::Queues => is_used_up && has_refused,
            }
        };
        quotas.iter().filter(refuses).collect()
    }
}
