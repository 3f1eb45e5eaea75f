//! The rows of a volume: its log, and a copy of its tables.

use std::iter::Peekable;
use std::ops::Bound;
use std::os::unix::fs::symlink;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;

use super::super::disk::{bounds, get, scan, tables_dir};
use super::super::files::io_error;
use super::super::key::Key;
use super::super::log::salvage::Remains;
use super::super::recent::{Found, Recent};
use super::super::tables::{TABLES_DIR, Tables};
use super::super::{ScanLimit, Store, StoreError, Tree, manifest};
use super::{Mend, Survey};

/// Bytes of block cache while a volume is read.
const CACHE_BYTES: u64 = 64 << 20;
/// Doublings until a probe behind a damaged block has left every key behind.
const PROBES_MAX: u32 = 8 * PROBE_KEY_BYTES as u32;
/// Bytes of a key to which probes are filled up; longer than any key of ours.
const PROBE_KEY_BYTES: usize = 40;

/// Keys between which rows of a tree cannot be read, both excluded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    /// The tree.
    pub tree: Tree,
    /// The last key that can be read before it.
    pub after: Bytes,
    /// The first one behind it; None: nothing is behind it.
    pub before: Option<Bytes>,
}

impl Gap {
    /// The key, where this is one row of the log whose value is damaged.
    pub fn row(&self) -> Option<&Bytes> {
        self.before.as_ref().filter(|before| **before == self.after)
    }
}

/// An open volume. The copy of its tables is removed when this goes.
pub struct Image {
    tables: Tables,
    recent: Recent,
    log: Arc<Remains>,
    has_gaps: bool,
    has_older_list: bool,
    /// The first read that failed for another reason than damage.
    refusal: OnceLock<StoreError>,
    origin: PathBuf,
    copy: tempfile::TempDir,
}

impl std::fmt::Debug for Image {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Image").field("origin", &self.origin).finish_non_exhaustive()
    }
}

impl Image {
    /// Opens the volume in `dir` by a copy of its tables under `scratch`, with the damage of trees mended that can be. The log is
    /// read past its damage.
    ///
    /// # Errors
    /// When the copy cannot be made, or the tables cannot be opened even so.
    pub fn open(dir: &Path, scratch: &Path, survey: &Survey) -> Result<Self, StoreError> {
        let fail = |error: std::io::Error| io_error("copy the lists of tables", scratch, &error);
        let copy = tempfile::Builder::new().prefix("cmq-look-").tempdir_in(scratch).map_err(fail)?;
        let (from, to) = (tables_dir(dir), copy.path().join("trees"));
        copy_folder(&from, &to)?;
        for damage in &survey.damaged_trees {
            let tree =
                damage.path.strip_prefix(&from).map_or_else(|_| damage.path.clone(), |tree| to.join(tree));
            manifest::mend(&tree, damage)?;
        }
        let tables = Tables::open(&to, CACHE_BYTES).map_err(|error| renamed(error, &to, &from))?;
        let (log, mut recent) = (survey.log.clone(), Recent::for_looking());
        log.segments.iter().for_each(|segment| recent.begin_life(segment.clone()));
        log.read(|segment, rows| recent.apply(segment.life(), &rows))?;
        let has_gaps =
            survey.log_batch < survey.synced() || survey.log_damage.iter().any(|damage| damage.is_gap);
        let has_older_list =
            survey.damaged_trees.iter().any(|tree| matches!(tree.mend, Some(Mend::OlderList(_))));
        Ok(Self {
            tables,
            recent,
            log,
            has_gaps,
            has_older_list,
            refusal: OnceLock::new(),
            origin: from,
            copy,
        })
    }

    /// Whether writes are missing without a trace. The rows are then not those of one moment: any may be old, or missing.
    pub fn has_gaps(&self) -> bool {
        self.has_gaps
    }

    /// Whether it has gaps, or perhaps lacks a table.
    pub fn may_lack_rows(&self) -> bool {
        self.has_gaps || self.has_older_list
    }

    /// Whether all that could not be read so far is damaged. Callers go on past such rows, and must ask this before they drop them.
    ///
    /// # Errors
    /// The operating system has refused a read: the row may be whole.
    pub fn check_reads(&self) -> Result<(), StoreError> {
        self.refusal.get().cloned().map_or(Ok(()), Err)
    }

