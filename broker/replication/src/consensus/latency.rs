//! Judges whether the commits of a group are slow, be it through disks or through the network.

/// Microseconds from which a commit is slow. Waiting for one then costs more than the smaller entries of a pipeline.
const SLOW_US: u64 = 1_000;
/// How many of the last 16 timed commits must be slow. Disks and links slow down nearly all commits, and a busy processor only some.
const SLOW_COMMITS: u32 = 12;

/// Times one entry at a time, from its append on this node until the node knows of its commit. That works alike in every role.
#[derive(Debug, Default)]
pub(crate) struct CommitLatency {
    /// The index that is being timed, and when it was appended.
    timed: Option<(u64, u64)>,
    /// One bit for each of the last timed commits, set if it was slow.
    recent: u16,
}

impl CommitLatency {
    /// `appended` is the last of the entries that are appended now. An older one in the pipeline would seem to commit too soon.
    pub(crate) fn observe(&mut self, appended: Option<u64>, committed: u64, now_us: u64) {
        if let Some((_, since_us)) = self.timed.take_if(|(index, _)| *index <= committed) {
            self.recent = self.recent << 1 | u16::from(now_us >= since_us + SLOW_US);
        }
        if let Some(index) = appended.filter(|index| *index > committed) {
            self.timed.get_or_insert((index, now_us));
        }
    }

    pub(crate) fn is_slow(&self) -> bool {
        self.recent.count_ones() >= SLOW_COMMITS
    }
}
