//! Deduplication ids in the order of their arrival, which is also that of their expiry. They are stored and forgotten in blocks.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use crate::codec::{DecodeError, Reader, Writer};
use crate::faults::scaled;
use crate::limits::{DEDUPLICATION_WINDOW_MS, SEQUENCE_MAX};
use crate::message::{BodyRef, QueueEpoch};
use crate::row::{Dirty, RowKey};

const FORMAT: u8 = 1;
/// Ids in one row. Each checkpoint rewrites the newest row of a queue, so rows are small: 2.5 KiB.
const BLOCK_IDS: usize = 128;
/// What forgetting a block costs of [`crate::limits::STEPS_MAX`].
pub(super) const BLOCK_STEPS: usize = 16;
/// Milliseconds for which an expired block waits for a send to drop it, before that takes a log entry of its own.
const SLACK_MS: u64 = 500;

#[derive(Clone, Copy, Debug)]
struct Entry {
    /// All 128 bits: a collision would drop an acknowledged message.
    hash: u128,
    body: u64,
    expires_ms: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Ring {
    /// By number; none is empty. A capture shares them.
    blocks: BTreeMap<u64, Arc<Vec<Entry>>>,
    len: usize,
    /// A fingerprint of each id, with the low bits of its position. A tree, because a hash table stalls the shard while it doubles.
    index: BTreeSet<(u32, u32)>,
    /// Keyed, so that clients cannot choose ids with one fingerprint. No outcome depends on the key.
    hasher: RandomState,
}

impl Ring {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn next_due_ms(&self) -> Option<u64> {
        Some(self.first_expiry_ms()?.saturating_add(SLACK_MS))
    }

    pub(super) fn find(&self, hash: u128, stamp_ms: u64) -> Option<BodyRef> {
        let fingerprint = self.fingerprint(hash);
        let candidates = self.index.range((fingerprint, 0)..).take_while(|(other, _)| *other == fingerprint);
        let mut entries = candidates.filter_map(|(_, position)| self.entry(*position));
        let entry = entries.find(|entry| entry.hash == hash && entry.expires_ms > stamp_ms)?;
        Some(BodyRef::unpacked(entry.body))
    }

    pub(super) fn bodies(&self) -> impl Iterator<Item = BodyRef> {
        self.blocks.values().flat_map(|block| block.iter()).map(|entry| BodyRef::unpacked(entry.body))
    }

    pub(super) fn insert(
        &mut self,
        hash: u128,
        body: BodyRef,
        stamp_ms: u64,
        queue: QueueEpoch,
        dirty: &mut Dirty,
    ) {
        self.forget_block(stamp_ms, queue, dirty);
        let (number, offset) = match self.blocks.last_key_value() {
            Some((number, block)) if block.len() < scaled(BLOCK_IDS, 3) => (*number, block.len()),
            Some((number, _)) => (number + 1, 0),
            None => (0, 0),
        };
        let entry =
            Entry { hash, body: body.packed(), expires_ms: stamp_ms.saturating_add(DEDUPLICATION_WINDOW_MS) };
        self.index.insert(self.index_key(number, offset, &entry));
        Arc::make_mut(self.blocks.entry(number).or_default()).push(entry);
        self.len += 1;
        dirty.mark(RowKey::DeduplicationBlock(queue, number));
    }

    /// Forgets the oldest block if all its ids have expired, and says whether it did.
    pub(super) fn forget_block(&mut self, stamp_ms: u64, queue: QueueEpoch, dirty: &mut Dirty) -> bool {
        if self.first_expiry_ms().is_some_and(|expires_ms| expires_ms > stamp_ms) {
            return false;
        }
        let Some((number, block)) = self.blocks.pop_first() else { return false };
        for (offset, entry) in block.iter().enumerate() {
            self.index.remove(&self.index_key(number, offset, entry));
        }
        self.len -= block.len();
        dirty.mark(RowKey::DeduplicationBlock(queue, number));
        true
    }

    pub(crate) fn row(&self, number: u64) -> Option<Vec<u8>> {
        self.blocks.get(&number).map(|block| encode(block))
    }

