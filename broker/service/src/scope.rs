//! Callers that reach only some queues: those of their namespaces, or those with a grant for their identity.
//!
//! A call gets at a queue in two ways. It looks the queue up in the directory, which for such a caller has no others. Or it names the
//! queue in a command to the catalogue, and all of these pass [`Service::confine`]. So no action needs a check of its own, and the queue of
//! another team is answered like one that does not exist. What an identity may do with the queues that it sees is in [`crate::grants`].

use std::pin::Pin;
use std::sync::Arc;

use cmq_admin::access::{Identity, Right};
use cmq_engine::attributes::{AttributesPatch, DeadLetterChange};
use cmq_engine::catalogue::{CatalogueCommand, Creator, QueueEntry};
use tokio::sync::watch;

use super::grants::redrives::{self, Starter};
use super::types::ServiceError;
use super::{Service, grants};

/// The queues of some namespaces, or those that grant an identity any right.
#[derive(Debug)]
pub struct Scope {
    namespaces: Vec<String>,
    identity: Option<Identity>,
    static_key: Option<String>,
    is_console: bool,
    is_self_service: bool,
    may_create: bool,
    is_revoked: watch::Sender<bool>,
}

impl Scope {
    /// Without a namespace it has no queue.
    pub fn new(namespaces: Vec<String>) -> Self {
        Self {
            namespaces,
            identity: None,
            static_key: None,
            is_console: false,
            is_self_service: false,
            may_create: false,
            is_revoked: watch::Sender::new(false),
        }
    }

    /// The scope of an identity. It has only what is granted, also in its own namespace.
    pub fn of_identity(identity: Identity) -> Self {
        Self { identity: Some(identity), ..Self::new(Vec::new()) }
    }

    /// The scope of a team in the admin API, which lists stored names and so must accept them.
    pub fn of_console(namespace: &str) -> Self {
        Self { is_self_service: true, ..Self::of_person(namespace) }
    }

    /// As [`Self::of_console`], for a person with a role in the namespace. Their redrives do not depend on its self-service.
    pub fn of_person(namespace: &str) -> Self {
        Self { is_console: true, ..Self::new(vec![namespace.into()]) }
    }

    /// The same scope for the static key of this id, whose redrives end with it.
    #[must_use]
    pub fn for_static_key(self, id: &str) -> Self {
        Self { static_key: Some(id.into()), ..self }
    }

    /// The same scope with or without the right to create queues and topics. That takes an identity, or exactly one namespace.
    #[must_use]
    pub fn with_creation(self, may_create: bool) -> Self {
        Self { may_create, ..self }
    }

    /// Whether it may create queues and topics for its namespace.
    pub fn may_create(&self) -> bool {
        self.creator().is_some()
    }

    /// None: it may create nothing.
    pub(super) fn creator(&self) -> Option<Creator<'_>> {
        match (&self.identity, &self.namespaces[..]) {
            _ if !self.may_create => None,
            (Some(identity), _) => Some(Creator::identity(identity.parts())),
            (None, [only]) => Some(Creator::key(only)),
            (None, _) => None,
        }
    }

    pub(super) fn uses_stored_names(&self) -> bool {
        self.is_console
    }

    pub(super) fn refusal(&self, what: &'static str) -> ServiceError {
        match &self.identity {
            Some(identity) => ServiceError::AccessDenied(format!("{identity} may not {what}")),
            None => ServiceError::OutOfScope(what),
        }
    }

    fn starter(&self) -> Starter {
        if self.is_self_service {
            return Starter::Console;
        }
        Starter::Client {
            identity: self.identity.as_ref().map(Identity::to_string),
            key: self.static_key.clone(),
        }
    }

    /// None for a scope of namespaces.
    pub fn identity(&self) -> Option<&Identity> {
        self.identity.as_ref()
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
        match &self.identity {
            Some(identity) => grants::allow(queue, identity, Right::View),
            None => queue
                .namespace()
                .is_some_and(|owner| self.namespaces.iter().any(|namespace| namespace == owner)),
        }
    }
}

impl Service {
    /// The same service, as if there were no queues but those of a scope.
    #[must_use]
    pub fn within(&self, scope: Arc<Scope>) -> Self {
        let directory = self.directory.within(scope);
        Self {
            core: self.core.clone(),
            overseers: self.overseers.clone(),
            directory,
            trail: self.trail.clone(),
            caller: self.caller.clone(),
            ..*self
        }
    }

    /// Makes of a command one that changes nothing outside of the scope, or refuses it.
    pub(super) async fn confine(&self, command: CatalogueCommand) -> Result<CatalogueCommand, ServiceError> {
        use CatalogueCommand as C;
        let Some(scope) = self.directory.scope() else { return Ok(command) };
        if let C::Redrive { name, target, .. } = &command {
            self.authorize_move(name, target.as_deref()).await?;
        }
        let (name, target) = match &command {
            C::Purge { name, .. } | C::Rewind { name, .. } | C::StopRedrive { name, .. } => (name, None),
            C::Redrive { name, target: Some(target), .. } => (name, Some(target)),
            C::Redrive { name, target: None, .. } => {
                if self.directory.hides_source_of(self.find_stored(name).await?.id) {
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
            owners.push((target.clone(), self.needing(Right::Send).namespace_of(target).await?));
        }
        let note = matches!(command, C::Redrive { .. }).then(|| redrives::note(&scope.starter()));
        Ok(C::IfOwned { owners, note, command: Box::new(command) })
    }

    async fn namespace_of(&self, name: &str) -> Result<Box<str>, ServiceError> {
        let namespace = self.find_stored(name).await?.namespace().map(Into::into);
        namespace.ok_or_else(|| ServiceError::QueueMissing(name.into()))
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
            let rights_change = self.directory.rights_change();
            if *is_revoked.borrow() {
                return Err(ServiceError::Busy("the access key changed a moment ago"));
            }
            if self.directory.hides(queue.id) {
                return Err(ServiceError::QueueMissing(queue.name.to_string()));
            }
            if let Some(identity) = scope.identity() {
                self.check_not_denied(identity)?;
                self.directory.find_id(queue.id).map_or(Ok(()), |latest| self.authorize(&latest))?;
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
