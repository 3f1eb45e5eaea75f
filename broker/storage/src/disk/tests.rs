use std::cell::Cell;
use std::collections::HashMap;
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::super::committer::{CommitEvent, Committer};
use super::super::mover::{Activity, next_step};
use super::super::pace::{PIECE_BYTES, Pace, Step};
use super::super::{Batch, ScanLimit, Store, Write, conformance};
use super::*;

mod crash;
mod damage;
mod power;
mod scrub;
mod space;

fn options(dir: &Path) -> Options {
    Options::new(dir, MemoryBudget::split(64 << 20).unwrap())
}

impl DiskStore {
    pub(crate) fn move_all(&self) -> Result<(), StoreError> {
        self.flush(&mut Pace::at_once())
    }
}

/// A store with its committer, driven one step at a time.
struct Driven {
    committer: Committer,
    events: Receiver<CommitEvent>,
    store: DiskStore,
    next: u64,
    /// Dropped last.
    dir: Option<tempfile::TempDir>,
}

impl Driven {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut driven = Self::open(&options(dir.path()));
        driven.dir = Some(dir);
        driven
    }

    fn open(options: &Options) -> Self {
        let store = DiskStore::open(options).unwrap();
        let (sender, events) = channel();
        let on_commit = Box::new(move |event| sender.send(event).unwrap());
        let committer = Committer::start(store.clone(), on_commit).unwrap();
        Self { committer, events, next: store.last_batch() + 1, store, dir: None }
    }

    fn submit(&mut self, writes: Vec<Write>) {
        self.committer.submit(Batch { number: self.next, writes });
        self.next += 1;
    }

    fn wait(&self) {
        loop {
            match self.events.recv_timeout(Duration::from_secs(60)).unwrap() {
                CommitEvent::Committed(last) if last + 1 == self.next => return,
                CommitEvent::Committed(_) => {}
                CommitEvent::Failed(error) => panic!("{error}"),
            }
        }
    }

    fn apply(&mut self, writes: Vec<Write>) {
        self.submit(writes);
        self.wait();
    }
}

fn key(number: u64) -> Bytes {
    Bytes::copy_from_slice(&[&b"group-01"[..], &number.to_be_bytes()].concat())
}

fn put(number: u64, bytes: usize) -> Write {
    Write::Put(Tree::Log, key(number), vec![number as u8; bytes].into())
}

impl Store for Driven {
    fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.store.get(tree, key)
    }

    fn scan(
        &self,
        tree: Tree,
        from: &[u8],
        to: &[u8],
        limit: ScanLimit,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        self.store.scan(tree, from, to, limit)
    }
}

#[test]
fn a_commit_whose_note_fails_leaves_the_mover_no_rows_that_it_does_not_know() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = DiskStore::open(&options(dir.path())).unwrap();
    Arc::get_mut(&mut store.inner).unwrap().note = Note(std::fs::File::open("/dev/null").unwrap());
    store.commit(&[Batch { number: 1, writes: vec![put(1, 10)] }]).unwrap_err();
    store.move_all().unwrap();
    drop(store);
    let store = DiskStore::open(&options(dir.path())).unwrap();
    assert_eq!((store.last_batch(), store.get(Tree::Log, &key(1)).unwrap().is_some()), (1, true));
}

#[test]
fn it_conforms() {
    conformance::check(Driven::new, |store, batch| store.apply(batch.writes));
}

/// The same, with rows in the log, in the tables, and in both.
#[test]
fn it_conforms_while_rows_move_to_the_tables() {
    conformance::check(Driven::new, |driven, batch| {
        driven.apply(batch.writes);
        if driven.next.is_multiple_of(8) || driven.next < 4 {
            driven.store.move_all().unwrap();
        } else if driven.next.is_multiple_of(3) {
            driven.store.begin_new_life().unwrap();
        }
    });
}

