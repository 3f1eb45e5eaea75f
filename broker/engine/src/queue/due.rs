//! What happens by itself: delays and leases end, messages grow too old, deduplication ids are forgotten.
//!
//! A message that waits again costs no more than one that was never touched. When the delay of a message ends before its turn in its
//! group, the record is dropped. In a standard queue others may have passed it; then it goes to the end of its group, unless it needs its
//! record for a time to live. Messages without a group are in a lane of their own while they are delayed, and then go to a last lane of
//! those that wait again, unless they would lose the timer of their time to live there. When a lease ends, the record stays, so that a
//! late receipt handle still finds the message, but only for 1,024 messages of a lane; the others go to the end of their group, or to the
//! last lane. What a slot says of the past (receives, the way into a dead-letter queue) goes with it.

use super::{AGAIN_LANE, Cause, Context, DELAYED_LANE, Move, Queue, priority_of};
use crate::attributes::DeadLetterRule;
use crate::chunk::ChunkKey;
use crate::faults::{self, Fault};
use crate::lane::{LaneKind, Record, State};
use crate::ledger::RemovalCause;
use crate::limits::{CHUNK_MESSAGES, PARKED_RECORDS_MAX, RECEIVES_IN_FRONT, RETURNED_MAX};
use crate::message::{DEFAULT_LANE, DeadLetter, DeadLetterReason, LaneId, Slot};
use crate::row::RowKey;
use crate::trace::Step;

impl Queue {
    /// Ends the delays and leases that are due, oldest first, as far as the steps go.
    pub(crate) fn end_timers(&mut self, context: &mut Context<'_>) {
        let margin_ms = if faults::is_active(Fault::LeaseEndsEarly) { 500 } else { 0 };
        while context.steps > 0
            && let Some((due_ms, id, sequence)) = self.timers.first().copied()
            && due_ms <= context.stamp_ms + margin_ms
        {
            context.steps -= 1;
            if context.engine.has_memory_budget()
                && let Some(lane) = self.lanes.get_mut(&id)
            {
                lane.records.retire_delay(sequence);
            }
            let lane = &self.lanes[&id];
            let record = lane.records.get(sequence).expect("a timer belongs to a record");
            if matches!(record.state, State::Leased { .. }) && !faults::is_active(Fault::TimeoutsUntraced) {
                context.trace.add_at(due_ms, record.slot.body, Step::TimedOut);
            }
            if record.is_held() {
                // A receive would have moved a held message in time, so the end of its retention must not expire it.
                self.confirm(id, sequence, record, context);
            } else if !self.ages().is_too_old(&record.slot, lane.role, context.stamp_ms) {
                self.end_lease(id, sequence, context);
            } else if self.is_fifo() && self.ages_in_line(&record) {
                // Those in front of it may not have gone yet. Among them it goes by its age, and so in its turn.
                self.make_ready(id, sequence, context);
            } else {
                self.finish(id, sequence, context);
                self.age_out(id, record.slot, context);
            }
            self.settle(id, context);
            context.effects.wake(self.epoch.queue);
        }
    }

    /// Whether a FIFO message that is too old at the end of its delay or lease must keep its order, in the dead-letter queue or the trash.
    fn ages_in_line(&self, record: &Record) -> bool {
        self.moves_by_age() && !record.is_returned()
            || self.is_at_version_6 && matches!(record.state, State::Delayed { .. })
    }

    /// Ends a delay or a lease. Where the queue has a retry back-off, a message waits after a lease, unless its next
    /// receive would move it to the dead-letter queue. The lane has to be settled afterwards.
    pub(super) fn end_lease(&mut self, id: LaneId, sequence: u64, context: &mut Context<'_>) {
        let Some(lane) = self.lanes.get(&id) else { return };
        let (role, Some(record)) = (lane.role, lane.records.get(sequence)) else { return };
        let backoff =
            self.attributes.settings.retry_backoff.filter(|_| !faults::is_active(Fault::BackoffIgnored));
        match (backoff, record.state) {
            (Some(backoff), State::Leased { until_ms, .. }) if !self.is_received_too_often(&record.slot) => {
                // The lease may have ended before anybody noticed.
                let until_ms =
                    until_ms.min(context.stamp_ms).saturating_add(backoff.after(record.slot.receive_count));
                if until_ms <= context.stamp_ms {
                    return self.make_ready(id, sequence, context);
                }
                if let Some(due_ms) = self.timer_ms(&record, role) {
                    self.timers.remove(&(due_ms, id, sequence));
                }
                let waiting = Record { state: State::Waiting { until_ms }, ..record };
                if let Some(due_ms) = self.timer_ms(&waiting, role) {
                    self.timers.insert((due_ms, id, sequence));
                }
                if let Some(lane) = self.lanes.get_mut(&id) {
                    lane.let_wait(sequence, until_ms);
                }
                context.dirty.mark(RowKey::Records(self.epoch, id, sequence / CHUNK_MESSAGES));
            }
            // It waits already, and its receiver only said once more that it is not done.
            (Some(_), State::Waiting { until_ms }) if until_ms > context.stamp_ms => {}
            _ => self.make_ready(id, sequence, context),
        }
    }

