//! One broker process from its start to its end.
//!
//! `serve` is the order of things: what a person may have got wrong, ports, probes, the other brokers, the volume,
//! its engine version, declared queues, clients. It ends in the reverse order.

mod access;
mod anonymous;
mod console;
mod descriptors;
mod ephemeral;
mod failure;
mod log_fields;
mod parts;
mod people;
mod problems;
mod signals;
mod workers;

use std::io::IsTerminal;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use cmq_access::Access;
use cmq_access::audit::Audit;
use cmq_cluster::node;
use cmq_metrics::Metrics;
use cmq_net::tls::{self, Tls};
use cmq_peers as peers;
use cmq_service::QuotaFile;
use cmq_storage::disk::DiskStore;
use cmq_storage::offline::format1;
use cmq_topics::envelope::key::{KeyFiles, SigningKey};
use tokio::net::{TcpListener, TcpSocket};
use tracing_subscriber::EnvFilter;

use crate::config::{Config, LogFormat, QueueClock};
use crate::declare::Loaded;
use access::AccessFiles;
use ephemeral::Announcement;
use failure::Failure;
use log_fields::EscapedFields;
use parts::{Parts, join};
use people::People;
use signals::Signals;

/// How long tasks may take to end after the broker has.
const END_WITHIN: Duration = Duration::from_secs(1);
/// Connections that wait to be accepted on a port, unless the kernel allows fewer. It drops one more, whose client tries again after
/// a second. `TcpListener::bind` has room for 128, and after a restart thousands of clients come at once.
///
/// Beyond it: the client's system tries again.
const LISTEN_BACKLOG: u32 = 4_096;

pub(crate) use console::KEY_FILE;
pub use descriptors::DESCRIPTORS_KEPT;
pub use signals::EXIT_WITHIN;

/// Runs the broker until it is told to stop. Fails with a line that says why.
pub fn run(config: Config) -> ExitCode {
    start_log(config.log_format);
    crate::build_info::warn_if_test_build();
    let dir = config.data_dir.clone();
    let descriptors = descriptors::raise_limit();
    // They outlive a new beginning, which must not forget that the process was asked to end.
    let mut signals = None;
    if config.ephemeral {
        let ran = run_once(config, descriptors, Metrics::new(), &mut signals);
        return ran.map_or_else(|failure| report(&failure, ""), |()| ExitCode::SUCCESS);
    }
    let mut ran_alone = DiskStore::is_in(&dir) && !peers::is_of_cluster(&dir);
    let mut metrics = Metrics::new();
    loop {
        let Err(failure) = run_once(config.clone(), descriptors, metrics, &mut signals) else {
            return ExitCode::SUCCESS;
        };
        if failure.is_of_data() && begin_anew(&dir) {
            tracing::error!("{failure}: this broker asks the others for their data");
            ran_alone = false;
            metrics = Metrics::new();
            metrics.gave_up_data();
            continue;
        }
        if ran_alone
            && !config.is_alone()
            && failure.refuses_volume()
            && let Err(error) = peers::stay_alone(&dir)
        {
            tracing::error!("the volume stays marked as one of a cluster: {error}");
        }
        return report(&failure, &failure.advice(&dir));
    }
}

fn report(failure: &Failure, advice: &str) -> ExitCode {
    match failure {
        Failure::Manifests(_) => failure.to_string().lines().for_each(|problem| tracing::error!("{problem}")),
        _ => tracing::error!("{failure}{advice}"),
    }
    ExitCode::FAILURE
}

fn run_once(
    mut config: Config,
    descriptors: u64,
    metrics: Metrics,
    signals: &mut Option<Signals>,
) -> Result<(), Failure> {
    let workers = workers::count(&config);
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(workers).enable_all().build();
    let runtime = runtime.map_err(|error| Failure::System("start the runtime", error))?;
    // Heard from here on: a recovery may take a while, and a container's first process ignores what nobody listens for.
    let signals = match signals {
        Some(signals) => signals,
        None => signals.insert(runtime.block_on(async { Signals::listen() })?),
    };
    // Only now, because an earlier signal would leave the directory behind.
    let temporary = match config.ephemeral {
        true => Some(ephemeral::prepare(&mut config, signals)?),
        false => None,
    };
    let result = runtime.block_on(serve(config, descriptors, metrics, signals));
    // Frees the ports.
    runtime.shutdown_timeout(END_WITHIN);
    let deleted = temporary.map_or(Ok(()), tempfile::TempDir::close);
    result.and(deleted.map_err(|error| Failure::System("delete the temporary directory", error)))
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
    // Without a default, any unknown word would be the name of a target, and silence all others.
    let directives = format!("info,{}", std::env::var("CMQ_LOG").unwrap_or_default());
    let filter = EnvFilter::try_new(directives).unwrap_or_else(|_| EnvFilter::new("info"));
    // To report a failed write, it would write again, and panic.
    let builder = tracing_subscriber::fmt().log_internal_errors(false);
    let builder = builder.with_env_filter(filter).with_writer(std::io::stderr);
    match format {
        LogFormat::Text => builder
            .with_ansi(std::io::stderr().is_terminal())
            .with_target(false)
            .fmt_fields(EscapedFields)
            .init(),
        LogFormat::Json => builder.json().flatten_event(true).init(),
    }
}

