//! Files that are followed while the broker runs: what was taken from them, and what was not.

use cmq_base::metrics::{IS_REFUSED, NAMESPACE, Reloads, register};
use prometheus::{Gauge, IntCounter, IntGauge, Registry};

/// One followed path.
#[derive(Clone, Debug)]
pub struct FileMetrics {
    /// Its changes.
    pub reloads: Reloads,
    items: IntGauge,
}

impl FileMetrics {
    /// `cmq_<subject>`, `cmq_<subject>_errors_total`, `cmq_<subject>_refused`, `cmq_<subject>_last_success_timestamp_seconds`.
    pub(super) fn new(registry: &Registry, subject: &str, items: &str) -> Self {
        let name = |end: &str| format!("{NAMESPACE}_{subject}{end}");
        let errors = "Changes of these files that the broker refused. It keeps using the last valid files.";
        let last_success =
            "Unix time at which the broker last accepted these files; 0 if it runs without them.";
        let reloads = Reloads::new(
            register(registry, IntCounter::new(name("_errors_total"), errors)),
            register(registry, IntGauge::new(name("_refused"), IS_REFUSED)),
            register(registry, Gauge::new(name("_last_success_timestamp_seconds"), last_success)),
        );
        Self { reloads, items: register(registry, IntGauge::new(name(""), items)) }
    }

    /// The files were taken and hold so many items.
    pub fn took(&self, items: usize) {
        self.items.set(i64::try_from(items).unwrap_or(i64::MAX));
        self.reloads.took();
    }
}

/// What the replay guard holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct GuardFigures {
    /// Signatures that are remembered.
    pub signatures: usize,
    /// How often a generation was full before its time.
    pub overflows: u64,
}

/// Access keys, identities, the audit log and the replay guard.
#[derive(Clone, Debug)]
pub struct AccessMetrics {
    /// The file of the keys.
    pub file: FileMetrics,
    /// The files of `--identity`.
    pub identity: FileMetrics,
    /// The file of `--deny`.
    pub deny_list: FileMetrics,
    /// The file of `--people`.
    pub people: FileMetrics,
    /// Audit lines that were not written.
    pub audit_lines_lost: IntCounter,
    issuer_up: IntGauge,
    signatures: IntGauge,
    overflows: IntGauge,
}

impl AccessMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let gauge = |name: &str, help: &str| {
            register(registry, IntGauge::new(format!("{NAMESPACE}_replay_guard_{name}"), help))
        };
        let help = "0 if the last try to fetch the keys of the issuer of --people has failed; otherwise 1.";
        let issuer_up = register(registry, IntGauge::new(format!("{NAMESPACE}_people_issuer_up"), help));
        issuer_up.set(1);
        Self {
            issuer_up,
            people: FileMetrics::new(registry, "people", "Entries of `roles` in the file of --people."),
            file: FileMetrics::new(registry, "access_keys", "Access keys that are known."),
            identity: FileMetrics::new(registry, "issuer_keys", "Public keys that verify tokens."),
            deny_list: FileMetrics::new(registry, "deny_list", "Entries of the deny list."),
            audit_lines_lost: register(
                registry,
                IntCounter::new(
                    format!("{NAMESPACE}_audit_lines_lost_total"),
                    "Audit lines that were not written.",
                ),
            ),
            signatures: gauge("signatures", "Signatures that the replay guard remembers."),
            overflows: gauge(
                "overflows",
                "How often the replay guard ran out of memory for signatures since the start.",
            ),
        }
    }

    /// Shows whether the issuer of `--people` has responded with its keys.
    pub fn show_issuer(&self, is_up: bool) {
        self.issuer_up.set(is_up.into());
    }

    /// Whether the last try to fetch the keys of the issuer of `--people` has failed.
    pub fn is_issuer_down(&self) -> bool {
        self.issuer_up.get() == 0
    }

    /// Shows what the replay guard holds.
    pub fn show_guard(&self, figures: &GuardFigures) {
        self.signatures.set(figures.signatures as i64);
        self.overflows.set(figures.overflows as i64);
    }
}

/// Manifests, and how far the queues are what they say.
#[derive(Clone, Debug)]
pub struct ManifestMetrics {
    /// The files.
    pub files: FileMetrics,
    /// Declared queues, topics and subscriptions that are not yet what their manifest says.
    pub pending: IntGauge,
    /// Queues that no manifest declares any more, and that are deleted once they are empty.
    pub closing: IntGauge,
    /// Changes that would drop messages, and wait for the end of their grace period.
    pub held: IntGauge,
}

impl ManifestMetrics {
    pub(super) fn new(registry: &Registry) -> Self {
        let gauge = |name: &str, help: &str| {
            register(registry, IntGauge::new(format!("{NAMESPACE}_manifests_{name}"), help))
        };
        Self {
            files: FileMetrics::new(registry, "manifests", "Queues that the manifests declare."),
            pending: gauge(
                "pending_queues",
                "Declared queues, topics and subscriptions that are not yet what their manifest says.",
            ),
            held: gauge(
                "held_changes",
                "Changes that would drop messages or a protection, and wait for the end of their grace period.",
            ),
            closing: gauge("closing_queues", "Queues that are deleted once they are empty."),
        }
    }
}