    /// Lets no message wait longer for its retry than if its lease ended now. The tables have to be rebuilt afterwards.
    pub(super) fn shorten_waits(&mut self, context: &mut Context<'_>) {
        let backoff = self.attributes.settings.retry_backoff;
        for (id, lane) in self.lanes.iter_mut() {
            let shortened = |(sequence, record): (u64, &Record)| {
                let State::Waiting { until_ms } = record.state else { return None };
                let wait_ms = backoff.map_or(0, |backoff| backoff.after(record.slot.receive_count));
                (!record.is_held())
                    .then(|| (sequence, context.stamp_ms.saturating_add(wait_ms).min(until_ms)))
            };
            for (sequence, until_ms) in Vec::from_iter(lane.records.unpacked().filter_map(shortened)) {
                lane.let_wait(sequence, until_ms);
                context.dirty.mark(RowKey::Records(self.epoch, id, sequence / CHUNK_MESSAGES));
            }
        }
    }

    /// Makes a delayed or leased message ready. The lane has to be settled afterwards.
    ///
    /// In a FIFO lane it stays in its place: of each group only a few can be out. So does one whose delay ends before those in
    /// front of it in its group were handed out. Elsewhere it keeps its place, where a
    /// handle finds it, only as long as few others do; else it goes where it costs no memory. One that moves by its age needs
    /// a timer of its own, and so stays in memory unless the shard is crowded.
    ///
    /// One that has failed often is parked: it keeps its place too, but its turn comes last.
    pub(super) fn make_ready(&mut self, id: LaneId, sequence: u64, context: &mut Context<'_>) {
        let (is_fifo, moves_by_age) = (self.is_fifo(), self.moves_by_age());
        let Some(record) = self.lanes.get(&id).and_then(|lane| lane.records.get(sequence)) else {
            return;
        };
        let parks = self.parks(&record);
        let slot = self.due_again(&record, self.lanes[&id].role, context.stamp_ms);
        let may_park = self.records - (self.delayed as usize) < PARKED_RECORDS_MAX;
        // Behind untouched messages it could not have a timer.
        let is_timed_elsewhere =
            id == DELAYED_LANE && !self.lanes.get(&AGAIN_LANE).is_some_and(|lane| lane.has_fresh());
        let Some(lane) = self.lanes.get_mut(&id) else { return };
        let role = lane.role;
        let (is_leased, stays) = match record.state {
            State::Leased { .. } | State::Waiting { .. } => {
                let has_place = if parks {
                    may_park && lane.parked() < RETURNED_MAX
                } else {
                    moves_by_age || lane.returned() < RETURNED_MAX
                };
                (true, is_fifo || record.is_unconfirmed || has_place && !context.is_crowded)
            }
            State::Delayed { .. } => {
                let is_timed = moves_by_age && !is_timed_elsewhere && !context.is_crowded;
                (false, is_fifo || sequence >= lane.fresh || is_timed)
            }
            State::Returned { .. } | State::Finished => return,
        };
        if !stays {
            self.finish(id, sequence, context);
            // A message keeps its group or priority, and the time to live of what a rewind brought back hangs on its lane. But
            // that lane goes first, which one that fails often must not.
            let is_plain = match role {
                LaneKind::Live => matches!(id, DEFAULT_LANE | DELAYED_LANE),
                // Generations begin anew each time that a message is put behind. Receives count since the rewind.
                _ => self.parks(&Record { generation: record.slot.receive_count, ..record }),
            };
            return self.put_behind(id, if is_plain { AGAIN_LANE } else { id }, slot, context);
        }
        let has_record = lane.give_back(sequence, slot, parks);
        let is_early = matches!(record.state, State::Delayed { due_ms } if due_ms > context.stamp_ms);
        if is_early && !has_record && self.is_at_version_6 {
            lane.correct_due(sequence, slot);
        }
        self.end_state(id, sequence, &record, role, context);
        if is_leased {
            self.in_flight -= 1;
        } else {
            self.delayed -= 1;
        }
        if has_record {
            self.timers.insert((self.ages().due_ms(record.slot.sent_ms, role), id, sequence));
        } else {
            self.records -= 1;
        }
    }

