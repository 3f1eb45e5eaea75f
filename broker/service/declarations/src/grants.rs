//! Changes only who may use a queue or topic. That works where a declaration does not: while it drains, or its spec is refused.

use std::sync::Arc;

use cmq_admin::access::GRANTS_MAX;
use cmq_admin::{GrantsRequest, HandoverKind};
use cmq_cluster::grants::{encode, narrowed};
use cmq_cluster::trail::Object;
use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::{CatalogueCommand, QueueEntry, Realm};
use cmq_queues::manage::redeclaration;
use cmq_topics::TopicError;

use crate::Declarations;

/// The command that carries out a request on one of `queues`. None: its object declares none of them, or nothing changes.
pub fn queue_command(queues: &[Arc<QueueEntry>], request: &GrantsRequest) -> Option<CatalogueCommand> {
    queue_change(queues, request).map(|(command, _)| command)
}

/// [`queue_command`], and the grants that it leaves the queue with.
fn queue_change(
    queues: &[Arc<QueueEntry>],
    request: &GrantsRequest,
) -> Option<(CatalogueCommand, Option<String>)> {
    let object = Realm::Cluster.object(&request.namespace, &request.name);
    let queue =
        queues.iter().find(|queue| queue.owner.as_ref().is_some_and(|owner| owner.object == object))?;
    let requested = encode(&request.grants, &request.namespace);
    let grants = if request.keep_grants { queue.labels.grants() } else { requested.as_deref() };
    Some((with_grants(queue, grants, request.end_schedules, queues)?, grants.map(str::to_owned)))
}

fn with_grants(
    queue: &QueueEntry,
    grants: Option<&str>,
    ends_schedules: bool,
    queues: &[Arc<QueueEntry>],
) -> Option<CatalogueCommand> {
    let kept = if ends_schedules { &queue.labels.with_schedules(None) } else { &queue.labels };
    let changed = QueueEntry { labels: kept.with_grants(grants), ..queue.clone() };
    (changed.labels != queue.labels).then(|| redeclaration(&changed, queues))
}

impl Declarations<'_> {
    /// Replaces the rights on what an object of the operator declares, and says whether they changed.
    ///
    /// # Errors
    /// The request is invalid, the broker cannot take it now, or there is no room. In the last case its revocations are in force.
    pub async fn replace_grants(self, request: &GrantsRequest) -> Result<bool, TopicError> {
        if request.grants.len() > GRANTS_MAX {
            return Err(TopicError::Invalid(format!("an object may have {GRANTS_MAX} grants")));
        }
        self.core.cluster.refresh().await?;
        match request.kind {
            HandoverKind::Queue => {
                let Some((command, grants)) = queue_change(&self.queues().all(), request) else {
                    return Ok(false);
                };
                self.change_declared_queue(command, grants.as_deref()).await?;
                Ok(true)
            }
            HandoverKind::Topic if request.keep_grants => {
                Err(TopicError::Invalid("keepGrants is for a Queue; leave it out".into()))
            }
            HandoverKind::Topic => self.core.topics.replace_topic_rights(request).await,
            other => Err(TopicError::Invalid(format!("a {other:?} has no grants; name a Queue or a Topic"))),
        }
    }

    /// Carries out a command that leaves a queue with `grants`. If they have no room, the rights that they lack still end.
    pub(crate) async fn change_declared_queue(
        self,
        command: CatalogueCommand,
        grants: Option<&str>,
    ) -> Result<(), ServiceError> {
        let name = command.queue().unwrap_or_default().to_owned();
        let before = self.caller.directory.find(&name);
        let outcome = self.queues().change_catalogue(command).await;
        if let (Err(ServiceError::LabelsTooLarge(_)), Some(old)) = (&outcome, &before)
            && let Some(revocation) = with_grants(
                old,
                narrowed(old.labels.grants(), grants).as_deref(),
                false,
                &self.queues().all(),
            )
        {
            self.queues().change_catalogue(revocation).await?;
        }
        self.core.queues.report_grants(
            Object::Queue(&name),
            before.as_deref(),
            self.caller.directory.find(&name).as_deref(),
        );
        outcome.map(drop)
    }
}
