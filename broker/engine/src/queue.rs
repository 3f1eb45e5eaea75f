//! One queue on one shard: its lanes, whose turn it is, what is due, and the rules of a message's life.
//!
//! `ready` orders the lanes that have messages, as `ready.rs` says. Each priority has a lane of its own. A group that has as many in flight
//! as its queue allows is not in `ready`. Where there is such a limit, each group has its shard, as in a FIFO queue.
//!
//! A changed attribute holds for every message at once, except for delays and leases that have begun. A parked message stays parked. A
//! wait for a retry can get shorter, never longer.

mod ages;
mod attempts;
mod behind;
mod browse;
mod carried;
mod complete_and_send;
mod delete;
mod demand;
mod disposition;
mod due;
mod kept;
mod lanes;
mod ledger;
mod operate;
mod pack;
mod rate;
mod ready;
mod receive;
mod redrive;
mod remains;
mod rows;
mod salvage;
mod schedules;
mod send;
mod stored_bytes;
mod tables;
mod take;
mod trash;
mod trash_lanes;
mod visibility;
mod waiting;
mod watermarks;
mod work;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::attributes::{DeadLetterPolicy, QueueAttributes, QueueId, QueueKind};
use crate::catalogue::{Redrive, Rewind};
use crate::chunk::{ChunkKey, NamedPages};
use crate::deduplication::Deduplication;
use crate::faults::{self, Fault};
use crate::lane::{Head, Lane};
use crate::ledger::{Ledger, Removals};
use crate::limits::{LANES_TOUCHED_MAX, OUT_MAX, PRIORITY_MAX, RECEIVES_IN_FRONT};
use crate::memory::{DELAY_BYTES, RECORD_BYTES, RECORD_TABLES_BYTES, TIMER_BYTES};
use crate::message::{BodyRef, DEFAULT_LANE, LaneId, QueueEpoch, Slot};
use crate::outcome::{Effects, Totals};
use crate::rate::TokenBucket;
use crate::retention::RetentionFloor;
use crate::row::Dirty;
use crate::shard::Sizes;
use crate::trace::QueueTrace;
use crate::version::EngineVersion;

use attempts::Attempt;
use carried::CarriedLeases;
use lanes::Lanes;
use ready::ReadyKey;
use redrive::Task;
pub(crate) use rows::{Standing, capture_contents};
use schedules::Schedules;
pub(crate) use send::Load;
pub(crate) use tables::relist;
pub(crate) use take::Found;
use trash::Hidden;
use watermarks::Watermarks;
use work::Work;

pub use demand::Demand;
pub use redrive::RedriveProgress;
pub use trash_lanes::{TrashLanes, TrashSegment};

/// Where a standard queue keeps its delayed messages that have no group and no priority. One stays here after its delay only if
/// it needs a timer for its time to live, and cannot have one in [`AGAIN_LANE`].
const DELAYED_LANE: LaneId = LaneId(1);
/// Where a standard queue puts messages that wait again, in the order in which their delays and leases ended. They cost as
/// little there as those that were never touched. It is the last lane, so that a walk never misses one that moves there.
const AGAIN_LANE: LaneId = LaneId(u64::MAX);

/// The lane of a standard queue for messages of a priority and without a group. They stay in it to their end.
const fn priority_lane(priority: u8) -> LaneId {
    LaneId(AGAIN_LANE.0 - priority as u64)
}

/// The priority of the messages of a lane.
pub(crate) fn priority_of(id: LaneId) -> u8 {
    u8::try_from(AGAIN_LANE.0 - id.0).ok().filter(|priority| *priority <= PRIORITY_MAX).unwrap_or(0)
}

/// A message on its way to another queue of the same shard.
#[derive(Clone, Debug)]
pub(crate) struct Move {
    pub(crate) source: QueueId,
    pub(crate) target: QueueId,
    pub(crate) group: Option<Box<str>>,
    pub(crate) priority: u8,
    pub(crate) slot: Slot,
    pub(crate) cause: Cause,
}

