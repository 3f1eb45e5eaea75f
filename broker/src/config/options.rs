//! The flags that [`Config`](super::Config), which is released, cannot take.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use cmq_admin::names::Naming;
use cmq_admin::trash::UNDO_SECONDS_MAX;
use cmq_base::flags::whole;
use cmq_service::account::Region;

pub(crate) const PEOPLE_ADDR_DEFAULT: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 9328);

/// How the broker serves, beside its [`Config`](super::Config).
#[derive(Clone, Debug, Default, Args)]
#[non_exhaustive]
pub struct Options {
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
    #[arg(long, env = "CMQ_WORKERS", value_name = "COUNT", value_parser = cmq_base::flags::whole(1..=256_u32))]
    pub workers: Option<u32>,

    /// Use this much memory for the events of traced queues and topics, on top of --memory. The minimum is 1MiB. Default: a sixteenth of
    /// --memory.
    #[arg(long, env = "CMQ_TRACE_MEMORY", value_name = "SIZE", value_parser = |text: &str| super::size_from(1 << 20, text))]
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
    /// Set this on all brokers.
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
    #[arg(long, env = "CMQ_PEOPLE_ADDR", value_name = "IP:PORT", value_parser = super::address, requires = "people")]
    pub people_addr: Option<SocketAddr>,

    /// Run for one test: on a temporary directory and free ports of loopback, and with pushes only to loopback. When the broker serves, it
    /// prints one line of JSON with its URLs and the variables for SDKs. When its standard input closes, it stops and deletes its data.
    /// In the container image, it serves the usual ports to anybody, and ignores its standard input.
    #[arg(long, env = "CMQ_EPHEMERAL")]
    pub ephemeral: bool,
    /// Public networks that pushes treat as private.
    #[command(flatten)]
    pub private_networks: cmq_push::PrivateNetworks,
}

fn volume_cap(text: &str) -> Result<u64, String> {
    // The errors of `size_from` suggest sizes that are too small for a volume.
    super::size_from(1 << 30, text).map_err(|_| "allowed: 1GiB or more, such as 10GiB or 50GB".to_owned())
}

fn naming() -> impl TypedValueParser<Value = Naming> {
    PossibleValuesParser::new(["shared", "per-namespace"])
        .map(|value| if value == "shared" { Naming::Shared } else { Naming::PerNamespace })
}
