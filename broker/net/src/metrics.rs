//! Metrics of ports and their certificates.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use cmq_base::metrics::{IS_REFUSED, NAMESPACE, Reloads, register};
use prometheus::{Gauge, IntCounter, IntGauge, Opts, Registry};

/// What one HTTP port counts, on all of its connections.
#[derive(Clone, Debug)]
pub struct PortMetrics {
    /// Connections taken since the start.
    pub accepted: IntCounter,
    /// Connections turned away because there were too many.
    pub refused: IntCounter,
    /// Connections closed to make room for other callers.
    pub closed: IntCounter,
    /// Bytes read from sockets.
    pub bytes_in: IntCounter,
    /// Bytes written to sockets.
    pub bytes_out: IntCounter,
    /// Requests that made the broker panic.
    pub panics: IntCounter,
    /// Failed TLS handshakes: the client was slow, did not speak TLS, or did not trust the certificate.
    pub handshake_errors: IntCounter,
    /// The certificate.
    pub tls: TlsMetrics,
    connections: IntGauge,
    started: Instant,
    /// When the latest connection was refused, counted from `started`.
    last_refusal_ms: Arc<AtomicU64>,
}

impl PortMetrics {
    /// Registers the metrics with the label `port`.
    pub fn new(registry: &Registry, port: &str) -> Self {
        let counter = |name, help| register(registry, IntCounter::with_opts(options(name, help, port)));
        Self {
            accepted: counter("http_connections_accepted_total", "Connections taken since the start."),
            refused: counter(
                "http_connections_refused_total",
                "Connections turned away because there were too many.",
            ),
            closed: counter(
                "http_connections_closed_total",
                "Connections that the broker closed because they made no progress and held resources that other clients needed.",
            ),
            bytes_in: counter("http_received_bytes_total", "Bytes read from the sockets of clients."),
            bytes_out: counter("http_sent_bytes_total", "Bytes written to the sockets of clients."),
            panics: counter("http_panics_total", "Requests that ended in a bug of the broker."),
            handshake_errors: counter(
                "tls_handshake_errors_total",
                "Failed TLS handshakes: the client was slow, did not speak TLS, or did not trust the certificate.",
            ),
            tls: TlsMetrics::new(registry, port),
            connections: register(
                registry,
                IntGauge::with_opts(options(
                    "http_connections",
                    "Connections that are open. The port is client or admin.",
                    port,
                )),
            ),
            started: Instant::now(),
            last_refusal_ms: Arc::default(),
        }
    }

    pub(crate) fn count_refusal(&self) {
        self.last_refusal_ms.store(self.started.elapsed().as_millis() as u64, Relaxed);
        self.refused.inc();
    }

    /// The time since the port last refused a connection, if it ever has.
    pub fn since_refusal(&self) -> Option<Duration> {
        let last = Duration::from_millis(self.last_refusal_ms.load(Relaxed));
        (self.refused.get() > 0).then(|| self.started.elapsed().saturating_sub(last))
    }

    /// Counts a connection as open until the answer is dropped.
    pub fn open(&self) -> Open {
        self.connections.inc();
        Open(self.connections.clone())
    }
}

/// A connection that is open; see [`PortMetrics::open`].
#[derive(Debug)]
pub struct Open(IntGauge);

impl Drop for Open {
    fn drop(&mut self) {
        self.0.dec();
    }
}

fn options(name: &str, help: &str, port: &str) -> Opts {
    Opts::new(name, help).namespace(NAMESPACE).const_label("port", port)
}

/// The certificate of a port.
#[derive(Clone, Debug)]
pub struct TlsMetrics {
    /// Changes of its files.
    pub reloads: Reloads,
    expiry: Gauge,
}

impl TlsMetrics {
    /// Registers the metrics with the label `port`.
    pub fn new(registry: &Registry, port: &str) -> Self {
        let gauge = |name: &str, help: &str| {
            register(
                registry,
                Gauge::with_opts(options(&format!("tls_{name}_timestamp_seconds"), help, port)),
            )
        };
        let errors = "Changes of the certificate that were refused; the one before them stays in use.";
        let reloads = Reloads::new(
            register(registry, IntCounter::with_opts(options("tls_reload_errors_total", errors, port))),
            register(registry, IntGauge::with_opts(options("tls_refused", IS_REFUSED, port))),
            gauge(
                "last_success",
                "Unix time at which the broker last accepted a certificate; 0 for a port without TLS.",
            ),
        );
        let expiry = "Unix time at which the certificate in use, or one of its intermediates, expires; 0 for a port without TLS.";
        Self { reloads, expiry: gauge("certificate_expiry", expiry) }
    }

    /// A certificate was taken that ends at this Unix millisecond.
    pub fn took(&self, not_after_ms: u64) {
        self.expiry.set(not_after_ms as f64 / 1_000.0);
        self.reloads.took();
    }

    /// Unix seconds at which the certificate in use ends.
    pub fn expiry(&self) -> f64 {
        self.expiry.get()
    }
}

#[cfg(test)]
impl PortMetrics {
    pub(crate) fn detached() -> Self {
        Self::new(&Registry::new(), "client")
    }
}
