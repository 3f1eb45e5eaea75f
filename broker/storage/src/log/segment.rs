//! Segments: files of one size, written from front to back, and used again when nothing in them is needed any more.
//!
//! ```text
//! page 0   "cmqlog" 0 1 | life u32 | seed u32 | first frame u64 | batch before it u64 | goes on u32 | crc32c of all that u32
//! page 1…  frames
//! ```
//! A *life* is one use of a file, numbered over all files. A process writes only into lives that it began itself, so a torn
//! end is never written over, and the next life says at which frame this one ended.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use cmq_base::checksum;
use rustix::fs::{FallocateFlags, fallocate};
use rustix::io::Errno;

use super::super::StoreError;
use super::super::files::{io_error, read_error, sync_name};
use super::super::options::{skips_commit_sync, sync_delay};
use super::super::pace::{PIECE_BYTES, Pace};
use super::super::page_cache::{Advice, advise};
use super::frame::{PAGE, Value};

const MAGIC: [u8; 8] = *b"cmqlog\0\x01";
const HEADER_BYTES: usize = 40;
/// Values that lie at most so far apart are read at once, in bytes.
const GAP_BYTES: u32 = 16 << 10;
/// What is read at once at most, in bytes. Larger values are read alone, into memory of their own.
const READ_BYTES_MAX: u32 = 256 << 10;

/// What page 0 of a segment says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in super::super) struct Header {
    /// Number of the life; from 1 on.
    pub(in super::super) life: u32,
    /// What checksums of its frames start from.
    pub(in super::super) seed: u32,
    /// Number of its first frame: the life before ended with the one before.
    pub(in super::super) first_frame: u64,
    /// The newest batch before that frame.
    pub(in super::super) batch: u64,
    /// Whether it goes on with a batch that the life before left unfinished. Otherwise that one was given up.
    pub(in super::super) goes_on: bool,
}

impl Header {
    /// The header of the life that follows this one. No two lives of a volume have the same seed.
    pub(super) fn next(self, first_frame: u64, batch: u64, goes_on: bool) -> Self {
        let life = self.life + 1;
        Self { life, seed: self.seed_of(life), first_frame, batch, goes_on }
    }

    /// The seed of another life of the same volume.
    pub(super) fn seed_of(self, life: u32) -> u32 {
        self.seed ^ self.life ^ life
    }

    /// The seed that page 0 shows, whole or not.
    pub(super) fn seed_in(page: &[u8]) -> Option<u32> {
        Some(u32::from_le_bytes(*page.get(12..)?.first_chunk()?))
    }

    pub(in super::super) fn encode(self) -> [u8; HEADER_BYTES] {
        let mut page = [0; HEADER_BYTES];
        page[..8].copy_from_slice(&MAGIC);
        page[8..12].copy_from_slice(&self.life.to_le_bytes());
        page[12..16].copy_from_slice(&self.seed.to_le_bytes());
        page[16..24].copy_from_slice(&self.first_frame.to_le_bytes());
        page[24..32].copy_from_slice(&self.batch.to_le_bytes());
        page[32..36].copy_from_slice(&u32::from(self.goes_on).to_le_bytes());
        let crc = checksum::of(&page[..36]);
        page[36..].copy_from_slice(&crc.to_le_bytes());
        page
    }

    /// Reads page 0; None: it is of no life.
    pub(in super::super) fn decode(page: &[u8]) -> Option<Self> {
        let page = page.first_chunk::<HEADER_BYTES>()?;
        let int = |at: usize| u32::from_le_bytes([page[at], page[at + 1], page[at + 2], page[at + 3]]);
        let long = |at: usize| u64::from(int(at)) | u64::from(int(at + 4)) << 32;
        let is_whole = page[..8] == MAGIC && checksum::of(&page[..36]) == int(36);
        is_whole.then(|| Self {
            life: int(8),
            seed: int(12),
            first_frame: long(16),
            batch: long(24),
            goes_on: int(32) == 1,
        })
    }
}

