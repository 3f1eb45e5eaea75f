//! Takes chosen messages out of their queue. Unlike a receive, that leaves the order and the receive counts of the others as they are.

mod singly;

use std::collections::BTreeMap;

use cmq_engine::limits::TAKE_MESSAGES_MAX;
use cmq_engine::message::{DeliveryId, QueueEpoch};
use cmq_engine::outcome::Handled;
use cmq_engine::take::{Chosen, Fate};
use cmq_engine::version::TAKE_SINCE;
use cmq_replication::{GroupId, Reply, Request};
use futures_util::future::join_all;

use crate::types::ServiceError;
use crate::walk::{SeenMessage, StoredMessage, TriageError};
use crate::{ClusterCore, failure};

impl ClusterCore {
    /// Gives up to [`TAKE_MESSAGES_MAX`] messages a fate, and returns a verdict for each. Those of one shard are one command, in their order.
    pub async fn take(&self, messages: &[SeenMessage], fate: Fate) -> Result<Vec<Handled>, TriageError> {
        if messages.len() > TAKE_MESSAGES_MAX {
            // In the log, such a command would pass for damage.
            return Err(ServiceError::internal("too many messages were chosen at once").into());
        }
        if !self.has_takes().await? {
            return self.take_singly(messages, fate).await;
        }
        if fate == Fate::Discard {
            // A broker that is to keep nothing must not keep this because its first sweep is yet to come.
            self.undo_time.tell_shards(&self.node, &self.replica).await.map_err(ServiceError::from)?;
        }
        let mut batches: BTreeMap<_, (Vec<usize>, Vec<Chosen>)> = BTreeMap::new();
        for (at, SeenMessage { reference, view, .. }) in messages.iter().enumerate() {
            let (positions, chosen) = batches.entry((reference.shard, view.id.queue)).or_default();
            positions.push(at);
            chosen.push(Chosen::of(view));
        }
        let takes = batches.into_iter().map(|((shard, queue), (positions, chosen))| async move {
            (positions, self.take_on(shard, queue, fate, chosen).await)
        });
        let mut verdicts = vec![Handled::Missing; messages.len()];
        for (positions, taken) in join_all(takes).await {
            positions.into_iter().zip(taken?).for_each(|(at, verdict)| verdicts[at] = verdict);
        }
        Ok(verdicts)
    }

    /// Deletes messages that are stored elsewhere by now, also those in flight, and returns how many were still there.
    pub async fn finish_moves(&self, sources: &[StoredMessage]) -> Result<usize, TriageError> {
        let verdicts = self.take(&StoredMessage::seen(sources), Fate::Finish).await?;
        Ok(verdicts.into_iter().filter(|verdict| *verdict == Handled::Done).count())
    }

    /// Whether all shards can erase, and reach their history and their trash.
    pub async fn has_takes(&self) -> Result<bool, ServiceError> {
        Ok(self.replica.all_groups_have_reached(TAKE_SINCE).await?)
    }

    /// Drops the segment of the rewind history or of a trash lane that has this `end`.
    pub async fn remove(&self, shard: GroupId, end: DeliveryId) -> Result<Handled, ServiceError> {
        self.change_one(Request::Remove { shard, message: end }).await
    }

    async fn take_on(
        &self,
        shard: GroupId,
        queue: QueueEpoch,
        fate: Fate,
        messages: Vec<Chosen>,
    ) -> Result<Vec<Handled>, ServiceError> {
        match self.node.request(Request::Take { shard, queue, fate, messages }).await {
            Reply::Taken(verdicts) => Ok(verdicts),
            other => Err(failure(other)),
        }
    }
}
