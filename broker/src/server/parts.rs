//! The parts of a broker process: how each one is started, and how all are stopped.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use cmq_access::{self as access, Access};
use cmq_admin::trash::UNDO_SECONDS_DEFAULT;
use cmq_api as api;
use cmq_api::admin::{Console, ConsoleKey, ConsoleOptions, NotReady, Readiness, Settings, VolumeState};
use cmq_cluster::node::{self, Meeting};
use cmq_cluster::recording::uses::Unstored;
use cmq_cluster::types::ServiceError;
use cmq_cluster::upgrade::FinishError;
use cmq_metrics::Metrics;
use cmq_metrics::node::Source;
use cmq_monitor::trace::Tracer;
use cmq_net::http::limits::Limits;
use cmq_net::tls::{self, Tls};
use cmq_peers::Members;
use cmq_push::{Hindrance, Pusher};
use cmq_recovery::repair::{self, force};
use cmq_replication::runtime::{HANG_LOOKS_EVERY, Node, NodeHandle};
use cmq_service::{Feed, QuotaFile, Service};
use cmq_storage::Room;
use cmq_storage::budget::{MemoryBudget, default_total};
use cmq_storage::disk::DiskStore;
use cmq_topics::envelope::key::SigningKey;
use futures_util::future::join_all;
use tokio::net::TcpListener;
use tokio::sync::{Mutex, watch};
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, timeout};

use super::Inputs;
use super::access::AccessFiles;
use super::ephemeral::{self, Announcement};
use super::failure::Failure;
use super::people::People;
use super::signals::Signals;
use crate::config::{Config, Switch};
use crate::declare::{Declarer, Loaded};

/// How long a broker that stops waits for the catalogue to take its users. Without a quorum it never does.
const STORE_USERS_WITHIN: Duration = Duration::from_secs(1);
/// Pause before a newcomer asks the others again whether it has everything.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(100);

/// Time in which a broker that starts has heard the members that run. Only then it says that it waits for some.
const MEMBERS_HEARD_AFTER: Duration = Duration::from_secs(3);

/// How long calls wait for a broker with others that has opened its volume. After that they are told to come back.
///
/// Beyond it: the caller gets a retryable error.
const SERVE_WITHIN: Duration = Duration::from_secs(2);

/// How long a broker with others still serves once it was told to end: clients go to these with their next calls, and no call
/// meets a connection that closes.
const LEAVE_WITHIN: Duration = Duration::from_secs(1);

/// How long connections may stay after the node has failed. Their answers are ready, and a client that stalls must not delay the error.
const CLOSE_WITHIN: Duration = Duration::from_secs(2);

/// How long the page of metrics waits for the figures of the storage.
const PRESSURE_WITHIN: Duration = Duration::from_secs(5);

/// What runs beside the node, and how it is told to end.
pub(super) struct Parts {
    config: Config,
    /// Connections of clients that the process has descriptors for.
    connections: usize,
    metrics: Metrics,
    pusher: Pusher,
    stop: watch::Sender<bool>,
    /// Whether the node is over: until then it talks to the others, to hand over what it leads.
    is_over: watch::Sender<bool>,
    ready: watch::Sender<Readiness>,
    /// What serves the ports of clients and operators.
    ports: Vec<JoinHandle<()>>,
    tasks: Vec<JoinHandle<()>>,
    /// Where clients and operators connect, for the line that says so.
    admin_addr: Option<SocketAddr>,
    /// None: this broker runs alone.
    members: Option<Members>,
    /// None until the node has started.
    store: Option<DiskStore>,
}

impl Parts {
    pub(super) fn new(config: Config, connections: usize, metrics: Metrics) -> Self {
        let (stop, _) = watch::channel(false);
        let (is_over, _) = watch::channel(false);
        let (ready, _) = watch::channel(Err(NotReady::Starting));
        let is_local = config.is_alone() && config.client_addr.ip().is_loopback();
        Self {
            pusher: Pusher::new(config.push.clone(), is_local),
            config,
            connections,
            metrics,
            stop,
            is_over,
            ready,
            ports: Vec::new(),
            tasks: Vec::new(),
            admin_addr: None,
            members: None,
            store: None,
        }
    }

