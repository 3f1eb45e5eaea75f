//! What a store is opened with, and the limits that are not for choice.

use std::path::PathBuf;
use std::time::Duration;

use super::budget::MemoryBudget;

const MIB: u64 = 1024 * 1024;

/// What a store is opened with.
#[derive(Clone, Debug)]
pub struct Options {
    /// Directory of the volume; made if it is missing. One process at a time.
    pub dir: PathBuf,
    /// What that directory is.
    pub place: Place,
    /// The index of the log and the block cache are the storage's share of it.
    pub memory: MemoryBudget,
    /// When space is won back while the process runs.
    pub reclaim: ReclaimPolicy,
    /// With fewer free bytes, a run waits for the merges that are due: for a second, or as long as sends are refused. So many bytes
    /// are room for merges that were put off until then.
    pub merges_first_below_bytes: u64,
    /// Size of a file of the log. Tests take less than [`SEGMENT_BYTES`].
    pub segment_bytes: u64,
    /// How often all files are read to find damage. None: never.
    pub scrub_interval: Option<Duration>,
}

impl Options {
    /// Options with the usual rules for winning back space.
    pub fn new(dir: impl Into<PathBuf>, memory: MemoryBudget) -> Self {
        let usual = Self {
            dir: dir.into(),
            place: Place::Volume { cap: None },
            memory,
            reclaim: ReclaimPolicy::default(),
            merges_first_below_bytes: 4 * RESERVE_BYTES,
            segment_bytes: SEGMENT_BYTES,
            scrub_interval: None,
        };
        #[cfg(feature = "test-faults")]
        if is_small_store() {
            return usual.small();
        }
        usual
    }

    /// Lets a crash test meet moves, compactions and rewrites all the time, and not only after 128 MiB. Every second start takes its
    /// volume for tight.
    #[cfg(feature = "test-faults")]
    fn small(self) -> Self {
        let is_tight = getrandom::u32().is_ok_and(|random| random.is_multiple_of(2));
        let below_bytes = if is_tight { u64::MAX } else { 0 };
        let reclaim = ReclaimPolicy {
            interval: Duration::ZERO,
            short_interval: Duration::ZERO,
            tree_bytes_min: 0,
            dead_percent_min: 1,
            tight_below_bytes: below_bytes,
            freed_bytes_min: 1024,
        };
        Self { reclaim, merges_first_below_bytes: below_bytes, segment_bytes: MIB / 8, ..self }
    }

    /// Files of the log at most, on a volume of so many bytes.
    pub(super) fn segments(&self, volume_bytes: u64) -> usize {
        let bytes = if volume_bytes < SMALL_VOLUME_BYTES { LOG_BYTES_SMALL } else { LOG_BYTES_MAX };
        (bytes / SEGMENT_BYTES) as usize
    }
}

/// What a store's directory is.
#[derive(Clone, Copy, Debug)]
pub enum Place {
    /// A volume.
    Volume {
        /// It counts as if it had at most so many bytes, of which only the store's files are in use.
        cap: Option<u64>,
    },
    /// A directory whose data ends with the process. It has no ballast, no minimum size, and only a small reserve.
    Temporary,
}

/// When the space of deleted rows is won back.
#[derive(Clone, Copy, Debug)]
pub struct ReclaimPolicy {
    /// The least time between two passes over the trees.
    pub interval: Duration,
    /// The same while the volume is tight.
    pub short_interval: Duration,
    /// Unless the volume is tight, so many bytes are not worth extra writes: a smaller tree is left alone, a larger one may keep as many
    /// dead bytes beside live rows, and the log is not flushed early to free fewer.
    pub tree_bytes_min: u64,
    /// Of a hundred bytes of a table, how many must be dead before it is rewritten. While sends are refused, 20 are enough.
    pub dead_percent_min: u64,
    /// The volume is tight if fewer bytes would be free after the tables have grown by half.
    pub tight_below_bytes: u64,
    /// A table of which rows stay is only rewritten if that frees so many bytes.
    pub freed_bytes_min: u64,
}

impl Default for ReclaimPolicy {
    fn default() -> Self {
        Self {
            interval: Duration::from_secs(10),
            short_interval: Duration::from_secs(2),
            tree_bytes_min: 64 * MIB,
            dead_percent_min: 50,
            tight_below_bytes: RESERVE_BYTES,
            freed_bytes_min: MIB / 16,
        }
    }
}

/// The longest key, in bytes. All fit into the index of the log.
pub const KEY_BYTES_MAX: usize = 31;
/// The longest value, in bytes.
pub const VALUE_BYTES_MAX: usize = 8 * MIB as usize;
/// What one commit takes at most from the queue, in bytes of keys and values. A single larger batch goes alone.
pub const COMMIT_BYTES_MAX: usize = 4 * MIB as usize;
/// What may wait for the committer, in bytes: `submit` blocks above it.
pub const COMMIT_QUEUE_BYTES_MAX: usize = 16 * MIB as usize;

/// Syncs of the log that are under way at once, at most.
///
/// Beyond it: requests gather for the next sync.
pub const SYNCS_MAX: usize = 8;

