//! Edited files. Each must end in an error that says so, or in a store that holds all that had been synced.

use std::path::PathBuf;
use std::sync::LazyLock;

use super::super::super::log::frame::{self, PAGE};
use super::super::super::log::segment::Header;
use super::*;

const BATCHES: u64 = 40;
/// So that a frame has two pages.
const VALUE_BYTES: usize = 6000;

/// All files of a volume, taken while it was open, as a crash would leave them.
#[derive(Clone)]
struct Image {
    files: Vec<(PathBuf, Vec<u8>)>,
}

impl Image {
    fn take(dir: &Path) -> Self {
        let mut files = Vec::new();
        let mut folders = vec![dir.to_owned()];
        while let Some(folder) = folders.pop() {
            for entry in std::fs::read_dir(folder).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    folders.push(path);
                } else if path.file_name().unwrap() != "ballast" {
                    let bytes = if path.extension().is_some_and(|extension| extension == "jnl") {
                        Vec::new()
                    } else {
                        std::fs::read(&path).unwrap()
                    };
                    files.push((path.strip_prefix(dir).unwrap().to_owned(), bytes));
                }
            }
        }
        files.sort();
        Self { files }
    }

    /// A crash after `BATCHES` batches, everything still in the log: the first half in one life, the rest in the next.
    fn of_log() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut driven = Driven::open(&Options { segment_bytes: 1 << 20, ..options(dir.path()) });
        for number in 1..=BATCHES {
            driven.apply(vec![put(number, VALUE_BYTES), Write::Put(Tree::State, key(0), key(number))]);
            if number == BATCHES / 2 {
                driven.store.begin_new_life().unwrap();
            }
        }
        Self::take(dir.path())
    }

    /// Everything in tables, some of it overwritten and deleted.
    fn of_tables() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut driven = Driven::open(&Options { segment_bytes: 1 << 20, ..options(dir.path()) });
        for round in 0..2 {
            for number in 1..=BATCHES / 2 {
                let row = |tree| Write::Put(tree, key(number), key(number));
                let body = [Write::Delete(Tree::Log, key(number)), put(number, VALUE_BYTES + round)];
                driven.apply([&body[..], &[row(Tree::State), row(Tree::Meta)]].concat());
            }
            driven.store.move_all().unwrap();
        }
        driven.committer.close().unwrap();
        drop((driven.store, driven.events));
        Self::take(dir.path())
    }

    /// The segment of a life, and where its frames start.
    fn segment(&mut self, life: u32) -> (&mut Vec<u8>, Vec<usize>) {
        let of_life = |bytes: &[u8]| Header::decode(bytes).filter(|header| header.life == life);
        let found = self.files.iter_mut().find_map(|(_, bytes)| of_life(bytes).map(|header| (bytes, header)));
        let (bytes, header) = found.unwrap();
        let (mut at, mut offsets) = (PAGE, Vec::new());
        while let Some(frame) = frame::decode(bytes, at, header.seed) {
            offsets.push(at);
            at += frame.length;
        }
        (bytes, offsets)
    }

    fn lay_out(&self, dir: &Path) {
        for (path, bytes) in &self.files {
            let path = dir.join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, bytes).unwrap();
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
enum Outcome {
    /// Opens and holds batches up to this one, whole.
    Opens(u64),
    Damaged,
    LostTail(u64),
}
use Outcome::{Damaged, LostTail, Opens};

/// Edits the segment of a life, sets what the side file remembers, opens.
fn after(life: u32, synced: u64, edit: impl FnOnce(&mut Vec<u8>, &[usize])) -> Outcome {
    static CRASHED: LazyLock<Image> = LazyLock::new(Image::of_log);
    let mut image = CRASHED.clone();
    let (segment, frames) = image.segment(life);
    assert_eq!(frames.len() as u64, BATCHES / 2);
    edit(segment, &frames);
    open_and_check(&image, synced)
}

fn open_and_check(image: &Image, synced: u64) -> Outcome {
    let dir = tempfile::tempdir().unwrap();
    image.lay_out(dir.path());
    let durable = Durable { batch: synced, start: 1, newest: 2 };
    SideFile::create(&dir.path().join("durable"), durable).unwrap();

    match DiskStore::open(&Options { segment_bytes: 1 << 20, ..options(dir.path()) }) {
        Ok(store) => {
            for number in 1..=BATCHES {
                let value = store.get(Tree::Log, &key(number)).unwrap();
                let expected = (number <= store.last_batch()).then(|| vec![number as u8; VALUE_BYTES]);
                assert!(value.as_deref() == expected.as_deref(), "row {number} of {}", store.last_batch());
            }
            let state = store.get(Tree::State, &key(0)).unwrap();
            assert_eq!(state, Some(key(store.last_batch())), "an overwritten row is the newest");
            Opens(store.last_batch())
        }
        Err(StoreError::Damaged { .. }) => Damaged,
        Err(StoreError::LostTail { found, .. }) => LostTail(found),
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn the_last_frame_may_be_torn() {
    let last = BATCHES as usize / 2 - 1;
    let kept = BATCHES - 1;
    assert_eq!(after(2, BATCHES, |_, _| {}), Opens(BATCHES));
    assert_eq!(after(2, kept, |log, at| log[at[last] + PAGE..].fill(0)), Opens(kept));
    assert_eq!(after(2, kept, |log, at| log[at[last]..][..PAGE].fill(0)), Opens(kept));
    assert_eq!(after(2, kept, |log, at| log[at[last] + 500..][..512].fill(0)), Opens(kept));
    // What was in the blocks before, beyond the end.
    let fill =
        |log: &mut Vec<u8>, at: &[usize]| log[at[last] + PAGE..].iter_mut().for_each(|byte| *byte ^= 0x5a);
    assert_eq!(after(2, kept, fill), Opens(kept));
}

#[test]
fn a_synced_end_that_is_gone_is_noticed_by_the_side_file() {
    let last = BATCHES as usize / 2 - 1;
    assert_eq!(after(2, BATCHES, |log, at| log[at[last] + 500..].fill(0)), LostTail(BATCHES - 1));
    assert_eq!(after(2, BATCHES, |log, at| log[at[5]..].fill(0)), LostTail(BATCHES / 2 + 5));
    // After a power cut the side file may be a quarter of a second behind. A single volume cannot know more.
    assert_eq!(after(2, BATCHES / 2, |log, at| log[at[5]..].fill(0)), Opens(BATCHES / 2 + 5));
}

#[test]
fn after_a_kill_the_loss_of_the_very_last_batch_is_noticed() {
    let (dir, crashed) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    // No keeper runs, so the kill comes before its next look.
    let store = DiskStore::open(&Options { segment_bytes: 1 << 20, ..options(dir.path()) }).unwrap();
    for number in 1..=3 {
        store.commit(&[Batch { number, writes: vec![put(number, VALUE_BYTES)] }]).unwrap();
    }
    let mut image = Image::take(dir.path());
    let (log, frames) = image.segment(1);
    log[frames[2]..].fill(0);
    image.lay_out(crashed.path());
    let error = DiskStore::open(&options(crashed.path())).err();
    assert!(matches!(error, Some(StoreError::LostTail { found: 2, expected: 3 })), "{error:?}");
}

#[test]
fn damage_among_synced_frames_is_noticed_whatever_the_side_file_says() {
    // The end of the first life is known by the second.
    let last = BATCHES as usize / 2 - 1;
    for (what, life, frame, offset) in [
        ("a checksum", 2, 7, 0),
        ("the bytes of heads", 2, 7, 4),
        ("a high byte of them", 2, 7, 7),
        ("the bytes of values", 2, 7, 8),
        ("the number of a frame", 2, 7, 16),
        ("a head", 2, 7, 40),
        ("a value", 2, 7, 2_000),
        ("the first value of all", 1, 0, 2_000),
        ("the last frame of a life that has a follower", 1, last, 2_000),
    ] {
        for bit in [0, 3, 7] {
            let flip = |log: &mut Vec<u8>, at: &[usize]| log[at[frame] + offset] ^= 1 << bit;
            assert_eq!(after(life, 0, flip), Damaged, "{what}, bit {bit}");
        }
    }
    assert_eq!(after(2, 0, |log, at| log[at[7]..at[9]].fill(0)), Damaged);
    assert_eq!(after(1, 0, |log, at| log[at[last]..].fill(0)), Damaged);
    assert_eq!(after(1, 0, |log, _| log[20] ^= 1), Damaged, "the first page");
    assert_eq!(after(2, 0, |log, _| log[20] ^= 1), Damaged, "the first page of the newest life");
}

/// Any single bit of what is known to have been synced: it is refused, or it changed nothing.
#[test]
fn no_flipped_bit_in_the_log_changes_a_row() {
    let mut random = fastrand::Rng::with_seed(11);
    let mut harmless = 0;
    for round in 0..150 {
        // Half of them in the heads, which are few bytes and matter most.
        let (frame, in_heads) = (random.usize(..BATCHES as usize / 2), round % 2 == 0);
        let flip = |log: &mut Vec<u8>, at: &[usize]| {
            log[at[frame] + random.usize(..if in_heads { 90 } else { PAGE })] ^= 1 << random.u32(..8);
        };
        match after(1, 0, flip) {
            Damaged => {}
            Opens(last) => {
                assert_eq!(last, BATCHES, "frame {frame}");
                harmless += 1;
            }
            LostTail(last) => panic!("frame {frame}: {last}"),
        }
    }
    assert_eq!(harmless, 0, "the first page of a frame is full");
}

#[test]
fn a_missing_segment_is_noticed() {
    let image = Image::of_log();
    let names: Vec<PathBuf> = image.files.iter().map(|(path, _)| path.clone()).collect();
    let segments = names.iter().filter(|path| path.starts_with("db/log"));
    let mut missing = 0;
    for segment in segments {
        let mut image = image.clone();
        let bytes = &image.files.iter().find(|(path, _)| path == segment).unwrap().1;
        if Header::decode(bytes).is_some() {
            image.files.retain(|(path, _)| path != segment);
            assert_eq!(open_and_check(&image, 0), Damaged, "{}", segment.display());
            missing += 1;
        }
    }
    assert_eq!(missing, 2);
}

#[test]
fn without_its_side_file_a_volume_does_not_open() {
    let dir = tempfile::tempdir().unwrap();
    drop(DiskStore::open(&options(dir.path())).unwrap());
    std::fs::remove_file(dir.path().join("durable")).unwrap();
    let error = DiskStore::open(&options(dir.path())).err().unwrap();
    assert!(matches!(error, StoreError::Damaged { .. }), "{error}");
}

/// fjall would delete the tree, and open.
#[test]
fn a_tree_that_lost_its_manifest_is_not_deleted() {
    for name in ["current", "v"] {
        for tree in ["1", "2", "3"] {
            let mut image = Image::of_tables();
            let lost = format!("db/trees/keyspaces/{tree}/{name}");
            image.files.retain(|(path, _)| !path.to_str().unwrap().starts_with(&lost));
            let dir = tempfile::tempdir().unwrap();
            image.lay_out(dir.path());
            let error = DiskStore::open(&options(dir.path())).err().unwrap();
            assert!(matches!(error, StoreError::Damaged { .. }), "{error}");
            assert!(dir.path().join("db/trees/keyspaces").join(tree).join("tables").exists());
        }
    }
}

/// Bits flipped anywhere in the files of tables: whatever opens and reads gives the right rows.
#[test]
fn no_flipped_bit_in_a_table_changes_a_row() {
    let image = Image::of_tables();
    let mut random = fastrand::Rng::with_seed(7);
    let (mut refused, mut failed_reads, mut harmless) = (0, 0, 0);
    for round in 0..150 {
        let mut image = image.clone();
        let tables: Vec<_> = (0..image.files.len())
            .filter(|file| {
                image.files[*file].0.starts_with("db/trees/keyspaces") && !image.files[*file].1.is_empty()
            })
            .collect();
        let (path, bytes) = &mut image.files[tables[round % tables.len()]];
        let at = random.usize(..bytes.len());
        bytes[at] ^= 1 << random.u32(..8);
        let place = format!("byte {at} of {}", path.display());

        let dir = tempfile::tempdir().unwrap();
        image.lay_out(dir.path());
        match DiskStore::open(&options(dir.path())) {
            Err(StoreError::Damaged { .. } | StoreError::LostTail { .. }) => refused += 1,
            Err(error) => panic!("{place}: {error}"),
            Ok(store) => {
                let mut failed = false;
                for number in 1..=BATCHES / 2 {
                    match store.get(Tree::Log, &key(number)) {
                        Ok(value) => {
                            assert!(
                                value.is_some_and(|value| value == vec![number as u8; VALUE_BYTES + 1]),
                                "{place}"
                            );
                        }
                        Err(_) => failed = true,
                    }
                    match store.get(Tree::State, &key(number)) {
                        Ok(value) => assert_eq!(value, Some(key(number)), "{place}"),
                        Err(_) => failed = true,
                    }
                }
                match store.scan(Tree::Log, &key(0), &key(1000), ScanLimit { rows: 1000, bytes: 1 << 30 }) {
                    Ok(rows) => assert_eq!(rows.len() as u64, BATCHES / 2, "{place}"),
                    Err(_) => failed = true,
                }
                assert_eq!(store.is_damaged(), failed, "{place}");
                if failed { failed_reads += 1 } else { harmless += 1 }
            }
        }
    }
    println!("{refused} refused, {failed_reads} failed reads, {harmless} harmless");
    assert!(refused > 0 && failed_reads > 0);
}

#[test]
fn either_slot_is_enough_after_the_files_of_moved_lives_are_gone() {
    for slot_at in [0, 4096] {
        let dir = tempfile::tempdir().unwrap();
        let options = Options { segment_bytes: 1 << 20, ..options(dir.path()) };
        let store = DiskStore::open(&options).unwrap();
        store.commit(&[Batch { number: 1, writes: vec![put(1, 10)] }]).unwrap();
        store.move_all().unwrap();
        // As the next move does on a nearly full volume.
        store.files().delete_free(0).unwrap();
        drop(store);

        let path = dir.path().join("durable");
        let mut bytes = std::fs::read(&path).unwrap();
        bytes[slot_at + 20] ^= 1;
        std::fs::write(&path, bytes).unwrap();
        let store = DiskStore::open(&options).unwrap_or_else(|error| panic!("slot at {slot_at}: {error}"));
        assert!(store.get(Tree::Log, &key(1)).unwrap().is_some());
    }
}
