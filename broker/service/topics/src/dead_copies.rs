//! A queue keeps the dead letters of subscriptions for as long as their backlog would have, and gets its own retention back when they have gone.
//!
//! The catalogue's mark for that is a lease: whoever sends dead copies renews it first, so it does not end while some are on their way.

use cmq_cluster::types::ServiceError;
use cmq_cluster::walk::{BodyPart, MessageQuery, PAGE_MESSAGES_MAX, TriageError};
use cmq_engine::catalogue::{CatalogueCommand, DEAD_COPIES_LEASE_MS, QueueEntry};

use crate::TopicCore;

/// Pages of a queue that are searched for a dead copy. A longer queue keeps its mark until every dead copy must have expired.
const PAGES_SEARCHED_MAX: usize = 10;

impl TopicCore {
    /// Marks a queue before it gets dead copies.
    pub(crate) async fn keep_dead_copies(&self, queue: &QueueEntry) -> Result<(), ServiceError> {
        if self.age_of_mark_ms(queue).is_some_and(|age_ms| age_ms < DEAD_COPIES_LEASE_MS / 2) {
            return Ok(());
        }
        let kept = self.cluster.apply_command(CatalogueCommand::KeepDeadCopies(queue.id)).await?;
        kept.map(drop).map_err(|_| ServiceError::QueueMissing(queue.name.to_string()))
    }

    /// Ends the marks of the queues that need them no more.
    pub async fn end_dead_copies(&self) -> Result<(), ServiceError> {
        let mut marked = self.cluster.directory.all();
        marked.retain(|queue| queue.keeps_dead_copies());
        if marked.is_empty() || !self.cluster.replica.leads_catalogue().await? {
            return Ok(());
        }
        self.cluster.catch_up().await?;
        for queue in &marked {
            match self.age_of_mark_ms(queue) {
                // A mark from engine version 4 has no time, and gets one.
                None => self.keep_dead_copies(queue).await?,
                Some(age_ms @ DEAD_COPIES_LEASE_MS..)
                    if self.needs_mark(queue, age_ms).await.is_ok_and(|it| !it) =>
                {
                    // It is refused if the mark was renewed meanwhile.
                    _ = self.cluster.apply_command(CatalogueCommand::EndDeadCopies(queue.id)).await?;
                }
                Some(_) => {}
            }
        }
        Ok(())
    }

    fn age_of_mark_ms(&self, queue: &QueueEntry) -> Option<u64> {
        Some(self.cluster.clock().0.saturating_sub(queue.dead_copies_marked_ms()?))
    }

    async fn needs_mark(&self, queue: &QueueEntry, age_ms: u64) -> Result<bool, TriageError> {
        if age_ms - DEAD_COPIES_LEASE_MS
            >= u64::from(queue.attributes_in_force().settings.retention_seconds) * 1_000
        {
            return Ok(false);
        }
        // In most such queues, the first message is a dead copy.
        let mut query = MessageQuery { body: BodyPart::Prefix(1), ..MessageQuery::all(1) };
        for _ in 0..=PAGES_SEARCHED_MAX {
            let (page, cursor) = self.cluster.stored_messages(queue, query.clone()).await?;
            if page.iter().any(|message| message.body().is_none() || message.origin().is_some()) {
                return Ok(true);
            }
            if cursor.is_none() {
                return Ok(false);
            }
            (query.cursor, query.limit) = (cursor, PAGE_MESSAGES_MAX);
        }
        Ok(true)
    }
}
