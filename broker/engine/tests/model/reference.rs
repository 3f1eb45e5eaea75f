//! The rules of a message's life, stated as simply as can be: plain lists, walked from end to end. It does not foretell
//! what a shard does where several answers are right; it checks what the shard says that it did.

mod attempts;
mod follow;
mod operator;

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::attributes::{DeadLetterRule, QueueAttributes, QueueId, QueueKind};
use cmq_engine::browse::{MessageState, MessageView, Place};
use cmq_engine::catalogue::{Redrive, Rewind};
use cmq_engine::command::{NewMessage, StaleHandle};
use cmq_engine::limits::{DEDUPLICATION_WINDOW_MS, RETURNED_MAX, STEPS_MAX};
use cmq_engine::message::{BodyRef, DeadLetter, DeadLetterReason, DeliveryId, QueueEpoch};
use cmq_engine::outcome::{Deleted, Delivery, Effects, Outcome, Refusal, VisibilityChange};
use cmq_engine::shard::Counts;

use attempts::Attempt;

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

    fn priority(&self) -> u8 {
        if let Self::Urgent(priority) = self { *priority } else { 0 }
    }
}

/// A deleted message that a rewind could bring back.
#[derive(Clone, Debug)]
struct Kept {
    body: BodyRef,
    bytes: u32,
    sent_ms: u64,
    dead_letter: Option<DeadLetter>,
    /// Whether a change of the rewind time put it out of reach.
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
        let line = self.line.kept();
        Self {
            line,
            sent_ms: now,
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
            ..self
        }
    }

    fn to_kept(&self) -> Kept {
        let Self { body, bytes, sent_ms, dead_letter, .. } = *self;
        Kept { body, bytes, sent_ms, dead_letter, is_lost: false }
    }
}

#[derive(Clone, Debug)]
struct Queue {
    epoch: u32,
    attributes: QueueAttributes,
    /// Whether the dead-letter queue is there.
    has_dead_letter_queue: bool,
    /// In the order of their arrival.
    messages: Vec<Message>,
    kept: Vec<Kept>,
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
    /// Whether so many leases ended at once that messages changed their places.
    was_crowded: bool,
    seen: Vec<(u128, u64, BodyRef)>,
    /// Receives that can be repeated.
    attempts: Vec<Attempt>,
    /// Deliveries that messages of this queue followed, each with their content, and when that is forgotten.
    followed: Vec<((DeliveryId, u64), u64, BodyRef)>,
    /// Whether it took messages by dead-letter moves, or has some of a deep rewind: one that is too old may stand behind
    /// younger ones, and goes when it is at the head.
    has_disorder: bool,
    /// Whether it ever had a message with a delay: one that was removed since may still count as the oldest.
    had_delays: bool,
    /// Whether it ever held more than fits in memory, so that stamps of its backlog may not be known.
    was_deep: bool,
}

/// All queues and what is known about them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Model {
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
        message.sent_ms + u64::from(self.attributes.retention_seconds) * 1_000 <= now
    }

    /// Whether a message must go to the dead-letter queue when it is seen next.
    fn is_dead_letter(&self, message: &Message, now: u64) -> bool {
        match self.rule() {
            Some(DeadLetterRule::MaxReceiveCount(max)) => message.receive_count >= max,
            Some(DeadLetterRule::MaxTimeToLiveSeconds(seconds)) => {
                message.sent_ms.max(message.rewound_ms) + u64::from(seconds) * 1_000 <= now
            }
            None => false,
        }
    }

    /// How long a message waits after its lease. One whose next receive moves it does not.
    fn waits_ms(&self, receive_count: u32) -> u64 {
        let is_last =
            matches!(self.rule(), Some(DeadLetterRule::MaxReceiveCount(max)) if receive_count >= max);
        let Some(backoff) = self.attributes.retry_backoff.filter(|_| !is_last) else { return 0 };
        u64::from((backoff.min_seconds << (receive_count - 1).min(16)).min(backoff.max_seconds)) * 1_000
    }

    /// The message of which a new one is a duplicate.
    fn original(&self, new: &NewMessage, now: u64) -> Option<BodyRef> {
        let hash = new.deduplication?;
        self.seen.iter().find(|(seen, until, _)| *seen == hash && *until > now).map(|(.., body)| *body)
    }

    /// Milliseconds after the send for which a deleted message is kept.
    fn reach_ms(&self) -> u64 {
        let seconds = self.attributes.rewind_seconds.min(self.attributes.retention_seconds);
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
            Message {
                body,
                bytes,
                sent_ms,
                line: Line::Rewound,
                state: State::Ready,
                due_ms: 0,
                generation: 0,
                receive_count: 0,
                first_received_ms: 0,
                dead_letter,
                delivery: None,
                leased_ms: 0,
                waits_ms: 0,
                rewound_ms: now,
            }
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
        let is_untouched = |message: &Message| message.generation == 0;
        if *line == Line::Rewound {
            return ready.min_by_key(|message| (is_untouched(message), message.sent_ms, message.body));
        }
        ready.min_by_key(|message| (is_untouched(message), message.due_ms))
    }

    /// Whether a message group has as many messages that count as its queue allows.
    fn is_full(&self, line: &Line, counts: impl Fn(&Message) -> bool) -> bool {
        let limit = self.attributes.group_max_in_flight.filter(|_| matches!(line, Line::Group(_)));
        limit.is_some_and(|limit| {
            self.count(|message| message.line == *line && counts(message)) >= limit.into()
        })
    }

    fn lines(&self) -> BTreeSet<Line> {
        self.messages.iter().map(|message| message.line.clone()).collect()
    }
}

