//! Topics: a publish becomes an ordinary send for each subscription that matches.
//!
//! The hidden queue of a subscription, its *outbox*, holds what has yet to be delivered. That of a FIFO topic orders and deduplicates.
//! The dispatchers of [`crate::dispatch`] consume both.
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
//! * **An archive** is one more hidden queue of a topic, which gets a record of each publish (`archive.rs`).
//! * **Dispatchers** are consumers. Every broker keeps a long poll on each hidden queue, so nothing is assigned, and the messages of a broker that dies come
//!   back when their leases end. A retry is a longer lease.
//! * **The status is replicated.** Once a second, a broker reports to the catalogue the subscriptions that began or ceased to fail, or gave up messages.
//!   The latest observation wins, and counts add up. Reports make no revision, so shards do not hear of them.
//! * **Between teams**, the fan-out runs outside the publisher's scope, while both sides agree: the topic lists the subscription's namespace, and that
//!   namespace owns the target queue. The first is checked at each publish, the second for each copy (`agreement.rs`).

mod activity;
pub mod address;
mod agreement;
mod alias;
mod annotate;
mod archive;
mod backlogs;
mod barrier;
pub mod bounds;
mod confirm;
mod consumer;
pub mod copy;
mod credentials;
mod deactivate;
mod dead_copies;
mod decide;
pub mod declare;
pub mod deliver;
pub mod dispatch;
pub mod entry;
pub mod envelope;
mod error;
#[doc(hidden)]
pub mod faults;
mod fifo;
mod figures;
pub mod filter;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub mod fuzzing;
mod give_up;
pub mod handover;
mod index;
mod job;
mod labels;
mod manage;
mod matches;
mod matching;
mod memory;
mod names;
pub mod omission;
mod others;
mod outbox;
mod overflow;
mod overview;
mod policy;
mod progress;
mod publication;
mod publish;
mod quota_usage;
mod regrant;
pub mod removal;
mod replay;
mod report;
mod rewind_history;
mod rights;
mod settings;
mod setup;
mod status;
mod subscribe;
mod tester;
mod throughput;
mod traced;
mod unknown_subscriber;
pub mod validate;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock};

use cmq_cluster::account::Region;
use cmq_cluster::{Caller, Cluster, ClusterCore};
use cmq_queues::{QueueCore, Queues};
use tokio::sync::Mutex;

use crate::envelope::Signer;

pub use throughput::Flow;

pub use activity::GiveUpReason;
pub use address::admin_api_labels;
pub use archive::Archived;
pub use bounds::RETRYING_MAX;
pub use cmq_admin::DeduplicationScope;
pub use cmq_admin::topics::{
    Archive, ArchiveStatus, BackoffFunction, FailureCause, FilterType, Format, HttpTarget, MessageFilter,
    ReplaySpan, ReplayState, ReplayStatus, Retry, RetryPhases, Secret, Target,
};
pub use confirm::CONFIRM_WITHIN;
pub use consumer::LEASE;
pub(crate) use consumer::TRANSFER_MESSAGES_MAX;
pub use copy::{MessageKind, PushMessage};
pub use deactivate::with_unsubscribe_token;
pub use declare::{check_declared_subscription, check_declared_topic};
pub(crate) use deliver::CopySender;
pub use entry::{BACKLOG_MESSAGES_MAX, BACKLOG_RETENTION, OUTBOX_IN_FLIGHT_MAX, Subscription, Topic};
pub use error::TopicError;
pub use fifo::{FifoGroup, FifoTopic};
pub use index::Index;
pub use job::Job;
pub use job::PushSettings;
pub use labels::ENDPOINT_USER;
pub use manage::{IfArchived, IfSubscribed};
pub use memory::DISPATCH_BYTES_MAX;
pub use outbox::{DELIVER_WITHIN, Leased, Outbox};
pub use policy::with_backlog_policy;
pub(crate) use progress::{Dispatchers, Progress};
pub use publication::{Publication, Published};
pub use publish::Publisher;
pub use replay::{ReplayCount, with_replay};
pub use settings::{DeliveryPolicy, Dialect, Origin, SubscriptionSettings, TopicSettings};
pub use setup::Endpoints;
pub use subscribe::{Subscribed, SubscriptionKey};

/// The state that all handles share. Its methods check no right.
#[derive(Debug)]
pub struct TopicCore {
    /// The lowest layer.
    pub cluster: Arc<ClusterCore>,
    queues: Arc<QueueCore>,
    /// The topics and subscriptions.
    pub index: Arc<Index>,
    signer: Signer,
    client_url: OnceLock<String>,
    region: OnceLock<Region>,
    endpoints: OnceLock<Arc<dyn Endpoints>>,
    are_pushes_paused: AtomicBool,
    push_memory: memory::Pool,
    queue_memory: memory::Pool,
    peer_tallies: matches::PeerTallies,
    /// Set by tests, which need lower ones.
    pub bounds: OnceLock<bounds::Bounds>,
    /// Whether abandoned subscriptions had filled the pool at the latest measurement.
    is_pool_full: AtomicBool,
    /// The dispatchers of this broker, for which a manual clock waits.
    pub dispatchers: Dispatchers,
    /// Held during a clean-up of backlogs, because two at once would dead-letter the same copies.
    cleaning: Mutex<()>,
}

impl TopicCore {
    /// The layer on top of these.
    pub fn new(cluster: Arc<ClusterCore>, queues: Arc<QueueCore>, index: Arc<Index>) -> Self {
        Self {
            cluster,
            queues,
            index,
            signer: Signer::default(),
            client_url: OnceLock::default(),
            region: OnceLock::default(),
            endpoints: OnceLock::default(),
            are_pushes_paused: AtomicBool::default(),
            push_memory: memory::Pool::default(),
            queue_memory: memory::Pool::default(),
            peer_tallies: matches::PeerTallies::default(),
            bounds: OnceLock::default(),
            is_pool_full: AtomicBool::default(),
            dispatchers: Dispatchers::default(),
            cleaning: Mutex::default(),
        }
    }
}

/// The topics for one caller, whose scope and rights apply to each method.
#[derive(Clone, Copy, Debug)]
pub struct Topics<'a> {
    core: &'a Arc<TopicCore>,
    caller: &'a Caller,
}

impl<'a> Topics<'a> {
    /// Only the layers above have the core, so a protocol cannot get past its caller's rights.
    pub fn new(core: &'a Arc<TopicCore>, caller: &'a Caller) -> Self {
        Self { core, caller }
    }

    fn cluster(self) -> Cluster<'a> {
        Cluster::new(&self.core.cluster, self.caller)
    }

    fn queues(self) -> Queues<'a> {
        Queues::new(&self.core.queues, self.caller)
    }
}