    /// Removes the timer of a record that was just replaced or removed, and marks its row if that has changed.
    pub(super) fn end_state(
        &mut self,
        id: LaneId,
        sequence: u64,
        old: &Record,
        role: LaneKind,
        context: &mut Context<'_>,
    ) {
        if let Some(due_ms) = self.timer_ms(old, role) {
            self.timers.remove(&(due_ms, id, sequence));
        }
        if matches!(old.state, State::Delayed { .. }) {
            self.end_carried((id, sequence), context);
            let records = &self.lanes[&id].records;
            self.timers.extend(records.delay_timer(sequence).map(|(due_ms, next)| (due_ms, id, next)));
            if records.is_tombstone(sequence) {
                return;
            }
        }
        context.dirty.mark(RowKey::Records(self.epoch, id, sequence / CHUNK_MESSAGES));
    }

    /// Whether a message has failed so often that others go first. A queue with a rule of its own for failures follows that.
    pub(super) fn parks(&self, record: &Record) -> bool {
        let has_rule =
            self.attributes.dead_letter.is_some() || self.attributes.settings.retry_backoff.is_some();
        record.generation >= RECEIVES_IN_FRONT && !self.is_fifo() && !has_rule
    }

    /// Puts a message of a standard queue, which was taken out of the lane `from`, at the end of the lane `id`.
    fn put_behind(&mut self, from: LaneId, id: LaneId, slot: Slot, context: &mut Context<'_>) {
        if id == AGAIN_LANE && self.moves_by_age() && !context.is_crowded {
            self.append_returned(id, slot, context);
        } else {
            self.append(id, slot, context);
        }
        if id != from {
            self.settle(id, context);
        }
    }

    /// Puts a message behind all others of a lane as one that came back, with a timer for its age. Behind untouched ones it
    /// has to be as they are.
    fn append_returned(&mut self, id: LaneId, slot: Slot, context: &mut Context<'_>) {
        if self.lanes.get(&id).is_some_and(|lane| lane.has_fresh()) {
            self.append(id, slot, context);
            return;
        }
        self.note_arrival(id, &slot, context);
        let lane = self.lanes.get_or_create(id);
        let (sequence, role) = (lane.push_returned(slot), lane.role);
        self.stored += 1;
        self.records += 1;
        self.timers.insert((self.ages().due_ms(slot.sent_ms, role), id, sequence));
        context.dirty.mark(RowKey::Records(self.epoch, id, sequence / CHUNK_MESSAGES));
    }

    /// Whether messages go to the dead-letter queue at an age.
    fn moves_by_age(&self) -> bool {
        let rule = self.dead_letter_policy().map(|policy| policy.rule);
        matches!(rule, Some(DeadLetterRule::MaxTimeToLiveSeconds(_)))
    }

    /// Forgets deduplication ids outside their window, as far as the steps go.
    pub(crate) fn forget_deduplication(&mut self, context: &mut Context<'_>) {
        self.deduplication.forget(context.stamp_ms, self.epoch, context);
    }

    /// Ends what is due without a chunk page. Returns up to `lanes_max` lanes for [`Queue::age_lane`], and adds their `pages`.
    pub(crate) fn prepare_aging(
        &mut self,
        lanes_max: usize,
        pages: &mut Vec<ChunkKey>,
        context: &mut Context<'_>,
    ) -> Vec<LaneId> {
        self.end_timers(context);
        self.forget_deduplication(context);
        self.continue_redrive(context);
        let lanes = self.aged_lanes(context.stamp_ms, lanes_max);
        for id in &lanes {
            pages.extend(self.lane_pages(*id));
            pages.extend(self.run_page(*id, context.stamp_ms).filter(|page| !pages.contains(page)));
        }
        lanes
    }

    /// Lanes from which something may have to go by now, by a redrive or by its age.
    pub(crate) fn aged_lanes(&self, stamp_ms: u64, limit: usize) -> Vec<LaneId> {
        let is_open = self.redrive.due_ms() <= stamp_ms;
        let leaving = self.leaving.iter().filter(|_| is_open).copied();
        let due = self.age_timers.iter().take_while(|(due_ms, _)| *due_ms <= stamp_ms).map(|(_, id)| *id);
        let others = due.filter(|id| !is_open || !self.leaving.contains(id));
        leaving.chain(others).take(limit).collect()
    }

