//! Flags and environment of the process.

mod access;
mod console;
mod help;
mod options;

use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use cmq_access::{AtValues, CLOCK_SKEW_SECONDS_MAX, Policy};
use cmq_admin::{ForceNewCluster, byte_size};
use cmq_base::flags::{cluster_id, whole};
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
use cmq_replication::upgrade::UPGRADE_WAIT_HOURS;
use cmq_service::node::NodeOptions;
use cmq_service::{AccountId, Rates, Rules, Waits};
use cmq_storage::budget::{MEMORY_BYTES_MIN, default_state_bytes};

use crate::declare::GRACE_DEFAULT;
use crate::health::HealthArgs;

pub use access::{AccessOptions, AuditLevel};
pub use console::ConsoleFlags;
pub use help::command;
pub use options::Options;

/// Queues with series of their own in `/metrics`: about 1 MB of page.
const METRICS_QUEUES_DEFAULT: usize = 1_000;
/// Calls a second that a limit of rates can name.
const RATE_MAX: u32 = 1_000_000;

/// A message queue that speaks the SQS and CMQ protocols and keeps every acknowledged message.
///
/// With no flags it runs alone: data in ./cmq-data, on loopback, no signature checks.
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
    /// Checks manifests without a broker.
    ///
    /// Reports what is wrong, with file, line, field and what is allowed. Exits with 0
    /// when all is right, 1 when something is wrong, 2 when a file cannot be read.
    Check {
        /// Files, or directories of *.yaml, *.yml and *.json files, checked as one set. `-` is standard input.
        #[arg(required = true, value_name = "FILE")]
        paths: Vec<PathBuf>,
        /// Form of the report.
        #[arg(long, value_enum, default_value = "text")]
        output: CheckOutput,
    },
    /// Shows what a data directory holds, without a broker and without changing it; fails when something is wrong.
    Inspect(InspectArgs),
    /// Says what can be saved of a damaged data directory, and saves it with --apply.
    Repair(RepairArgs),
    /// Makes a surviving broker the only member of a new cluster, after most volumes were lost. Says what may be missing, and does it
    /// with --apply.
    ForceNewCluster(ForceArgs),
    /// Has a broker that serves make a backup of everything: queues and messages.
    Backup(BackupArgs),
    /// Makes a data directory from a backup: the broker that is started on it has all messages of it, in a new cluster.
    Restore(RestoreArgs),
    /// Converts a data directory of format 1, and keeps the old data.
    Migrate(MigrateArgs),
    /// Exits with 0 if the broker on this machine is ready, otherwise with 1.
    Health(HealthArgs),
}

/// Form of the report of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum CheckOutput {
    /// A line for each problem, on standard error; for each path without one, a line on standard output.
    Text,
    /// One JSON object on standard output.
    Json,
}

