//! What a seed decides before anything happens: the size of things, how bad the network is, how long the clocks differ.

use std::num::NonZeroU32;

use cmq_engine::catalogue::Member;
use cmq_engine::faults::{self, Fault};
use cmq_replication::NodeId;
use cmq_replication::driver::{Config, KEPT_LOG_BYTES_MAX};
use fastrand::Rng;

use crate::tally::Blow;

/// One seed in so many has many more clients than the others. A run of it takes ten times as long, and has twenty times the
/// operations.
const BUSY_SEEDS: u64 = 16;
/// Shards at the end of a run in which they grow.
const SHARDS_MAX: u16 = 4;
/// Kinds of faults in a run at least.
const KINDS_MIN: usize = 2;

/// What may keep a node away.
const ABSENCES: &[Blow] =
    &[Blow::Kill, Blow::PowerCut, Blow::Pause, Blow::HungSync, Blow::Partition, Blow::AsymmetricPartition];

/// One link between two nodes, in one direction.
#[derive(Clone, Copy, Debug)]
pub struct Link {
    /// Least and greatest delay, microseconds.
    pub delay_us: (u64, u64),
    /// Share of messages that get lost.
    pub loss: f64,
    /// Share of messages that arrive twice.
    pub duplicate: f64,
    /// Whether messages of a pair of nodes arrive in the order in which they were sent.
    pub keeps_order: bool,
}

/// The limit of operations that each volume has.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IopsLimit {
    pub(crate) iops: NonZeroU32,
    /// Whether the brokers are told of it.
    pub(crate) is_declared: bool,
}

/// Everything that is fixed for a run.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The seed that all of it comes from.
    pub seed: u64,
    /// Nodes that the broker is founded with; all of them vote.
    pub replicas: u64,
    /// Machines that there are. Where they are more than nodes, members come, go, and lose their volumes.
    pub machines: u64,
    /// Shards that the broker may grow to.
    pub shards: u16,
    /// Operations that must be answered for certain.
    pub operations: u64,
    /// Faults at least. When they are done, further ones are rare, so that a broker which one replica has left gets its
    /// work done.
    pub faults: u64,
    /// Clients that work at the same time, each with one operation.
    pub clients: usize,
    /// Whether some batches have hundreds of messages, so that backlogs fill whole chunks.
    pub has_bulk: bool,
    /// Whether operators send dead letters back. What they do is harder to foretell, so most runs go without.
    pub has_redrives: bool,
    /// Time that a client rests between two operations at most, microseconds.
    pub rest_us: u64,
    /// How far a wall clock is from the true time at most, milliseconds. A jump may move it from one end to the other.
    pub skew_ms: u64,
    /// The network in its ordinary state.
    pub link: Link,
    /// Least and greatest time of a sync, microseconds.
    pub sync_us: (u64, u64),
    /// The kinds of faults: some of all, for what one kind does shows best where others do not cover it.
    pub blows: Vec<Blow>,
    /// Mean time between two faults, microseconds.
    pub fault_us: u64,
    /// A time of silence in the middle, milliseconds: long enough for windows to pass.
    pub silence_ms: Option<u64>,
    /// Whether nodes are upgraded in the middle, and sometimes set back, to programs of two engine versions.
    pub has_upgrade: bool,
    /// What keeps one node away for 10 seconds, while all others are well.
    pub absence: Option<Blow>,
    /// Whether a node starts on an older copy of its volume.
    pub has_rollback: bool,
    /// Whether a few messages reach the thresholds of the engine.
    pub is_scaled_down: bool,
    /// What the driver is told, except for the node.
    pub config: Config,
}

