//! Makes a renamed object the owner of what its predecessor declared. Settings, ids and messages stay, so no call notices it.

use std::sync::Arc;

use cmq_admin::{HandoverKind, HandoverRequest};
use cmq_engine::catalogue::{CatalogueCommand, ObjectRef, Owner, QueueEntry, Realm};
use cmq_queues::manage::redeclaration;
use cmq_topics::{TopicError, handover};

use crate::Declarations;

impl Declarations<'_> {
    /// Carries out a handover between objects of the operator, and says whether an owner changed.
    ///
    /// # Errors
    /// The successor owns something else, or the broker cannot take the call now.
    pub async fn hand_over(self, request: &HandoverRequest) -> Result<bool, TopicError> {
        self.cluster().catch_up().await?;
        let [from, to] = owners(request);
        match request.kind {
            HandoverKind::Queue => {
                let Some(command) = queue_command(&self.queues().all(), request)? else { return Ok(false) };
                self.queues().change_catalogue(command).await?;
                tracing::info!(%from, %to, "queue changed its owner");
                Ok(true)
            }
            HandoverKind::Topic => handover::topic(&self.core.topics, &from, to).await,
            HandoverKind::Subscription => handover::subscription(&self.core.topics, &from, to).await,
        }
    }
}

/// The command that hands over one of `queues`. None: the predecessor owns none of them.
///
/// # Errors
/// The successor owns another queue.
pub fn queue_command(
    queues: &[Arc<QueueEntry>],
    request: &HandoverRequest,
) -> Result<Option<CatalogueCommand>, TopicError> {
    let [from, to] = owners(request);
    let owned_by = |object: &ObjectRef| {
        queues.iter().find(|queue| queue.owner.as_ref().is_some_and(|owner| owner.object == *object))
    };
    let Some(queue) = handover::transferable(&from, &to, owned_by)? else { return Ok(None) };
    let owner = queue.owner.clone().map(|owner| Owner { object: to, ..owner });
    Ok(Some(redeclaration(&QueueEntry { owner, ..QueueEntry::clone(queue) }, queues)))
}

fn owners(request: &HandoverRequest) -> [ObjectRef; 2] {
    [&request.from, &request.to].map(|name| Realm::Cluster.object(&request.namespace, name))
}
