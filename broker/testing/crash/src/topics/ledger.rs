//! What one subscription received, against what it was due.

use std::collections::{BTreeMap, BTreeSet};

use cmq_harness::ledger::Finding;

/// Fewer message groups than publishers, so that publishes to one group race.
const GROUPS: u64 = 3;

pub(super) fn group_of(number: u64) -> u64 {
    number % GROUPS
}

#[derive(Default)]
pub(super) struct Deliveries {
    target: &'static str,
    received: BTreeSet<u64>,
    /// The same, in the order of their first arrival.
    in_order: Vec<u64>,
    /// Those that the present queue of this name has held.
    in_queue: BTreeSet<u64>,
    duplicates: Vec<u64>,
    unreadable: Vec<String>,
}

impl Deliveries {
    pub(super) fn new(target: &'static str) -> Self {
        Self { target, ..Self::default() }
    }

    /// The target is created anew. It cannot know what a killed dispatcher had already stored in the former queue.
    pub(super) fn begin_queue(&mut self) {
        self.in_queue.clear();
    }

    pub(super) fn record(&mut self, body: &str, is_redelivery: bool) {
        let Ok(number) = body.parse() else { return self.unreadable.push(body.to_owned()) };
        if self.received.insert(number) {
            self.in_order.push(number);
        }
        if !self.in_queue.insert(number) && !is_redelivery {
            self.duplicates.push(number);
        }
    }

    /// Violations of at-least-once delivery and of the filter.
    pub(super) fn findings(&self, due: impl Iterator<Item = u64>) -> Vec<(Finding, String)> {
        let due: BTreeSet<u64> = due.collect();
        let lost = |number| (Finding::Lost, format!("publish {number} did not reach {}", self.target));
        let invented = |body| (Finding::Invented, format!("{} received {body:?}", self.target));
        let unexpected = self.received.difference(&due).map(u64::to_string).chain(self.unreadable.clone());
        due.difference(&self.received).map(lost).chain(unexpected.map(invented)).collect()
    }

    /// Duplicates in a FIFO target, and groups whose order is not that of an `other` target or of a publisher. `publishers` has the
    /// publisher of each number.
    pub(super) fn fifo_findings(&self, other: &Self, publishers: &[usize]) -> Vec<(Finding, String)> {
        let target = self.target;
        let twice = |number| (Finding::CameBack, format!("{target} stored publish {number} twice"));
        let mut findings = Vec::from_iter(self.duplicates.iter().map(twice));
        for group in (0..GROUPS).filter(|group| self.order_of(*group).ne(other.order_of(*group))) {
            findings.push((
                Finding::OutOfOrder,
                format!("{target} and {} differ in group {group}", other.target),
            ));
        }
        let mut latest = BTreeMap::new();
        for &number in &self.in_order {
            let previous = latest.insert((publishers.get(number as usize), group_of(number)), number);
            if let Some(later) = previous.filter(|previous| *previous > number) {
                findings.push((Finding::OutOfOrder, format!("{target} received {later} before {number}")));
            }
        }
        findings
    }

    fn order_of(&self, group: u64) -> impl Iterator<Item = &u64> {
        self.in_order.iter().filter(move |number| group_of(**number) == group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `|` begins a new queue, and `'` marks a redelivery.
    fn received(bodies: &str) -> Deliveries {
        let mut deliveries = Deliveries::new("queue");
        for body in bodies.split(' ') {
            match body {
                "|" => deliveries.begin_queue(),
                _ => deliveries.record(body.trim_end_matches('\''), body.ends_with('\'')),
            }
        }
        deliveries
    }

    fn kinds(findings: Vec<(Finding, String)>) -> Vec<Finding> {
        findings.into_iter().map(|(kind, _)| kind).collect()
    }

    #[test]
    fn missing_and_unexpected_messages_are_findings() {
        assert_eq!(kinds(received("3 0 1 1 2").findings(0..4)), []);
        assert_eq!(kinds(received("0 1 3 4").findings(0..4)), [Finding::Lost, Finding::Invented]);
    }

    #[test]
    fn fifo_targets_agree_within_each_group_and_have_no_duplicates() {
        let compare =
            |first, second| kinds(received(first).fifo_findings(&received(second), &[0, 1, 2, 3, 1]));
        assert_eq!(compare("3 0 1 2", "2 3 1 0"), []);
        assert_eq!(compare("3 0 1 2", "0 3 1 2"), [Finding::OutOfOrder]);
        assert_eq!(compare("4 1", "4 1"), [Finding::OutOfOrder], "one publisher sent both");
        assert_eq!(compare("0 3 3", "0 3"), [Finding::CameBack]);
        assert_eq!(compare("0 0' | 0 3", "0 3"), []);
    }
}