/// Why a message goes to another queue. On the way back it begins a new life.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// Its queue gave it up.
    DeadLetter,
    /// An operator sends this one back.
    RedriveOne,
    /// A redrive of the whole queue sends it back, perhaps only if the dead letters of the target still come to this queue.
    RedriveAll { to_sources_only: bool },
    /// It returns from the trash, with its past. None: it is ready.
    Undo(Option<Hidden>),
}

/// What a receive would get first, for the choice between shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Next {
    /// How urgent it is: 0 comes first, which is what a rewind brought back. The priorities follow.
    pub rank: u8,
    /// The leases of its group on this shard. Messages without a group count as one group. 0 before engine version 6.
    pub leases: u32,
    /// Whether the queue has message groups on this shard. If it has none on any, `leases` must not decide between shards.
    pub has_groups: bool,
    /// About when it was sent, milliseconds since 1970.
    pub sent_ms: u64,
    /// Whether its age must not decide between shards: the queue has message groups or other lanes that take turns here, or the
    /// message has failed often.
    pub takes_turns: bool,
}

/// Where a lane of a standard queue stands by its priority.
fn rank_of(id: LaneId) -> u8 {
    1 + PRIORITY_MAX - priority_of(id)
}

/// What an operation reads and changes beside the queue itself.
#[derive(Debug)]
pub(crate) struct Context<'a> {
    pub(crate) stamp_ms: u64,
    pub(crate) engine: &'a EngineVersion,
    pub(crate) pages: NamedPages<'a>,
    pub(crate) effects: &'a mut Effects,
    pub(crate) dirty: &'a mut Dirty,
    pub(crate) moves: &'a mut Vec<Move>,
    /// The removals of all queues of the shard.
    pub(crate) removals: &'a mut Removals,
    pub(crate) trace: QueueTrace<'a>,
    /// Drops, moves and timers that this operation may still do.
    pub(crate) steps: usize,
    /// Whether the shard has so much state in memory that nothing may be added which does not end by itself.
    pub(crate) is_crowded: bool,
    /// For how long a message is kept that expires or is discarded now. 0: not at all, as before engine version 6.
    pub(crate) trash_seconds: u32,
    /// The first body that counts toward the stored bytes of its queue; None: none does.
    pub(crate) counted_from: Option<BodyRef>,
}

#[derive(Clone, Debug)]
pub(crate) struct Queue {
    pub(crate) epoch: QueueEpoch,
    pub(crate) attributes: QueueAttributes,
    lanes: Lanes,
    next_lane: u64,
    next_ticket: u64,
    /// Whether the shard has the dead-letter queue.
    has_dead_letter_queue: bool,
    /// Lanes that have something to hand out, in the order in which they are served.
    ready: BTreeSet<ReadyKey>,
    /// When delays and leases end, and when messages that came back are too old. Packed delays have only the earliest of each chunk here.
    timers: BTreeSet<(u64, LaneId, u64)>,
    /// When the oldest untouched message of each lane is too old.
    age_timers: BTreeSet<(u64, LaneId)>,
    /// Lanes from which a redrive can take something now.
    leaving: BTreeSet<LaneId>,
    /// Stamp of the first message of each lane that holds any.
    oldest: BTreeSet<(u64, LaneId)>,
    /// Stamp of the oldest message in the runs of each lane that has any.
    oldest_behind: BTreeSet<(u64, LaneId)>,
    /// Lanes of deleted messages that a rewind can bring back, by the start of their spans, which do not overlap.
    segments: BTreeMap<u64, LaneId>,
    /// Lanes of messages that a rewind brought back.
    rewound: BTreeSet<LaneId>,
    /// Lanes of messages that have expired or were discarded, the oldest first.
    trash: BTreeSet<LaneId>,
    /// Whether engine version 6 is in force. It has trash lanes, due times and rates, and orders groups by their leases.
    pub(crate) is_at_version_6: bool,
    /// What limits the rate of receives.
    bucket: TokenBucket,
    /// Number of the latest rewind that was done.
    rewinds_done: u64,
    redrive: Task,
    /// Where all its messages go. Only an epoch in the trash has one.
    returns_to: Option<QueueId>,
    carried: CarriedLeases,
    deduplication: Deduplication,
    pub(crate) watermarks: Watermarks,
    pub(crate) schedules: Schedules,
    ledger: Ledger,
    floor: RetentionFloor,
    /// Its own retention in seconds, while `attributes` have the longer one of dead copies. Only engine version 5 notes it.
    own_retention: Option<u32>,
    /// Receives that can be repeated, about the oldest first.
    attempts: VecDeque<Attempt>,
    rewindable: u64,
    trashed: u64,
    stored: u64,
    in_flight: u64,
    /// Those of them that receivers have: the others wait for their retry.
    leased: u32,
    /// Those of the leased ones that have no group.
    leased_without_group: u32,
    delayed: u64,
    records: usize,
    /// Those of the records that stand for holes.
    holes: usize,
    stored_bytes: u64,
    /// The sum of [`Lane::memory_bytes`].
    group_bytes: usize,
    /// The entry of this queue in the shard's table of what is due next.
    pub(crate) registered_due_ms: Option<u64>,
    /// Its entry in the shard's table of the epochs that return.
    pub(crate) registered_target: Option<QueueId>,
    pub(crate) totals: Totals,
    /// What this replica applied while its shard did not count.
    pub(crate) uncounted: Totals,
    /// How long consumers take, where some are late.
    work: Option<Box<Work>>,
}

