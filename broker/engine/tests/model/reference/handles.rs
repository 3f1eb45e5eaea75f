//! What a receiver does with a receipt handle: deletes its message, or changes how long that is hidden.

use cmq_engine::command::StaleHandle;
use cmq_engine::message::DeliveryId;
use cmq_engine::outcome::{Deleted, Effects, Outcome, VisibilityChange};

use super::{Message, Model, State};

impl Model {
    /// In version 2, a handle that a standard queue issued and accepts stands for the latest delivery from the same place.
    pub(crate) fn acts_on(&self, id: &DeliveryId, stale: StaleHandle) -> DeliveryId {
        let is_standard = self.queues.get(&id.queue.queue).is_some_and(|queue| !queue.is_fifo());
        if !(self.is_version_2 && is_standard && stale == StaleHandle::Accept) {
            return *id;
        }
        let since = self.handles.iter().map(|(issued, _)| *issued).skip_while(|issued| issued != id);
        since.filter(|later| DeliveryId { generation: id.generation, ..*later } == *id).last().unwrap_or(*id)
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
            let is_out = |other: &Message| matches!(other.state, State::Leased(_));
            let may_be_full = queue.is_full(line, is_out)
                || queue.count(is_out) >= queue.attributes.settings.max_in_flight.into();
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
            // Others took its place.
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
                queue.messages[at].waits_ms = queue.waits_ms(&queue.messages[at], 0);
            }
        }
    }
}
