//! Frames: what is written and synced at once.
//!
//! ```text
//! frame   crc32c u32 | bytes of heads u32 | bytes of values u32 | ends a batch u32 | number u64 | batch u64
//!         | heads | values | zeros up to the next page
//! head    tree u8, plus 128 for a delete | length of the key u8 | key
//!         | unless it is a delete: length of the value u32, crc32c of the value u32
//! ```
//! Integers are little-endian. The first checksum covers what follows it up to the values, and starts from the seed of the
//! life: equal bytes with another seed never have the same one, so what an earlier life left in a file is no frame of this
//! one, and no client can make one up. Each value has its own, which is also checked whenever it is read.
//!
//! A frame that is written while earlier ones are being synced begins with an *overlap mark*, which says how many these are. It has the
//! form of a delete of a row that never exists. So older releases read such a log whole, and then refuse its engine version.

use cmq_base::checksum;

use super::super::key::Key;
use super::super::{Tree, Write};

/// Frames start at multiples of this: for a part of a page the kernel would read the old page first.
pub(in super::super) const PAGE: usize = 4096;
const HEADER_BYTES: usize = 32;
const DELETE: u8 = 0x80;
const TREES: [Tree; 3] = [Tree::Log, Tree::State, Tree::Meta];
/// The key of an overlap mark in [`Tree::Meta`], without its last byte, which is the count.
const OVERLAP_KEY: &[u8] = b"\xffoverlap";

/// Where the value of a row lies in its segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) struct Value {
    pub(in super::super) offset: u32,
    pub(in super::super) length: u32,
    pub(in super::super) crc: u32,
}

/// What a frame says of a row: its value, or that it was deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) struct Row {
    pub(in super::super) tree: Tree,
    pub(in super::super) key: Key,
    pub(in super::super) value: Option<Value>,
}

/// The numbers of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) struct Numbers {
    /// Consecutive over all segments.
    pub(in super::super) frame: u64,
    /// The newest batch of which something is in it.
    pub(in super::super) batch: u64,
    /// Whether that batch is whole with this frame.
    pub(in super::super) ends_batch: bool,
}

/// Writes a frame into `out`, which is overwritten. `offset` is where it will stand in its segment. `rows` gets a row for each write.
pub(in super::super) fn encode<'a>(
    out: &mut Vec<u8>,
    rows: &mut Vec<Row>,
    seed: u32,
    numbers: Numbers,
    offset: usize,
    writes: impl Iterator<Item = &'a Write> + Clone,
) {
    let first_row = rows.len();
    out.clear();
    out.resize(HEADER_BYTES, 0);
    let mut value_bytes = 0;
    for write in writes.clone() {
        let (tree, bytes, value) = match write {
            Write::Put(tree, key, value) => (*tree, key, Some(value)),
            Write::Delete(tree, key) => (*tree, key, None),
        };
        let key = Key::new(bytes).expect("the committer takes no longer keys");
        out.extend([tree as u8 | if value.is_none() { DELETE } else { 0 }, bytes.len() as u8]);
        out.extend_from_slice(bytes);
        let value = value.map(|value| {
            let (length, crc) = (value.len() as u32, checksum::of(value));
            out.extend_from_slice(&length.to_le_bytes());
            out.extend_from_slice(&crc.to_le_bytes());
            let value = Value { offset: value_bytes, length, crc };
            value_bytes += length;
            value
        });
        rows.push(Row { tree, key, value });
    }
    let values_at = offset + out.len();
    rows[first_row..].iter_mut().filter_map(|row| row.value.as_mut()).for_each(|value| {
        value.offset += values_at as u32;
    });
    let heads = (out.len() - HEADER_BYTES) as u32;
    out[4..8].copy_from_slice(&heads.to_le_bytes());
    out[8..12].copy_from_slice(&value_bytes.to_le_bytes());
    out[12..16].copy_from_slice(&u32::from(numbers.ends_batch).to_le_bytes());
    out[16..24].copy_from_slice(&numbers.frame.to_le_bytes());
    out[24..32].copy_from_slice(&numbers.batch.to_le_bytes());
    let crc = checksum::append(seed, &out[4..]);
    out[..4].copy_from_slice(&crc.to_le_bytes());
    for write in writes {
        if let Write::Put(_, _, value) = write {
            out.extend_from_slice(value);
        }
    }
    out.resize(out.len().next_multiple_of(PAGE), 0);
}