#[test]
fn a_mover_that_never_rests_lets_a_waiting_rewrite_in() {
    let dir = tempfile::tempdir().unwrap();
    let store = DiskStore::open(&options(dir.path())).unwrap();
    let had_turn = AtomicU64::new(0);
    std::thread::scope(|scope| {
        let (moving, started) = (store.moving(), Instant::now());
        scope.spawn(|| {
            let _moving = store.moving();
            had_turn.store(1, Ordering::Relaxed);
        });
        while store.inner.next_to_move.try_lock().is_some() {
            assert!(started.elapsed() < Duration::from_secs(20), "nobody is next");
            std::thread::sleep(Duration::from_millis(1));
        }
        drop(moving);
        let _moving = store.moving();
        assert_eq!(had_turn.load(Ordering::Relaxed), 1);
    });
}

#[test]
fn a_directory_opens_once() {
    let dir = tempfile::tempdir().unwrap();
    let store = DiskStore::open(&options(dir.path())).unwrap();
    let error = DiskStore::open(&options(dir.path())).err().unwrap();
    assert!(
        matches!(&error, StoreError::InUse(place) if *place == dir.path().display().to_string()),
        "{error}"
    );
    drop(store);
    DiskStore::open(&options(dir.path())).unwrap();
}

#[test]
fn a_foreign_directory_is_left_alone() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("db")).unwrap();
    std::fs::write(dir.path().join("db/precious"), "data").unwrap();
    assert!(matches!(DiskStore::open(&options(dir.path())), Err(StoreError::Foreign { .. })));
    assert!(dir.path().join("db/precious").exists());
}

#[test]
fn a_missing_version_file_is_named() {
    let dir = tempfile::tempdir().unwrap();
    drop(DiskStore::open(&options(dir.path())).unwrap());
    std::fs::remove_file(dir.path().join("db/trees/version")).unwrap();
    let error = DiskStore::open(&options(dir.path())).err().unwrap();
    assert!(error.is_damage() && error.to_string().contains("db/trees/version"), "{error}");
}

#[test]
fn a_volume_whose_trees_were_half_made_opens_more_than_once() {
    let dir = tempfile::tempdir().unwrap();
    DiskStore::prepare(dir.path()).unwrap();
    drop(fjall::Database::builder(tables_dir(dir.path())).open().unwrap());
    Driven::open(&options(dir.path())).apply(vec![put(1, 10)]);
    let store = DiskStore::open(&options(dir.path())).unwrap();
    assert!(store.get(Tree::Log, &key(1)).unwrap().is_some());
}

#[test]
fn tables_without_a_log_do_not_pass_for_half_made() {
    let mut driven = Driven::new();
    let dir = driven.dir.take().unwrap();
    driven.apply(vec![put(1, 10)]);
    driven.store.move_all().unwrap();
    drop(driven);
    std::fs::remove_dir_all(log_dir(dir.path())).unwrap();
    DiskStore::prepare(dir.path()).unwrap();
    let store = DiskStore::open(&options(dir.path())).unwrap();
    assert!(store.get(Tree::Log, &key(1)).unwrap().is_some());
}

#[test]
fn a_half_made_volume_is_made_again() {
    let dir = tempfile::tempdir().unwrap();
    drop(DiskStore::open(&options(dir.path())).unwrap());
    std::fs::remove_file(dir.path().join("db/trees/version")).unwrap();
    SideFile::create(&dir.path().join("durable"), Durable { start: 1, ..Durable::default() }).unwrap();
    let store = DiskStore::open(&options(dir.path())).unwrap();
    assert_eq!(store.last_batch(), 0);
}

#[test]
fn a_repair_that_was_cut_off_is_set_aside_with_the_data() {
    let dir = tempfile::tempdir().unwrap();
    let options = options(dir.path());
    Driven::open(&options).apply(vec![put(1, 10)]);
    std::fs::create_dir_all(dir.path().join("repaired/db")).unwrap();
    DiskStore::set_aside(dir.path(), &Guard::create(dir.path()).unwrap()).unwrap();
    assert_eq!(DiskStore::open(&options).unwrap().last_batch(), 0);
}

