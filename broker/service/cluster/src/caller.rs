//! For whom a call acts.

use std::sync::Arc;

use cmq_admin::access::Right;
use cmq_engine::attributes::DEAD_LETTER_SOURCES_MAX;

use crate::Scope;
use crate::directory::Directory;
use crate::recording::CallerName;
use crate::trail::Trail;
use crate::types::ServiceError;

/// The scope, the right and the audit trail of one call; cheap to clone.
#[derive(Clone, Debug)]
pub struct Caller {
    /// The queues that it may know of.
    pub directory: Directory,
    /// What an identity needs on each queue or topic that it looks up.
    pub right: Option<Right>,
    /// Takes its lookups, for the audit log.
    pub trail: Option<Trail>,
    /// What traces and lists of consumers call it. None: the broker itself.
    pub name: Option<CallerName>,
    /// How many queues its protocol lets share one dead-letter queue.
    pub sources_max: u16,
}

impl Caller {
    /// The caller that has every right on all of a directory.
    pub fn owner(directory: Directory) -> Self {
        Self { directory, right: None, trail: None, name: None, sources_max: DEAD_LETTER_SOURCES_MAX }
    }

    /// The same caller for a second object of its call, on which it needs another right.
    #[must_use]
    pub fn needing(&self, right: Right) -> Self {
        Self { right: Some(right), ..self.clone() }
    }

    /// The same caller, as if there were no queues but those of a scope.
    #[must_use]
    pub fn within(&self, scope: Arc<Scope>) -> Self {
        Self {
            directory: self.directory.within(scope),
            trail: self.trail.clone(),
            name: self.name.clone(),
            ..*self
        }
    }

    /// Refuses a caller that has only a part of the broker.
    pub(crate) fn check_has_no_scope(&self) -> Result<(), ServiceError> {
        self.directory.scope().map_or(Ok(()), |scope| Err(scope.refusal("change the broker")))
    }
}
