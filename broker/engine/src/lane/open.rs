//! The open chunk of a lane: slots in memory, in the bytes in which they go to disk. A slot takes about 6 bytes in place of 56.

use crate::codec::{DecodeError, Reader, Writer};
use crate::message::{BodyRef, Slot};

/// A queue of slots.
#[derive(Clone, Debug, Default)]
pub(super) struct OpenChunk {
    /// Up to `end`: the slots, each encoded against the one before it. If there are several, the last one follows once more, encoded by
    /// itself, so that appending need not decode them all.
    out: Writer,
    end: u32,
    len: u32,
}

impl OpenChunk {
    pub(super) fn len(&self) -> usize {
        self.len as usize
    }

    pub(super) fn encoded_bytes(&self) -> usize {
        self.out.bytes.len()
    }

    pub(super) fn front(&self) -> Option<Slot> {
        self.slots().next()
    }

    pub(super) fn back(&self) -> Option<Slot> {
        if self.len <= 1 { self.front() } else { Some(self.read(self.end as usize, &Slot::ZERO).0) }
    }

    /// Puts the slots in the order of the sends.
    pub(super) fn sort(&mut self) {
        let mut slots = Vec::from_iter(self.slots());
        slots.sort_unstable_by_key(|slot| (slot.sent_ms, slot.body));
        *self = Self::of(&slots);
    }

    pub(super) fn remove(&mut self, body: BodyRef) {
        *self = Self::of(&Vec::from_iter(self.slots().filter(|slot| slot.body != body)));
    }

    pub(super) fn replace(&mut self, at: usize, slot: Slot) {
        let slots = self.slots().enumerate().map(|(other, old)| if other == at { slot } else { old });
        *self = Self::of(&Vec::from_iter(slots));
    }

    pub(super) fn push(&mut self, slot: Slot) {
        let base = self.back().unwrap_or(Slot::ZERO);
        self.out.bytes.truncate(self.end as usize);
        slot.encode(&base, &mut self.out);
        self.len += 1;
        self.end_with(&slot);
    }

    pub(super) fn prepend(&mut self, slots: impl Iterator<Item = Slot>) {
        *self = Self::of(&Vec::from_iter(slots.chain(self.slots())));
        self.out.bytes.shrink_to_fit();
    }

    pub(super) fn drop_front(&mut self) {
        if self.len <= 2 {
            let second = self.slots().nth(1);
            *self = Self::of(second.as_slice());
            return;
        }
        let (first, second_at) = self.read(0, &Slot::ZERO);
        let (second, third_at) = self.read(second_at, &first);
        let mut front = Writer { bytes: Vec::with_capacity(third_at) };
        second.encode(&Slot::ZERO, &mut front);
        self.end = self.end - third_at as u32 + front.bytes.len() as u32;
        self.len -= 1;
        self.out.bytes.splice(..third_at, front.bytes);
        if self.out.bytes.len() < self.out.bytes.capacity() / 3 {
            self.out.bytes.shrink_to_fit();
        }
    }

    /// The slots, in order.
    pub(super) fn slots(&self) -> impl Iterator<Item = Slot> {
        let (mut slot, mut at) = (Slot::ZERO, 0);
        (0..self.len).map(move |_| {
            (slot, at) = self.read(at, &slot);
            slot
        })
    }

    /// Appends the slots, the first of which has the sequence `first`, as [`crate::chunk::Chunk`] reads them.
    pub(super) fn encode(&self, first: u64, out: &mut Writer) {
        out.int(first).int(self.len.into());
        out.bytes.extend_from_slice(&self.out.bytes[..self.end as usize]);
    }

    /// Takes what [`OpenChunk::encode`] appended: the first sequence and the slots.
    pub(super) fn decode(from: &mut Reader<'_>) -> Result<(u64, Self), DecodeError> {
        let (first, slots) = crate::chunk::decode_slots(from)?;
        Ok((first, Self::of(&slots)))
    }

    fn of(slots: &[Slot]) -> Self {
        let mut open = Self { len: slots.len() as u32, ..Self::default() };
        let mut base = &Slot::ZERO;
        for slot in slots {
            slot.encode(base, &mut open.out);
            base = slot;
        }
        open.end_with(base);
        open
    }

    fn end_with(&mut self, last: &Slot) {
        self.end = self.out.bytes.len() as u32;
        if self.len > 1 {
            last.encode(&Slot::ZERO, &mut self.out);
        }
    }

    /// The slot that begins at byte `at`, and the byte behind it.
    fn read(&self, at: usize, base: &Slot) -> (Slot, usize) {
        let mut from = Reader::new(&self.out.bytes[at..], "the open chunk");
        let slot = Slot::decode(base, &mut from).expect("this type encoded these bytes");
        (slot, self.out.bytes.len() - from.rest().len())
    }
}
