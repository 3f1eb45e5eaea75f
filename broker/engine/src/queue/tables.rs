//! The tables over all lanes of a queue, which follow from the lanes and are kept in line with them.

use std::collections::BTreeSet;

use super::{Queue, rank_of};
use crate::attributes::QueueAttributes;
use crate::faults::{self, Fault};
use crate::lane::{Lane, LaneKind, Listing, OptionalStamp, State};
use crate::message::{DEFAULT_LANE, LaneId};
use crate::queue::Context;
use crate::rate::TokenBucket;
use crate::row::RowKey;

impl Queue {
    /// Brings the tables in line with a lane that was touched. One without messages ends.
    pub(super) fn settle(&mut self, id: LaneId, context: &mut Context<'_>) {
        self.pack(id, context);
        if !self.oldest_behind.is_empty() {
            self.trim_runs(id, context);
        }
        if self.returns_to.is_some() && !context.engine.has_whole_returns() {
            self.extend_return(id);
        }
        context.dirty.mark(RowKey::Lane(self.epoch, id));
        let is_fifo = self.is_fifo();
        let holds_default = self.holds_default_lane();
        let may_lease = self.lanes.get(&id).is_some_and(|lane| self.may_lease(lane))
            && !(holds_default && id == DEFAULT_LANE);
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        if lane.is_drained() && std::mem::take(&mut lane.leaves_before) > 0 {
            self.redrive.lanes -= 1;
        }
        let is_ready = lane.is_ready(is_fifo) && may_lease;
        // Those that go first have the times of their segments as tickets.
        if is_ready && !lane.goes_first() && lane.listing.rank.is_none_or(|rank| rank == 0) {
            self.leave_line(id);
            self.lanes.get_or_create(id).ticket = self.next_ticket;
            self.next_ticket += 1;
            context.dirty.mark(RowKey::Queue(self.epoch));
        }
        let (was_full, leased) = (self.room() == 0, self.leased);
        self.index_lane(id, is_ready);
        // The limit in flight may have been reached by all shards together.
        if self.leased < leased || was_full && self.room() > 0 {
            context.effects.wake(self.epoch.queue);
        }
        let lane = &self.lanes[&id];
        if lane.is_drained() && (lane.group.is_some() || lane.role != LaneKind::Live) {
            if let LaneKind::Kept { start_ms, .. } = lane.role {
                self.segments.remove(&start_ms);
            }
            self.rewound.remove(&id);
            self.trash.remove(&id);
            self.lanes.remove(&id);
            if holds_default && !self.holds_default_lane() {
                self.settle(DEFAULT_LANE, context);
                context.effects.wake(self.epoch.queue);
            }
        }
    }

    /// What the tables should hold of a lane.
    fn listing(&self, id: LaneId, lane: &Lane, is_ready: bool) -> Listing {
        // What is delayed goes when it would come out, and so does what waits behind it.
        let due_ms = if self.holds_ages(lane) { None } else { self.ages().head_due_ms(lane) };
        let due_ms = match self.aging_run(lane) {
            Some((run_ms, _)) => Some(due_ms.map_or(run_ms, |head_ms| head_ms.min(run_ms))),
            None => due_ms,
        };
        let rank = if lane.goes_first() {
            0
        } else if self.is_fifo() || faults::is_active(Fault::PriorityIgnored) {
            1
        } else {
            rank_of(id)
        };
        Listing {
            rank: is_ready.then_some(rank),
            age_timer: OptionalStamp::new(due_ms),
            oldest: OptionalStamp::new(lane.oldest_ms().filter(|_| lane.is_stored())),
            leased: lane.records.leased(),
            memory_bytes: lane.memory_bytes(),
        }
    }

    /// Puts a lane where it belongs in the tables of what is ready and of what grows old.
    fn index_lane(&mut self, id: LaneId, is_ready: bool) {
        let (is_fifo, new) = (self.is_fifo(), self.listing(id, &self.lanes[&id], is_ready));
        let mut old_key = self.ready_key(id, &self.lanes[&id]);
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        let old = std::mem::replace(&mut lane.listing, new);
        self.leased = self.leased + new.leased - old.leased;
        self.group_bytes = self.group_bytes + usize::from(new.memory_bytes) - usize::from(old.memory_bytes);
        if lane.can_leave(is_fifo) {
            self.leaving.insert(id);
        } else {
            self.leaving.remove(&id);
        }
        let lane = &self.lanes[&id];
        let (new_key, has_group) = (self.ready_key(id, lane), lane.group.is_some());
        relist(&mut self.ready, &mut old_key, new_key, |key| key);
        if !has_group && new.leased != old.leased {
            self.set_leased_without_group(self.leased_without_group + new.leased - old.leased);
        }
        relist(&mut self.age_timers, &mut old.age_timer.ms(), new.age_timer.ms(), |due_ms| (due_ms, id));
        relist(&mut self.oldest, &mut old.oldest.ms(), new.oldest.ms(), |sent_ms| (sent_ms, id));
    }

