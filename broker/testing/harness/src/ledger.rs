//! What was done with one queue and what the broker answered: the record against which every answer is checked.
//!
//! The ledger lives in the test's process, which is never killed. Each operation is entered before it is sent and again
//! when its answer is there; one without an answer is in doubt and may have happened or not, until a later answer shows
//! which. Findings are what no correct queue could have answered. Times are those of one monotonic clock, measured from
//! the start of the run; a call has a [`Span`], and the broker acted at some time within it.

mod body;
mod counts;
mod findings;
mod message;
mod returns;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use crate::cmq;
use crate::tally::Tally;
use body::{Bodies, Body};
use message::{Message, Sending};
use returns::{Deleted, Rewind};

pub use counts::Counts;
pub use findings::{Finding, Findings};

/// How far the broker's clock may stand behind or before the test's within one call: both are clocks of one machine, but
/// the broker stamps a turn, not a request, and reports and delays are in whole milliseconds.
pub const CLOCK_TOLERANCE: Duration = Duration::from_millis(100);

/// The broker takes whole seconds for retention and where a rewind begins.
const SECOND: Duration = Duration::from_secs(1);

/// From before a call was sent until after its answer was there, or it was given up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Span {
    /// Before the call.
    pub start: Duration,
    /// After it.
    pub end: Duration,
}

/// When a message moves to the dead-letter queue.
#[derive(Clone, Copy, Debug)]
pub enum DeadLetters {
    /// At the receive that would be one more than this many.
    ByCount(usize),
    /// At this age.
    ByAge(Duration),
}

/// What the queue's attributes promise.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rules {
    /// Time for which a received message is hidden.
    pub visibility: Duration,
    /// Longest wait of a message that somebody asks for all the time; none where messages wait on purpose.
    pub wait: Option<Duration>,
    /// Set where messages are left to expire.
    pub retention: Option<Duration>,
    /// Set where messages are left to become dead letters.
    pub dead_letters: Option<DeadLetters>,
    /// For how long deleted messages can be brought back.
    pub rewind: Option<Duration>,
    /// How long after it was given up a call may still happen: brokers pass calls on, and may be paused.
    pub late: Duration,
}

/// Where a message was received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// In the queue to which it was sent.
    Queue,
    /// In that queue's dead-letter queue.
    DeadLetterQueue,
}

/// A delivery that can be deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held {
    /// The message.
    pub number: u64,
    /// Names the delivery on the wire.
    pub handle: String,
    /// When it was received.
    pub span: Span,
    /// How long the message had waited, at its first delivery.
    pub waited: Option<Duration>,
}

/// What the broker said to a send or a delete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer<'a> {
    /// Done; for a send with the message's number on the wire.
    Done(&'a str),
    /// Not done, and not to be done later.
    Refused,
    /// No answer, or one that leaves it open.
    InDoubt,
}

/// What can happen to messages, and to calls that moved them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Event {
    /// Its send was acknowledged.
    Sent,
    /// Its send was refused.
    SendRefused,
    /// Its send had no answer.
    SendInDoubt,
    /// It was received.
    Received,
    /// It was received, and not for the first time.
    ReceivedAgain,
    /// A receive had no answer.
    ReceiveInDoubt,
    /// Its delete was acknowledged.
    Deleted,
    /// Its delete was refused: the lease had ended, or an earlier delete without an answer had happened.
    DeleteRefused,
    /// Its delete had no answer.
    DeleteInDoubt,
    /// It was received after a delete without an answer.
    DeleteUndone,
    /// Its retention ended.
    Expired,
    /// It was received from the dead-letter queue.
    DeadLettered,
    /// A rewind brought it back.
    Rewound,
    /// It was there when the queue was cleared.
    Cleared,
}

/// Why a message is not there any more.
#[derive(Clone, Copy, Debug)]
enum Gone {
    Refused,
    /// By a delivery whose answer was there at this time: a receive that began later cannot have brought it.
    Deleted(Duration),
    /// By a call whose answer was there at this time.
    Cleared(Duration),
    Expired,
}

/// A receive whose answer was lost: what it leased is unknown.
#[derive(Clone, Copy, Debug)]
struct LostReceive {
    end: Duration,
    messages_max: u64,
}

