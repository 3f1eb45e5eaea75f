//! A disk in memory, as wrong as a real one may be: it forgets what was not synced, tears any batch in flight, loses synced
//! batches, and damages pages.
//!
//! What a reader sees and what survives are two views. A batch becomes visible in two halves before it is durable, as it
//! does in the real store, where reads run beside the committer; so a reader that looks at rows of a batch in flight is
//! caught.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use cmq_engine::row::CHUNK_KIND;
use cmq_replication::log::keys::KeyPrefix;
use cmq_storage::{Batch, ScanLimit, Store, StoreError, Tree, Write};

/// Synced batches that can still be lost.
const LOSABLE: usize = 64;

/// The key of a row. Its first bytes are compared at once, so that few comparisons have to look up the others.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    head: u128,
    bytes: Bytes,
}

impl Key {
    fn new(bytes: Bytes) -> Self {
        let mut head = [0; 16];
        let len = bytes.len().min(head.len());
        head[..len].copy_from_slice(&bytes[..len]);
        Self { head: u128::from_be_bytes(head), bytes }
    }
}

/// The rows of each tree.
type Rows = [BTreeMap<Key, Bytes>; 3];

/// A written batch, with what its rows were before, in the order in which they were written.
#[derive(Clone, Debug)]
struct Written {
    number: u64,
    before: Vec<(Tree, Key, Option<Bytes>)>,
}

/// What a crash does to a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// The process ends: the operating system keeps what it was given.
    None,
    /// Power is lost: of the batches that were not synced a random prefix survives.
    Unsynced,
    /// Power is lost, and the disk had lied about synced batches.
    Synced,
}

/// What a crash left of the batch that was being written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastBatch {
    /// There was none.
    None,
    /// All of it.
    Whole,
    /// Nothing: it was torn, and a torn batch is dropped at the next open.
    Torn,
}

#[derive(Debug)]
struct InFlight {
    batch: Batch,
    /// As much of it as can be seen.
    written: Written,
}

#[derive(Debug, Default)]
struct Inner {
    /// Number of the newest batch that cannot be lost any more.
    settled_to: u64,
    /// Synced batches, the latest ones.
    synced: VecDeque<Written>,
    /// Written, not synced.
    unsynced: Vec<Written>,
    /// Oldest first. Nothing can be seen of the others before that one is complete.
    in_flight: VecDeque<InFlight>,
    /// What a reader sees, with all of the above.
    view: Rows,
    /// Number of the newest batch that was written.
    newest: u64,
    /// Number in the side file, which is synced on its own.
    side_file: u64,
    damaged: Option<(Tree, Bytes)>,
    /// Whether the damage was read.
    is_found: bool,
    misread: Option<String>,
}

/// The disk of one node. It outlives the node's processes.
#[derive(Debug, Default)]
pub struct SimDisk {
    inner: Mutex<Inner>,
}

/// Writes a row; gives what it was before.
fn write(rows: &mut Rows, write: &Write) -> (Tree, Key, Option<Bytes>) {
    let (tree, key) = row_of(write);
    let (rows, key) = (&mut rows[tree as usize], Key::new(key.clone()));
    let before = match write {
        Write::Put(_, _, value) => rows.insert(key.clone(), value.clone()),
        Write::Delete(..) => rows.remove(&key),
    };
    (tree, key, before)
}

/// Makes the latest batch unwritten.
fn take_back(rows: &mut Rows, latest: Written) {
    for (tree, key, before) in latest.before.into_iter().rev() {
        let rows = &mut rows[tree as usize];
        match before {
            Some(value) => _ = rows.insert(key, value),
            None => _ = rows.remove(&key),
        }
    }
}

fn row_of(write: &Write) -> (Tree, &Bytes) {
    match write {
        Write::Put(tree, key, _) | Write::Delete(tree, key) => (*tree, key),
    }
}

impl Inner {
    fn show(&mut self, until: usize) {
        let Some(in_flight) = self.in_flight.front_mut() else { return };
        let (until, visible) = (until.min(in_flight.batch.writes.len()), in_flight.written.before.len());
        let writes = &in_flight.batch.writes[visible.min(until)..until];
        if let Some((tree, key)) = &self.damaged
            && writes.iter().any(|write| row_of(write) == (*tree, key))
        {
            // A new version of the row lies elsewhere.
            self.damaged = None;
        }
        in_flight.written.before.extend(writes.iter().map(|one| write(&mut self.view, one)));
    }

