//! Sends with a [`Sequence`]: what the watermark covers is ignored, and the rest raises it.

use super::Shard;
use crate::attributes::QueueId;
use crate::command::{NewMessage, Origin};
use crate::row::RowKey;
use crate::transfer::Sequence;

impl Shard {
    /// Whether `target` has stored all messages of a transfer before, so that the send would do nothing.
    pub fn has_stored(&self, target: QueueId, messages: &[NewMessage]) -> bool {
        messages.first().is_some_and(|first| first.sequence().is_some())
            && self.above_watermark(target, messages).is_some_and(<[_]>::is_empty)
    }

    /// The messages of a send that `target` has not stored before. None: their source is deleted, and with it the means to tell.
    pub(super) fn above_watermark<'a>(
        &self,
        target: QueueId,
        messages: &'a [NewMessage],
    ) -> Option<&'a [NewMessage]> {
        if let [message] = messages
            && matches!(message.origin, Origin::Tick(tick) if !self.may_store_tick(target, tick))
        {
            return Some(&[]);
        }
        let Some(first) = messages.first().and_then(NewMessage::sequence) else { return Some(messages) };
        let watermarks = &self.queues.get(&first.source)?.watermarks;
        let sequences = messages.iter().map_while(NewMessage::sequence);
        Some(&messages[sequences.take_while(|sequence| watermarks.covers(target, *sequence)).count()..])
    }

    pub(super) fn advance_watermark(&mut self, target: QueueId, sequence: Sequence) {
        let Some(source) = self.queues.get_mut(&sequence.source) else { return };
        self.dirty.mark(RowKey::Queue(source.epoch));
        let mut watermarks = std::mem::take(&mut source.watermarks);
        watermarks.advance(target, sequence, |id| self.queues.contains_key(&id));
        self.queues.entry(sequence.source).and_modify(|source| source.watermarks = watermarks);
    }
}
