//! The rules of a message's life, stated as simply as can be: plain lists, walked from end to end. It does not foretell
//! what a shard does where several answers are right; it checks what the shard says that it did.

mod attempts;
mod catalogue;
mod counts;
mod due;
mod follow;
mod handles;
mod ledger;
mod operator;
mod rate;
mod receive;
mod send;
mod take;
mod trash;

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::attributes::{DeadLetterRule, QueueAttributes, QueueId, QueueKind};
use cmq_engine::browse::Place;
use cmq_engine::catalogue::Redrive;
use cmq_engine::command::NewMessage;
use cmq_engine::limits::{RECEIVES_IN_FRONT, RETURNED_MAX};
use cmq_engine::message::{BodyRef, DeadLetter, DeliveryId, QueueEpoch};

use attempts::Attempt;
use ledger::{Floor, Removed};
use trash::Trashed;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Ready,
    Delayed(u64),
    Leased(u64),
}

/// Which messages wait behind each other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Line {
    Ungrouped,
    /// Messages of a standard queue that were sent with a delay and without a group.
    Delayed,
    Group(String),
    /// Messages of a standard queue with a priority and without a group.
    Urgent(u8),
    /// Messages that rewinds brought back, which come before all others.
    Rewound,
}

impl Line {
    /// The line in another queue.
    fn kept(self) -> Self {
        if matches!(self, Self::Group(_) | Self::Urgent(_)) { self } else { Self::Ungrouped }
    }

    fn group(&self) -> Option<&str> {
        if let Self::Group(name) = self { Some(name) } else { None }
    }

    fn priority(&self) -> u8 {
        if let Self::Urgent(priority) = self { *priority } else { 0 }
    }
}

/// A message that has left its queue, and that a rewind or an undo could bring back.
#[derive(Clone, Debug)]
struct Kept {
    body: BodyRef,
    bytes: u32,
    sent_ms: u64,
    dead_letter: Option<DeadLetter>,
    line: Line,
    /// Whether it is out of reach before its time, and only waits to be freed.
    is_lost: bool,
}

#[derive(Clone, Debug)]
struct Message {
    body: BodyRef,
    bytes: u32,
    sent_ms: u64,
    line: Line,
    state: State,
    /// When its delay ended or will end; 0 without one.
    due_ms: u64,
    /// Deliveries from its place.
    generation: u32,
    receive_count: u32,
    first_received_ms: u64,
    dead_letter: Option<DeadLetter>,
    /// The latest one.
    delivery: Option<DeliveryId>,
    /// When it was handed out last.
    leased_ms: u64,
    /// How long it waits after its lease.
    waits_ms: u64,
    /// When a rewind brought it back.
    rewound_ms: u64,
}

impl Message {
    /// One that is ready, and to which nothing has happened yet.
    fn new(body: BodyRef, bytes: u32, sent_ms: u64, line: Line) -> Self {
        Self {
            body,
            bytes,
            sent_ms,
            line,
            state: State::Ready,
            due_ms: 0,
            generation: 0,
            receive_count: 0,
            first_received_ms: 0,
            dead_letter: None,
            delivery: None,
            leased_ms: 0,
            waits_ms: 0,
            rewound_ms: 0,
        }
    }

    /// Whether it is hidden at `now`, whatever was noticed.
    fn is_hidden(&self, now: u64) -> bool {
        self.is_leased(now)
            || matches!(self.state, State::Delayed(until) if until > now)
            || matches!(self.state, State::Leased(until) if until + self.waits_ms > now)
    }

    /// Whether its receiver has it at `now`.
    fn is_leased(&self, now: u64) -> bool {
        matches!(self.state, State::Leased(until) if until > now)
    }

    /// Whether its lease has ended at `now`, and it may wait for its retry.
    fn has_lease_ended(&self, now: u64) -> bool {
        matches!(self.state, State::Leased(until) if until <= now)
    }

    /// A dead letter that went back, at the beginning of its new life.
    fn redriven(self, to: QueueId, order: Option<Redrive>, now: u64) -> Self {
        let source = self.dead_letter.map(|dead_letter| dead_letter.source);
        let target = order.and_then(|order| order.target);
        assert!([source, target].contains(&Some(to)), "{self:?} went to {to:?}");
        assert!(!self.is_hidden(now), "{self:?} went while it was hidden");
        Self::new(self.body, self.bytes, now, self.line.kept())
    }

    fn receives_here(&self) -> u32 {
        self.receive_count - self.dead_letter.map_or(0, |moved| u32::from(moved.earlier_receives))
    }

    fn to_kept(&self) -> Kept {
        let Self { body, bytes, sent_ms, dead_letter, .. } = *self;
        let dead_letter = dead_letter.map(|moved| DeadLetter { earlier_receives: 0, ..moved });
        Kept { body, bytes, sent_ms, dead_letter, line: self.line.clone().kept(), is_lost: false }
    }
}

