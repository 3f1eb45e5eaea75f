//! How the memory of the process is shared out, stated in this one place.

use std::path::Path;

use cmq_model::memory::MEMORY_LIMIT_PARTS;
use thiserror::Error;

const MIB: u64 = 1024 * 1024;

/// What `--memory` is at most when nobody sets it, in bytes.
pub const MEMORY_BYTES_DEFAULT_MAX: u64 = 512 * MIB;
/// The least that `--memory` may be, in bytes: below it, the index of the log would be so small that moving rows is all the store does.
pub const MEMORY_BYTES_MIN: u64 = 64 * MIB;
/// What `--state-memory` is when nobody sets it and the process has no memory limit, in bytes.
pub const STATE_BYTES_DEFAULT: u64 = 256 * MIB;

/// Parts of 32 of the whole; what they sum up to is checked below.
const PARTS: u64 = 32;
/// Parts of 32 of `--memory` for the index of the log.
///
/// Beyond it: commits wait until rows are moved to the tables.
const PARTS_LOG_INDEX: u64 = 6;
/// Parts of 32 of `--memory` for blocks of tables.
///
/// Beyond it: the broker evicts the oldest, and reads them again when it needs them.
const PARTS_BLOCK_CACHE: u64 = 4;
/// Parts of 32 of `--memory` for the bodies of the next messages to deliver.
///
/// Beyond it: the broker evicts the oldest, and reads them again when it needs them.
const PARTS_HEAD_CACHE: u64 = 9;
/// Parts of 32 of `--memory` for chunk pages.
///
/// Beyond it: the broker evicts the oldest, and reads them again when it needs them.
const PARTS_PAGES: u64 = 9;
/// Parts of 32 of `--memory` for incoming requests. Unread responses get as much on top, and their HTTP/2 streams half as much.
///
/// Beyond it: the broker closes connections that make no progress, or else the caller gets a retryable error.
const PARTS_INBOUND: u64 = 4;
const _: () =
    assert!(PARTS_LOG_INDEX + PARTS_BLOCK_CACHE + PARTS_HEAD_CACHE + PARTS_PAGES + PARTS_INBOUND == PARTS);

/// The memory of a broker, split. All figures are bytes, and upper bounds; what is not used is not taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryBudget {
    /// The index of the log: where each row is that is not in the tables yet.
    pub log_index: u64,
    /// Blocks of tables.
    pub block_cache: u64,
    /// Bodies of messages that are next to be handed out.
    pub head_cache: u64,
    /// Resident pages of the state machines.
    pub pages: u64,
    /// Requests and peer messages that were read and not yet taken into a turn.
    pub inbound: u64,
}

/// `--memory` is too small.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("a memory budget of {0} bytes is too small: give at least {MEMORY_BYTES_MIN}")]
pub struct MemoryTooSmall(pub u64);

impl MemoryBudget {
    /// Splits `total` bytes.
    ///
    /// # Errors
    /// When it is below [`MEMORY_BYTES_MIN`].
    pub fn split(total: u64) -> Result<Self, MemoryTooSmall> {
        if total < MEMORY_BYTES_MIN {
            return Err(MemoryTooSmall(total));
        }
        let part = total / PARTS;
        Ok(Self {
            log_index: part * PARTS_LOG_INDEX,
            block_cache: part * PARTS_BLOCK_CACHE,
            head_cache: part * PARTS_HEAD_CACHE,
            pages: part * PARTS_PAGES,
            inbound: part * PARTS_INBOUND,
        })
    }

    /// The split of what `--memory` is when nobody sets it.
    pub fn of_this_machine() -> Self {
        let total = default_total(Path::new("/")).max(MEMORY_BYTES_MIN);
        Self::split(total).expect("the total was raised to the least that is allowed")
    }
}

