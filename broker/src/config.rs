//! Flags and environment of the process.

mod access;
mod console;
mod help;

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Parser, Subcommand, ValueEnum};
use cmq_access::{AtValues, CLOCK_SKEW_SECONDS_MAX, Policy};
use cmq_admin::names::Naming;
use cmq_admin::trash::UNDO_SECONDS_MAX;
use cmq_admin::{ForceNewCluster, byte_size};
use cmq_base::flags::{cluster_id, whole};
use cmq_cluster::account::Region;
use cmq_cluster::node::NodeOptions;
use cmq_cluster::{AccountId, Rates, Rules, Waits};
use cmq_engine::catalogue::{PURGE_WAIT_MS_MAX, RECREATE_WAIT_MS_MAX};
use cmq_engine::limits::{QUEUES_MAX, SHARDS_MAX};
use cmq_peers::PeerAddress;
use cmq_recovery::backup::BackupArgs;
use cmq_recovery::inspect::InspectArgs;
use cmq_recovery::migrate::MigrateArgs;
use cmq_recovery::repair::RepairArgs;
use cmq_recovery::repair::force::ForceArgs;
use cmq_recovery::restore::RestoreArgs;
use cmq_replication::driver::FAREWELL_MS;
use cmq_replication::membership::upgrade::UPGRADE_WAIT_HOURS;
use cmq_storage::budget::{MEMORY_BYTES_MIN, default_state_bytes};
use cmq_storage::options::Place;

use crate::declare::GRACE_DEFAULT;
use crate::health::HealthArgs;

pub use access::{AccessOptions, AuditLevel};
pub use console::ConsoleFlags;
pub use help::command;

/// Queues with series of their own in `/metrics`: about 1 MB of page.
const METRICS_QUEUES_DEFAULT: usize = 1_000;
/// Calls a second that a limit of rates can name.
const RATE_MAX: u32 = 1_000_000;
pub(crate) const PEOPLE_ADDR_DEFAULT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 9328);
/// The flags that `--ephemeral` contradicts.
const NOT_EPHEMERAL: &[&str] =
    &["data_dir", "volume_cap", "client_addr", "admin_addr", "console_addr", "peers", "join"];

/// A message queue that speaks the SQS and CMQ protocols and keeps every acknowledged message.
///
/// Without flags, the broker runs alone, keeps its data in ./cmq-data, listens on loopback, and checks no signatures.
#[derive(Debug, Parser)]
#[command(version = crate::build_info::VERSION, args_conflicts_with_subcommands = true)]
pub struct Cli {
    /// What to do instead of serving.
    #[command(subcommand)]
    pub command: Option<Action>,
    /// How to serve.
    #[command(flatten)]
    pub serve: Config,
}

/// What the program does beside serving.
#[derive(Debug, Subcommand)]
pub enum Action {
    /// Check manifests without a broker.
    ///
    /// The report names the file, line and field of each problem, and the allowed values. The exit code is 0 if all manifests are valid, 1
    /// if one is invalid, and 2 if a file cannot be read.
    Check {
        /// Check these files, or directories of `*.yaml`, `*.yml` and `*.json` files, as one set. `-` is standard input.
        #[arg(required = true, value_name = "FILE")]
        paths: Vec<PathBuf>,
        /// Print the report in this format.
        #[arg(long, value_enum, default_value = "text")]
        output: CheckOutput,
        /// Check for a broker with this --naming.
        #[arg(long, env = "CMQ_NAMING", default_value = "shared", value_parser = naming())]
        naming: Naming,
    },
    /// Show what the data directory of a stopped broker holds. This changes nothing, and fails if it finds damage.
    Inspect(InspectArgs),
    /// Repair a damaged data directory. Without --apply, only report what can be saved.
    Repair(RepairArgs),
    /// Start a new cluster from one surviving broker, after most volumes were lost. Without --apply, only report what may be missing.
    ForceNewCluster(ForceArgs),
    /// Back up a running broker, with all queues and messages of its cluster.
    Backup(BackupArgs),
    /// Restore a backup into an empty data directory. A broker that starts on it begins a new cluster.
    Restore(RestoreArgs),
    /// Convert a data directory of format 1, and keep the old data.
    Migrate(MigrateArgs),
    /// Check whether the broker on this machine is ready. The exit code is 0 if it is, and 1 if not.
    Health(HealthArgs),
}

