//! Changes only who may use a queue or topic. That works where a declaration does not: while it drains, or its spec is refused.

use std::sync::Arc;

use cmq_admin::access::{GRANTS_MAX, Identity};
use cmq_admin::moving::is_drain_secret;
use cmq_admin::{GrantsRequest, HandoverKind};
use cmq_cluster::grants::{encode, narrowed};
use cmq_cluster::moving::drain_label;
use cmq_cluster::trail::Object;
use cmq_cluster::types::ServiceError;
use cmq_engine::catalogue::{CatalogueCommand, Labels, QueueEntry, Realm};
use cmq_queues::manage::redeclaration;
use cmq_topics::TopicError;

use crate::Declarations;

/// The command that carries out a request on one of `queues`. None: its object declares none of them, or nothing changes.
pub fn queue_command(queues: &[Arc<QueueEntry>], request: &GrantsRequest) -> Option<CatalogueCommand> {
    queue_change(queues, request).map(|(command, _)| command)
}

/// [`queue_command`], and the labels that it leaves the queue with.
fn queue_change(queues: &[Arc<QueueEntry>], request: &GrantsRequest) -> Option<(CatalogueCommand, Labels)> {
    let object = Realm::Cluster.object(&request.namespace, &request.name);
    let queue =
        queues.iter().find(|queue| queue.owner.as_ref().is_some_and(|owner| owner.object == object))?;
    let mut labels = queue.labels.clone();
    if !request.keep_grants {
        labels = labels.with_grants(encode(&request.grants, &request.namespace).as_deref());
    }
    if request.end_schedules {
        labels = labels.with_schedules(None);
    }
    if request.end_source {
        labels = labels.with_source(None, None);
    }
    if request.end_drain || request.drain.is_some() {
        labels = labels.with_drain_key(request.drain.as_ref().map(drain_label).as_deref());
    }
    Some((with_labels(queue, labels.clone(), queues)?, labels))
}

fn with_labels(queue: &QueueEntry, labels: Labels, queues: &[Arc<QueueEntry>]) -> Option<CatalogueCommand> {
    (labels != queue.labels).then(|| redeclaration(&QueueEntry { labels, ..queue.clone() }, queues))
}

/// The old labels without the rights, the source and the drain key that the new ones lack. They need no room.
fn revoked(old: &Labels, new: &Labels) -> Labels {
    let kept = old.with_grants(narrowed(old.grants(), new.grants()).as_deref());
    let kept = if old.source() == new.source() { kept } else { kept.with_source(None, None) };
    if old.drain_key() == new.drain_key() { kept } else { kept.with_drain_key(None) }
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
        // An object is named as a ServiceAccount is.
        if let Some(drain) = &request.drain
            && !(drain.to.parse::<Identity>().is_ok() && is_drain_secret(&drain.secret))
        {
            let allowed =
                "drain has NAMESPACE/NAME in to, and a secret of 32 to 128 visible ASCII characters";
            return Err(TopicError::Invalid(allowed.into()));
        }
        self.core.cluster.refresh().await?;
        match request.kind {
            HandoverKind::Queue => {
                let Some((command, labels)) = queue_change(&self.queues().all(), request) else {
                    return Ok(false);
                };
                self.change_declared_queue(command, &labels).await?;
                Ok(true)
            }
            HandoverKind::Topic if request.keep_grants => {
                Err(TopicError::Invalid("keepGrants is for a Queue; leave it out".into()))
            }
            HandoverKind::Topic => self.core.topics.replace_topic_rights(request).await,
            other => Err(TopicError::Invalid(format!("a {other:?} has no grants; name a Queue or a Topic"))),
        }
    }

    /// Carries out a command that leaves a queue with the rights in `labels`. If they have no room, the rights that they lack still end.
    pub(crate) async fn change_declared_queue(
        self,
        command: CatalogueCommand,
        labels: &Labels,
    ) -> Result<(), ServiceError> {
        let name = command.queue().unwrap_or_default().to_owned();
        let before = self.caller.directory.find(&name);
        let outcome = self.queues().change_catalogue(command).await;
        if let (Err(ServiceError::LabelsTooLarge(_)), Some(old)) = (&outcome, &before)
            && let Some(revocation) = with_labels(old, revoked(&old.labels, labels), &self.queues().all())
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
