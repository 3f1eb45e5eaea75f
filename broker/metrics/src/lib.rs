//! What the broker counts, for the `/metrics` page.
//!
//! Every metric is made and registered here or in a file below, so that the registry shows all of them from the start.
//!
//! This crate owns the names, labels and help texts; the service collects the values. Nothing decides by a metric. Start at [`Metrics`].

mod calls;
pub mod delivery;
mod families;
mod files;
pub mod node;
pub mod owners;
pub mod problems;
mod process;
pub mod queues;
pub mod quotas;
pub mod schedules;
mod shards;
pub mod sources;
mod storage;
pub mod topics;

pub use cmq_base::metrics::Reloads;
use cmq_base::metrics::{NAMESPACE, register};
pub use cmq_net::metrics::{Open, PortMetrics, TlsMetrics};
use prometheus::{IntGauge, Opts, Registry};

pub use calls::CallMetrics;
use cmq_base::wall_clock;
pub use files::{AccessMetrics, FileMetrics, GuardFigures, ManifestMetrics};
use node::NodeMetrics;
use process::ProcessMetrics;

/// All metrics of a broker. Clones count into the same figures.
#[derive(Clone, Debug)]
pub struct Metrics {
    registry: Registry,
    /// The port of clients.
    pub client_port: PortMetrics,
    /// The port of operators and probes.
    pub admin_port: PortMetrics,
    /// Certificates of the port of other brokers.
    pub peer_tls: TlsMetrics,
    /// The node under the protocols.
    pub node: NodeMetrics,
    /// Access keys.
    pub access: AccessMetrics,
    /// Manifests.
    pub manifests: ManifestMetrics,
    /// The file of quotas.
    pub quotas: FileMetrics,
    ready: IntGauge,
    backup: IntGauge,
    data_given_up: IntGauge,
}

impl Metrics {
    /// Fresh metrics, all 0.
    pub fn new() -> Self {
        let registry = Registry::new();
        let client_port = PortMetrics::new(&registry, "client");
        let admin_port = PortMetrics::new(&registry, "admin");
        let peer_tls = TlsMetrics::new(&registry, "peer");
        let node = register(&registry, Ok(NodeMetrics::default()));
        register(&registry, Ok(ProcessMetrics::new()));
        let version = Opts::new("build_info", "Always 1. The label names the version.").namespace(NAMESPACE);
        let build = IntGauge::with_opts(version.const_label("version", env!("CARGO_PKG_VERSION")));
        register(&registry, build).set(1);
        let ready = Opts::new("ready", "Whether /readyz says that clients may be sent here.");
        let ready = register(&registry, IntGauge::with_opts(ready.namespace(NAMESPACE)));
        let backup = "Unix time at which this broker last sent a whole backup, stored or not; 0 if it has sent none since its \
            start. Take the largest of all brokers.";
        let backup = Opts::new("backup_completed_timestamp_seconds", backup).namespace(NAMESPACE);
        let backup = register(&registry, IntGauge::with_opts(backup));
        let given_up = "Unix time at which this broker last gave up its data for that of the others; 0: not since its start.";
        let given_up = Opts::new("data_given_up_timestamp_seconds", given_up).namespace(NAMESPACE);
        let data_given_up = register(&registry, IntGauge::with_opts(given_up));
        let (access, manifests) = (AccessMetrics::new(&registry), ManifestMetrics::new(&registry));
        Self {
            quotas: FileMetrics::new(&registry, "quotas", "Entries in the file of quotas."),
            registry,
            client_port,
            admin_port,
            peer_tls,
            node,
            access,
            manifests,
            ready,
            backup,
            data_given_up,
        }
    }

    /// Shows whether clients may be sent here.
    pub fn set_ready(&self, is_ready: bool) {
        self.ready.set(i64::from(is_ready));
    }

    /// Shows when the last backup was made, in Unix milliseconds.
    pub fn set_last_backup(&self, completed_ms: u64) {
        self.backup.set((completed_ms / 1_000) as i64);
    }

    /// The broker has just found that it cannot trust its data.
    pub fn gave_up_data(&self) {
        self.data_given_up.set(wall_clock::now().as_secs() as i64);
    }

    /// Where every metric is registered. Layers that bring metrics of their own register them here, once.
    pub fn registry(&self) -> &Registry {
        &self.registry
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests {
    use prometheus::TextEncoder;

    use super::*;

    #[test]
    fn counts_open_connections() {
        let metrics = Metrics::new();
        let first = metrics.client_port.open();
        let second = metrics.clone().client_port.open();
        drop(first);
        let text = TextEncoder::new().encode_to_string(&metrics.registry().gather()).unwrap();
        assert!(text.contains("cmq_http_connections{port=\"client\"} 1\n"), "{text}");
        assert!(text.contains("cmq_http_connections{port=\"admin\"} 0\n"), "{text}");
        drop(second);
        let text = TextEncoder::new().encode_to_string(&metrics.registry().gather()).unwrap();
        assert!(text.contains("cmq_http_connections{port=\"client\"} 0\n"), "{text}");
    }
}
