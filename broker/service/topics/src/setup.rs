//! What the broker sets once for all topics.

use std::fmt::Debug;
use std::sync::Arc;

use cmq_admin::topics::HttpTarget;

use crate::envelope::Signer;
use crate::{Origin, PushMessage, PushSettings, Topics};

/// What the service needs of the HTTP client, which is a layer above it.
pub trait Endpoints: Debug + Send + Sync {
    /// Checks an endpoint when it is set. `namespace` is that of a declared subscription.
    ///
    /// # Errors
    /// What is wrong with it, for the caller.
    fn check(&self, target: &HttpTarget, namespace: Option<&str>) -> Result<(), String>;

    /// Tries once, in the background, to push a message of a subscription that has no outbox any more.
    fn push_once(&self, settings: PushSettings, message: PushMessage);
}

impl<'a> Topics<'a> {
    /// What signs SNS messages.
    pub fn signer(self) -> &'a Signer {
        &self.core.signer
    }

    /// Says who checks endpoints. The first one stays.
    pub fn set_endpoints(self, endpoints: Arc<dyn Endpoints>) {
        _ = self.core.endpoints.set(endpoints);
    }

    /// The origin of subscriptions that no SNS call made.
    pub fn default_origin(self) -> Origin {
        Origin::of_account(self.cluster().account())
    }
}