    fn settle(&mut self) {
        while self.synced.len() > LOSABLE
            && let Some(batch) = self.synced.pop_front()
        {
            self.settled_to = batch.number;
        }
    }

    fn check_read(&mut self, tree: Tree, from: &[u8], to: &[u8]) {
        // A row that is being deleted is one that nobody needs: seen or not, it changes nothing. Nor does a closed chunk,
        // which never changes: whoever needs it knows that it is there.
        let matters = |write: &&Write| match write {
            Write::Put(Tree::State, key, _) => KeyPrefix::strip(key).first() != Some(&CHUNK_KIND),
            Write::Put(..) => true,
            Write::Delete(..) => false,
        };
        let puts = self.in_flight.iter().flat_map(|in_flight| &in_flight.batch.writes).filter(matters);
        let mut touched =
            puts.map(row_of).filter(|(of, key)| *of == tree && from <= &key[..] && &key[..] <= to);
        if let Some((_, key)) = touched.next()
            && self.misread.is_none()
        {
            self.misread = Some(format!("row {key:?} of {tree:?} was read while its batch was in flight"));
        }
    }

    fn check_damage(&mut self, tree: Tree, key: &[u8]) -> Result<(), StoreError> {
        if self.damaged.as_ref().is_some_and(|(of, damaged)| *of == tree && damaged == key) {
            self.is_found = true;
            return Err(StoreError::Damaged {
                place: format!("{tree:?} {key:?}"),
                detail: "checksum mismatch in a page".into(),
            });
        }
        Ok(())
    }
}

impl SimDisk {
    fn lock(&self) -> MutexGuard<'_, Inner> {
        // A simulated process may have panicked while it read.
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes a batch that the node wants written.
    pub fn submit(&self, batch: Batch) {
        let written = Written { number: batch.number, before: Vec::with_capacity(batch.writes.len()) };
        self.lock().in_flight.push_back(InFlight { batch, written });
    }

    /// The first half of the oldest batch in flight can be seen.
    pub fn show_half(&self) {
        let mut inner = self.lock();
        let half = inner.in_flight.front().map_or(0, |in_flight| in_flight.batch.writes.len().div_ceil(2));
        inner.show(half);
    }

    /// The oldest batch in flight is written, and synced together with all before it if `is_synced`.
    pub fn complete(&self, is_synced: bool) {
        let mut inner = self.lock();
        inner.show(usize::MAX);
        let Some(InFlight { written, .. }) = inner.in_flight.pop_front() else { return };
        inner.newest = written.number;
        inner.unsynced.push(written);
        if is_synced {
            let synced = std::mem::take(&mut inner.unsynced);
            inner.synced.extend(synced);
            inner.settle();
        }
    }

    /// Writes the number of the newest synced batch to the side file.
    pub fn write_side_file(&self) {
        let mut inner = self.lock();
        let newest = inner.synced.back().map_or(0, |batch| batch.number);
        inner.side_file = inner.side_file.max(newest);
    }

    /// Whether a loss of synced batches would be noticed by the side file.
    pub fn has_noticeable_tail(&self) -> bool {
        let inner = self.lock();
        inner.synced.front().is_some_and(|batch| batch.number <= inner.side_file)
    }

    /// The process ends. Says what became of the newest batch in flight. Those behind a torn one are dropped with it.
    pub fn crash(&self, loss: Loss, rng: &mut fastrand::Rng) -> LastBatch {
        let mut guard = self.lock();
        let inner = &mut *guard;
        let survivors = match loss {
            Loss::None => inner.unsynced.len(),
            _ => rng.usize(..=inner.unsynced.len()),
        };
        let is_cut = survivors < inner.unsynced.len();
        let mut last = LastBatch::None;
        for InFlight { batch, mut written } in std::mem::take(&mut inner.in_flight) {
            last = if last != LastBatch::Torn && !is_cut && loss != Loss::Synced && rng.bool() {
                let rest = &batch.writes[written.before.len()..];
                written.before.extend(rest.iter().map(|one| write(&mut inner.view, one)));
                inner.unsynced.push(written);
                LastBatch::Whole
            } else {
                take_back(&mut inner.view, written);
                LastBatch::Torn
            };
        }
        if is_cut {
            inner.unsynced.drain(survivors..).rev().for_each(|lost| take_back(&mut inner.view, lost));
        }
        if loss == Loss::Synced {
            inner.unsynced.drain(..).rev().for_each(|lost| take_back(&mut inner.view, lost));
            let side_file = inner.side_file;
            let kept = inner.synced.iter().take_while(|batch| batch.number < side_file).count();
            let kept = rng.usize(kept.saturating_sub(8)..=kept);
            inner.synced.drain(kept..).rev().for_each(|lost| take_back(&mut inner.view, lost));
        }
        let newest = inner.unsynced.last().or(inner.synced.back()).map(|batch| batch.number);
        inner.newest = newest.unwrap_or(inner.settled_to);
        last
    }

