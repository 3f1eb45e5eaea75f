use std::path::Path;

use bytes::Bytes;

use super::super::{Tree, Write};
use super::replay::Lives;
use super::salvage::Remains;
use super::*;

const SEGMENT: u64 = 16 * PAGE as u64;

fn batch(number: u64, bytes: usize) -> Batch {
    let key = |row: u64| Bytes::copy_from_slice(&[number.to_be_bytes(), row.to_be_bytes()].concat());
    let put = |row| Write::Put(Tree::Log, key(row), vec![number as u8; bytes].into());
    Batch { number, writes: (0..3).map(put).collect() }
}

/// Batches and rows of the log in a directory, and the header to go on with.
fn replay(lives: &Lives) -> (Vec<u64>, Header) {
    let mut rows = Vec::new();
    let end = lives.replay(|segment, found| {
        for row in found {
            let number = u64::from_be_bytes(*row.key.as_slice().first_chunk().unwrap());
            let value = segment.read(&[row.value.unwrap()]).unwrap().pop().unwrap();
            assert!(value.iter().all(|byte| *byte == number as u8));
            rows.push(number);
        }
    });
    let end = end.unwrap();
    assert_eq!(end.broken, None);
    (rows, end.next)
}

fn open(dir: &Path) -> (Vec<u64>, Log) {
    let lives = Lives::find(dir, 1, 0).unwrap();
    let (rows, next) = replay(&lives);
    (rows, Log::begin(Arc::new(lives.into_files(SEGMENT, 100)), next).unwrap())
}

/// A batch that needs several frames, and segments, is there as a whole or not at all, also after another try.
#[test]
fn a_large_batch_is_whole_or_gone() {
    let dir = tempfile::tempdir().unwrap();
    let large = 3 * PAGE;
    let (_, mut log) = open(dir.path());
    let mut lives = 0;
    for (number, bytes) in [(1, 10), (2, large), (3, large), (4, large), (5, 10)] {
        log.append(&[batch(number, bytes)], &mut |_| {
            lives += 1;
            Ok(())
        })
        .unwrap();
    }
    assert!(lives > 1);
    drop(log);
    let all: Vec<u64> = (1..=5).flat_map(|number| [number; 3]).collect();
    let (rows, log) = open(dir.path());
    assert_eq!(rows, all);
    // The process dies between two frames of a batch.
    let unfinished = batch(6, large);
    let files = log.files.clone();
    let numbers = Numbers { frame: log.frame, batch: 6, ends_batch: false };
    let mut bytes = Vec::new();
    frame::encode(
        &mut bytes,
        &mut Vec::new(),
        log.segment.header.seed,
        numbers,
        log.at as usize,
        unfinished.writes[..1].iter(),
    );
    log.segment.write(&bytes, log.at).unwrap();
    drop((log, files));
    let (rows, mut log) = open(dir.path());
    assert_eq!(rows, all);
    log.append(&[batch(6, 20)], &mut |_| Ok(())).unwrap();
    drop(log);
    let (rows, _) = open(dir.path());
    assert_eq!(rows, [all, vec![6; 3]].concat());
}

/// Files are used again, and what earlier lives left in them is never taken for frames.
#[test]
fn files_get_new_lives() {
    let dir = tempfile::tempdir().unwrap();
    let (_, mut log) = open(dir.path());
    let mut segments = vec![log.segment().clone()];
    for number in 1..=200 {
        let mut begun = Vec::new();
        log.append(&[batch(number, PAGE)], &mut |segment| {
            begun.push(segment.clone());
            Ok(())
        })
        .unwrap();
        segments.extend(begun);
        if segments.len() > 2 {
            log.files.end(segments.drain(..1).collect()).unwrap();
        }
    }
    let oldest = segments[0].life();
    assert!(oldest > 20);
    assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 3);
    drop((log, segments));
    let (rows, next) = replay(&Lives::find(dir.path(), oldest, oldest + 1).unwrap());
    assert_eq!((rows.last(), next.batch), (Some(&200), 200));
    assert!(rows.is_sorted() && rows.len() < 40, "{rows:?}");
}

/// The first page of the new life may be in its file all the same. It says where the life before ended, so later frames there would
/// be lost.
#[test]
fn nothing_is_written_after_a_life_failed_to_begin() {
    let dir = tempfile::tempdir().unwrap();
    let (_, mut log) = open(dir.path());
    std::fs::remove_dir_all(dir.path()).unwrap();
    assert!(log.begin_life(&mut |_| Ok(())).is_err());
    std::fs::create_dir(dir.path()).unwrap();
    assert!(log.append(&[batch(1, 10)], &mut |_| Ok(())).is_err());
    assert!(log.begin_life(&mut |_| Ok(())).is_err());
}

/// Five frames, each written while the two before it are being synced. Any of them have a broken head, or a broken value.
#[test]
fn a_broken_frame_is_damage_only_if_a_later_one_saw_it_synced() {
    let dir = tempfile::tempdir().unwrap();
    let (_, mut log) = open(dir.path());
    let append = |at: u8| log.append_unsynced(&[batch(u64::from(at) + 1, 100)], at.min(2)).unwrap().unwrap();
    let unsynced = Vec::from_iter((0..5).map(append));
    assert_eq!(log.sync_files.len(), unsynced.len(), "no two syncs share a file description");
    let path = log.segment.file.path.clone();
    let whole = std::fs::read(&path).unwrap();
    for (broken, is_head) in (1..32_u32).flat_map(|broken| [(broken, true), (broken, false)]) {
        let is_broken = |at: &usize| broken & (1 << at) != 0;
        let mut bytes = whole.clone();
        (0..5).filter(is_broken).for_each(|at| bytes[(1 + at) * PAGE + if is_head { 0 } else { 300 }] ^= 1);
        std::fs::write(&path, bytes).unwrap();
        let first = broken.trailing_zeros() as usize;
        let is_damage = (first + 3..5).any(|at| !is_broken(&at));

        let end = Lives::find(dir.path(), 1, 0).unwrap().replay(|_, rows| assert_eq!(rows.len(), 3)).unwrap();
        assert_eq!((end.next.batch, end.broken.is_some()), (first as u64, is_damage), "{broken:05b}");

        // To the tools, a right head is proof enough.
        let is_damage = is_damage || !is_head && first + 3 < 5;
        let (last, damage) = Remains::find(dir.path(), None).unwrap().read(|_, _| ()).unwrap();
        assert_eq!(!damage.is_empty(), is_damage, "{broken:05b}: {damage:?}");
        assert!(is_damage || last == first as u64, "{broken:05b}: {last}");
    }
}

#[test]
fn whole_frames_behind_a_torn_one_never_come_back() {
    let dir = tempfile::tempdir().unwrap();
    let (_, mut log) = open(dir.path());
    for at in 0..3 {
        log.append_unsynced(&[batch(u64::from(at) + 1, 10)], at).unwrap().unwrap();
    }
    log.segment.write(&[0; PAGE], 2 * PAGE as u64).unwrap();
    open(dir.path()).1.append(&[batch(2, 10)], &mut |_| Ok(())).unwrap();
    assert_eq!(open(dir.path()).0, [1, 1, 1, 2, 2, 2]);
    assert_eq!(Remains::find(dir.path(), None).unwrap().read(|_, _| ()).unwrap(), (2, Vec::new()));
}