impl Queue {
    pub(crate) fn new(epoch: QueueEpoch, attributes: QueueAttributes) -> Self {
        Self {
            epoch,
            attributes,
            lanes: Lanes::from_iter([(DEFAULT_LANE, Lane::default())]),
            next_lane: DELAYED_LANE.0 + 1,
            next_ticket: 0,
            has_dead_letter_queue: false,
            ready: BTreeSet::new(),
            timers: BTreeSet::new(),
            age_timers: BTreeSet::new(),
            leaving: BTreeSet::new(),
            oldest: BTreeSet::new(),
            oldest_behind: BTreeSet::new(),
            segments: BTreeMap::new(),
            rewound: BTreeSet::new(),
            trash: BTreeSet::new(),
            is_at_version_6: false,
            bucket: TokenBucket::default(),
            rewinds_done: 0,
            redrive: Task::default(),
            returns_to: None,
            carried: CarriedLeases::default(),
            deduplication: Deduplication::default(),
            watermarks: Watermarks::default(),
            schedules: Schedules::default(),
            ledger: Ledger::default(),
            floor: RetentionFloor::default(),
            own_retention: None,
            attempts: VecDeque::new(),
            rewindable: 0,
            trashed: 0,
            stored: 0,
            in_flight: 0,
            leased: 0,
            leased_without_group: 0,
            delayed: 0,
            records: 0,
            holes: 0,
            stored_bytes: 0,
            group_bytes: 0,
            registered_due_ms: None,
            registered_target: None,
            totals: Totals::default(),
            uncounted: Totals::default(),
            work: None,
        }
    }

    /// Goes on with what was counted before a purge.
    pub(crate) fn inherit(&mut self, purged: &Self) {
        (self.totals, self.uncounted, self.redrive) = (purged.totals, purged.uncounted, purged.redrive);
        self.watermarks.clone_from(&purged.watermarks);
        if self.receive_rate() == purged.receive_rate() {
            self.bucket = purged.bucket;
        }
        if !faults::is_active(Fault::PurgeForgetsCounts) {
            self.ledger = purged.ledger;
        }
        if !faults::is_active(Fault::PurgeForgetsWatermark) {
            self.schedules.clone_from(&purged.schedules);
        }
    }

    /// Takes rewinds and redrives as done: they were of what was there before.
    pub(crate) fn pass_orders(&mut self, rewinds: &[Rewind], redrive: Option<&Redrive>) {
        self.rewinds_done = rewinds.last().map_or(0, |latest| latest.number);
        self.redrive = self.redrive.passed(redrive.map_or(0, |latest| latest.number));
    }

    pub(crate) fn is_fifo(&self) -> bool {
        matches!(self.attributes.kind, QueueKind::Fifo { .. })
    }

