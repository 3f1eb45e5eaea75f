//! The condition of this node, compared with what the others report.

use std::mem;

use cmq_storage::StoreError;

use super::fitness::{DAMAGE_PAUSE_MS, Fitness, is_slower};
use super::pulse::{DiskSpace, DiskState, PRESENT_MS, Pulse, Pulses};
use crate::consensus::RaftNode;
use crate::{NodeId, World};

/// Corruption that this node has survived so far.
#[derive(Debug)]
struct Finding {
    error: StoreError,
    found_ms: u64,
}

/// What a node knows about its own disk, clock and data, and about those of the other members.
#[derive(Debug, Default)]
pub(crate) struct Health {
    pulses: Pulses,
    fitness: Fitness,
    space: Option<DiskSpace>,
    /// When this node last refused entries or a snapshot for lack of space.
    stuck_ms: Option<u64>,
    /// Whether this node lagged at its last periodic pulse.
    lags: bool,
    /// Awaits the verdict of [`Self::judge_corruption`].
    finding: Option<Finding>,
}

impl Health {
    pub(crate) fn new(own: NodeId) -> Self {
        Self { pulses: Pulses::of(own), ..Self::default() }
    }

    pub(crate) fn pulses(&self) -> &Pulses {
        &self.pulses
    }

    pub(crate) fn fitness(&self) -> &Fitness {
        &self.fitness
    }

    pub(crate) fn space(&self) -> Option<DiskSpace> {
        self.space
    }

    pub(crate) fn measured(&mut self, space: DiskSpace) {
        self.space = Some(space);
    }

    pub(crate) fn hear(&mut self, member: NodeId, pulse: Pulse, now_ms: u64) {
        self.pulses.hear(member, pulse, now_ms);
    }

    pub(crate) fn synced(&mut self, took_ms: u64, now_ms: u64) {
        self.fitness.synced(took_ms, now_ms);
    }

    /// Records that the others go on from entries or a snapshot for which this node has no space.
    pub(crate) fn ran_out_of_space(&mut self, now_ms: u64) {
        self.stuck_ms = Some(now_ms);
    }

    pub(crate) fn disk(&self, world: World) -> DiskState {
        match self.stuck_ms {
            _ if world.has_room => DiskState::HasRoom,
            // The leader retries every second, which renews the refusal.
            Some(refused_ms) if world.monotonic_ms < refused_ms + PRESENT_MS => DiskState::Stuck,
            _ => DiskState::Full,
        }
    }

    /// Whether clients must go to other nodes, because the outcome of their requests would never reach the local log.
    pub(crate) fn is_left_behind(&self, world: World) -> bool {
        let mut unstuck = self.pulses.present(world.monotonic_ms, |pulse| pulse.disk != DiskState::Stuck);
        self.disk(world) == DiskState::Stuck && unstuck.next().is_some()
    }

    /// Whether this node cannot respond in time, while another one could.
    pub(crate) fn is_held_up(&self, lags: impl Fn() -> bool, world: World) -> bool {
        let is_better = |other: &Pulse| !other.lags && (lags() || self.fitness.stalls_longer_than(other));
        self.is_left_behind(world) || self.pulses.present(world.monotonic_ms, is_better).next().is_some()
    }

    /// How long a sync takes at most on the disks of a majority of those that are present.
    fn usual_sync_ms(&self, now_ms: u64) -> u64 {
        let mut syncs_ms = Vec::from_iter(self.pulses.syncs_ms(now_ms).chain([self.fitness.sync_ms()]));
        syncs_ms.sort_unstable();
        syncs_ms[syncs_ms.len() / 2]
    }

    /// Whether a disk that syncs in this time is clearly slower than those of most members.
    pub(crate) fn is_slower_than_most(&self, sync_ms: u64, now_ms: u64) -> bool {
        is_slower(sync_ms, self.usual_sync_ms(now_ms))
    }

