//! Callers that reach only some queues: those of their namespaces, or those with a grant for their identity.
//!
//! A call gets at a queue in two ways. It looks the queue up in the directory, which for such a caller has no others. Or it names the
//! queue in a command to the catalogue, and `cmq-queues` confines all of these to the scope. So no action needs a check of its own, and
//! the queue of another team is answered like one that does not exist. What an identity may do with the queues that it sees is in
//! [`crate::grants`].

use cmq_admin::access::{Identity, Right};
use cmq_engine::catalogue::{Creator, QueueEntry};
use tokio::sync::watch;

use crate::credentials::Starter;
use crate::types::ServiceError;
use crate::{grants, moving};

/// The queues of some namespaces, or those that grant an identity any right.
#[derive(Debug)]
pub struct Scope {
    namespaces: Vec<String>,
    identity: Option<Identity>,
    static_key: Option<String>,
    drain_key: Option<String>,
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
            drain_key: None,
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

    /// The scope of the drain key of this id: the queue that has the key, for as long as it has it.
    pub fn of_drain_key(id: &str) -> Self {
        Self { drain_key: Some(id.into()), ..Self::new(Vec::new()) }
    }

    /// Whether it is that of a drain key.
    pub fn is_drain(&self) -> bool {
        self.drain_key.is_some()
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
    pub fn creator(&self) -> Option<Creator<'_>> {
        match (&self.identity, &self.namespaces[..]) {
            _ if !self.may_create => None,
            (Some(identity), _) => Some(Creator::identity(identity.parts())),
            (None, [only]) => Some(Creator::key(only)),
            (None, _) => None,
        }
    }

    /// Whether the caller names queues as the catalogue stores them, as the admin API does.
    pub fn uses_stored_names(&self) -> bool {
        self.is_console
    }

    /// The error for a call that it may not make. `what` ends a sentence that begins with "may not".
    pub fn refusal(&self, what: &'static str) -> ServiceError {
        match &self.identity {
            Some(identity) => ServiceError::AccessDenied(format!("{identity} may not {what}")),
            None => ServiceError::OutOfScope(what),
        }
    }

    /// What a redrive remembers of this caller, so that it can end when the caller loses its rights.
    pub fn starter(&self) -> Starter {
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

    /// Turns true with [`Scope::revoke`].
    pub fn revocation(&self) -> watch::Receiver<bool> {
        self.is_revoked.subscribe()
    }

    /// Ends the receives that wait within it. Their callers try again, with the rights that they have then.
    pub fn revoke(&self) {
        self.is_revoked.send_replace(true);
    }

    pub(crate) fn has(&self, queue: &QueueEntry) -> bool {
        if let Some(id) = &self.drain_key {
            return moving::drain_key_id(queue) == Some(id.as_str());
        }
        match &self.identity {
            Some(identity) => grants::allow(queue, identity, Right::View),
            None => queue
                .namespace()
                .is_some_and(|owner| self.namespaces.iter().any(|namespace| namespace == owner)),
        }
    }
}
