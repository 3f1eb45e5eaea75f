//! The last hour and the last day of each queue, in memory: about 2 KB for a busy queue. No clock, no I/O.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::Duration;

use cmq_admin::History;
use cmq_admin::triage::{Mark, MarkedHistory};
use cmq_engine::attributes::QueueId;
use cmq_engine::outcome::Totals;

use super::series::{Column, Point, Series};
use super::{QueueStats, stored};

/// The time between two samples.
pub(super) const STEP: Duration = Duration::from_millis(STEP_MS);
const STEP_MS: u64 = 60_000;
const MARKED: [(Column, &str); 3] =
    [(Column::Expired, "expired"), (Column::DeadLettered, "dead_lettered"), (Column::Purges, "purged")];

/// How far a history reaches back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Span {
    /// A point a minute.
    Hour,
    /// A point every ten minutes.
    Day,
}

impl Span {
    const ALL: [Self; 2] = [Self::Hour, Self::Day];

    fn samples_per_point(self) -> usize {
        if self == Self::Hour { 1 } else { 10 }
    }

    fn points_max(self) -> usize {
        if self == Self::Hour { 60 } else { 144 }
    }

    fn samples_max(self) -> usize {
        self.points_max() * self.samples_per_point()
    }
}

/// One look at queues and shards.
#[derive(Debug, Default)]
pub(super) struct Sample {
    pub(super) queues: Vec<Reading>,
    /// By dead-letter queue: subscriptions, each with the number of dead letters that it ever had.
    pub(super) dead_letters: HashMap<Option<QueueId>, Vec<(QueueId, u64)>>,
    /// The term of each shard; None while it has no leader.
    pub(super) terms: Vec<Option<u64>>,
    /// By the clock of queues.
    pub(super) now_ms: u64,
    pub(super) wall_ms: u64,
}

/// One queue in a sample.
#[derive(Debug)]
pub(super) struct Reading {
    pub(super) id: QueueId,
    pub(super) stats: QueueStats,
    pub(super) epoch: u32,
    pub(super) purged_ms: Option<u64>,
}

/// For each [`Span`], the finished points and the one that is being summed up.
#[derive(Debug, Default)]
struct Track([(Series, Point); 2]);

impl Track {
    fn push(&mut self, point: Point, samples: usize) {
        for (span, (series, open)) in Span::ALL.into_iter().zip(&mut self.0) {
            *open = open.then(point);
            if samples.is_multiple_of(span.samples_per_point()) {
                series.push(std::mem::take(open), span.points_max());
            }
        }
    }
}

#[derive(Debug, Default)]
struct Recorded {
    /// The counters at the last sample.
    before: (Totals, u32),
    track: Track,
    /// The number of its last sample with a mark. Most queues have none, and need not be unpacked to find marks.
    marked_at: Option<usize>,
}

#[derive(Debug, Default)]
pub(super) struct Recorder {
    queues: HashMap<QueueId, Recorded>,
    all: Track,
    /// The dead letters of each subscription at the last sample.
    dead_letters: HashMap<QueueId, u64>,
    /// The last term in which each shard was seen with a leader.
    terms: Vec<Option<u64>>,
    /// The numbers of the samples that found new leaders, each with the number of those shards.
    elections: VecDeque<(usize, usize)>,
    /// Without the baseline.
    samples: usize,
    /// The clock of queues and the wall clock at the baseline.
    since_ms: Option<(u64, u64)>,
    /// The wall clock at the last sample.
    end_ms: u64,
}

impl Recorder {
    /// Adds a sample of all queues. The first one is only a baseline, because its counters include the replay of the log.
    pub(super) fn add(&mut self, sample: &Sample) {
        self.samples += usize::from(self.since_ms.is_some());
        let (mut queues, mut sum) = (HashMap::with_capacity(sample.queues.len()), Point::default());
        for reading in &sample.queues {
            let point = self.point(reading, sample);
            let mut queue = self.queues.remove(&reading.id).unwrap_or_default();
            queue.before = (reading.stats.totals, reading.epoch);
            queue.track.push(point, self.samples);
            if MARKED.iter().any(|(column, _)| point.get(*column) > 0) {
                queue.marked_at = Some(self.samples);
            }
            queues.insert(reading.id, queue);
            sum = sum.plus(point);
        }
        self.all.push(sum, self.samples);
        self.dead_letters = sample.dead_letters.values().flatten().copied().collect();
        self.elections.push_back((self.samples, self.new_leaders(sample)));
        self.elections.retain(|(at, shards)| *shards > 0 && self.samples - at < Span::Day.samples_max());
        self.terms.resize(sample.terms.len(), None);
        self.terms.iter_mut().zip(&sample.terms).for_each(|(known, term)| *known = term.or(*known));
        self.since_ms.get_or_insert((sample.now_ms, sample.wall_ms));
        (self.queues, self.end_ms) = (queues, sample.wall_ms);
    }