    /// What is wrong with the files of tables, also where all their rows can be read.
    ///
    /// # Errors
    /// When the operating system refuses.
    pub fn damaged_tables(&self) -> Result<Vec<StoreError>, StoreError> {
        let (files, copy) = (self.tables.files(), self.copy.path().join("trees"));
        let errors = files.iter().filter_map(|table| self.tables.check(table, &mut |_| true).err());
        let errors = errors.map(|error| renamed(error, &copy, &self.origin));
        errors.map(|error| if error.is_damage() { Ok(error) } else { Err(error) }).collect()
    }

    fn noted<R>(&self, read: Result<R, StoreError>) -> Result<R, StoreError> {
        let read = read.map_err(|error| renamed(error, &self.copy.path().join("trees"), &self.origin));
        read.inspect_err(|error| {
            if !error.is_damage() {
                self.refusal.get_or_init(|| error.clone());
            }
        })
    }

    /// A row, or that it cannot be read. Damage makes fjall fail an assertion in places.
    fn guarded(&self, next: impl FnOnce() -> ReadRow) -> Result<Option<(Bytes, Bytes)>, ()> {
        let row = catch_unwind(AssertUnwindSafe(next)).map_err(drop)?;
        self.noted(row.transpose()).map_err(drop)
    }

    /// Whether the log says that a row was deleted.
    pub fn is_deleted(&self, tree: Tree, key: &[u8]) -> bool {
        Key::new(key).is_some_and(|key| matches!(self.recent.get(tree, &key), Some(None)))
    }

    /// Visits every version of the rows with `from <= key < to` that can still be read, also of deleted ones.
    ///
    /// # Errors
    /// When the operating system refuses.
    pub fn history(
        &self,
        tree: Tree,
        from: &[u8],
        to: &[u8],
        mut visit: impl FnMut(&[u8], &Bytes),
    ) -> Result<(), StoreError> {
        self.salvage_tables(tree, from, to, |key, value| visit(&key, &value));
        self.log.read(|segment, rows| {
            for row in rows.iter().filter(|row| row.tree == tree && (from..to).contains(&row.key.as_slice()))
            {
                let values = self.noted(segment.read(row.value.as_slice())).unwrap_or_default();
                values.iter().for_each(|value| visit(row.key.as_slice(), value));
            }
        })?;
        Ok(())
    }

    /// Rows of a tree in tables, delete marks included, and bytes of them.
    pub fn size(&self, tree: Tree) -> (u64, u64) {
        let figures = self.tables.figures(tree);
        (figures.rows, figures.bytes)
    }

    /// Visits every row with `from <= key < to` that can be read, in order; answers between which keys none can.
    pub fn salvage(
        &self,
        tree: Tree,
        from: &[u8],
        to: &[u8],
        mut visit: impl FnMut(Bytes, Bytes),
    ) -> Vec<Gap> {
        let mut recent = self.recent_rows(tree, from, to).into_iter().peekable();
        let mut lost = Vec::new();
        let mut visit_recent = |(key, place): Found, visit: &mut dyn FnMut(Bytes, Bytes)| {
            let key = Bytes::copy_from_slice(key.as_slice());
            match place.map(|(segment, value)| self.noted(segment.read(&[value]))) {
                Some(Ok(mut values)) => values.drain(..).for_each(|value| visit(key.clone(), value)),
                Some(Err(_)) => lost.push(Gap { tree, after: key.clone(), before: Some(key) }),
                None => {}
            }
        };
        let mut gaps = self.salvage_tables(tree, from, to, |key, value| {
            let is_before =
                |recent: &mut Peekable<_>| recent.next_if(|(newer, _): &Found| *newer.as_slice() < key[..]);
            while let Some(row) = is_before(&mut recent) {
                visit_recent(row, &mut visit);
            }
            match recent.next_if(|(newer, _)| *newer.as_slice() == key[..]) {
                Some(row) => visit_recent(row, &mut visit),
                None => visit(key, value),
            }
        });
        recent.for_each(|row| visit_recent(row, &mut visit));
        gaps.extend(lost);
        gaps
    }

    fn recent_rows(&self, tree: Tree, from: &[u8], to: &[u8]) -> Vec<Found> {
        let mut rows = Vec::new();
        if from >= to {
            return rows;
        }
        let (mut next, end) = bounds(from, to);
        loop {
            let (found, last) = self.recent.scan(tree, next.as_ref(), end.as_ref(), usize::MAX);
            rows.extend(found);
            let Some(last) = last else { return rows };
            next = Bound::Excluded(last);
        }
    }

