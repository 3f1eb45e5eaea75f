//! Messages that a call takes away or brings back: clears and rewinds.

use std::time::Duration;

use super::message::Message;
use super::{Event, Gone, Ledger, SECOND, Span};

/// A deleted message that a rewind can bring back.
#[derive(Clone, Debug)]
pub(super) struct Deleted {
    pub(super) message: Message,
    at: Duration,
    /// A rewind that has begun reaches it.
    may_return: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Rewind {
    from: Duration,
    acknowledged: Option<Duration>,
}

impl Rewind {
    /// Whether it may bring back a message that was deleted by a call that began at `called`.
    fn may_reach(&self, message: &Message, called: Duration) -> bool {
        self.acknowledged.is_none_or(|acknowledged| called <= acknowledged)
            && message.send.end.saturating_add(SECOND) >= self.from
    }
}

impl Ledger {
    /// Keeps a message that was deleted, where it can come back.
    pub(super) fn keep_deleted(&mut self, number: u64, message: Message, span: Span) {
        if self.rules.rewind.is_some() {
            let may_return = self.last_rewind.is_some_and(|rewind| rewind.may_reach(&message, span.start));
            self.deleted.insert(number, Deleted { message, at: span.end, may_return });
        }
    }

    /// Takes a message that was received for one that came back, if a rewind may have brought it.
    pub(super) fn bring_back(&mut self, number: u64, now: Duration) {
        if self.deleted.get(&number).is_some_and(|deleted| deleted.may_return) {
            self.open_again(number, now);
        }
    }

    fn open_again(&mut self, number: u64, now: Duration) {
        if let Some(deleted) = self.deleted.remove(&number) {
            self.gone.remove(&number);
            self.open.insert(number, deleted.message.back(now));
            self.totals.add(Event::Rewound, 1);
        }
    }

    /// A rewind to `from` begins: from now on messages may come back.
    pub fn begin_rewind(&mut self, from: Duration, now: Duration) {
        let kept = self.rules.rewind.unwrap_or_default() * 2;
        self.deleted.retain(|_, deleted| deleted.at + kept > now);
        let rewind = Rewind { from, acknowledged: None };
        self.last_rewind = Some(rewind);
        for deleted in self.deleted.values_mut() {
            deleted.may_return |= rewind.may_reach(&deleted.message, now);
        }
    }

    /// The rewind was acknowledged: what was deleted before its call must come back.
    pub fn rewound(&mut self, from: Duration, span: Span) {
        self.last_rewind = Some(Rewind { from, acknowledged: Some(span.end) });
        let must =
            |deleted: &Deleted| deleted.message.send.start >= from + SECOND && deleted.at <= span.start;
        let back: Vec<u64> =
            self.deleted.iter().filter(|(_, deleted)| must(deleted)).map(|(number, _)| *number).collect();
        for number in back {
            self.open_again(number, span.end);
        }
    }

    /// A clear begins: from now on messages may be gone.
    pub fn begin_clear(&mut self) {
        self.is_clearing = true;
    }

    /// The queue was cleared. What was stored before the call is gone, what came meanwhile may be.
    pub fn cleared(&mut self, span: Span) {
        self.is_clearing = false;
        let gone = |message: &mut Message| message.is_stored() && message.send.end <= span.start;
        let gone: Vec<u64> =
            self.open.extract_if(.., |_, message| gone(message)).map(|(number, _)| number).collect();
        self.totals.add(Event::Cleared, gone.len() as u64);
        self.gone.extend(gone.into_iter().map(|number| (number, Gone::Cleared(span.end))));
        for message in self.open.values_mut().filter(|message| message.send.start <= span.end) {
            message.may_be_cleared = true;
        }
    }
}
