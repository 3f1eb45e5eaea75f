//! What the metrics of all layers share.

use std::fmt::Display;

use prometheus::core::Collector;
use prometheus::{Gauge, IntCounter, IntGauge, Registry};
use tokio::sync::watch;

use crate::wall_clock;

/// Prefix of every name.
pub const NAMESPACE: &str = "cmq";

/// Registers a metric. Names are fixed in code, so neither step can fail in a program that passed its
/// tests.
pub fn register<C: Collector + Clone + 'static>(registry: &Registry, made: prometheus::Result<C>) -> C {
    let metric = made.expect("the name and the labels of a metric are well formed");
    registry.register(Box::new(metric.clone())).expect("every metric is registered once");
    metric
}

/// Help text of [`Reloads::is_refused`].
pub const IS_REFUSED: &str = "1 while the files are wrong, and older ones are in use.";

/// What became of the changes of some files.
#[derive(Clone, Debug)]
pub struct Reloads {
    /// How often they were not taken.
    pub errors: IntCounter,
    /// 1 while the latest change is not taken, otherwise 0.
    pub is_refused: IntGauge,
    last_success: Gauge,
    reason: watch::Sender<String>,
}

impl Reloads {
    /// Groups metrics that the caller has registered under its own names.
    pub fn new(errors: IntCounter, is_refused: IntGauge, last_success: Gauge) -> Self {
        Self { errors, is_refused, last_success, reason: watch::Sender::default() }
    }

    /// The files were loaded.
    pub fn took(&self) {
        self.is_refused.set(0);
        self.last_success.set(wall_clock::now().as_secs_f64());
    }

    /// As [`Self::refused_because`], for a reason that only the log has.
    pub fn refused(&self) {
        self.refused_because("see the log");
    }

    /// The files changed and were not taken. Administrators see `reason` in the list of problems, so it must quote no secret.
    pub fn refused_because(&self, reason: impl Display) {
        self.reason.send_replace(reason.to_string());
        self.is_refused.set(1);
        self.errors.inc();
    }

    /// Why the latest change is not taken. None: it is.
    pub fn refusal(&self) -> Option<String> {
        (self.is_refused.get() == 1).then(|| self.reason.borrow().clone())
    }
}