/// Form of the report of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum CheckOutput {
    /// Print each problem on standard error, and each valid path on standard output.
    Text,
    /// Print one JSON object on standard output.
    Json,
}

/// How the broker serves.
#[derive(Clone, Debug, Args)]
pub struct Config {
    /// Keep the data in this directory. The broker creates it if it is missing. Only one process can use it at a time.
    #[arg(long, env = "CMQ_DATA_DIR", value_name = "DIR", default_value = "cmq-data")]
    pub data_dir: PathBuf,
    /// Listen for clients on this address. With port 0, the broker picks a free port and logs it.
    #[arg(long, env = "CMQ_CLIENT_ADDR", value_name = "IP:PORT", default_value = "127.0.0.1:9324",
          value_parser = address)]
    pub client_addr: SocketAddr,
    /// Form a cluster of the brokers at these peer addresses. List this broker too, and use the same order on every broker. All of them
    /// must run when the cluster first starts. Default: this broker runs alone.
    #[arg(long, env = "CMQ_PEERS", value_name = "HOST:PORT,...", value_delimiter = ',')]
    pub peers: Vec<PeerAddress>,
    /// Run in a cluster whose members you set with `cmq members`. With an empty data directory, the broker waits until you add it
    /// to a cluster. A broker that ran alone before becomes the first member at once.
    #[arg(long, env = "CMQ_JOIN", conflicts_with = "peers")]
    pub join: bool,
    /// Run `force-new-cluster --apply` before the start if the volume has this id. That changes the id, so it happens only once. Append
    /// `,accept-loss` for a volume that is known to be incomplete.
    #[arg(long, env = "CMQ_FORCE_NEW_CLUSTER", value_name = "VOLUME", requires = "join")]
    pub force_new_cluster: Option<ForceNewCluster>,
    /// Listen for other brokers on this address. A broker that runs alone does not open it.
    #[arg(long, env = "CMQ_PEER_ADDR", value_name = "IP:PORT", default_value = "127.0.0.1:9325",
          value_parser = address)]
    pub peer_addr: SocketAddr,
    /// Serve the admin API, /metrics, /livez and /readyz on this address.
    #[arg(long, env = "CMQ_ADMIN_ADDR", value_name = "IP:PORT", default_value = "127.0.0.1:9326",
          value_parser = address)]
    pub admin_addr: SocketAddr,
    /// Let these ports serve callers without a credential. Otherwise the broker starts only if each port beyond loopback is protected: the
    /// client port by --access-keys or --identity, the peer port by --peer-tls, and the admin port by a console key or --admin-tls. With
    /// --access-keys, --identity or --people, the admin port needs that on loopback too.
    #[arg(long, env = unless_empty("CMQ_ALLOW_ANONYMOUS"), value_enum, value_name = "PORT,...", value_delimiter = ',')]
    pub allow_anonymous: Vec<Port>,
    /// Use TLS on the client port, with tls.crt and tls.key from this directory. The broker reloads them when they change.
    #[arg(long, env = "CMQ_CLIENT_TLS", value_name = "DIR")]
    pub client_tls: Option<PathBuf>,
    /// Use TLS on the admin port, with tls.crt, tls.key and ca.crt from this directory. The admin API then needs a client certificate for
    /// the name operator.cmq.dev. If tls.crt has a DNS name that begins with `cmq-cluster-name.`, the client certificate needs that name too.
    /// The broker reloads the files when they change. Default: no TLS.
    #[arg(long, env = "CMQ_ADMIN_TLS", value_name = "DIR")]
    pub admin_tls: Option<PathBuf>,
    /// Use TLS between brokers, with tls.crt, tls.key and ca.crt from this directory. Each broker must present a certificate from this CA.
    /// Give the certificates of a cluster one DNS name that begins with `cmq-cluster-name.`, and other certificates from this CA are refused.
    /// The broker reloads the files when they change.
    #[arg(long, env = "CMQ_PEER_TLS", value_name = "DIR")]
    pub peer_tls: Option<PathBuf>,
    /// Start only on data of the cluster with this id of 32 hexadecimal digits, and refuse an empty volume. Default: the broker accepts any
    /// data, and begins a new cluster on an empty volume.
    #[arg(long, env = "CMQ_CLUSTER_ID", value_name = "HEX", value_parser = cluster_id)]
    pub cluster_id: Option<u128>,
    /// Put this AWS account id of 12 digits into queue URLs and ARNs. Calls may name any account. Use the same value on all brokers.
    #[arg(long, env = "CMQ_ACCOUNT_ID", value_name = "ID", default_value_t)]
    pub account_id: AccountId,
    /// Allow or deny that clients create queues.
    #[arg(long, env = "CMQ_API_QUEUES", value_enum, value_name = "allow|deny", default_value = "allow")]
    pub api_queues: ApiQueues,
    /// Create the queues and topics that this file or directory declares. The format is the same as in Kubernetes. The broker reloads the
    /// files when they change.
    #[arg(long, env = "CMQ_MANIFESTS", value_name = "PATH")]
    pub manifests: Option<PathBuf>,
    /// Wait this long before applying a change of the manifests that drops messages or a protection. Restore the files to cancel the
    /// change. 0 applies it at once. What a left-out field would drop waits for consent instead.
    #[arg(long, env = "CMQ_MANIFESTS_GRACE", value_name = "SECONDS", default_value_t = GRACE_DEFAULT.as_secs(),
          value_parser = whole(0..=365 * 86_400_u64))]
    pub manifests_grace: u64,
    /// Spread the messages of each queue over this many shards. The number never shrinks. A cluster begins with this number, and you add
    /// more with `cmq members layout`.
    #[arg(long, env = "CMQ_SHARDS", value_name = "N", default_value_t = 1, value_parser = whole(1..=SHARDS_MAX))]
    pub shards: u16,
    /// Use this much memory for buffers and caches. The minimum is 64MiB. Connections and --state-memory take more on top of it. Default:
    /// half of the cgroup's limit, at most 512MiB.
    #[arg(long, env = "CMQ_MEMORY", value_name = "SIZE", value_parser = memory)]
    pub memory: Option<u64>,
    /// Use this much memory for delayed messages, message groups and deduplication ids, on top of --memory. The queues themselves
    /// may take as much again, and at least 50MiB. The minimum is 1MiB. Default: a quarter of the cgroup's limit, or 256MiB without one.
    #[arg(long, env = "CMQ_STATE_MEMORY", value_name = "SIZE", value_parser = state_memory)]
    pub state_memory: Option<u64>,
    /// Limit each namespace as this YAML file says. It is a list of {namespace, queues, sendsPerSecond, backlog}. The broker reloads it
    /// when it changes. Default: no quotas.
    #[arg(long, env = "CMQ_QUOTAS", value_name = "FILE")]
    pub quotas: Option<PathBuf>,
    /// Accept only calls that are signed with a key from this YAML file. It is a list of {id, secret}. The broker reloads it when it
    /// changes. Default: the broker checks no signatures.
    #[arg(long, env = "CMQ_ACCESS_KEYS", value_name = "FILE")]
    pub access_keys: Option<PathBuf>,
    /// Identities and the audit log.
    #[command(flatten)]
    pub access: AccessOptions,
    /// Refuse a signed call whose timestamp differs from the broker's clock by more than this. 0 turns the check off.
    #[arg(long, env = "CMQ_CLOCK_SKEW", value_name = "SECONDS", default_value_t = 300,
          value_parser = whole(0..=CLOCK_SKEW_SECONDS_MAX))]
    pub clock_skew: u64,
    /// Accept a signed call only once if it sends messages, or deletes or changes a queue. This needs a --clock-skew above 0.
    #[arg(long, env = "CMQ_REPLAY_GUARD", value_enum, default_value = "on")]
    pub replay_guard: Switch,
    /// Require that signatures also cover values that begin with @. Several public SDKs do not sign such values, so the broker then refuses
    /// those calls.
    #[arg(long, env = "CMQ_STRICT_SIGNATURES", value_enum, default_value = "off")]
    pub strict_signatures: Switch,
    /// Sign SNS messages with the RSA private key in this PEM file. Use the same key on all brokers. The broker reloads it when it changes.
    /// Default:
    /// messages are not signed.
    #[arg(long, env = "CMQ_SNS_SIGNING_KEY", value_name = "FILE", requires = "sns_signing_cert")]
    pub sns_signing_key: Option<PathBuf>,
    /// Offer the certificate in this PEM file to subscribers, on the client port. It must match --sns-signing-key. The certificates of
    /// former keys may follow it in the file.
    #[arg(long, env = "CMQ_SNS_SIGNING_CERT", value_name = "FILE", requires = "sns_signing_key")]
    pub sns_signing_cert: Option<PathBuf>,
    /// Refuse to reuse the name of a deleted queue for this long. The hosted services wait 10 to 60 seconds.
    #[arg(long, env = "CMQ_RECREATE_WAIT", value_name = "SECONDS", default_value_t = 0,
          value_parser = whole(0..=RECREATE_WAIT_MS_MAX / 1_000))]
    pub recreate_wait: u64,
    /// Refuse a second purge of a queue for this long. The hosted services wait 60 seconds.
    #[arg(long, env = "CMQ_PURGE_WAIT", value_name = "SECONDS", default_value_t = 0,
          value_parser = whole(0..=PURGE_WAIT_MS_MAX / 1_000))]
    pub purge_wait: u64,
    /// Keep a rollback possible for this long after all brokers are upgraded. Until then, they store data as the previous version does. Use
    /// the same value on all brokers.
    #[arg(long, env = "CMQ_UPGRADE_WAIT", value_name = "HOURS", default_value_t = UPGRADE_WAIT_HOURS,
          value_parser = whole(0..=365 * 24_u64))]
    pub upgrade_wait: u64,
    /// Wait this long between scrubs. A scrub reads all data slowly, and reports damage. 0 turns scrubs off.
    #[arg(long, env = "CMQ_SCRUB_INTERVAL", value_name = "SECONDS", default_value_t = 86_400,
          value_parser = whole(0..=365 * 86_400_u64))]
    pub scrub_interval: u64,
    /// Give at most this many queues their own series in /metrics. The broker picks those with the most messages. The totals cover all
    /// queues.
    #[arg(long, env = "CMQ_METRICS_QUEUES", value_name = "N", default_value_t = METRICS_QUEUES_DEFAULT,
          value_parser = whole(0..=QUEUES_MAX))]
    pub metrics_queues: usize,
    /// Allow this many sends a second to each queue, and a tenth more receives. The broker refuses further calls. The hosted service allows
    /// 5000. Default: no limit.
    #[arg(long, env = "CMQ_QUEUE_RATE", value_name = "CALLS", value_parser = whole(1..=RATE_MAX))]
    pub queue_rate: Option<u32>,
    /// Allow this many calls a second that manage queues, for all queues together. Default: no limit.
    #[arg(long, env = "CMQ_MANAGE_RATE", value_name = "CALLS", value_parser = whole(1..=RATE_MAX))]
    pub manage_rate: Option<u32>,
    /// Let the admin API show the bodies of messages.
    #[arg(long, env = "CMQ_ADMIN_BODIES", value_enum, value_name = "on|off", default_value = "on")]
    pub admin_bodies: Switch,
    /// Use this clock for delays, timeouts and retention. The manual clock is for tests: it stands still until you advance it with POST
    /// /api/v1/clock. It needs a broker that runs alone, and data that was written with it.
    #[arg(long, env = "CMQ_CLOCK", value_enum, default_value = "system")]
    pub clock: QueueClock,
    /// The web console.
    #[command(flatten)]
    pub console: ConsoleFlags,
    /// Where HTTP subscriptions may push.
    #[command(flatten)]
    pub push: cmq_push::PushOptions,
    /// Write the log in this format.
    #[arg(long, env = "CMQ_LOG_FORMAT", value_enum, default_value = "text")]
    pub log_format: LogFormat,
    /// Choose whether namespaces share the names of declared queues and topics. With per-namespace, new ones are called `NAMESPACE__NAME`,
    /// and their own namespace may use the short name. Use the same value on all brokers, and do not change it back.
    #[arg(long, env = "CMQ_NAMING", default_value = "shared", value_parser = naming())]
    pub naming: Naming,
    /// Put this AWS region into all ARNs, also in SNS envelopes. Calls may name any region. Use the same value on all brokers. Default: the
    /// caller's region.
    #[arg(long, env = "CMQ_REGION", value_name = "NAME")]
    pub region: Option<Region>,
    /// Serve connections on this many threads, from 1 to 256. Default: one for each core that the CPU limit allows, up to 16, and beyond four
    /// only one for each 32MiB of --memory.
    #[arg(long, env = "CMQ_WORKERS", value_name = "COUNT", value_parser = whole(1..=256_u32))]
    pub workers: Option<u32>,
    /// Use this much memory for the events of traced queues and topics, on top of --memory. The minimum is 1MiB. Default: a sixteenth of
    /// --memory.
    #[arg(long, env = "CMQ_TRACE_MEMORY", value_name = "SIZE", value_parser = |text: &str| size_from(1 << 20, text))]
    pub trace_memory: Option<u64>,
    /// Write the events of traced queues and topics to standard output as JSON lines.
    #[arg(long, env = "CMQ_TRACE_LOG")]
    pub trace_log: bool,
    /// Accept signed calls of Tencent Cloud API 3.0 from other machines without TLS. Use this only if the network encrypts, as a service
    /// mesh does.
    /// --identity-allow-plain-http implies it.
    #[arg(long, env = "CMQ_API3_ALLOW_PLAIN_HTTP")]
    pub api3_allow_plain_http: bool,
    /// Pause all pushes to HTTP endpoints, for example after a restore. HTTP subscriptions show as paused, and their messages wait.
    /// No source of a queue is drained either. Set this on all brokers.
    #[arg(long, env = "CMQ_PUSH_PAUSED")]
    pub push_paused: bool,
    /// Ask for the admin API's credentials on `/metrics` from localhost, where port forwards arrive. Self-service implies it.
    #[arg(long, env = "CMQ_GUARD_LOCAL_METRICS")]
    pub guard_local_metrics: bool,
    /// Treat the volume as no larger than this, for a data directory on a shared disk. The minimum is 1GiB. Default: the whole file system.
    #[arg(long, env = "CMQ_VOLUME_CAP", value_name = "SIZE", value_parser = volume_cap)]
    pub volume_cap: Option<u64>,
    /// Sync at most 90 % as often as the volume allows in a second, from 10 to 1000000, so that it never queues. Give what it sustains
    /// without burst credits. Default: no limit.
    #[arg(long, env = "CMQ_DISK_IOPS", value_name = "COUNT", value_parser = whole(10..=1_000_000_u32))]
    pub disk_iops: Option<u32>,
    /// Keep purged messages, deleted queues and the copies of deleted subscriptions in the trash for this long, so that `cmq undo` can bring
    /// them back. 0 erases them at once. Use the same value on all brokers. Default: 86400.
    #[arg(long, env = "CMQ_UNDO_SECONDS", value_name = "SECONDS", value_parser = whole(0..=UNDO_SECONDS_MAX))]
    pub undo_seconds: Option<u32>,
    /// Let people sign in to the console and `cmq` by OpenID Connect. The file names the issuer, the client id and the roles of groups. A
    /// change takes effect within seconds.
    #[arg(long, env = "CMQ_PEOPLE", value_name = "FILE")]
    pub people: Option<PathBuf>,
    /// Serve those people on this address, which takes nothing but their ID tokens. It uses plain HTTP, so put a proxy with TLS in front of
    /// it. Default: 127.0.0.1:9328.
    #[arg(long, env = "CMQ_PEOPLE_ADDR", value_name = "IP:PORT", value_parser = address, requires = "people")]
    pub people_addr: Option<SocketAddr>,
    /// Run for one test: on a temporary directory and free ports of loopback, and with pushes only to loopback. When the broker serves, it
    /// prints one line of JSON with its URLs and the variables for SDKs. When its standard input closes, it stops and deletes its data.
    /// In the container image, it serves the usual ports to anybody, and ignores its standard input.
    #[arg(long, env = "CMQ_EPHEMERAL", conflicts_with_all = NOT_EPHEMERAL)]
    pub ephemeral: bool,
    /// Milliseconds for which a broker that has left its cluster still serves. No flag sets it: tests shorten it.
    #[arg(skip = FAREWELL_MS)]
    pub farewell_ms: u64,
}