    /// The rows as they are now. They are encoded when they are read.
    pub(crate) fn capture(&self, queue: QueueEpoch) -> impl Iterator<Item = (RowKey, Vec<u8>)> + use<> {
        let blocks = self.blocks.clone().into_iter();
        blocks.map(move |(number, block)| (RowKey::DeduplicationBlock(queue, number), encode(&block)))
    }

    /// Reads a row. [`Ring::build_index`] must follow the last one.
    pub(crate) fn restore(&mut self, number: u64, row: &[u8]) -> Result<(), DecodeError> {
        let mut from = Reader::with_format(row, FORMAT, "a block of deduplication ids")?;
        let (mut block, mut body, mut expires_ms) = (Vec::new(), 0, 0);
        while block.is_empty() || !from.is_empty() && block.len() < BLOCK_IDS {
            let hash = u128::from_be_bytes(from.array()?);
            (body, expires_ms) = (from.delta(body)?, from.delta(expires_ms)?);
            BodyRef::checked(body).ok_or_else(|| from.error())?;
            block.push(Entry { hash, body, expires_ms });
        }
        from.end()?;
        if number > SEQUENCE_MAX || self.blocks.contains_key(&number) {
            return Err(from.error());
        }
        self.len += block.len();
        self.blocks.insert(number, Arc::new(block));
        Ok(())
    }

    pub(crate) fn build_index(&mut self) {
        let mut keys = Vec::with_capacity(self.len);
        for (number, block) in &self.blocks {
            keys.extend(
                block.iter().enumerate().map(|(offset, entry)| self.index_key(*number, offset, entry)),
            );
        }
        self.index = BTreeSet::from_iter(keys);
    }

    fn first_expiry_ms(&self) -> Option<u64> {
        Some(self.blocks.first_key_value()?.1.last()?.expires_ms)
    }

    fn fingerprint(&self, hash: u128) -> u32 {
        self.hasher.hash_one(hash) as u32
    }

    fn index_key(&self, number: u64, offset: usize, entry: &Entry) -> (u32, u32) {
        (self.fingerprint(entry.hash), (number * BLOCK_IDS as u64 + offset as u64) as u32)
    }

    /// The entry at a position. Its low bits are enough, because a window never holds 2^32 ids.
    fn entry(&self, position: u32) -> Option<&Entry> {
        let (first, _) = self.blocks.first_key_value()?;
        let distance = position.wrapping_sub((first * BLOCK_IDS as u64) as u32) as usize;
        self.blocks.get(&(first + (distance / BLOCK_IDS) as u64))?.get(distance % BLOCK_IDS)
    }
}

fn encode(block: &[Entry]) -> Vec<u8> {
    let mut out = Writer::with_format(FORMAT);
    let (mut body, mut expires_ms) = (0, 0);
    for entry in block {
        out.bytes.extend_from_slice(&entry.hash.to_be_bytes());
        out.delta(entry.body, body).delta(entry.expires_ms, expires_ms);
        (body, expires_ms) = (entry.body, entry.expires_ms);
    }
    out.bytes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attributes::QueueId;

    /// So many ids share some fingerprints, and their positions pass 2^32.
    #[test]
    fn each_id_finds_its_own_message() {
        let (mut ring, mut dirty) = (Ring::default(), Dirty::default());
        let queue = QueueEpoch { queue: QueueId(0), epoch: 0 };
        let first = Entry { hash: 0, body: 0, expires_ms: 1 };
        ring.restore((1 << 32) / BLOCK_IDS as u64 - 2, &encode(&[first])).unwrap();
        ring.build_index();
        for id in 1..300_000_u64 {
            ring.insert(id.into(), BodyRef::unpacked(id), 0, queue, &mut dirty);
        }
        assert!((0..300_000_u64).all(|id| ring.find(id.into(), 0) == Some(BodyRef::unpacked(id))));
        while ring.forget_block(DEDUPLICATION_WINDOW_MS, queue, &mut dirty) {}
        assert_eq!((ring.len(), ring.index.len()), (0, 0));
    }
}