    pub(super) fn serve_admin(
        &mut self,
        listener: TcpListener,
        inputs: &Inputs,
        options: ConsoleOptions,
    ) -> Arc<Console> {
        self.admin_addr = listener.local_addr().ok();
        let settings = Settings {
            hides_bodies: self.config.admin_bodies == Switch::Off,
            admin_tls: inputs.admin_tls.clone(),
            client_tls: inputs.client_tls.clone(),
        };
        let console = Arc::new(
            Console::with_options(settings, options)
                .with_memory(self.config.memory.unwrap_or_else(|| default_total("/".as_ref())))
                .with_local_metrics_guard(self.config.guard_local_metrics),
        );
        let ports = [
            (&inputs.admin_tls, &self.metrics.admin_port.tls),
            (&inputs.client_tls, &self.metrics.client_port.tls),
            (&inputs.peer_tls, &self.metrics.peer_tls),
        ];
        for (tls, metrics) in ports {
            let watch = |tls: &Tls| tls::watch_files(tls.clone(), metrics.clone(), self.stop.subscribe());
            self.tasks.extend(tls.as_ref().map(watch).map(tokio::spawn));
        }
        let (metrics, ready, stop) = (self.metrics.clone(), self.ready.subscribe(), self.stop.subscribe());
        let served = console.clone();
        self.ports.push(tokio::spawn(async move {
            api::admin::serve(listener, &metrics, served, ready, stop).await;
        }));
        console
    }

    pub(super) fn serve_console(&mut self, listener: TcpListener, key: ConsoleKey, console: Arc<Console>) {
        let (metrics, ready, stop) = (self.metrics.clone(), self.ready.subscribe(), self.stop.subscribe());
        self.ports.push(tokio::spawn(async move {
            api::admin::serve_console(listener, key, &metrics, console, ready, stop).await;
        }));
    }

    pub(super) fn serve_people(&mut self, people: People, console: Arc<Console>) -> Result<(), Failure> {
        let (listener, sign_in) = (people.listen()?, people.sign_in());
        let (metrics, ready, stop) = (self.metrics.clone(), self.ready.subscribe(), self.stop.subscribe());
        self.tasks.push(tokio::spawn(people.watch(metrics.access.clone(), stop.clone())));
        self.ports.push(tokio::spawn(async move {
            api::admin::serve_people(listener, sign_in, &metrics, console, ready, stop).await;
        }));
        Ok(())
    }

