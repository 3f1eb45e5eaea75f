//! Decides whether an identity may do what it asks.
//!
//! A protocol names the right of an action once, and [`Queues::caller_for`] puts it into the [`Caller`]. Every lookup of a queue or topic
//! for that caller checks the right. A caller that has an identity and names no right is refused every lookup.

use std::sync::Arc;

use cmq_admin::access::{GRANTS_TAG, Identity, Right};
use cmq_cluster::grants::allow;
use cmq_cluster::types::ServiceError;
use cmq_cluster::{Caller, Scope};
use cmq_engine::catalogue::{QueueEntry, Role};

use crate::Queues;

impl Queues<'_> {
    /// Checks the right of the call on an entry that the caller can see.
    pub fn authorize(self, entry: &QueueEntry) -> Result<(), ServiceError> {
        match (self.caller.directory.identity(), self.caller.right) {
            (None, right) if self.is_draining() && !matches!(right, Some(Right::Receive | Right::View)) => {
                Err(ServiceError::AccessDenied("a drain key may only receive".into()))
            }
            (None, _) => Ok(()),
            (Some(identity), Some(right)) if allow(entry, identity, right) => {
                self.core.denied_creator(entry).map_or(Ok(()), |creator| {
                    Err(ServiceError::AccessDenied(format!(
                        "the grant comes from {creator}, which is denied on this broker; declare the queue or topic with its grants"
                    )))
                })
            }
            (Some(identity), Some(right)) => Err(lacks_right(entry, identity, right)),
            (Some(_), None) => Err(ServiceError::internal("the call of an identity names no right")),
        }
    }

    /// Checks that an identity may send to every destination of a move task.
    pub(crate) async fn authorize_move(self, source: &str, target: Option<&str>) -> Result<(), ServiceError> {
        let Some(identity) = self.caller.directory.identity() else { return Ok(()) };
        let (source, sender) = (self.find_stored(source).await?, self.caller.needing(Right::Send));
        let sender = Queues::new(self.core, &sender);
        let destinations = match target {
            Some(target) => vec![sender.find_stored(target).await?],
            None => {
                self.caller.directory.page_after(None, usize::MAX, |queue| queue.is_source_of(source.id)).0
            }
        };
        destinations.iter().try_for_each(|queue| sender.authorize(queue))?;
        if destinations.iter().any(|queue| queue.namespace() != source.namespace()) {
            return Err(ServiceError::AccessDenied(format!(
                "{identity} may not move messages to another namespace; name a destination in the namespace of the source"
            )));
        }
        Ok(())
    }

    /// The caller for one call, whose action needs `right` on the queue or topic that it names.
    ///
    /// # Errors
    /// The caller is on the deny list.
    pub fn caller_for(self, scope: Arc<Scope>, right: Right) -> Result<Caller, ServiceError> {
        scope.identity().map_or(Ok(()), |identity| self.check_not_denied(identity))?;
        let mut caller = self.caller.within(scope);
        caller.right = Some(right);
        Ok(caller)
    }
}

fn lacks_right(entry: &QueueEntry, identity: &Identity, right: Right) -> ServiceError {
    let kind = if entry.role == Role::Queue { "Queue" } else { "Topic" };
    let (namespace, name) = identity.parts();
    let grant = format!("{{serviceAccount: {name}, namespace: {namespace}, rights: [{right}]}}");
    let remedy = match entry.owner.as_ref().map(|owner| &owner.object) {
        Some(object) => format!("add {grant} to spec.grants of {kind} {}/{}", object.namespace, object.name),
        None if entry.namespace().is_some() => format!("add {identity}:{right} to its tag {GRANTS_TAG}"),
        None => format!("declare a {kind} of this name with {grant} in spec.grants"),
    };
    ServiceError::AccessDenied(format!("{identity} lacks the right {right}; {remedy}"))
}
