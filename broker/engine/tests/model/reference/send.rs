//! A send: what is refused, what is a duplicate, and what is stored.

use cmq_engine::attributes::QueueId;
use cmq_engine::command::NewMessage;
use cmq_engine::limits::DEDUPLICATION_WINDOW_MS;
use cmq_engine::message::{BodyRef, DeliveryId, QueueEpoch};
use cmq_engine::outcome::{Effects, Outcome, Refusal};

use super::{Line, Message, Model, State};

impl Model {
    pub(crate) fn send(
        &mut self,
        (id, finished): (QueueId, Option<&DeliveryId>),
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
        let own_delay_ms = u64::from(queue.attributes.settings.delay_seconds) * 1_000;
        let delays = messages.iter().map(|new| new.delay_ms.unwrap_or(own_delay_ms));
        // A duplicate of an earlier send needs no room.
        let added = Vec::from_iter(messages.iter().filter(|new| queue.original(new, now).is_none()));
        let delayed = added.iter().filter(|new| new.delay_ms.unwrap_or(own_delay_ms) > 0).count() as u64;
        let expires_first =
            |delay_ms| delay_ms >= u64::from(queue.attributes.settings.retention_seconds) * 1_000;
        let is_too_long = delays.max().is_some_and(expires_first);
        assert_eq!(*outcome == Outcome::Refused(Refusal::DelayTooLong), is_too_long);
        let heap = (queue.messages.len() + added.len()) as u64;
        let replaces = finished.is_some_and(|it| it.queue == QueueEpoch { queue: id, epoch: queue.epoch });
        let has_room = added.is_empty() || replaces || heap <= queue.attributes.settings.max_messages;
        let delayed_before = (
            queue.count(|message| matches!(message.state, State::Delayed(until) if until > now)),
            queue.count(|message| matches!(message.state, State::Delayed(_))),
        );
        let max_delayed = u64::from(queue.attributes.settings.max_delayed);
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
                    if let Some(hash) = new.deduplication() {
                        queue.seen.retain(|(seen, ..)| *seen != hash);
                        queue.seen.push((hash, now + DEDUPLICATION_WINDOW_MS, *body));
                    }
                    expected.push(*body);
                    let delay_ms = new.delay_ms.unwrap_or(own_delay_ms);
                    queue.had_delays |= delay_ms > 0;
                    let line = match &new.group {
                        Some(group) => Line::Group(group.to_string()),
                        None if new.priority() > 0 && !queue.is_fifo() => Line::Urgent(new.priority()),
                        None if delay_ms > 0 && !queue.is_fifo() => Line::Delayed,
                        None => Line::Ungrouped,
                    };
                    queue.messages.push(Message {
                        state: if delay_ms > 0 { State::Delayed(now + delay_ms) } else { State::Ready },
                        due_ms: if delay_ms > 0 { now + delay_ms } else { 0 },
                        ..Message::new(*body, new.bytes, now, line)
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
}