    /// Takes new attributes. They hold for every message from now on, except for the delays and leases that run. What hangs
    /// on how old messages may grow is set anew, which walks the records and lanes.
    pub(crate) fn set_attributes(&mut self, attributes: QueueAttributes, context: &mut Context<'_>) {
        let before = self.ages();
        let has_other_groups = self.attributes.group_limit() != attributes.group_limit();
        let has_other_backoff = self.attributes.settings.retry_backoff != attributes.settings.retry_backoff;
        if context.engine.has_bounded_floors() {
            self.note_retention(attributes.settings.retention_seconds);
        }
        if self.attributes.settings.receives_per_second != attributes.settings.receives_per_second {
            self.bucket = TokenBucket::default();
        }
        self.attributes = attributes;
        if has_other_backoff {
            self.shorten_waits(context);
        }
        let ages = self.ages();
        if ages.reach_ms < before.reach_ms {
            self.shorten_reach((context.stamp_ms + 1).saturating_sub(ages.reach_ms), context);
        }
        if ages != before || has_other_groups || has_other_backoff {
            self.index_all();
        }
    }

    /// Says whether the shard has the dead-letter queue.
    pub(crate) fn know_dead_letter_queue(&mut self, is_known: bool) {
        let before = self.ages();
        self.has_dead_letter_queue = is_known;
        if self.ages() != before {
            self.index_all();
        }
    }

    /// Rebuilds every table that follows from the lanes. The large ones are built in bulk, which is several times faster than inserting.
    pub(super) fn index_all(&mut self) {
        self.segments.clear();
        self.rewound.clear();
        self.trash.clear();
        self.leaving.clear();
        self.oldest_behind.clear();
        (self.stored, self.in_flight, self.leased, self.delayed, self.rewindable) = (0, 0, 0, 0, 0);
        (self.trashed, self.records, self.holes, self.group_bytes, self.redrive.lanes) = (0, 0, 0, 0, 0);
        let (mut timers, mut age_timers) = (Vec::new(), Vec::new());
        // A change of attributes rarely moves a lane in this table, so it only gets the differences.
        let mut oldest = Vec::new();
        let holds_default = self.holds_default_lane();
        let mut lanes = std::mem::take(&mut self.lanes);
        for (id, lane) in lanes.iter_mut() {
            let may_lease = self.may_lease(lane) && !(holds_default && id == DEFAULT_LANE);
            let new = self.listing(id, lane, lane.is_ready(self.is_fifo()) && may_lease);
            if lane.listing.oldest.ms() != new.oldest.ms() {
                relist(&mut self.oldest, &mut lane.listing.oldest.ms(), None, |sent_ms| (sent_ms, id));
                oldest.extend(new.oldest.ms().map(|sent_ms| (sent_ms, id)));
            }
            lane.listing = new;
            age_timers.extend(new.age_timer.ms().map(|due_ms| (due_ms, id)));
            timers.extend(lane.records.delay_timers().map(|(due_ms, sequence)| (due_ms, id, sequence)));
            for (sequence, record) in lane.records.unpacked() {
                timers.extend(self.timer_ms(record, lane.role).map(|due_ms| (due_ms, id, sequence)));
            }
            self.count_lane(id, lane);
        }
        self.lanes = lanes;
        self.timers = BTreeSet::from_iter(timers);
        self.age_timers = BTreeSet::from_iter(age_timers);
        self.oldest.append(&mut BTreeSet::from_iter(oldest));
        self.index_ready();
    }

    /// Follows the rules of engine version 6 from now on. They change the tables only where messages are in flight.
    pub(crate) fn begin_version_6(&mut self) {
        self.is_at_version_6 = true;
        if self.in_flight > 0 {
            self.index_all();
        }
    }

    /// Adds a lane to the sums and the small tables.
    fn count_lane(&mut self, id: LaneId, lane: &Lane) {
        match lane.role {
            LaneKind::Live => self.stored += lane.untouched(),
            LaneKind::Kept { start_ms, .. } => {
                self.rewindable += lane.untouched();
                self.segments.insert(start_ms, id);
            }
            LaneKind::Trash(_) => {
                self.trashed += lane.untouched();
                self.trash.insert(id);
            }
            LaneKind::Dropped | LaneKind::DroppedTrash => {}
            LaneKind::Rewound { .. } => {
                self.stored += lane.untouched();
                self.rewound.insert(id);
            }
        }
        if lane.can_leave(self.is_fifo()) {
            self.leaving.insert(id);
        }
        self.oldest_behind.extend(lane.oldest_behind_ms().map(|sent_ms| (sent_ms, id)));
        self.redrive.lanes += usize::from(lane.leaves_before > 0);
        self.group_bytes += usize::from(lane.listing.memory_bytes);
        self.records += lane.records.len();
        self.in_flight += u64::from(lane.records.in_flight());
        self.leased += lane.records.leased();
        self.delayed += lane.records.packed_len() as u64;
        self.stored += lane.records.packed_before(lane.fresh) as u64;
        for (sequence, record) in lane.records.unpacked() {
            let is_finished = record.state == State::Finished;
            self.holes += usize::from(is_finished);
            match (sequence < lane.fresh, is_finished) {
                (true, false) => self.stored += 1,
                // It was counted with the untouched ones.
                (false, true) => self.stored -= 1,
                _ => {}
            }
            self.delayed += u64::from(matches!(record.state, State::Delayed { .. }));
        }
    }
}

/// Moves something in a table from the place where it is `listed` to a `new` one; None: it is not in the table.
pub(crate) fn relist<T: Copy + PartialEq, K: Ord>(
    table: &mut BTreeSet<K>,
    listed: &mut Option<T>,
    new: Option<T>,
    key: impl Fn(T) -> K,
) {
    if *listed != new {
        if let Some(old) = std::mem::replace(listed, new) {
            table.remove(&key(old));
        }
        table.extend(new.map(key));
    }
}
