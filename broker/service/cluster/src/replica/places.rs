//! What the shards hold of an epoch, live or in the trash, at each stage of a message's life.

use std::sync::Arc;

use cmq_engine::catalogue::QueueEntry;
use cmq_engine::message::QueueEpoch;
use cmq_engine::shard::TrashLanes;
use cmq_replication::GroupId;
use cmq_replication::driver::Driver;
use cmq_replication::runtime::Token;

use super::{Queried, Replica};
use crate::types::stored;
use crate::walk::Horizon;

/// The messages of one epoch, summed over all shards.
#[derive(Clone, Copy, Debug, Default)]
pub struct Holdings {
    /// Ready, in flight or delayed.
    pub stored: u64,
    /// Within reach of a rewind.
    pub history: u64,
    /// In the trash lane of expired messages.
    pub expired: u64,
    /// In that of discarded ones.
    pub discarded: u64,
    /// Whether a redrive runs, or a shard has yet to follow the latest order, such as a rewind.
    pub is_moving: bool,
}

impl Replica {
    /// What is held of the epoch of each entry. It takes any number of them, and reads them in pages.
    pub async fn holdings(&self, queues: &[Arc<QueueEntry>]) -> Queried<Vec<Holdings>> {
        let _permit = self.client_queries.acquire().await;
        self.read_each(queues, |driver, queue| holdings(driver, &queue)).await
    }

    /// The trash lanes of an epoch on one shard.
    pub async fn trash_lanes_of(&self, shard: GroupId, epoch: QueueEpoch) -> Queried<Option<TrashLanes>> {
        let _permit = self.client_queries.acquire().await;
        let read = move |driver: &Driver<Token>| {
            Some(driver.shard_machines().nth(usize::from(shard.0).checked_sub(1)?)?.trash_lanes(epoch))
        };
        self.node.query(read).await
    }

    /// The present moment. It looks once at each shard.
    pub async fn horizon(&self) -> Queried<Horizon> {
        let _permit = self.client_queries.acquire().await;
        let read = |driver: &Driver<Token>| {
            let applied = |(number, _)| driver.hash(GroupId(number)).map_or(0, |(index, _)| index);
            Horizon {
                stamp_ms: driver.shard_machines().map(|shard| shard.stamp_ms()).fold(0, u64::max),
                indexes: (1..).zip(driver.shard_machines()).map(applied).collect(),
            }
        };
        self.node.query(read).await
    }
}

fn holdings(driver: &Driver<Token>, queue: &QueueEntry) -> Holdings {
    let (epoch, mut sum) = (QueueEpoch { queue: queue.id, epoch: queue.epoch }, Holdings::default());
    for shard in driver.shard_machines() {
        if let Some(counts) = shard.counts(queue.id).filter(|_| shard.epoch(queue.id) == Some(epoch)) {
            sum.stored += stored(&counts);
            sum.history += counts.rewindable;
            sum.is_moving |= shard.redrive_progress(queue.id).is_some_and(|redrive| redrive.is_running);
        } else {
            sum.stored += shard.trashed(epoch).map_or(0, |trashed| trashed.messages);
        }
        let lanes = shard.trash_lanes(epoch);
        sum.expired += lanes.expired;
        sum.discarded += lanes.discarded;
        sum.is_moving |= shard.revision() < queue.revision;
    }
    sum
}
