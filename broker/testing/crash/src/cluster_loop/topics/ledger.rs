//! What one subscription received, against what it was due.

use std::collections::BTreeSet;

use cmq_harness::ledger::Finding;

/// Fewer message groups than publishers, so that publishes to one group race.
const GROUPS: u64 = 3;

pub(super) fn group_of(number: u64) -> u64 {
    number % GROUPS
}

pub(super) struct Deliveries {
    target: &'static str,
    due: BTreeSet<u64>,
    missing: BTreeSet<u64>,
    in_order: Vec<u64>,
    unexpected: Vec<String>,
}

impl Deliveries {
    pub(super) fn new(target: &'static str, due: impl Iterator<Item = u64>) -> Self {
        let due: BTreeSet<u64> = due.collect();
        Self { target, missing: due.clone(), due, in_order: Vec::new(), unexpected: Vec::new() }
    }

    pub(super) fn record(&mut self, body: &str) {
        match body.parse() {
            Ok(number) if self.due.contains(&number) => {
                self.missing.remove(&number);
                self.in_order.push(number);
            }
            _ => self.unexpected.push(body.to_owned()),
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.missing.is_empty()
    }

    /// Violations of at-least-once delivery and of the filter.
    pub(super) fn findings(&self) -> impl Iterator<Item = (Finding, String)> {
        let lost = |number| (Finding::Lost, format!("publish {number} did not reach {}", self.target));
        let unexpected = |body| (Finding::Invented, format!("{} received {body:?}", self.target));
        self.missing.iter().map(lost).chain(self.unexpected.iter().map(unexpected))
    }

    /// Duplicates in either of two FIFO targets, and groups whose order differs between them.
    pub(super) fn fifo_findings(&self, other: &Self) -> Vec<(Finding, String)> {
        let mut findings = Vec::new();
        for Self { target, due, missing, in_order, .. } in [self, other] {
            let duplicates = in_order.len() + missing.len() - due.len();
            if duplicates > 0 {
                findings.push((Finding::CameBack, format!("{target} has {duplicates} duplicates")));
            }
        }
        for group in (0..GROUPS).filter(|group| self.order_of(*group).ne(other.order_of(*group))) {
            findings.push((
                Finding::OutOfOrder,
                format!("{} and {} differ in group {group}", self.target, other.target),
            ));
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

    fn received(bodies: &str) -> Deliveries {
        let mut deliveries = Deliveries::new("queue", 0..4);
        bodies.split(' ').for_each(|body| deliveries.record(body));
        deliveries
    }

    fn kinds(findings: impl IntoIterator<Item = (Finding, String)>) -> Vec<Finding> {
        findings.into_iter().map(|(kind, _)| kind).collect()
    }

    #[test]
    fn missing_and_unexpected_messages_are_findings() {
        assert_eq!(kinds(received("3 0 1 1 2").findings()), []);
        assert_eq!(kinds(received("0 1 3 4").findings()), [Finding::Lost, Finding::Invented]);
    }

    #[test]
    fn fifo_targets_agree_within_each_group_and_have_no_duplicates() {
        let compare = |first, second| kinds(received(first).fifo_findings(&received(second)));
        assert_eq!(compare("3 0 1 2", "2 3 1 0"), []);
        assert_eq!(compare("3 0 1 2", "0 3 1 2"), [Finding::OutOfOrder]);
        assert_eq!(compare("0 1 2 3 3", "0 1 2 3 3"), [Finding::CameBack; 2]);
    }
}