impl Model {
    /// A queue is as given; a higher epoch than before purges it.
    pub(crate) fn put(
        &mut self,
        id: QueueId,
        epoch: u32,
        rewinds: &[Rewind],
        attributes: &QueueAttributes,
        now: u64,
    ) {
        if self.queues.get(&id).is_some_and(|queue| queue.epoch < epoch) {
            self.remove(id);
        }
        let queue = self.queues.entry(id).or_insert_with(|| Queue {
            epoch,
            attributes: attributes.clone(),
            messages: Vec::new(),
            kept: Vec::new(),
            has_dead_letter_queue: false,
            rewinds: rewinds.last().map_or(0, |rewind| rewind.number),
            redrive: None,
            is_cut: false,
            is_mixed: false,
            was_hurried: false,
            was_crowded: false,
            seen: Vec::new(),
            attempts: Vec::new(),
            followed: Vec::new(),
            had_delays: false,
            has_disorder: false,
            was_deep: false,
        });
        for rewind in
            rewinds.iter().filter(|rewind| rewind.number > queue.rewinds).copied().collect::<Vec<_>>()
        {
            queue.rewind(rewind.start_ms, now);
            queue.rewinds = rewind.number;
        }
        let reach_ms = queue.reach_ms();
        queue.attributes = attributes.clone();
        let lower_ms = queue.reach_ms();
        if lower_ms < reach_ms {
            queue.kept.iter_mut().for_each(|kept| kept.is_lost |= kept.sent_ms + lower_ms <= now);
        }
        self.bind();
    }

    /// As long as the dead-letter queue is not there, messages stay where they are.
    fn bind(&mut self) {
        let ids: Vec<QueueId> = self.queues();
        for queue in self.queues.values_mut() {
            let target = queue.attributes.dead_letter.map(|policy| policy.queue);
            queue.has_dead_letter_queue = target.is_some_and(|target| ids.contains(&target));
        }
    }

    /// A message waits as the rules say when the end of its lease is noticed. So after a change they hold for the leases
    /// that the shard still shows.
    pub(crate) fn renew_waits(&mut self, id: QueueId, in_flight: &[MessageView]) {
        let Some(queue) = self.queues.get_mut(&id) else { return };
        let shown: BTreeMap<_, _> = in_flight.iter().map(|view| (view.slot.body, &view.state)).collect();
        for at in 0..queue.messages.len() {
            let Message { body, state, receive_count, .. } = queue.messages[at];
            if let State::Leased(until_ms) = state
                && shown.get(&body).is_some_and(|shown| **shown == MessageState::InFlight { until_ms })
            {
                queue.messages[at].waits_ms = queue.waits_ms(receive_count);
            }
        }
    }

    pub(crate) fn remove(&mut self, id: QueueId) {
        let Some(queue) = self.queues.remove(&id) else { return };
        self.remains.extend(queue.messages.iter().map(|message| message.body));
        self.remains.extend(queue.kept.iter().map(|kept| kept.body));
        self.bind();
    }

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

