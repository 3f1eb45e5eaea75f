//! What was done with the messages of each group, and what no FIFO queue does.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use cmq_harness::ledger::{CLOCK_TOLERANCE, Finding, Span};

/// A message whose lease has ended is received again within this time.
const LATE_MAX: Duration = Duration::from_secs(3);

/// What is wrong, in words.
type Wrong = (Finding, String);

/// A message that is there, or may be.
#[derive(Clone, Copy, Debug, Default)]
struct Message {
    /// Its latest receive.
    received: Option<Span>,
    /// A delete was sent, and there is no answer, or none yet.
    is_delete_open: bool,
}

#[derive(Debug, Default)]
struct Group {
    /// The number of the next message that is sent.
    next: u64,
    open: BTreeMap<u64, Message>,
    /// When the answers to deletes were there.
    deleted: HashMap<u64, Duration>,
}

/// The record of a FIFO queue whose messages are numbered within each group.
#[derive(Debug)]
pub(super) struct Record {
    groups: Vec<Group>,
    visibility: Duration,
    pub(super) received: u64,
}

impl Record {
    pub(super) fn new(groups: usize, visibility: Duration) -> Record {
        let groups = std::iter::repeat_with(Group::default).take(groups).collect();
        Record { groups, visibility, received: 0 }
    }

    /// Messages that are there, or may be.
    pub(super) fn open(&self) -> usize {
        self.groups.iter().map(|group| group.open.len()).sum()
    }

    /// Whether nothing can come any more. A message whose delete had no answer comes again when its lease ends, or never.
    pub(super) fn is_over(&self, now: Duration) -> bool {
        let is_gone = |message: &Message| {
            let leased_until =
                message.received.map_or(Duration::MAX, |received| received.end + self.visibility);
            message.is_delete_open && leased_until.saturating_add(LATE_MAX) < now
        };
        self.groups.iter().all(|group| group.open.values().all(is_gone))
    }

    /// Messages that were sent, each once.
    pub(super) fn sent(&self) -> u64 {
        self.groups.iter().map(|group| group.next).sum()
    }

    /// Enters a message that is about to be sent, until it is acknowledged; gives its number.
    pub(super) fn sending(&mut self, group: usize) -> u64 {
        let group = &mut self.groups[group];
        group.open.insert(group.next, Message::default());
        group.next += 1;
        group.next - 1
    }

    /// Enters the messages of one receive, as group and number, in the order of the answer; gives what is wrong.
    pub(super) fn received(&mut self, messages: &[(usize, u64)], span: Span) -> Vec<Wrong> {
        let mut wrong = Vec::new();
        for (at, &(name, number)) in messages.iter().enumerate() {
            self.received += 1;
            let what = format!("message {number} of group {name} at {span:.1?}");
            let Some(group) = self.groups.get_mut(name).filter(|group| number < group.next) else {
                wrong.push((Finding::Invented, what));
                continue;
            };
            let mut passed = Vec::new();
            for (earlier, message) in group.open.range(..number) {
                match message.is_delete_open {
                    _ if messages[..at].contains(&(name, *earlier)) => {}
                    // That this one came shows that the delete was done.
                    true => passed.push(*earlier),
                    false => {
                        wrong.push((Finding::OutOfOrder, format!("{what}, before {earlier}: {message:.1?}")))
                    }
                }
            }
            passed.into_iter().for_each(|earlier| group.close(earlier, span.end));
            match (group.open.get_mut(&number), group.deleted.get(&number)) {
                (Some(message), _) => {
                    let both = message
                        .received
                        .map(|before| before.end.max(span.end) - before.start.min(span.start));
                    if both.is_some_and(|both| both + CLOCK_TOLERANCE < self.visibility) {
                        wrong.push((Finding::TwoLeases, format!("{what}: {message:.1?}")));
                    }
                    *message = Message { received: Some(span), is_delete_open: false };
                }
                (None, Some(deleted)) if span.start > *deleted => {
                    wrong.push((Finding::CameBack, format!("{what}, deleted at {deleted:.1?}")));
                }
                _ => {}
            }
        }
        wrong
    }

    /// Enters a delete that is about to be sent.
    pub(super) fn deleting(&mut self, (group, number): (usize, u64)) {
        if let Some(message) = self.groups[group].open.get_mut(&number) {
            message.is_delete_open = true;
        }
    }

    /// Enters a delete that was acknowledged.
    pub(super) fn deleted(&mut self, (group, number): (usize, u64), now: Duration) {
        self.groups[group].close(number, now);
    }
}

impl Group {
    fn close(&mut self, number: u64, now: Duration) {
        if self.open.remove(&number).is_some() {
            self.deleted.insert(number, now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const VISIBILITY: Duration = Duration::from_secs(5);

    fn call(second: u64) -> Span {
        Span { start: Duration::from_secs(second), end: Duration::from_millis(second * 1000 + 10) }
    }

    fn findings(wrong: &[Wrong]) -> Vec<Finding> {
        wrong.iter().map(|(finding, _)| *finding).collect()
    }

    fn of_four() -> Record {
        let mut record = Record::new(2, VISIBILITY);
        (0..4).for_each(|number| assert_eq!(record.sending(1), number));
        record
    }

    #[test]
    fn a_group_in_its_order_is_right() {
        let mut record = of_four();
        assert!(record.received(&[(1, 0), (1, 1)], call(1)).is_empty());
        record.deleting((1, 0));
        record.deleted((1, 0), call(2).end);
        // The lease of the second has ended, and both come in one answer.
        assert!(record.received(&[(1, 1), (1, 2)], call(7)).is_empty());
        // A delete without an answer may have been done.
        [1, 2].into_iter().for_each(|number| record.deleting((1, number)));
        assert!(record.received(&[(1, 3)], call(8)).is_empty());
        assert_eq!((record.open(), record.sent(), record.received), (1, 4, 5));
        assert!(!record.is_over(call(60).end));
        record.deleting((1, 3));
        assert!(!record.is_over(call(12).end) && record.is_over(call(17).end));
    }

    #[test]
    fn a_message_before_an_earlier_one_is_found() {
        let mut record = of_four();
        assert_eq!(findings(&record.received(&[(1, 1)], call(1))), [Finding::OutOfOrder]);
        let mut record = of_four();
        assert_eq!(findings(&record.received(&[(1, 1), (1, 0)], call(1))), [Finding::OutOfOrder]);
        let mut record = of_four();
        assert!(record.received(&[(1, 0)], call(1)).is_empty());
        assert_eq!(
            findings(&record.received(&[(1, 1)], call(2))),
            [Finding::OutOfOrder],
            "the first is in flight"
        );
    }

    #[test]
    fn a_message_that_should_not_come_is_found() {
        let mut record = of_four();
        assert_eq!(findings(&record.received(&[(1, 4), (2, 0)], call(1))), [Finding::Invented; 2]);
        assert!(record.received(&[(1, 0)], call(1)).is_empty());
        assert_eq!(findings(&record.received(&[(1, 0)], call(3))), [Finding::TwoLeases]);
        record.deleting((1, 0));
        assert!(record.received(&[(1, 1)], call(9)).is_empty());
        assert_eq!(findings(&record.received(&[(1, 0)], call(10))), [Finding::CameBack], "it was passed");
    }
}