    /// How long the slowest voter that this node needs for a quorum takes for a sync. 0: too few are present.
    pub(crate) fn quorum_sync_ms(&self, raft: &RaftNode, now_ms: u64) -> u64 {
        let suffices = |most_ms: &u64| {
            raft.is_quorum(
                self.pulses.present(now_ms, |other| other.sync_ms <= *most_ms).chain([raft.node()]),
            )
        };
        self.pulses.syncs_ms(now_ms).filter(suffices).min().unwrap_or(0)
    }

    /// Assesses disk and clock at a tick, and returns the nodes that are clearly fitter to lead.
    pub(crate) fn find_fitter(&mut self, hung_ms: u64, world: World) -> Vec<NodeId> {
        let (disk, now_ms) = (self.disk(world), world.monotonic_ms);
        self.fitness.look(hung_ms, self.usual_sync_ms(now_ms), self.pulses.is_clock_off(world), now_ms);
        self.pulses.present(now_ms, |other| self.fitness.gives_way_to(other, disk, now_ms)).collect()
    }

    /// Whether a pulse is due, by time or because the state of the disk changed. It then counts as sent.
    pub(crate) fn take_pulse_turn(&mut self, world: World) -> bool {
        self.pulses.take_turn((self.disk(world), self.fitness.hangs()), world.monotonic_ms)
    }

    /// Before a periodic pulse: forgets nodes that are no longer `members`, and records whether this node lags.
    pub(crate) fn review(&mut self, members: &[NodeId], lags: impl FnOnce(&Pulses) -> bool) {
        self.pulses.keep(members);
        let lags = lags(&self.pulses);
        match (mem::replace(&mut self.lags, lags), lags) {
            (false, true) => tracing::warn!("is far behind a leader, is not heard by one, or gets no bodies"),
            (true, false) => tracing::info!("keeps up again"),
            _ => {}
        }
    }

    /// Whether to tell the others that this node lags. One that hears nobody cannot know how far behind it is.
    pub(crate) fn reports_lag(&self, now_ms: u64) -> bool {
        self.lags || self.pulses.present(now_ms, |_| true).next().is_none()
    }

    /// Records corruption. The others hear of it at once, or a transferee could transfer leadership back.
    pub(crate) fn found_corruption(&mut self, error: StoreError, now_ms: u64) {
        self.pulses.hasten();
        self.finding.get_or_insert(Finding { error, found_ms: now_ms });
    }

    /// Whether this node may be about to give up its data.
    pub(crate) fn awaits_verdict(&self) -> bool {
        self.finding.is_some()
    }

    /// Fails with the recorded corruption if the others can replace this node's data. Otherwise they need its vote, and it goes on.
    ///
    /// They must have a quorum from the finding until a while later. Corruption often shows just when another node has failed and still
    /// seems present, is being evicted and goes on for some seconds, or has found corruption too.
    pub(crate) fn judge_corruption(
        &mut self,
        now_ms: u64,
        is_quorum: impl Fn(Vec<NodeId>, &Pulses) -> bool,
    ) -> Result<(), StoreError> {
        let Some(Finding { error, found_ms }) = self.finding.take() else { return Ok(()) };
        let (pulses, from_ms) = (&self.pulses, found_ms + DAMAGE_PAUSE_MS);
        if is_quorum(pulses.reliable_after(from_ms).collect(), pulses) {
            return Err(error);
        }
        if now_ms < from_ms + PRESENT_MS && is_quorum(pulses.hearing(now_ms).collect(), pulses) {
            self.finding = Some(Finding { error, found_ms });
            return Ok(());
        }
        tracing::error!(
            "{error}: this broker goes on, because the others have no majority without it; see \
             docs/cluster.md#damaged-data"
        );
        Ok(())
    }

    #[cfg(test)]
    pub(crate) fn stuck_ms(&self) -> Option<u64> {
        self.stuck_ms
    }
}