/// The record of one queue.
#[derive(Debug)]
pub struct Ledger {
    rules: Rules,
    bodies: Bodies,
    next: u64,
    /// Messages that are there, or may be.
    open: BTreeMap<u64, Message>,
    gone: HashMap<u64, Gone>,
    /// Only where messages can be brought back.
    deleted: BTreeMap<u64, Deleted>,
    is_clearing: bool,
    last_rewind: Option<Rewind>,
    lost_receives: Vec<LostReceive>,
    /// Sums so far.
    pub totals: Tally<Event>,
    /// What no correct queue does.
    pub findings: Findings,
}

impl Ledger {
    /// An empty record; each of a run needs a seed of its own, by which its bodies are told from others'.
    #[must_use]
    pub fn new(seed: u64, rules: Rules) -> Ledger {
        Ledger {
            rules,
            bodies: Bodies::new(seed),
            next: 0,
            open: BTreeMap::new(),
            gone: HashMap::new(),
            deleted: BTreeMap::new(),
            is_clearing: false,
            last_rewind: None,
            lost_receives: Vec::new(),
            totals: Tally::default(),
            findings: Findings::default(),
        }
    }

    /// How many messages are there or may be there.
    #[must_use]
    pub fn open(&self) -> usize {
        self.open.len()
    }

    /// Whether a message must still come.
    #[must_use]
    pub fn waits(&self) -> bool {
        self.open.values().any(Message::is_certain)
    }

    /// Enters a message that is about to be sent; gives its number and its body of `bytes` bytes, or a few more.
    pub fn sending(&mut self, start: Duration, delay: Duration, bytes: usize) -> (u64, String) {
        let number = self.next;
        self.next += 1;
        self.open.insert(number, Message::new(start, delay));
        (number, self.bodies.body(number, bytes))
    }

    /// Enters the answer to a send.
    pub fn sent(&mut self, number: u64, end: Duration, answer: Answer<'_>) {
        let event = match answer {
            Answer::Done(_) => Event::Sent,
            Answer::Refused => Event::SendRefused,
            Answer::InDoubt => Event::SendInDoubt,
        };
        self.totals.add(event, 1);
        // It may have been received, and even deleted, before its send was answered.
        let deleted = self.deleted.get_mut(&number).map(|deleted| &mut deleted.message);
        let Some(message) = self.open.get_mut(&number).or(deleted) else { return };
        message.send.end = if answer == Answer::InDoubt { end + self.rules.late } else { end };
        match answer {
            Answer::Done(id) => {
                message.sending = Sending::Stored;
                let wrong = message.check_id(id);
                self.findings.about(number, message, wrong);
            }
            Answer::Refused => {
                if !message.deliveries.is_empty() {
                    self.findings
                        .add(Finding::Invented, format!("message {number} was refused and handed out"));
                }
                self.open.remove(&number);
                self.gone.insert(number, Gone::Refused);
            }
            Answer::InDoubt => {}
        }
    }

    /// Enters an acknowledged publish, of which this queue must get a copy. The id of the copy is unknown until it is received.
    pub fn published(&mut self, number: u64, end: Duration) {
        self.totals.add(Event::Sent, 1);
        let deleted = self.deleted.get_mut(&number).map(|deleted| &mut deleted.message);
        if let Some(message) = self.open.get_mut(&number).or(deleted) {
            message.send.end = end;
            message.sending = Sending::Stored;
        }
    }

    /// Enters a receive that had no answer; it may have leased up to `messages_max` messages.
    pub fn receive_in_doubt(&mut self, end: Duration, messages_max: u64) {
        self.totals.add(Event::ReceiveInDoubt, 1);
        self.lost_receives.push(LostReceive { end: end + self.rules.late, messages_max });
    }

