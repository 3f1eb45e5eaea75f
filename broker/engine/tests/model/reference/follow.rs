//! A message that follows another: a delete and a send, or nothing.

use cmq_engine::attributes::QueueId;
use cmq_engine::command::{NewMessage, StaleHandle};
use cmq_engine::limits::DEDUPLICATION_WINDOW_MS;
use cmq_engine::message::{BodyRef, DeliveryId};
use cmq_engine::outcome::{Deleted, Effects, Outcome, Refusal};

use super::Model;

impl Model {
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
                self.send((to, Some(finished)), std::slice::from_ref(message), body, now, outcome, &of_next);
            }
            Outcome::Sent(sent) => {
                self.delete(&[*finished], stale, now, &Outcome::Deleted(vec![Deleted::Done]), &of_finished);
                self.send((to, Some(finished)), std::slice::from_ref(message), body, now, outcome, &of_next);
                let queue = self.queues.get_mut(&to).expect("it took a message");
                queue.followed.push(((*finished, content), now + DEDUPLICATION_WINDOW_MS, sent[0]));
            }
            other => panic!("a message that follows was answered {other:?}"),
        }
    }
}