/// The smaller of half the memory limit of this process's cgroup and 512 MiB. `root` is where `/proc` and `/sys` are.
pub fn default_total(root: &Path) -> u64 {
    cmq_base::cgroup::memory_limit(root)
        .map_or(MEMORY_BYTES_DEFAULT_MAX, |bytes| MEMORY_BYTES_DEFAULT_MAX.min(bytes / 2))
}

/// What `--state-memory` is when nobody sets it: a quarter of the memory limit of this process's cgroup.
pub fn default_state_bytes(root: &Path) -> u64 {
    cmq_base::cgroup::memory_limit(root).map_or(STATE_BYTES_DEFAULT, |bytes| bytes / MEMORY_LIMIT_PARTS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_parts_never_exceed_the_whole_and_all_grow_with_it() {
        let mut last: Option<MemoryBudget> = None;
        for total in [MEMORY_BYTES_MIN, 100 * MIB + 7, 512 * MIB, 16 * 1024 * MIB] {
            let budget = MemoryBudget::split(total).unwrap();
            let sum =
                budget.log_index + budget.block_cache + budget.head_cache + budget.pages + budget.inbound;
            assert!(sum <= total, "{sum} of {total}");
            assert!(sum > total - total / 100, "{sum} of {total} is wasteful");
            if let Some(last) = last {
                assert!(budget.log_index > last.log_index && budget.head_cache > last.head_cache);
            }
            last = Some(budget);
        }
        assert_eq!(MemoryBudget::split(MEMORY_BYTES_MIN - 1), Err(MemoryTooSmall(MEMORY_BYTES_MIN - 1)));
    }

    fn default_with(files: &[(&str, &str)]) -> u64 {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        default_total(root.path())
    }

    #[test]
    fn the_default_follows_the_limit_of_the_cgroup() {
        let v2 = ("proc/self/cgroup", "0::/kube/pod/broker\n");
        let v1 = ("proc/self/cgroup", "5:cpu,cpuacct:/x\n3:memory:/docker/abc\n0::/\n");
        assert_eq!(default_with(&[]), 512 * MIB);
        assert_eq!(default_with(&[v2, ("sys/fs/cgroup/kube/pod/broker/memory.max", "max\n")]), 512 * MIB);
        assert_eq!(
            default_with(&[v2, ("sys/fs/cgroup/kube/pod/broker/memory.max", "536870912\n")]),
            256 * MIB
        );
        assert_eq!(
            default_with(&[
                v2,
                ("sys/fs/cgroup/kube/pod/broker/memory.max", "max\n"),
                ("sys/fs/cgroup/kube/pod/memory.max", "209715200\n"),
                ("sys/fs/cgroup/kube/memory.max", "4294967296\n"),
            ]),
            100 * MIB
        );
        assert_eq!(default_with(&[v2, ("sys/fs/cgroup/memory.max", "8589934592\n")]), 512 * MIB);
        assert_eq!(
            default_with(&[v1, ("sys/fs/cgroup/memory/memory.limit_in_bytes", "268435456\n")]),
            128 * MIB
        );
        assert_eq!(
            default_with(&[
                v1,
                ("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n"),
                ("sys/fs/cgroup/memory/docker/abc/memory.limit_in_bytes", "134217728\n"),
            ]),
            64 * MIB
        );
    }

    #[test]
    fn the_state_gets_a_quarter_of_a_real_limit() {
        let root = tempfile::tempdir().unwrap();
        let write = |file: &str, text: &str| {
            let path = root.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        };
        write("proc/self/cgroup", "3:memory:/\n");
        for (limit, expected) in [("8589934592", 2048 * MIB), ("9223372036854771712", STATE_BYTES_DEFAULT)] {
            write("sys/fs/cgroup/memory/memory.limit_in_bytes", limit);
            assert_eq!(default_state_bytes(root.path()), expected);
        }
    }

    #[test]
    fn the_smallest_broker_hands_out_the_largest_message() {
        let budget = MemoryBudget::split(MEMORY_BYTES_MIN).unwrap();
        assert!(budget.inbound as usize >= cmq_base::answers::ANSWERS_BYTES_MIN);
    }
}