/// The first write of a frame that follows so many `unsynced` ones.
pub(super) fn overlap_mark(unsynced: u8) -> Write {
    Write::Delete(Tree::Meta, [OVERLAP_KEY, &[unsynced]].concat().into())
}

/// Removes the overlap mark from the rows of a frame, and returns its count; 0 if there is none.
pub(super) fn take_overlap_mark(rows: &mut Vec<Row>) -> u8 {
    let Some(Row { tree: Tree::Meta, key, value: None }) = rows.first() else { return 0 };
    let Some(&[unsynced]) = key.as_slice().strip_prefix(OVERLAP_KEY) else { return 0 };
    rows.remove(0);
    unsynced
}

/// Bytes that a write takes in a frame.
pub(super) fn bytes_of(write: &Write) -> usize {
    match write {
        Write::Put(_, key, value) => 10 + key.len() + value.len(),
        Write::Delete(_, key) => 2 + key.len(),
    }
}

/// Bytes of a frame with writes of so many bytes.
pub(super) fn frame_bytes(writes: usize) -> usize {
    (HEADER_BYTES + writes).next_multiple_of(PAGE)
}

/// A frame whose head is right.
#[derive(Debug, PartialEq, Eq)]
pub(in super::super) struct Frame {
    pub(in super::super) numbers: Numbers,
    pub(in super::super) rows: Vec<Row>,
    /// Bytes up to the next one.
    pub(in super::super) length: usize,
    /// All frames with a lower number had been synced when this one was written.
    pub(super) synced_below: u64,
}

impl Frame {
    /// Whether all its values are right, in the bytes of its segment.
    pub(super) fn is_whole(&self, segment: &[u8]) -> bool {
        self.rows.iter().filter_map(|row| row.value).all(|value| {
            let bytes = segment.get(value.offset as usize..(value.offset + value.length) as usize);
            bytes.is_some_and(|bytes| checksum::of(bytes) == value.crc)
        })
    }
}

/// Reads the frame that starts at `offset` in the bytes of a segment; None when there is no whole one.
pub(in super::super) fn decode(segment: &[u8], offset: usize, seed: u32) -> Option<Frame> {
    decode_head(segment, offset, seed).filter(|frame| frame.is_whole(segment))
}

/// The same for a frame whose values may be damaged, or cut off.
pub(super) fn decode_head(segment: &[u8], offset: usize, seed: u32) -> Option<Frame> {
    let bytes = segment.get(offset..)?;
    let int = |at: usize| Some(u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
    let long = |at: usize| Some(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?));
    let heads_end = HEADER_BYTES.checked_add(int(4)? as usize)?;
    let end = heads_end.checked_add(int(8)? as usize)?;
    if u32::try_from(offset + end).is_err() || checksum::append(seed, bytes.get(4..heads_end)?) != int(0)? {
        return None;
    }
    let numbers = Numbers { frame: long(16)?, batch: long(24)?, ends_batch: int(12)? == 1 };
    let mut heads = &bytes[HEADER_BYTES..heads_end];
    let mut at = heads_end;
    let mut rows = Vec::new();
    while let Some((kind, rest)) = heads.split_first() {
        let tree = *TREES.get(usize::from(kind & !DELETE))?;
        let (length, rest) = rest.split_first()?;
        let (key, rest) = rest.split_at_checked(usize::from(*length))?;
        let key = Key::new(key)?;
        heads = rest;
        if kind & DELETE != 0 {
            rows.push(Row { tree, key, value: None });
            continue;
        }
        let (length, rest) = heads.split_first_chunk()?;
        let (crc, rest) = rest.split_first_chunk()?;
        heads = rest;
        let (length, crc) = (u32::from_le_bytes(*length), u32::from_le_bytes(*crc));
        let value_end = at.checked_add(length as usize).filter(|value_end| *value_end <= end)?;
        rows.push(Row { tree, key, value: Some(Value { offset: (offset + at) as u32, length, crc }) });
        at = value_end;
    }
    let synced_below = numbers.frame.saturating_sub(take_overlap_mark(&mut rows).into());
    (at == end).then(|| Frame { numbers, rows, length: end.next_multiple_of(PAGE), synced_below })
}

