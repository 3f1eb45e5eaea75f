//! One broker process from its start to its end.
//!
//! `serve` is the order of things: what a person may have got wrong, ports, probes, the other brokers, the volume,
//! declared queues, clients. It ends in the reverse order.

mod descriptors;
mod failure;
pub(crate) mod node;
mod signals;

use std::io::IsTerminal;
use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tracing_subscriber::EnvFilter;

use crate::access::{self, Access};
use crate::api;
use crate::api::admin::{Console, Settings, VolumeRoom};
use crate::api::http::limits::Limits;
use crate::config::{Config, LogFormat, QueueClock, Switch};
use crate::declare::{Declarer, Loaded};
use crate::metrics::Metrics;
use crate::metrics::node::Source;
use crate::peers;
use crate::replication::runtime::Node;
use crate::service::types::ServiceError;
use crate::service::{Feed, Service};
use crate::storage::Room;
use crate::storage::budget::MemoryBudget;
use crate::storage::disk::DiskStore;
use crate::tls::{self, Tls};
use failure::Failure;
use node::Peers;
use signals::Signals;

/// Pause before a newcomer asks the others again whether it has everything.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(100);

/// How long calls wait for a broker with others that has opened its volume. After that they are told to come back.
const SERVE_WITHIN: Duration = Duration::from_secs(2);

/// How long a broker with others still serves once it was told to end: clients go to these with their next calls, and no call
/// meets a connection that closes.
const LEAVE_WITHIN: Duration = Duration::from_secs(1);

/// How long tasks may take to end after the broker has.
const END_WITHIN: Duration = Duration::from_secs(1);

pub use descriptors::DESCRIPTORS_KEPT;

/// Runs the broker until it is told to stop. Fails with a line that says why.
pub fn run(config: Config) -> ExitCode {
    start_log(config.log_format);
    let dir = config.data_dir.clone();
    let descriptors = descriptors::raise_limit();
    // They outlive a new beginning, which must not forget that the process was asked to end.
    let mut signals = None;
    loop {
        let Err(failure) = run_once(config.clone(), descriptors, &mut signals) else {
            return ExitCode::SUCCESS;
        };
        if failure.is_of_data() && begin_anew(&dir) {
            tracing::error!("{failure}: this broker asks the others for their data");
            continue;
        }
        tracing::error!("{failure}{}", failure.advice(&dir));
        return ExitCode::FAILURE;
    }
}

fn run_once(config: Config, descriptors: u64, signals: &mut Option<Signals>) -> Result<(), Failure> {
    let workers = std::thread::available_parallelism().map_or(2, |cores| cores.get().clamp(1, 4));
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(workers).enable_all().build();
    let runtime = runtime.map_err(|error| Failure::System("start the runtime", error))?;
    // Heard from here on: a recovery may take a while, and a container's first process ignores what nobody listens for.
    let signals = match signals {
        Some(signals) => signals,
        None => signals.insert(runtime.block_on(async { Signals::listen() })?),
    };
    let result = runtime.block_on(serve(config, descriptors, signals));
    // Frees the ports.
    runtime.shutdown_timeout(END_WITHIN);
    result
}

/// Whether the broker of a directory has others that can replace its data; then it asks them at its next start.
fn begin_anew(dir: &Path) -> bool {
    let begun = node::random().and_then(|number| Ok(peers::begin_anew(dir, u128::from_be_bytes(number))?));
    begun.unwrap_or_else(|error| {
        tracing::error!("cannot ask other brokers for their data: {error}");
        false
    })
}

fn start_log(format: LogFormat) {
    let filter = EnvFilter::try_from_env("CMQ_LOG").unwrap_or_else(|_| EnvFilter::new("info"));
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    match format {
        LogFormat::Text => builder.with_ansi(std::io::stderr().is_terminal()).with_target(false).init(),
        LogFormat::Json => builder.json().flatten_event(true).init(),
    }
}

