//! Makes queues and topics what somebody wants them to be: a client that creates one, the operator, or a set of manifests.
//!
//! A creation is here because its checks need the topics: a new queue must not inherit the copies of a subscription.

pub mod apply;
mod create;
pub mod declare;
pub mod grants;
pub mod handover;

use std::sync::Arc;

use cmq_cluster::{Caller, Cluster, ClusterCore};
use cmq_queues::{QueueCore, Queues};
use cmq_topics::{TopicCore, Topics};

use create::Creations;

/// The state that all handles share. Its methods check no right.
#[derive(Debug)]
pub struct DeclarationCore {
    cluster: Arc<ClusterCore>,
    queues: Arc<QueueCore>,
    topics: Arc<TopicCore>,
    creations: Creations,
}

impl DeclarationCore {
    /// The layer on top of these.
    pub fn new(cluster: Arc<ClusterCore>, queues: Arc<QueueCore>, topics: Arc<TopicCore>) -> Self {
        Self { cluster, queues, topics, creations: Creations::default() }
    }
}

/// The creation and the declaration of queues for one caller, whose scope and rights apply to each method.
#[derive(Clone, Copy, Debug)]
pub struct Declarations<'a> {
    core: &'a Arc<DeclarationCore>,
    caller: &'a Caller,
}

impl<'a> Declarations<'a> {
    /// Only the layers above have the core, so a protocol cannot get past its caller's rights.
    pub fn new(core: &'a Arc<DeclarationCore>, caller: &'a Caller) -> Self {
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
