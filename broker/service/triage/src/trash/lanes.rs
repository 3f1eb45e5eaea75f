//! Erases the expired and discarded messages of live queues, a segment at a time.

use cmq_cluster::types::ServiceError;
use cmq_engine::message::QueueEpoch;
use cmq_engine::outcome::Handled;
use cmq_replication::GroupId;
use futures_util::future::try_join_all;

use crate::TriageCore;
use crate::places::Holder;

impl TriageCore {
    /// Returns how many messages they had.
    pub(super) async fn drop_trash_lanes(&self, holders: &[Holder]) -> Result<u64, ServiceError> {
        let queues = Vec::from_iter(holders.iter().map(|holder| holder.queue.clone()));
        let mut erased = 0;
        for (holder, held) in holders.iter().zip(self.cluster.replica.holdings(&queues).await?) {
            if held.expired + held.discarded > 0 {
                let (shards, epoch) = (1..=self.cluster.directory.shards(), holder.epoch());
                let drops = shards.map(|shard| self.drop_segments(GroupId(shard), epoch));
                let messages: u64 = try_join_all(drops).await?.into_iter().sum();
                tracing::info!(name = holder.name(), messages, "trash erased");
                erased += messages;
            }
        }
        Ok(erased)
    }

    /// It ends after as many messages as there were at first, because more may expire all the time.
    async fn drop_segments(&self, shard: GroupId, epoch: QueueEpoch) -> Result<u64, ServiceError> {
        let (mut at_first, mut tried, mut dropped) = (None, None, 0);
        while let Some(lanes) = self.cluster.replica.trash_lanes_of(shard, epoch).await?
            && dropped < *at_first.get_or_insert(lanes.expired + lanes.discarded)
            && let Some(oldest) = lanes.oldest
            && tried.replace(oldest.end) != Some(oldest.end)
        {
            // Otherwise the segment has grown or gone meanwhile, or a purge has taken it along.
            if self.cluster.remove(shard, oldest.end).await? == Handled::Done {
                dropped += oldest.messages;
            }
        }
        Ok(dropped)
    }
}
