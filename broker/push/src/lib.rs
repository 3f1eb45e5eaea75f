//! Delivers the outboxes of HTTP subscriptions to their endpoints, and drains the sources of queues (`pull`).
//!
//! Every broker runs one loop for each subscription (`delivery`). It leases as many messages as `flow` allows, posts each through `client`,
//! and acknowledges it, schedules a `retry`, or gives it up. Subscribers choose the URL, so `connector` opens a socket only to an address
//! that `guard` allows.
//!
//! It never decides who gets a message: the service fills the outboxes. Start at [`Pusher`].

mod client;
mod connector;
mod delivery;
mod flow;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod guard;
mod headers;
mod options;
mod pull;
mod resolver;
mod retry;
#[cfg(feature = "test-support")]
#[doc(hidden)]
pub mod testing;
mod url;

use std::sync::Arc;

use cmq_topics::{Endpoints, FailureCause, HttpTarget, Outbox, PushMessage, PushSettings};
use tokio::sync::Semaphore;

use client::Client;
use connector::Connector;
use guard::{Guard, Site};
use headers::Credentials;
use resolver::Resolver;

pub use headers::USER_AGENTS;
pub use options::PushOptions;
pub use pull::Hindrance;

/// Concurrent pushes of one broker. Further ones wait in order of arrival.
const REQUESTS_MAX: usize = 4_096;

/// What the HTTP subscriptions and the sources of a broker share. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Pusher {
    guard: Arc<Guard>,
    resolver: Resolver,
    requests: Arc<Semaphore>,
}

impl Pusher {
    /// `is_local`: the broker runs alone, and only programs on its machine can subscribe.
    pub fn new(options: PushOptions, is_local: bool) -> Self {
        Self {
            guard: Arc::new(Guard::new(options, is_local).at(Site::of_this_pod())),
            resolver: Resolver::system(),
            requests: Arc::new(Semaphore::new(REQUESTS_MAX)),
        }
    }

    /// Delivers the messages of one subscription until its outbox is closed.
    pub async fn deliver(self, outbox: Outbox, settings: PushSettings) {
        match self.client(settings) {
            Ok(client) => delivery::run(outbox, client).await,
            Err(error) => {
                outbox.report_failure(FailureCause::EndpointFailing, &error);
                outbox.closed().await;
            }
        }
    }

    fn client(&self, settings: PushSettings) -> Result<Arc<Client>, String> {
        let connector = Connector::new(self.guard.clone(), self.resolver.clone(), settings.namespace.clone());
        Client::new(settings, connector, self.requests.clone()).map(Arc::new)
    }
}

impl Endpoints for Pusher {
    fn check(&self, target: &HttpTarget, namespace: Option<&str>) -> Result<(), String> {
        let url = url::parse(&target.url)?;
        self.guard.check_host(&url::host(&url), namespace).map_err(|blocked| blocked.to_string())?;
        target.ca.as_deref().map(client::trusting).transpose()?;
        Credentials::new(target).map(drop)
    }

    fn push_once(&self, settings: PushSettings, message: PushMessage) {
        if let Ok(client) = self.client(settings) {
            tokio::spawn(async move { client.post(&message).await });
        }
    }
}
