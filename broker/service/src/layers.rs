//! The layers of a running broker, and what spans several of them.

use std::sync::Arc;

use cmq_admin::access::Subject;
use cmq_cluster::directory::Directory;
use cmq_cluster::{Caller, ClusterCore, Rules};
use cmq_declarations::DeclarationCore;
use cmq_engine::catalogue::CatalogueEvent;
use cmq_monitor::MonitorCore;
use cmq_queues::quotas::Holdings;
use cmq_queues::{QueueCore, schedules};
use cmq_replication::runtime::NodeHandle;
use cmq_topics::{Index, Outbox, PushSettings, TopicCore, dispatch};
use cmq_triage::trash::return_copies;
use cmq_triage::{TriageCore, watch_redrives};
use tokio::sync::watch;

use crate::Service;

/// What the layers are told about the catalogue, before they can serve.
#[derive(Clone, Debug, Default)]
pub struct Feed {
    holdings: Arc<Holdings>,
    index: Arc<Index>,
    directory: Directory,
}

impl Feed {
    /// What the driver calls with each change of the catalogue.
    pub fn listener(&self) -> impl Fn(CatalogueEvent) + Send + use<> {
        let Self { holdings, index, directory } = self.clone();
        move |event| {
            holdings.apply(&event);
            if let Some(event) = index.apply(event) {
                directory.apply(event);
            }
        }
    }
}

#[derive(Debug)]
pub(crate) struct Cores {
    pub(crate) cluster: Arc<ClusterCore>,
    pub(crate) queues: Arc<QueueCore>,
    pub(crate) topics: Arc<TopicCore>,
    pub(crate) triage: Arc<TriageCore>,
    pub(crate) declarations: Arc<DeclarationCore>,
    pub(crate) monitor: Arc<MonitorCore>,
}

impl Service {
    /// The service of a node whose catalogue `feed` follows, for its owner, who has every right.
    pub fn new(node: NodeHandle, feed: Feed, rules: Rules) -> Self {
        let caller = Caller::owner(feed.directory.clone());
        let cluster = Arc::new(ClusterCore::new(node, feed.directory, rules));
        let queues = Arc::new(QueueCore::new(cluster.clone(), feed.holdings));
        let topics = Arc::new(TopicCore::new(cluster.clone(), queues.clone(), feed.index));
        let triage = Arc::new(TriageCore::new(cluster.clone(), queues.clone(), topics.clone()));
        let declarations = Arc::new(DeclarationCore::new(cluster.clone(), queues.clone(), topics.clone()));
        let monitor = Arc::new(MonitorCore::new(cluster.clone(), queues.clone(), topics.clone()));
        let cores = Arc::new(Cores { cluster, queues, topics, triage, declarations, monitor });
        Self { cores, caller }
    }

    /// Replaces the deny list, and ends the long polls and the deliveries of those on it.
    pub fn deny(&self, subjects: &[Subject]) {
        self.cores.queues.deny(subjects);
        self.cores.topics.index.announce_change();
    }

    /// Runs the dispatchers, the schedules and the trash until `stop`. `push` makes the dispatcher of an HTTP subscription, which must end
    /// when its outbox is closed.
    ///
    /// All of it is one task with a fixed order, so that a seed of the simulator always gives the same run.
    pub async fn run<F: Future<Output = ()> + Send + 'static>(
        self,
        push: impl Fn(Outbox, PushSettings) -> F,
        mut stop: watch::Receiver<bool>,
    ) {
        let (cores, triage) = (&*self.cores, self.triage());
        let others = async {
            tokio::select! {
                biased;
                () = watch_redrives(triage) => {}
                () = schedules::run(&cores.queues) => {}
                () = cores.triage.trash.run(&cores.triage) => {}
                () = return_copies(triage) => {}
                () = cores.monitor.keep_users() => {}
                _ = stop.wait_for(|stop| *stop) => {}
            }
        };
        dispatch::run(&cores.topics, push, others).await;
    }
}
