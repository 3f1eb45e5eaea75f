//! A small file beside the data that remembers what had been durable, and what is needed to read it.
//!
//! It is the only witness when the data itself comes back shorter than it was. Two slots are written in turn, each in a block
//! of its own and with a checksum, so that a torn write costs the newer slot and never the file.
//!
//! Slots are synced, which is too slow for each batch. So a third block has a note that each commit writes without a sync, before
//! anybody gets an answer. It is exact after a kill. After a power cut it may be old or torn, and the slots count.
//!
//! ```text
//! slot    magic | round u64 | batch u64 | start u32 | newest u32 | format u32 | oldest reader u32
//!         | version of the writer, 12 bytes | crc32c of all that u32
//! note    batch u64 | crc32c of it u32
//! ```

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use cmq_base::checksum;

use super::StoreError;
use super::files::{io_error, read_error, sync_and_uncache, write_whole};
use super::options::skips_commit_sync;

/// What this program writes. It stands for the rows too: one that cannot be read counts as damage.
pub(super) const FORMAT: u32 = 4;
/// The oldest format that can read what this program writes.
const OLDEST_READER: u32 = 4;
/// The oldest format that this program can read.
const OLDEST_READ: u32 = 4;

const SLOT_BYTES: usize = 56;
/// Slots are this far apart, so that no sector or page holds both.
const SLOT_SPACING: u64 = 4096;
/// Where the note is.
pub(super) const NOTE_AT: u64 = 2 * SLOT_SPACING;
const NOTE_BYTES: usize = 12;
const MAGIC: [u8; 8] = *b"cmqdur\0\x02";

/// What had been durable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Durable {
    /// The newest batch that is known to have been synced.
    pub(super) batch: u64,
    /// The oldest life of the log that is needed; from 1 on.
    pub(super) start: u32,
    /// The newest life that was begun; 0: none.
    pub(super) newest: u32,
}

/// The program that wrote the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Writer {
    /// What it wrote.
    pub(super) format: u32,
    /// The oldest format that can read it.
    pub(super) oldest_reader: u32,
    /// Its version, for people.
    pub(super) version: String,
}

impl Writer {
    fn this() -> Self {
        let version = env!("CARGO_PKG_VERSION").to_owned();
        Self { format: FORMAT, oldest_reader: OLDEST_READER, version }
    }
}

/// The open file.
#[derive(Debug)]
pub(super) struct SideFile {
    file: File,
    /// Counts the writes; its parity says which slot is next.
    round: u64,
    /// What was read, or stored last.
    durable: Durable,
}

impl SideFile {
    /// Makes the file for a new volume.
    pub(super) fn create(path: &Path, durable: Durable) -> Result<(), StoreError> {
        let mut bytes = vec![0; NOTE_AT as usize + NOTE_BYTES];
        bytes[..SLOT_BYTES].copy_from_slice(&encode(0, &durable, &Writer::this()));
        write_whole(path, &bytes)
    }

    /// Opens it, makes it durable, and reads the note and the newer of the slots that are whole.
    ///
    /// # Errors
    /// When there is none, and when only a newer or an older program understands the volume.
    pub(super) fn open(path: &Path) -> Result<Self, StoreError> {
        let file = File::options()
            .read(true)
            .write(true)
            .open(path)
            .map_err(|error| missing_or_unreadable(path, &error))?;
        // The files of lives before the start that it names are about to be used again.
        sync_and_uncache(&file, path)?;
        let (round, durable, _) = read_newest(&file, path)?;
        Ok(Self { file, round, durable })
    }

