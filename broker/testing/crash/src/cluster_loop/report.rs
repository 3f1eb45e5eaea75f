//! What a run with three brokers did and found, as tables for people.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use super::Harm;
use super::groups::Totals;
use crate::report::{Expectation, Outcome, Summary, median_and_longest};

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
    pub(super) summary: Summary,
    /// One for each fault of a kind, and without one before each fault.
    gaps: BTreeMap<Option<Harm>, Vec<Gap>>,
    pub(super) bytes_lost: u64,
    pub(super) groups: Option<Totals>,
}

impl Report {
    pub(super) fn gap(&mut self, fault: Option<Harm>, gap: Gap) {
        self.gaps.entry(fault).or_default().push(gap);
    }

    pub(super) fn usual_restart(&self) -> Duration {
        median_and_longest(&self.summary.restarts).0
    }
}

impl Outcome for Report {
    fn meets(&self, expectation: Expectation) -> bool {
        let summary = &self.summary;
        match expectation {
            Expectation::Sound => summary.is_sound(),
            // Brokers that find their data gone refuse to serve.
            Expectation::Loss => {
                summary.findings.have_loss() || (summary.stayed_down() && self.bytes_lost > 0)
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
        writeln!(f, "\n| what | how many |\n|---|--:|")?;
        writeln!(f, "| unsynced bytes lost | {} |", self.bytes_lost)?;
        if let Some(groups) = &self.groups {
            writeln!(f, "| FIFO queue: messages | {groups} |")?;
        }
        write!(f, "{}", self.summary)
    }
}

#[cfg(test)]
mod tests {
    use cmq_harness::ledger::Finding;

    use super::*;

    #[test]
    fn a_long_gap_is_no_loss() {
        let mut report = Report { bytes_lost: 1, ..Report::default() };
        report.summary.findings.add(Finding::NotServing, String::new());
        assert!(report.meets(Expectation::Loss), "the brokers never served again");
        report.summary.is_drained = true;
        assert!(!report.meets(Expectation::Loss));
    }
}