#[derive(Clone, Debug, Default)]
struct Queue {
    epoch: u32,
    attributes: QueueAttributes,
    /// Whether the dead-letter queue is there.
    has_dead_letter_queue: bool,
    /// In the order of their arrival.
    messages: Vec<Message>,
    kept: Vec<Kept>,
    /// In the order of their removal.
    trash: Vec<Trashed>,
    /// Number of the latest rewind.
    rewinds: u64,
    /// The latest one.
    redrive: Option<Redrive>,
    /// Whether a rewind may have left messages where they do not belong, to be put back.
    is_cut: bool,
    /// Whether messages of several rewinds wait.
    is_mixed: bool,
    /// Whether an operator ended a delay before its time, and so changed the order.
    was_hurried: bool,
    /// Whether it was ever without a rule of its own for failures, and so may have parked messages.
    could_park: bool,
    /// Whether so many leases ended at once that messages changed their places.
    was_crowded: bool,
    seen: Vec<(u128, u64, BodyRef)>,
    /// When each message was handed out, since the present rate has been in force.
    delivered_ms: Vec<u64>,
    /// Receives that can be repeated.
    attempts: Vec<Attempt>,
    /// Deliveries that messages of this queue followed, each with their content, and when that is forgotten.
    followed: Vec<((DeliveryId, u64), u64, BodyRef)>,
    /// Messages that atomic sends have stored, when that is forgotten, and their lineages.
    lineages: Vec<(BodyRef, u64, follow::Lineage)>,
    /// Whether it took messages by dead-letter moves, or has some of a deep rewind: one that is too old may stand behind
    /// younger ones, and goes when it is at the head.
    has_disorder: bool,
    /// Whether it ever had a message with a delay: one that was removed since may still count as the oldest.
    had_delays: bool,
    /// Whether it ever held more than fits in memory, so that stamps of its backlog may not be known.
    was_deep: bool,
    floor: Floor,
    own_retention_seconds: u32,
    removed: Removed,
}

/// All queues and what is known about them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Model {
    pub(crate) is_version_2: bool,
    pub(crate) is_version_3: bool,
    pub(crate) is_version_4: bool,
    pub(crate) is_version_5: bool,
    /// The first body that was sent under engine version 6.
    pub(crate) version_6_from: Option<BodyRef>,
    /// What the shard was told last of the time for which it keeps trash.
    trash_seconds: Option<u32>,
    /// What all queues have counted, also those that are gone.
    removed: Removed,
    pub(crate) raised_at: Option<BodyRef>,
    /// Whether a few groups are enough to share lanes.
    pub(crate) is_scaled_down: bool,
    queues: BTreeMap<QueueId, Queue>,
    /// Each delivery with its message.
    handles: Vec<(DeliveryId, BodyRef)>,
    /// Which message stands where, as walks over queues found out.
    places: BTreeMap<(QueueEpoch, Place), BodyRef>,
    /// Where each was seen last.
    stands: BTreeMap<BodyRef, (QueueEpoch, Place)>,
    /// Bodies that something refers to.
    live: BTreeSet<BodyRef>,
    /// Bodies of removed queues that the clean-up has to free.
    remains: BTreeSet<BodyRef>,
}

impl Queue {
    fn is_fifo(&self) -> bool {
        matches!(self.attributes.kind, QueueKind::Fifo { .. })
    }

    fn rule(&self) -> Option<DeadLetterRule> {
        self.attributes.dead_letter.filter(|_| self.has_dead_letter_queue).map(|policy| policy.rule)
    }

    fn is_expired(&self, message: &Message, now: u64) -> bool {
        self.expires_ms(message.sent_ms) <= now
    }

    /// Whether a message must go to the dead-letter queue when it is seen next.
    fn is_dead_letter(&self, message: &Message, now: u64) -> bool {
        match self.rule() {
            Some(DeadLetterRule::MaxReceiveCount(max)) => message.receives_here() >= max,
            Some(DeadLetterRule::MaxTimeToLiveSeconds(seconds)) => {
                self.start_ms(message.sent_ms, self.own_retention_ms()).max(message.rewound_ms)
                    + u64::from(seconds) * 1_000
                    <= now
            }
            None => false,
        }
    }

    /// How long a message waits after its lease, `more` receives from now. One whose next receive moves it does not.
    fn waits_ms(&self, message: &Message, more: u32) -> u64 {
        let is_last = matches!(self.rule(), Some(DeadLetterRule::MaxReceiveCount(max)) if message.receives_here() + more >= max);
        if is_last { 0 } else { self.backoff_ms(message.receive_count + more) }
    }

    fn backoff_ms(&self, receive_count: u32) -> u64 {
        let Some(backoff) = self.attributes.settings.retry_backoff else { return 0 };
        u64::from((backoff.min_seconds << (receive_count - 1).min(16)).min(backoff.max_seconds)) * 1_000
    }

    /// The message of which a new one is a duplicate.
    fn original(&self, new: &NewMessage, now: u64) -> Option<BodyRef> {
        let hash = new.deduplication()?;
        self.seen.iter().find(|(seen, until, _)| *seen == hash && *until > now).map(|(.., body)| *body)
    }

    /// Milliseconds after the send for which a deleted message is kept.
    fn reach_ms(&self) -> u64 {
        let seconds = self.attributes.settings.rewind_seconds.min(self.attributes.settings.retention_seconds);
        if self.is_fifo() { 0 } else { u64::from(seconds) * 1_000 }
    }

