//! The messages of a lane that were finished before `fresh` passed them, one bit each. Only a chunk that has holes takes memory.

use super::small_map::SmallMap;
use crate::limits::CHUNK_MESSAGES;

const BITMAP_BYTES: usize = CHUNK_MESSAGES as usize / 8;

/// The holes of one chunk, as its row has them.
pub(super) type Bitmap = [u8; BITMAP_BYTES];

#[derive(Clone, Debug)]
pub(super) struct Holes {
    /// By the number of the chunk. No bitmap is empty.
    chunks: SmallMap<Bitmap>,
    len: u64,
}

impl Default for Holes {
    fn default() -> Self {
        Self { chunks: SmallMap::new(), len: 0 }
    }
}

impl Holes {
    pub(super) fn len(&self) -> u64 {
        self.len
    }

    pub(super) fn contains(&self, sequence: u64) -> bool {
        self.bitmap(sequence / CHUNK_MESSAGES).is_some_and(|bitmap| is_set(bitmap, sequence))
    }

    pub(super) fn insert(&mut self, sequence: u64) {
        let (number, (byte, bit)) = (sequence / CHUNK_MESSAGES, position(sequence));
        let mut bitmap = self.bitmap(number).copied().unwrap_or([0; BITMAP_BYTES]);
        self.len += u64::from(!is_set(&bitmap, sequence));
        bitmap[byte] |= bit;
        self.chunks.insert(number, bitmap);
    }

    /// The first sequence from `sequence` on that is no hole. It passes a chunk without messages in one step.
    pub(super) fn skip(&self, mut sequence: u64) -> u64 {
        while let Some(bitmap) = self.bitmap(sequence / CHUNK_MESSAGES) {
            let end = (sequence + 1).next_multiple_of(CHUNK_MESSAGES);
            let mut rest = if *bitmap == [u8::MAX; BITMAP_BYTES] { end..end } else { sequence..end };
            match rest.find(|sequence| !is_set(bitmap, *sequence)) {
                Some(found) => return found,
                None => sequence = end,
            }
        }
        sequence
    }

    /// Forgets the holes before a sequence.
    pub(super) fn forget_before(&mut self, end: u64) {
        let (last, (byte, bit)) = (end / CHUNK_MESSAGES, position(end));
        while let Some(number) = self.next_chunk(0).filter(|number| *number < last) {
            self.len -= self.chunks.remove(number).as_ref().map_or(0, count);
        }
        let Some(bitmap) = self.chunks.get_mut(last) else { return };
        self.len -= count(bitmap);
        bitmap[..byte].fill(0);
        bitmap[byte] &= !(bit - 1);
        match count(bitmap) {
            0 => _ = self.chunks.remove(last),
            left => self.len += left,
        }
    }

    pub(super) fn bitmap(&self, number: u64) -> Option<&Bitmap> {
        self.chunks.get(number)
    }

    /// The number of the first chunk from `number` on that has holes.
    pub(super) fn next_chunk(&self, number: u64) -> Option<u64> {
        self.chunks.range(number..u64::MAX).next().map(|(number, _)| number)
    }
}

/// Whether the bitmap of a message's chunk has it.
pub(super) fn is_set(bitmap: &Bitmap, sequence: u64) -> bool {
    let (byte, bit) = position(sequence);
    bitmap[byte] & bit != 0
}

fn position(sequence: u64) -> (usize, u8) {
    ((sequence % CHUNK_MESSAGES / 8) as usize, 1 << (sequence % 8))
}

fn count(bitmap: &Bitmap) -> u64 {
    bitmap.iter().map(|byte| u64::from(byte.count_ones())).sum()
}