    /// Finds the other brokers, opens the volume and starts the node on it. A member calls `before_waiting` once it has its directory.
    pub(super) async fn start_node(
        &mut self,
        listener: Option<TcpListener>,
        tls: Option<Tls>,
        console: &Console,
        client: &TcpListener,
        client_tls: &Option<Tls>,
        before_waiting: impl FnOnce(),
    ) -> Result<(Node, DiskStore, Service, watch::Receiver<bool>), Failure> {
        let config = &self.config;
        node::wait_until_unused(&config.data_dir).await?;
        force_new_cluster(config).await?;
        let options = config.node_options();
        let peers = match Meeting::begin(&options, listener, tls, self.is_over.subscribe())? {
            None => None,
            Some((meeting, talking)) => {
                self.tasks.push(talking);
                self.members = Some(meeting.members.clone());
                console.meet(meeting.members.clone(), options.clone());
                before_waiting();
                let _early = meeting
                    .lacks()
                    .map(|why| self.put_off(client, why, Duration::ZERO, client_tls))
                    .transpose()?;
                Some(meeting.join().await)
            }
        };
        let (recovered, has_recovered) = watch::channel(false);
        let (budget, feed) = (memory(config), Feed::default());
        let (node, store) = node::start(&options, budget, peers, feed.listener(), recovered).await?;
        if let Some(iops) = config.disk_iops.and_then(NonZeroU32::new) {
            node.handle().limit_iops(iops);
        }
        let service = Service::new(node.handle(), feed, config.rules());
        service.queues().set_naming(config.naming);
        service
            .triage()
            .set_undo_time(Duration::from_secs(config.undo_seconds.unwrap_or(UNDO_SECONDS_DEFAULT).into()));
        if let Some(region) = &config.region {
            service.topics().set_region(region.clone());
        }
        if config.push_paused {
            service.topics().pause_pushes();
            tracing::warn!(
                "all pushes to HTTP endpoints are paused, and no source is drained: restart without --push-paused to resume"
            );
        }
        let trace_bytes = config.trace_memory.unwrap_or_else(|| default_trace_bytes(budget)) as usize;
        let log = config.trace_log.then(|| ephemeral::event_output(config));
        let tracing = Tracer::start(
            service.monitor(),
            trace_bytes,
            log,
            self.stop.subscribe(),
            self.is_over.subscribe(),
        );
        self.tasks
            .push(tokio::spawn(tracing.map_err(|error| Failure::System("start the trace log", error))?));
        if let Some(url) = super::console::client_url(config, client) {
            service.topics().set_client_url(&url);
        }
        service.topics().set_endpoints(Arc::new(self.pusher.clone()));
        if DiskStore::has_aside(&config.data_dir) {
            let forget = node::forget_replaced(node.handle(), config.data_dir.clone());
            self.tasks.push(tokio::spawn(forget));
        }
        for old in repair::old_databases(&config.data_dir) {
            tracing::warn!(path = %old.display(), "the database from before a repair takes room: repair --apply --delete-old deletes it");
        }
        let source = figures_of(service.clone(), store.clone(), budget, config.metrics_queues);
        self.metrics.node.set_source(source);
        self.store = Some(store.clone());
        Ok((node, store, service, has_recovered))
    }

    /// Opens the admin API when the node has recovered and may serve under its engine version, and declares the queues of the manifests.
    pub(super) async fn declare(
        &self,
        manifests: Option<Loaded>,
        service: &Service,
        store: DiskStore,
        mut recovered: watch::Receiver<bool>,
        console: &Console,
    ) -> Result<Option<Declarer>, Failure> {
        recovered.wait_for(|recovered| *recovered).await.map_err(|_| Failure::NodeEnded)?;
        if !self.config.is_alone() {
            // A newcomer hears of the others before it has what they have.
            while let Err(error) = service.cluster().catch_up().await {
                let ServiceError::Busy(_) = error else { return Err(Failure::NodeEnded) };
                sleep(CATCH_UP_PAUSE).await;
            }
            self.members.iter().try_for_each(Members::caught_up)?;
        }
        if let Some(wanted) = self.config.cluster_id {
            check_cluster(service, &self.config.data_dir, wanted).await?;
        }
        check_memory(service, &self.config).await?;
        console.caught_up(self.ready.subscribe());
        // After that check, so that a volume which is refused stays as it is.
        finish_earlier_upgrades(service, &self.ready).await?;
        console.open(service.clone(), move || VolumeState {
            takes_sends: store.room() == Room::AboveReserve,
            is_damaged: store.is_damaged(),
            free_bytes: store.free_bytes(),
            total_bytes: store.total_bytes(),
        });
        match manifests {
            Some(manifests) => Ok(Some(manifests.start(service, self.metrics.manifests.clone()).await?)),
            None => Ok(None),
        }
    }

    /// Puts the files about identities into force, and follows them.
    pub(super) fn enforce(&mut self, files: AccessFiles, service: &Service) {
        self.tasks.extend(files.enforce(service, &self.metrics.access, &self.stop.subscribe()));
    }

    /// Puts quotas in force, and watches their file.
    pub(super) fn enforce_quotas(&mut self, file: Option<QuotaFile>, service: &Service) {
        let (metrics, stop) = (self.metrics.quotas.clone(), self.stop.subscribe());
        self.tasks.extend(file.map(|file| tokio::spawn(file.enforce(service.clone(), metrics, stop))));
    }

    /// Has the service sign SNS messages, and follows the files of the key.
    pub(super) fn sign_with(&mut self, key: Option<SigningKey>, service: &Service) {
        self.tasks
            .extend(key.map(|key| tokio::spawn(service.topics().signer().watch(key, self.stop.subscribe()))));
    }

