//! Reading the log back: which lives there are, and every whole batch in them.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::super::StoreError;
use super::super::files::sync_and_uncache;
use super::files::{self, Files};
use super::frame::{self, PAGE, Row};
use super::segment::{Header, Segment, SegmentFile};

/// The lives that are needed, and the files that are free.
#[derive(Debug)]
pub(in super::super) struct Lives {
    dir: PathBuf,
    segments: Vec<Arc<Segment>>,
    /// A life behind those that had been begun and is not there.
    missing: Option<Break>,
    free: Vec<SegmentFile>,
    next_name: u32,
    /// Seed of the first life, should there be none.
    new_seed: u32,
}

/// A place where the log stops being whole although something that had been synced lies behind it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in super::super) struct Break {
    /// The segment.
    pub(in super::super) path: PathBuf,
    /// Bytes before the break.
    pub(in super::super) offset: u64,
    /// The newest batch that is known to lie behind the break.
    pub(in super::super) beyond: u64,
    /// What is wrong.
    pub(in super::super) why: String,
}

/// Where the whole part of the log ends.
#[derive(Debug)]
pub(in super::super) struct End {
    /// Header for the life that goes on from here.
    pub(in super::super) next: Header,
    /// Why it ends there; None: nothing follows.
    pub(in super::super) broken: Option<Break>,
}

impl Lives {
    /// Finds the lives from `start` on; `newest` had been begun. All that is read of them is on the disk.
    ///
    /// # Errors
    /// When the operating system refuses.
    pub(in super::super) fn find(dir: &Path, start: u32, newest: u32) -> Result<Self, StoreError> {
        let (mut lives, mut free) = (Vec::new(), Vec::new());
        let found = files::list(dir)?;
        let next_name = found.last().map_or(0, |(number, _)| number + 1);
        let files =
            found.into_iter().map(|(_, path)| SegmentFile::open(path)).collect::<Result<Vec<_>, _>>()?;
        let begun = files.iter().map(|file| Ok(file.header()?.map(|header| header.life)));
        let begun = begun.collect::<Result<Vec<_>, StoreError>>()?;
        // Only the newest life can hold what is not on the disk. That may be its header, so the headers are read again after this.
        if let Some((_, file)) = begun.iter().zip(&files).max_by_key(|(life, _)| **life) {
            sync_and_uncache(&file.file, &file.path)?;
        }
        for file in files {
            match file.header()? {
                Some(header) if header.life >= start => lives.push(Segment { file, header }),
                _ => free.push(file),
            }
        }
        lives.sort_by_key(|life| life.header.life);
        let whole = lives.iter().zip(start..).take_while(|(found, life)| found.life() == *life).count();
        let expected = start + whole as u32;
        let later = lives.split_off(whole);
        let missing = (expected <= newest || !later.is_empty()).then(|| Break {
            path: dir.to_owned(),
            offset: 0,
            beyond: later.last().map_or(1, |life| life.header.batch.max(1)),
            why: format!("segment {expected} is missing, or its first page is damaged"),
        });
        let segments = lives.into_iter().map(Arc::new).collect();
        let new_seed =
            getrandom::u32().map_err(|error| StoreError::Io("get random bytes", error.to_string()))?;
        Ok(Self { dir: dir.to_owned(), segments, missing, free, next_name, new_seed })
    }

    /// The lives that are needed, oldest first.
    pub(in super::super) fn segments(&self) -> &[Arc<Segment>] {
        &self.segments
    }

    /// Hands out every whole batch, oldest first, in parts that lie in one segment.
    ///
    /// # Errors
    /// When a segment cannot be read; a break is part of the answer.
    pub(in super::super) fn replay(
        &self,
        mut take: impl FnMut(&Arc<Segment>, Vec<Row>),
    ) -> Result<End, StoreError> {
        let first = Header { life: 1, seed: self.new_seed, first_frame: 1, batch: 0, goes_on: false };
        let mut end = End { next: first, broken: None };
        let mut batch = 0;
        // Frames of a batch whose last one was not read yet.
        let mut parts: Vec<(&Arc<Segment>, Vec<Row>)> = Vec::new();
        let mut frame = self.segments.first().map_or(1, |segment| segment.header.first_frame);
        for (at, segment) in self.segments.iter().enumerate() {
            let follower = self.segments.get(at + 1).map(|segment| segment.header);
            let header = segment.header;
            batch = header.batch.max(batch);
            if !header.goes_on {
                parts.clear();
            }
            let bytes = segment.file.read(usize::MAX)?;
            let mut offset = PAGE;
            while follower.is_none_or(|follower| frame < follower.first_frame) {
                let whole = frame::decode(&bytes, offset, header.seed);
                let Some(whole) = whole.filter(|whole| whole.numbers.frame == frame) else {
                    let beyond = newest_beyond(&bytes, offset, header.seed, frame);
                    let beyond = follower.map_or(beyond, |follower| follower.batch.max(batch + 1));
                    let beyond = self.missing.as_ref().map_or(beyond, |missing| missing.beyond.max(beyond));
                    end.broken = (beyond > 0).then(|| Break {
                        path: segment.file.path.clone(),
                        offset: offset as u64,
                        beyond,
                        why: "a frame is not whole, and it had been synced".to_owned(),
                    });
                    end.next = header.next(frame, batch, false);
                    return Ok(end);
                };
                offset += whole.length;
                frame += 1;
                parts.push((segment, whole.rows));
                if whole.numbers.ends_batch {
                    batch = whole.numbers.batch;
                    parts.drain(..).for_each(|(segment, rows)| take(segment, rows));
                }
            }
        }
        end.broken = self.missing.clone();
        Ok(end)
    }

    /// The files to go on with, at most `max`.
    pub(in super::super) fn into_files(self, segment_bytes: u64, max: usize) -> Files {
        // Files of another size than is wanted now are not written to again.
        let fits = |file: &SegmentFile| file.file.metadata().is_ok_and(|found| found.len() == segment_bytes);
        let (free, odd): (Vec<_>, Vec<_>) = self.free.into_iter().partition(fits);
        odd.iter().for_each(|file| _ = std::fs::remove_file(&file.path));
        Files::new(self.dir, segment_bytes, max, self.segments.len(), free, self.next_name)
    }
}

/// The newest batch of which a whole frame lies behind a break, where frame `missing` should be. 0: no frame there shows that
/// the missing one had been synced.
fn newest_beyond(bytes: &[u8], from: usize, seed: u32, missing: u64) -> u64 {
    let pages = (bytes.len() / PAGE) as u64;
    let offsets = (from..bytes.len()).step_by(PAGE).skip(1);
    let is_near = |offset: &usize| {
        frame::number_at(bytes, *offset).is_some_and(|number| number > missing && number - missing <= pages)
    };
    let later = offsets.filter(is_near).filter_map(|offset| frame::decode(bytes, offset, seed));
    later.filter(|frame| frame.synced_below > missing).map(|frame| frame.numbers.batch).max().unwrap_or(0)
}
