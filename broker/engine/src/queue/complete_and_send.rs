//! One message ends and the next begins in one step: what both queues have to do with it.

use super::{Context, Queue};
use crate::command::{NewMessage, StaleHandle};
use crate::deduplication::Input;
use crate::faults::{self, Fault};
use crate::message::{BodyRef, DeliveryId};
use crate::outcome::{Deleted, Outcome};
use crate::queue::Load;
use crate::version::EngineVersion;

impl Queue {
    /// The message of this queue that has a [`DeliveryId::successor_id`], if it was sent a short while ago.
    pub(crate) fn successor(&self, id: u128, stamp_ms: u64) -> Option<BodyRef> {
        let first = self.deduplication.find(id, stamp_ms);
        first.filter(|_| !faults::is_active(Fault::FollowerForgotten))
    }

    /// The message that a handle would finish, or what its delete would answer.
    pub(crate) fn input(
        &self,
        finished: &DeliveryId,
        stale: StaleHandle,
        stamp_ms: u64,
    ) -> Result<Input, Deleted> {
        let record = self.deletable(finished, stale, stamp_ms)?;
        Ok(self.deduplication.input(&record.slot, self.is_fifo(), stamp_ms))
    }

    /// Whether the job of `input` has left this deduplication id here.
    pub(crate) fn has_id_from(&self, input: Input, id: u128, engine: &EngineVersion, stamp_ms: u64) -> bool {
        self.deduplication.has_from(input, id, engine, stamp_ms)
    }

    pub(crate) fn begin_lineages(&mut self, context: &mut Context<'_>) {
        self.deduplication.begin_lineages(self.epoch, context);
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
        lineage: Option<BodyRef>,
        body: BodyRef,
        context: &mut Context<'_>,
    ) -> Outcome {
        let outcome = self.send(std::slice::from_ref(message), body, context);
        if let (Outcome::Sent(sent), Some(id)) = (&outcome, id) {
            sent.iter().for_each(|body| {
                self.deduplication.insert(id, *body, self.epoch, context);
            });
        }
        if let (Outcome::Sent(sent), Some(lineage)) = (&outcome, lineage)
            && sent[..] == [body]
        {
            self.deduplication.continue_lineage(lineage, body, self.epoch, context);
        }
        outcome
    }
}
