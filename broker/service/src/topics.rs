//! Topics: a publish becomes an ordinary send for each subscription that matches.
//!
//! Topics and subscriptions are entries of the catalogue, each with a hidden queue. That of a subscription, its *outbox*, holds what has
//! yet to be delivered. That of a FIFO topic orders and deduplicates. The dispatchers of [`crate::dispatch`] consume both.
//!
//! Copies cost bytes, but a shared body would change everything that frees, transfers or repairs bodies.
//!
//! * **Topics and subscriptions are entries of the catalogue**, each with a hidden queue that no call about queues reaches. So
//!   snapshots, backups and repair need nothing new. The engine keeps the limits, and that each subscription has its topic. All other settings are
//!   JSON that only the service reads, and changes by compare-and-set.
//! * **A publish begins with a round** of the catalogue, so it sees every subscription that any broker has acknowledged. The broker that is asked matches
//!   the filters. The log holds only the result, so replicas cannot disagree.
//! * **It is acknowledged when every copy has a place**: its queue, or its outbox. Only a full backlog refuses it, before any copy is stored
//!   (`bounds.rs`).
//! * **A copy leaves its outbox only after it is stored elsewhere**: in its target, in the dead-letter queue, or among the parked copies
//!   (`give_up.rs`). No bound takes one out. It is lost only at the end of its retention, by a purge or with its subscription, and the
//!   engine's ledgers count each of these.
//! * **A FIFO topic** orders and deduplicates in its own queue. From there a message goes to each ordered outbox, and then to the target. Both
//!   steps are [transfers](cmq_engine::transfer) with a watermark, so a repetition adds nothing, however late it comes.
//! * **Dispatchers** are consumers. Every broker keeps a long poll on each hidden queue, so nothing is assigned, and the messages of a broker that dies come
//!   back when their leases end. A retry is a longer lease.
//! * **The status is replicated.** Once a second, a broker reports to the catalogue the subscriptions that began or ceased to fail, or gave up messages.
//!   The latest observation wins, and counts add up. Reports make no revision, so shards do not hear of them.
//! * **Between teams**, the fan-out runs outside the publisher's scope, while both sides agree: the topic lists the subscription's namespace, and that
//!   namespace owns the target queue. The first is checked at each publish, the second for each copy (`agreement.rs`).

mod activity;
mod address;
mod agreement;
mod alias;
mod annotate;
mod backlogs;
mod barrier;
mod bounds;
mod confirm;
mod consumer;
mod copy;
mod credentials;
mod deactivate;
mod dead_copies;
pub(crate) mod declare;
mod deliver;
mod entry;
mod error;
#[doc(hidden)]
pub mod faults;
mod fifo;
mod figures;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod give_up;
pub(crate) mod handover;
mod index;
mod job;
mod labels;
mod manage;
mod matches;
mod memory;
mod outbox;
mod overflow;
mod overview;
mod parked;
mod policy;
mod progress;
mod publication;
mod publish;
mod regrant;
mod removal;
mod report;
mod rights;
mod settings;
mod status;
mod subscribe;
mod tester;
#[cfg(any(test, feature = "test-support"))]
#[doc(hidden)]
pub mod testing;
#[cfg(test)]
mod tests;
mod throughput;
mod traced;
pub(crate) mod undo;
mod unknown_subscriber;
mod validate;

use std::fmt::Debug;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use super::{Core, Service};
use crate::account::Region;
use crate::envelope::Signer;
pub(crate) use throughput::Flow;

pub use crate::types::PublishId;
pub use activity::GiveUpReason;
pub use address::admin_api_labels;
pub use bounds::RETRYING_MAX;
pub use cmq_admin::DeduplicationScope;
pub use cmq_admin::topics::{
    BackoffFunction, FailureCause, FilterType, Format, HttpTarget, MessageFilter, Retry, RetryPhases, Secret,
    Target,
};
pub use confirm::CONFIRM_WITHIN;
pub use consumer::LEASE;
pub(crate) use consumer::TRANSFER_MESSAGES_MAX;
pub(crate) use copy::origin::take_origin;
pub use copy::{MessageKind, PushMessage};
pub use deactivate::with_unsubscribe_token;
pub use declare::{check_declared_subscription, check_declared_topic};
pub(crate) use deliver::CopySender;
pub use entry::{BACKLOG_MESSAGES_MAX, BACKLOG_RETENTION, OUTBOX_IN_FLIGHT_MAX, Subscription, Topic};
pub use error::TopicError;
pub(crate) use fifo::{FifoGroup, FifoTopic};
pub(super) use index::Index;
pub(crate) use job::Job;
pub use job::PushSettings;
pub use labels::ENDPOINT_USER;
pub(crate) use labels::subscriber_namespace;
pub use manage::IfSubscribed;
pub use memory::DISPATCH_BYTES_MAX;
pub use outbox::{DELIVER_WITHIN, Leased, Outbox};
pub use policy::with_backlog_policy;
pub(crate) use progress::{Dispatchers, Progress};
pub use publication::{Publication, Published};
pub use publish::Publisher;
pub use settings::{DeliveryPolicy, Dialect, Origin, SubscriptionSettings, TopicSettings};
pub use subscribe::{Subscribed, SubscriptionKey};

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

/// What all handles of a service share for topics, beside the [`Index`].
#[derive(Debug, Default)]
pub(super) struct TopicsState {
    signer: Signer,
    client_url: OnceLock<String>,
    region: OnceLock<Region>,
    endpoints: OnceLock<Arc<dyn Endpoints>>,
    are_pushes_paused: AtomicBool,
    push_memory: memory::Pool,
    queue_memory: memory::Pool,
    peer_tallies: matches::PeerTallies,
    /// Set by tests, which need lower ones.
    bounds: OnceLock<bounds::Bounds>,
    /// Whether abandoned subscriptions had filled the pool at the latest measurement.
    is_pool_full: AtomicBool,
}

impl Service {
    /// What signs SNS messages.
    pub fn signer(&self) -> &Signer {
        &self.core.topics.signer
    }

    /// Says who checks endpoints. The first one stays.
    pub fn set_endpoints(&self, endpoints: Arc<dyn Endpoints>) {
        _ = self.core.topics.endpoints.set(endpoints);
    }

    /// The origin of subscriptions that no SNS call made.
    pub fn default_origin(&self) -> Origin {
        Origin::of_account(self.account())
    }
}

impl Core {
    fn index(&self) -> &Index {
        self.directory.topics()
    }
}