    /// Takes the untouched messages at the head of a lane or of a run out that do not belong there any more.
    pub(crate) fn age_lane(&mut self, id: LaneId, context: &mut Context<'_>) {
        if let Some(lane) = self.lanes.get_mut(&id) {
            lane.sort_open();
        }
        let head_ms = |queue: &Self| queue.lanes.get(&id).map(|lane| lane.fresh_sent_ms);
        let before = (context.steps, head_ms(self));
        self.redrive_lane(id, context);
        while context.steps > 0
            && let Some(lane) = self.lanes.get_mut(&id)
            && let Some(slot) = lane.fresh_slot(self.epoch, id, &context.pages)
        {
            lane.fresh_sent_ms = slot.sent_ms;
            let (role, lane) = (lane.role, &self.lanes[&id]);
            if lane.is_held_up()
                || self.holds_ages(lane)
                || !self.ages().must_go(&slot, role, context.stamp_ms)
            {
                break;
            }
            self.drop_fresh(id, &slot, context);
        }
        // A new head may raise the floor, which happens after this command. So may one whose page was not read before.
        if (context.steps, head_ms(self)) == before {
            self.age_run(id, context);
        }
        self.settle(id, context);
    }

    /// Takes the first untouched message of a lane, which must go, out of it.
    pub(super) fn drop_fresh(&mut self, id: LaneId, slot: &Slot, context: &mut Context<'_>) {
        let Some(lane) = self.lanes.get(&id) else { return };
        let role = lane.role;
        context.steps -= 1;
        self.pass_fresh(id, slot, context);
        match role {
            LaneKind::Kept { .. } | LaneKind::Dropped => {
                self.rewindable -= u64::from(role != LaneKind::Dropped);
                self.free_body(slot, context);
            }
            LaneKind::Trash(_) | LaneKind::DroppedTrash => {
                self.leave_trash(id, slot);
                context.effects.dead_bodies.push(slot.body);
            }
            LaneKind::Rewound { .. } if role.puts_back(slot) => {
                self.stored -= 1;
                self.count_deleted(context);
                self.let_go(*slot, context);
            }
            LaneKind::Live | LaneKind::Rewound { .. } => {
                self.stored -= 1;
                self.age_out(id, *slot, context);
            }
        }
    }

    /// What becomes of a message that reached its age limit and was taken out of the queue.
    pub(super) fn age_out(&mut self, id: LaneId, slot: Slot, context: &mut Context<'_>) {
        let is_retained = self.ages().expires_ms(slot.sent_ms) > context.stamp_ms;
        if is_retained && self.moves_by_age() {
            self.dead_letter(id, slot, DeadLetterReason::TimeToLive, context);
        } else if self.attributes.is_archive {
            // Every record ends so, and that is no loss. But a wrong clock must not destroy the archive.
            self.put_in_trash(id, slot, RemovalCause::Expired, context);
            self.count_deleted(context);
        } else {
            self.put_in_trash(id, slot, RemovalCause::Expired, context);
            self.totals.expired += 1;
            if !faults::is_active(Fault::ExpiryUncounted) {
                self.count_removed(RemovalCause::Expired, 1, context);
            }
            context.trace.add(slot.body, Step::Expired);
        }
    }

    /// Sends a message that was taken out of the queue to the dead-letter queue.
    pub(super) fn dead_letter(
        &mut self,
        id: LaneId,
        slot: Slot,
        reason: DeadLetterReason,
        context: &mut Context<'_>,
    ) {
        let Some(policy) = self.dead_letter_policy() else { return };
        let group = self.lanes.get(&id).and_then(|lane| lane.group.clone());
        if faults::is_active(Fault::LostDeadLetter) {
            return;
        }
        if faults::is_active(Fault::RewindMoved) {
            self.let_go(slot, context);
        }
        let source = self.epoch.queue;
        let told = if faults::is_active(Fault::SourceForgotten) { policy.queue } else { source };
        let receives = if context.engine.has_sqs_rules() { slot.receive_count } else { 0 };
        let earlier_receives = u16::try_from(receives).unwrap_or(u16::MAX);
        let dead_letter =
            Some(DeadLetter { source: told, reason, moved_ms: context.stamp_ms, earlier_receives });
        let sent_ms = if self.is_fifo() { context.stamp_ms } else { slot.sent_ms };
        let slot = Slot { dead_letter, sent_ms, ..slot };
        self.count_out(&slot, context);
        context.moves.push(Move {
            source,
            target: policy.queue,
            group,
            priority: priority_of(id),
            slot,
            cause: Cause::DeadLetter,
        });
        self.totals.dead_lettered += 1;
    }

    /// When the timer of a record is set; None for one that has none.
    pub(super) fn timer_ms(&self, record: &Record, role: LaneKind) -> Option<u64> {
        let too_old_ms = || self.ages().due_ms(record.slot.sent_ms, role);
        match record.state {
            State::Delayed { due_ms } => Some(due_ms),
            State::Leased { until_ms, .. } => Some(until_ms),
            // A longer wait could end after the retention, when it is too late for the dead-letter queue.
            State::Waiting { until_ms } => Some(until_ms.min(too_old_ms())),
            State::Returned { .. } => Some(too_old_ms()),
            State::Finished => None,
        }
    }
}