    fn salvage_tables(
        &self,
        tree: Tree,
        from: &[u8],
        to: &[u8],
        mut visit: impl FnMut(Bytes, Bytes),
    ) -> Vec<Gap> {
        let mut gaps = Vec::new();
        let to = Bytes::copy_from_slice(to);
        let range =
            |from: Bytes| self.tables.range(tree, (Bound::Included(from), Bound::Excluded(to.clone())));
        let mut next = Bytes::copy_from_slice(from);
        'readable: loop {
            let mut last = next.clone();
            let mut rows = range(next.clone());
            loop {
                match self.guarded(|| rows.next()) {
                    Ok(None) => return gaps,
                    Ok(Some((key, value))) => {
                        last = key.clone();
                        visit(key, value);
                    }
                    Err(()) => break,
                }
            }
            // Behind the damage, as far as doubled steps have to go.
            for step in 0..PROBES_MAX {
                let probe = advanced(&last, step);
                if probe >= to {
                    break;
                }
                let mut rows = range(probe);
                match self.guarded(|| rows.next()) {
                    Err(()) => {}
                    Ok(None) => break,
                    Ok(Some((found, _))) => {
                        next = self.first_readable(tree, &last, found);
                        gaps.push(Gap { tree, after: last, before: Some(next.clone()) });
                        continue 'readable;
                    }
                }
            }
            gaps.push(Gap { tree, after: last, before: None });
            return gaps;
        }
    }

    /// Walks back from a key that can be read to the damage before it.
    fn first_readable(&self, tree: Tree, after: &Bytes, found: Bytes) -> Bytes {
        let range = (Bound::Excluded(after.clone()), Bound::Included(found.clone()));
        let mut rows = self.tables.range(tree, range);
        let mut first = found;
        while let Ok(Some((key, _))) = self.guarded(|| rows.next_back()) {
            first = key;
        }
        first
    }
}

impl Store for Image {
    fn get(&self, tree: Tree, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        let read = || self.noted(get(|key: &Key| self.recent.get(tree, key), &self.tables, tree, key));
        catch_unwind(AssertUnwindSafe(read)).unwrap_or_else(|_| {
            Err(StoreError::Damaged {
                place: self.origin.display().to_string(),
                detail: format!("fjall failed an assertion while it read a row of {tree:?}"),
            })
        })
    }

    fn scan(
        &self,
        tree: Tree,
        from: &[u8],
        to: &[u8],
        limit: ScanLimit,
    ) -> Result<Vec<(Bytes, Bytes)>, StoreError> {
        self.noted(scan(
            |from, to, max| self.recent.scan(tree, from, to, max),
            &self.tables,
            tree,
            (from, to),
            limit,
        ))
    }
}

type ReadRow = Option<Result<(Bytes, Bytes), StoreError>>;

/// A key that is `1 << step` behind another one, both taken as numbers of the same length.
fn advanced(key: &[u8], step: u32) -> Bytes {
    let mut probe = key.to_vec();
    probe.resize(probe.len().max(PROBE_KEY_BYTES), 0);
    let at = probe.len() - 1 - (step / 8) as usize;
    let mut carry = 1_u16 << (step % 8);
    for byte in probe[..=at].iter_mut().rev() {
        let sum = u16::from(*byte) + carry;
        *byte = sum as u8;
        carry = sum >> 8;
        if carry == 0 {
            return probe.into();
        }
    }
    Bytes::from(vec![0xff; PROBE_KEY_BYTES])
}

fn renamed(error: StoreError, copy: &Path, origin: &Path) -> StoreError {
    let name = |text: String| text.replace(&copy.display().to_string(), &origin.display().to_string());
    match error {
        StoreError::Damaged { place, detail } => {
            StoreError::Damaged { place: name(place), detail: name(detail) }
        }
        StoreError::Io(what, detail) => StoreError::Io(what, name(detail)),
        other => other,
    }
}

pub(super) fn copy_folder(from: &Path, to: &Path) -> Result<(), StoreError> {
    let fail = |error: std::io::Error| io_error("copy the lists of tables", from, &error);
    std::fs::create_dir_all(to).map_err(fail)?;
    for entry in std::fs::read_dir(from).map_err(fail)? {
        let entry = entry.map_err(fail)?;
        let (path, target) = (entry.path(), to.join(entry.file_name()));
        if entry.file_type().map_err(fail)?.is_dir() {
            copy_folder(&path, &target)?;
        } else if from.file_name().is_some_and(|name| name == TABLES_DIR) {
            let absolute = std::path::absolute(&path).map_err(fail)?;
            symlink(absolute, target).map_err(fail)?;
        } else {
            std::fs::copy(&path, target).map_err(fail)?;
        }
    }
    Ok(())
}