/// Size of a file of the log, in bytes.
pub const SEGMENT_BYTES: u64 = 16 * MIB;
/// What the log takes at most, in bytes, unless a single batch needs more. Commits wait then until rows are moved to the tables. It
/// also bounds how long the next open takes.
pub const LOG_BYTES_MAX: u64 = 256 * MIB;
/// The same on a volume of less than [`SMALL_VOLUME_BYTES`].
pub const LOG_BYTES_SMALL: u64 = 128 * MIB;
/// A volume that is smaller has a smaller log, in bytes.
pub const SMALL_VOLUME_BYTES: u64 = 1800 * MIB;
const _: () = assert!(VALUE_BYTES_MAX as u64 + 2 * 4096 < SEGMENT_BYTES);

/// Size of a table on disk, in bytes. Small tables keep compactions small.
pub(super) const TABLE_BYTES: u64 = 16 * MIB;
/// What the largest ordinary compaction writes before it can free its inputs, in bytes: one table with what it overlaps
/// of the next level, which is ten times as large, and one of slack. A larger one waits until there is room for it.
pub const COMPACTION_BYTES_MAX: u64 = 12 * TABLE_BYTES;

/// Below this much free space sends are refused, in bytes: all of the log may have to be moved to the tables, and the largest
/// compaction must find room, so that receives and deletes go on and win space back.
pub const RESERVE_BYTES: u64 = LOG_BYTES_MAX + COMPACTION_BYTES_MAX;
/// Below this much free space a broker no longer stores what the others take, in bytes: what the log usually holds, and the largest
/// compaction. The way down from [`RESERVE_BYTES`] lets equal volumes, which never fill at the same moment, stay level.
pub const LAST_RESERVE_BYTES: u64 = LOG_BYTES_MAX / 2 + COMPACTION_BYTES_MAX;
/// The reserve of a temporary directory, in bytes. Its data need not outlive a full volume, so the log only has to go on.
pub(super) const TEMPORARY_RESERVE_BYTES: u64 = 2 * SEGMENT_BYTES;
/// Sends come back when this much more than the reserve is free, in bytes, so that they do not flap.
pub const RESERVE_HYSTERESIS_BYTES: u64 = 32 * MIB;
/// With fewer free bytes, a move first deletes the empty files of the log. That is room for it, and for lives that begin meanwhile.
pub const NEARLY_FULL_BYTES: u64 = 6 * SEGMENT_BYTES;
/// A start on a nearly full volume moves the whole log only with more free bytes than this. With fewer, it serves from the log.
pub const MOVE_ROOM_BYTES: u64 = 2 * SEGMENT_BYTES;
/// Size of the file that gives way when a volume is too full to open, in bytes.
pub const BALLAST_BYTES: u64 = 64 * MIB;
/// The smallest volume, in bytes as the file system counts them: a claim of 1 GiB with any usual file system on it.
///
/// Beyond it: the broker does not start on a smaller volume.
pub const VOLUME_BYTES_MIN: u64 = 900 * MIB;
const _: () = assert!(
    VOLUME_BYTES_MIN > LOG_BYTES_SMALL + RESERVE_BYTES + RESERVE_HYSTERESIS_BYTES + BALLAST_BYTES + 128 * MIB
);

/// How often the number of the last durable batch is stored, and free space and the health of the tables are looked at.
pub const KEEPER_INTERVAL: Duration = Duration::from_millis(250);
/// Free space is also looked at after this many written bytes.
pub(super) const ROOM_CHECK_BYTES: u64 = 16 * MIB;

/// When the first scrub begins, unless its interval is shorter. A broker that has just started has other work.
pub const SCRUB_FIRST_AFTER: Duration = Duration::from_secs(600);
/// What the scrub reads at most, in bytes a second.
pub const SCRUB_BYTES_PER_SECOND: u64 = 8 * MIB;
/// The scrub reads during at most one part in so many of the time.
pub const SCRUB_TIME_PART: u32 = 20;

/// Table files that fjall keeps open.
pub(super) const OPEN_FILES_MAX: usize = 512;

/// Values below this many bytes are copied out of the block that they are read with; others share its memory. Without it a row of
/// 100 bytes would keep a whole block.
pub(super) const SHARED_VALUE_BYTES_MIN: usize = 4096;

/// Whether a crash test wants to meet moves, compactions and rewrites all the time.
pub(super) fn is_small_store() -> bool {
    cfg!(feature = "test-faults") && std::env::var_os("CMQ_TEST_SMALL_STORE").is_some()
}

/// A planted fault, by which the crash tests prove that they notice a loss: commits are not synced, and the side file does not tell
/// that to the next start.
pub(super) fn skips_commit_sync() -> bool {
    cfg!(feature = "test-faults")
        && std::env::var_os("CMQ_TEST_COMMIT_SYNC").is_some_and(|value| value == "off")
}

/// Lets a crash test meet overlapping syncs: each sync of the log begins so much later.
pub(super) fn sync_delay() -> Option<Duration> {
    let value = cfg!(feature = "test-faults").then(|| std::env::var("CMQ_TEST_SYNC_DELAY_MS"))?;
    value.ok()?.parse().ok().map(Duration::from_millis)
}