/// A flag's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[expect(missing_docs, reason = "clap would print them in --help")]
pub enum Switch {
    On,
    Off,
}

/// A port that `--allow-anonymous` can open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[expect(missing_docs, reason = "clap would print them in --help")]
pub enum Port {
    Client,
    Peer,
    Admin,
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().expect("no port is skipped").get_name())
    }
}

/// The time of queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum QueueClock {
    /// Use the system clock.
    System,
    /// Use a clock that stands still until you advance it.
    Manual,
}

/// Queues that clients create.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ApiQueues {
    /// Clients may create queues.
    Allow,
    /// Clients cannot create queues. Existing queues stay.
    Deny,
}

/// The variable of a list. clap would take an empty one, as Compose's `${X:-}` gives it, for a list with an invalid item.
fn unless_empty(variable: &'static str) -> Option<&'static str> {
    std::env::var_os(variable).is_none_or(|value| !value.is_empty()).then_some(variable)
}

/// Reads where to listen.
pub(crate) fn address(text: &str) -> Result<SocketAddr, String> {
    let numeric = text.strip_prefix("localhost:").map(|port| format!("127.0.0.1:{port}"));
    numeric.as_deref().unwrap_or(text).parse().map_err(|_| {
        "allowed: an IP address and a port, such as 127.0.0.1:9324, or 0.0.0.0:9324 for every address of this machine"
            .to_owned()
    })
}

/// Reads a size in bytes, with a unit or without one.
fn memory(text: &str) -> Result<u64, String> {
    size_from(MEMORY_BYTES_MIN, text)
}

fn state_memory(text: &str) -> Result<u64, String> {
    size_from(1 << 20, text)
}

fn size_from(bytes_min: u64, text: &str) -> Result<u64, String> {
    let number = text.trim_end_matches(char::is_alphabetic);
    let unit = &text[number.len()..];
    let unit_bytes = byte_size(&format!("1{}", unit.strip_suffix('B').unwrap_or(unit)));
    let (Ok(number), Some(unit_bytes)) = (number.trim().parse::<f64>(), unit_bytes) else {
        return Err("allowed: a number with the unit MiB, GiB, MB or GB, such as 512MiB or 1.5GiB".to_owned());
    };
    Some((number * unit_bytes as f64) as u64)
        .filter(|bytes| *bytes >= bytes_min)
        .ok_or_else(|| format!("allowed: {}MiB or more, such as 512MiB or 536870912", bytes_min >> 20))
}

fn volume_cap(text: &str) -> Result<u64, String> {
    // The errors of `size_from` suggest sizes that are too small for a volume.
    size_from(1 << 30, text).map_err(|_| "allowed: 1GiB or more, such as 10GiB or 50GB".to_owned())
}

fn naming() -> impl TypedValueParser<Value = Naming> {
    PossibleValuesParser::new(["shared", "per-namespace"])
        .map(|value| if value == "shared" { Naming::Shared } else { Naming::PerNamespace })
}

/// Form of the log lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// Write text for people.
    Text,
    /// Write one JSON object per line.
    Json,
}

