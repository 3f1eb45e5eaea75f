//! What an operator looks at without consuming it, and does to single messages or to a selection.

use std::sync::{Arc, OnceLock};

use cmq_cluster::credentials::Credentials;
use cmq_cluster::reference::{Cursor, MessageRef};
use cmq_cluster::{Caller, Cluster, ClusterCore};
use cmq_queues::{QueueCore, Queues};
use cmq_topics::{TopicCore, Topics};

use trash::TrashKeeper;

mod blocked;
mod browse;
mod dead_letters;
mod overview;
mod parked;
mod places;
mod records;
pub mod redrive;
mod replace;
mod sieve;
mod single;
pub mod trash;

pub use blocked::is_stuck;
pub use browse::{MessageOrder, MessagePage};
pub use dead_letters::GROUPED_LOOKS_MAX;
pub use overview::{PAGE_QUEUES_MAX, QueueDetails, QueueOverview};
pub use places::{Action, PlaceFilter, PlaceId};
pub use redrive::{Redriven, watch_redrives};
pub use sieve::Selection;
pub use single::MessageName;

/// The state that all handles share. Its methods check no right.
#[derive(Debug)]
pub struct TriageCore {
    cluster: Arc<ClusterCore>,
    queues: Arc<QueueCore>,
    topics: Arc<TopicCore>,
    /// Sweeps the trash, and keeps track of undos.
    pub trash: TrashKeeper,
    credentials: OnceLock<Arc<dyn Credentials>>,
}

impl TriageCore {
    /// The layer on top of these.
    pub fn new(cluster: Arc<ClusterCore>, queues: Arc<QueueCore>, topics: Arc<TopicCore>) -> Self {
        Self { cluster, queues, topics, trash: TrashKeeper::default(), credentials: OnceLock::default() }
    }
}

/// The stored messages for one caller, whose scope and rights apply to each method.
#[derive(Clone, Copy, Debug)]
pub struct Triage<'a> {
    core: &'a Arc<TriageCore>,
    caller: &'a Caller,
}

impl<'a> Triage<'a> {
    /// Only the layers above have the core, so a protocol cannot get past its caller's rights.
    pub fn new(core: &'a Arc<TriageCore>, caller: &'a Caller) -> Self {
        Self { core, caller }
    }

    fn cluster(self) -> Cluster<'a> {
        Cluster::new(&self.core.cluster, self.caller)
    }

    fn queues(self) -> Queues<'a> {
        Queues::new(&self.core.queues, self.caller)
    }

    fn topics(self) -> Topics<'a> {
        Topics::new(&self.core.topics, self.caller)
    }
}
