//! The limits that a container sets for this process.

use std::path::Path;

/// The memory limit of this process in bytes, if it has one. `root` is where `/proc` and `/sys` are.
///
/// Both versions of cgroups are looked at, each with the limits of all ancestors, for the tightest one counts.
pub fn memory_limit(root: &Path) -> Option<u64> {
    let membership = std::fs::read_to_string(root.join("proc/self/cgroup")).unwrap_or_default();
    // Version 1 shows "no limit" as a number near 2^63.
    membership.lines().filter_map(|line| limit_of(root, line)).min().filter(|bytes| *bytes < 1 << 62)
}

/// The limit that one line of `/proc/self/cgroup` leads to: `0::/path` is version 2, `N:memory:/path` version 1.
fn limit_of(root: &Path, line: &str) -> Option<u64> {
    let mut fields = line.splitn(3, ':');
    let (_, controllers, path) = (fields.next()?, fields.next()?, fields.next()?);
    let (base, file) = if controllers.is_empty() {
        (root.join("sys/fs/cgroup"), "memory.max")
    } else if controllers.split(',').any(|name| name == "memory") {
        (root.join("sys/fs/cgroup/memory"), "memory.limit_in_bytes")
    } else {
        return None;
    };
    // Inside a container the path may be that of the host: then only the root of the mount is there, and is ours.
    Path::new(path.trim_start_matches('/'))
        .ancestors()
        .filter_map(|ancestor| std::fs::read_to_string(base.join(ancestor).join(file)).ok())
        .filter_map(|text| text.trim().parse::<u64>().ok())
        .min()
}