impl Config {
    /// What signed calls must be.
    pub fn access_policy(&self) -> Policy {
        Policy {
            at_values: match self.strict_signatures {
                Switch::On => AtValues::Covered,
                Switch::Off => AtValues::MayBeLeftOut,
            },
            clock_skew_seconds: Some(self.clock_skew).filter(|seconds| *seconds > 0),
            replay_guard: self.replay_guard == Switch::On,
        }
    }

    /// Whether it runs without other brokers.
    pub fn is_alone(&self) -> bool {
        self.peers.is_empty() && !self.join
    }

    /// Which of the peers this broker is, counted from 1: the one with its peer address, or the one whose name begins with
    /// this machine's, as pods are named.
    pub fn place_among_peers(&self) -> Option<u64> {
        let own = self.peer_addr.to_string();
        let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
        let by_address = self.peers.iter().position(|peer| peer.to_string() == own);
        let at = by_address
            .or_else(|| self.peers.iter().position(|peer| peer.is_on(&host, self.peer_addr.port())))?;
        Some(at as u64 + 1)
    }

    pub(crate) fn node_options(&self) -> NodeOptions {
        NodeOptions {
            data_dir: self.data_dir.clone(),
            data_place: if self.ephemeral {
                Place::Temporary
            } else {
                Place::Volume { cap: self.volume_cap }
            },
            peers: self.peers.clone(),
            peer_addr: self.peer_addr,
            place: self.place_among_peers(),
            cluster_id: self.cluster_id,
            shards: self.shards,
            state_bytes: self.state_memory.unwrap_or_else(|| default_state_bytes("/".as_ref())),
            scrub_interval: (self.scrub_interval > 0).then(|| Duration::from_secs(self.scrub_interval)),
            upgrade_wait_ms: self.upgrade_wait * 3_600_000,
            farewell_ms: self.farewell_ms,
            is_clock_manual: self.clock == QueueClock::Manual,
        }
    }

