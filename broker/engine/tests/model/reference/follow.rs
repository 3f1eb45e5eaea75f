//! A message that follows another: a delete and a send, or nothing.

use cmq_engine::attributes::QueueId;
use cmq_engine::command::{NewMessage, StaleHandle};
use cmq_engine::limits::DEDUPLICATION_WINDOW_MS;
use cmq_engine::message::{BodyRef, DeliveryId};
use cmq_engine::outcome::{Deleted, Effects, Outcome, Refusal};

use super::{Message, Model};

/// The first message of a job; None: that of a dead letter is not known.
pub(super) type Lineage = Option<BodyRef>;

impl Model {
    /// The lineage that an atomic send hands on, if a message may have left a deduplication id.
    fn lineage(&self, queue: QueueId, input: &Message, now: u64) -> Option<Lineage> {
        let queue = &self.queues[&queue];
        let inherited = queue.lineages.iter().find(|(body, until, _)| *body == input.body && *until > now);
        match inherited {
            _ if input.sent_ms + DEDUPLICATION_WINDOW_MS <= now => None,
            _ if input.dead_letter.is_some() => Some(None),
            Some((.., lineage)) => Some(*lineage),
            None => queue.is_fifo().then_some(Some(input.body)),
        }
    }

    /// What is stored of the next message, and its lineage. From version 6 on, an id that its own job has left does not count.
    fn successor(
        &self,
        finished: &DeliveryId,
        to: QueueId,
        message: &NewMessage,
        now: u64,
    ) -> (NewMessage, Option<Lineage>) {
        let source = finished.queue.queue;
        let input = self
            .queues
            .get(&source)
            .and_then(|queue| queue.messages.iter().find(|it| it.delivery == Some(*finished)));
        let (Some(input), Some(target), Some(traced_from)) =
            (input, self.queues.get(&to), self.version_6_from)
        else {
            return (message.clone(), None);
        };
        let lineage = self.lineage(source, input, now);
        let is_own = target.original(message, now).is_some_and(|original| {
            if original < traced_from || lineage == Some(None) {
                return original <= input.body;
            }
            let inherited = target.lineages.iter().find(|(body, ..)| *body == original);
            lineage == Some(inherited.map_or(Some(original), |(.., lineage)| *lineage))
        });
        let mut message = message.clone();
        message.set_deduplication(message.deduplication().filter(|_| !is_own));
        (message, lineage)
    }

    pub(crate) fn follow(
        &mut self,
        (finished, stale): (&DeliveryId, StaleHandle),
        (to, message, content, body): (QueueId, &NewMessage, u64, BodyRef),
        now: u64,
        outcome: &Outcome,
        effects: &Effects,
    ) {
        let (of_next, of_finished): (Vec<BodyRef>, Vec<BodyRef>) =
            effects.dead_bodies.iter().partition(|dead| **dead == body);
        let of_next = Effects { dead_bodies: of_next, ..effects.clone() };
        let of_finished = Effects { dead_bodies: of_finished, ..effects.clone() };
        let followed = self.queues.get(&to).and_then(|queue| {
            let mut followed = queue.followed.iter();
            followed
                .find(|(id, until, _)| *id == (*finished, content) && *until > now)
                .map(|(_, _, body)| *body)
        });
        if let Some(first) = followed {
            assert_eq!(*outcome, Outcome::Sent(vec![first]), "a repetition is answered as the first time");
            self.live.insert(body);
            return self.free(&[body], &effects.dead_bodies);
        }
        let (message, lineage) = self.successor(finished, to, message, now);
        match outcome {
            Outcome::Deleted(verdicts) => {
                assert_ne!(verdicts[..], [Deleted::Done], "nothing follows");
                self.delete(&[*finished], stale, now, outcome, &of_finished);
                self.live.insert(body);
                self.free(&[body], &of_next.dead_bodies);
            }
            Outcome::Refused(Refusal::ShardFull) => panic!("nothing here fills a shard"),
            Outcome::Refused(_) => {
                assert!(of_finished.dead_bodies.is_empty(), "{finished:?} stays");
                self.send((to, Some(finished)), std::slice::from_ref(&message), body, now, outcome, &of_next);
            }
            Outcome::Sent(sent) => {
                self.delete(&[*finished], stale, now, &Outcome::Deleted(vec![Deleted::Done]), &of_finished);
                self.send((to, Some(finished)), std::slice::from_ref(&message), body, now, outcome, &of_next);
                let queue = self.queues.get_mut(&to).expect("it took a message");
                queue.followed.push(((*finished, content), now + DEDUPLICATION_WINDOW_MS, sent[0]));
                let stored = lineage.filter(|_| sent[0] == body);
                queue.lineages.extend(stored.map(|lineage| (body, now + DEDUPLICATION_WINDOW_MS, lineage)));
            }
            other => panic!("a message that follows was answered {other:?}"),
        }
    }
}