    /// Serves clients, and follows the files that say what they may do.
    pub(super) fn serve_clients(
        &mut self,
        listener: TcpListener,
        service: &Service,
        access: Access,
        tls: Option<Tls>,
        declarer: Option<Declarer>,
    ) {
        let budget = memory(&self.config);
        let limits = Limits {
            connections: self.connections,
            request_bytes: budget.inbound as usize,
            answer_bytes: budget.inbound as usize,
            ..Limits::default()
        };
        let address = |address: Option<SocketAddr>| address.map(tracing::field::display);
        let (client, admin) = (address(listener.local_addr().ok()), address(self.admin_addr));
        let (metrics, stop, serving) = (self.metrics.clone(), self.stop.subscribe(), service.clone());
        let keys = access.clone();
        self.ports.push(tokio::spawn(async move {
            api::client::serve(listener, serving, keys, &metrics, limits, tls, stop).await;
        }));
        tracing::info!(
            client,
            admin,
            data_dir = %self.config.data_dir.display(),
            shards = service.cluster().shards(),
            queues = service.queues().queue_count(),
            version = env!("CARGO_PKG_VERSION"),
            "cmq-broker serves"
        );
        let declaring = declarer.map(|declarer| declarer.watch(service.clone(), self.stop.subscribe()));
        self.tasks.extend(declaring.map(tokio::spawn));
        if let Some(path) = self.config.access_keys.clone() {
            let (data_dir, metrics) = (self.config.data_dir.clone(), self.metrics.access.clone());
            self.tasks.push(tokio::spawn(access::watch_keys(
                access,
                path,
                data_dir,
                metrics,
                self.stop.subscribe(),
            )));
        }
    }

    /// Starts the dispatchers and the pullers; returns what stops them, and their task.
    fn dispatch(&self, service: &Service) -> (watch::Sender<bool>, JoinHandle<()>) {
        let (stop, stopped) = watch::channel(false);
        let pusher = self.pusher.clone();
        let push = move |outbox, settings| pusher.clone().deliver(outbox, settings);
        let pulling = self.pusher.clone().pull(service.queues().intakes(), self.hindrance(), stopped.clone());
        let dispatching = service.clone().run(push, stopped);
        let both = async move {
            tokio::join!(dispatching, pulling);
        };
        (stop, tokio::spawn(both))
    }

    /// What keeps this broker from receiving at any source.
    fn hindrance(&self) -> Hindrance {
        let (is_paused, ready, store) = (self.config.push_paused, self.ready.subscribe(), self.store.clone());
        Arc::new(move || {
            if is_paused {
                Some("the broker runs with --push-paused")
            } else if ready.borrow().is_err() {
                Some("this broker is not ready")
            } else if store.as_ref().is_some_and(|store| store.room() != Room::AboveReserve) {
                Some("the disk of this broker is full")
            } else {
                None
            }
        })
    }