#[test]
fn data_that_is_set_aside_is_whole_and_only_the_first_stays() {
    let dir = tempfile::tempdir().unwrap();
    let options = options(dir.path());
    let aside = Options { dir: dir.path().join("replaced"), ..options.clone() };
    for number in 1..=2 {
        let mut running = Driven::open(&options);
        assert!(matches!(Guard::create(dir.path()), Err(StoreError::InUse(_))));
        running.apply(vec![put(number, 10)]);
        drop(running);
        // As often as crashes want it.
        DiskStore::set_aside(dir.path(), &Guard::create(dir.path()).unwrap()).unwrap();
        DiskStore::set_aside(dir.path(), &Guard::create(dir.path()).unwrap()).unwrap();
        assert_eq!(DiskStore::open(&options).unwrap().last_batch(), 0);
        let store = DiskStore::open(&aside).unwrap();
        assert!(store.get(Tree::Log, &key(1)).unwrap().is_some());
        assert!(store.get(Tree::Log, &key(2)).unwrap().is_none());
    }
    assert!(DiskStore::has_aside(dir.path()));
    DiskStore::delete_aside(dir.path()).unwrap();
    assert!(!DiskStore::has_aside(dir.path()));
}

/// Also tells when a new version of fjall has its tables elsewhere.
#[test]
fn tables_and_new_files_of_the_log_are_written_in_pieces() {
    const PIECES: usize = 8;
    let dir = tempfile::tempdir().unwrap();
    let segment_bytes = (2 * PIECES * PIECE_BYTES) as u64;
    let store = DiskStore::open(&Options { segment_bytes, ..options(dir.path()) }).unwrap();
    let writes = (0..4 * PIECES as u64).map(|number| put(number, PIECE_BYTES / 4)).collect();
    store.commit(&[Batch { number: 1, writes }]).unwrap();
    store.begin_new_life().unwrap();

    let pieces = Cell::new(0);
    let mut pace = Pace::new(|| {
        pieces.set(pieces.get() + 1);
        Step::Pause(0.0)
    });
    store.files().prepare(&mut pace);
    assert_eq!(pieces.take(), 2 * PIECES);
    assert!(store.move_oldest(&mut pace).unwrap());
    assert_eq!(pieces.take(), PIECES);
}

#[test]
fn the_mover_hurries_before_a_commit_waits_for_it() {
    // The log fills up by its files, and by its index.
    for rows_a_life in [0, 14_000] {
        let dir = tempfile::tempdir().unwrap();
        let store = DiskStore::open(&Options { segment_bytes: 1 << 20, ..options(dir.path()) }).unwrap();
        let mut steps = Vec::new();
        while !store.is_log_full(0) {
            let life = steps.len() as u64;
            steps
                .push((store.wants_move(), next_step(store.free_part(), store.room(), Activity::Committing)));
            let writes = (0..rows_a_life).map(|row| put(life * rows_a_life + row, 1)).collect();
            store.commit(&[Batch { number: life + 1, writes }]).unwrap();
            store.begin_new_life().unwrap();
        }
        steps.retain(|(wants_move, _)| *wants_move);
        assert!(
            matches!(steps[..], [(_, Step::Pause(1.0..)), .., (_, Step::Hurry), (_, Step::Hurry)]),
            "{steps:?}"
        );
    }
}

#[test]
fn rows_that_are_gone_soon_leave_no_trace() {
    let mut driven = Driven::new();
    for number in 0..2_000 {
        driven.submit(vec![put(number, 1_000)]);
        driven.submit(vec![Write::Delete(Tree::Log, key(number))]);
    }
    driven.wait();
    assert_eq!(driven.store.recent().rows(), 0);
    driven.store.move_all().unwrap();
    let figures = driven.store.tree_figures(Tree::Log);
    assert_eq!(figures.rows, 0, "{figures:?}");
}

