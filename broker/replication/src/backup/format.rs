//! A backup as bytes: blocks with checksums, the last of which says that it is complete.
//!
//! ```text
//! "cmq-backup\n" | length u32 | checksum u64 | block | length | checksum | block | …      integers are big-endian
//! ```
//! The checksum starts from the number of the block, so that none can be missing, or stand in the place of another.

use std::io::{self, Read};

use bytes::Bytes;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_storage::{StoreError, Tree};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::Row;
use super::contents::Contents;
use crate::GroupId;
use crate::integrity::tails::Tail;

const MAGIC: &[u8] = b"cmq-backup\n";
const HEAD_BYTES: usize = 4 + 8;
/// Bytes of a block at most: a page with the largest row behind it.
const BLOCK_BYTES_MAX: usize = 16 << 20;
/// Format of the blocks. It stands in the first one, which every version begins the same way.
const FORMAT: u32 = 1;

/// What a backup consists of: a beginning, each shard with its rows, the catalogue with its rows, the end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Block {
    /// What the backup is of.
    Beginning(Beginning),
    /// The rows behind it are of this group.
    Group {
        /// The group.
        id: GroupId,
        /// Index and term of the newest entry in its state.
        applied: Tail,
    },
    /// Rows.
    Rows(Vec<Row>),
    /// It is complete, and has so many rows.
    End {
        /// Rows of all groups.
        rows: u64,
    },
}

/// What a backup is of.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Beginning {
    /// Version of the broker that made it.
    pub written_by: String,
    /// When, in Unix milliseconds.
    pub made_ms: u64,
    /// The cluster.
    pub cluster_id: u128,
    /// Number of its shards.
    pub shards: u16,
    /// What the clock of its queues showed, Unix milliseconds, where it only moves when it is turned.
    pub clock_ms: Option<u64>,
}

impl Block {
    pub(in super::super) fn encode(&self) -> Vec<u8> {
        let mut out = Writer::default();
        match self {
            Self::Beginning(Beginning { written_by, made_ms, cluster_id, shards, clock_ms }) => {
                out.u8(0).int(u64::from(FORMAT)).blob(written_by.as_bytes()).int(*made_ms);
                out.bytes.extend_from_slice(&cluster_id.to_be_bytes());
                out.int(u64::from(*shards))
                    .u8(u8::from(clock_ms.is_some()))
                    .int(clock_ms.unwrap_or_default());
            }
            Self::Group { id, applied } => _ = out.u8(1).int(u64::from(id.0)).int(applied.0).int(applied.1),
            Self::Rows(rows) => {
                out.u8(2);
                for (tree, key, value) in rows {
                    out.u8(u8::from(*tree == Tree::Log)).blob(key).blob(value);
                }
            }
            Self::End { rows } => _ = out.u8(3).int(*rows),
        }
        out.bytes
    }

    pub(in super::super) fn decode(block: &Bytes) -> Result<Self, StoreError> {
        let mut from = Reader::new(block, "a block of the backup");
        let kind = from.u8().map_err(damaged)?;
        if kind == 0 {
            let (format, written_by) = (from.int32().map_err(damaged)?, from.text().map_err(damaged)?);
            if format > FORMAT {
                return Err(StoreError::TooNew { format, known: FORMAT, written_by: written_by.to_owned() });
            }
        }
        Self::decode_kind(kind, block).map_err(damaged)
    }

    fn decode_kind(kind: u8, block: &Bytes) -> Result<Self, DecodeError> {
        let mut from = Reader::new(&block[1..], "a block of the backup");
        let decoded = match kind {
            0 => {
                from.int32()?;
                Self::Beginning(Beginning {
                    written_by: from.text()?.to_owned(),
                    made_ms: from.int()?,
                    cluster_id: u128::from_be_bytes(from.array()?),
                    shards: from.int16()?,
                    clock_ms: {
                        let (is_turned, shown_ms) = (from.flag()?, from.int()?);
                        is_turned.then_some(shown_ms)
                    },
                })
            }
            1 => Self::Group { id: GroupId(from.int16()?), applied: (from.int()?, from.int()?) },
            2 => {
                let mut rows = Vec::new();
                while !from.is_empty() {
                    let tree = if from.flag()? { Tree::Log } else { Tree::State };
                    rows.push((tree, block.slice_ref(from.blob()?), block.slice_ref(from.blob()?)));
                }
                Self::Rows(rows)
            }
            3 => Self::End { rows: from.int()? },
            _ => return Err(from.error()),
        };
        from.end()?;
        Ok(decoded)
    }
}

fn damaged(error: DecodeError) -> StoreError {
    StoreError::Damaged { place: "the backup".to_owned(), detail: error.to_string() }
}

/// Turns blocks into bytes.
#[derive(Debug, Default)]
pub struct BlockWriter {
    blocks: u64,
    rows: u64,
}

impl BlockWriter {
    /// The bytes of the next block.
    pub fn write(&mut self, block: &Block) -> Bytes {
        if let Block::Rows(rows) = block {
            self.rows += rows.len() as u64;
        }
        let payload = block.encode();
        let mut out = Vec::with_capacity(MAGIC.len() + HEAD_BYTES + payload.len());
        if self.blocks == 0 {
            out.extend_from_slice(MAGIC);
        }
        out.extend_from_slice(&(payload.len() as u32).to_be_bytes());
        out.extend_from_slice(&xxh3_64_with_seed(&payload, self.blocks).to_be_bytes());
        out.extend_from_slice(&payload);
        self.blocks += 1;
        out.into()
    }

    /// The bytes of the last block.
    pub fn end(&mut self) -> Bytes {
        self.write(&Block::End { rows: self.rows })
    }
}