    /// Waits for a signal or for the end of the node, and stops everything in order.
    pub(super) async fn run_until_stopped(
        self,
        node: Node,
        service: &Service,
        recovered: watch::Receiver<bool>,
        announcement: Option<Announcement>,
        signals: &mut Signals,
    ) -> Result<(), Failure> {
        let following = tokio::spawn(report_readiness(node.handle(), recovered, self.ready.clone()));
        let (stop_dispatching, dispatching) = self.dispatch(service);

        let handle = node.handle();
        let mut ended = tokio::spawn(join(node));
        let early = tokio::select! {
            result = &mut ended => Some(result),
            () = signals.heard() => None,
            never = announce(announcement, self.ready.subscribe()) => match never {},
        };
        following.abort();
        // Until it has ended, it could say *ready* once more.
        let _ = following.await;
        // First, so that whoever sees that it is not ready is sent to the others too.
        let has_others = early.is_none() && service.cluster().leave();
        _ = self.ready.send_replace(Err(NotReady::Stopping));
        // Dispatchers need the node to finish or hand back their messages.
        stop_dispatching.send_replace(true);
        let keeps_users = early.is_none() && !self.config.ephemeral;
        let store_users = |wanted: Unstored| async move {
            if keeps_users {
                _ = timeout(STORE_USERS_WITHIN, service.monitor().store_users(wanted)).await;
            }
        };
        let leaving = async {
            if has_others {
                sleep(LEAVE_WITHIN).await;
            }
        };
        // Now, because the others may be stopping too. The first uses of the meantime follow below.
        tokio::join!(store_users(Unstored::All), leaving);
        // An ephemeral broker keeps nothing, so it waits for no endpoint and no client.
        if self.config.ephemeral {
            dispatching.abort();
            self.ports.iter().for_each(JoinHandle::abort);
        }
        _ = dispatching.await;
        self.stop.send_replace(true);
        let has_failed = early.is_some();
        let result = match early {
            Some(result) => result,
            None => {
                tracing::info!("stopping: no new connections, calls in flight are answered");
                store_users(Unstored::Due).await;
                handle.stop();
                ended.await
            }
        };
        // The node is over, so every call that still waits has its answer, and it needs no other broker any more.
        self.is_over.send_replace(true);
        join_all(self.tasks).await;
        let closed = join_all(self.ports);
        if has_failed {
            _ = timeout(CLOSE_WITHIN, closed).await;
        } else {
            closed.await;
        }
        result.map_err(|error| Failure::System("join the driver", error.into()))??;
        tracing::info!("stopped; everything is on disk");
        Ok(())
    }

    /// Has a broker with others tell clients to come back if it is slow to serve, until what is returned is dropped.
    pub(super) fn put_off_while_recovering(
        &self,
        client: &TcpListener,
        tls: &Option<Tls>,
    ) -> Result<Option<watch::Sender<bool>>, Failure> {
        let why = "this broker recovers, or waits for the others of its cluster or for their data; retry";
        (!self.config.is_alone()).then(|| self.put_off(client, why, SERVE_WITHIN, tls)).transpose()
    }

    /// Tells clients to come back, and why, from `after` on until what is returned is dropped.
    fn put_off(
        &self,
        listener: &TcpListener,
        why: &'static str,
        after: Duration,
        tls: &Option<Tls>,
    ) -> Result<watch::Sender<bool>, Failure> {
        let again = listener.as_fd().try_clone_to_owned().map(std::net::TcpListener::from);
        let again = again.and_then(TcpListener::from_std);
        let again = again.map_err(|error| Failure::System("listen for clients", error))?;
        let (stop, mut stopped) = watch::channel(false);
        let (metrics, connections, tls) = (self.metrics.clone(), self.connections, tls.clone());
        tokio::spawn(async move {
            if timeout(after, stopped.changed()).await.is_err() {
                api::client::put_off(again, why, &metrics, connections, tls, stopped).await;
            }
        });
        Ok(stop)
    }
}

async fn announce(announcement: Option<Announcement>, mut ready: watch::Receiver<Readiness>) -> Infallible {
    if let Some(announcement) = announcement
        && ready.wait_for(Result::is_ok).await.is_ok()
    {
        announcement.print();
    }
    std::future::pending().await
}

/// Waits for the end of a node.
pub(super) async fn join(node: Node) -> Result<(), Failure> {
    let ended = spawn_blocking(move || node.join()).await;
    Ok(ended.map_err(|error| Failure::System("join the driver", error.into()))??)
}

/// Has `/readyz` say whether the node serves: without a majority or its disk it does not, and clients are better off elsewhere.
async fn report_readiness(
    node: NodeHandle,
    mut serves: watch::Receiver<bool>,
    ready: watch::Sender<Readiness>,
) {
    let (mut looks, mut hangs) = (interval(HANG_LOOKS_EVERY), false);
    looks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        _ = ready.send_replace(match *serves.borrow_and_update() {
            _ if hangs => Err(NotReady::DiskHangs),
            false => Err(NotReady::OutOfTouch),
            true => Ok(()),
        });
        tokio::select! {
            changed = serves.changed() => if changed.is_err() { return },
            _ = looks.tick() => match (std::mem::replace(&mut hangs, node.look_for_hang()), hangs) {
                (false, true) => tracing::warn!("the disk does not answer: calls are refused"),
                (true, false) => tracing::info!("the disk answers again"),
                _ => {}
            },
        }
    }
}

