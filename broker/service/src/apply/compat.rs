//! The released forms of [`Service::apply_wanted`].

#![allow(deprecated)]

use cmq_admin::ApplyResponse;
use cmq_admin::topics::{Declarations, DeclareRequest};

use super::{ApplyMode, Prune, Wanted};
use crate::Service;
use crate::declare::{Extras, WantedQueue};
use crate::topics::TopicError;

/// What a set of manifests declares.
#[derive(Debug)]
#[deprecated(since = "0.5.0", note = "use `Wanted`")]
pub struct Desired {
    /// The queues.
    pub queues: Vec<WantedQueue>,
    /// The topics and subscriptions.
    pub topics: DeclareRequest,
    /// Whether all else that manifests have declared is removed.
    pub prunes: bool,
}

impl Wanted {
    /// [`Wanted::declaring`] without traces and schedules.
    #[deprecated(since = "0.5.0", note = "use `Wanted::declaring`")]
    pub fn new(queues: Vec<WantedQueue>, topics: Declarations, prune: Prune) -> Self {
        Self::declaring(queues.into_iter().map(Into::into).collect(), topics, prune)
    }

    /// The same, with traces and schedules.
    #[must_use]
    #[deprecated(since = "0.5.0", note = "use `Wanted::declaring`")]
    pub fn with_extras(self, extras: Extras) -> Self {
        Self { queues: extras.declarations(self.queues.into_iter().map(|queue| queue.base)), ..self }
    }
}

impl Service {
    /// [`apply_wanted`](Self::apply_wanted) with the types of 0.2.0.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    #[deprecated(since = "0.5.0", note = "use `apply_wanted`")]
    pub async fn apply(&self, desired: Desired, mode: ApplyMode) -> Result<ApplyResponse, TopicError> {
        self.apply_manifests(&desired.queues, desired.topics.into(), desired.prunes, mode).await
    }

    /// [`apply_wanted`](Self::apply_wanted) without the list of losses.
    ///
    /// # Errors
    /// The broker cannot take the call now.
    #[deprecated(since = "0.5.0", note = "use `apply_wanted`")]
    pub async fn apply_manifests(
        &self,
        queues: &[WantedQueue],
        topics: Declarations,
        prunes: bool,
        mode: ApplyMode,
    ) -> Result<ApplyResponse, TopicError> {
        let wanted = Wanted::new(queues.to_vec(), topics, if prunes { Prune::All } else { Prune::Nothing });
        Ok(self.apply_wanted(&wanted, mode, None).await?.into())
    }
}
