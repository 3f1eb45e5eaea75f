//! The typed operations of the product: names become queues, handles become deliveries, and every wait for the log ends
//! in an outcome that a protocol can put into its own words.
//!
//! The operations are in six layers, each a crate beside this file. This one puts them together: a [`Service`] is their shared state with
//! one caller, and hands out a handle for each layer.

// Tests look at the driver directly.
#![cfg_attr(test, allow(clippy::disallowed_methods))]

pub mod backup;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod layers;
mod manual_clock;
mod quota_file;
#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use cmq_admin::access::Right;
use cmq_cluster::recording::CallerName;
use cmq_cluster::trail::Trail;
use cmq_cluster::types::ServiceError;
use cmq_cluster::{Caller, Cluster, Scope};
use cmq_declarations::Declarations;
use cmq_monitor::Monitor;
use cmq_queues::Queues;
use cmq_topics::Topics;
use cmq_triage::Triage;

use layers::Cores;

pub use layers::Feed;
pub use quota_file::{QuotaFile, QuotaFileError};

/// The running broker for one caller, whose scope and rights apply to every operation; cheap to clone.
#[derive(Clone, Debug)]
pub struct Service {
    cores: Arc<Cores>,
    caller: Caller,
}

impl Service {
    /// Members, the clock, and the state of this broker.
    pub fn cluster(&self) -> Cluster<'_> {
        Cluster::new(&self.cores.cluster, &self.caller)
    }

    /// Sends, receives, deletes, and changes of queues.
    pub fn queues(&self) -> Queues<'_> {
        Queues::new(&self.cores.queues, &self.caller)
    }

    /// Topics, subscriptions and publishes.
    pub fn topics(&self) -> Topics<'_> {
        Topics::new(&self.cores.topics, &self.caller)
    }

    /// What a person does to stored messages.
    pub fn triage(&self) -> Triage<'_> {
        Triage::new(&self.cores.triage, &self.caller)
    }

    /// Creations, declarations and their plans.
    pub fn declarations(&self) -> Declarations<'_> {
        Declarations::new(&self.cores.declarations, &self.caller)
    }

    /// Statistics, problems and traces.
    pub fn monitor(&self) -> Monitor<'_> {
        Monitor::new(&self.cores.monitor, &self.caller)
    }

    /// The service for one call within a scope, whose action needs `right` on the queue or topic that it names.
    ///
    /// # Errors
    /// The caller is on the deny list.
    pub fn for_call(&self, scope: Arc<Scope>, right: Right) -> Result<Self, ServiceError> {
        Ok(self.of(self.queues().caller_for(scope, right)?))
    }

    /// The same service, as if there were no queues but those of a scope.
    #[must_use]
    pub fn within(&self, scope: Arc<Scope>) -> Self {
        self.of(self.caller.within(scope))
    }

    /// The same service for a second object of the call, on which it needs another right.
    #[must_use]
    pub fn needing(&self, right: Right) -> Self {
        self.of(self.caller.needing(right))
    }

    /// The same service, which adds its lookups to `trail`.
    #[must_use]
    pub fn with_trail(&self, trail: Trail) -> Self {
        self.of(Caller { trail: Some(trail), ..self.caller.clone() })
    }

    /// The same service, whose calls have this name in traces and lists of consumers.
    #[must_use]
    pub fn named(&self, name: CallerName) -> Self {
        self.of(Caller { name: Some(name), ..self.caller.clone() })
    }

    /// The same service for a protocol that lets fewer queues share a dead-letter queue than the engine does.
    #[must_use]
    pub fn with_dead_letter_sources(&self, sources_max: u16) -> Self {
        self.of(Caller { sources_max, ..self.caller.clone() })
    }

    /// Notes for the audit log that some or all of the call was refused, although its response has the status of a success.
    pub fn note_refusal(&self) {
        self.caller.note_refusal();
    }

    fn of(&self, caller: Caller) -> Self {
        Self { cores: self.cores.clone(), caller }
    }
}