/// How the broker serves.
#[derive(Clone, Debug, Args)]
pub struct Config {
    /// Directory of the data, created if it is missing. Only one process can use it at a time.
    #[arg(long, env = "CMQ_DATA_DIR", value_name = "DIR", default_value = "cmq-data")]
    pub data_dir: PathBuf,
    /// Where clients connect. Port 0 takes any free port, and the log names it.
    #[arg(long, env = "CMQ_CLIENT_ADDR", value_name = "IP:PORT", default_value = "127.0.0.1:9324",
          value_parser = address)]
    pub client_addr: SocketAddr,
    /// The peer addresses of all brokers of a cluster, this one's among them, in the same order everywhere: host names or IP
    /// addresses, each with a port. All must be there when the cluster begins. Default: this broker runs alone.
    #[arg(long, env = "CMQ_PEERS", value_name = "HOST:PORT,...", value_delimiter = ',')]
    pub peers: Vec<PeerAddress>,
    /// Run in a cluster whose members are set with PUT /api/v1/members. With an empty data directory, the broker waits until you
    /// begin a cluster on it or add it to one. With data from running alone, it is the first member at once.
    #[arg(long, env = "CMQ_JOIN", conflicts_with = "peers")]
    pub join: bool,
    /// Run `force-new-cluster --apply` first, if the volume has this id. The id changes by that, so it happens once. Append
    /// `,accept-loss` for a volume that is known to be incomplete.
    #[arg(long, env = "CMQ_FORCE_NEW_CLUSTER", value_name = "VOLUME", requires = "join")]
    pub force_new_cluster: Option<ForceNewCluster>,
    /// Where other brokers connect. A broker that runs alone does not listen there.
    #[arg(long, env = "CMQ_PEER_ADDR", value_name = "IP:PORT", default_value = "127.0.0.1:9325",
          value_parser = address)]
    pub peer_addr: SocketAddr,
    /// Where operators and monitoring connect: /livez, /readyz, /metrics and the admin API.
    #[arg(long, env = "CMQ_ADMIN_ADDR", value_name = "IP:PORT", default_value = "127.0.0.1:9326",
          value_parser = address)]
    pub admin_addr: SocketAddr,
    /// Directory with tls.crt and tls.key: the client port speaks TLS. New files are used without a restart.
    #[arg(long, env = "CMQ_CLIENT_TLS", value_name = "DIR")]
    pub client_tls: Option<PathBuf>,
    /// Directory with tls.crt, tls.key and ca.crt: the admin port speaks TLS, and the admin API needs a client certificate
    /// for the name operator.cmq.dev. New files are used without a restart. Default: no TLS and no authentication.
    #[arg(long, env = "CMQ_ADMIN_TLS", value_name = "DIR")]
    pub admin_tls: Option<PathBuf>,
    /// Directory with tls.crt, tls.key and ca.crt: brokers speak TLS with each other, and each must show a certificate of this
    /// authority. New files are used without a restart.
    #[arg(long, env = "CMQ_PEER_TLS", value_name = "DIR")]
    pub peer_tls: Option<PathBuf>,
    /// Start only on data of this cluster: 32 hexadecimal digits. An empty volume is refused too. Default: any data is
    /// accepted, and an empty volume begins a new cluster.
    #[arg(long, env = "CMQ_CLUSTER_ID", value_name = "HEX", value_parser = cluster_id)]
    pub cluster_id: Option<u128>,
    /// The AWS account in queue URLs and ARNs: 12 digits. Calls may name any account. Give all brokers the same.
    #[arg(long, env = "CMQ_ACCOUNT_ID", value_name = "ID", default_value_t)]
    pub account_id: AccountId,
    /// Whether clients may create queues.
    #[arg(long, env = "CMQ_API_QUEUES", value_enum, value_name = "allow|deny", default_value = "allow")]
    pub api_queues: ApiQueues,
    /// File, or directory of files, with the queues to create: the same files that Kubernetes takes. Changes take effect
    /// without a restart.
    #[arg(long, env = "CMQ_MANIFESTS", value_name = "PATH")]
    pub manifests: Option<PathBuf>,
    /// Seconds for which a change of the manifests waits if it would drop messages or a protection. Restoring the files cancels it. 0: no wait.
    #[arg(long, env = "CMQ_MANIFESTS_GRACE", value_name = "SECONDS", default_value_t = GRACE_DEFAULT.as_secs(),
          value_parser = whole(0..=365 * 86_400_u64))]
    pub manifests_grace: u64,
    /// Number of shards, over which the messages of a queue are spread. Never shrinks. A cluster begins with this number; the admin API adds more.
    #[arg(long, env = "CMQ_SHARDS", value_name = "N", default_value_t = 1, value_parser = whole(1..=SHARDS_MAX))]
    pub shards: u16,
    /// Memory for buffers and caches, such as 512MiB; at least 64MiB. Default: half of the cgroup's limit, at most 512MiB.
    #[arg(long, env = "CMQ_MEMORY", value_name = "SIZE", value_parser = memory)]
    pub memory: Option<u64>,
    /// Memory for delayed messages, message groups and deduplication ids, on top of --memory; at least 1MiB. Default: a quarter of the
    /// cgroup's limit, or 256MiB without one.
    #[arg(long, env = "CMQ_STATE_MEMORY", value_name = "SIZE", value_parser = state_memory)]
    pub state_memory: Option<u64>,
    /// YAML file with a list of {namespace, queues, sendsPerSecond, backlog}: limits for what each namespace declares. Changes take
    /// effect without a restart. Default: no quotas.
    #[arg(long, env = "CMQ_QUOTAS", value_name = "FILE")]
    pub quotas: Option<PathBuf>,
    /// YAML file with a list of {id, secret}: every call must be signed with one of these keys. Changes take effect
    /// without a restart. Default: signatures are not checked.
    #[arg(long, env = "CMQ_ACCESS_KEYS", value_name = "FILE")]
    pub access_keys: Option<PathBuf>,
    /// Identities and the audit log.
    #[command(flatten)]
    pub access: AccessOptions,
    /// Seconds by which the Timestamp of a signed call may differ from the broker's clock. 0: the time is not checked.
    #[arg(long, env = "CMQ_CLOCK_SKEW", value_name = "SECONDS", default_value_t = 300,
          value_parser = whole(0..=CLOCK_SKEW_SECONDS_MAX))]
    pub clock_skew: u64,
    /// Whether a signed call that sends messages, or that deletes or changes a queue, is accepted only once. Needs a clock
    /// skew above 0.
    #[arg(long, env = "CMQ_REPLAY_GUARD", value_enum, default_value = "on")]
    pub replay_guard: Switch,
    /// Whether a signature must also cover values that begin with @. Several public SDKs do not sign such values, and are
    /// refused when this is on.
    #[arg(long, env = "CMQ_STRICT_SIGNATURES", value_enum, default_value = "off")]
    pub strict_signatures: Switch,
    /// RSA private key in PEM that signs SNS messages. Give all brokers the same. New files are used without a restart. Default:
    /// messages are not signed.
    #[arg(long, env = "CMQ_SNS_SIGNING_KEY", value_name = "FILE", requires = "sns_signing_cert")]
    pub sns_signing_key: Option<PathBuf>,
    /// Certificate of the SNS signing key in PEM. Subscribers download it from the client port. Those of former keys may follow it.
    #[arg(long, env = "CMQ_SNS_SIGNING_CERT", value_name = "FILE", requires = "sns_signing_key")]
    pub sns_signing_cert: Option<PathBuf>,
    /// Seconds until the name of a deleted queue can be used again (hosted services: 10 to 60).
    #[arg(long, env = "CMQ_RECREATE_WAIT", value_name = "SECONDS", default_value_t = 0,
          value_parser = whole(0..=RECREATE_WAIT_MS_MAX / 1_000))]
    pub recreate_wait: u64,
    /// Seconds until a purged queue can be purged again (hosted services: 60).
    #[arg(long, env = "CMQ_PURGE_WAIT", value_name = "SECONDS", default_value_t = 0,
          value_parser = whole(0..=PURGE_WAIT_MS_MAX / 1_000))]
    pub purge_wait: u64,
    /// Hours after an upgrade of all brokers in which you can go back to the version before. Until then, data is kept in the old way.
    /// Give all brokers the same.
    #[arg(long, env = "CMQ_UPGRADE_WAIT", value_name = "HOURS", default_value_t = UPGRADE_WAIT_HOURS,
          value_parser = whole(0..=365 * 24_u64))]
    pub upgrade_wait: u64,
    /// Seconds from one scrub to the next. A scrub reads all data slowly, and reports damage. 0: never.
    #[arg(long, env = "CMQ_SCRUB_INTERVAL", value_name = "SECONDS", default_value_t = 86_400,
          value_parser = whole(0..=365 * 86_400_u64))]
    pub scrub_interval: u64,
    /// Number of queues with metrics of their own. If there are more queues, those with the most messages have them. The
    /// sums cover all queues.
    #[arg(long, env = "CMQ_METRICS_QUEUES", value_name = "N", default_value_t = METRICS_QUEUES_DEFAULT,
          value_parser = whole(0..=QUEUES_MAX))]
    pub metrics_queues: usize,
    /// Sends per second to one queue; receives may be a tenth more. Calls beyond that are refused. Default: no limit (hosted
    /// service: 5000).
    #[arg(long, env = "CMQ_QUEUE_RATE", value_name = "CALLS", value_parser = whole(1..=RATE_MAX))]
    pub queue_rate: Option<u32>,
    /// Calls per second that manage queues, for all queues together. Default: no limit.
    #[arg(long, env = "CMQ_MANAGE_RATE", value_name = "CALLS", value_parser = whole(1..=RATE_MAX))]
    pub manage_rate: Option<u32>,
    /// Whether the admin API shows the bodies of messages.
    #[arg(long, env = "CMQ_ADMIN_BODIES", value_enum, value_name = "on|off", default_value = "on")]
    pub admin_bodies: Switch,
    /// The clock for delays, timeouts and retention. manual: for tests, one that stands still until the admin API
    /// turns it (POST /api/v1/clock). Only for a broker that runs alone, on data of the same clock.
    #[arg(long, env = "CMQ_CLOCK", value_enum, default_value = "system")]
    pub clock: QueueClock,
    /// The web console.
    #[command(flatten)]
    pub console: ConsoleFlags,
    /// Where HTTP subscriptions may push.
    #[command(flatten)]
    pub push: cmq_push::PushOptions,
    /// Format of the log.
    #[arg(long, env = "CMQ_LOG_FORMAT", value_enum, default_value = "text")]
    pub log_format: LogFormat,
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

/// The time of queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum QueueClock {
    /// The time of day.
    System,
    /// One that stands still until it is turned.
    Manual,
}

/// Queues that clients create.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ApiQueues {
    /// Clients may create queues.
    Allow,
    /// Only declared queues exist, and those that exist already.
    Deny,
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

/// Form of the log lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LogFormat {
    /// For people.
    Text,
    /// One JSON object a line.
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
        ] {
            let said = parse(flag, value).unwrap_err();
            assert!(said.contains(&format!("'{value}'")) && said.contains(right), "{said}");
        }
    }
}
