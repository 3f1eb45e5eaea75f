//! Refuses the queues and shards that would not fit into the memory of the smallest member.

use cmq_engine::catalogue::{CatalogueCommand, PutMode};
use cmq_model::memory::QueueMemory;

use crate::replica::Creation;
use crate::types::ServiceError;
use crate::{Cluster, ClusterCore};

impl ClusterCore {
    /// Checks that the cluster can grow to so many shards.
    ///
    /// # Errors
    /// Its queues would not fit, or the broker cannot take the call now.
    pub async fn check_shards(&self, shards: u16) -> Result<(), ServiceError> {
        if shards <= self.directory.shards() {
            return Ok(());
        }
        // Another broker may just have created queues.
        self.refresh().await?;
        self.replica.queue_memory().await?.check_growth(shards).map_err(ServiceError::QueueMemoryFull)
    }

    /// Reserves the memory of the queue that a command creates. None: it creates none.
    ///
    /// An undo is never refused: the shards still have that queue.
    ///
    /// # Errors
    /// The queue would not fit, or the broker cannot take the call now.
    pub async fn reserve_memory(&self, command: &CatalogueCommand) -> Result<Option<Creation>, ServiceError> {
        let creates = || {
            matches!(command, CatalogueCommand::Put { name, mode, .. }
                if *mode != PutMode::Update && self.directory.find(name).is_none())
        };
        if !creates() {
            return Ok(None);
        }
        match self.replica.reserve_queue().await? {
            Ok(creation) => Ok(Some(creation)),
            Err(shortfall) => {
                // Another broker may just have created this very queue.
                self.refresh().await?;
                if creates() { Err(ServiceError::QueueMemoryFull(shortfall)) } else { Ok(None) }
            }
        }
    }
}

impl Cluster<'_> {
    /// What the queues of all callers take, as far as this broker knows.
    ///
    /// # Errors
    /// The caller has a scope, or the broker cannot take the call now.
    pub async fn queue_memory(self) -> Result<QueueMemory, ServiceError> {
        self.caller.check_has_no_scope()?;
        Ok(self.core.replica.queue_memory().await?)
    }
}
