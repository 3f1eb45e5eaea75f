//! Keeps archives within their `maxBytes`, by removing the oldest records. One broker does it for the cluster.
//!
//! No shard can do it alone, because the limit holds for all shards together. An archive is therefore over its limit by what is
//! published between two rounds.

use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::{CALL_LOOKS_MAX, SeenMessage, TriageError};
use cmq_engine::attributes::QueueId;
use cmq_engine::browse::{Place, Visited};
use cmq_engine::catalogue::{CatalogueCommand, TopicCommand};
use cmq_engine::limits::TAKE_MESSAGES_MAX;
use cmq_engine::take::Fate;
use cmq_replication::runtime::browse::{Filter, Walk};
use tokio::task::coop::consume_budget;

use crate::TopicCore;

/// Steps for one archive, after which the others have their turn.
const STEPS_AT_ONCE: usize = 256;

impl TopicCore {
    /// Trims every archive that is over its limit. What fails is left for the next call, and holds up no other archive.
    pub async fn trim_archives(&self) -> Result<(), TriageError> {
        let mut outcome = Ok(());
        for topic in self.index.topics_with_archive() {
            consume_budget().await;
            outcome = outcome.and(self.trim_archive(topic.id).await);
        }
        outcome
    }

    /// Reads the limit and the size anew before each step, so that no more is removed than is due.
    async fn trim_archive(&self, topic: QueueId) -> Result<(), TriageError> {
        for _ in 0..STEPS_AT_ONCE {
            let Some((archive, max_bytes)) = self.limited_archive(topic) else { break };
            let due = self.excess_records(archive, max_bytes).await?;
            let Some(newest) = due.last() else { break };
            // The floor goes first, so that a replay never passes a gap without knowing.
            let raise = TopicCommand::RaiseArchiveFloor(archive, newest.view.slot.sent_ms + 1);
            if self.cluster.apply_command(CatalogueCommand::Topic(raise)).await?.is_err() {
                break;
            }
            self.cluster.take(&due, Fate::Finish).await?;
        }
        Ok(())
    }

    fn limited_archive(&self, topic: QueueId) -> Option<(QueueId, u64)> {
        let topic = self.index.topic_by_id(topic)?;
        Some((topic.archive_queue()?.id, topic.settings.archive?.max_bytes?))
    }

    /// The oldest records of all shards that lie beyond the limit, oldest first, and as many as one take removes.
    async fn excess_records(&self, queue: QueueId, max_bytes: u64) -> Result<Vec<SeenMessage>, TriageError> {
        let mut shards =
            self.cluster.replica.counts_by_shard(&[queue]).await.map_err(ServiceError::from)?.concat();
        let mut excess = shards.iter().map(|(_, counts)| counts.bytes).sum::<u64>().saturating_sub(max_bytes);
        if excess == 0 {
            return Ok(Vec::new());
        }
        shards.retain(|(_, counts)| counts.active > 0);
        let mut oldest = Vec::new();
        for (shard, _) in shards {
            let (from, visited, filter) = (Place::FIRST, Visited::STORED, Filter::default());
            let walk = Walk { shard, queue, epoch: None, from, visited, filter };
            let stretch = self.cluster.node.browse(walk, TAKE_MESSAGES_MAX, CALL_LOOKS_MAX).await?;
            oldest.extend(stretch.found.into_iter().map(|view| SeenMessage::new(shard, view, None)));
            // The sort is stable, so each shard loses its records from the front.
            oldest.sort_by_key(|record| record.view.slot.sent_ms);
            oldest.truncate(TAKE_MESSAGES_MAX);
        }
        oldest.retain(|record| {
            let is_due = excess > 0;
            excess = excess.saturating_sub(record.view.slot.bytes.into());
            is_due
        });
        Ok(oldest)
    }
}
