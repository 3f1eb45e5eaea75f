use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::super::budget::MemoryBudget;
use super::super::disk::DiskStore;
use super::super::options::Options;
use super::super::{Batch, Store, Tree, Write};
use super::*;
use crate::side_file::{NOTE_AT, SideFile};

fn open(dir: &std::path::Path) -> DiskStore {
    DiskStore::open(&Options::new(dir, MemoryBudget::split(64 << 20).unwrap())).unwrap()
}

fn start(store: &DiskStore) -> (Committer, Receiver<CommitEvent>) {
    let (events, receiver) = channel();
    let committer =
        Committer::start(store.clone(), Box::new(move |event| events.send(event).unwrap())).unwrap();
    (committer, receiver)
}

fn batch(number: u64, bytes: usize) -> Batch {
    let key = Bytes::copy_from_slice(&[&[1][..], &number.to_be_bytes()].concat());
    Batch { number, writes: vec![Write::Put(Tree::Log, key, vec![number as u8; bytes].into())] }
}

fn next(events: &Receiver<CommitEvent>) -> u64 {
    match events.recv_timeout(Duration::from_secs(20)).unwrap() {
        CommitEvent::Committed(last) => last,
        CommitEvent::Failed(error) => panic!("{error}"),
    }
}

#[test]
fn batches_are_answered_in_order_and_without_gaps() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let (committer, events) = start(&store);
    for number in 1..=500 {
        committer.submit(batch(number, 50_000));
    }
    let (mut answered, mut commits) = (0, 0);
    while answered < 500 {
        let last = next(&events);
        assert!(last > answered);
        assert!(last - answered <= 4 * 1024 * 1024 / 50_000, "{answered} to {last} is more than 4 MiB");
        assert!(store.durable_batch() >= last);
        (answered, commits) = (last, commits + 1);
    }
    assert!(commits < 500, "nothing was merged");
    committer.close().unwrap();
    assert_eq!(store.durable_batch(), 500);
    let pressure = store.pressure();
    assert_eq!(pressure.commit_batches.count(), commits);
    assert_eq!((pressure.commit_batches.sum, pressure.commit_micros.count()), (500, commits));

    drop(store);
    let store = open(dir.path());
    assert_eq!(store.last_batch(), 500);
    let (committer, events) = start(&store);
    committer.submit(batch(501, 1));
    assert_eq!(next(&events), 501);
}

#[test]
#[should_panic(expected = "batch 3 follows batch 1")]
fn a_gap_in_the_numbers_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let (committer, _events) = start(&store);
    committer.submit(batch(1, 1));
    committer.submit(batch(3, 1));
}

#[test]
fn a_failure_is_reported_once_and_ends_everything() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let (committer, events) = start(&store);
    committer.submit(batch(1, 10));
    assert_eq!(next(&events), 1);
    let failure = || StoreError::Io("try a failure", "made by the test".to_owned());
    committer.queue.fail(failure());
    committer.queue.fail(failure());
    match events.recv_timeout(Duration::from_secs(20)).unwrap() {
        CommitEvent::Failed(error) => assert!(error.to_string().contains("made by the test")),
        event => panic!("{event:?}"),
    }
    // More than the queue takes: nobody may block on a dead committer.
    for number in 2..100 {
        committer.submit(batch(number, 1 << 20));
    }
    assert!(committer.close().is_err());
    assert_eq!(events.iter().count(), 0);
    assert_eq!(store.get(Tree::Log, &[&[1][..], &2u64.to_be_bytes()].concat()).unwrap(), None);
}

#[test]
fn the_synced_part_of_the_side_file_follows_soon() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let (committer, events) = start(&store);
    committer.submit(batch(1, 10));
    next(&events);
    let after_power_cut = || {
        let (bytes, copy) = (std::fs::read(dir.path().join("durable")).unwrap(), dir.path().join("copy"));
        std::fs::write(&copy, &bytes[..NOTE_AT as usize]).unwrap();
        SideFile::open(&copy).unwrap().durable()
    };
    let started = Instant::now();
    while after_power_cut().batch < 1 {
        assert!(started.elapsed() < cmq_base::testing::SOON, "the number was not stored");
        std::thread::sleep(Duration::from_millis(20));
    }
}

#[test]
fn overlapping_commits_keep_their_order_across_segments_and_moves() {
    let dir = tempfile::tempdir().unwrap();
    let options = Options {
        segment_bytes: 128 << 10,
        ..Options::new(dir.path(), MemoryBudget::split(64 << 20).unwrap())
    };
    let store = DiskStore::open(&options).unwrap();
    let has =
        |store: &DiskStore, number| store.get(Tree::Log, batch(number, 0).writes[0].key()).unwrap().is_some();
    let (committer, events) = start(&store);
    let mut answered = 0;
    for number in 1..=400 {
        committer.set_overlap(number % 100 < 90);
        committer.submit(batch(number, 3_000));
        while answered + 6 < number {
            let last = next(&events);
            assert!(last > answered && has(&store, last));
            answered = last;
        }
    }
    committer.close().unwrap();
    assert_eq!(store.durable_batch(), 400);
    drop(store);
    let store = DiskStore::open(&options).unwrap();
    assert!((1..=400).all(|number| has(&store, number)));
}