async fn serve(config: Config, descriptors: u64, signals: &mut Signals) -> Result<(), Failure> {
    let inputs = Inputs::read(&config)?;
    let ports = Ports::open(&config).await?;
    let mut parts = Parts::new(config);
    // Probes are answered from here on, however long the recovery takes.
    let console = parts.serve_admin(ports.admin, &inputs);

    let (node, store, service, recovered) = tokio::select! {
        started = parts.start_node(ports.peer, inputs.peer_tls, &console, &ports.client, &inputs.client_tls) => started?,
        // Nothing was served yet, and the volume is as a crash would leave it.
        () = signals.heard() => return Ok(()),
    };
    say_what_is_open(&parts.config);
    let why = "this broker recovers, or waits for the others of its cluster or for their data; retry";
    let putting_off = match parts.config.is_alone() {
        true => None,
        false => Some(put_off(&ports.client, why, SERVE_WITHIN, &parts.metrics, inputs.client_tls.clone())?),
    };
    let declared = tokio::select! {
        declared = parts.declare(inputs.manifests, &service, store, recovered.clone(), &console) => declared.map(Some),
        () = signals.heard() => Ok(None),
    };
    let declarer = match declared {
        Ok(Some(declarer)) => declarer,
        early => {
            node.handle().stop();
            // A node that failed knows better why its queues could not be declared.
            join(node).await?;
            return early.map(drop);
        }
    };
    drop(putting_off);
    parts.serve_clients(ports.client, &service, inputs.access, inputs.client_tls, descriptors, declarer);
    let following = tokio::spawn(follow_node(recovered, parts.ready.clone()));

    let handle = node.handle();
    let mut ended = tokio::spawn(join(node));
    let early = tokio::select! {
        result = &mut ended => Some(result),
        () = signals.heard() => None,
    };
    following.abort();
    parts.ready.send_replace(false);
    if early.is_none() && service.leave() {
        sleep(LEAVE_WITHIN).await;
    }
    parts.stop.send_replace(true);
    let result = match early {
        Some(result) => result,
        None => {
            tracing::info!("stopping: no new connections, calls in flight are answered");
            handle.stop();
            ended.await
        }
    };
    // The node is over, so every call that still waits has its answer, and it needs no other broker any more.
    parts.is_over.send_replace(true);
    parts.end().await;
    result.map_err(|error| Failure::System("join the driver", error.into()))??;
    tracing::info!("stopped; everything is on disk");
    Ok(())
}

/// Waits for the end of a node.
async fn join(node: Node) -> Result<(), Failure> {
    let ended = tokio::task::spawn_blocking(move || node.join()).await;
    Ok(ended.map_err(|error| Failure::System("join the driver", error.into()))??)
}

/// Everything that a person may have got wrong: it is read before anything is written.
struct Inputs {
    manifests: Option<Loaded>,
    access: Access,
    client_tls: Option<Tls>,
    admin_tls: Option<Tls>,
    peer_tls: Option<Tls>,
}

impl Inputs {
    fn read(config: &Config) -> Result<Self, Failure> {
        if config.clock == QueueClock::Manual && !config.is_alone() {
            return Err(Failure::ClockOfMany);
        }
        let tls = |dir: &Option<PathBuf>, peers| dir.as_deref().map(|dir| Tls::open(dir, peers)).transpose();
        Ok(Self {
            manifests: config.manifests.as_deref().map(Loaded::read).transpose()?,
            access: match &config.access_keys {
                Some(path) => Access::signed(access::read(path)?, config.access_policy()),
                None => Access::open(),
            },
            client_tls: tls(&config.client_tls, tls::Peers::Anonymous)?,
            admin_tls: tls(&config.admin_tls, tls::Peers::MayShowCertificate)?,
            peer_tls: tls(&config.peer_tls, tls::Peers::MustShowCertificate)?,
        })
    }
}

/// Where others connect.
struct Ports {
    client: TcpListener,
    admin: TcpListener,
    /// None: this broker runs alone.
    peer: Option<TcpListener>,
}

impl Ports {
    async fn open(config: &Config) -> Result<Self, Failure> {
        let client = listen("client", config.client_addr).await?;
        let admin = listen("admin", config.admin_addr).await?;
        let peer = match config.is_alone() {
            true => None,
            false => Some(listen("peer", config.peer_addr).await?),
        };
        Ok(Self { client, admin, peer })
    }
}

async fn listen(flag: &'static str, addr: SocketAddr) -> Result<TcpListener, Failure> {
    TcpListener::bind(addr).await.map_err(|source| Failure::Listen { flag, addr, source })
}

/// What runs beside the node, and how it is told to end.
struct Parts {
    config: Config,
    metrics: Metrics,
    stop: watch::Sender<bool>,
    /// Whether the node is over: until then it talks to the others, to hand over what it leads.
    is_over: watch::Sender<bool>,
    ready: watch::Sender<bool>,
    tasks: Vec<JoinHandle<()>>,
    /// Where clients and operators connect, for the line that says so.
    admin_addr: Option<SocketAddr>,
}

impl Parts {
    fn new(config: Config) -> Self {
        let (stop, _) = watch::channel(false);
        let (is_over, _) = watch::channel(false);
        let (ready, _) = watch::channel(false);
        Self { config, metrics: Metrics::new(), stop, is_over, ready, tasks: Vec::new(), admin_addr: None }
    }