    fn rewind(&mut self, start_ms: u64, now: u64) {
        let reach_ms = self.reach_ms();
        let comes_back =
            |kept: &mut Kept| !kept.is_lost && kept.sent_ms >= start_ms && kept.sent_ms + reach_ms > now;
        let back: Vec<Kept> = self.kept.extract_if(.., comes_back).collect();
        self.is_mixed = self.is_cut || self.count(|message| message.line == Line::Rewound) > 0;
        self.is_cut |= !self.kept.is_empty();
        self.messages.extend(back.into_iter().map(|Kept { body, bytes, sent_ms, dead_letter, .. }| {
            Message { dead_letter, rewound_ms: now, ..Message::new(body, bytes, sent_ms, Line::Rewound) }
        }));
        self.was_deep |= self.messages.len() > 500;
        self.has_disorder |= self.was_deep;
    }

    fn is_over_age(&self, message: &Message, now: u64) -> bool {
        let by_rule = matches!(self.rule(), Some(DeadLetterRule::MaxTimeToLiveSeconds(_)));
        self.is_expired(message, now) || by_rule && self.is_dead_letter(message, now)
    }

    /// Whether it stays although it may be too old. A delay and a lease outlast its time; the wait for a retry does not.
    fn is_sheltered(&self, message: &Message, now: u64) -> bool {
        message.is_hidden(now) && !(message.has_lease_ended(now) && self.is_over_age(message, now))
    }

    /// Whether its delay, its lease, or its time after those has ended and may wait to be noticed.
    fn is_due(&self, message: &Message, now: u64) -> bool {
        let is_over =
            message.state != State::Ready || message.generation > 0 && self.is_over_age(message, now);
        is_over && (!message.is_hidden(now) || message.has_lease_ended(now))
    }

    /// Must precede what notices the end of leases.
    fn watch(&mut self, now: u64) {
        let returned = self.count(|message| message.generation > 0 && !message.is_hidden(now));
        self.was_crowded |= returned > RETURNED_MAX as u64;
    }

    /// Delays and leases that ended are noticed.
    fn notice(&mut self, now: u64) {
        for message in &mut self.messages {
            if !message.is_hidden(now) {
                message.state = State::Ready;
            }
        }
    }

    fn count(&self, is_counted: impl Fn(&Message) -> bool) -> u64 {
        self.messages.iter().filter(|message| is_counted(message)).count() as u64
    }

    /// The message that its line hands out next. `now_leased` were handed out by the same receive.
    fn head(&self, line: &Line, now_leased: &BTreeSet<BodyRef>, now: u64) -> Option<&Message> {
        let has = |message: &Message| message.is_leased(now) || now_leased.contains(&message.body);
        if self.is_full(line, has) {
            return None;
        }
        let mut mates = self.messages.iter().filter(|message| message.line == *line);
        if self.is_fifo() {
            // One that is out locks those behind it.
            let first = mates.find(|message| !now_leased.contains(&message.body));
            return first.filter(|message| message.state == State::Ready);
        }
        let ready = mates.filter(|message| message.state == State::Ready);
        let turn = |message: &Message| (self.may_wait_behind(message), message.generation == 0);
        if *line == Line::Rewound {
            return ready.min_by_key(|message| (turn(message), message.sent_ms, message.body));
        }
        ready.min_by_key(|message| (turn(message), message.due_ms))
    }

    /// Whether it has failed so often that others may pass it. Cases of their own check when its turn comes.
    fn may_wait_behind(&self, message: &Message) -> bool {
        self.could_park && message.generation >= RECEIVES_IN_FRONT
    }

    /// Whether a message group has as many messages that count as its queue allows.
    fn is_full(&self, line: &Line, counts: impl Fn(&Message) -> bool) -> bool {
        let limit = self.attributes.settings.groups.filter(|_| matches!(line, Line::Group(_)));
        limit.is_some_and(|limit| {
            self.count(|message| message.line == *line && counts(message)) >= limit.max_in_flight.into()
        })
    }

    fn lines(&self) -> BTreeSet<Line> {
        self.messages.iter().map(|message| message.line.clone()).collect()
    }
}

impl Model {
    pub(crate) fn queues(&self) -> Vec<QueueId> {
        self.queues.keys().copied().collect()
    }

    /// Handles of deliveries, oldest first.
    pub(crate) fn handles(&self) -> &[(DeliveryId, BodyRef)] {
        &self.handles
    }

    pub(crate) fn live_bodies(&self) -> usize {
        self.live.len()
    }

    /// Whether groups of standard queues may be in shared lanes. They have no order and no name there.
    fn shares_lanes(&self) -> bool {
        self.is_scaled_down && self.is_version_2
    }

    /// Checks that exactly `expected` died.
    fn free(&mut self, expected: &[BodyRef], dead: &[BodyRef]) {
        assert_eq!(dead, expected);
        dead.iter().for_each(|body| assert!(self.live.remove(body), "{body:?} died twice"));
    }
}