fn memory(config: &Config) -> MemoryBudget {
    let split = config.memory.and_then(|bytes| MemoryBudget::split(bytes).ok());
    split.unwrap_or_else(MemoryBudget::of_this_machine)
}

fn default_trace_bytes(
    MemoryBudget { log_index, block_cache, head_cache, pages, inbound }: MemoryBudget,
) -> u64 {
    (log_index + block_cache + head_cache + pages + inbound) / 16
}

/// Ends when the engine version is one that the service can work under. Meanwhile the log and `/readyz` say what it waits for.
///
/// The admin API, manifests, clients and dispatchers all begin after this, and a version never goes back.
async fn finish_earlier_upgrades(service: &Service, ready: &watch::Sender<Readiness>) -> Result<(), Failure> {
    let (began, mut logged) = (Instant::now(), None);
    while let Err(error) = service.cluster().finish_earlier_upgrades().await {
        match &error {
            FinishError::Service(ServiceError::Stopping) => return Err(Failure::NodeEnded),
            _ if began.elapsed() < MEMBERS_HEARD_AFTER || logged.as_ref() == Some(&error) => {}
            FinishError::MembersNotReady(nodes) => {
                tracing::warn!(?nodes, "does not serve yet: {}", NotReady::EngineTooOld);
                _ = ready.send_replace(Err(NotReady::EngineTooOld));
                logged = Some(error);
            }
            FinishError::Service(cause) => {
                tracing::warn!(%cause, "does not serve yet: cannot raise the engine version, and tries again");
                _ = ready.send_replace(Err(NotReady::Starting));
                logged = Some(error);
            }
        }
        sleep(CATCH_UP_PAUSE).await;
    }
    Ok(())
}

/// Refuses a volume that is not of the wanted cluster.
async fn check_cluster(service: &Service, dir: &Path, wanted: u128) -> Result<(), Failure> {
    match service.cluster().founded().await {
        Ok(Some(found)) if found == wanted => Ok(()),
        Ok(Some(found)) => Err(Failure::OtherCluster { dir: dir.to_owned(), found, wanted }),
        Ok(None) => Err(node::NodeError::NoCluster { dir: dir.to_owned(), wanted }.into()),
        Err(ServiceError::Stopping) => Err(Failure::NodeEnded),
        Err(error) => Err(Failure::UnknownCluster { dir: dir.to_owned(), error }),
    }
}

/// Refuses the `--shards` that the driver has not added to a broker that runs alone. What exists always starts.
async fn check_memory(service: &Service, config: &Config) -> Result<(), Failure> {
    // A node that cannot answer has a greater problem, which the next steps report.
    let Ok(memory) = service.cluster().queue_memory().await else { return Ok(()) };
    if config.is_alone() {
        memory
            .check_growth(config.shards)
            .map_err(ServiceError::QueueMemoryFull)
            .map_err(Failure::TooManyShards)?;
    }
    if let Err(shortfall) = memory.check() {
        tracing::warn!(%shortfall, "takes no more queues, topics, subscriptions or shards");
    }
    Ok(())
}

/// What the metrics show of the node and its storage.
fn figures_of(service: Service, store: DiskStore, budget: MemoryBudget, queues_max: usize) -> Source {
    let reading = Arc::new(Mutex::new(()));
    Box::new(move || {
        let (service, store, reading) = (service.clone(), store.clone(), reading.clone());
        Box::pin(async move {
            let mut figures = service.monitor().figures(queues_max).await?;
            figures.memory = Some(budget);
            figures.takes_sends = store.room() == Room::AboveReserve;
            figures.is_damaged = store.is_damaged();
            // It waits while the tables sync. On a disk that hangs, that must cost one thread, and no worker.
            let pressure = async {
                let lock = reading.lock_owned().await;
                spawn_blocking(move || (store.pressure(), lock).0).await
            };
            figures.pressure = timeout(PRESSURE_WITHIN, pressure).await.ok().and_then(Result::ok);
            Some(figures)
        })
    })
}

