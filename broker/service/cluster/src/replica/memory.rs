//! What queues take of each member's memory, with those that this broker is creating.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use cmq_model::memory::{QueueMemory, Shortfall};
use cmq_replication::driver::Driver;
use cmq_replication::runtime::Token;

use super::{Queried, Replica};

/// Counts a queue while it is on its way to the catalogue, so that concurrent creations cannot pass the check together.
#[derive(Debug)]
#[must_use]
pub struct Creation(Arc<AtomicU64>);

impl Drop for Creation {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Relaxed);
    }
}

/// These look at the size of the catalogue, and once at each member.
impl Replica {
    /// What the queues take, and what the smallest member has for them.
    pub async fn queue_memory(&self) -> Queried<QueueMemory> {
        let _permit = self.client_queries.acquire().await;
        let creations = self.creations.clone();
        self.node.query(move |driver| with_more_queues(driver, creations.load(Relaxed))).await
    }

    /// Reserves the memory of one more queue, topic or subscription. Keep the result until the catalogue has answered.
    pub async fn reserve_queue(&self) -> Queried<Result<Creation, Shortfall>> {
        let _permit = self.client_queries.acquire().await;
        let creations = self.creations.clone();
        // The driver's thread runs one query at a time, so no other creation comes between the check and the count.
        let reserve = move |driver: &Driver<Token>| {
            let memory = with_more_queues(driver, creations.load(Relaxed) + 1);
            let creation = memory.check().map(|()| {
                creations.fetch_add(1, Relaxed);
                Creation(creations)
            });
            (memory, creation)
        };
        let (memory, creation) = self.node.query(reserve).await?;
        self.queues_max.store(memory.queues_max(), Relaxed);
        Ok(creation)
    }

    /// How many queues, topics and subscriptions fitted at this broker's latest creation. Before its first, it is beyond every limit.
    pub fn queues_max(&self) -> u64 {
        self.queues_max.load(Relaxed)
    }
}

fn with_more_queues(driver: &Driver<Token>, more: u64) -> QueueMemory {
    let memory = driver.queue_memory();
    QueueMemory { queues: memory.queues + more, ..memory }
}