    fn serve_admin(&mut self, listener: TcpListener, inputs: &Inputs) -> Arc<Console> {
        self.admin_addr = listener.local_addr().ok();
        let console = Arc::new(Console::new(Settings {
            hides_bodies: self.config.admin_bodies == Switch::Off,
            admin_tls: inputs.admin_tls.clone(),
            client_tls: inputs.client_tls.clone(),
        }));
        let ports = [
            (&inputs.admin_tls, &self.metrics.admin_port.tls),
            (&inputs.client_tls, &self.metrics.client_port.tls),
            (&inputs.peer_tls, &self.metrics.peer_tls),
        ];
        for (tls, metrics) in ports {
            let follow = |tls: &Tls| tls::follow(tls.clone(), metrics.clone(), self.stop.subscribe());
            self.tasks.extend(tls.as_ref().map(follow).map(tokio::spawn));
        }
        let (metrics, ready, stop) = (self.metrics.clone(), self.ready.subscribe(), self.stop.subscribe());
        let served = console.clone();
        self.tasks.push(tokio::spawn(async move {
            api::admin::serve(listener, &metrics, served, ready, stop).await;
        }));
        console
    }

    /// Finds the other brokers, opens the volume and starts the node on it.
    async fn start_node(
        &mut self,
        listener: Option<TcpListener>,
        tls: Option<Tls>,
        console: &Console,
        client: &TcpListener,
        client_tls: &Option<Tls>,
    ) -> Result<(Node, DiskStore, Service, watch::Receiver<bool>), Failure> {
        let config = &self.config;
        let peers = match Peers::meet(config, listener, tls, self.is_over.subscribe())? {
            None => None,
            Some((meeting, talking)) => {
                self.tasks.push(talking);
                console.meet(meeting.members.clone(), config.cluster_id);
                let _early = match meeting.lacks() {
                    Some(why) => {
                        Some(put_off(client, why, Duration::ZERO, &self.metrics, client_tls.clone())?)
                    }
                    None => None,
                };
                Some(meeting.join().await)
            }
        };
        let (recovered, has_recovered) = watch::channel(false);
        let (budget, feed) = (memory(config), Feed::default());
        let (node, store) = node::start(config, budget, peers, feed.clone(), recovered).await?;
        let service = Service::new(node.handle(), feed, config.rules());
        if DiskStore::has_aside(&config.data_dir) {
            let forget = node::forget_replaced(node.handle(), config.data_dir.clone());
            self.tasks.push(tokio::spawn(forget));
        }
        let source = figures_of(service.clone(), store.clone(), budget, config.metrics_queues);
        self.metrics.node.set_source(source);
        Ok((node, store, service, has_recovered))
    }

    /// Opens the admin API when the node has recovered, and declares the queues of the manifests.
    async fn declare(
        &self,
        manifests: Option<Loaded>,
        service: &Service,
        store: DiskStore,
        mut recovered: watch::Receiver<bool>,
        console: &Console,
    ) -> Result<Option<Declarer>, Failure> {
        // A sender that is gone belongs to a node that failed, which the calls below will say.
        let _ = recovered.wait_for(|recovered| *recovered).await;
        if !self.config.is_alone() {
            // A newcomer hears of the others before it has what they have.
            while let Err(ServiceError::Busy(_)) = service.catch_up().await {
                sleep(CATCH_UP_PAUSE).await;
            }
        }
        if let Some(wanted) = self.config.cluster_id {
            check_cluster(service, &self.config.data_dir, wanted).await?;
        }
        console.open(service.clone(), move || VolumeRoom {
            takes_sends: store.room() == Room::AboveReserve,
            free_bytes: store.free_bytes(),
            total_bytes: store.total_bytes(),
        });
        match manifests {
            Some(manifests) => Ok(Some(manifests.start(service, self.metrics.manifests.clone()).await?)),
            None => Ok(None),
        }
    }

    /// Serves clients, and follows the files that say what they may do.
    fn serve_clients(
        &mut self,
        listener: TcpListener,
        service: &Service,
        access: Access,
        tls: Option<Tls>,
        descriptors: u64,
        declarer: Option<Declarer>,
    ) {
        let budget = memory(&self.config);
        let limits = Limits {
            connections: descriptors::connections(descriptors),
            request_bytes: budget.inbound as usize,
            answer_bytes: budget.inbound as usize,
            ..Limits::default()
        };
        let address = |address: Option<SocketAddr>| address.map(tracing::field::display);
        let (client, admin) = (address(listener.local_addr().ok()), address(self.admin_addr));
        let (metrics, stop, serving) = (self.metrics.clone(), self.stop.subscribe(), service.clone());
        let keys = access.clone();
        self.tasks.push(tokio::spawn(async move {
            api::client::serve(listener, serving, keys, &metrics, limits, tls, stop).await;
        }));
        tracing::info!(
            client,
            admin,
            data_dir = %self.config.data_dir.display(),
            shards = service.shards(),
            queues = service.queue_count(),
            version = env!("CARGO_PKG_VERSION"),
            "cmq-broker serves"
        );
        let declaring = declarer.map(|declarer| declarer.follow(service.clone(), self.stop.subscribe()));
        self.tasks.extend(declaring.map(tokio::spawn));
        if let Some(path) = self.config.access_keys.clone() {
            let metrics = self.metrics.access.clone();
            self.tasks.push(tokio::spawn(access::follow(access, path, metrics, self.stop.subscribe())));
        }
    }

