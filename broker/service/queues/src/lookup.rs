//! Finds the queue that a caller means, and checks its right on it.

use std::sync::Arc;

use cmq_cluster::trail::Object;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::QueueEntry;

use crate::Queues;

impl Queues<'_> {
    /// How many queues exist.
    pub fn queue_count(self) -> usize {
        self.caller.directory.queue_count()
    }

    /// The queue of a name. Before it refuses, this node refreshes its catalogue: another may just have added the queue or a grant.
    ///
    /// # Errors
    /// Queue missing, the caller lacks the right of its call, or the broker cannot take the call now.
    pub async fn find(self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        if let Ok(entry) = self.known_queue(name) {
            return Ok(entry);
        }
        self.core.cluster.refresh().await?;
        self.known_queue(name)
    }

    /// As [`Queues::find`], with every change that was answered before, by whichever broker.
    ///
    /// # Errors
    /// As there.
    pub async fn find_latest(self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        self.core.cluster.refresh().await?;
        self.known_queue(name)
    }

    /// As [`Queues::find`], by what this broker knows now.
    pub fn known_queue(self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        Ok(self.keep_alias(self.stored_queue(&self.stored_queue_name(name))?, name))
    }

    /// As [`Queues::find`], for a name that is resolved already.
    pub(crate) async fn find_stored(self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        if let Ok(entry) = self.stored_queue(name) {
            return Ok(entry);
        }
        self.core.cluster.refresh().await?;
        self.stored_queue(name)
    }

    /// The queue of a stored name, if the caller has the right of its call on it.
    pub fn stored_queue(self, name: &str) -> Result<Arc<QueueEntry>, ServiceError> {
        self.caller.add_to_trail(Object::Queue(name));
        let entry =
            self.caller.directory.find(name).ok_or_else(|| ServiceError::QueueMissing(name.into()))?;
        self.authorize(&entry)?;
        Ok(entry)
    }

    /// The name of a queue. None: it is gone, or outside of the scope.
    pub fn name_of(self, queue: QueueId) -> Option<String> {
        self.caller.directory.name_of(queue).or_else(|| self.name_of_drained_origin(queue))
    }
}
