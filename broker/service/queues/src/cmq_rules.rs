//! What hosted CMQ refuses and SQS allows: names that differ only in case, and chains of dead-letter queues.
//!
//! The checks come before the command, so concurrent calls may pass them together. The catalogue supports the result.

use cmq_cluster::types::ServiceError;

use crate::Queues;

impl Queues<'_> {
    /// Checks a queue that a CMQ client is about to create.
    pub async fn check_cmq_creation(
        self,
        name: &str,
        dead_letter_queue: Option<&str>,
    ) -> Result<(), ServiceError> {
        self.core.cluster.refresh().await?;
        if self.caller.directory.has_folded(name) {
            return Err(ServiceError::QueueExists(name.into()));
        }
        match dead_letter_queue.and_then(|target| self.caller.directory.find(&self.stored_queue_name(target)))
        {
            Some(target) if target.attributes.dead_letter.is_some() => {
                Err(ServiceError::DeadLetterNesting(target.name.to_string()))
            }
            _ => Ok(()),
        }
    }

    /// Checks a dead-letter queue that a CMQ client is about to give to an existing queue.
    pub async fn check_cmq_binding(self, name: &str, target: &str) -> Result<(), ServiceError> {
        let source = self.find_latest(name).await?;
        // The catalogue has more precise refusals for the other cases.
        let target = self
            .caller
            .directory
            .find(&self.stored_queue_name(target))
            .filter(|target| target.id != source.id && source.owner.is_none());
        let Some(target) = target.filter(|target| !source.is_source_of(target.id)) else { return Ok(()) };
        if target.attributes.dead_letter.is_some()
            || self.caller.directory.list_sources(source.id, "", 0, 0).total > 0
        {
            return Err(ServiceError::DeadLetterNesting(target.name.to_string()));
        }
        Ok(())
    }
}
