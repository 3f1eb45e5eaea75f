//! Volumes with a limit of IOPS, the pace that brokers keep on them, and which states of the pipeline a run has reached.

use cmq_replication::NodeId;
use cmq_storage::committer::SyncSpeed;

use super::World;

const SECOND_US: u64 = 1_000_000;
/// The operations of this time are what a volume's token bucket holds.
const BURST_US: u64 = 50_000;

/// How often a run reached the states that depend on the speed of disks and links.
#[derive(Clone, Copy, Debug, Default)]
pub struct Pacing {
    /// Entries that were pipelined on a fast disk, because the links were slow.
    pub pipelined_entries: u64,
    /// Long polls that followed an uncommitted send for the same reason.
    pub speculative_receives: u64,
    /// Batches that went to the disk while another was in flight.
    pub overlapping_batches: u64,
    /// Batches that queued for a volume's token bucket.
    pub queued_batches: u64,
    /// Turns after which an idle disk took no batch, because of its declared IOPS.
    pub paced_turns: u64,
}

/// The batches of one process.
#[derive(Debug, Default)]
pub(super) struct Meter {
    newest: u64,
    /// When the token bucket is empty, if nothing more is written.
    empty_us: u64,
    /// The second that is being counted, and the sum of the groups' terms in it.
    period: (u64, u64),
    batches: u32,
}

impl World {
    /// Takes a token for a batch, and returns how long the batch queues for it.
    pub(super) fn queue_for_volume(&mut self, id: NodeId, number: u64) -> u64 {
        let (now_us, limit) = (self.now_us, self.plan.iops_limit());
        let Some(process) = self.nodes[id as usize - 1].process() else { return 0 };
        let meter = &mut process.meter;
        meter.newest = number;
        self.pacing.overlapping_batches += u64::from(number > process.completed + 1);
        let Some(limit) = limit else { return 0 };
        meter.empty_us =
            meter.empty_us.max(now_us.saturating_sub(BURST_US)) + SECOND_US / u64::from(limit.iops.get());
        let queued_us = meter.empty_us.saturating_sub(now_us);
        self.pacing.queued_batches += u64::from(queued_us > 0);

        // Votes and new voters are exempt from the pace, so an election or a change of voters begins a new count.
        let groups = process.driver.figures().groups;
        let period = (now_us / SECOND_US, groups.iter().map(|group| group.term).sum());
        let goes_on = std::mem::replace(&mut meter.period, period) == period
            && !groups.iter().any(|group| group.is_changing);
        meter.batches = if goes_on { meter.batches + 1 } else { 1 };
        if limit.is_declared && meter.batches > limit.iops.get() {
            self.find("a broker keeps to its IOPS", format!("node {id} wrote over {} batches", limit.iops));
        }
        queued_us
    }

    /// Counts what the turn of a node has reached.
    pub(super) fn note_pacing(&mut self, id: NodeId, speed: SyncSpeed) {
        let is_declared = self.plan.iops_limit().is_some_and(|limit| limit.is_declared);
        let Some(process) = self.nodes[id as usize - 1].process() else { return };
        let shortcuts = process.driver.take_shortcuts();
        if speed == SyncSpeed::Fast && !is_declared {
            self.pacing.pipelined_entries += shortcuts.pipelined_entries;
            self.pacing.speculative_receives += shortcuts.speculative_receives;
        }
        let is_idle = process.meter.newest <= process.completed && process.inbox.is_empty();
        self.pacing.paced_turns += u64::from(is_declared && is_idle && process.driver.is_outstanding());
    }
}
