//! A `Take`: the verdict on each chosen message, and what its fate does to it.

use std::collections::{BTreeMap, BTreeSet};

use cmq_engine::attributes::QueueId;
use cmq_engine::browse::{MessageState, MessageView};
use cmq_engine::ledger::RemovalCause;
use cmq_engine::message::{BodyRef, DeliveryId};
use cmq_engine::outcome::{Effects, Handled, Moved, Outcome};
use cmq_engine::take::{Chosen, Fate};

use super::{Kept, Line, Message, Model};

/// Where the model has a message, with its position there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Spot {
    Queue(usize),
    History(usize),
    /// Deleted, but in the queue until a rewind has put it back.
    GoingBack(usize),
    Trash(usize),
}

fn is_hidden(view: &MessageView) -> bool {
    matches!(view.state, MessageState::InFlight { .. } | MessageState::Delayed { .. })
}

impl Model {
    /// `present` is what a walk has shown of the epoch just before.
    pub(crate) fn take_chosen(
        &mut self,
        (id, fate, messages): (QueueId, Fate, &[Chosen]),
        present: &[MessageView],
        now: u64,
        outcome: &Outcome,
        effects: &Effects,
    ) {
        if !self.has_takes() {
            assert_eq!(*outcome, Outcome::Taken(vec![Handled::Unsuited; messages.len()]));
            return assert_eq!(*effects, Effects::default());
        }
        let Outcome::Taken(verdicts) = outcome else { panic!("a take answered {outcome:?}") };
        assert_eq!(verdicts.len(), messages.len());
        let mut present = BTreeMap::from_iter(present.iter().map(|view| (view.slot.body, view)));
        let (mut dead, mut moved, mut stopped) = (Vec::new(), Vec::new(), BTreeSet::new());
        for (chosen, &verdict) in messages.iter().zip(verdicts) {
            // The history sorts itself, so it may find a message that was shown at another place of its segment.
            let is_meant = |view: &&MessageView| {
                let is_sorted = view.state == MessageState::Deleted && verdict != Handled::Missing;
                view.id.lane == chosen.lane && (view.id.sequence == chosen.sequence || is_sorted)
            };
            let view = present.get(&chosen.body).copied().filter(is_meant);
            let Some(view) = view.filter(|_| !stopped.contains(&chosen.lane)) else {
                let expected =
                    if stopped.contains(&chosen.lane) { Handled::Unsuited } else { Handled::Missing };
                assert_eq!(verdict, expected, "{fate:?} of {chosen:?}");
                continue;
            };
            let spot = self.spot(id, view);
            match fate {
                Fate::MakeReady => self.make_ready(view, chosen, verdict, now),
                Fate::Move(target) => {
                    moved.extend(self.move_one((id, spot), (view, chosen), target, verdict, now))
                }
                Fate::FinishIfReady if is_hidden(view) => assert_eq!(verdict, Handled::Unsuited, "{view:?}"),
                _ => {
                    assert_eq!(verdict, Handled::Done, "{fate:?} of {view:?}");
                    dead.extend(self.end_one(id, spot, fate, now));
                }
            }
            if verdict == Handled::Done {
                present.remove(&chosen.body);
            } else if verdict == Handled::Unsuited
                && matches!(fate, Fate::Move(_))
                && self.queues[&id].is_fifo()
            {
                stopped.insert(chosen.lane);
            }
        }
        assert_eq!(effects.moved, moved);
        self.free(&dead, &effects.dead_bodies);
    }

    /// The group of a message in the history or the trash, as its head would tell.
    pub(crate) fn group_of_removed(&self, id: QueueId, body: BodyRef) -> Option<Box<str>> {
        let queue = self.queues.get(&id)?;
        let mut removed = queue.kept.iter().chain(queue.trash.iter().map(|trashed| &trashed.kept));
        match &removed.find(|kept| kept.body == body)?.line {
            Line::Group(group) => Some(group.as_str().into()),
            _ => None,
        }
    }

    fn spot(&self, id: QueueId, view: &MessageView) -> Spot {
        let (queue, body) = (&self.queues[&id], view.slot.body);
        let kept = || queue.kept.iter().position(|kept| kept.body == body);
        let spot = match view.state {
            MessageState::Trashed { .. } => {
                queue.trash.iter().position(|it| it.kept.body == body).map(Spot::Trash)
            }
            MessageState::Deleted => kept().map(Spot::History),
            _ => {
                let stored = queue.messages.iter().position(|message| message.body == body);
                stored.map(Spot::Queue).or_else(|| kept().map(Spot::GoingBack))
            }
        };
        spot.unwrap_or_else(|| panic!("{view:?} is shown, but is not there"))
    }

