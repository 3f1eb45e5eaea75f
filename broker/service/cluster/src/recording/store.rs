//! The records that a broker keeps. Beyond its limit the largest history loses its oldest, so a busy queue cannot erase a quiet one.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{QueueEntry, Role};

use super::record::{Chunk, Kind, Record};

/// The limit of a store that is not given one.
const MEMORY_BYTES_DEFAULT: usize = 32 << 20;
/// A chunk of this size is full.
const CHUNK_BYTES: usize = 15 << 10;
/// How long records outlast the trace of their queue.
const ENDED_KEPT_MS: u64 = 3_600_000;
/// Ended traces that are kept.
const ENDED_MAX: usize = 1_000;
/// Gaps of each cause. Beyond that, the oldest two become one.
const GAPS_MAX: usize = 8;

/// Why events may be missing; the expected causes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// The trace is switched off.
    Off,
    /// The trace, or this broker, started later.
    NotStarted,
    /// Newer records took their memory.
    Evicted,
    /// This broker skipped them, because it got a snapshot or the store did not keep up with the driver.
    Snapshot,
    /// The notes of another broker may not have arrived.
    Peer,
    /// This broker reaches no leader of some shard, so it may lack the newest.
    Behind,
}

/// A queue, topic or subscription that is traced, or was.
#[derive(Clone, Debug)]
pub struct Subject {
    /// Its latest entry in the catalogue while it was traced.
    pub entry: Arc<QueueEntry>,
    /// Whose history has its records: its own, or that of its topic.
    pub root: QueueId,
    pub(crate) since_ms: u64,
    pub(crate) ended_ms: Option<u64>,
}

#[derive(Clone, Debug, Default)]
struct History {
    /// Shared with the queries that read them.
    chunks: VecDeque<Arc<Chunk>>,
    bytes: usize,
    evicted_ms: Option<u64>,
}

/// A clone copies no records.
#[derive(Clone, Debug)]
pub struct Store {
    subjects: Arc<BTreeMap<QueueId, Subject>>,
    histories: BTreeMap<QueueId, History>,
    /// Those of all histories.
    gaps: BTreeMap<Cause, Vec<(u64, u64)>>,
    serial: u64,
    bytes: usize,
    bytes_max: usize,
}

impl Store {
    pub(crate) fn new() -> Self {
        let (subjects, histories, gaps) = Default::default();
        Self { subjects, histories, gaps, serial: 0, bytes: 0, bytes_max: MEMORY_BYTES_DEFAULT }
    }

    /// A store with only the subjects, to name the places of records that are kept elsewhere.
    pub fn without_records(&self) -> Self {
        Self { subjects: self.subjects.clone(), ..Self::new() }
    }

    /// Sets the memory for all records. The next [`Store::add`] evicts what is beyond it.
    pub fn set_limit(&mut self, bytes: usize) {
        self.bytes_max = bytes;
    }

    /// Takes all that is traced from now on, in the order of ids.
    pub(crate) fn set_traced(&mut self, entries: Vec<Arc<QueueEntry>>, now_ms: u64) {
        let subjects = Arc::make_mut(&mut self.subjects);
        for (id, subject) in subjects.iter_mut() {
            if entries.binary_search_by_key(id, |entry| entry.id).is_err() {
                subject.ended_ms.get_or_insert(now_ms);
            }
        }
        for entry in entries {
            let parent = entry.role.topic().and_then(|parent| subjects.get(&parent));
            let root = parent.map_or(entry.id, |parent| parent.root);
            let running = subjects.get(&entry.id).filter(|old| old.ended_ms.is_none());
            let since_ms = running.map_or(now_ms, |old| old.since_ms);
            subjects.insert(entry.id, Subject { entry, root, since_ms, ended_ms: None });
        }
    }

    /// Forgets the traces that ended long ago.
    pub fn expire(&mut self, now_ms: u64) {
        let mut ended = Vec::from_iter(self.subjects.iter().filter_map(|(id, it)| Some((it.ended_ms?, *id))));
        ended.sort_unstable();
        let old = ended.partition_point(|(ended_ms, _)| ended_ms + ENDED_KEPT_MS <= now_ms);
        for (_, id) in &ended[..old.max(ended.len().saturating_sub(ENDED_MAX))] {
            Arc::make_mut(&mut self.subjects).remove(id);
            self.bytes -= self.histories.remove(id).map_or(0, |history| history.bytes);
        }
    }

