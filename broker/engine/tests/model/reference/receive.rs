//! A receive: what may be handed out, and whose turn it is.

use std::collections::BTreeSet;

use cmq_engine::attributes::{DeadLetterRule, QueueId};
use cmq_engine::limits::STEPS_MAX;
use cmq_engine::message::BodyRef;
use cmq_engine::outcome::{Delivery, Effects, Outcome, Refusal};

use super::{Line, Message, Model, Queue, State};

impl Model {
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
            visibility_ms.unwrap_or(u64::from(queue.attributes.settings.visibility_timeout_seconds) * 1_000);
        if let Some(attempt) = attempt
            && self.receive_again(id, (attempt, max_bytes), visibility_ms, now, outcome)
        {
            return self.adopt(moved);
        }
        let (shares_lanes, is_version_6) = (self.shares_lanes(), self.version_6_from.is_some());
        let queue = self.queues.get_mut(&id).expect("it was there above");
        let is_leased = |message: &Message| message.is_leased(now);
        let room = u64::from(queue.attributes.settings.max_in_flight).saturating_sub(queue.count(is_leased));
        let rate = queue.attributes.settings.receives_per_second.filter(|_| is_version_6);
        let room = rate.map_or(room, |rate| room.min(queue.allowance(rate, now)));
        let (deliveries, next_bytes) = match outcome {
            Outcome::Received { deliveries, next_bytes, .. } => (deliveries, u64::from(*next_bytes)),
            other => panic!("a receive answered {other:?}"),
        };
        let most = if queue.attributes.settings.paused { 0 } else { room.min(u64::from(max)) as usize };
        assert!(deliveries.len() <= most);
        let bytes: u64 = deliveries.iter().map(|delivery| u64::from(delivery.bytes)).sum();
        assert!(bytes <= u64::from(max_bytes));
        assert!(next_bytes == 0 || deliveries.len() < most && bytes + next_bytes > u64::from(max_bytes));
        let mut leased = BTreeSet::new();
        for (at, delivery) in deliveries.iter().enumerate() {
            let may_share =
                shares_lanes && !queue.is_fifo() && matches!(queue.find(delivery).line, Line::Group(_));
            if is_exact && !may_share {
                queue.check_turn(delivery, &leased, deliveries.get(at + 1), now);
            }
            if is_exact && is_version_6 && !shares_lanes {
                queue.check_fairness(delivery, &leased, now);
            }
            queue.delivered_ms.extend(rate.map(|_| now));
            queue.hand_out(delivery, now, now + visibility_ms, self.is_version_3 && queue.is_fifo());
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
        if is_open || self.was_crowded || self.may_wait_behind(message) {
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
        let rewound = self.head(&Line::Rewound, leased, now);
        assert!(rewound.is_none_or(|head| self.may_wait_behind(head)), "waits behind {line:?}");
        for other in self.lines().iter().filter(|other| *other != line) {
            let waits = self.head(other, leased, now).is_some();
            assert!(!waits || other.priority() <= line.priority(), "{other:?} waits behind {line:?}");
        }
    }

    /// Checks that no group of a standard queue has fewer leases than the one that is served, unless it is less urgent.
    fn check_fairness(&self, delivery: &Delivery, leased: &BTreeSet<BodyRef>, now: u64) {
        let line = &self.find(delivery).line;
        if self.is_fifo() || self.was_crowded || *line == Line::Rewound {
            return;
        }
        let leases = |line: &Line| {
            let is_out = |message: &Message| message.is_leased(now) || leased.contains(&message.body);
            self.count(|message| message.line.group() == line.group() && is_out(message))
        };
        let is_rival = |other: &&Line| other.group() != line.group() && other.priority() == line.priority();
        let own = leases(line);
        for other in self.lines().iter().filter(is_rival).filter(|_| own > 0) {
            let is_passed_over = leases(other) < own && self.head(other, leased, now).is_some();
            assert!(!is_passed_over, "{other:?} waits behind {line:?}, which has {own} leases");
        }
    }

    fn find(&self, delivery: &Delivery) -> &Message {
        let found = self.messages.iter().find(|message| message.body == delivery.body);
        found.expect("what is handed out is there")
    }

    /// Checks what a delivery says, and does it.
    fn hand_out(&mut self, delivery: &Delivery, now: u64, until: u64, packs: bool) {
        let message = self.find(delivery);
        assert!(!message.is_hidden(now), "{message:?} is hidden at {now}");
        assert!(!self.is_full(&message.line, |other| other.is_leased(now)), "{message:?} is one too many");
        assert!(!self.is_over_age(message, now), "{message:?} is too old at {now}");
        let is_by_count = matches!(self.rule(), Some(DeadLetterRule::MaxReceiveCount(_)));
        assert!(!is_by_count || !self.is_dead_letter(message, now), "{message:?} went out too often");
        let waits_ms = self.waits_ms(message, 1);
        let message = self.messages.iter_mut().find(|message| message.body == delivery.body);
        let message = message.expect("it was found above");
        message.state = State::Leased(until);
        message.leased_ms = now;
        if packs && message.generation == 0 {
            // A dead letter that moved under engine version 1 counts its earlier receives as its own.
            message.generation = message.receives_here();
        }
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