async fn serve(
    config: Config,
    descriptors: u64,
    metrics: Metrics,
    signals: &mut Signals,
) -> Result<(), Failure> {
    let (audit, _audit_writer) =
        access::start_audit(&config, ephemeral::event_output(&config), &metrics.access)?;
    let inputs = Inputs::read(&config, audit)?;
    anonymous::check(&config)?;
    // A member of a cluster writes to its volume before it opens the store.
    format1::refuse(&config.data_dir)?;
    if !config.ephemeral {
        crate::container::require_volume(&config.data_dir)?;
    }
    let connections = descriptors::connections(descriptors)?;
    let ports = Ports::open(&config)?;
    let problem_source = problems::source(&inputs, &metrics);
    let mut parts = Parts::new(config.clone(), connections, metrics);
    let console_url = console::url(&config, &ports);
    let announcement = config.ephemeral.then(|| Announcement::new(&config, &ports));
    let console_options = console::options(&config, &ports, inputs.access.clone());
    // Probes are answered from here on, however long the recovery takes.
    let console = parts.serve_admin(ports.admin, &inputs, console_options);
    let console_key = console::key(&config);
    if let Some(listener) = ports.console {
        parts.serve_console(listener, console_key.clone(), console.clone());
    }
    if let Some(people) = inputs.people {
        parts.serve_people(people, console.clone())?;
    }

    // A member may wait for long, and needs its generated key meanwhile: `cmq members` asks it for its volume.
    let announce_console =
        || console_url.iter().for_each(|url| console::announce(&config, &console_key, url));
    let (node, store, service, recovered) = tokio::select! {
        started = parts.start_node(ports.peer, inputs.peer_tls, &console, &ports.client, &inputs.client_tls, announce_console) => started?,
        // Nothing was served yet, and the volume is as a crash would leave it. A temporary directory cannot be deleted while it is opened.
        () = signals.heard(), if !config.ephemeral => return Ok(()),
    };
    service.monitor().add_problem_source(problem_source);
    say_how_it_runs(&config);
    if !config.ephemeral {
        crate::container::warn_of_mistakes(&config);
    }
    parts.enforce(inputs.access_files, &service);
    parts.sign_with(inputs.signing_key, &service);
    parts.enforce_quotas(inputs.quotas, &service);
    let putting_off = parts.put_off_while_recovering(&ports.client, &inputs.client_tls)?;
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
    service.topics().refresh_quota_usage().await;
    drop(putting_off);
    parts.serve_clients(ports.client, &service, inputs.access, inputs.client_tls, declarer);
    if config.is_alone() {
        announce_console();
    }
    parts.run_until_stopped(node, &service, recovered, announcement, signals).await
}

/// Everything that a person may have got wrong: it is read before anything is written.
struct Inputs {
    manifests: Option<Loaded>,
    access: Access,
    access_files: AccessFiles,
    signing_key: Option<SigningKey>,
    people: Option<People>,
    quotas: Option<QuotaFile>,
    client_tls: Option<Tls>,
    admin_tls: Option<Tls>,
    peer_tls: Option<Tls>,
}

impl Inputs {
    fn read(config: &Config, audit: Audit) -> Result<Self, Failure> {
        if config.clock == QueueClock::Manual && !config.is_alone() {
            return Err(Failure::ClockOfMany);
        }
        if config.manifests.is_some() && !config.is_alone() {
            return Err(Failure::ManifestsOfMany);
        }
        let tls = |dir: &Option<PathBuf>, peers| dir.as_deref().map(|dir| Tls::open(dir, peers)).transpose();
        let manifests =
            config.manifests.as_deref().map(|path| Loaded::read(path, config.naming)).transpose()?;
        let is_meshed = config.api3_allow_plain_http || config.access.identity_allow_plain_http;
        let access_files = AccessFiles::read(config, audit)?;
        Ok(Self {
            manifests: manifests.map(|loaded| loaded.with_grace(Duration::from_secs(config.manifests_grace))),
            access: access_files.access().with_plain_api3(is_meshed),
            access_files,
            signing_key: match (config.sns_signing_key.clone(), config.sns_signing_cert.clone()) {
                (Some(key), Some(certificates)) => Some(SigningKey::read(&KeyFiles { key, certificates })?),
                _ => None,
            },
            people: People::read(config)?,
            quotas: config.quotas.as_deref().map(QuotaFile::read).transpose()?,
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
    /// None: the admin port serves the console.
    console: Option<TcpListener>,
    /// None: this broker runs alone.
    peer: Option<TcpListener>,
}

impl Ports {
    fn open(config: &Config) -> Result<Self, Failure> {
        let client = listen("client", config.client_addr)?;
        let admin = listen("admin", config.admin_addr)?;
        let peer = match config.is_alone() {
            true => None,
            false => Some(listen("peer", config.peer_addr)?),
        };
        let console = config.console.console_addr.map(|addr| listen("console", addr)).transpose()?;
        Ok(Self { client, admin, console, peer })
    }
}

fn listen(flag: &'static str, addr: SocketAddr) -> Result<TcpListener, Failure> {
    let open = || {
        let socket = if addr.is_ipv4() { TcpSocket::new_v4()? } else { TcpSocket::new_v6()? };
        socket.set_reuseaddr(true)?;
        socket.bind(addr)?;
        socket.listen(LISTEN_BACKLOG)
    };
    open().map_err(|source| Failure::Listen { flag, addr, source })
}

fn say_how_it_runs(config: &Config) {
    let dir = &config.data_dir;
    match config.is_alone() {
        true => tracing::info!(data_dir = %dir.display(), "runs alone: one replica, no peers"),
        false => tracing::info!(data_dir = %dir.display(), "runs as a member of a cluster"),
    }
    if config.clock == QueueClock::Manual {
        tracing::warn!("the time of queues stands still until it is turned (--clock manual)");
    }
    if anonymous::checks_clients(config) && config.clock_skew == 0 {
        tracing::warn!("old and repeated calls are accepted (--clock-skew 0)");
    }
    if !config.client_addr.ip().is_loopback() && config.client_tls.is_none() {
        tracing::warn!(client_addr = %config.client_addr, "the client port is reachable from other machines, without TLS");
    }
}