    /// Enters and checks one message of a receive's answer. None when it is none of this queue.
    pub fn received(&mut self, place: Place, span: Span, handed: cmq::Message) -> Option<Held> {
        self.totals.add(Event::Received, 1);
        let number = match self.bodies.read(&handed.msg_body) {
            Body::Whole(number) if number < self.next => number,
            Body::Whole(number) => {
                self.findings.add(Finding::Invented, format!("message {number} was never sent"));
                return None;
            }
            Body::Corrupt(number) => {
                let (bytes, start) = (handed.msg_body.len(), beginning(&handed.msg_body));
                self.findings.add(Finding::Corrupt, format!("message {number} is {bytes} bytes, {start:?}"));
                return None;
            }
            Body::Foreign => {
                self.findings.add(Finding::Invented, format!("a body {:?}", beginning(&handed.msg_body)));
                return None;
            }
        };
        self.bring_back(number, span.end);
        let mut held = Held { number, handle: handed.receipt_handle, span, waited: None };
        let Some(message) = self.open.get_mut(&number) else {
            let text = format!("message {number} at {:.1?}: {:?}", span.end, self.gone.get(&number));
            match self.gone.get(&number) {
                Some(Gone::Refused) => self.findings.add(Finding::Invented, text),
                Some(Gone::Deleted(at) | Gone::Cleared(at)) if span.start <= *at => {}
                _ => self.findings.add(Finding::CameBack, text),
            }
            return Some(held);
        };
        self.totals.add(Event::ReceivedAgain, u64::from(!message.deliveries.is_empty()));
        let newly_dead = place == Place::DeadLetterQueue && !message.is_dead_letter;
        self.totals.add(Event::DeadLettered, u64::from(newly_dead));
        if message.delete_in_doubt.is_some_and(|end| span.start >= end) {
            message.delete_in_doubt = None;
            self.totals.add(Event::DeleteUndone, 1);
        }
        let is_first = message.deliveries.is_empty();
        let other_id = message.check_id(&handed.msg_id);
        let (waited, wrong) = message.receive(&self.rules, place, span, handed.dequeue_count);
        self.findings.about(number, message, wrong.into_iter().chain(other_id));
        held.waited = is_first.then_some(waited);
        Some(held)
    }

    /// Enters the answer to a delete.
    pub fn deleted(&mut self, held: &Held, span: Span, answer: Answer<'_>) {
        let number = held.number;
        let event = match answer {
            Answer::Done(_) => Event::Deleted,
            Answer::Refused => Event::DeleteRefused,
            Answer::InDoubt => Event::DeleteInDoubt,
        };
        self.totals.add(event, 1);
        let Some(message) = self.open.get_mut(&number) else {
            if matches!((answer, self.gone.get(&number)), (Answer::Done(_), Some(Gone::Deleted(_)))) {
                self.findings.add(Finding::DeletedTwice, format!("message {number}"));
            }
            return;
        };
        match answer {
            Answer::Done(_) => {
                let wrong = message.check_deletion(held);
                self.findings.about(number, message, wrong);
                if let Some(message) = self.open.remove(&number) {
                    self.keep_deleted(number, message, span);
                    self.gone.insert(number, Gone::Deleted(held.span.end));
                }
            }
            Answer::Refused if self.is_clearing => {}
            Answer::Refused => {
                let wrong = message.check_refusal(held, span, self.rules.visibility);
                self.findings.about(number, message, wrong);
            }
            Answer::InDoubt => message.delete_in_doubt = Some(span.end),
        }
    }

    /// When every lease and delay has ended for certain.
    #[must_use]
    pub fn settled_at(&self) -> Duration {
        let visibility = self.rules.visibility;
        let open = self.open.values().map(|message| message.settled_at(visibility));
        let lost = self.lost_receives.iter().map(|lost| lost.end + visibility);
        open.chain(lost).max().unwrap_or_default() + CLOCK_TOLERANCE
    }

    /// Takes messages out whose retention is over.
    pub fn expire(&mut self, now: Duration) {
        let Some(retention) = self.rules.retention else { return };
        let over = |message: &mut Message| message.is_stored() && now > message.send.end + retention + SECOND;
        let over: Vec<u64> =
            self.open.extract_if(.., |_, message| over(message)).map(|(number, _)| number).collect();
        self.totals.add(Event::Expired, over.len() as u64);
        self.gone.extend(over.into_iter().map(|number| (number, Gone::Expired)));
    }

    /// Closes the record after everything was received and deleted: what was acknowledged and neither came back nor
    /// came to its end is lost. What was in doubt and did not come back is not there.
    pub fn close(&mut self) {
        for (number, message) in std::mem::take(&mut self.open) {
            if message.is_certain() {
                self.findings.add(Finding::Lost, format!("message {number}: {message:?}"));
            }
        }
        self.lost_receives.clear();
    }
}

fn beginning(body: &str) -> String {
    body.chars().take(60).collect()
}