    /// Whether a lane of this number is there, or was.
    fn is_lane(&self, id: LaneId) -> bool {
        id.0 < self.next_lane || id >= priority_lane(PRIORITY_MAX)
    }

    /// The dead-letter queue, whether or not the shard has it.
    pub(crate) fn dead_letter_queue(&self) -> Option<QueueId> {
        self.attributes.dead_letter.map(|policy| policy.queue)
    }

    /// Where undeliverable messages go; None also as long as the shard does not know that queue: until it does, they stay.
    fn dead_letter_policy(&self) -> Option<DeadLetterPolicy> {
        self.attributes.dead_letter.filter(|_| self.has_dead_letter_queue)
    }

    /// Messages that are stored, and of those the ones in flight and delayed.
    pub(crate) fn counts(&self) -> (u64, u64, u64) {
        (self.stored, self.in_flight, self.delayed)
    }

    /// Messages that are neither in flight nor delayed.
    pub(crate) fn active(&self) -> u64 {
        self.stored - self.in_flight - self.delayed
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.stored == 0
    }

    /// What it adds to the memory of its shard.
    pub(crate) fn sizes(&self) -> Sizes {
        let received = self.records - self.delayed as usize;
        let delay_timers = self.timers.len().saturating_sub(received - self.holes);
        let sent_memory_bytes = self.group_bytes
            + self.delayed as usize * DELAY_BYTES
            + delay_timers * TIMER_BYTES
            + self.deduplication.memory_bytes();
        Sizes {
            records: self.records,
            hidden: (self.in_flight + self.delayed) as usize,
            delayed: self.delayed as usize,
            holes: self.holes,
            lanes: self.lanes.len(),
            deduplication_ids: self.deduplication.len(),
            removed_queues: 0,
            memory_bytes: sent_memory_bytes
                + received * (RECORD_BYTES + TIMER_BYTES)
                + received.min(self.lanes.groups()) * RECORD_TABLES_BYTES,
            sent_memory_bytes,
        }
    }

    /// What a receive at `stamp_ms` would get first, except for messages that turn out too old; None: there is nothing.
    pub(crate) fn next(&self, stamp_ms: u64) -> Option<Next> {
        if self.attributes.settings.paused {
            return None;
        }
        let (id, head) =
            if let Some(ReadyKey { lane: id, .. }) = self.ready.first().filter(|_| self.room() > 0) {
                (id, self.lanes.get(id)?.head(self.is_fifo(), 0))
            } else {
                let (_, id, sequence) = self.timers.first().filter(|(due_ms, ..)| *due_ms <= stamp_ms)?;
                (id, Head::Returned(*sequence))
            };
        let lane = self.lanes.get(id)?;
        let record = if let Head::Returned(sequence) = head { lane.records.get(sequence) } else { None };
        // A lease that has ended makes its lane go first only if the message is not parked then.
        let is_rewound = self.rewound.contains(id) && record.is_none_or(|record| !self.parks(&record));
        let is_first = self.is_fifo() || lane.goes_first() || is_rewound;
        let rank = if is_first { 0 } else { rank_of(*id) };
        let mut ranks = self.ready.iter().map(|key| key.rank);
        let has_equal_lanes = ranks.next().is_some_and(|first| first > 0 && ranks.next() == Some(first));
        let has_failed = record.is_some_and(|record| record.generation >= RECEIVES_IN_FRONT);
        Some(Next {
            rank,
            leases: self.leases_of(lane),
            has_groups: self.lanes.groups() > 0,
            sent_ms: record.map_or(lane.fresh_sent_ms, |record| record.slot.sent_ms),
            takes_turns: self.lanes.groups() > 0 || has_equal_lanes || has_failed,
        })
    }

    /// See [`crate::shard::Shard::rank_after`].
    pub(crate) fn rank_after(&self, mut taken: u64) -> u8 {
        if self.is_fifo() {
            return 0;
        }
        let lowest = rank_of(DEFAULT_LANE);
        for key in self.ready.iter().take_while(|key| key.rank < lowest) {
            let lane = &self.lanes[&key.lane];
            match taken.checked_sub(lane.untouched() + (lane.returned() + lane.parked()) as u64) {
                Some(left) => taken = left,
                None => return key.rank,
            }
        }
        lowest
    }

