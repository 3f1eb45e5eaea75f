//! Drops the rewind history of a namespace at twice its backlog quota, so that its subscriptions need not be suspended.
//!
//! A dropped segment does not come back, and any figure can be wrong for a moment or on one member. So only the leader of the catalogue
//! acts, only after the excess has lasted, and it counts anew before each segment.

use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_engine::message::DeliveryId;
use cmq_engine::outcome::Handled;
use cmq_queues::quotas::ledger::Footprint;
use cmq_replication::GroupId;

use crate::TopicCore;
use crate::faults::Fault;

/// Segments of one namespace that go in one round.
const SEGMENTS_AT_ONCE: usize = 256;

impl TopicCore {
    /// Drops history, oldest segment first, where it would make a subscription miss messages. What fails is left for a later call.
    pub async fn drop_excess_history(&self) -> Result<(), ServiceError> {
        let due = self.queues.quotas.ledger().map(|mut ledger| ledger.take_history_due()).unwrap_or_default();
        for (namespace, hard_limit) in due {
            if self.is_suspended_at_hard_limit(&namespace) && !Fault::HistorySuspends.is_active() {
                self.drop_history_down_to(&namespace, hard_limit - hard_limit / 10).await?;
            }
        }
        Ok(())
    }

    async fn drop_history_down_to(&self, namespace: &str, wanted_bytes: u64) -> Result<(), ServiceError> {
        let before = self.current_footprint(namespace).await?;
        // The bytes of a dropped segment are freed in steps, and alone would let too many segments go.
        let kept_messages = before.history_messages_within(wanted_bytes);
        let mut now = before;
        for _ in 0..SEGMENTS_AT_ONCE {
            if now.bytes <= wanted_bytes || now.history_messages <= kept_messages {
                break;
            }
            let Some((_, shard, segment)) = self.oldest_segment(namespace).await? else { break };
            if self.cluster.remove(shard, segment).await? != Handled::Done {
                break;
            }
            now = self.current_footprint(namespace).await?;
        }
        if let messages @ 1.. = before.history_messages.saturating_sub(now.history_messages) {
            tracing::warn!(namespace, messages, "rewind history was dropped at twice the backlog quota");
        }
        Ok(())
    }

    /// With all that any broker has acknowledged.
    async fn current_footprint(&self, namespace: &str) -> Result<Footprint, ServiceError> {
        self.cluster.catch_up().await?;
        let mut footprints = self.measure(&self.quota_policy(), |other| other == namespace).await?;
        Ok(footprints.remove(namespace).unwrap_or_default())
    }

    /// Its start, its shard and its name.
    async fn oldest_segment(
        &self,
        namespace: &str,
    ) -> Result<Option<(u64, GroupId, DeliveryId)>, ServiceError> {
        let queues = self.cluster.directory.all().into_iter();
        let ids: Vec<QueueId> =
            queues.filter(|queue| queue.tenant() == Some(namespace)).map(|queue| queue.id).collect();
        Ok(self.cluster.replica.oldest_segment(&ids).await?)
    }
}
