//! The metrics of the command, which also decide its readiness and its summary.

use std::time::Duration;

use cmq_base::metrics::{NAMESPACE, register};
use prometheus::{
    Histogram, HistogramOpts, IntCounter, IntCounterVec, IntGauge, Opts, Registry, TextEncoder,
};

const RESULTS: [&str; 4] = ["ok", "partial", "error", "timeout"];
const DURATION_BUCKETS_SECONDS: [f64; 14] =
    [0.005, 0.025, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0, 30.0, 60.0, 300.0, 900.0, 3_600.0];

pub(super) struct Metrics {
    registry: Registry,
    invocations: IntCounterVec,
    durations: Histogram,
    ready_handlers: IntGauge,
    pub(super) handled: IntCounter,
    pub(super) failed: IntCounter,
}

/// One worker's part of the gauge of ready handlers.
pub(super) struct Readiness<'a> {
    gauge: &'a IntGauge,
    is_ready: bool,
}

impl Metrics {
    pub(super) fn new(queue_name: &str) -> Self {
        let registry = Registry::new();
        let options = |name: &str, help: &str| {
            Opts::new(name, help).namespace(NAMESPACE).subsystem("work").const_label("queue", queue_name)
        };
        let by_result =
            |name, help| register(&registry, IntCounterVec::new(options(name, help), &["result"]));
        let invocations = by_result(
            "invocations_total",
            "Invocations of a function, or requests to an application. The result is ok, partial, error or timeout.",
        );
        // A rate misses the first increase of a series that did not begin at 0.
        for result in RESULTS {
            invocations.with_label_values(&[result]);
        }
        let messages =
            by_result("messages_total", "Deliveries of messages. The result is handled or failed.");
        let durations =
            HistogramOpts::from(options("invocation_duration_seconds", "Time of one invocation."));
        let ready_handlers =
            options("ready_handlers", "Handlers that work or wait for messages, out of `--concurrency`.");
        Self {
            invocations,
            durations: register(
                &registry,
                Histogram::with_opts(durations.buckets(DURATION_BUCKETS_SECONDS.into())),
            ),
            ready_handlers: register(&registry, IntGauge::with_opts(ready_handlers)),
            handled: messages.with_label_values(&["handled"]),
            failed: messages.with_label_values(&["failed"]),
            registry,
        }
    }

    pub(super) fn record_invocation(&self, result: &str, duration: Duration) {
        debug_assert!(RESULTS.contains(&result));
        self.invocations.with_label_values(&[result]).inc();
        self.durations.observe(duration.as_secs_f64());
    }

    pub(super) fn readiness(&self) -> Readiness<'_> {
        Readiness { gauge: &self.ready_handlers, is_ready: false }
    }

    pub(super) fn is_ready(&self) -> bool {
        self.ready_handlers.get() > 0
    }

    /// All metrics in the text format of Prometheus.
    pub(super) fn page(&self) -> String {
        TextEncoder::new()
            .encode_to_string(&self.registry.gather())
            .expect("every family has a name and a series")
    }
}

impl Readiness<'_> {
    pub(super) fn set(&mut self, is_ready: bool) {
        self.gauge.add(i64::from(is_ready) - i64::from(self.is_ready));
        self.is_ready = is_ready;
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    const COMMAND: &str = "CMQ_UPDATE=1 cargo test -p cmq-cli documented";
    const HEADING: &str = "\n## Workers\n";

    #[test]
    fn metrics_are_documented() {
        let mut section = format!(
            "\n<!-- Written by `{COMMAND}`. -->\n[`cmq work`](../workers.md#watch-it) serves these metrics at `GET /metrics` on its \
             `--metrics-addr`.\n\n| Name | Type | Labels | Meaning |\n|---|---|---|---|\n"
        );
        for family in Metrics::new("jobs").registry.gather() {
            let kind = format!("{:?}", family.get_field_type()).to_lowercase();
            let labels = Vec::from_iter(family.get_metric()[0].get_label().iter().map(|label| label.name()));
            section +=
                &format!("| `{}` | {kind} | {} | {} |\n", family.name(), labels.join(", "), family.help());
        }
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/metrics.md");
        let page = std::fs::read_to_string(&path).unwrap();
        let (before, rest) = page.split_once(HEADING).unwrap();
        let (written, after) = rest.split_at(rest.find("\n## ").unwrap());
        if std::env::var_os("CMQ_UPDATE").is_some() {
            std::fs::write(&path, [before, HEADING, &section, after].concat()).unwrap();
        } else {
            assert!(written == section, "docs/reference/metrics.md is out of date: {COMMAND}");
        }
    }
}