    /// Checks how many bodies a shard says that it needs. With one too many, its backups would fail.
    pub(crate) fn check_bodies(&self, bodies: u64) {
        let most = (self.live.len() - self.remains.len()) as u64;
        let kept = self.queues.values().flat_map(|queue| &queue.kept);
        let lost = kept.filter(|kept| kept.is_lost).count() as u64;
        assert!((most - lost..=most).contains(&bodies), "{bodies} bodies, but {most} with {lost} lost");
    }

    pub(crate) fn send(
        &mut self,
        id: QueueId,
        messages: &[NewMessage],
        first: BodyRef,
        now: u64,
        outcome: &Outcome,
        effects: &Effects,
    ) {
        let bodies: Vec<BodyRef> = (0..messages.len()).map(|offset| first.later(offset)).collect();
        self.live.extend(&bodies);
        let Some(queue) = self.queues.get_mut(&id) else {
            assert_eq!(*outcome, Outcome::Refused(Refusal::QueueMissing));
            return self.free(&bodies, &effects.dead_bodies);
        };
        let own_delay_ms = u64::from(queue.attributes.delay_seconds) * 1_000;
        let delays = messages.iter().map(|new| new.delay_ms.unwrap_or(own_delay_ms));
        // A duplicate of an earlier send needs no room.
        let added = Vec::from_iter(messages.iter().filter(|new| queue.original(new, now).is_none()));
        let delayed = added.iter().filter(|new| new.delay_ms.unwrap_or(own_delay_ms) > 0).count() as u64;
        let expires_first = |delay_ms| delay_ms >= u64::from(queue.attributes.retention_seconds) * 1_000;
        let is_too_long = delays.max().is_some_and(expires_first);
        assert_eq!(*outcome == Outcome::Refused(Refusal::DelayTooLong), is_too_long);
        let heap = (queue.messages.len() + added.len()) as u64;
        let has_room = added.is_empty() || heap <= queue.attributes.max_messages;
        let delayed_before = (
            queue.count(|message| matches!(message.state, State::Delayed(until) if until > now)),
            queue.count(|message| matches!(message.state, State::Delayed(_))),
        );
        let max_delayed = u64::from(queue.attributes.max_delayed);
        match outcome {
            Outcome::Refused(Refusal::DelayTooLong) => {}
            Outcome::Refused(Refusal::HeapFull) => assert!(!has_room),
            Outcome::Refused(Refusal::TooManyDelayed) => {
                assert!(delayed > 0 && delayed_before.1 + delayed > max_delayed);
            }
            Outcome::Sent(sent) => {
                assert!(has_room);
                assert!(delayed == 0 || delayed_before.0 + delayed <= max_delayed);
                let mut duplicates = Vec::new();
                let mut expected = Vec::new();
                for (new, body) in messages.iter().zip(&bodies) {
                    if let Some(original) = queue.original(new, now) {
                        expected.push(original);
                        duplicates.push(*body);
                        continue;
                    }
                    if let Some(hash) = new.deduplication {
                        queue.seen.retain(|(seen, ..)| *seen != hash);
                        queue.seen.push((hash, now + DEDUPLICATION_WINDOW_MS, *body));
                    }
                    expected.push(*body);
                    let delay_ms = new.delay_ms.unwrap_or(own_delay_ms);
                    queue.had_delays |= delay_ms > 0;
                    let line = match &new.group {
                        Some(group) => Line::Group(group.to_string()),
                        None if new.priority > 0 && !queue.is_fifo() => Line::Urgent(new.priority),
                        None if delay_ms > 0 && !queue.is_fifo() => Line::Delayed,
                        None => Line::Ungrouped,
                    };
                    queue.messages.push(Message {
                        body: *body,
                        bytes: new.bytes,
                        sent_ms: now,
                        line,
                        state: if delay_ms > 0 { State::Delayed(now + delay_ms) } else { State::Ready },
                        due_ms: if delay_ms > 0 { now + delay_ms } else { 0 },
                        generation: 0,
                        receive_count: 0,
                        first_received_ms: 0,
                        dead_letter: None,
                        delivery: None,
                        leased_ms: 0,
                        waits_ms: 0,
                        rewound_ms: 0,
                    });
                }
                queue.was_deep |= queue.messages.len() > 500;
                assert_eq!(*sent, expected);
                return self.free(&duplicates, &effects.dead_bodies);
            }
            other => panic!("a send answered {other:?}"),
        }
        self.free(&bodies, &effects.dead_bodies);
    }