    /// Returns whether the record belongs to a trace.
    pub fn add(&mut self, record: &Record<'_>) -> bool {
        let Some(subject) = self.subjects.get(&record.place).filter(|it| concerns(&it.entry, record)) else {
            return false;
        };
        let history = self.histories.entry(subject.root).or_default();
        self.serial += 1;
        self.bytes -= history.bytes;
        history.push(&Record { serial: self.serial, ..*record });
        self.bytes += history.bytes;
        while self.bytes > self.bytes_max
            && let Some(largest) = self.histories.values_mut().max_by_key(|history| history.bytes)
        {
            self.bytes -= largest.evict();
        }
        true
    }

    /// Notes that all histories may lack events of this time. Overlapping gaps of one cause become one.
    pub fn add_gap(&mut self, cause: Cause, from_ms: u64, to_ms: u64) {
        let gaps = self.gaps.entry(cause).or_default();
        let union = |one: (u64, u64), other: (u64, u64)| (one.0.min(other.0), one.1.max(other.1));
        let merged =
            gaps.extract_if(.., |gap| gap.0 <= to_ms && from_ms <= gap.1).fold((from_ms, to_ms), union);
        gaps.push(merged);
        if gaps.len() > GAPS_MAX {
            let oldest = gaps.remove(0);
            gaps[0] = union(oldest, gaps[0]);
        }
    }

    /// What is traced, and the ended traces that are still kept.
    pub fn subjects(&self) -> &BTreeMap<QueueId, Subject> {
        &self.subjects
    }

    /// The records of one history, the oldest chunk first. `root` is a [`Subject::root`].
    pub fn chunks(&self, root: QueueId) -> impl Iterator<Item = &Arc<Chunk>> {
        self.histories.get(&root).into_iter().flat_map(|history| &history.chunks)
    }

    /// The gaps of a history, each with its start and end if it has them.
    pub fn gaps(&self, root: QueueId) -> Vec<(Cause, Option<u64>, Option<u64>)> {
        let Some(subject) = self.subjects.get(&root) else { return vec![(Cause::Off, None, None)] };
        let (cause, since_ms) = match self.histories.get(&root).and_then(|history| history.evicted_ms) {
            Some(evicted_ms) if evicted_ms >= subject.since_ms => (Cause::Evicted, evicted_ms),
            _ => (Cause::NotStarted, subject.since_ms),
        };
        let mut gaps = vec![(cause, None, Some(since_ms))];
        for (cause, spans) in &self.gaps {
            let later = spans.iter().filter(|(_, to_ms)| *to_ms > since_ms);
            gaps.extend(later.map(|(from_ms, to_ms)| (*cause, Some(since_ms.max(*from_ms)), Some(*to_ms))));
        }
        gaps.extend(subject.ended_ms.map(|ended_ms| (Cause::Off, Some(ended_ms), None)));
        gaps
    }
}

/// The sends and leases of a hidden queue are the work of dispatchers, whose notes tell it better.
fn concerns(entry: &QueueEntry, record: &Record<'_>) -> bool {
    match (&entry.role, record.kind) {
        (Role::Queue, _) | (Role::Topic(_), Kind::Deduplicated) => true,
        (_, kind) => kind.call().is_none() && kind != Kind::TimedOut,
    }
}

impl History {
    fn push(&mut self, record: &Record<'_>) {
        if self.chunks.back().is_none_or(|last| last.bytes().len() >= CHUNK_BYTES) {
            self.bytes += Chunk::default().memory_bytes();
            self.chunks.push_back(Arc::default());
        }
        let last = self.chunks.back_mut().expect("one was just added");
        self.bytes -= last.memory_bytes();
        let last = Arc::make_mut(last);
        last.push(record);
        if last.bytes().len() >= CHUNK_BYTES {
            last.shrink();
        }
        self.bytes += last.memory_bytes();
    }

    /// Drops the oldest chunk, and returns its memory.
    fn evict(&mut self) -> usize {
        let oldest = self.chunks.pop_front().expect("a history that takes memory has a chunk");
        self.evicted_ms = self.evicted_ms.max(Some(oldest.newest_ms()));
        self.bytes -= oldest.memory_bytes();
        oldest.memory_bytes()
    }
}
