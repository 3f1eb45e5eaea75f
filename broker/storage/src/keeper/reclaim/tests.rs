//! The tests run passes themselves, on a store without threads.

mod erase;
mod space;

use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;

use super::*;
use crate::budget::MemoryBudget;
use crate::options::{Options, Place, RESERVE_BYTES, ReclaimPolicy, VOLUME_BYTES_MIN};
use crate::pace::Pace;
use crate::{Batch, Store, Write};

const KIB: usize = 1 << 10;
const MIB: u64 = 1 << 20;

struct Fixture {
    store: DiskStore,
    queue: Queue,
    progress: Progress,
    dir: tempfile::TempDir,
}

fn options(dir: &Path, tree_bytes_min: u64) -> Options {
    let reclaim = ReclaimPolicy { tree_bytes_min, ..ReclaimPolicy::default() };
    let usual = Options::new(dir, MemoryBudget::split(64 * MIB).unwrap());
    Options { reclaim, segment_bytes: MIB, merges_first_below_bytes: 0, ..usual }
}

fn key(number: u64) -> Bytes {
    Bytes::copy_from_slice(&[&b"group-01"[..], &number.to_be_bytes()].concat())
}

/// What the body of a row begins with.
fn text(number: u64) -> String {
    format!("body {number} ends here")
}

fn files_below(dir: &Path) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths.flat_map(|path| if path.is_dir() { files_below(&path) } else { vec![path] }).collect()
}

impl Fixture {
    fn new(tree_bytes_min: u64) -> Self {
        let dir = tempfile::tempdir().unwrap();
        Self::of(DiskStore::open(&options(dir.path(), tree_bytes_min)).unwrap(), dir)
    }

    /// With the smallest volume, which [`Self::leave_free`] can fill.
    fn capped() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let place = Place::Volume { cap: Some(VOLUME_BYTES_MIN) };
        Self::of(DiskStore::open(&Options { place, ..options(dir.path(), 64 * MIB) }).unwrap(), dir)
    }

    fn of(store: DiskStore, dir: tempfile::TempDir) -> Self {
        store.tables().stop_compactor();
        Self { progress: Progress::new(&store), store, queue: Queue::new(0), dir }
    }

    fn leave_free(&self, bytes: u64) {
        let taken = self.store.space().refresh().unwrap().free - bytes;
        std::fs::File::create(self.dir.path().join("sparse")).unwrap().set_len(taken).unwrap();
        assert_eq!(self.store.space().refresh().unwrap().free, bytes);
    }

    fn commit(&self, writes: impl Iterator<Item = Write>) {
        self.store
            .commit(&[Batch { number: self.store.durable_batch() + 1, writes: writes.collect() }])
            .unwrap();
    }

    fn put(&self, numbers: impl IntoIterator<Item = u64>, bytes: impl Fn(u64) -> usize) {
        self.commit(numbers.into_iter().map(|number| {
            let mut body = text(number).into_bytes();
            body.resize(bytes(number).max(body.len()), b'.');
            Write::Put(Tree::Log, key(number), body.into())
        }));
    }

    /// Writes rows of one size to a table of their own.
    fn table(&self, numbers: Range<u64>, bytes: usize) {
        self.put(numbers, |_| bytes);
        self.flush();
    }

    fn delete(&self, numbers: impl IntoIterator<Item = u64>) {
        self.commit(numbers.into_iter().map(|number| Write::Delete(Tree::Log, key(number))));
    }

    fn flush(&self) {
        self.store.move_all().unwrap();
    }

    fn pass(&mut self) {
        self.progress.pass(&self.store, &self.queue).unwrap();
    }

    fn table_files(&self) -> Vec<PathBuf> {
        let mut files = files_below(&self.dir.path().join("db/trees/keyspaces/1/tables"));
        files.sort();
        files
    }

    fn table_bytes(&self) -> u64 {
        self.table_files().iter().map(|path| path.metadata().unwrap().len()).sum()
    }

    fn has(&self, number: u64) -> bool {
        self.store.get(Tree::Log, &key(number)).unwrap().is_some()
    }

    fn damage_first_table(&self) {
        let path = &self.table_files()[0];
        let mut bytes = std::fs::read(path).unwrap();
        bytes[100_000] ^= 1;
        std::fs::write(path, bytes).unwrap();
    }
}

#[test]
fn while_a_merge_lacks_room_passes_get_rarer() {
    let Fixture { store, dir: _dir, .. } = Fixture::new(0);
    for _ in 0..RUNS_MAX + 2 {
        let mut mark = Some((Bytes::from_static(b"key"), None));
        store.tables().ingest(Tree::Log, &mut Pace::at_once(), || Ok(mark.take())).unwrap();
    }
    let policy = *store.reclaim_policy();
    store.space().note(u64::MAX);
    assert_eq!(interval(&store), policy.interval);
    store.space().note(RESERVE_BYTES - 1);
    assert_eq!(interval(&store), policy.short_interval);
    store.space().keep_for_merge(Tree::Log, u64::MAX / 2).unwrap();
    assert_eq!(interval(&store), policy.short_interval + 2 * PAUSE_PER_PILED_RUN);
}

/// A member that begins anew, and a restore, go on with the directory in the same process.
#[test]
fn no_pass_keeps_the_volume_open() {
    let Fixture { store, dir, .. } = {
        let fixture = Fixture::new(0);
        fixture.table(0..1, KIB);
        fixture
    };
    let mut reclaimer = Reclaimer::new(store.clone(), Arc::new(Queue::new(0)));
    reclaimer.last_pass -= store.reclaim_policy().interval;
    // The pass waits for this until a moment after the close has begun.
    let moving = store.moving();
    reclaimer.tick();
    assert!(reclaimer.running.is_some());
    let closing = std::thread::spawn(move || drop(reclaimer));
    std::thread::sleep(Duration::from_millis(100));
    assert!(!closing.is_finished(), "the pass was left running");
    drop(moving);
    closing.join().unwrap();
    drop(store);
    crate::offline::Guard::take(dir.path()).unwrap();
}