/// Makes the first checksum of a frame fit.
#[cfg(any(test, feature = "fuzzing"))]
pub(in super::super) fn mend(frame: &mut [u8], seed: u32) -> Option<()> {
    let heads = u32::from_le_bytes(*frame.get(4..)?.first_chunk()?) as usize;
    let crc = checksum::append(seed, frame.get(4..HEADER_BYTES.checked_add(heads)?)?);
    frame[..4].copy_from_slice(&crc.to_le_bytes());
    Some(())
}

/// The number that a frame at `offset` would have, whole or not.
pub(super) fn number_at(segment: &[u8], offset: usize) -> Option<u64> {
    Some(u64::from_le_bytes(*segment.get(offset + 16..)?.first_chunk()?))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    const NUMBERS: Numbers = Numbers { frame: 7, batch: 9, ends_batch: true };

    fn writes() -> Vec<Write> {
        let key = |text: &'static str| Bytes::from_static(text.as_bytes());
        vec![
            Write::Put(Tree::Log, key("body"), vec![7; 5_000].into()),
            Write::Delete(Tree::State, key("gone")),
            Write::Put(Tree::Meta, key(""), Bytes::new()),
            Write::Put(Tree::State, key("row"), key("value")),
        ]
    }

    #[test]
    fn a_frame_comes_back_with_the_places_of_its_values() {
        let (writes, offset) = (writes(), 3 * PAGE);
        let (mut bytes, mut rows) = (Vec::new(), Vec::new());
        encode(&mut bytes, &mut rows, 5, NUMBERS, offset, writes.iter());
        let size = writes.iter().map(bytes_of).sum();
        assert_eq!((bytes.len(), frame_bytes(size)), (2 * PAGE, 2 * PAGE));
        let mut segment = vec![0xee; offset];
        segment.extend(&bytes);
        let frame = decode(&segment, offset, 5).unwrap();
        assert_eq!(frame, Frame { numbers: NUMBERS, rows: rows.clone(), length: 2 * PAGE, synced_below: 7 });
        for (row, write) in rows.iter().zip(&writes) {
            assert_eq!(row.key.as_slice(), write.key());
            let value = row.value.map(|value| &segment[value.offset as usize..][..value.length as usize]);
            let expected = match write {
                Write::Put(_, _, value) => Some(&value[..]),
                Write::Delete(..) => None,
            };
            assert_eq!(value, expected);
        }
        assert_eq!(number_at(&segment, offset), Some(7));
        assert_eq!(decode(&segment, offset, 6), None, "of another life");
    }

    #[test]
    fn no_flipped_bit_and_no_cut_goes_unnoticed() {
        let (mut bytes, mut rows) = (Vec::new(), Vec::new());
        encode(&mut bytes, &mut rows, 5, NUMBERS, 0, writes().iter());
        let end = HEADER_BYTES + writes().iter().map(bytes_of).sum::<usize>();
        for bit in (0..end * 8).step_by(3) {
            let mut bad = bytes.clone();
            bad[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(decode(&bad, 0, 5), None, "bit {bit}");
        }
        for length in 0..end {
            assert_eq!(decode(&bytes[..length], 0, 5), None, "{length} bytes");
        }
        assert!(decode(&bytes[..end], 0, 5).is_some());
    }
}