    fn take_from(&mut self, id: QueueId, spot: Spot) -> Kept {
        let queue = self.queues.get_mut(&id).expect("it has the message");
        match spot {
            Spot::Queue(at) => queue.messages.remove(at).to_kept(),
            Spot::History(at) | Spot::GoingBack(at) => queue.kept.remove(at),
            Spot::Trash(at) => queue.trash.remove(at).kept,
        }
    }

    /// Discards, erases or finishes a message. Returns its body, unless the trash keeps it.
    fn end_one(&mut self, id: QueueId, spot: Spot, fate: Fate, now: u64) -> Option<BodyRef> {
        match (fate, spot) {
            (Fate::Discard, Spot::Queue(at)) => {
                let message = self.queues.get_mut(&id).expect("it has the message").messages.remove(at);
                return self.put_in_trash(id, &message, RemovalCause::Removed, now);
            }
            (Fate::Finish | Fate::FinishIfReady, _) | (_, Spot::History(_)) => {}
            (_, Spot::Trash(_)) => self.count_removed(id, RemovalCause::TrashDropped, 1, now),
            (_, Spot::Queue(_) | Spot::GoingBack(_)) => self.count_removed(id, RemovalCause::Removed, 1, now),
        }
        Some(self.take_from(id, spot).body)
    }

    fn make_ready(&mut self, view: &MessageView, chosen: &Chosen, verdict: Handled, now: u64) {
        if !is_hidden(view) {
            // One that is made ready before it may have closed its chunk, whose page the command has not named.
            return assert_ne!(verdict, Handled::Done, "{view:?}");
        }
        let is_latest = view.id.generation == chosen.generation;
        assert_eq!(verdict, if is_latest { Handled::Done } else { Handled::Unsuited }, "{view:?}");
        if is_latest {
            let generation = self.at_place(&view.id).expect("a walk has shown it").generation;
            self.return_one(&DeliveryId { generation, ..view.id }, now, &Outcome::Handled(verdict));
            self.queues.values_mut().for_each(|queue| queue.watch(now));
        }
    }

    fn move_one(
        &mut self,
        (from, spot): (QueueId, Spot),
        (view, chosen): (&MessageView, &Chosen),
        target: Option<QueueId>,
        verdict: Handled,
        now: u64,
    ) -> Option<Moved> {
        if let Spot::GoingBack(_) = spot {
            assert_eq!(verdict, Handled::Missing, "{view:?} is deleted");
            return None;
        }
        let (is_fifo, is_live) = (self.queues[&from].is_fifo(), matches!(spot, Spot::Queue(_)));
        let giver = view.slot.dead_letter.map(|dead_letter| dead_letter.source);
        let may_go = |to: &QueueId| {
            let is_home =
                if *to == from { !is_live && target.is_some() } else { !is_fifo || giver == Some(*to) };
            is_home && !is_hidden(view) && (is_live || !is_fifo || chosen.group.is_some())
        };
        let to = target.or(giver).filter(may_go);
        let to =
            to.and_then(|to| Some((to, self.queues.get(&to).filter(|queue| queue.is_fifo() == is_fifo)?)));
        // What a rewind has yet to put back takes room.
        let has_room = to.is_some_and(|(_, queue)| {
            let unsure = if queue.is_cut && verdict != Handled::Done { queue.kept.len() } else { 0 };
            is_fifo || ((queue.messages.len() + unsure) as u64) < queue.attributes.settings.max_messages
        });
        assert_eq!(
            verdict,
            if has_room { Handled::Done } else { Handled::Unsuited },
            "{view:?} to {target:?}"
        );
        let (to, _) = to.filter(|_| has_room)?;
        let Kept { body, bytes, dead_letter, line, .. } = self.take_from(from, spot);
        let line = match (spot, &chosen.group) {
            (Spot::Queue(_), _) => line,
            (_, Some(group)) => Line::Group(group.to_string()),
            (Spot::Trash(_), None) if line.priority() > 0 => line,
            (_, None) => Line::Ungrouped,
        };
        let queue = self.queues.get_mut(&to).expect("it was there above");
        let dead_letter = dead_letter.filter(|_| !is_live);
        queue.messages.push(Message { dead_letter, ..Message::new(body, bytes, now, line) });
        queue.was_deep |= queue.messages.len() > 500;
        Some(Moved { from, to, body })
    }
}