    /// Waits for everything that was told to stop, or that ends with the node.
    async fn end(self) {
        for task in self.tasks {
            let _ = task.await;
        }
    }
}

/// Tells clients to come back, and why, from `after` on until what is returned is dropped.
fn put_off(
    listener: &TcpListener,
    why: &'static str,
    after: Duration,
    metrics: &Metrics,
    tls: Option<Tls>,
) -> Result<watch::Sender<bool>, Failure> {
    let again = listener.as_fd().try_clone_to_owned().map(std::net::TcpListener::from);
    let again = again.and_then(TcpListener::from_std);
    let again = again.map_err(|error| Failure::System("listen for clients", error))?;
    let (stop, mut stopped) = watch::channel(false);
    let metrics = metrics.clone();
    tokio::spawn(async move {
        if timeout(after, stopped.changed()).await.is_err() {
            api::client::put_off(again, why, &metrics, tls, stopped).await;
        }
    });
    Ok(stop)
}

/// Has `/readyz` say whether the node serves: without a majority it does not, and clients are better off elsewhere.
async fn follow_node(mut serves: watch::Receiver<bool>, ready: watch::Sender<bool>) {
    while {
        ready.send_replace(*serves.borrow_and_update());
        serves.changed().await.is_ok()
    } {}
}

fn memory(config: &Config) -> MemoryBudget {
    let split = config.memory.and_then(|bytes| MemoryBudget::split(bytes).ok());
    split.unwrap_or_else(MemoryBudget::of_this_machine)
}

/// Refuses a volume that is not of the wanted cluster.
async fn check_cluster(service: &Service, dir: &Path, wanted: u128) -> Result<(), Failure> {
    match service.founded().await {
        Ok(Some(found)) if found == wanted => Ok(()),
        Ok(Some(found)) => Err(Failure::OtherCluster { dir: dir.to_owned(), found, wanted }),
        Ok(None) => Err(Failure::NoCluster { dir: dir.to_owned(), wanted }),
        // The node is over, and knows better why.
        Err(ServiceError::Stopping) => Ok(()),
        Err(error) => Err(Failure::UnknownCluster { dir: dir.to_owned(), error }),
    }
}

/// What the metrics show of the node and its storage.
fn figures_of(service: Service, store: DiskStore, budget: MemoryBudget, queues_max: usize) -> Source {
    Box::new(move || {
        let (service, store) = (service.clone(), store.clone());
        Box::pin(async move {
            let mut figures = service.figures(queues_max).await?;
            figures.memory = Some(budget);
            figures.takes_sends = store.room() == Room::AboveReserve;
            figures.pressure = store.pressure();
            Some(figures)
        })
    })
}

fn say_what_is_open(config: &Config) {
    let dir = &config.data_dir;
    match config.is_alone() {
        true => tracing::info!(data_dir = %dir.display(), "runs alone: one replica, no peers"),
        false => tracing::info!(data_dir = %dir.display(), "runs as a member of a cluster"),
    }
    if config.clock == QueueClock::Manual {
        tracing::warn!("the time of queues stands still until it is turned (--clock manual)");
    }
    if config.access_keys.is_none() {
        tracing::warn!(
            "signatures are not checked: anybody who reaches the client port may call (--access-keys)"
        );
    } else if config.clock_skew == 0 {
        tracing::warn!("old and repeated calls are accepted (--clock-skew 0)");
    }
    let is_open = |addr: SocketAddr, tls: &Option<PathBuf>| !addr.ip().is_loopback() && tls.is_none();
    if is_open(config.client_addr, &config.client_tls) {
        tracing::warn!(client_addr = %config.client_addr, "the client port is reachable from other machines, without TLS");
    }
    if !config.is_alone() && is_open(config.peer_addr, &config.peer_tls) {
        tracing::warn!(
            peer_addr = %config.peer_addr,
            "the peer port is reachable from other machines, without authentication (--peer-tls)"
        );
    }
    if is_open(config.admin_addr, &config.admin_tls) {
        tracing::warn!(
            admin_addr = %config.admin_addr,
            "the admin port is reachable from other machines, without authentication (--admin-tls)"
        );
    }
}