    /// See [`crate::shard::Shard::available`].
    pub(crate) fn available(&self, receives: u64) -> u64 {
        let active = self.active().min(self.room());
        let lanes = self.ready.len() as u64;
        match self.attributes.group_limit() {
            _ if self.is_fifo() && lanes <= receives => 0,
            Some(limit) if !self.has_ready_without_group() => active.min(lanes.saturating_mul(limit.into())),
            _ => active,
        }
    }

    /// Whether a standard queue has messages ready that have no group.
    fn has_ready_without_group(&self) -> bool {
        !self.rewound.is_empty() || self.lanes_without_group().any(|(_, lane)| lane.listing.rank.is_some())
    }

    /// Whether a delay or a lease, or the time of a message that came back, has ended and waits to be handled.
    pub(crate) fn has_due_timer(&self, stamp_ms: u64) -> bool {
        self.timers.first().is_some_and(|(due_ms, ..)| *due_ms <= stamp_ms)
    }

    /// How many more messages receivers may have.
    pub(crate) fn room(&self) -> u64 {
        if self.attributes.settings.paused {
            return 0;
        }
        let leases = self.attributes.settings.max_in_flight.saturating_sub(self.leased);
        u64::from(leases).min((OUT_MAX as u64).saturating_sub(self.in_flight))
    }

    pub(crate) fn leased(&self) -> u32 {
        self.leased
    }

    /// See [`crate::shard::Shard::is_at_flight_limit`].
    pub(crate) fn is_at_flight_limit(&self) -> bool {
        !self.is_fifo() && !self.attributes.settings.paused && self.room() == 0 && !self.ready.is_empty()
    }

    /// Whether the message group of a lane has fewer messages out than it may.
    fn may_lease(&self, lane: &Lane) -> bool {
        let limit = self.attributes.group_limit().filter(|_| lane.group.is_some());
        limit.is_none_or(|limit| lane.records.leased() < limit) || faults::is_active(Fault::GroupUnlimited)
    }

    /// Whether the default lane of a FIFO relay waits for other lanes, whose messages are older.
    fn holds_default_lane(&self) -> bool {
        self.attributes.is_relay && self.is_fifo() && self.lanes.groups() > 0
    }

    /// Whether others may be handed out because a message is not out any more.
    fn locks_groups(&self) -> bool {
        self.is_fifo() || self.attributes.group_limit().is_some()
    }

    /// See [`crate::shard::Counts::oldest_ms`].
    pub(crate) fn oldest_ms(&self) -> Option<u64> {
        self.oldest.first().into_iter().chain(self.oldest_behind.first()).map(|(sent_ms, _)| *sent_ms).min()
    }

    /// See [`crate::shard::Shard::oldest_in_line_ms`].
    pub(crate) fn oldest_in_line_ms(&self) -> Option<u64> {
        self.oldest.first().map(|(sent_ms, _)| *sent_ms)
    }

    /// When something is due next.
    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        let timer = self.timers.first().map(|timer| timer.0);
        let age = self.age_timers.first().map(|timer| timer.0);
        let redrive =
            (!self.leaving.is_empty() || self.redrive.has_unmarked()).then(|| self.redrive.due_ms());
        [timer, age, redrive, self.deduplication.next_due_ms()].into_iter().flatten().min()
    }

    /// The chunk pages that a receive of `max` messages may touch.
    pub(crate) fn receive_pages(&self, max: u16) -> Vec<ChunkKey> {
        let lanes = usize::from(max).min(LANES_TOUCHED_MAX);
        self.ready.iter().take(lanes).flat_map(|key| self.lane_pages(key.lane)).collect()
    }

    /// The chunk pages at the head of a lane.
    pub(crate) fn lane_pages(&self, id: LaneId) -> impl Iterator<Item = ChunkKey> {
        let numbers = self.lanes.get(&id).map_or(0..0, |lane| lane.chunk_numbers());
        numbers.take(2).map(move |number| ChunkKey { queue: self.epoch, lane: id, number })
    }
}
