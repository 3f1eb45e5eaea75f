//! A *lineage* is a job that atomic sends hand from message to message. When it comes back to a FIFO queue, it may meet the deduplication
//! id that it left there. To take it for a duplicate would end the job, because each earlier message of it is deleted.
//!
//! A lineage is named by its first message. Each later one has an entry among the deduplication ids of its queue, which outlives the ids of
//! all that came before it. Where the lineage is not known, any message that is not younger than the input may belong to it.

use super::Deduplication;
use crate::limits::DEDUPLICATION_WINDOW_MS;
use crate::message::{BodyRef, QueueEpoch, Slot};
use crate::outcome::Digest;
use crate::queue::Context;
use crate::version::EngineVersion;

/// The lineage of a dead letter, whose entry is in another queue. No log entry has this index.
const UNKNOWN: BodyRef = BodyRef { index: 0, position: 0 };

/// The message that an atomic send finishes.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Input {
    body: BodyRef,
    /// None: it has no deduplication id left anywhere.
    pub(crate) lineage: Option<BodyRef>,
}

impl Deduplication {
    /// What is known of the past of a message of this queue.
    pub(crate) fn input(&self, slot: &Slot, is_fifo: bool, stamp_ms: u64) -> Input {
        let lineage = if slot.sent_ms.saturating_add(DEDUPLICATION_WINDOW_MS) <= stamp_ms {
            None
        } else if slot.dead_letter.is_some() {
            Some(UNKNOWN)
        } else {
            self.find(key(slot.body), stamp_ms).or(is_fifo.then_some(slot.body))
        };
        Input { body: slot.body, lineage }
    }

    /// Whether an id is known from `input` itself, or from a message that it descends from.
    pub(crate) fn has_from(&self, input: Input, id: u128, engine: &EngineVersion, stamp_ms: u64) -> bool {
        let find = |id| self.find(id, stamp_ms);
        let Some(original) = find(id) else { return false };
        let is_before_lineages =
            !engine.has_lineages() || find(key(UNKNOWN)).is_some_and(|last| original <= last);
        if is_before_lineages || input.lineage == Some(UNKNOWN) {
            original <= input.body
        } else {
            input.lineage == Some(find(key(original)).unwrap_or(original))
        }
    }

    pub(crate) fn continue_lineage(
        &mut self,
        lineage: BodyRef,
        body: BodyRef,
        queue: QueueEpoch,
        context: &mut Context<'_>,
    ) {
        self.insert(key(body), lineage, queue, context);
    }

    /// Notes the last message whose id an engine version without lineages has stored, for as long as that id can last.
    pub(crate) fn begin_lineages(&mut self, queue: QueueEpoch, context: &mut Context<'_>) {
        if let Some(last) = self.table.bodies().chain(self.ring.bodies()).max() {
            self.insert(key(UNKNOWN), last, queue, context);
        }
    }
}

/// Where the lineage of a message stands among the ids, which are hashes as well.
fn key(body: BodyRef) -> u128 {
    let half = |seed| u128::from(Digest(seed).add(body.packed()).0);
    half(3) << 64 | half(4)
}
