//! One message's record, and what no correct queue does with one message.

use std::time::Duration;

use super::{CLOCK_TOLERANCE, DeadLetters, Finding, Held, Place, Rules, Span};

/// What is wrong, in words.
pub(super) type Wrong = (Finding, &'static str);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sending {
    InDoubt,
    Stored,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Delivery {
    pub(super) span: Span,
    place: Place,
    receive_count: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Message {
    /// Without an end until there is an answer, or none will come.
    pub(super) send: Span,
    pub(super) delay: Duration,
    pub(super) sending: Sending,
    /// The broker's number of it.
    id: Option<String>,
    pub(super) deliveries: Vec<Delivery>,
    /// When a delete without an answer was given up.
    pub(super) delete_in_doubt: Option<Duration>,
    pub(super) is_dead_letter: bool,
    /// Its send was under way while the queue was cleared.
    pub(super) may_be_cleared: bool,
    /// When a rewind brought it back.
    back_since: Duration,
}

impl Message {
    pub(super) fn new(start: Duration, delay: Duration) -> Message {
        Message {
            send: Span { start, end: Duration::MAX },
            delay,
            sending: Sending::InDoubt,
            id: None,
            deliveries: Vec::new(),
            delete_in_doubt: None,
            is_dead_letter: false,
            may_be_cleared: false,
            back_since: Duration::ZERO,
        }
    }

    /// The message after a rewind: nobody has received it yet.
    pub(super) fn back(self, since: Duration) -> Message {
        Message { deliveries: Vec::new(), back_since: since, ..self }
    }

    /// Whether its send was acknowledged.
    pub(super) fn is_stored(&self) -> bool {
        self.sending == Sending::Stored && self.send.end < Duration::MAX
    }

    /// Whether it must be there.
    pub(super) fn is_certain(&self) -> bool {
        self.sending == Sending::Stored && self.delete_in_doubt.is_none() && !self.may_be_cleared
    }

    /// When its last lease and its delay have ended for certain.
    pub(super) fn settled_at(&self, visibility: Duration) -> Duration {
        let leased = self.deliveries.iter().map(|delivery| delivery.span.end + visibility).max();
        leased.unwrap_or_default().max(self.send.end.saturating_add(self.delay))
    }

    pub(super) fn check_id(&mut self, id: &str) -> Option<Wrong> {
        let known = self.id.get_or_insert_with(|| id.to_owned());
        (known.as_str() != id).then_some((Finding::IdChanged, "its number changed"))
    }

    /// Enters a delivery: how long the message had waited for it, and what is wrong with it.
    pub(super) fn receive(
        &mut self,
        rules: &Rules,
        place: Place,
        span: Span,
        receive_count: u64,
    ) -> (Duration, Vec<Wrong>) {
        let mut wrong = Vec::new();
        let stored = if self.is_stored() { self.send.end } else { span.end };
        let due = self.send.start + self.delay;
        if !self.delay.is_zero() && span.end + CLOCK_TOLERANCE < due {
            wrong.push((Finding::Early, "received before its delay had ended"));
        }
        for before in &self.deliveries {
            // Even when the broker acted as far apart as the two calls allow, both leases run at once.
            let apart = before.span.end.max(span.end) - before.span.start.min(span.start);
            if apart + CLOCK_TOLERANCE < rules.visibility {
                wrong.push((Finding::TwoLeases, "received inside the lease of another receive"));
            }
            let is_before = before.span.end < span.start && before.place == place;
            if is_before && receive_count <= before.receive_count {
                wrong.push((Finding::CountFell, "its receive count did not rise"));
            }
        }
        if rules.retention.is_some_and(|retention| span.start > stored + retention + CLOCK_TOLERANCE) {
            wrong.push((Finding::CameBack, "received after its retention"));
        }
        let leased_until = self.deliveries.last().map(|last| last.span.start + rules.visibility);
        let leased_until = leased_until.unwrap_or_default();
        let mut since = stored.max(due).max(self.back_since).max(leased_until);
        let received = self.deliveries.len();
        match (rules.dead_letters, place) {
            (_, Place::Queue) if self.is_dead_letter => {
                wrong.push((Finding::CameBack, "in its queue although it is a dead letter"));
            }
            (Some(DeadLetters::ByCount(limit)), Place::Queue) if received >= limit => {
                wrong.push((Finding::Late, "received more often than the dead-letter policy says"));
            }
            (None, Place::DeadLetterQueue) => {
                wrong.push((Finding::Invented, "a dead letter of a queue without them"));
            }
            (Some(DeadLetters::ByCount(limit)), Place::DeadLetterQueue) if !self.is_dead_letter => {
                since = leased_until;
                if received < limit {
                    wrong.push((Finding::Early, "a dead letter before its last receive"));
                }
            }
            (Some(DeadLetters::ByAge(age)), Place::DeadLetterQueue) if !self.is_dead_letter => {
                since = stored + age;
                if span.end + CLOCK_TOLERANCE < self.send.start + age {
                    wrong.push((Finding::Early, "a dead letter before its age"));
                }
            }
            _ => {}
        }
        let waited = span.end.saturating_sub(since);
        if rules.wait.is_some_and(|longest| waited > longest) {
            wrong.push((Finding::Late, "waited too long"));
        }
        self.sending = Sending::Stored;
        self.is_dead_letter |= place == Place::DeadLetterQueue;
        self.deliveries.push(Delivery { span, place, receive_count });
        (waited, wrong)
    }

    /// What is wrong with an acknowledged delete by this delivery's handle.
    pub(super) fn check_deletion(&self, held: &Held) -> Option<Wrong> {
        let later = self.deliveries.iter().any(|other| other.span.start > held.span.end);
        later.then_some((Finding::CameBack, "received again, and then deleted by an older handle"))
    }

    /// What is wrong with refusing a delete by this delivery's handle.
    pub(super) fn check_refusal(&self, held: &Held, span: Span, visibility: Duration) -> Option<Wrong> {
        let is_last = self.deliveries.iter().all(|other| other.span.end <= held.span.end);
        let lease_runs = span.end + CLOCK_TOLERANCE < held.span.start + visibility;
        let is_there = self.delete_in_doubt.is_none() && !self.may_be_cleared;
        let wrong = is_last && lease_runs && is_there;
        wrong.then_some((Finding::HandleRefused, "the latest handle of a running lease does not delete"))
    }
}
