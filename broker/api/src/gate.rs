//! What the client port has of the service before it knows for whom a call acts.

use std::borrow::Cow;
use std::sync::Arc;

use cmq_access::Key;
use cmq_admin::access::{Identity, Right};
use cmq_admin::topics::Secret;
use cmq_cluster::recording::CallerName;
use cmq_cluster::trail::Trail;
use cmq_cluster::types::ServiceError;
use cmq_cluster::{AccountId, Scope};
use cmq_service::Service;
use cmq_topics::envelope::Signer;

/// The service without its operations. A protocol gets at them only by naming a key, so it cannot forget to restrict a caller.
#[derive(Clone, Debug)]
pub(crate) struct Gate(Service);

impl Gate {
    pub(crate) fn new(service: Service) -> Self {
        Self(service)
    }

    /// The service as a key may use it for an action that needs `right`. No key: the broker checks none, or the call has a token.
    pub(crate) fn for_key(&self, key: Option<&Key>, right: Right) -> Result<Cow<'_, Service>, ServiceError> {
        match key.and_then(|key| key.scope.clone()) {
            Some(scope) => self.0.for_call(scope, right).map(Cow::Owned),
            None => Ok(Cow::Borrowed(&self.0)),
        }
    }

    /// The service as the holder of a ServiceAccount's token may use it.
    pub(crate) fn for_identity(&self, identity: Identity, right: Right) -> Result<Service, ServiceError> {
        self.0.for_call(Arc::new(Scope::of_identity(identity)), right)
    }

    /// The same gate for a call whose lookups go into `trail`.
    pub(crate) fn with_trail(&self, trail: Trail) -> Self {
        Self(self.0.with_trail(trail))
    }

    /// The same gate for a call that has this name in traces and lists of consumers.
    pub(crate) fn named(&self, name: CallerName) -> Self {
        Self(self.0.named(name))
    }

    pub(crate) fn check_not_denied(&self, identity: &Identity) -> Result<(), ServiceError> {
        self.0.queues().check_not_denied(identity)
    }

    /// The secret that the calls of a drain key must be signed with.
    pub(crate) fn drain_secret(&self, key_id: &str) -> Option<Secret> {
        self.0.queues().drain_secret(key_id)
    }

    pub(crate) fn sends_clients_away(&self) -> bool {
        self.0.cluster().sends_clients_away()
    }

    pub(crate) fn account(&self) -> AccountId {
        self.0.cluster().account()
    }

    pub(crate) fn region(&self) -> Option<&str> {
        self.0.topics().region()
    }

    pub(crate) fn signer(&self) -> &Signer {
        self.0.topics().signer()
    }
}