    /// Checks that exactly `expected` died.
    fn free(&mut self, expected: &[BodyRef], dead: &[BodyRef]) {
        assert_eq!(dead, expected);
        dead.iter().for_each(|body| assert!(self.live.remove(body), "{body:?} died twice"));
    }

    /// Takes out what was dropped or moved, and checks that it had to be.
    fn drop_and_move(&mut self, effects: &Effects, now: u64) -> Vec<(QueueId, Message)> {
        for body in &effects.dead_bodies {
            if self.forget_kept(body, now) {
                assert!(self.live.remove(body), "{body:?} died twice");
                continue;
            }
            let (queue, message) = self.take(body);
            assert!(queue.is_expired(&message, now), "{message:?} was dropped at {now}");
            assert!(!queue.is_sheltered(&message, now), "{message:?} was dropped while it was hidden");
            assert!(self.live.remove(body), "{body:?} died twice");
        }
        let mut moved = Vec::new();
        for entry in &effects.moved {
            let (queue, message) = self.take(&entry.body);
            if queue.attributes.dead_letter.map(|policy| policy.queue) != Some(entry.to) {
                moved.push((entry.to, message.redriven(entry.to, queue.redrive, now)));
                continue;
            }
            assert!(queue.is_dead_letter(&message, now), "{message:?} moved at {now}");
            assert!(!queue.is_expired(&message, now), "{message:?} moved when it was expired");
            assert!(!queue.is_sheltered(&message, now), "{message:?} moved while it was hidden");
            let line = message.line.clone().kept();
            let reason = match queue.rule() {
                Some(DeadLetterRule::MaxReceiveCount(_)) => DeadLetterReason::ReceiveCount,
                _ => DeadLetterReason::TimeToLive,
            };
            let fresh = Message {
                line,
                sent_ms: if queue.is_fifo() { now } else { message.sent_ms },
                state: State::Ready,
                due_ms: 0,
                generation: 0,
                dead_letter: Some(DeadLetter { source: entry.from, reason, moved_ms: now }),
                delivery: None,
                leased_ms: 0,
                waits_ms: 0,
                rewound_ms: 0,
                ..message
            };
            moved.push((entry.to, fresh));
        }
        moved
    }

    /// Forgets a deleted message that was kept, and checks that it had to go; answers whether there is one.
    fn forget_kept(&mut self, body: &BodyRef, now: u64) -> bool {
        for queue in self.queues.values_mut() {
            let reach_ms = queue.reach_ms();
            if let Some(at) = queue.kept.iter().position(|kept| kept.body == *body) {
                let kept = queue.kept.remove(at);
                assert!(kept.is_lost || kept.sent_ms + reach_ms <= now, "{kept:?} was forgotten at {now}");
                return true;
            }
        }
        false
    }

    fn take(&mut self, body: &BodyRef) -> (&Queue, Message) {
        for queue in self.queues.values_mut() {
            if let Some(at) = queue.messages.iter().position(|message| message.body == *body) {
                let message = queue.messages.remove(at);
                return (queue, message);
            }
        }
        panic!("{body:?} is no body of a message that is there");
    }

    fn adopt(&mut self, moved: Vec<(QueueId, Message)>) {
        for (id, message) in moved {
            let queue = self.queues.get_mut(&id).expect("a message moved to a queue that is not there");
            queue.messages.push(message);
            queue.has_disorder = true;
            queue.was_deep |= queue.messages.len() > 500;
        }
    }

