//! How far the [transfers](crate::transfer) out of a queue have come, in the targets on this shard.
//!
//! Every shard has every queue, so the source can keep them. They then outlive a purge of the target, and are deleted with the source.

use std::collections::BTreeMap;

use crate::attributes::QueueId;
use crate::codec::{DecodeError, Reader, Writer};
use crate::transfer::Sequence;

/// The highest stored number, by target and stream.
#[derive(Clone, Debug, Default)]
pub(crate) struct Watermarks(BTreeMap<(QueueId, u32), u64>);

impl Watermarks {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn covers(&self, target: QueueId, sequence: Sequence) -> bool {
        self.0.get(&(target, sequence.stream)).is_some_and(|highest| sequence.number <= *highest)
    }

    /// Raises a watermark. A new one clears away those of targets that no longer `exist`, which bounds their number.
    pub(crate) fn advance(&mut self, target: QueueId, sequence: Sequence, exists: impl Fn(QueueId) -> bool) {
        debug_assert!(!self.covers(target, sequence), "the watermark of a transfer only rises");
        if self.0.insert((target, sequence.stream), sequence.number).is_none() {
            self.0.retain(|(target, _), _| exists(*target));
        }
    }

    pub(super) fn encode(&self, out: &mut Writer) {
        out.int(self.0.len() as u64);
        for ((target, stream), highest) in &self.0 {
            out.int(target.0.into()).int((*stream).into()).int(*highest);
        }
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let watermark = |from: &mut Reader<'_>| Ok(((QueueId(from.int32()?), from.int32()?), from.int()?));
        Ok(Self(from.list(usize::MAX, watermark)?.into_iter().collect()))
    }
}
