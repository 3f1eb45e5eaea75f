//! A size limit for a data directory whose file system has none of its own.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};

use super::Volume;
use crate::options::RESERVE_BYTES;

/// A store that starts above its cap keeps its reserve: it refuses sends, but a topic's backlog can still move to its queues and drain.
#[derive(Debug)]
pub(super) struct Cap {
    wanted: u64,
    /// The limit in force. It follows the files down to `wanted`, and never rises.
    current: AtomicU64,
}

impl Cap {
    pub(super) fn new(bytes: u64) -> Self {
        Self { wanted: bytes, current: AtomicU64::new(u64::MAX) }
    }

    /// The part of a file system that the files below `dir` may take.
    pub(super) fn apply(&self, whole: Volume, dir: &Path) -> Volume {
        let used = file_bytes(dir);
        let needed = self.wanted.max(used + RESERVE_BYTES - 1);
        let limit = self.current.fetch_min(needed, Ordering::Relaxed).min(needed);
        let free = whole.free.min(limit.saturating_sub(used));
        // The operator takes `total - free` for the broker's data, so the files of others are left out.
        Volume { total: self.wanted.min(used + free), free }
    }
}

/// The size of all files below `dir`. Errors are skipped: merges delete tables meanwhile, and only root may read `lost+found`.
fn file_bytes(dir: &Path) -> u64 {
    let Ok(entries) = std::fs::read_dir(dir) else { return 0 };
    entries
        .map_while(Result::ok)
        .filter_map(|entry| {
            let metadata = entry.metadata().ok()?;
            Some(if metadata.is_dir() { file_bytes(&entry.path()) } else { metadata.len() })
        })
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    fn with_files(cap: &Cap, used: u64, free: u64) -> Volume {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("db/log")).unwrap();
        for name in ["ballast", "db/log/segment"] {
            std::fs::File::create(dir.path().join(name)).unwrap().set_len(used / 2).unwrap();
        }
        cap.apply(Volume { total: 100 * GIB, free }, dir.path())
    }

    #[test]
    fn only_own_files_count_as_used() {
        let cap = Cap::new(10 * GIB);
        assert_eq!(with_files(&cap, GIB, 50 * GIB), Volume { total: 10 * GIB, free: 9 * GIB });
        assert_eq!(with_files(&cap, GIB, 2 * GIB), Volume { total: 3 * GIB, free: 2 * GIB });
    }

    #[test]
    fn a_store_that_starts_above_its_cap_keeps_the_reserve_and_cannot_grow() {
        let (cap, reserve) = (Cap::new(2 * GIB), RESERVE_BYTES - 1);
        for (gibibytes, free) in [(5, reserve), (6, 0), (4, reserve), (5, 0), (1, GIB), (2, 0)] {
            assert_eq!(with_files(&cap, gibibytes * GIB, 50 * GIB).free, free, "{gibibytes} GiB");
        }
    }
}