    pub(crate) fn receive(
        &mut self,
        id: QueueId,
        (max, max_bytes): (u16, u32),
        (visibility_ms, attempt): (Option<u64>, Option<u128>),
        now: u64,
        outcome: &Outcome,
        effects: &Effects,
    ) {
        self.queues.values_mut().for_each(|queue| queue.watch(now));
        let due = self.queues.get(&id).map_or(0, |queue| queue.count(|message| queue.is_due(message, now)));
        let moved = self.drop_and_move(effects, now);
        let Some(queue) = self.queues.get_mut(&id) else {
            assert_eq!(*outcome, Outcome::Refused(Refusal::QueueMissing));
            return;
        };
        // With very many due, some delays and leases that ended stay unnoticed.
        let is_partial = matches!(outcome, Outcome::Received { is_partial: true, .. });
        let is_exact = due <= STEPS_MAX as u64 && !is_partial;
        if is_exact {
            queue.notice(now);
        }
        let visibility_ms =
            visibility_ms.unwrap_or(u64::from(queue.attributes.visibility_timeout_seconds) * 1_000);
        if let Some(attempt) = attempt
            && self.receive_again(id, (attempt, max_bytes), visibility_ms, now, outcome)
        {
            return self.adopt(moved);
        }
        let queue = self.queues.get_mut(&id).expect("it was there above");
        let is_leased = |message: &Message| message.is_leased(now);
        let room = u64::from(queue.attributes.max_in_flight).saturating_sub(queue.count(is_leased));
        let (deliveries, next_bytes) = match outcome {
            Outcome::Received { deliveries, next_bytes, .. } => (deliveries, u64::from(*next_bytes)),
            other => panic!("a receive answered {other:?}"),
        };
        let most = if queue.attributes.paused { 0 } else { room.min(u64::from(max)) as usize };
        assert!(deliveries.len() <= most);
        let bytes: u64 = deliveries.iter().map(|delivery| u64::from(delivery.bytes)).sum();
        assert!(bytes <= u64::from(max_bytes));
        assert!(next_bytes == 0 || deliveries.len() < most && bytes + next_bytes > u64::from(max_bytes));
        let mut leased = BTreeSet::new();
        for (at, delivery) in deliveries.iter().enumerate() {
            if is_exact {
                queue.check_turn(delivery, &leased, deliveries.get(at + 1), now);
            }
            queue.hand_out(delivery, now, now + visibility_ms);
            leased.insert(delivery.body);
            self.handles.push((delivery.id, delivery.body));
        }
        let may_stop = next_bytes > 0 || queue.is_fifo() && queue.was_crowded;
        if deliveries.len() < most && is_exact && !may_stop {
            for line in queue.lines() {
                assert_eq!(queue.head(&line, &leased, now).map(|message| message.body), None, "was left out");
            }
        }
        if let Some(attempt) = attempt {
            self.note_attempt(id, attempt, deliveries, now);
        }
        self.adopt(moved);
    }

    pub(crate) fn delete(
        &mut self,
        ids: &[DeliveryId],
        stale: StaleHandle,
        now: u64,
        outcome: &Outcome,
        effects: &Effects,
    ) {
        let Outcome::Deleted(verdicts) = outcome else { panic!("a delete answered {outcome:?}") };
        assert_eq!(verdicts.len(), ids.len());
        let mut dead = Vec::new();
        for (id, verdict) in ids.iter().zip(verdicts) {
            let known = self.handles.iter().find(|(known, _)| known == id).map(|(_, body)| *body);
            let Some(queue) = self.queues.get_mut(&id.queue.queue) else {
                assert_eq!(*verdict, Deleted::Unknown);
                continue;
            };
            let Some(body) = known else {
                assert_ne!(*verdict, Deleted::Done, "{id:?} was never handed out");
                continue;
            };
            let is_current = |message: &Message| {
                message.delivery == Some(*id) && (stale == StaleHandle::Accept || message.is_leased(now))
            };
            let at = queue.messages.iter().position(|message| message.body == body && is_current(message));
            // Where many leases ended, a handle does not find its message any more.
            let may_miss = |at: &usize| queue.was_crowded && !queue.messages[*at].is_hidden(now);
            match at.filter(|at| *verdict == Deleted::Done || !may_miss(at)) {
                Some(at) => {
                    let message = queue.messages.remove(at);
                    if message.sent_ms + queue.reach_ms() > now {
                        queue.kept.push(message.to_kept());
                        queue.was_deep |= queue.kept.len() > 500;
                    } else {
                        dead.push(body);
                    }
                    assert_eq!(*verdict, Deleted::Done, "{id:?}");
                }
                None => assert!(matches!(verdict, Deleted::Stale | Deleted::Gone), "{id:?}: {verdict:?}"),
            }
        }
        self.free(&dead, &effects.dead_bodies);
    }

