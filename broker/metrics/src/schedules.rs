//! The progress of schedules. All values are of the cluster.

use std::cmp::Reverse;

use cmq_admin::schedules::{QueueSchedules, ScheduleStatus};
use prometheus::proto::{Metric, MetricFamily, MetricType};

use super::families::{counter_of, family, gauge, gauge_of};

/// One look at all schedules.
#[derive(Clone, Debug, Default)]
pub struct ScheduleFigures {
    /// None: they could not be read.
    count: Option<usize>,
    last_miss_ms: Option<u64>,
    missed: Vec<Metric>,
    last_misses: Vec<Metric>,
    last_ticks: Vec<Metric>,
}

impl ScheduleFigures {
    /// At most `shown_max` schedules get series of their own, those with the latest misses first.
    pub fn new(queues: &[QueueSchedules], shown_max: usize) -> Self {
        let mut all: Vec<(&QueueSchedules, &ScheduleStatus)> =
            queues.iter().flat_map(|queue| queue.schedules.iter().map(move |one| (queue, one))).collect();
        all.sort_by_key(|(_, one)| Reverse(one.last_miss_ms));
        let last_miss_ms = all.first().and_then(|(_, one)| one.last_miss_ms);
        let mut figures = Self { count: Some(all.len()), last_miss_ms, ..Self::default() };
        for (queue, one) in all.into_iter().take(shown_max) {
            let tenant = queue.declared_by.as_ref().map_or("", |object| &object.namespace);
            let labels = [("queue", &*queue.queue), ("schedule", &*one.schedule.name), ("tenant", tenant)];
            figures.missed.push(counter_of(&labels, one.missed as f64));
            figures.last_misses.push(gauge_of(&labels, seconds(one.last_miss_ms)));
            figures.last_ticks.push(gauge_of(&labels, seconds(one.last_tick_ms)));
        }
        figures
    }

    pub(super) fn families(&self) -> Vec<MetricFamily> {
        let Some(count) = self.count else { return Vec::new() };
        let times = |name, help, series: &[Metric]| family(name, help, MetricType::GAUGE, series.to_vec());
        vec![
            gauge("cmq_schedules", "Schedules of all queues.", count as f64),
            gauge(
                "cmq_schedules_last_miss_timestamp_seconds",
                "Unix time at which any schedule last missed a tick, also one without series; 0 if none has.",
                seconds(self.last_miss_ms),
            ),
            family(
                "cmq_schedule_missed_ticks_total",
                "Ticks that were not stored before their deadline.",
                MetricType::COUNTER,
                self.missed.clone(),
            ),
            times(
                "cmq_schedule_last_miss_timestamp_seconds",
                "Unix time at which a schedule last missed a tick; 0 if it never has. Alert on this, because the counter has no \
                 earlier sample after an outage.",
                &self.last_misses,
            ),
            times(
                "cmq_schedule_last_tick_timestamp_seconds",
                "Unix time of the last stored tick; 0 before the first.",
                &self.last_ticks,
            ),
        ]
    }
}

fn seconds(time_ms: Option<u64>) -> f64 {
    (time_ms.unwrap_or(0) / 1_000) as f64
}
