//! What an erase must know about archives: a replay carries their messages to other places, long after the publish.

use std::collections::HashSet;

use cmq_admin::topics::ReplayState;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_engine::ledger::RemovalCause;
use cmq_topics::{LEASE, Subscription, Topic};

use super::Holder;
use crate::TriageCore;

impl TriageCore {
    /// Whether a running replay may have read a message that has since been erased from one of these archives, or from its trash lanes.
    ///
    /// The step that erased it tells its caller to wait. But that response can be lost, and a repeated step finds nothing.
    pub(super) async fn may_replay_erased(&self, holders: &[Holder]) -> Result<bool, ServiceError> {
        let is_running = |subscription: &Subscription| {
            let state = subscription.replay_status().map(|replay| replay.state);
            matches!(state, Some(ReplayState::Pending | ReplayState::InProgress))
        };
        let is_replayed =
            |topic: &Topic| self.topics.index.subscriptions_of(topic).iter().any(|it| is_running(it));
        let replayed = holders.iter().filter(|holder| holder.topic.as_deref().is_some_and(is_replayed));
        let archives = Vec::from_iter(replayed.map(|holder| holder.queue.id));
        let readings = self.cluster.replica.readings(&archives).await?;
        let since_ms = self.cluster.clock().0.saturating_sub(LEASE.as_millis() as u64);
        let causes = [RemovalCause::Removed, RemovalCause::TrashDropped];
        Ok(readings.iter().any(|it| causes.iter().any(|cause| it.removals.of(*cause).latest_ms > since_ms)))
    }

    /// How many archives are not `listed`, although a replay can deliver from them to a subscription or queue that is.
    pub(super) fn unlisted_archives(&self, listed: &HashSet<QueueId>) -> usize {
        let is_fed = |subscription: &Subscription| {
            listed.contains(&subscription.id)
                || self.topics.target_queue(subscription).is_some_and(|queue| listed.contains(&queue.id))
        };
        let mut topics = self.topics.index.topics();
        topics.retain(|topic| {
            topic.archive_queue().is_some_and(|archive| !listed.contains(&archive.id))
                && self.topics.index.subscriptions_of(topic).iter().any(|it| is_fed(it))
        });
        topics.len()
    }
}