impl Plan {
    /// Draws a plan.
    pub fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let shards = rng.u16(1..=3);
        let slowest_us = *pick(&mut rng, &[500, 2_000, 10_000, 40_000]);
        let bad = rng.u8(..4) == 0;
        let link = Link {
            delay_us: (100, slowest_us),
            loss: if bad { 0.02 } else { 0.001 },
            duplicate: if bad { 0.02 } else { 0.001 },
            keeps_order: rng.bool(),
        };
        let is_silent = rng.u8(..4) == 0;
        let faults = rng.u64(3..=60);
        // Alone is how a laptop runs it: the same code, with a quorum of one.
        let replicas = if rng.u8(..8) == 0 { 1 } else { 3 };
        let machines = if rng.u8(..4) == 0 { *pick(&mut rng, &[5, 5, 5, 9]) } else { replicas };
        let mut blows = draw_blows(replicas, &mut rng);
        if machines > replicas {
            // One loss at a time: volumes get lost by order.
            blows.retain(|kind| !matches!(kind, Blow::LostSynced | Blow::DamagedPage | Blow::WrongState));
        }
        let mut config = Config {
            founders: (1..=replicas).collect(),
            members: (1..=replicas).map(|machine| member(machine, 0)).collect(),
            body_bytes: *pick(&mut rng, &[0, 2_000, 1 << 20, 1 << 20]),
            page_bytes: *pick(&mut rng, &[0, 40_000]),
            cached_backlog_max: *pick(&mut rng, &[0, 10, 4_096]),
            log_keep: rng.u64(0..200),
            log_bytes: [3_000, 3_000, 10_000, 100_000, 1 << 30][(seed % 5) as usize],
            checkpoint_interval_ms: *pick(&mut rng, &[20, 200, 1_000]),
            checkpoint_entries: *pick(&mut rng, &[5, 50, 1_000]),
            checkpoint_bytes: *pick(&mut rng, &[10_000, 1 << 20]),
            batch_rows: *pick(&mut rng, &[30, 16_384, 16_384]),
            // Few, so that crashes and snapshots meet queues that are half freed.
            freed_rows: 16,
            snapshot_page_bytes: *pick(&mut rng, &[300, 3_000, 30_000, 1 << 20]),
            calm_ms: *pick(&mut rng, &[500, 5_000]),
            farewell_ms: *pick(&mut rng, &[0, 1_000, 30_000]),
            upgrade_wait_ms: *pick(&mut rng, &[0, 1_000, 5_000]),
            ..Config::standalone(shards, (0, [0; 32]))
        };
        let load = if seed % BUSY_SEEDS == BUSY_SEEDS - 1 { 8 } else { 1 };
        if load > 1 {
            // Snapshots are larger, and each page of one takes the way there and back.
            config.snapshot_page_bytes = config.snapshot_page_bytes.max(30_000);
        }
        let absence = (replicas > 1 && load == 1 && rng.u8(..4) == 0).then(|| *pick(&mut rng, ABSENCES));
        if absence.is_some() {
            // As the product has it. Few entries stay anyway: the others only because somebody lacks them.
            config.log_bytes = KEPT_LOG_BYTES_MAX;
        }
        Self {
            seed,
            shards: if seed.is_multiple_of(3) || machines > replicas { SHARDS_MAX } else { shards },
            operations: load * rng.u64(1_000..1_200),
            faults,
            clients: load as usize * rng.usize(6..=20),
            has_bulk: rng.u8(..3) == 0,
            has_redrives: rng.u8(..4) == 0,
            rest_us: rng.u64(50_000..400_000),
            skew_ms: *pick(&mut rng, &[0, 0, 20, 400]),
            link,
            sync_us: (100, *pick(&mut rng, &[300, 2_000, 8_000])),
            replicas,
            machines,
            blows,
            fault_us: rng.u64(10_000_000..30_000_000) / faults,
            silence_ms: is_silent.then(|| rng.u64(155_000..330_000)),
            has_upgrade: rng.u8(..3) == 0,
            absence,
            is_scaled_down: seed % 4 < 2,
            has_rollback: machines == 3 && load == 1 && rng.u8(..4) == 0,
            config,
        }
    }

    /// The configuration of a process of a node, whose program knows the engine versions up to one.
    pub fn config_of(&self, node: NodeId, engine: u32, rng: &mut Rng) -> Config {
        let entropy = (rng.u128(1..), [rng.u8(..); 32]);
        let mut config =
            Config { node, entropy, engines: 1..=engine, seed: rng.u64(1..), ..self.config.clone() };
        if self.has_little_memory() {
            // Small, and different for each node: replicas must stay alike all the same.
            config.state_bytes = rng.usize(10_000..40_000);
        }
        if faults::is_active(Fault::FoundedTwice) && !config.founders.contains(&node) {
            config.founders = vec![node];
        }
        config
    }

    /// Whether the memory for the state is so small that sends reach its budget.
    pub(crate) fn has_little_memory(&self) -> bool {
        self.seed.is_multiple_of(7)
    }

    /// Whether all nodes begin with an older program.
    pub(crate) fn begins_old(&self) -> bool {
        self.seed.is_multiple_of(3)
    }

    /// Whether the newest engine version is in force from the start.
    pub fn has_newest_engine(&self) -> bool {
        !self.begins_old() && !self.has_upgrade
    }

    /// The `receivesPerSecond` of the queues that have one, in about one run of nine. A bulk needs the highest, or its drain would take long.
    pub fn receive_rate(&self) -> Option<u32> {
        let rate = if self.has_bulk { 50 } else { [2, 5, 10, 25, 50][(self.seed / 8 % 5) as usize] };
        (self.has_newest_engine() && matches!(self.seed % 8, 4 | 5)).then_some(rate)
    }

    /// Whether a commit takes much less than the tenth of a second for which a token bucket has tokens.
    pub(crate) fn has_quick_commits(&self) -> bool {
        let has_good_link = self.link.delay_us.1 <= 2_000 && self.link.loss < 0.01;
        (has_good_link || self.machines == 1) && self.sync_us.1 <= 2_000 && self.iops_limit().is_none()
    }

    /// Whether members come and go.
    pub fn changes_members(&self) -> bool {
        self.machines > self.replicas
    }

    /// Whether disks get slow in the end. The log must be as long as the product's: a snapshot hides which receives reached nobody.
    pub fn has_slow_disks(&self) -> bool {
        self.replicas > 1 && self.config.log_bytes == KEPT_LOG_BYTES_MAX
    }

    pub(crate) fn iops_limit(&self) -> Option<IopsLimit> {
        let (iops, is_declared) = match self.seed % 13 {
            1 if self.seed.is_multiple_of(4) => (20, true),
            1 => (120, true),
            2 => (500, true),
            4 => (120, false),
            _ => return None,
        };
        Some(IopsLimit { iops: NonZeroU32::new(iops)?, is_declared })
    }

    /// Whether the run has what a planted bug needs to show. Other seeds would be spent in vain.
    pub fn may_show(&self, fault: Fault) -> bool {
        let has = |kind| self.replicas > 1 && self.blows.contains(&kind);
        match fault {
            Fault::OutgoingVotersForgotten
            | Fault::SnapshotWithOldMembers
            | Fault::PromotedEarly
            | Fault::JointForEver
            | Fault::LeadBeforeSync
            | Fault::NewShardsOfFounders
            | Fault::WitnessVotes
            | Fault::StrippedTooLong
            | Fault::FilledEarly
            | Fault::FinishedBodiesFetched
            | Fault::FoundedTwice => self.changes_members(),
            Fault::NewShardsUnasked => self.shards > self.config.shards,
            Fault::HungLeaderStays => self.absence == Some(Blow::HungSync),
            Fault::LogCutShort => self.absence.is_some(),
            Fault::LeadUnconfirmed => self.absence == Some(Blow::Pause),
            Fault::VoteAfterLostDisk => has(Blow::LostSynced),
            Fault::TailIgnored => self.has_rollback,
            Fault::OneWordStops => has(Blow::WrongState),
            Fault::EngineRaisedEarly | Fault::EngineForgotten => self.has_upgrade,
            Fault::RedriveLoses | Fault::RedrivesForgotten => self.has_redrives,
            Fault::LeasesIgnored | Fault::DelayCountsAsWaiting => self.has_newest_engine(),
            Fault::RateIgnored => self.receive_rate().is_some(),
            _ => true,
        }
    }
}

