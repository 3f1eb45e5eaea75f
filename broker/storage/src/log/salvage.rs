//! Reading a log that may be damaged, for tools: every frame whose head is right, wherever it lies.
//!
//! A damaged value costs its row, which fails when it is read. A damaged head leaves a *gap*: nobody knows which rows it had.
//! Reading goes on behind both, for the tables lack rows that were written again there (see `mover`).

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::super::StoreError;
use super::super::side_file::Durable;
use super::files;
use super::frame::{self, Frame, PAGE, Row};
use super::segment::{Header, Segment, SegmentFile};

/// The numbers that frames have. Few other pages show one, so few checksums are computed for nothing.
const FRAME_NUMBERS: Range<u64> = 1..1 << 48;

/// Damage to something that had been synced.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDamage {
    /// The segment, or the folder where one is missing.
    pub path: PathBuf,
    /// What is wrong, and where.
    pub what: String,
    /// Whether rows may be missing without a trace. Otherwise only values are damaged.
    pub is_gap: bool,
}

/// The lives that are left of a log.
#[derive(Debug)]
pub(in super::super) struct Remains {
    /// Oldest first.
    pub(in super::super) segments: Vec<Arc<Segment>>,
    /// Lives that are missing, and damaged first pages.
    damage: Vec<LogDamage>,
    /// The newest batch that is known to have been synced.
    synced: u64,
}

impl Remains {
    /// Finds the lives that the side file names. Without one, those that follow each other up to the newest: older ones than
    /// needed do no harm, as long as none is missing behind them.
    ///
    /// # Errors
    /// When the operating system refuses.
    pub(in super::super) fn find(dir: &Path, durable: Option<Durable>) -> Result<Self, StoreError> {
        let (mut lives, mut headless, mut damage) = (Vec::new(), Vec::new(), Vec::new());
        for (_, path) in files::list(dir)? {
            let file = SegmentFile::open_to_read(path)?;
            match Header::decode(&file.read(PAGE)?) {
                Some(header) => lives.push(Segment { file, header }),
                None => headless.push(file),
            }
        }
        for file in headless {
            let bytes = file.read(usize::MAX)?;
            let header = guess_header(&bytes, &lives, durable);
            // Only the side file can tell that nothing in it is needed.
            if header.is_some() || durable.is_none() && bytes.iter().any(|byte| *byte != 0) {
                damage.push(gap(&file.path, "its first page is damaged".to_owned()));
            }
            lives.extend(header.map(|header| Segment { file, header }));
        }
        lives.sort_by_key(Segment::life);
        let last_run = lives.chunk_by(|left, right| left.life() + 1 == right.life()).next_back();
        let start = durable.map_or_else(|| last_run.map_or(1, |run| run[0].life()), |durable| durable.start);
        lives.retain(|segment| segment.life() >= start);
        let newest = lives.last().map_or(0, Segment::life).max(durable.map_or(0, |durable| durable.newest));
        for life in (start..=newest).filter(|life| lives.iter().all(|segment| segment.life() != *life)) {
            damage.push(gap(dir, format!("segment {life} is missing, or nothing of it can be read")));
        }
        let segments = lives.into_iter().map(Arc::new).collect();
        Ok(Self { segments, damage, synced: durable.map_or(0, |durable| durable.batch) })
    }

    /// Hands out what is left of every batch that was finished, oldest first. Answers the newest such batch, and all damage.
    ///
    /// # Errors
    /// When the operating system refuses.
    pub(in super::super) fn read(
        &self,
        mut take: impl FnMut(&Arc<Segment>, Vec<Row>),
    ) -> Result<(u64, Vec<LogDamage>), StoreError> {
        let (mut batch, mut damage) = (0, self.damage.clone());
        // Frames of batches that are not known to be finished.
        let mut parts: Vec<(&Arc<Segment>, Frame)> = Vec::new();
        let mut finish = |parts: &mut Vec<(&Arc<Segment>, Frame)>, batch: u64| {
            let finished = parts.extract_if(.., |(_, frame)| frame.numbers.batch <= batch);
            finished.for_each(|(segment, frame)| take(segment, frame.rows));
        };
        for (at, segment) in self.segments.iter().enumerate() {
            batch = segment.header.batch.max(batch);
            finish(&mut parts, batch);
            if !segment.header.goes_on {
                parts.clear();
            }
            let follower = self.segments.get(at + 1).filter(|next| next.life() == segment.life() + 1);
            let end = follower.map(|follower| follower.header.first_frame);
            for frame in self.frames_of(segment, end, &mut damage)? {
                let numbers = frame.numbers;
                parts.push((segment, frame));
                if numbers.ends_batch {
                    batch = numbers.batch;
                    finish(&mut parts, batch);
                }
            }
        }
        finish(&mut parts, self.synced);
        Ok((batch, damage))
    }

