//! One message ends and the next begins in one step: what both queues have to do with it.

use super::{Context, Queue};
use crate::command::NewMessage;
use crate::faults::{self, Fault};
use crate::message::{BodyRef, DeliveryId};
use crate::outcome::Outcome;
use crate::queue::Load;

impl Queue {
    /// The message of this queue that has a [`DeliveryId::successor_id`], if it was sent a short while ago.
    pub(crate) fn successor(&self, id: u128, stamp_ms: u64) -> Option<BodyRef> {
        let first = self.deduplication.find(id, stamp_ms);
        first.filter(|_| !faults::is_active(Fault::FollowerForgotten))
    }

    /// What a message adds at most that follows another, which may be of the same queue.
    pub(crate) fn load_of_successor(
        &self,
        message: &NewMessage,
        finished: &DeliveryId,
        stamp_ms: u64,
    ) -> Load {
        let load = self.load(std::slice::from_ref(message), stamp_ms);
        Load { replaced: u64::from(finished.queue == self.epoch), ..load }
    }

    /// Stores the message that follows a delivery, and remembers that it does by `id`, its [`DeliveryId::successor_id`].
    pub(crate) fn send_successor(
        &mut self,
        message: &NewMessage,
        id: Option<u128>,
        body: BodyRef,
        context: &mut Context<'_>,
    ) -> Outcome {
        let outcome = self.send(std::slice::from_ref(message), body, context);
        if let (Outcome::Sent(sent), Some(id)) = (&outcome, id) {
            sent.iter().for_each(|body| {
                self.deduplication.insert(id, *body, self.epoch, context);
            });
        }
        outcome
    }
}
