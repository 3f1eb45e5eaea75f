//! What a run did and found, as a table for people.

use std::fmt;
use std::time::Duration;

use cmq_harness::ledger::{Event, Finding, Findings};
use cmq_harness::session::Book;
use cmq_harness::tally::Tally;

use crate::forgetfs::Forgotten;
use crate::topics;

/// A restart takes about this long before one was measured.
const USUAL_RESTART: Duration = Duration::from_millis(200);

/// What every loop reports.
#[derive(Debug, Default)]
pub(crate) struct Summary {
    seed: u64,
    /// How long brokers took to be ready again.
    pub(crate) restarts: Vec<Duration>,
    pub(crate) recovery_kills: u32,
    pub(crate) is_drained: bool,
    pub(crate) topics: Option<topics::Totals>,
    elapsed: Duration,
    totals: Tally<Event>,
    pub(crate) findings: Findings,
}

/// What a run of the kill loop did and found.
#[derive(Debug, Default)]
pub struct Report {
    pub(crate) summary: Summary,
    kills: u32,
    pub(crate) rewrite_kills: u32,
    acknowledged: u64,
    acknowledged_least: Option<u64>,
    power_cuts: u32,
    forgotten: Forgotten,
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

impl Summary {
    /// Takes over what the ledgers say at the end.
    pub(crate) fn close(&mut self, book: &Book, seed: u64) {
        self.seed = seed;
        self.elapsed = book.now();
        self.totals = book.totals();
        self.findings = book.findings();
    }

    pub(crate) fn is_sound(&self) -> bool {
        self.is_drained && self.findings.counts.total() == 0
    }

    /// Whether the run ended early because a broker did not serve.
    pub(crate) fn stayed_down(&self) -> bool {
        !self.is_drained && self.findings.counts.get(Finding::NotServing) > 0
    }
}

/// The last rows of a report's table, and the first findings in words.
impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(topics) = &self.topics {
            write!(f, "{topics}")?;
        }
        let (median, slowest) = median_and_longest(&self.restarts);
        writeln!(f, "| kills during recovery | {} |", self.recovery_kills)?;
        writeln!(f, "| ready after a restart, median and slowest | {median:.0?}, {slowest:.0?} |")?;
        writeln!(f, "| seed | {} |", self.seed)?;
        writeln!(f, "| drained to the end | {} |", if self.is_drained { "yes" } else { "no" })?;
        writeln!(f, "| run time | {:.0?} |", self.elapsed)?;
        writeln!(f, "| findings | {} |", self.findings.counts.total())?;
        for (event, count) in self.totals.iter() {
            writeln!(f, "| messages: {event:?} | {count} |")?;
        }
        for (finding, count) in self.findings.counts.iter() {
            writeln!(f, "| finding: {finding:?} | {count} |")?;
        }
        for (finding, text) in self.findings.shown() {
            writeln!(f, "\n{finding:?}: {text}")?;
        }
        Ok(())
    }
}

impl Report {
    pub(crate) fn killed(&mut self, acknowledged: u64, forgotten: Option<Forgotten>) {
        self.kills += 1;
        self.acknowledged += acknowledged;
        self.acknowledged_least =
            Some(self.acknowledged_least.map_or(acknowledged, |least| least.min(acknowledged)));
        self.power_cut(forgotten);
    }

    pub(crate) fn killed_in_recovery(&mut self, forgotten: Option<Forgotten>) {
        self.summary.recovery_kills += 1;
        self.power_cut(forgotten);
    }

    pub(crate) fn usual_restart(&self) -> Duration {
        self.summary.restarts.last().copied().unwrap_or(USUAL_RESTART)
    }

    /// One line with the sums so far.
    pub(crate) fn progress(&self, book: &Book) -> String {
        let totals = book.totals();
        format!(
            "kill {} (+{} in recovery): {} acknowledged, {} sent, {} deleted, {} findings, {} unsynced bytes lost",
            self.kills,
            self.summary.recovery_kills,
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
        self.forgotten.files += forgotten.files;
        self.forgotten.bytes += forgotten.bytes;
        self.forgotten.names += forgotten.names;
    }
}

impl Outcome for Report {
    fn meets(&self, expectation: Expectation) -> bool {
        match expectation {
            Expectation::Sound => self.summary.is_sound(),
            Expectation::Loss => self.summary.findings.have_loss(),
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let least = self.acknowledged_least.unwrap_or_default();
        let Forgotten { bytes, names, .. } = self.forgotten;
        writeln!(f, "| what | how many |\n|---|--:|")?;
        writeln!(f, "| sends and deletes acknowledged | {} |", self.acknowledged)?;
        writeln!(f, "| of these between two kills, at least | {least} |")?;
        writeln!(f, "| power cuts | {} |", self.power_cuts)?;
        writeln!(f, "| unsynced bytes lost, changes of names undone | {bytes}, {names} |")?;
        writeln!(f, "| kills under load | {} |", self.kills)?;
        writeln!(f, "| of these during a rewrite of tables | {} |", self.rewrite_kills)?;
        write!(f, "{}", self.summary)
    }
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