    pub(crate) fn change_visibility(
        &mut self,
        changes: &[(DeliveryId, u64)],
        stale: StaleHandle,
        now: u64,
        outcome: &Outcome,
    ) {
        let Outcome::VisibilityChanged(verdicts) = outcome else { panic!("a change answered {outcome:?}") };
        assert_eq!(verdicts.len(), changes.len());
        for ((id, visibility_ms), verdict) in changes.iter().zip(verdicts) {
            let queue = self.queues.get_mut(&id.queue.queue);
            let known = self.handles.iter().find(|(known, _)| known == id).map(|(_, body)| *body);
            let found = queue.zip(known).and_then(|(queue, body)| {
                let at = queue.messages.iter().position(|message| message.body == body)?;
                Some((queue, at))
            });
            let Some((queue, at)) = found else {
                assert_eq!(*verdict, VisibilityChange::Missing, "{id:?}");
                continue;
            };
            let (was_crowded, reach_ms) = (queue.was_crowded, 43_200_000);
            let line = &queue.messages[at].line;
            let may_be_full = queue.is_full(line, |other| matches!(other.state, State::Leased(_)));
            let message = &mut queue.messages[at];
            let is_live = message.is_leased(now);
            if message.delivery != Some(*id) || !is_live && stale == StaleHandle::Refuse {
                // A place that it left, by a rewind or a change of its queue, is not there any more.
                assert!(
                    matches!(verdict, VisibilityChange::NotInFlight | VisibilityChange::Missing),
                    "{id:?}"
                );
                continue;
            }
            if was_crowded && !is_live && *verdict == VisibilityChange::Missing {
                continue;
            }
            // Others of its group took its place.
            if may_be_full && *visibility_ms > 0 && !is_live && *verdict == VisibilityChange::NotInFlight {
                continue;
            }
            let since_ms = if is_live { message.leased_ms } else { now };
            if now + visibility_ms > since_ms + reach_ms {
                assert_eq!(*verdict, VisibilityChange::TooLong);
                continue;
            }
            assert_eq!(*verdict, VisibilityChange::Done, "{message:?}");
            message.leased_ms = since_ms;
            message.state = match message.state {
                _ if *visibility_ms > 0 => State::Leased(now + visibility_ms),
                // It waits already.
                State::Leased(until) if !is_live && message.is_hidden(now) => State::Leased(until),
                _ if is_live && message.waits_ms > 0 => State::Leased(now),
                _ => State::Ready,
            };
            if *visibility_ms > 0 {
                // The rule may have changed since its last lease ended.
                queue.messages[at].waits_ms = queue.waits_ms(queue.messages[at].receive_count);
            }
        }
    }

    /// What an `Expire` did.
    pub(crate) fn expire(&mut self, now: u64, effects: &Effects) {
        self.queues.values_mut().for_each(|queue| queue.watch(now));
        let moved = self.drop_and_move(effects, now);
        self.adopt(moved);
    }

    /// Nothing is due any more: what was due must have happened.
    pub(crate) fn quiesce(&mut self, now: u64) {
        for queue in self.queues.values_mut() {
            queue.notice(now);
            queue.is_cut &= queue.was_deep;
            for message in &queue.messages {
                let waits_too_long = message.is_hidden(now) && !queue.is_sheltered(message, now);
                assert!(!waits_too_long, "{message:?} still waits for its retry at {now}");
                // Behind one that is hidden or younger it goes when it is at the head.
                let may_stay = message.is_hidden(now)
                    || queue.has_disorder
                    || queue.was_crowded
                    || message.due_ms > 0
                    || queue.is_fifo() && queue.count(|other| other.is_hidden(now)) > 0;
                assert!(may_stay || !queue.is_over_age(message, now), "{message:?} is too old at {now}");
            }
        }
    }

    pub(crate) fn clean_up(&mut self, effects: &Effects) {
        assert!(effects.moved.is_empty() && effects.closed_chunks.is_empty());
        for body in &effects.dead_bodies {
            assert!(self.remains.remove(body), "{body:?} did not remain");
            assert!(self.live.remove(body), "{body:?} died twice");
        }
    }

