//! What people and metrics learn of a running broker: statistics, problems, traces and figures.

pub mod autoscaling;
mod figures;
pub mod problems;
pub mod stats;
pub mod trace;
mod users;

use std::sync::Arc;

use cmq_cluster::{Caller, Cluster, ClusterCore};
use cmq_queues::{QueueCore, Queues};
use cmq_topics::{TopicCore, Topics};

use problems::{Sources, Surveyor};
use stats::Stats;

/// The state that all handles share. Its methods check no right.
#[derive(Debug)]
pub struct MonitorCore {
    cluster: Arc<ClusterCore>,
    queues: Arc<QueueCore>,
    topics: Arc<TopicCore>,
    /// Takes the surveys from which problems are listed.
    pub problems: Surveyor,
    problem_sources: Sources,
    stats: Stats,
}

impl MonitorCore {
    /// The layer on top of these.
    pub fn new(cluster: Arc<ClusterCore>, queues: Arc<QueueCore>, topics: Arc<TopicCore>) -> Self {
        Self {
            cluster,
            queues,
            topics,
            problems: Surveyor::default(),
            problem_sources: Sources::default(),
            stats: Stats::default(),
        }
    }
}

/// The state of the broker for one caller, whose scope and rights apply to each method.
#[derive(Clone, Copy, Debug)]
pub struct Monitor<'a> {
    core: &'a Arc<MonitorCore>,
    caller: &'a Caller,
}

impl<'a> Monitor<'a> {
    /// Only the layers above have the core, so a protocol cannot get past its caller's rights.
    pub fn new(core: &'a Arc<MonitorCore>, caller: &'a Caller) -> Self {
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
