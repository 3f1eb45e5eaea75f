//! What an operator sees of a queue, and does to single messages of it.

use cmq_engine::attributes::QueueId;
use cmq_engine::browse::{MessageState, MessageView, Place};
use cmq_engine::catalogue::Redrive;
use cmq_engine::ledger::RemovalCause;
use cmq_engine::message::{BodyRef, DeliveryId};
use cmq_engine::outcome::{Deleted, Effects, Handled, Outcome};

use super::{Line, Message, Model, State};

fn place(id: &DeliveryId) -> Place {
    Place { lane: id.lane, sequence: id.sequence }
}

impl Model {
    /// Checks a walk over a whole queue, during which nothing happened.
    pub(crate) fn check_walk(&mut self, id: QueueId, seen: &[MessageView], now: u64) {
        assert!(seen.is_sorted_by(|one, next| place(&one.id) < place(&next.id)));
        let Some(queue) = self.queues.get(&id) else { return assert_eq!(seen, []) };
        // What a rewind has yet to put back is still to be seen.
        let goes_back =
            |view: &&MessageView| queue.is_cut && queue.kept.iter().any(|kept| kept.body == view.slot.body);
        assert_eq!(seen.len() - seen.iter().filter(goes_back).count(), queue.messages.len());
        for view in seen.iter().filter(|view| !goes_back(view)) {
            let known = self.places.entry((view.id.queue, place(&view.id))).or_insert(view.slot.body);
            assert_eq!(*known, view.slot.body, "another message stands at {:?}", view.id);
            self.stands.insert(view.slot.body, (view.id.queue, place(&view.id)));
            let message = queue.messages.iter().find(|message| message.body == view.slot.body);
            message.expect("what is seen is there").check_view(
                view,
                self.shares_lanes() && !queue.is_fifo(),
                now,
            );
        }
    }

    /// Whether rewinds are done as far as the model foretells.
    pub(crate) fn is_settled(&self, id: QueueId) -> bool {
        self.queues.get(&id).is_none_or(|queue| !queue.is_cut)
    }

    pub(crate) fn remove_one(&mut self, id: &DeliveryId, now: u64, outcome: &Outcome, effects: &Effects) {
        let removed = self.at_place(id).cloned();
        let expected = if removed.is_some() { Handled::Done } else { Handled::Missing };
        assert_eq!(*outcome, Outcome::Handled(expected), "{id:?}");
        if let Some(message) = removed.as_ref().filter(|_| self.has_takes()) {
            let queue = self.queues.get_mut(&id.queue.queue).expect("it has the message");
            queue.messages.retain(|other| other.body != message.body);
            let dead = self.put_in_trash(id.queue.queue, message, RemovalCause::Removed, now);
            return self.free(dead.as_slice(), &effects.dead_bodies);
        }
        self.count_removed(id.queue.queue, RemovalCause::Removed, removed.iter().count() as u64, now);
        self.finish_unleased(id, removed, now, effects);
    }

    /// A delete without a lease takes only what the shard knows to be ready.
    pub(crate) fn delete_unleased(
        &mut self,
        id: &DeliveryId,
        now: u64,
        outcome: &Outcome,
        effects: &Effects,
    ) {
        let message = self.at_place(id).cloned();
        let is_done = *outcome == Outcome::Deleted(vec![Deleted::Done]);
        match &message {
            Some(message) if is_done => assert!(!message.is_hidden(now), "{message:?}"),
            Some(message) => {
                assert_eq!(*outcome, Outcome::Deleted(vec![Deleted::Stale]));
                assert_ne!(message.state, State::Ready);
            }
            None => assert_eq!(*outcome, Outcome::Deleted(vec![Deleted::Gone])),
        }
        self.finish_unleased(id, message.filter(|_| is_done), now, effects);
    }

    /// The messages of a segment are out of the reach of rewinds or undos.
    pub(crate) fn drop_segment(&mut self, id: QueueId, segment: &[MessageView], now: u64) {
        if segment.iter().all(|view| view.state != MessageState::Deleted) {
            return self.drop_trash(id, segment, now);
        }
        let queue = self.queues.get_mut(&id).expect("a queue with history is there");
        for view in segment {
            queue.kept.iter_mut().find(|kept| kept.body == view.slot.body).expect("it was kept").is_lost =
                true;
        }
    }

