//! What happens by itself: messages expire or move to another queue, and what a removed queue held is freed.

use cmq_engine::attributes::{DeadLetterRule, QueueId};
use cmq_engine::ledger::RemovalCause;
use cmq_engine::message::{BodyRef, DeadLetter, DeadLetterReason};
use cmq_engine::outcome::Effects;

use super::{Message, Model, Queue};

impl Queue {
    /// An undo keeps the order of the trash, so no FIFO message gets there before an older one of its group. One that was received goes
    /// with the end of its own lease.
    fn check_expiry_in_order(&self, message: &Message, at: usize, effects: &Effects) {
        let is_before = |other: &&Message| {
            let has_left = effects.moved.iter().any(|moved| moved.body == other.body);
            other.line == message.line && !has_left
        };
        let is_bound = self.is_fifo() && !self.was_crowded && message.generation == 0;
        let passed = self.messages[..at].iter().filter(|_| is_bound).find(is_before);
        assert!(passed.is_none(), "{message:?} expired before {passed:?}");
    }
}

impl Model {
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
            queue.check_trash_in_time(now);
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

    /// Takes out what was dropped or moved, and checks that it had to be. The dead bodies include those that went to the trash.
    pub(super) fn drop_and_move(&mut self, effects: &Effects, now: u64) -> Vec<(QueueId, Message)> {
        for body in &effects.dead_bodies {
            if self.forget_kept(body, now) || self.forget_trashed(body, now) {
                assert!(self.live.remove(body), "{body:?} died twice");
                continue;
            }
            let keeps_order = self.trash_seconds() > 0;
            let (id, queue, at, message) = self.take(body);
            assert!(queue.is_expired(&message, now), "{message:?} was dropped at {now}");
            assert!(!queue.is_sheltered(&message, now), "{message:?} was dropped while it was hidden");
            if keeps_order {
                queue.check_expiry_in_order(&message, at, effects);
            }
            if let Some(body) = self.put_in_trash(id, &message, RemovalCause::Expired, now) {
                assert!(self.live.remove(&body), "{body:?} died twice");
            }
        }
        let mut moved = Vec::new();
        for entry in &effects.moved {
            let (_, queue, _, message) = self.take(&entry.body);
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
            let sent_ms = if queue.is_fifo() { now } else { message.sent_ms };
            let earlier_receives = if self.is_version_2 { message.receive_count as u16 } else { 0 };
            let fresh = Message {
                receive_count: message.receive_count,
                first_received_ms: message.first_received_ms,
                dead_letter: Some(DeadLetter { source: entry.from, reason, moved_ms: now, earlier_receives }),
                ..Message::new(message.body, message.bytes, sent_ms, line)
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

    /// Takes a message out, and returns where it stood.
    fn take(&mut self, body: &BodyRef) -> (QueueId, &Queue, usize, Message) {
        for (id, queue) in &mut self.queues {
            if let Some(at) = queue.messages.iter().position(|message| message.body == *body) {
                let message = queue.messages.remove(at);
                return (*id, queue, at, message);
            }
        }
        panic!("{body:?} is no body of a message that is there");
    }

    pub(super) fn adopt(&mut self, moved: Vec<(QueueId, Message)>) {
        for (id, message) in moved {
            if let Some(dead_letter) = message.dead_letter {
                self.pass_retention_on(
                    dead_letter.source,
                    id,
                    dead_letter.moved_ms - message.sent_ms,
                    dead_letter.moved_ms,
                );
            }
            let queue = self.queues.get_mut(&id).expect("a message moved to a queue that is not there");
            queue.messages.push(message);
            queue.has_disorder = true;
            queue.was_deep |= queue.messages.len() > 500;
        }
    }
}
