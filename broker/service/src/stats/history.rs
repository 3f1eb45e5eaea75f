//! The last hour of each queue, in memory: 1.3 KB for an active queue. No clock, no I/O.

use std::collections::{HashMap, VecDeque};
use std::iter::repeat_n;
use std::time::Duration;

use cmq_admin::History;
use cmq_engine::attributes::QueueId;
use cmq_engine::outcome::Totals;

use super::{QueueStats, backlog};

/// The time between two samples.
pub(super) const STEP: Duration = Duration::from_secs(60);
const POINTS_MAX: usize = 60;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
struct Point {
    backlog: u32,
    oldest_age_seconds: u32,
    sent: u32,
    received: u32,
    deleted: u32,
}

impl Point {
    fn new(stats: &QueueStats, before: &Totals, now_ms: u64) -> Self {
        let narrow = |number: u64| u32::try_from(number).unwrap_or(u32::MAX);
        Self {
            backlog: narrow(backlog(&stats.counts)),
            oldest_age_seconds: narrow(
                now_ms.saturating_sub(stats.counts.oldest_ms.unwrap_or(now_ms)) / 1_000,
            ),
            sent: narrow(stats.totals.sent.saturating_sub(before.sent)),
            received: narrow(stats.totals.received.saturating_sub(before.received)),
            deleted: narrow(stats.totals.deleted.saturating_sub(before.deleted)),
        }
    }

    fn plus(self, other: &Self) -> Self {
        Self {
            backlog: self.backlog.saturating_add(other.backlog),
            oldest_age_seconds: self.oldest_age_seconds.max(other.oldest_age_seconds),
            sent: self.sent.saturating_add(other.sent),
            received: self.received.saturating_add(other.received),
            deleted: self.deleted.saturating_add(other.deleted),
        }
    }
}

/// The newest points. Zeros before the first activity are implied, so an idle queue stores none.
#[derive(Debug, Default)]
struct Series(VecDeque<Point>);

impl Series {
    fn push(&mut self, point: Point) {
        if self.0.len() == POINTS_MAX {
            self.0.pop_front();
        }
        if !self.0.is_empty() || point != Point::default() {
            self.0.push_back(point);
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Recorder {
    /// Each with its counters at the last sample.
    queues: HashMap<QueueId, (Totals, Series)>,
    all: Series,
    points: usize,
    /// The wall clock at the last sample.
    end_ms: Option<u64>,
}

impl Recorder {
    /// Adds a sample of all queues. The first one is only a baseline, because its counters include the replay of the log.
    pub(super) fn add(
        &mut self,
        sample: impl IntoIterator<Item = (QueueId, QueueStats)>,
        now_ms: u64,
        wall_ms: u64,
    ) {
        let mut earlier = std::mem::take(&mut self.queues);
        if self.end_ms.replace(wall_ms).is_none() {
            self.queues.extend(sample.into_iter().map(|(id, stats)| (id, (stats.totals, Series::default()))));
            return;
        }
        // Both sums cover only the queues that still exist, so a deleted queue takes nothing from the rates.
        let (mut sum, mut sum_before) = (QueueStats::default(), Totals::default());
        for (id, stats) in sample {
            let (before, mut series) = earlier.remove(&id).unwrap_or_default();
            series.push(Point::new(&stats, &before, now_ms));
            self.queues.insert(id, (stats.totals, series));
            sum.counts = sum.counts.plus(&stats.counts);
            sum.totals += stats.totals;
            sum_before += before;
        }
        self.all.push(Point::new(&sum, &sum_before, now_ms));
        self.points = POINTS_MAX.min(self.points + 1);
    }

    pub(super) fn history(&self, queue: Option<QueueId>) -> History {
        queue.map_or_else(|| self.show(&self.all), |queue| self.history_of_sum([queue]))
    }

    pub(super) fn history_of_sum(&self, queues: impl IntoIterator<Item = QueueId>) -> History {
        let mut sums = VecDeque::from(vec![Point::default(); self.points]);
        for (_, Series(points)) in queues.into_iter().filter_map(|queue| self.queues.get(&queue)) {
            for (sum, point) in sums.iter_mut().rev().zip(points.iter().rev()) {
                *sum = sum.plus(point);
            }
        }
        self.show(&Series(sums))
    }

    fn show(&self, Series(points): &Series) -> History {
        let column = |field: fn(&Point) -> u32| {
            repeat_n(0, self.points - points.len()).chain(points.iter().map(field)).collect()
        };
        History {
            step_ms: STEP.as_millis() as u64,
            end_ms: self.end_ms.unwrap_or(0),
            backlog: column(|point| point.backlog),
            oldest_age_seconds: column(|point| point.oldest_age_seconds),
            sent: column(|point| point.sent),
            received: column(|point| point.received),
            deleted: column(|point| point.deleted),
        }
    }
}

#[cfg(test)]
mod tests {
    use cmq_engine::shard::Counts;

    use super::*;

    fn queue(id: u32, sent: u64) -> (QueueId, QueueStats) {
        let counts = Counts { active: sent, oldest_ms: Some(0), ..Counts::default() };
        (QueueId(id), QueueStats { counts, totals: Totals { sent, ..Totals::default() }, waiting: 0 })
    }

    #[test]
    fn rates_are_right_while_queues_come_and_go() {
        let mut recorder = Recorder::default();
        recorder.add([queue(1, 100)], 0, 0);
        assert!(recorder.history(None).sent.is_empty());
        recorder.add([queue(1, 103)], 60_000, 1);
        recorder.add([queue(1, 103), queue(2, 5)], 120_000, 2);
        let sum = recorder.history_of_sum([1, 2].map(QueueId));
        assert_eq!((sum.backlog, sum.oldest_age_seconds), (vec![103, 108], vec![60, 120]));
        recorder.add([queue(2, 7)], 180_000, 3);
        let all = recorder.history(None);
        assert_eq!((all.sent, all.backlog, all.end_ms), (vec![3, 5, 2], vec![103, 108, 7], 3));
        assert_eq!(recorder.history(Some(QueueId(2))).oldest_age_seconds, [0, 120, 180]);
        assert_eq!(recorder.queues.len(), 1);
    }

    #[test]
    fn one_hour_is_kept() {
        let mut recorder = Recorder::default();
        (0..=100).for_each(|minute| recorder.add([queue(1, minute)], 0, 0));
        assert_eq!(recorder.history(Some(QueueId(1))).backlog, Vec::from_iter(41..=100));
    }
}
