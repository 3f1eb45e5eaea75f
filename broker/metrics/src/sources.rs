//! The sources that queues drain.

use prometheus::proto::{Metric, MetricFamily, MetricType};

use super::families::{counter_of, family, gauge_of};

/// One look at the sources.
#[derive(Clone, Debug, Default)]
pub struct SourceFigures {
    messages: Vec<Metric>,
    moved: Vec<Metric>,
}

impl SourceFigures {
    /// Gives the source of a queue its series. `messages` is None while they cannot be counted.
    pub fn add(&mut self, queue: &str, messages: Option<u64>, moved: u64) {
        self.messages.push(gauge_of(&[("queue", queue)], messages.map_or(f64::NAN, |count| count as f64)));
        self.moved.push(counter_of(&[("queue", queue)], moved as f64));
    }

    pub(super) fn families(&self) -> Vec<MetricFamily> {
        vec![
            family(
                "cmq_queue_source_messages",
                "Ready, in-flight and delayed messages at the source of a queue, or NaN while they cannot be counted. Every broker \
                 shows all of them, so take the largest value.",
                MetricType::GAUGE,
                self.messages.clone(),
            ),
            family(
                "cmq_queue_source_moved_total",
                "Messages that this broker has moved from the source of a queue, repetitions included.",
                MetricType::COUNTER,
                self.moved.clone(),
            ),
        ]
    }
}