/// Carries out `--force-new-cluster`, which may take minutes of disk work.
async fn force_new_cluster(config: &Config) -> Result<(), Failure> {
    let Some(request) = config.force_new_cluster else { return Ok(()) };
    let dir = config.data_dir.clone();
    let forced = tokio::task::spawn_blocking(move || force::before_start(&dir, request)).await;
    Ok(forced.map_err(|error| Failure::System("force a new cluster", error.into()))??)
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use cmq_base::testing::until;
    use cmq_cluster::Rules;
    use cmq_engine::catalogue::Member;
    use cmq_engine::version::SERVED_SINCE;
    use cmq_replication::driver;
    use cmq_service::testing::{TestNode, hold_driver};
    use cmq_storage::options::Options;

    use super::*;
    use crate::config::Cli;

    #[tokio::test]
    async fn a_node_that_hangs_is_not_ready_and_refuses_calls() {
        let node = TestNode::start(1, Rules::default()).await;
        let (_serving, serves) = watch::channel(true);
        let (tell, ready) = watch::channel(Err(NotReady::Starting));
        tokio::spawn(report_readiness(node.handle.clone(), serves, tell));
        until("being ready", || ready.borrow().is_ok()).await;
        let held = hold_driver(&node.handle).await;
        assert!(node.service.monitor().figures(1).await.is_none(), "the page of metrics goes without them");
        until("the hang", || *ready.borrow() == Err(NotReady::DiskHangs)).await;
        assert_eq!(
            node.service.cluster().catch_up().await,
            Err(ServiceError::Busy("its disk does not answer"))
        );
        assert_eq!(node.service.monitor().leads().await, Err(ServiceError::Busy("its disk does not answer")));
        drop(held);
        until("being ready again", || ready.borrow().is_ok()).await;
        node.service.cluster().catch_up().await.unwrap();
    }

    #[tokio::test]
    async fn nothing_is_served_while_a_member_holds_up_an_engine_version_that_is_too_old() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        let old =
            driver::Config { engines: 1..=SERVED_SINCE - 1, ..driver::Config::standalone(1, (1, [7; 32])) };
        TestNode::start_as(&data, old, Rules::default()).await.end().await;
        let node = TestNode::start_in(&data, 1, Rules::default()).await;
        let member = |slot: u8| Member { slot, volume: slot.into(), address: "".into(), zone: "".into() };
        node.service.cluster().order(vec![member(1), member(2)], None, None).await.unwrap();

        let options = Options::new(dir.path().join("other"), MemoryBudget::split(64 << 20).unwrap());
        let (store, console) = (DiskStore::open(&options).unwrap(), Console::new(Settings::default()));
        let parts = Parts::new(Cli::parse_from(["cmq-broker"]).serve, 65_536, Metrics::new());
        tokio::select! {
            _ = parts.declare(None, &node.service, store, watch::channel(true).1, &console) => panic!("the start went on"),
            _ = until("the cause", || *parts.ready.borrow() == Err(NotReady::EngineTooOld)) => {}
        }
        assert_eq!(node.service.cluster().engine().await.unwrap().0, SERVED_SINCE - 1);
    }

    #[tokio::test]
    async fn a_node_that_ends_before_it_has_caught_up_is_not_served() {
        let node = TestNode::start(1, Rules::default()).await;
        let service = node.service.clone();
        node.end().await;
        let dir = tempfile::tempdir().unwrap();
        let options = Options::new(dir.path(), MemoryBudget::split(64 << 20).unwrap());
        let store = DiskStore::open(&options).unwrap();
        let console = Console::new(Settings::default());
        for (flags, has_recovered) in [(vec!["cmq-broker"], false), (vec!["cmq-broker", "--join"], true)] {
            let parts = Parts::new(Cli::parse_from(flags).serve, 65_536, Metrics::new());
            let recovered = watch::channel(has_recovered).1;
            let declared = parts.declare(None, &service, store.clone(), recovered, &console).await;
            assert!(declared.is_err(), "has recovered: {has_recovered}");
        }
    }
}