    /// What happened to a queue since the last sample.
    fn point(&self, reading: &Reading, sample: &Sample) -> Point {
        let Some((since_ms, _)) = self.since_ms else { return Point::default() };
        let (before, epoch) = self.queues.get(&reading.id).map(|queue| queue.before).unwrap_or_default();
        let QueueStats { counts, totals, .. } = &reading.stats;
        let subscriptions = sample.dead_letters.get(&Some(reading.id)).into_iter().flatten();
        let arrived =
            subscriptions.map(|(id, count)| count.saturating_sub(*self.dead_letters.get(id).unwrap_or(&0)));
        let columns = [
            stored(counts),
            sample.now_ms.saturating_sub(counts.waiting_since_ms.unwrap_or(sample.now_ms)) / 1_000,
            totals.sent.saturating_sub(before.sent),
            totals.received.saturating_sub(before.received),
            totals.deleted.saturating_sub(before.deleted),
            totals.expired.saturating_sub(before.expired),
            totals.dead_lettered.saturating_sub(before.dead_lettered) + arrived.sum::<u64>(),
            // A broker that catches up learns of old purges too.
            if reading.purged_ms < Some(since_ms) { 0 } else { reading.epoch.saturating_sub(epoch).into() },
        ];
        Point(columns.map(|number| u32::try_from(number).unwrap_or(u32::MAX)))
    }

    fn new_leaders(&self, sample: &Sample) -> usize {
        self.terms.iter().zip(&sample.terms).filter(|(known, term)| known.is_some() && term > known).count()
    }

    /// The [`Recorder::history`] of `queues`, with the [`Recorder::marks`] up to `now`.
    pub(super) fn marked_history(
        &self,
        queues: Option<&[QueueId]>,
        now: &Sample,
        span: Span,
        name_of: impl Fn(QueueId) -> Option<String>,
    ) -> MarkedHistory {
        let span = self.span_for(span);
        MarkedHistory {
            samples: self.history(queues, span),
            since_ms: self.since_ms.map_or(now.wall_ms, |(_, wall_ms)| wall_ms),
            marks: self.marks(now, span, name_of),
        }
    }

    /// The finest span that has all that is known of `wanted`.
    fn span_for(&self, wanted: Span) -> Span {
        if self.samples <= Span::Hour.samples_max() { Span::Hour } else { wanted }
    }

    /// The sum of some queues, or of all that existed at each time.
    pub(super) fn history(&self, queues: Option<&[QueueId]>, span: Span) -> History {
        let tracks = queues.map_or(vec![&self.all], |queues| {
            queues.iter().filter_map(|id| Some(&self.queues.get(id)?.track)).collect()
        });
        let mut sums = vec![Point::default(); span.points_max().min(self.samples / span.samples_per_point())];
        for (newer, point) in tracks.into_iter().flat_map(|track| track.0[span as usize].0.points()) {
            sums[newer] = sums[newer].plus(point);
        }
        let column = |column| sums.iter().rev().map(|point| point.get(column)).collect();
        History {
            step_ms: STEP_MS * span.samples_per_point() as u64,
            end_ms: self.point_ms(span, 0),
            backlog: column(Column::Backlog),
            oldest_age_seconds: column(Column::OldestAgeSeconds),
            sent: column(Column::Sent),
            received: column(Column::Received),
            deleted: column(Column::Deleted),
        }
    }

    /// The marks of the queues in `now`, with what has happened since the last point.
    fn marks(&self, now: &Sample, span: Span, name_of: impl Fn(QueueId) -> Option<String>) -> Vec<Mark> {
        // By end, start and kind: the count, and the largest part of it with its queue.
        let mut marks: BTreeMap<_, (u64, Option<(u32, QueueId)>)> = BTreeMap::new();
        let now_ms = now.wall_ms.max(self.end_ms);
        for reading in &now.queues {
            let marked = self.queues.get(&reading.id).filter(|queue| {
                queue
                    .marked_at
                    .is_some_and(|at| self.samples - at < span.samples_max() + span.samples_per_point())
            });
            let (series, open) = marked
                .map(|queue| &queue.track.0[span as usize])
                .map(|(series, open)| (series, *open))
                .unzip();
            let past = series.into_iter().flat_map(Series::points);
            let past = past
                .map(|(newer, point)| (self.point_ms(span, newer), self.point_ms(span, newer + 1), point));
            let latest = open.unwrap_or_default().then(self.point(reading, now));
            for (at_ms, from_ms, point) in past.chain([(now_ms, self.point_ms(span, 0), latest)]) {
                for (column, kind) in MARKED.into_iter().filter(|(column, _)| point.get(*column) > 0) {
                    let (count, largest) = marks.entry((at_ms, from_ms, kind)).or_default();
                    *count += u64::from(point.get(column));
                    *largest = Some((point.get(column), reading.id)).max(*largest);
                }
            }
        }
        let past = self.elections.iter().map(|(at, shards)| (self.samples - at, *shards));
        let past = past.filter(|(newer, _)| *newer < span.samples_max()).map(|(newer, shards)| {
            (self.point_ms(Span::Hour, newer), self.point_ms(Span::Hour, newer + 1), shards)
        });
        for (at_ms, from_ms, shards) in past.chain([(now_ms, self.end_ms, self.new_leaders(now))]) {
            marks.insert((at_ms, from_ms, "leader_changed"), (shards as u64, None));
        }
        marks.retain(|_, (count, _)| *count > 0);
        let marks = marks.into_iter().map(|((at_ms, from_ms, kind), (count, largest))| {
            let queue = largest.and_then(|(_, queue)| name_of(queue));
            Mark { kind: kind.into(), from_ms, at_ms, count, queue }
        });
        marks.collect()
    }

    /// The wall clock at the end of the point that has so many newer ones.
    fn point_ms(&self, span: Span, newer: usize) -> u64 {
        let samples = self.samples % span.samples_per_point() + newer * span.samples_per_point();
        self.end_ms.saturating_sub(samples as u64 * STEP_MS)
    }
}