    /// The frames of a life, without a torn end. `end` is the first frame of the next life.
    fn frames_of(
        &self,
        segment: &Segment,
        end: Option<u64>,
        damage: &mut Vec<LogDamage>,
    ) -> Result<Vec<Frame>, StoreError> {
        let (path, bytes) = (&segment.file.path, segment.file.read(usize::MAX)?);
        let mut found = Vec::from_iter(frames(&bytes, segment.header.seed));
        match end {
            Some(end) => found.retain(|(_, frame)| frame.numbers.frame < end),
            None => found.truncate(self.before_torn_end(&found, &bytes, segment.header.first_frame)),
        }
        let (mut number, mut offset) = (segment.header.first_frame, PAGE);
        let places = found.iter().map(|(at, frame)| (frame.numbers.frame, at + frame.length));
        for (next, behind) in places.chain(end.map(|end| (end, 0))) {
            if next > number {
                let what = format!("from byte {offset} on, frames {number} to {} cannot be read", next - 1);
                damage.push(gap(path, what));
            }
            (number, offset) = (next + 1, behind);
        }
        if let Some((at, _)) = found.iter().find(|(_, frame)| !frame.is_whole(&bytes)) {
            let what = format!("values are damaged, the first in the frame at byte {at}");
            damage.push(LogDamage { path: path.clone(), what, is_gap: false });
        }
        Ok(found.into_iter().map(|(_, frame)| frame).collect())
    }

    /// How many frames of the newest life count: those that are known to have been synced, and the whole ones that follow without a gap.
    fn before_torn_end(&self, found: &[(usize, Frame)], bytes: &[u8], first_frame: u64) -> usize {
        let synced_below = |(_, frame): &(usize, Frame)| {
            if frame.numbers.batch <= self.synced { frame.numbers.frame + 1 } else { frame.synced_below }
        };
        let first_unsure = found.iter().map(synced_below).max().unwrap_or(0);
        let synced = found.iter().take_while(|(_, frame)| frame.numbers.frame < first_unsure).count();
        if found[..synced].last().map_or(first_frame, |(_, frame)| frame.numbers.frame + 1) < first_unsure {
            // A synced frame is missing: that is damage, and all behind it is worth saving.
            return found.len();
        }
        let unsure = found[synced..].iter().map(|(_, frame)| frame).zip(first_unsure..);
        synced
            + unsure
                .take_while(|(frame, number)| frame.numbers.frame == *number && frame.is_whole(bytes))
                .count()
    }
}

fn gap(path: &Path, what: String) -> LogDamage {
    LogDamage { path: path.to_owned(), what, is_gap: true }
}

/// The frames of the life with this seed, and where they start.
fn frames(bytes: &[u8], seed: u32) -> impl Iterator<Item = (usize, Frame)> {
    let offsets = (PAGE..bytes.len()).step_by(PAGE);
    offsets
        .filter(|at| frame::number_at(bytes, *at).is_some_and(|number| FRAME_NUMBERS.contains(&number)))
        .filter_map(move |at| Some((at, frame::decode_head(bytes, at, seed)?)))
}

/// A header for a file whose first page is damaged, if it has frames of a life that is missing. The seed of one life gives those of
/// all others; where there is no other, the damaged page may still have it.
fn guess_header(bytes: &[u8], lives: &[Segment], durable: Option<Durable>) -> Option<Header> {
    let wanted: BTreeSet<u32> = match durable {
        Some(durable) => (durable.start..=durable.newest).collect(),
        None => lives.iter().flat_map(|other| [other.life() - 1, other.life() + 1]).chain([1]).collect(),
    };
    let mut missing = wanted.into_iter().filter(|life| lives.iter().all(|other| other.life() != *life));
    missing.find_map(|life| {
        let seed = lives.first().map(|other| other.header.seed_of(life)).or(Header::seed_in(bytes))?;
        let (_, first) = frames(bytes, seed).next()?;
        Some(Header { life, seed, first_frame: first.numbers.frame, batch: 0, goes_on: true })
    })
}