    /// How often queues may be called.
    fn rates(&self) -> Rates {
        let [queue, manage] = [self.queue_rate, self.manage_rate].map(|rate| rate.and_then(NonZeroU32::new));
        Rates { queue, manage }
    }

    /// What holds for calls about queues.
    pub fn rules(&self) -> Rules {
        Rules {
            waits: self.waits(),
            rates: self.rates(),
            creates_queues: self.api_queues == ApiQueues::Allow,
            has_manifests: self.manifests.is_some(),
            account: self.account_id,
        }
    }

    /// How long names of deleted queues, and purged queues, are closed to the same call.
    fn waits(&self) -> Waits {
        let [recreate, purge] = [self.recreate_wait, self.purge_wait].map(Duration::from_secs);
        Waits { recreate, purge }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(flag: &str, value: &str) -> Result<Config, String> {
        let cli = Cli::try_parse_from(["cmq-broker", flag, value]);
        cli.map(|cli| cli.serve).map_err(|error| error.to_string())
    }

    #[test]
    fn what_is_clearly_meant_is_taken() {
        for (text, bytes) in [
            ("67108864", 64 << 20),
            ("64MiB", 64 << 20),
            ("64Mi", 64 << 20),
            ("1GiB", 1 << 30),
            ("1.5Gi", 3 << 29),
            ("0.5 GB", 500_000_000),
            ("1G", 1_000_000_000),
        ] {
            assert_eq!(parse("--memory", text).unwrap().memory, Some(bytes), "{text}");
        }
        for (text, address) in
            [("localhost:9", "127.0.0.1:9"), ("0.0.0.0:0", "0.0.0.0:0"), ("[::1]:9324", "[::1]:9324")]
        {
            assert_eq!(parse("--client-addr", text).unwrap().client_addr.to_string(), address);
        }
    }

    #[test]
    fn a_wrong_value_is_refused_with_one_that_is_right() {
        for (flag, value, right) in [
            ("--memory", "63MiB", "such as 512MiB"),
            ("--memory", "0.01Gi", "64MiB or more"),
            ("--memory", "lots", "a number with the unit"),
            ("--memory", "512m", "a number with the unit"),
            ("--client-addr", "9324", "such as 127.0.0.1:9324"),
            ("--admin-addr", "localhost:http", "such as 127.0.0.1:9324"),
            ("--shards", "0", "a whole number from 1 to 511"),
            ("--clock-skew", "5m", "a whole number from 0 to 3600"),
            ("--cluster-id", "1", "32 hexadecimal digits"),
            ("--api-queues", "no", "allow, deny"),
            ("--allow-anonymous", "true", "client, peer, admin"),
        ] {
            let said = parse(flag, value).unwrap_err();
            assert!(said.contains(&format!("'{value}'")) && said.contains(right), "{said}");
        }
    }
}
