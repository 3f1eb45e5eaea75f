//! A node: its disk, its clock, and the process that runs on it, or does not.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cmq_engine::attributes::QueueId;
use cmq_engine::shard::Counts;
use cmq_replication::bodies::ColdRead;
use cmq_replication::driver::Driver;
use cmq_replication::{GroupId, Input, NodeId};
use fastrand::Rng;

use super::pacing::Meter;
use super::upgrade::first_engine;
use crate::disk::SimDisk;
use crate::history::{EPOCH_MS, OperationId};
use crate::plan::{Plan, member};

/// How the next turn of a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Doom {
    /// Power fails while the batch is being written.
    TornWrite,
    /// Power fails while the output is being carried out.
    MidTurn,
    /// The write fails for lack of room.
    OutOfSpace,
}

/// A running process.
pub(super) struct Process {
    /// Tells processes of a node apart.
    pub(super) number: u64,
    pub(super) driver: Driver<OperationId>,
    pub(super) inbox: Vec<Input<OperationId>>,
    /// Cold reads, each with the time of its end.
    pub(super) reads: Vec<(u64, ColdRead)>,
    /// When its latest cold read ended.
    pub(super) read_ended_us: u64,
    /// The newest batch that its disk has completed.
    pub(super) completed: u64,
    /// Batches that are written and wait for an earlier one, and whether each is synced.
    pub(super) written: BTreeMap<u64, bool>,
    pub(super) meter: Meter,
    /// Requests that it has not answered.
    pub(super) pending: BTreeSet<OperationId>,
    /// Receives that wait though they could be served, and since when.
    pub(super) overdue: BTreeMap<OperationId, u64>,
    /// When its monotonic clock showed `monotonic_base_ms`.
    pub(super) started_us: u64,
    pub(super) monotonic_base_ms: u64,
    /// When its last turn was.
    pub(super) turned_us: u64,
    /// When its next turn is.
    pub(super) turn_us: Option<u64>,
    pub(super) paused_until_us: u64,
    pub(super) is_stopping: bool,
    /// Turns in a row in which nothing came in or went out, each less than a tick after the one before.
    pub(super) idle_turns: u32,
    pub(super) doom: Option<Doom>,
    /// Applied index and state hash of each group that were last compared with those of the others.
    pub(super) compared: Vec<Option<(u64, u64)>>,
}

/// What runs on a node.
pub(super) enum Running {
    /// A process.
    Yes(Box<Process>),
    /// Nothing for now.
    No,
    /// Nothing, because the replica's data cannot be trusted: it asks the others for theirs.
    Out,
}

/// A node.
pub(super) struct Node {
    /// The machine.
    pub(super) id: NodeId,
    /// The number that it has as a member; another one with each volume.
    pub(super) number: NodeId,
    /// Number of its volume.
    pub(super) volume: u128,
    /// The number that the volume gets when its data cannot be trusted.
    pub(super) next_volume: u128,
    /// Whether it got an empty volume, and does not have all data yet.
    pub(super) is_new: bool,
    /// Whether it belongs to the broker, or did until a moment ago.
    pub(super) is_invited: bool,
    pub(super) disk: Arc<SimDisk>,
    pub(super) running: Running,
    /// What its wall clock is ahead, milliseconds.
    pub(super) skew_ms: i64,
    /// Extra time that a sync takes, microseconds.
    pub(super) sync_delay_us: u64,
    /// Extra time that every write takes, microseconds.
    pub(super) write_delay_us: u64,
    /// Before this time no write comes to its end.
    pub(super) hangs_until_us: u64,
    /// Before this time no process starts.
    pub(super) down_until_us: u64,
    pub(super) has_room: bool,
    /// From when on a disk without room is on its last reserve.
    pub(super) last_reserve_us: u64,
    /// Whether writes fail for lack of room.
    pub(super) is_full: bool,
    /// Whether something was done to it that makes its data useless.
    pub(super) is_marked: bool,
    /// Whether its state counts as another one than that of the others.
    pub(super) is_odd: bool,
    /// The newest engine version that its program knows, and the newest that one of its programs ever knew.
    pub(super) engine: u32,
    pub(super) newest_engine: u32,
    pub(super) side_file_us: u64,
    pub(super) processes: u64,
}

impl Node {
    pub(super) fn new(id: NodeId, plan: &Plan, rng: &mut Rng) -> Self {
        let skew_ms = plan.skew_ms as i64;
        Self {
            id,
            number: id,
            volume: member(id, 0).volume,
            next_volume: 0,
            is_new: false,
            is_invited: id <= plan.replicas,
            disk: Arc::default(),
            running: Running::No,
            skew_ms: rng.i64(-skew_ms..=skew_ms),
            sync_delay_us: 0,
            write_delay_us: 0,
            hangs_until_us: 0,
            down_until_us: 0,
            has_room: true,
            last_reserve_us: 0,
            is_full: false,
            is_marked: false,
            is_odd: false,
            engine: first_engine(id, plan),
            newest_engine: first_engine(id, plan),
            side_file_us: 0,
            processes: 0,
        }
    }

    pub(super) fn process(&mut self) -> Option<&mut Process> {
        match &mut self.running {
            Running::Yes(process) => Some(process),
            Running::No | Running::Out => None,
        }
    }

    pub(super) fn driver(&self) -> Option<&Driver<OperationId>> {
        match &self.running {
            Running::Yes(process) => Some(&process.driver),
            Running::No | Running::Out => None,
        }
    }

    pub(super) fn is_running(&self) -> bool {
        matches!(self.running, Running::Yes(_))
    }

    pub(super) fn is_out(&self) -> bool {
        matches!(self.running, Running::Out)
    }

    pub(super) fn is_process(&self, number: u64) -> bool {
        matches!(&self.running, Running::Yes(process) if process.number == number)
    }

    pub(super) fn serves(&self, group: GroupId) -> bool {
        matches!(&self.running, Running::Yes(process) if process.driver.serves(group))
    }

    /// What it knows of a queue; nothing while no process runs.
    pub(super) fn counts(&self, queue: QueueId) -> Counts {
        self.driver().map(|driver| driver.counts(queue)).unwrap_or_default()
    }

    /// For whoever reads a finding.
    pub(super) fn describe(&self) -> String {
        match &self.running {
            Running::Yes(process) => format!("node {}: {:?}", self.id, process.driver),
            Running::No => format!("node {} does not run", self.id),
            Running::Out => format!("node {} is out", self.id),
        }
    }

    pub(super) fn wall_ms(&self, now_us: u64) -> u64 {
        (EPOCH_MS + now_us / 1_000).saturating_add_signed(self.skew_ms)
    }
}

impl Process {
    pub(super) fn monotonic_us(&self, now_us: u64) -> u64 {
        1_000 * self.monotonic_base_ms + now_us - self.started_us
    }

    pub(super) fn monotonic_ms(&self, now_us: u64) -> u64 {
        self.monotonic_us(now_us) / 1_000
    }

    /// The virtual time at which the monotonic clock shows `monotonic_us`.
    pub(super) fn time_of(&self, monotonic_us: u64) -> u64 {
        self.started_us + monotonic_us.saturating_sub(1_000 * self.monotonic_base_ms)
    }
}
