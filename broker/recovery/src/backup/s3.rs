//! The limits of backups in S3. They hold for the other object stores too.

/// Bytes of a part: so much of a backup is in memory.
pub const PART_BYTES: usize = 16 << 20;
/// Parts of an object at most, as in S3.
///
/// Beyond it: the backup fails, which limits it to 156 GiB.
pub const PARTS_MAX: usize = 10_000;
/// Pages of a folder's list at most, of 1,000 names each.
///
/// Beyond it: `--keep` and a restore of the newest backup fail.
pub const PAGES_MAX: usize = 100;
/// Attempts of one call at most, by default. With their timeouts they fit into the time for which a broker waits for the reader of a backup.
///
/// Beyond it: the call fails. `CMQ_BACKUP_MAX_ATTEMPTS` sets 1 to 1,000.
pub const ATTEMPTS_MAX: u32 = 9;
/// Bytes of a response at most, unless it is a backup.
pub const DOCUMENT_BYTES_MAX: u64 = 4 << 20;