    /// What the file says, which stays as it is; None when there is no file.
    pub(super) fn read(path: &Path) -> Result<Option<(Durable, Writer)>, StoreError> {
        match File::open(path) {
            Ok(file) => read_newest(&file, path).map(|(_, durable, writer)| Some((durable, writer))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(io_error("open the file of what is durable", path, &error)),
        }
    }

    /// What was stored last.
    pub(super) fn durable(&self) -> Durable {
        self.durable
    }

    /// The note, for another thread: it must not wait for whoever stores a slot.
    pub(super) fn note(&self) -> Result<Note, StoreError> {
        let file = self.file.try_clone();
        file.map(Note).map_err(|error| StoreError::Io("open the file of what is durable", error.to_string()))
    }

    /// Stores and syncs.
    pub(super) fn store(&mut self, durable: Durable) -> Result<(), StoreError> {
        let old = self.durable;
        let durable = if skips_commit_sync() { Durable { batch: old.batch, ..durable } } else { durable };
        assert!(durable.batch >= old.batch, "durable batches never become fewer: {durable:?} after {old:?}");
        let round = self.round + 1;
        let at = if round.is_multiple_of(2) { 0 } else { SLOT_SPACING };
        let slot = encode(round, &durable, &Writer::this());
        let stored = self.file.write_all_at(&slot, at).and_then(|()| self.file.sync_data());
        stored.map_err(|error| StoreError::Io("store what is durable", error.to_string()))?;
        (self.round, self.durable) = (round, durable);
        Ok(())
    }
}

/// The part of the file that is not synced.
#[derive(Debug)]
pub(super) struct Note(pub(super) File);

impl Note {
    /// Says that a batch is synced. Only then may it be said: the note can reach the disk at any moment.
    pub(super) fn write(&self, batch: u64) -> Result<(), StoreError> {
        let batch = if skips_commit_sync() { 0 } else { batch };
        let written = self.0.write_all_at(&encode_note(batch), NOTE_AT);
        written.map_err(|error| StoreError::Io("note what is durable", error.to_string()))
    }
}

fn encode_note(batch: u64) -> [u8; NOTE_BYTES] {
    let mut note = [0; NOTE_BYTES];
    let (number, checksum) = note.split_at_mut(8);
    number.copy_from_slice(&batch.to_le_bytes());
    checksum.copy_from_slice(&checksum::of(number).to_le_bytes());
    note
}

/// The batch of the note, if it is whole.
fn read_note(file: &File) -> Option<u64> {
    let mut note = [0; NOTE_BYTES];
    file.read_exact_at(&mut note, NOTE_AT).ok()?;
    let batch = u64::from_le_bytes(*note.first_chunk()?);
    (note == encode_note(batch)).then_some(batch)
}

fn read_newest(file: &File, path: &Path) -> Result<(u64, Durable, Writer), StoreError> {
    let mut failure = StoreError::Damaged {
        place: path.display().to_string(),
        detail: "neither of its slots is whole, so nobody knows what had been synced".to_owned(),
    };
    let slots = [0, SLOT_SPACING].map(|at| {
        let mut slot = [0; SLOT_BYTES];
        if let Err(error) = file.read_exact_at(&mut slot, at) {
            if error.kind() != io::ErrorKind::UnexpectedEof {
                failure = read_error("read the file of what is durable", path, &error);
            }
            return None;
        }
        decode(&slot)
    });
    let newest = slots.into_iter().flatten().max_by_key(|(round, ..)| *round);
    let (round, durable, writer) = newest.ok_or(failure)?;
    if writer.oldest_reader > FORMAT {
        let (format, written_by) = (writer.format, writer.version);
        return Err(StoreError::TooNew { format, known: FORMAT, written_by });
    }
    if writer.format < OLDEST_READ {
        let (format, written_by) = (writer.format, writer.version);
        return Err(StoreError::TooOld { format, known: OLDEST_READ, written_by });
    }
    let batch = durable.batch.max(read_note(file).unwrap_or(0));
    Ok((round, Durable { batch, ..durable }, writer))
}

fn missing_or_unreadable(path: &Path, error: &io::Error) -> StoreError {
    if error.kind() == io::ErrorKind::NotFound {
        return StoreError::Damaged {
            place: path.display().to_string(),
            detail: "it is missing, so nobody knows what had been synced".to_owned(),
        };
    }
    io_error("open the file of what is durable", path, error)
}

pub(super) fn encode(round: u64, durable: &Durable, writer: &Writer) -> [u8; SLOT_BYTES] {
    let mut slot = [0; SLOT_BYTES];
    slot[..8].copy_from_slice(&MAGIC);
    for (at, long) in [round, durable.batch].into_iter().enumerate() {
        slot[8 + 8 * at..][..8].copy_from_slice(&long.to_le_bytes());
    }
    let ints = [durable.start, durable.newest, writer.format, writer.oldest_reader];
    for (at, int) in ints.into_iter().enumerate() {
        slot[24 + 4 * at..][..4].copy_from_slice(&int.to_le_bytes());
    }
    let version = &writer.version.as_bytes()[..writer.version.len().min(12)];
    slot[40..][..version.len()].copy_from_slice(version);
    let checksum = checksum::of(&slot[..52]);
    slot[52..].copy_from_slice(&checksum.to_le_bytes());
    slot
}

pub(super) fn decode(slot: &[u8; SLOT_BYTES]) -> Option<(u64, Durable, Writer)> {
    let int = |at: usize| u32::from_le_bytes([slot[at], slot[at + 1], slot[at + 2], slot[at + 3]]);
    let long = |at: usize| u64::from(int(at)) | u64::from(int(at + 4)) << 32;
    if slot[..8] != MAGIC || checksum::of(&slot[..52]) != int(52) {
        return None;
    }
    let durable = Durable { batch: long(16), start: int(24), newest: int(28) };
    let version = String::from_utf8_lossy(&slot[40..52]).trim_end_matches('\0').to_owned();
    Some((long(8), durable, Writer { format: int(32), oldest_reader: int(36), version }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn durable(batch: u64) -> Durable {
        Durable { batch, start: 4, newest: 5 }
    }

    #[test]
    fn a_torn_slot_costs_one_step_and_two_are_reported() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("durable");
        SideFile::create(&path, durable(0)).unwrap();
        let mut file = SideFile::open(&path).unwrap();
        assert_eq!(file.durable(), durable(0));
        for number in [3, 9, 12] {
            file.store(durable(number)).unwrap();
        }
        assert_eq!(SideFile::open(&path).unwrap().durable(), durable(12));

        // Round 3 went to the second slot.
        let raw = File::options().write(true).open(&path).unwrap();
        raw.write_all_at(&[0xff; 20], SLOT_SPACING + 6).unwrap();
        let mut file = SideFile::open(&path).unwrap();
        assert_eq!(file.durable(), durable(9));
        file.store(durable(13)).unwrap();
        assert_eq!(SideFile::open(&path).unwrap().durable(), durable(13));

        raw.write_all_at(&[0; SLOT_BYTES], 0).unwrap();
        raw.write_all_at(&[0; SLOT_BYTES], SLOT_SPACING).unwrap();
        assert!(matches!(SideFile::open(&path), Err(StoreError::Damaged { .. })));
        std::fs::remove_file(&path).unwrap();
        assert!(matches!(SideFile::open(&path), Err(StoreError::Damaged { .. })));
    }

    #[test]
    fn the_note_counts_if_it_is_whole_and_newer_than_the_slots() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("durable");
        SideFile::create(&path, durable(5)).unwrap();
        let note = SideFile::open(&path).unwrap().note().unwrap();
        let known = || SideFile::read(&path).unwrap().unwrap().0;
        for (noted, expected) in [(3, 5), (9, 9)] {
            note.write(noted).unwrap();
            assert_eq!(known(), durable(expected));
        }
        note.0.write_all_at(&[1], NOTE_AT + 1).unwrap();
        assert_eq!(known(), durable(5));
    }

    #[test]
    fn any_flipped_bit_is_noticed() {
        let slot = encode(5, &durable(77), &Writer::this());
        for bit in 0..SLOT_BYTES * 8 {
            let mut bad = slot;
            bad[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(decode(&bad), None, "bit {bit}");
        }
        assert_eq!(decode(&slot), Some((5, durable(77), Writer::this())));
    }

    #[test]
    fn another_format_is_refused_with_the_version_that_wrote_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("durable");
        let open = |format, oldest_reader| {
            let writer = Writer { format, oldest_reader, version: "9.8.7".to_owned() };
            std::fs::write(&path, encode(0, &durable(1), &writer)).unwrap();
            SideFile::open(&path).map(|file| file.durable()).map_err(|error| error.to_string())
        };
        let error = open(FORMAT + 2, FORMAT + 1).unwrap_err();
        assert!(error.contains("9.8.7"), "{error}");
        let error = open(2, 2).unwrap_err();
        assert!(error.contains("9.8.7 in an older format"), "{error}");
        assert_eq!(open(FORMAT + 1, FORMAT), Ok(durable(1)), "a newer writer that says we may read it");
    }

    /// A member gives up damaged data, so a disk that is away for a moment must not look like that.
    #[test]
    fn slots_that_the_system_refuses_to_read_are_no_damage() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("durable");
        SideFile::create(&path, durable(5)).unwrap();
        // Each read fails: EBADF stands in for EIO.
        let file = File::options().write(true).open(&path).unwrap();
        let error = read_newest(&file, &path).unwrap_err();
        assert!(!error.is_damage(), "{error}");

        file.set_len(10).unwrap();
        assert!(SideFile::open(&path).unwrap_err().is_damage(), "a file that is cut off is damaged");
    }
}