    /// Number of the newest batch, when the store opens.
    ///
    /// # Errors
    /// When batches are missing that the side file knows of, unless `ignore_side_file`.
    pub fn open(&self, ignore_side_file: bool) -> Result<u64, StoreError> {
        let mut inner = self.lock();
        if inner.newest < inner.side_file && !ignore_side_file {
            return Err(StoreError::LostTail { found: inner.newest, expected: inner.side_file });
        }
        // What survived unsynced is synced before anything relies on it.
        let found = std::mem::take(&mut inner.unsynced);
        inner.synced.extend(found);
        inner.settle();
        Ok(inner.newest)
    }

    /// A snapshot of the whole volume, without the batches in flight.
    pub fn snapshot(&self) -> Self {
        let inner = self.lock();
        let (mut view, newest, side_file) = (inner.view.clone(), inner.newest, inner.side_file);
        if let Some(in_flight) = inner.in_flight.front() {
            take_back(&mut view, in_flight.written.clone());
        }
        Self { inner: Mutex::new(Inner { view, newest, settled_to: newest, side_file, ..Inner::default() }) }
    }

    /// Damages a random row of the log or of the state, so that reading it fails. Answers whether there was one.
    pub fn damage(&self, rng: &mut fastrand::Rng) -> bool {
        let mut inner = self.lock();
        let trees = [Tree::Log, Tree::State];
        let count: usize = trees.iter().map(|tree| inner.view[*tree as usize].len()).sum();
        if count == 0 {
            return false;
        }
        let at = rng.usize(..count);
        let rows = trees.iter().flat_map(|tree| inner.view[*tree as usize].keys().map(|key| (*tree, key)));
        let row = rows.map(|(tree, key)| (tree, key.bytes.clone())).nth(at);
        inner.damaged = row;
        true
    }

    /// Whether a damaged row was read.
    pub fn damage_found(&self) -> bool {
        self.lock().is_found
    }

    /// Says which row was read although a batch in flight touches it, if any.
    pub fn misread(&self) -> Option<String> {
        self.lock().misread.take()
    }

    /// All rows of a tree.
    pub fn rows(&self, tree: Tree) -> Vec<(Bytes, Bytes)> {
        let inner = self.lock();
        inner.view[tree as usize].iter().map(|(key, value)| (key.bytes.clone(), value.clone())).collect()
    }
}

impl Store for SimDisk {
    fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let mut inner = self.lock();
        inner.check_read(tree, key, key);
        inner.check_damage(tree, key)?;
        Ok(inner.view[tree as usize].get(&Key::new(Bytes::copy_from_slice(key))).cloned())
    }

    fn scan(
        &self,
        tree: Tree,
        from: &[u8],
        to: &[u8],
        limit: ScanLimit,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        let mut inner = self.lock();
        if from >= to {
            return Ok(Vec::new());
        }
        let mut found: Vec<(Bytes, Bytes)> = Vec::new();
        let mut bytes = 0;
        let [from_key, to_key] = [from, to].map(|key| Key::new(Bytes::copy_from_slice(key)));
        for (Key { bytes: key, .. }, value) in inner.view[tree as usize].range(from_key..to_key) {
            bytes += key.len() + value.len();
            if !found.is_empty() && (found.len() >= limit.rows || bytes > limit.bytes) {
                break;
            }
            found.push((key.clone(), value.clone()));
        }
        let last = found.last().map(|(key, _)| key.clone()).unwrap_or_default();
        inner.check_read(tree, from, &last);
        for (key, _) in &found {
            inner.check_damage(tree, key)?;
        }
        Ok(found)
    }

    /// Now and then a table ends just behind the start of a scan, and with no key of a row.
    fn part_end(&self, _: Tree, from: &[u8]) -> Option<Bytes> {
        xxhash_rust::xxh3::xxh3_64(from).is_multiple_of(8).then(|| [from, &[0]].concat().into())
    }
}
