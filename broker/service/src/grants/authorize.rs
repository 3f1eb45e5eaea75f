//! Decides whether an identity may do what it asks.
//!
//! A protocol names the right of an action once, in [`Service::for_call`]. Every lookup of a queue or topic through the resulting handle
//! checks that right. A handle that has an identity and names no right is refused every lookup.

use std::sync::Arc;

use cmq_admin::access::{Decision, GRANTS_TAG, Identity, Right};
use cmq_engine::catalogue::{QueueEntry, Role};

use crate::directory::Directory;
use crate::topics::{Topic, TopicError};
use crate::trail::Object;
use crate::types::ServiceError;
use crate::{Scope, Service};

impl Service {
    /// The service for one call, whose action needs `right` on the queue or topic that it names.
    ///
    /// # Errors
    /// The caller is on the deny list.
    pub fn for_call(&self, scope: Arc<Scope>, right: Right) -> Result<Self, ServiceError> {
        scope.identity().map_or(Ok(()), |identity| self.check_not_denied(identity))?;
        Ok(Self { right: Some(right), ..self.within(scope) })
    }

    /// The same service for a second object of the call, on which it needs another right.
    #[must_use]
    pub fn needing(&self, right: Right) -> Self {
        Self { right: Some(right), ..self.clone() }
    }

    /// Explains whether an identity has a right, by the checks that its calls would meet.
    ///
    /// # Errors
    /// The object is missing, or the broker cannot take the call now.
    pub async fn decide(
        &self,
        identity: &Identity,
        right: Right,
        object: Object<'_>,
    ) -> Result<Decision, TopicError> {
        let entry = match object {
            Object::Queue(name) => self.find_latest(name).await?,
            Object::Topic(name) if right == Right::Receive => {
                let (topic, (namespace, _)) = (self.topic(name).await?, identity.parts());
                if !self.core.denied.has_namespace(namespace) {
                    return Ok(decide_subscriptions(&topic, namespace));
                }
                topic.entry().clone()
            }
            Object::Topic(name) => self.topic(name).await?.entry().clone(),
        };
        let caller = self.for_call(Arc::new(Scope::of_identity(identity.clone())), right);
        Ok(match caller.and_then(|caller| caller.authorize(&entry)) {
            Ok(()) => Decision { allowed: true, reason: format!("{object} grants {right} to {identity}") },
            Err(refusal) => Decision { allowed: false, reason: refusal.to_string() },
        })
    }

    /// Checks the right of the call on an entry that the caller can see.
    pub(crate) fn authorize(&self, entry: &QueueEntry) -> Result<(), ServiceError> {
        match (self.directory.identity(), self.right) {
            (None, _) => Ok(()),
            (Some(identity), Some(right)) if super::allow(entry, identity, right) => {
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
    pub(crate) async fn authorize_move(
        &self,
        source: &str,
        target: Option<&str>,
    ) -> Result<(), ServiceError> {
        let Some(identity) = self.directory.identity() else { return Ok(()) };
        let (source, sender) = (self.find_stored(source).await?, self.needing(Right::Send));
        let destinations = match target {
            Some(target) => vec![sender.find_stored(target).await?],
            None => self.directory.page_after(None, usize::MAX, |queue| queue.is_source_of(source.id)).0,
        };
        destinations.iter().try_for_each(|queue| sender.authorize(queue))?;
        if destinations.iter().any(|queue| queue.namespace() != source.namespace()) {
            return Err(ServiceError::AccessDenied(format!(
                "{identity} may not move messages to another namespace; name a destination in the namespace of the source"
            )));
        }
        Ok(())
    }
}

impl Directory {
    /// None: grants do not apply to the caller.
    pub(crate) fn identity(&self) -> Option<&Identity> {
        self.scope()?.identity()
    }
}

/// No call receives from a topic. The right lets a whole namespace declare Subscriptions.
fn decide_subscriptions(topic: &Topic, namespace: &str) -> Decision {
    let allowed = topic.admits(Some(namespace));
    let grant = format!("{{serviceAccount: \"*\", namespace: {namespace}, rights: [receive]}}");
    let reason = match allowed {
        true => format!("namespace {namespace} may declare Subscriptions"),
        false => format!(
            "namespace {namespace} may not declare Subscriptions; add {grant} to spec.grants of the Topic"
        ),
    };
    Decision { allowed, reason }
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