/// A file of the log that may get a life.
#[derive(Debug)]
pub(super) struct SegmentFile {
    pub(super) file: File,
    pub(super) path: PathBuf,
}

impl SegmentFile {
    /// Makes a durable file whose blocks are allocated. With a pace they are filled with zeros: syncing them later costs no change of the file
    /// system's own, but making it takes a while.
    pub(super) fn create(
        path: PathBuf,
        bytes: u64,
        zeros: Option<&mut Pace<'_>>,
    ) -> Result<Self, StoreError> {
        let make = || {
            let file = File::options().read(true).write(true).create(true).truncate(true).open(&path)?;
            match zeros {
                Some(pace) => fill(&file, bytes, pace)?,
                None => allocate(&file, bytes)?,
            }
            file.sync_all()?;
            Ok(file)
        };
        let made = make().map_err(|error| io_error("make a segment of the log", &path, &error));
        let made = made.and_then(|file| sync_name(&path).map(|()| file));
        // Half a file would be taken for a whole one.
        let file = made.inspect_err(|_| drop(std::fs::remove_file(&path)))?;
        Ok(Self { file, path })
    }

    pub(super) fn open(path: PathBuf) -> Result<Self, StoreError> {
        Self::open_with(path, File::options().read(true).write(true))
    }

    /// Also on a volume that is mounted read-only.
    pub(super) fn open_to_read(path: PathBuf) -> Result<Self, StoreError> {
        Self::open_with(path, File::options().read(true))
    }

    fn open_with(path: PathBuf, options: &OpenOptions) -> Result<Self, StoreError> {
        let file = options.open(&path);
        Ok(Self { file: file.map_err(|error| io_error("open a segment of the log", &path, &error))?, path })
    }

    /// Another open file description of the same file. None: the system gives none, or the name is another file's by now.
    pub(super) fn reopen(&self) -> Option<Self> {
        let identity = |file: &File| file.metadata().ok().map(|found| (found.dev(), found.ino()));
        let other = Self::open(self.path.clone()).ok()?;
        (identity(&other.file)? == identity(&self.file)?).then_some(other)
    }

    fn sync(&self) -> Result<(), StoreError> {
        self.file.sync_data().map_err(|error| io_error("write the log", &self.path, &error))
    }

    pub(super) fn sync_frames(&self) -> Result<(), StoreError> {
        if let Some(delay) = sync_delay() {
            std::thread::sleep(delay);
        }
        if skips_commit_sync() { Ok(()) } else { self.sync() }
    }

    /// Its first bytes.
    pub(super) fn read(&self, bytes_max: usize) -> Result<Vec<u8>, StoreError> {
        let fail = |error: io::Error| read_error("read the log", &self.path, &error);
        let length = self.file.metadata().map_err(fail)?.len();
        let mut bytes = vec![0; usize::try_from(length).unwrap_or(usize::MAX).min(bytes_max)];
        self.file.read_exact_at(&mut bytes, 0).map_err(fail)?;
        Ok(bytes)
    }

    /// None: it is of no life.
    pub(super) fn header(&self) -> Result<Option<Header>, StoreError> {
        Ok(Header::decode(&self.read(PAGE)?))
    }

    /// Begins a life in it.
    pub(super) fn begin(self, header: Header) -> Result<Segment, StoreError> {
        // The kernel caches what was written or read ahead in large pieces, and would write a whole piece for each small frame in it.
        [Advice::DontNeed, Advice::Random]
            .into_iter()
            .try_for_each(|advice| advise(&self.file, 0, advice))
            .map_err(|error| io_error("begin a segment of the log", &self.path, &error))?;
        let segment = Segment { file: self, header };
        let mut page = header.encode().to_vec();
        page.resize(PAGE, 0);
        segment.write(&page, 0)?;
        Ok(segment)
    }
}