/// The same after a restart, which reads them back.
#[test]
fn rows_that_were_gone_stay_without_a_trace() {
    let dir = tempfile::tempdir().unwrap();
    let mut driven = Driven::open(&options(dir.path()));
    driven.apply((0..10).map(|number| put(number, 10)).collect());
    driven.store.move_all().unwrap();
    for number in 10..500 {
        driven.submit(vec![put(number, 10)]);
        driven.submit(vec![Write::Delete(Tree::Log, key(number))]);
    }
    driven.apply(vec![Write::Delete(Tree::Log, key(3))]);
    driven.committer.close().unwrap();
    drop((driven.store, driven.events));
    let store = DiskStore::open(&options(dir.path())).unwrap();
    assert_eq!(store.recent().rows(), 1, "the mark of the one in the tables");
    assert!(
        store.get(Tree::Log, &key(3)).unwrap().is_none() && store.get(Tree::Log, &key(4)).unwrap().is_some()
    );
}

/// A process that ends after each open, and never writes, takes no more room each time.
#[test]
fn failed_starts_do_not_fill_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let options = Options { segment_bytes: 1 << 16, ..options(dir.path()) };
    for _ in 0..60 {
        DiskStore::open(&options).unwrap();
    }
    let files = std::fs::read_dir(dir.path().join("db/log")).unwrap().count();
    assert!(files <= 10, "{files}");
}

/// The driver reads while the committer writes other rows, and the mover moves them.
#[test]
fn rows_at_rest_are_read_whole_while_others_are_written() {
    let dir = tempfile::tempdir().unwrap();
    let mut driven = Driven::open(&Options { segment_bytes: 1 << 20, ..options(dir.path()) });
    driven.apply((0..100).map(|number| put(number, 100)).collect());
    let expected: HashMap<_, _> = (0..100).map(|number| (key(number), vec![number as u8; 100])).collect();
    for round in 0..60 {
        // 100 MB in all, six times what the log holds.
        driven.submit((0..16).map(|row| put(1000 + round * 16 + row, 100_000)).collect());
        let rows =
            driven.scan(Tree::Log, &key(0), &key(100), ScanLimit { rows: 200, bytes: 1 << 20 }).unwrap();
        assert_eq!(rows.len(), 100);
        for (key, value) in rows {
            assert_eq!(value, expected[&key]);
            assert_eq!(driven.get(Tree::Log, &key).unwrap().as_deref(), Some(&value[..]));
        }
    }
    driven.wait();
    for number in 1000..1000 + 60 * 16 {
        assert!(driven.get(Tree::Log, &key(number)).unwrap().is_some_and(|value| value.len() == 100_000));
    }
    let pressure = driven.store.pressure();
    assert!(pressure.moved_rows > 500 && pressure.log_bytes <= 17 << 20, "{pressure:?}");
}

/// The index of the log is bounded, however small the rows are.
#[test]
fn many_small_rows_are_moved_before_the_index_is_full() {
    let mut driven = Driven::new();
    let max = driven.store.rows_max() as u64;
    for first in (0..3 * max).step_by(10_000) {
        driven.apply((first..first + 10_000).map(|number| put(number, 1)).collect());
        assert!(driven.store.recent().rows() as u64 <= max + 10_000);
    }
    assert!(driven.store.pressure().moved_rows > max);
    for number in (0..3 * max).step_by(997) {
        assert!(driven.get(Tree::Log, &key(number)).unwrap().is_some(), "{number}");
    }
}

#[test]
fn pressure_tells_what_is_there() {
    let mut driven = Driven::new();
    for number in 0..40 {
        driven.apply(vec![put(number, 500_000)]);
    }
    let pressure = driven.store.pressure();
    assert_eq!((pressure.durable_batch, pressure.log_rows, pressure.log_segments), (40, 40, 2));
    assert_eq!((pressure.commit_bytes.count(), pressure.commit_batches.sum), (40, 40));
    assert!(pressure.disk_bytes > 20_000_000 && pressure.log_bytes > 20_000_000);
    assert!(pressure.free_bytes > 0 && pressure.commit_micros.sum > 0);
}