    fn finish_unleased(&mut self, id: &DeliveryId, removed: Option<Message>, now: u64, effects: &Effects) {
        let mut dead = Vec::new();
        if let Some(queue) = self.queues.get_mut(&id.queue.queue)
            && let Some(removed) = removed
        {
            queue.messages.retain(|message| message.body != removed.body);
            if removed.sent_ms + queue.reach_ms() > now {
                queue.kept.push(removed.to_kept());
                queue.was_deep |= queue.kept.len() > 500;
            } else {
                dead.push(removed.body);
            }
        }
        self.free(&dead, &effects.dead_bodies);
    }

    /// From now on messages of a queue may go elsewhere, or change their places.
    pub(crate) fn redrive(&mut self, id: QueueId, order: Option<&Redrive>, now: u64) {
        if let Some(queue) = self.queues.get_mut(&id)
            && let Some(order) = order
            && queue.redrive != Some(*order)
        {
            let is_new = queue.redrive.is_none_or(|earlier| earlier.number < order.number);
            if is_new && !order.is_stopped && !queue.is_fifo() && self.is_version_4 {
                queue.begin_redrive(self.is_version_5, now);
            }
            queue.redrive = Some(*order);
            queue.was_crowded |= !order.is_stopped;
        }
    }

    pub(crate) fn redrive_one(&mut self, id: &DeliveryId, now: u64, outcome: &Outcome, effects: &Effects) {
        let Outcome::Handled(handled) = outcome else { panic!("a redrive answered {outcome:?}") };
        let message = self.at_place(id).cloned();
        let source = message.as_ref().and_then(|message| message.dead_letter).map(|dead| dead.source);
        let is_there = source.is_some_and(|source| self.queues.contains_key(&source));
        match handled {
            Handled::Done => assert!(is_there && effects.moved.len() == 1),
            Handled::Missing => assert_eq!(message.map(|message| message.body), None),
            Handled::Unsuited => assert!(effects.moved.is_empty() && message.is_some()),
        }
        let moved = self.drop_and_move(effects, now);
        self.adopt(moved);
    }

    pub(crate) fn return_one(&mut self, id: &DeliveryId, now: u64, outcome: &Outcome) {
        let Outcome::Handled(handled) = outcome else { panic!("a return answered {outcome:?}") };
        let Some(message) = self.at_place(id) else { return assert_eq!(*handled, Handled::Missing) };
        let is_out = message.state != State::Ready && message.generation == id.generation;
        match handled {
            Handled::Done => assert!(is_out, "{message:?}"),
            Handled::Unsuited => assert!(!is_out || !message.is_hidden(now), "{message:?}"),
            Handled::Missing => panic!("{message:?} is there"),
        }
        if is_out {
            let is_delayed = matches!(message.state, State::Delayed(_));
            message.state = State::Ready;
            if let Some(queue) = self.queues.get_mut(&id.queue.queue) {
                queue.was_hurried |= is_delayed;
            }
        }
    }

    pub(super) fn at_place(&mut self, id: &DeliveryId) -> Option<&mut Message> {
        let at = (id.queue, place(id));
        let body: BodyRef = *self.places.get(&at).filter(|body| self.stands.get(body) == Some(&at))?;
        let queue = self.queues.get_mut(&id.queue.queue)?;
        queue.messages.iter_mut().find(|message| message.body == body)
    }
}

impl Message {
    fn check_view(&self, view: &MessageView, may_share: bool, now: u64) {
        let state = match self.state {
            State::Ready => MessageState::Ready,
            State::Delayed(due_ms) => MessageState::Delayed { due_ms },
            State::Leased(until_ms) => MessageState::InFlight { until_ms },
        };
        let was_noticed = view.state == MessageState::Ready && !self.is_hidden(now);
        let waits = match (self.state, view.state) {
            (State::Leased(end_ms), MessageState::InFlight { until_ms }) => {
                end_ms <= now && until_ms == end_ms + self.waits_ms
            }
            _ => false,
        };
        assert!(view.state == state || was_noticed || waits, "{view:?} of {self:?}");
        let group = match &self.line {
            Line::Group(group) => Some(group.as_str()),
            Line::Ungrouped | Line::Delayed | Line::Urgent(_) | Line::Rewound => None,
        };
        assert_eq!(view.group.as_deref(), group.filter(|_| !may_share || view.group.is_some()));
        assert_eq!((view.slot.bytes, view.slot.sent_ms), (self.bytes, self.sent_ms));
        let slot = view.slot;
        assert_eq!(
            (slot.receive_count, slot.first_received_ms),
            (self.receive_count, self.first_received_ms)
        );
        assert_eq!(slot.dead_letter, self.dead_letter);
        assert!(view.id.generation <= self.generation);
    }
}
