//! What a run with three brokers did and found, as tables for people.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use cmq_harness::ledger::{Event, Finding, Findings};
use cmq_harness::session::Book;
use cmq_harness::tally::Tally;

use super::Harm;
use super::groups::Totals;
use crate::report::{Expectation, Outcome, median_and_longest, show};

/// The longest time without an acknowledged send during a fault, or before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Gap {
    pub(super) time: Duration,
    /// Of the machine's disk, during the same fault.
    pub(super) slowest_sync: Duration,
}

/// What a run did and found.
#[derive(Debug, Default)]
pub struct Report {
    seed: u64,
    /// One for each fault of a kind, and without one before each fault.
    gaps: BTreeMap<Option<Harm>, Vec<Gap>>,
    restarts: Vec<Duration>,
    recovery_kills: u32,
    bytes_lost: u64,
    groups: Option<Totals>,
    is_drained: bool,
    elapsed: Duration,
    totals: Tally<Event>,
    findings: Findings,
}

impl Report {
    pub(super) fn new(seed: u64) -> Report {
        Report { seed, ..Report::default() }
    }

    pub(super) fn gap(&mut self, fault: Option<Harm>, gap: Gap) {
        self.gaps.entry(fault).or_default().push(gap);
    }

    pub(super) fn restarted(&mut self, after: Duration) {
        self.restarts.push(after);
    }

    pub(super) fn killed(&mut self, is_recovering: bool, bytes_lost: u64) {
        self.recovery_kills += u32::from(is_recovering);
        self.bytes_lost += bytes_lost;
    }

    pub(super) fn groups(&mut self, totals: Option<Totals>) {
        self.groups = totals;
    }

    pub(super) fn drained(&mut self) {
        self.is_drained = true;
    }

    pub(super) fn usual_restart(&self) -> Duration {
        median_and_longest(&self.restarts).0
    }

    pub(super) fn close(&mut self, book: &Book) {
        self.elapsed = book.now();
        self.totals = book.totals();
        self.findings = book.findings();
    }
}

impl Outcome for Report {
    fn meets(&self, expectation: Expectation) -> bool {
        match expectation {
            Expectation::Sound => self.is_drained && self.findings.counts.total() == 0,
            // Brokers that find their data gone refuse to serve.
            Expectation::Loss => {
                let is_down = self.findings.counts.get(Finding::NotServing) > 0 && self.bytes_lost > 0;
                self.findings.have_loss() || is_down
            }
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "| longest time without an acknowledged send | times | median | maximum | slowest sync then |"
        )?;
        writeln!(f, "|---|--:|--:|--:|--:|")?;
        for (fault, gaps) in &self.gaps {
            let (median, longest) = median_and_longest(gaps);
            let name = fault.map_or("no fault".to_owned(), |fault| fault.to_string());
            let [median, time, sync] =
                [median.time, longest.time, longest.slowest_sync].map(|time| time.as_secs_f64());
            writeln!(f, "| {name} | {} | {median:.2} s | {time:.2} s | {sync:.2} s |", gaps.len())?;
        }
        let (median, slowest) = median_and_longest(&self.restarts);
        writeln!(f, "\n| what | how many |\n|---|--:|")?;
        writeln!(f, "| seed | {} |", self.seed)?;
        writeln!(f, "| kills during recovery | {} |", self.recovery_kills)?;
        writeln!(f, "| ready after a restart, median and slowest | {median:.0?}, {slowest:.0?} |")?;
        writeln!(f, "| unsynced bytes lost | {} |", self.bytes_lost)?;
        if let Some(groups) = &self.groups {
            writeln!(f, "| FIFO queue: messages | {groups} |")?;
        }
        writeln!(f, "| drained to the end | {} |", if self.is_drained { "yes" } else { "no" })?;
        writeln!(f, "| run time | {:.0?} |", self.elapsed)?;
        writeln!(f, "| findings | {} |", self.findings.counts.total())?;
        show(f, &self.totals, &self.findings)
    }
}
