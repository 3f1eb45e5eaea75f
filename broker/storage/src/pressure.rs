//! Figures about the store for the metrics, and for those who decide whether to slow down.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// One look at the store. All sizes in bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StorePressure {
    /// Sorted runs of tables of each tree (log, state, meta) that wait to be merged. At 8 the mover merges them first.
    pub table_runs: [usize; 3],
    /// Compactions that run now.
    pub active_compactions: usize,
    /// Bytes in the block cache.
    pub block_cache_bytes: u64,
    /// Rows in the log whose newest version is not in the tables yet.
    pub log_rows: usize,
    /// Segments of the log that are in use.
    pub log_segments: usize,
    /// Bytes of all segments on disk.
    pub log_bytes: u64,
    /// Bytes of log and tables.
    pub disk_bytes: u64,
    /// Free bytes of the volume at the last look.
    pub free_bytes: u64,
    /// Free bytes below which sends are refused.
    pub reserve_bytes: u64,
    /// Number of the newest durable batch.
    pub durable_batch: u64,
    /// Microseconds of commits: write, sync and the update of the index.
    pub commit_micros: HistogramFigures,
    /// Batches that shared a commit.
    pub commit_batches: HistogramFigures,
    /// Bytes of keys and values a commit.
    pub commit_bytes: HistogramFigures,
    /// Commits that had to wait until rows were moved to the tables.
    pub commits_held_back: u64,
    /// Rows that were moved from the log to the tables.
    pub moved_rows: u64,
    /// Compactions that were forced to win space back.
    pub forced_compactions: u64,
    /// Passes of the scrub that have ended.
    pub scrubs: u64,
    /// Bytes that the scrub has read.
    pub scrubbed_bytes: u64,
}

/// What a histogram held at one moment, in the form that Prometheus takes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HistogramFigures {
    /// Upper bounds, ascending.
    pub bounds: &'static [u64],
    /// Observations at or below each bound and above the one before it; one more for what lies above all.
    pub counts: Vec<u64>,
    /// Sum of all observations, in the unit of the bounds.
    pub sum: u64,
}

impl HistogramFigures {
    /// Number of observations.
    pub fn count(&self) -> u64 {
        self.counts.iter().sum()
    }
}

/// Bounds for the time of a commit, in microseconds.
const MICROSECONDS: &[u64] = &[
    50, 100, 200, 400, 800, 1_600, 3_200, 6_400, 12_800, 25_600, 51_200, 102_400, 204_800, 409_600,
    1_000_000, 5_000_000,
];
const BATCHES: &[u64] = &[1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024];
const BYTES: &[u64] = &[256, 1024, 4096, 16_384, 65_536, 262_144, 1_048_576, 4_194_304, 16_777_216];

/// Counts that any thread may add to.
#[derive(Debug)]
pub struct Histogram {
    bounds: &'static [u64],
    counts: Box<[AtomicU64]>,
    sum: AtomicU64,
}

impl Histogram {
    /// An empty histogram with these upper bounds, in ascending order.
    pub fn new(bounds: &'static [u64]) -> Self {
        let counts = (0..=bounds.len()).map(|_| AtomicU64::new(0)).collect();
        Self { bounds, counts, sum: AtomicU64::new(0) }
    }

    /// Counts one value.
    pub fn observe(&self, value: u64) {
        let bucket = self.bounds.partition_point(|bound| *bound < value);
        self.counts[bucket].fetch_add(1, Ordering::Relaxed);
        self.sum.fetch_add(value, Ordering::Relaxed);
    }

    /// The counts so far.
    pub fn figures(&self) -> HistogramFigures {
        HistogramFigures {
            bounds: self.bounds,
            counts: self.counts.iter().map(|count| count.load(Ordering::Relaxed)).collect(),
            sum: self.sum.load(Ordering::Relaxed),
        }
    }
}

/// What the threads of the store count.
#[derive(Debug)]
pub(super) struct Counters {
    micros: Histogram,
    batches: Histogram,
    bytes: Histogram,
    held_back: AtomicU64,
    forced_compactions: AtomicU64,
    moved: AtomicU64,
    scrubs: AtomicU64,
    scrubbed_bytes: AtomicU64,
}

impl Counters {
    pub(super) fn new() -> Self {
        Self {
            micros: Histogram::new(MICROSECONDS),
            batches: Histogram::new(BATCHES),
            bytes: Histogram::new(BYTES),
            held_back: AtomicU64::new(0),
            forced_compactions: AtomicU64::new(0),
            moved: AtomicU64::new(0),
            scrubs: AtomicU64::new(0),
            scrubbed_bytes: AtomicU64::new(0),
        }
    }

    pub(super) fn committed(&self, took: Duration, batches: usize, bytes: usize) {
        self.micros.observe(u64::try_from(took.as_micros()).unwrap_or(u64::MAX));
        self.batches.observe(batches as u64);
        self.bytes.observe(bytes as u64);
    }

    /// Bytes that were committed since the store was opened.
    pub(super) fn committed_bytes(&self) -> u64 {
        self.bytes.sum.load(Ordering::Relaxed)
    }

    pub(super) fn moved(&self, rows: usize) {
        self.moved.fetch_add(rows as u64, Ordering::Relaxed);
    }

    pub(super) fn held_back(&self) {
        self.held_back.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn forced_compaction(&self) {
        self.forced_compactions.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn scrubbed(&self, bytes: usize) {
        self.scrubbed_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(super) fn scrub_ended(&self) {
        self.scrubs.fetch_add(1, Ordering::Release);
    }

    pub(super) fn fill(&self, pressure: &mut StorePressure) {
        pressure.commit_micros = self.micros.figures();
        pressure.commit_batches = self.batches.figures();
        pressure.commit_bytes = self.bytes.figures();
        pressure.commits_held_back = self.held_back.load(Ordering::Relaxed);
        pressure.scrubs = self.scrubs.load(Ordering::Acquire);
        pressure.scrubbed_bytes = self.scrubbed_bytes.load(Ordering::Relaxed);
        pressure.moved_rows = self.moved.load(Ordering::Relaxed);
        pressure.forced_compactions = self.forced_compactions.load(Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn observations_land_in_the_bucket_whose_bound_holds_them() {
        let histogram = Histogram::new(&[10, 20]);
        for value in [0, 10, 11, 20, 21, 1000] {
            histogram.observe(value);
        }
        let figures = histogram.figures();
        assert_eq!((figures.counts.as_slice(), figures.sum, figures.count()), (&[2, 2, 2][..], 1062, 6));
    }
}