/// Reads a backup, and refuses one that is damaged or cut off.
#[derive(Debug)]
pub struct BlockReader<R> {
    from: R,
    blocks: u64,
    bytes: u64,
    rows: u64,
    contents: Contents,
    beginning: Option<Beginning>,
}

impl<R: Read> BlockReader<R> {
    /// Reads from here. A buffer in between is of little use.
    pub fn new(from: R) -> Self {
        Self { from, blocks: 0, bytes: 0, rows: 0, contents: Contents::default(), beginning: None }
    }

    /// Bytes that were read.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// How many queues and messages were read, in words.
    pub fn contents(&self) -> String {
        self.contents.to_string()
    }

    /// What the backup is of. Reads the first block, unless that is done.
    ///
    /// # Errors
    /// Those of [`Self::next_block`], and when the first block is another.
    pub fn beginning(&mut self) -> Result<Beginning, StoreError> {
        if self.blocks == 0 {
            self.next_block()?;
        }
        self.beginning.clone().ok_or_else(|| self.error("its beginning is missing"))
    }

    /// The next block. Nothing may follow [`Block::End`].
    ///
    /// # Errors
    /// When it is damaged, missing, or of a newer format, or cannot be read.
    pub fn next_block(&mut self) -> Result<Block, StoreError> {
        if self.blocks == 0 && *self.take(MAGIC.len())? != *MAGIC {
            return Err(
                self.error("it does not begin like one; if it is compressed or encrypted, unpack it first")
            );
        }
        let head = self.take(HEAD_BYTES)?;
        let (length, checksum) = head.split_first_chunk::<4>().expect("it is longer");
        let length = u32::from_be_bytes(*length) as usize;
        if length == 0 || length > BLOCK_BYTES_MAX {
            return Err(self.error("a block has an impossible length"));
        }
        let block = Bytes::from(self.take(length)?);
        if xxh3_64_with_seed(&block, self.blocks).to_be_bytes() != checksum {
            return Err(self.error("a checksum does not fit"));
        }
        self.blocks += 1;
        let block = Block::decode(&block)?;
        self.contents.add(&block);
        match &block {
            Block::Beginning(beginning) if self.blocks == 1 => self.beginning = Some(beginning.clone()),
            Block::Rows(rows) => self.rows += rows.len() as u64,
            Block::End { rows } if *rows != self.rows => return Err(self.error("rows are missing")),
            Block::End { .. } if self.from.read(&mut [0]).map_err(|error| unreadable(&error))? > 0 => {
                return Err(self.error("something follows its end"));
            }
            _ => {}
        }
        Ok(block)
    }

    fn take(&mut self, length: usize) -> Result<Vec<u8>, StoreError> {
        let mut bytes = Vec::new();
        // Memory is taken for what is there, not for what a damaged length says.
        let read = self.from.by_ref().take(length as u64).read_to_end(&mut bytes);
        self.bytes += read.map_err(|error| unreadable(&error))? as u64;
        if bytes.len() < length { Err(self.error("it ends here, so it was cut off")) } else { Ok(bytes) }
    }

    fn error(&self, detail: &str) -> StoreError {
        let detail = format!("{detail} (after {} bytes)", self.bytes);
        StoreError::Damaged { place: "the backup".to_owned(), detail }
    }
}

fn unreadable(error: &io::Error) -> StoreError {
    StoreError::Io("read the backup", error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn blocks() -> Vec<Block> {
        let beginning =
            Beginning { written_by: "1".into(), made_ms: 5, cluster_id: 7, shards: 1, clock_ms: Some(9) };
        let row = |tree, key: &'static [u8]| (tree, Bytes::from_static(key), Bytes::from_static(b"value"));
        vec![
            Block::Beginning(beginning),
            Block::Group { id: GroupId(1), applied: (9, 2) },
            Block::Rows(vec![row(Tree::State, b"a"), row(Tree::Log, b"b")]),
            Block::Rows(vec![row(Tree::Log, b"c")]),
            Block::Group { id: GroupId(0), applied: (3, 1) },
        ]
    }

    fn read(bytes: &[u8]) -> Result<Vec<Block>, StoreError> {
        let (mut reader, mut blocks) = (BlockReader::new(bytes), Vec::new());
        loop {
            match reader.next_block()? {
                Block::End { .. } => return Ok(blocks),
                block => blocks.push(block),
            }
        }
    }

    #[test]
    fn only_a_whole_backup_is_read() {
        let mut writer = BlockWriter::default();
        let mut parts: Vec<Bytes> = blocks().iter().map(|block| writer.write(block)).collect();
        parts.push(writer.end());
        let whole = parts.concat();
        assert_eq!(read(&whole).unwrap(), blocks());
        for length in 0..whole.len() {
            let error = read(&whole[..length]).unwrap_err().to_string();
            assert!(error.contains("cut off"), "{length}: {error}");
        }
        for at in 0..whole.len() {
            let mut bent = whole.clone();
            bent[at] ^= 1;
            assert!(read(&bent).unwrap_err().is_damage(), "byte {at}");
        }
        for (what, parts) in [
            ("missing", [&parts[..2], &parts[3..]].concat()),
            ("repeated", [&parts[..3], &parts[2..]].concat()),
            ("more", [&parts[..], &parts[..1]].concat()),
        ] {
            assert!(read(&parts.concat()).unwrap_err().is_damage(), "{what}");
        }
    }

    #[test]
    fn a_newer_format_names_its_version() {
        let mut out = Writer::default();
        out.u8(0).int(u64::from(FORMAT) + 1).blob(b"9.9.9").u8(255);
        let error = Block::decode(&out.bytes.into()).unwrap_err().to_string();
        assert!(error.contains("use version 9.9.9"), "{error}");
    }
}
