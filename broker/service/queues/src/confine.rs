//! Holds the commands and the long polls of a caller to its scope.

use std::pin::Pin;

use cmq_admin::access::Right;
use cmq_cluster::types::ServiceError;
use cmq_cluster::{Scope, credentials};
use cmq_engine::attributes::{AttributesPatch, DeadLetterChange};
use cmq_engine::catalogue::{CatalogueCommand, QueueEntry};

use crate::Queues;

impl Queues<'_> {
    /// Makes of a command one that changes nothing outside of the scope, or refuses it.
    pub(crate) async fn confine(self, command: CatalogueCommand) -> Result<CatalogueCommand, ServiceError> {
        use CatalogueCommand as C;
        let Some(scope) = self.caller.directory.scope() else { return Ok(command) };
        if let C::Redrive { name, target, .. } = &command {
            self.authorize_move(name, target.as_deref()).await?;
        }
        let (name, target) = match &command {
            C::Purge { name, .. } | C::Rewind { name, .. } | C::StopRedrive { name, .. } => (name, None),
            C::Redrive { name, target: Some(target), .. } => (name, Some(target)),
            C::Redrive { name, target: None, .. } => {
                if self.caller.directory.hides_source_of(self.find_stored(name).await?.id) {
                    let what = "send dead letters back to other queues; name a destination";
                    return Err(scope.refusal(what));
                }
                (name, None)
            }
            C::Patch { name, .. } if command.only_annotates() => (name, None),
            C::Patch { name, patch: AttributesPatch { dead_letter, .. }, .. } => {
                let queue = self.queue_to_change(name).await?;
                match dead_letter {
                    DeadLetterChange::Bind { queue: target, .. } => {
                        self.check_dead_letter_target(queue.namespace(), target).await?;
                        (name, Some(target))
                    }
                    DeadLetterChange::Keep | DeadLetterChange::Unbind => (name, None),
                }
            }
            C::Delete { name, .. } => self.queue_to_change(name).await.map(|_| (name, None))?,
            C::Put { .. } => return self.confine_creation(scope, command).await,
            _ => return Err(scope.refusal("change the broker")),
        };
        let mut owners = vec![(name.clone(), self.namespace_of(name).await?)];
        if let Some(target) = target {
            let sender = self.caller.needing(Right::Send);
            owners.push((target.clone(), Queues::new(self.core, &sender).namespace_of(target).await?));
        }
        let note = matches!(command, C::Redrive { .. }).then(|| credentials::note(&scope.starter()));
        Ok(C::IfOwned { owners, note, command: Box::new(command) })
    }

    async fn namespace_of(self, name: &str) -> Result<Box<str>, ServiceError> {
        let namespace = self.find_stored(name).await?.namespace().map(Into::into);
        namespace.ok_or_else(|| ServiceError::QueueMissing(name.into()))
    }

    /// Waits for a receive as long as its queue is within the scope. Messages that it gets in the very moment in which that ends come
    /// back after their visibility timeout.
    pub(crate) async fn while_in_scope<T>(
        self,
        queue: &QueueEntry,
        receive: Pin<&mut impl Future<Output = T>>,
    ) -> Result<T, ServiceError> {
        match self.caller.directory.scope() {
            None => Ok(receive.await),
            // Apart, so that the long polls of other callers do not hold what this needs.
            Some(scope) => Box::pin(self.watch_scope(scope, queue, receive)).await,
        }
    }

    async fn watch_scope<T>(
        self,
        scope: &Scope,
        queue: &QueueEntry,
        mut receive: Pin<&mut impl Future<Output = T>>,
    ) -> Result<T, ServiceError> {
        let mut is_revoked = scope.revocation();
        let mut received = None;
        loop {
            let rights_change = self.caller.directory.rights_change();
            if *is_revoked.borrow() {
                return Err(ServiceError::Busy("the access key changed a moment ago"));
            }
            if self.caller.directory.hides(queue.id) {
                return Err(ServiceError::QueueMissing(queue.name.to_string()));
            }
            if let Some(identity) = scope.identity() {
                self.check_not_denied(identity)?;
                self.caller.directory.find_id(queue.id).map_or(Ok(()), |latest| self.authorize(&latest))?;
            }
            if let Some(received) = received {
                return Ok(received);
            }
            received = tokio::select! {
                received = &mut receive => Some(received),
                () = rights_change => None,
                _ = is_revoked.changed() => None,
            };
        }
    }
}
