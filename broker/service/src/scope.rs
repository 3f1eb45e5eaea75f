//! Callers that reach only the queues of some namespaces.
//!
//! A call gets at a queue in two ways. It looks the queue up in the directory, which for such a caller has no others. Or it names the
//! queue in a command to the catalogue, and all of these pass [`Service::confine`]. So no action needs a check of its own, and the queue of
//! another team is answered like one that does not exist.

use std::pin::Pin;
use std::sync::Arc;

use cmq_engine::catalogue::{CatalogueCommand, ObjectRef, QueueEntry};
use tokio::sync::watch;

use super::Service;
use super::types::ServiceError;

/// The queues that objects of some namespaces declare.
#[derive(Debug)]
pub struct Scope {
    namespaces: Vec<String>,
    is_revoked: watch::Sender<bool>,
}

impl Scope {
    /// Without a namespace it has no queue.
    pub fn new(namespaces: Vec<String>) -> Self {
        Self { namespaces, is_revoked: watch::Sender::new(false) }
    }

    /// As they were given.
    pub fn namespaces(&self) -> &[String] {
        &self.namespaces
    }

    /// Ends the receives that wait within it. Their callers try again, with the rights that they have then.
    pub fn revoke(&self) {
        self.is_revoked.send_replace(true);
    }

    pub(super) fn has(&self, queue: &QueueEntry) -> bool {
        queue.namespace().is_some_and(|owner| self.namespaces.iter().any(|namespace| namespace == owner))
    }
}

impl Service {
    /// The same service, as if there were no queues but those of a scope.
    #[must_use]
    pub fn within(&self, scope: Arc<Scope>) -> Self {
        let directory = self.directory.within(scope);
        Self { inner: self.inner.clone(), directory, ..*self }
    }

    /// Makes of a command one that changes nothing outside of the scope, or refuses it.
    pub(super) async fn confine(&self, command: CatalogueCommand) -> Result<CatalogueCommand, ServiceError> {
        use CatalogueCommand as C;
        if self.directory.scope().is_none() {
            return Ok(command);
        }
        let names = match &command {
            C::Purge { name, .. } | C::Rewind { name, .. } | C::StopRedrive { name, .. } => vec![name],
            C::Redrive { name, target: Some(target), .. } => vec![name, target],
            C::Redrive { name, target: None, .. } => {
                if self.directory.hides_source_of(self.find(name).await?.id) {
                    let what = "send dead letters back to other queues; name a destination";
                    return Err(ServiceError::OutOfScope(what));
                }
                vec![name]
            }
            C::Patch { name, .. } if command.only_replaces_policy() => vec![name],
            // Every queue of a scope is declared.
            C::Patch { name, .. } | C::Delete { name, .. } => {
                return Err(ServiceError::Declared(name.to_string(), self.owner(name).await?.to_string()));
            }
            C::Put { name, .. } => {
                return Err(match self.find(name).await {
                    Ok(_) => ServiceError::QueueExists(name.to_string()),
                    Err(ServiceError::QueueMissing(_)) => {
                        ServiceError::OutOfScope("create queues; declare a Queue in one of them")
                    }
                    Err(error) => error,
                });
            }
            _ => return Err(ServiceError::OutOfScope("change the broker")),
        };
        let mut owners = Vec::new();
        for name in names {
            owners.push((name.clone(), self.owner(name).await?.namespace));
        }
        Ok(C::IfOwned { owners, command: Box::new(command) })
    }

    async fn owner(&self, name: &str) -> Result<ObjectRef, ServiceError> {
        let owner = self.find(name).await?.owner.as_ref().map(|owner| owner.object.clone());
        owner.ok_or_else(|| ServiceError::QueueMissing(name.into()))
    }

    /// Waits for a receive as long as its queue is within the scope. Messages that it gets in the very moment in which that ends come
    /// back after their visibility timeout.
    pub(super) async fn while_in_scope<T>(
        &self,
        queue: &QueueEntry,
        receive: Pin<&mut impl Future<Output = T>>,
    ) -> Result<T, ServiceError> {
        match self.directory.scope() {
            None => Ok(receive.await),
            // Apart, so that the long polls of other callers do not hold what this needs.
            Some(scope) => Box::pin(self.watch_scope(scope, queue, receive)).await,
        }
    }

    async fn watch_scope<T>(
        &self,
        scope: &Scope,
        queue: &QueueEntry,
        mut receive: Pin<&mut impl Future<Output = T>>,
    ) -> Result<T, ServiceError> {
        let mut is_revoked = scope.is_revoked.subscribe();
        let mut received = None;
        loop {
            let owner_change = self.directory.owner_change();
            if *is_revoked.borrow() {
                return Err(ServiceError::Busy("the access key changed a moment ago"));
            }
            if self.directory.hides(queue.id) {
                return Err(ServiceError::QueueMissing(queue.name.to_string()));
            }
            if let Some(received) = received {
                return Ok(received);
            }
            received = tokio::select! {
                received = &mut receive => Some(received),
                () = owner_change => None,
                _ = is_revoked.changed() => None,
            };
        }
    }
}
