//! How many threads serve connections.

use std::num::NonZeroUsize;

use cmq_storage::budget::default_total;

use crate::config::Config;

/// Workers that a broker starts without `--workers`. More would only wait for the one thread that orders the messages.
///
/// Beyond it: the other cores are left to the threads of replication and storage.
const WORKERS_DEFAULT_MAX: u64 = 16;
/// Workers that even the smallest `--memory` allows.
const WORKERS_OF_LEAST_MEMORY: u64 = 4;
/// Each worker has a heap of its own in the allocator. A small pod without a CPU limit sees all cores of its node, and cannot afford a
/// heap for each.
const MEMORY_FOR_A_WORKER: u64 = 32 << 20;

/// The value of `--workers`, or its default. The standard library counts only the cores that the cgroup's CPU limit allows.
pub(super) fn count(config: &Config) -> usize {
    config.workers.map(|workers| workers as usize).unwrap_or_else(|| {
        let cores = std::thread::available_parallelism().map_or(2, NonZeroUsize::get);
        default_for(cores, config.memory.unwrap_or_else(|| default_total("/".as_ref())))
    })
}

fn default_for(cores: usize, memory_bytes: u64) -> usize {
    let affordable = (memory_bytes / MEMORY_FOR_A_WORKER).clamp(WORKERS_OF_LEAST_MEMORY, WORKERS_DEFAULT_MAX);
    cores.min(affordable as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn workers_follow_the_cores_that_the_memory_affords() {
        for (cores, memory_mib, workers) in
            [(1, 512, 1), (8, 512, 8), (96, 512, 16), (96, 8_192, 16), (96, 256, 8), (96, 64, 4), (2, 64, 2)]
        {
            assert_eq!(default_for(cores, memory_mib << 20), workers, "{cores} cores, {memory_mib} MiB");
        }
    }
}