    /// Compares what a shard says of a queue at rest or in between.
    pub(crate) fn check_counts(&self, id: QueueId, counts: Option<Counts>, now: u64) {
        let Some(queue) = self.queues.get(&id) else { return assert_eq!(counts, None) };
        let counts = counts.expect("the queue is there");
        let (stored, messages) =
            (counts.active + counts.in_flight + counts.delayed, queue.messages.len() as u64);
        let lost = queue.kept.iter().filter(|kept| kept.is_lost).count() as u64;
        let all = messages + queue.kept.len() as u64;
        assert!((all - lost..=all).contains(&(stored + counts.rewindable)), "{counts:?}, {lost} of {all}");
        if !queue.is_cut {
            assert_eq!(stored, messages);
        }
        assert!(stored >= messages);
        let leased = |message: &Message| matches!(message.state, State::Leased(_));
        let delayed = |message: &Message| matches!(message.state, State::Delayed(_));
        for (counted, is_it) in
            [(counts.in_flight, &leased as &dyn Fn(&Message) -> bool), (counts.delayed, &delayed)]
        {
            let range = queue.count(|message| is_it(message) && message.is_hidden(now))..=queue.count(is_it);
            assert!(range.contains(&counted), "{counts:?} but {range:?}");
        }
        let oldest_ms = queue.messages.iter().map(|message| message.sent_ms).min();
        if queue.is_cut && stored > messages {
            return;
        }
        assert_eq!(counts.oldest_ms.is_some(), oldest_ms.is_some());
        // Where all came by sends, and no page is missing, it is exact.
        let is_in_order = |message: &Message| message.line != Line::Rewound;
        if !queue.has_disorder
            && !queue.had_delays
            && !queue.was_crowded
            && !queue.was_deep
            && queue.messages.iter().all(is_in_order)
        {
            assert_eq!(counts.oldest_ms, oldest_ms);
        }
    }
}

impl Queue {
    /// Checks that a message is the next of its line, and its line the next of the queue.
    fn check_turn(&self, delivery: &Delivery, leased: &BTreeSet<BodyRef>, next: Option<&Delivery>, now: u64) {
        let message = self.find(delivery);
        let line = &message.line;
        let is_open = match line {
            Line::Rewound => self.is_mixed || self.was_deep,
            Line::Delayed => self.was_hurried,
            // One that was delayed comes behind those that were there when its delay ended.
            Line::Group(_) | Line::Urgent(_) if !self.is_fifo() => {
                self.count(|message| message.line == *line && message.due_ms > 0) > 0
            }
            Line::Ungrouped | Line::Group(_) | Line::Urgent(_) => false,
        };
        if is_open || self.was_crowded {
            return;
        }
        assert_eq!(self.head(line, leased, now).map(|head| head.body), Some(delivery.body), "out of order");
        if self.is_fifo() {
            let mut leased = leased.clone();
            leased.insert(delivery.body);
            if let (Some(head), Some(next)) = (self.head(line, &leased, now), next) {
                assert_eq!(head.body, next.body, "a group is handed out as far as it goes");
            }
            return;
        }
        if *line == Line::Rewound {
            return;
        }
        assert_eq!(
            self.head(&Line::Rewound, leased, now).map(|head| head.body),
            None,
            "waits behind {line:?}"
        );
        for other in self.lines().iter().filter(|other| *other != line) {
            let waits = self.head(other, leased, now).is_some();
            assert!(!waits || other.priority() <= line.priority(), "{other:?} waits behind {line:?}");
        }
    }

    fn find(&self, delivery: &Delivery) -> &Message {
        let found = self.messages.iter().find(|message| message.body == delivery.body);
        found.expect("what is handed out is there")
    }

    /// Checks what a delivery says, and does it.
    fn hand_out(&mut self, delivery: &Delivery, now: u64, until: u64) {
        let message = self.find(delivery);
        assert!(!message.is_hidden(now), "{message:?} is hidden at {now}");
        assert!(!self.is_full(&message.line, |other| other.is_leased(now)), "{message:?} is one too many");
        assert!(!self.is_over_age(message, now), "{message:?} is too old at {now}");
        let is_by_count = matches!(self.rule(), Some(DeadLetterRule::MaxReceiveCount(_)));
        assert!(!is_by_count || !self.is_dead_letter(message, now), "{message:?} went out too often");
        let waits_ms = self.waits_ms(message.receive_count + 1);
        let message = self.messages.iter_mut().find(|message| message.body == delivery.body);
        let message = message.expect("it was found above");
        message.state = State::Leased(until);
        message.leased_ms = now;
        message.generation += 1;
        if self.was_crowded {
            assert!((1..=message.generation).contains(&delivery.id.generation));
            message.generation = delivery.id.generation;
        }
        message.receive_count += 1;
        message.waits_ms = waits_ms;
        message.delivery = Some(delivery.id);
        if message.receive_count == 1 {
            message.first_received_ms = now;
        }
        let expected = Delivery {
            id: delivery.id,
            body: message.body,
            bytes: message.bytes,
            sent_ms: message.sent_ms,
            first_received_ms: message.first_received_ms,
            visible_again_ms: until,
            receive_count: message.receive_count,
            dead_letter: message.dead_letter,
        };
        assert_eq!(*delivery, expected);
        assert_eq!(delivery.id.generation, message.generation);
    }
}