/// A machine as a member, with one of the volumes that it had.
pub(crate) fn member(machine: u64, volume: u64) -> Member {
    Member {
        slot: machine as u8,
        volume: u128::from(machine) << 64 | u128::from(volume),
        address: "".into(),
        zone: machine.div_ceil(3).to_string().into(),
    }
}

/// Some kinds of faults, often few, among them some that can happen again and again.
fn draw_blows(replicas: u64, rng: &mut Rng) -> Vec<Blow> {
    let is_limited = |kind: &Blow| {
        let is_of_data = matches!(kind, Blow::LostSynced | Blow::DamagedPage | Blow::WrongState);
        is_of_data || matches!(kind, Blow::ClockForward | Blow::ClockBackward)
    };
    let (mut limited, mut blows): (Vec<Blow>, Vec<Blow>) =
        Blow::ALL.iter().partition(|kind| is_limited(kind));
    if replicas == 1 {
        blows.retain(|kind| !kind.needs_peers());
        limited.retain(|kind| !kind.needs_peers());
    }
    rng.shuffle(&mut blows);
    let most = rng.usize(KINDS_MIN..=blows.len());
    blows.truncate(rng.usize(KINDS_MIN..=most));
    limited.retain(|_| rng.bool());
    blows.extend(limited);
    blows
}

/// One of some values.
pub(crate) fn pick<'a, T>(rng: &mut Rng, from: &'a [T]) -> &'a T {
    &from[rng.usize(..from.len())]
}
