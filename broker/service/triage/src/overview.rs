//! Queues as an operator lists them.

use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::TriageError;
use cmq_engine::attributes::{DEAD_LETTER_SOURCES_MAX, QueueAttributes};
use cmq_engine::catalogue::ObjectRef;
use cmq_engine::shard::Counts;
use cmq_replication::GroupId;

use crate::Triage;

/// Queues on one page.
pub const PAGE_QUEUES_MAX: usize = 100;

/// A queue in a listing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueOverview {
    /// Name on the wire.
    pub name: String,
    /// All attributes.
    pub attributes: QueueAttributes,
    /// The manifest or object that declares it.
    pub owner: Option<ObjectRef>,
    /// Counts, summed over all shards.
    pub counts: Counts,
}

/// What is known of a queue beside its description.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueueDetails {
    /// The manifest or object that declares it.
    pub owner: Option<ObjectRef>,
    /// Counts on each shard.
    pub shards: Vec<(GroupId, Counts)>,
    /// Queues whose dead letters it takes.
    pub dead_letter_sources: Vec<String>,
}

impl Triage<'_> {
    /// Lists queues whose name contains `search` and comes behind `after`, in the order of names; answers also whether
    /// there are more.
    ///
    /// # Errors
    /// When the broker cannot take the call now.
    pub async fn overview(
        self,
        search: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<(Vec<QueueOverview>, bool), TriageError> {
        let (entries, has_more) =
            self.caller
                .directory
                .page_after(after, limit.min(PAGE_QUEUES_MAX), |entry| entry.name.contains(search));
        let ids: Vec<_> = entries.iter().map(|entry| entry.id).collect();
        let counts = self.core.cluster.replica.counts(&ids).await.map_err(ServiceError::from)?;
        let queues = entries.iter().zip(counts).map(|(entry, counts)| QueueOverview {
            name: entry.name.to_string(),
            attributes: entry.attributes.clone(),
            owner: entry.owner.as_ref().map(|owner| owner.object.clone()),
            counts,
        });
        Ok((queues.collect(), has_more))
    }

    /// What is known of a queue beside [`describe_queue`](cmq_queues::Queues::describe_queue).
    ///
    /// # Errors
    /// Queue missing, or the broker cannot take the call now.
    pub async fn details(self, queue: &str) -> Result<QueueDetails, TriageError> {
        let entry = self.queues().find(queue).await?;
        let id = entry.id;
        let shards =
            self.core.cluster.replica.counts_by_shard(&[id]).await.map_err(ServiceError::from)?.concat();
        let sources = self.caller.directory.list_sources(id, "", 0, DEAD_LETTER_SOURCES_MAX.into());
        Ok(QueueDetails {
            owner: entry.owner.as_ref().map(|owner| owner.object.clone()),
            shards,
            dead_letter_sources: sources.queues.into_iter().map(|queue| queue.name).collect(),
        })
    }
}