fn allocate(file: &File, bytes: u64) -> io::Result<()> {
    match fallocate(file, FallocateFlags::empty(), 0, bytes) {
        Err(Errno::OPNOTSUPP | Errno::NOSYS) => fill(file, bytes, &mut Pace::at_once()),
        allocated => Ok(allocated?),
    }
}

/// Writes zeros.
fn fill(file: &File, bytes: u64, pace: &mut Pace<'_>) -> io::Result<()> {
    let zeros = vec![0; PIECE_BYTES];
    for at in (0..bytes).step_by(zeros.len()) {
        let part = &zeros[..zeros.len().min((bytes - at) as usize)];
        file.write_all_at(part, at)?;
        pace.wrote(file, part.len())?;
    }
    Ok(())
}

/// A life in a file. It is not ended before its last reader lets go.
#[derive(Debug)]
pub(in super::super) struct Segment {
    pub(super) file: SegmentFile,
    pub(super) header: Header,
}

impl Segment {
    pub(in super::super) fn life(&self) -> u32 {
        self.header.life
    }

    /// Writes and syncs.
    pub(super) fn write(&self, bytes: &[u8], offset: u64) -> Result<(), StoreError> {
        self.write_unsynced(bytes, offset)?;
        if offset == 0 { self.file.sync() } else { self.file.sync_frames() }
    }

    pub(super) fn write_unsynced(&self, bytes: &[u8], offset: u64) -> Result<(), StoreError> {
        let written = self.file.file.write_all_at(bytes, offset);
        written.map_err(|error| io_error("write the log", &self.file.path, &error))
    }

    /// Reads values, which are best given in the order in which they lie. Neighbours share their memory: see [`detached`].
    ///
    /// # Errors
    /// When one is damaged, or cannot be read.
    pub(in super::super) fn read(&self, values: &[Value]) -> Result<Vec<Bytes>, StoreError> {
        let mut found = Vec::with_capacity(values.len());
        let mut rest = values;
        while let [first, ..] = rest {
            let mut end = first.offset + first.length;
            let mut count = 1;
            for value in &rest[1..] {
                let is_near = value.offset >= end && value.offset - end <= GAP_BYTES;
                if !is_near || value.offset + value.length - first.offset > READ_BYTES_MAX {
                    break;
                }
                end = value.offset + value.length;
                count += 1;
            }
            let (run, later) = rest.split_at(count);
            let mut bytes = vec![0; (end - first.offset) as usize];
            let (path, read) =
                (&self.file.path, self.file.file.read_exact_at(&mut bytes, u64::from(first.offset)));
            read.map_err(|error| match error.kind() {
                io::ErrorKind::UnexpectedEof => damaged(path, format!("the file ends before byte {end}")),
                _ => read_error("read the log", path, &error),
            })?;
            let bytes = Bytes::from(bytes);
            for value in run {
                let at = (value.offset - first.offset) as usize;
                let bytes = bytes.slice(at..at + value.length as usize);
                self.check(&bytes, value)?;
                found.push(bytes);
            }
            rest = later;
        }
        Ok(found)
    }

    fn check(&self, bytes: &[u8], value: &Value) -> Result<(), StoreError> {
        if checksum::of(bytes) == value.crc {
            return Ok(());
        }
        let detail = format!("checksum mismatch in the {} bytes from byte {} on", value.length, value.offset);
        Err(damaged(&self.file.path, detail))
    }
}

/// A value that was read with others, as one that keeps at most twice its size in memory.
pub(in super::super) fn detached(value: Bytes) -> Bytes {
    if 2 * value.len() < READ_BYTES_MAX as usize { Bytes::copy_from_slice(&value) } else { value }
}

pub(super) fn damaged(path: &Path, detail: String) -> StoreError {
    StoreError::Damaged { place: path.display().to_string(), detail }
}

const _: () = assert!(HEADER_BYTES <= PAGE);
