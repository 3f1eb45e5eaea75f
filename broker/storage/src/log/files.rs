//! The files of the log: those that wait for a life, and those whose last reader has not let go.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;

use super::super::StoreError;
use super::super::files::{io_error, sync_dir};
use super::super::pace::Pace;
use super::segment::{Segment, SegmentFile};

/// All files that are in no life.
#[derive(Debug)]
pub(in super::super) struct Files {
    dir: PathBuf,
    segment_bytes: u64,
    /// Files at most, unless what has to be written finds none of them free.
    max: usize,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    free: Vec<SegmentFile>,
    ended: Vec<Arc<Segment>>,
    /// Files in all.
    all: usize,
    next_name: u32,
    /// Files with a name before this one get no further life.
    reused_from: PathBuf,
    /// Those of them that wait to be deleted. They do not count in `all`.
    retired: Vec<SegmentFile>,
}

impl Files {
    /// `used` files are in a life.
    pub(super) fn new(
        dir: PathBuf,
        segment_bytes: u64,
        max: usize,
        used: usize,
        free: Vec<SegmentFile>,
        next_name: u32,
    ) -> Self {
        let (ended, reused_from, retired) = Default::default();
        let state = State { all: used + free.len(), free, ended, next_name, reused_from, retired };
        Self { dir, segment_bytes, max, state: Mutex::new(state) }
    }

    pub(in super::super) fn segment_bytes(&self) -> u64 {
        self.segment_bytes
    }

    /// Files at most.
    pub(in super::super) fn max(&self) -> usize {
        self.max
    }

    /// Files that can be had without going over the bound.
    pub(in super::super) fn available(&self) -> usize {
        let mut state = self.state.lock();
        state.collect();
        state.free.len() + self.max.saturating_sub(state.all)
    }

    /// Bytes of all files.
    pub(in super::super) fn bytes(&self) -> u64 {
        self.state.lock().all as u64 * self.segment_bytes
    }

    /// Bytes of the files that may still be made.
    pub(in super::super) fn unmade_bytes(&self) -> u64 {
        self.max.saturating_sub(self.state.lock().all) as u64 * self.segment_bytes
    }

    /// A file for the next life, made if there is none.
    pub(super) fn take(&self) -> Result<SegmentFile, StoreError> {
        let mut state = self.state.lock();
        state.collect();
        match state.free.pop() {
            Some(file) => Ok(file),
            None => self.make(&mut state),
        }
    }

    /// Makes a file ahead if none is free, so that the next life need not wait and syncs cheaply.
    pub(in super::super) fn prepare(&self, pace: &mut Pace<'_>) {
        let path = {
            let mut state = self.state.lock();
            state.collect();
            if !state.free.is_empty() || state.all >= self.max {
                return;
            }
            state.all += 1;
            state.next_name += 1;
            self.path(state.next_name - 1)
        };
        // Without the lock, for the writer may need a file meanwhile.
        let made = SegmentFile::create(path, self.segment_bytes, Some(pace));
        let mut state = self.state.lock();
        match made {
            Ok(file) => state.free.push(file),
            // Without a file ahead, the writer makes one, and reports what hinders it.
            Err(_) => state.all -= 1,
        }
    }

    fn make(&self, state: &mut State) -> Result<SegmentFile, StoreError> {
        let file = SegmentFile::create(self.path(state.next_name), self.segment_bytes, None)?;
        state.all += 1;
        state.next_name += 1;
        Ok(file)
    }

    fn path(&self, number: u32) -> PathBuf {
        self.dir.join(format!("{number:08}.log"))
    }

    /// Takes lives that nobody needs any more.
    pub(in super::super) fn end(&self, segments: Vec<Arc<Segment>>) -> Result<(), StoreError> {
        let mut state = self.state.lock();
        state.ended.extend(segments);
        state.shrink(self.max)?;
        drop(state);
        self.delete_retired()
    }

    /// Gives the room of the free files back to the volume, except for `kept` of them.
    pub(in super::super) fn delete_free(&self, kept: usize) -> Result<(), StoreError> {
        let mut state = self.state.lock();
        state.collect();
        let in_use = state.all - state.free.len();
        state.shrink(in_use + kept)
    }

    /// No file that is there now gets another life. A life need not fill its file, so only this gets rid of all that earlier ones wrote.
    pub(in super::super) fn retire_all(&self) -> Result<(), StoreError> {
        let mut state = self.state.lock();
        state.reused_from = self.path(state.next_name);
        for file in std::mem::take(&mut state.free) {
            state.give_back(file);
        }
        drop(state);
        self.delete_retired()
    }

    /// Deletes the retired files whose last reader has let go.
    pub(in super::super) fn delete_retired(&self) -> Result<(), StoreError> {
        let retired = {
            let mut state = self.state.lock();
            state.collect();
            std::mem::take(&mut state.retired)
        };
        if retired.is_empty() {
            return Ok(());
        }
        // Without the lock, for the writer may need a file meanwhile.
        retired.iter().try_for_each(delete)?;
        sync_dir(&self.dir)
    }
}

fn delete(file: &SegmentFile) -> Result<(), StoreError> {
    std::fs::remove_file(&file.path)
        .map_err(|error| io_error("remove a segment of the log", &file.path, &error))
}

impl State {
    /// Deletes free files until there are no more than `max` in all.
    fn shrink(&mut self, max: usize) -> Result<(), StoreError> {
        self.collect();
        while self.all > max
            && let Some(file) = self.free.pop()
        {
            delete(&file)?;
            self.all -= 1;
        }
        Ok(())
    }

    /// Gets back the files whose last reader let go.
    fn collect(&mut self) {
        for segment in std::mem::take(&mut self.ended) {
            match Arc::try_unwrap(segment) {
                Ok(segment) => self.give_back(segment.file),
                Err(segment) => self.ended.push(segment),
            }
        }
    }

    fn give_back(&mut self, file: SegmentFile) {
        if file.path < self.reused_from {
            self.all -= 1;
            self.retired.push(file);
        } else {
            self.free.push(file);
        }
    }
}

/// The files in a directory, oldest name first.
pub(super) fn list(dir: &Path) -> Result<Vec<(u32, PathBuf)>, StoreError> {
    let fail = |error: &std::io::Error| io_error("list the log", dir, error);
    let entries = match std::fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(error) => return Err(fail(&error)),
    };
    let mut found = Vec::new();
    for entry in entries {
        let path = entry.map_err(|error| fail(&error))?.path();
        let name = path.file_name().and_then(|name| name.to_str()).and_then(|name| name.strip_suffix(".log"));
        found.extend(name.and_then(|name| name.parse().ok()).map(|number| (number, path)));
    }
    found.sort();
    Ok(found)
}
