//! What a run did and found, as a table for people.

use std::fmt;
use std::time::{Duration, Instant};

use cmq_harness::ledger::{Event, Finding, Findings};
use cmq_harness::session::Book;
use cmq_harness::tally::Tally;

use crate::forgetfs::Forgotten;

/// A restart takes about this long before one was measured.
const USUAL_RESTART: Duration = Duration::from_millis(200);

/// What a run did and found.
#[derive(Debug)]
pub struct Report {
    seed: u64,
    began: Instant,
    elapsed: Duration,
    kills: u32,
    recovery_kills: u32,
    acknowledged: u64,
    acknowledged_least: Option<u64>,
    restarts: Vec<Duration>,
    power_cuts: u32,
    forgotten: Forgotten,
    forgotten_last: Forgotten,
    is_drained: bool,
    totals: Tally<Event>,
    findings: Findings,
}

/// What a run should show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expectation {
    /// Nothing acknowledged is lost, and nothing else is wrong.
    Sound,
    /// Something acknowledged is lost, or the broker itself found that its data is gone and refused to serve.
    Loss,
}

/// What a loop did and found, to be printed.
pub trait Outcome: fmt::Display {
    /// Whether the run showed what it should.
    fn meets(&self, expectation: Expectation) -> bool;
}

impl Report {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            seed,
            began: Instant::now(),
            elapsed: Duration::ZERO,
            kills: 0,
            recovery_kills: 0,
            acknowledged: 0,
            acknowledged_least: None,
            restarts: Vec::new(),
            power_cuts: 0,
            forgotten: Forgotten::default(),
            forgotten_last: Forgotten::default(),
            is_drained: false,
            totals: Tally::default(),
            findings: Findings::default(),
        }
    }

    /// Kills under load.
    pub fn kills(&self) -> u32 {
        self.kills
    }

    /// Sums over the run.
    pub fn totals(&self) -> &Tally<Event> {
        &self.totals
    }

    /// What the power cuts took, in all.
    pub fn forgotten(&self) -> Forgotten {
        self.forgotten
    }

    /// Whether the broker, once it had served, did not come up after a power cut that took something.
    fn refused_to_serve(&self) -> bool {
        let is_down = self.findings.counts.get(Finding::NotServing) > 0;
        is_down && !self.is_drained && self.acknowledged > 0 && self.forgotten_last.bytes > 0
    }

    pub(crate) fn restarted(&mut self, after: Duration) {
        self.restarts.push(after);
    }

    pub(crate) fn killed(&mut self, acknowledged: u64, forgotten: Option<Forgotten>) {
        self.kills += 1;
        self.acknowledged += acknowledged;
        self.acknowledged_least =
            Some(self.acknowledged_least.map_or(acknowledged, |least| least.min(acknowledged)));
        self.power_cut(forgotten);
    }

    pub(crate) fn killed_in_recovery(&mut self, forgotten: Option<Forgotten>) {
        self.recovery_kills += 1;
        self.power_cut(forgotten);
    }

    pub(crate) fn drained(&mut self) {
        self.is_drained = true;
    }

    pub(crate) fn usual_restart(&self) -> Duration {
        self.restarts.last().copied().unwrap_or(USUAL_RESTART)
    }

    pub(crate) fn close(&mut self, book: &Book) {
        self.elapsed = self.began.elapsed();
        self.totals = book.totals();
        self.findings = book.findings();
    }

    /// One line with the sums so far.
    pub(crate) fn progress(&self, book: &Book) -> String {
        let totals = book.totals();
        format!(
            "kill {} (+{} in recovery): {} acknowledged, {} sent, {} deleted, {} findings, {} unsynced bytes lost",
            self.kills,
            self.recovery_kills,
            self.acknowledged,
            totals.get(Event::Sent),
            totals.get(Event::Deleted),
            book.findings().counts.total(),
            self.forgotten.bytes,
        )
    }

    fn power_cut(&mut self, forgotten: Option<Forgotten>) {
        let Some(forgotten) = forgotten else { return };
        self.power_cuts += 1;
        // A kill during recovery may find nothing unsynced; what the cut before it took still counts.
        if forgotten.bytes > 0 {
            self.forgotten_last = forgotten;
        }
        self.forgotten.files += forgotten.files;
        self.forgotten.bytes += forgotten.bytes;
        self.forgotten.names += forgotten.names;
    }

    fn rows(&self) -> Vec<(&'static str, String)> {
        let (median, slowest) = median_and_longest(&self.restarts);
        let (cuts, forgotten) = (self.power_cuts, self.forgotten);
        vec![
            ("seed", self.seed.to_string()),
            ("kills under load", self.kills.to_string()),
            ("kills during recovery", self.recovery_kills.to_string()),
            ("sends and deletes acknowledged", self.acknowledged.to_string()),
            ("of these between two kills, at least", self.acknowledged_least.unwrap_or_default().to_string()),
            ("ready after a restart, median and slowest", format!("{median:.0?}, {slowest:.0?}")),
            ("power cuts", cuts.to_string()),
            (
                "unsynced bytes lost, changes of names undone",
                format!("{}, {}", forgotten.bytes, forgotten.names),
            ),
            ("drained to the end", if self.is_drained { "yes" } else { "no" }.to_owned()),
            ("run time", format!("{:.0?}", self.elapsed)),
            ("findings", self.findings.counts.total().to_string()),
        ]
    }
}

impl Outcome for Report {
    fn meets(&self, expectation: Expectation) -> bool {
        match expectation {
            Expectation::Sound => self.is_drained && self.findings.counts.total() == 0,
            Expectation::Loss => self.findings.have_loss() || self.refused_to_serve(),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "| what | how many |")?;
        writeln!(f, "|---|--:|")?;
        for (name, value) in self.rows() {
            writeln!(f, "| {name} | {value} |")?;
        }
        show(f, &self.totals, &self.findings)
    }
}

/// The rows of messages and findings, and the first findings in words.
pub(crate) fn show(f: &mut fmt::Formatter<'_>, totals: &Tally<Event>, findings: &Findings) -> fmt::Result {
    for (event, count) in totals.iter() {
        writeln!(f, "| messages: {event:?} | {count} |")?;
    }
    for (finding, count) in findings.counts.iter() {
        writeln!(f, "| finding: {finding:?} | {count} |")?;
    }
    for (finding, text) in findings.shown() {
        writeln!(f, "\n{finding:?}: {text}")?;
    }
    Ok(())
}

/// Median and maximum.
pub(crate) fn median_and_longest<T: Copy + Default + Ord>(times: &[T]) -> (T, T) {
    let mut times = times.to_vec();
    times.sort();
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    (median, times.last().copied().unwrap_or_default())
}

/// Sends and deletes acknowledged so far.
pub(crate) fn acknowledged(book: &Book) -> u64 {
    let totals = book.totals();
    totals.get(Event::Sent) + totals.get(Event::Deleted)
}
