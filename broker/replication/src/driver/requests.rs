//! Requests on their way to a group: which shard takes them, who waits, whose turn it is when a message comes.

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::CatalogueRefusal;
use cmq_engine::command::{Command, NewMessage};
use cmq_engine::faults::{self, Fault};
use cmq_engine::limits::RECEIVE_BYTES_MAX;
use cmq_engine::outcome::{Deleted, Handled, Refusal, VisibilityChange};
use cmq_engine::shard::Shard;

use super::Driver;
use crate::group::Group;
use crate::requests::forwarder::{Call, Work};
use crate::requests::pending::{Caller, Operation};
use crate::requests::waiters::Waiter;
use crate::shared::{Read, Refresh, Shared, WaitingChange};
use crate::{GroupId, PeerBody, Receive, Reply, Request, Token};

/// The least that is set aside for the messages of a receive, in bytes.
const RECEIVE_BYTES_MIN: u32 = 4 << 10;
/// What the oldest message of a shard that another node leads must be older than the local ones, to be received first:
/// milliseconds. The way there and back costs time.
const LEAD_OF_LOCAL_MS: u64 = 1_000;
/// The same where chance decides: a shard that another node leads is taken about 2 to this power times less often.
const LEAD_OF_LOCAL_BITS: u32 = 2;

/// Bytes that are set aside for up to `max` messages of about so many bytes. What does not fit comes with the next receive.
fn receive_bytes(max: u16, message_bytes: usize) -> u32 {
    let bytes = u32::try_from(2 * usize::from(max) * message_bytes).unwrap_or(u32::MAX);
    bytes.clamp(RECEIVE_BYTES_MIN, RECEIVE_BYTES_MAX)
}

/// A shard that a receive could take from. The fields decide in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    /// The receive would have to wait there.
    holds_back: bool,
    /// Other receives are about to take all that it has.
    is_claimed: bool,
    /// Of its next message; the most urgent has the least.
    rank: u8,
    /// When that message was sent, or a random number.
    order: u64,
    /// Its place among the groups.
    at: usize,
}

impl<T: Token> Driver<T> {
    pub(super) fn request(&mut self, token: T, request: Request) {
        if self.shared.is_stopping {
            self.shared.out.replies.push((token, Reply::Stopping));
            return;
        }
        match request {
            Request::Catalogue(mut command) => {
                self.follow_new_volumes(&mut command);
                if self.leaves_majority(&command) {
                    self.call(token, GroupId::CATALOGUE, Work::Catalogue(command));
                } else {
                    let refused = Reply::Catalogue(Err(CatalogueRefusal::NoMajorityStays));
                    self.shared.out.replies.push((token, refused));
                }
            }
            Request::Send { queue, messages, bodies, home } => {
                self.send(token, queue, messages, bodies, home);
            }
            Request::Receive { ticket, receive: Receive { queue, max, wait_ms, visibility_ms, attempt } } => {
                // The clock shows whole milliseconds: one more, or a wait could end before its time.
                let deadline_ms = self.shared.world.monotonic_ms + wait_ms + u64::from(wait_ms > 0);
                let waiter = Waiter {
                    token,
                    queue,
                    max,
                    visibility_ms,
                    attempt,
                    deadline_ms,
                    is_short_poll: wait_ms == 0,
                    ticket,
                    claim: None,
                    needs_bytes: 0,
                    misses: Vec::new(),
                };
                if attempt.is_none() || self.shared.knows_all {
                    self.receive(waiter);
                } else {
                    let until_ms = self.shared.patience_ms();
                    self.shared.reads.wait(Read::Attempt(waiter), until_ms);
                }
            }
            Request::Delete { shard, deliveries, stale } => {
                let unknown = Reply::Deleted(vec![Deleted::Unknown; deliveries.len()]);
                self.command(token, shard, Command::Delete { deliveries, stale }, unknown);
            }
            Request::ChangeVisibility { shard, deliveries, stale } => {
                let unknown = Reply::VisibilityChanged(vec![VisibilityChange::Missing; deliveries.len()]);
                self.command(token, shard, Command::ChangeVisibility { deliveries, stale }, unknown);
            }
            Request::Follow { shard, finished, stale, queue, message, content, body } => {
                let command = Command::Follow { finished, stale, queue, message, content };
                let work = Work::Shard(command, vec![body]);
                self.work(token, shard, work, Reply::Deleted(vec![Deleted::Unknown]));
            }
            Request::Remove { shard, message } => {
                self.command(token, shard, Command::Remove { message }, Reply::Handled(Handled::Missing));
            }
            Request::Return { shard, message } => {
                self.command(token, shard, Command::Return { message }, Reply::Handled(Handled::Missing));
            }
            Request::Redrive { shard, message, target } => {
                let command = Command::Redrive { message, target };
                self.command(token, shard, command, Reply::Handled(Handled::Missing));
            }
            Request::Count(queue) => {
                let until_ms = self.shared.patience_ms();
                self.shared.reads.wait(Read::Count(token, queue), until_ms);
            }
            Request::Bodies(shard, bodies) if self.has_shard(shard) => {
                self.groups[usize::from(shard.0)].look_up(token, bodies, &mut self.shared);
            }
            Request::Bodies(..) => self.shared.out.replies.push((token, Reply::NoLeader)),
            Request::Refresh if faults::is_active(Fault::NameUnconfirmed) => {
                self.shared.out.replies.push((token, Reply::Refreshed));
            }
            Request::Refresh => {
                let until_ms = self.shared.patience_ms();
                self.shared
                    .refreshes
                    .wait(Refresh { token, work: None, otherwise: Reply::Refreshed }, until_ms);
            }
        }
    }

    /// Has something done by a group, whoever leads it.
    fn call(&mut self, token: T, group: GroupId, work: Work) {
        let until_ms = self.shared.patience_ms();
        self.place(Call { caller: Caller::Client(token), group, work, until_ms });
    }

    /// Puts a call on its way, here or to another node.
    pub(super) fn place(&mut self, call: Call<T>) {
        let group = &mut self.groups[usize::from(call.group.0)];
        let (is_receive, bytes, calls) = (call.work.is_receive(), call.work.body_bytes(), &self.shared.calls);
        let has_room = calls.has_room(bytes) && (group.is_in_touch() || calls.has_spare_room(bytes));
        if group.is_serving() && !(is_receive && group.holds_back_receives(&self.shared)) {
            group.take(call, &mut self.shared);
        } else if call.group != GroupId::CATALOGUE && self.shared.is_left_behind() {
            self.shared.answer(call.caller, Reply::DiskFull);
        } else if is_receive && (group.lags() && self.is_held_up() || self.disk_hangs()) {
            // The leader would hide and count messages that this node cannot hand out in time.
            self.shared.answer(call.caller, Reply::Busy("it is behind the others"));
        } else if has_room {
            self.shared.calls.wait(call);
        } else {
            self.shared.answer(call.caller, Reply::Busy("too many requests wait for other nodes"));
        }
    }

    /// Puts calls that wait to the nodes that lead now.
    pub(super) fn send_calls(&mut self, numbers: Vec<u64>) {
        let (now_ms, revision) = (self.shared.world.monotonic_ms, self.shared.catalogue_revision);
        for number in numbers {
            let Some((id, is_unsent)) = self.shared.calls.group_of(number) else { continue };
            if !self.may_send(number, id, is_unsent) {
                continue;
            }
            let group = &mut self.groups[usize::from(id.0)];
            if group.is_serving() && is_unsent {
                let call = self.shared.calls.settle(number);
                call.into_iter().for_each(|call| group.take(call, &mut self.shared));
            } else if let Some((leader, term)) = group.leader_elsewhere()
                && let Some(message) = self.shared.calls.put(number, term, revision, now_ms)
            {
                self.shared.send(leader, id, PeerBody::Call(Box::new(message)));
            }
        }
    }

    /// Whether a call may go to a leader now. A receive takes the memory for its answer only then: those that wait for a leader must
    /// not keep it from others. One that gets none, or whose client has left, ends here unless a leader may have it already.
    fn may_send(&mut self, number: u64, group: GroupId, is_unsent: bool) -> bool {
        let holds_back = self.groups[usize::from(group.0)].holds_back_receives(&self.shared);
        let Some((token, bytes)) = self.shared.calls.receiver(number) else { return true };
        let is_gone = token.is_gone();
        if is_unsent && (is_gone || !holds_back && !token.set_aside(bytes)) {
            if let Some(Call { caller: Caller::Receive(waiter), .. }) = self.shared.calls.settle(number) {
                self.shared.turn_away(waiter, bytes);
            }
            return false;
        }
        if is_unsent && holds_back {
            token.release();
        }
        !is_gone && !holds_back
    }

    /// Has a command done by one shard; `unknown` is the answer where there is no such shard.
    fn command(&mut self, token: T, shard: GroupId, command: Command, unknown: Reply) {
        self.work(token, shard, Work::Shard(command, Vec::new()), unknown);
    }

    fn work(&mut self, token: T, shard: GroupId, work: Work, unknown: Reply) {
        if self.has_shard(shard) {
            return self.call(token, shard, work);
        }
        // Another node may have handed out a message of a shard that was added a moment ago.
        let until_ms = self.shared.patience_ms();
        self.shared
            .refreshes
            .wait(Refresh { token, work: Some((shard, work)), otherwise: unknown }, until_ms);
    }

    fn has_shard(&self, shard: GroupId) -> bool {
        (1..=self.shared.shards).contains(&shard.0)
    }

    fn send(
        &mut self,
        token: T,
        queue: QueueId,
        messages: Vec<NewMessage>,
        bodies: Vec<Bytes>,
        home: Option<GroupId>,
    ) {
        let at = home.map_or_else(|| self.choose_for_send(), |home| usize::from(home.0));
        if !(1..self.groups.len()).contains(&at) {
            return self.shared.out.replies.push((token, Reply::NoLeader));
        }
        let others = (1..self.groups.len()).filter(|at| home.is_none() && self.groups[*at].is_in_touch());
        match self.admit_send(queue, &messages, at, others) {
            Err(refusal) => self.shared.out.replies.push((token, Reply::Refused(refusal))),
            Ok(at) => {
                let group = self.groups[at].id;
                self.call(token, group, Work::Shard(Command::Send { queue, messages }, bodies));
            }
        }
    }

    /// The shard of the next message that may go to any: those that this node leads in turn; where it leads none that has room,
    /// those that others lead.
    fn choose_for_send(&mut self) -> usize {
        let shards = self.groups.len() - 1;
        let start = (self.last_shard + 1) % shards;
        let in_turn = || (0..shards).map(|offset| 1 + (start + offset) % shards);
        let find = |is_so: &dyn Fn(&Group<T>) -> bool| in_turn().find(|at| is_so(&self.groups[*at]));
        let has_room = |group: &Group<T>| group.may_have_room(&self.shared);
        let chosen = find(&|group| group.is_serving() && has_room(group))
            .or_else(|| find(&|group| group.is_in_touch() && has_room(group)))
            .or_else(|| find(&Group::is_serving))
            .or_else(|| find(&|group| group.leader_elsewhere().is_some()));
        self.last_shard = chosen.map_or(start, |at| at - 1);
        1 + self.last_shard
    }

    /// The shard that has the messages of an earlier receive, which one with the same attempt id repeats. An id may have been
    /// used before on another shard: the latest counts.
    fn shard_of_attempt(&mut self, waiter: &Waiter<T>) -> Option<usize> {
        let (queue, attempt) = (waiter.queue, waiter.attempt?);
        let mut latest = None;
        for at in 1..self.groups.len() {
            let group = &mut self.groups[at];
            let stamp_ms =
                if group.is_serving() { group.stamp_ms(&self.shared) } else { group.machine.stamp_ms() };
            let until_ms = group.machine.shard().and_then(|shard| shard.repeats(queue, attempt, stamp_ms));
            latest = latest.max(until_ms.map(|until_ms| (until_ms, at)));
        }
        latest.map(|(_, at)| at)
    }

    /// The shard to which a receive with the same attempt id is on its way.
    fn first_try(&self, waiter: &Waiter<T>) -> Option<GroupId> {
        self.shared.attempts.get(&(waiter.queue, waiter.attempt?)).copied()
    }

    /// The shard from which a receive gets its messages, if there are any.
    fn choose_for(&mut self, waiter: &Waiter<T>) -> Option<usize> {
        let repeating = self.shard_of_attempt(waiter).filter(|at| !waiter.gives_up_on(self.groups[*at].id));
        repeating.or_else(|| self.choose_for_receive(waiter))
    }

    /// The shard from which a receive takes next, of those that have something ready and a leader: the least [`Candidate`]. Of equals it
    /// is the one whose message is the oldest; older ones that are delayed for days do not count. It is any of them where a long
    /// backlog of one lane, or a message that always fails, would hold up others. One that repeats a receive which
    /// is still on its way follows that.
    fn choose_for_receive(&mut self, waiter: &Waiter<T>) -> Option<usize> {
        let (queue, mut oldest, mut any, mut takes_turns) = (waiter.queue, None, None, false);
        let first = |so_far: Option<Candidate>, other| Some(so_far.map_or(other, |best| best.min(other)));
        let followed = self.first_try(waiter);
        for at in 1..self.groups.len() {
            let group = &mut self.groups[at];
            let is_led = group.is_serving();
            if !is_led && group.leader_elsewhere().is_none() || waiter.gives_up_on(group.id) {
                continue;
            }
            // Only a leader knows what is due now. Others hear of it from the log.
            let stamp_ms = if is_led { group.stamp_ms(&self.shared) } else { group.machine.stamp_ms() };
            let Some(next) = group.machine.shard().and_then(|shard| shard.next(queue, stamp_ms)) else {
                continue;
            };
            if followed == Some(group.id) {
                // The first try has claimed the room for both.
                return Some(at);
            }
            let sent_ms = next.sent_ms.saturating_add(if is_led { 0 } else { LEAD_OF_LOCAL_MS });
            let chance = self.shared.random() >> if is_led { LEAD_OF_LOCAL_BITS } else { 0 };
            let candidate = Candidate {
                holds_back: self.groups[at].holds_back_receives(&self.shared),
                is_claimed: self.unclaimed(queue, at) == 0,
                rank: self.unclaimed_rank(queue, at).unwrap_or(next.rank),
                order: sent_ms,
                at,
            };
            oldest = first(oldest, candidate);
            any = first(any, Candidate { order: chance, ..candidate });
            takes_turns |= next.takes_turns;
        }
        let chosen = if takes_turns { any } else { oldest };
        chosen.map(|chosen| chosen.at).filter(|_| self.has_leases_left(queue))
    }

    /// A shard that may have messages ready, and no leader that this node knows of.
    fn leaderless_with_messages(&self, queue: QueueId) -> Option<usize> {
        let may_have = |group: &Group<T>| {
            let stamp_ms = group.machine.stamp_ms();
            group.machine.shard().is_some_and(|shard| shard.next(queue, stamp_ms).is_some())
        };
        let is_led = |group: &Group<T>| group.is_serving() || group.leader_elsewhere().is_some();
        let found =
            (1..self.groups.len()).find(|at| !is_led(&self.groups[*at]) && may_have(&self.groups[*at]));
        found.filter(|_| self.has_leases_left(queue))
    }

    fn receive(&mut self, waiter: Waiter<T>) {
        if let Some(at) = self.shard_of_attempt(&waiter) {
            // Its messages are out already: nobody else waits for them.
            return self.enter(waiter, at);
        }
        let is_first = self.shared.waiters.of(waiter.queue) == 0;
        let waits = waiter.deadline_ms > self.shared.world.monotonic_ms;
        match self.choose_for_receive(&waiter) {
            Some(at) if self.first_try(&waiter) == Some(self.groups[at].id) => self.enter(waiter, at),
            Some(at) if !waits || is_first && self.unclaimed(waiter.queue, at) > 0 => self.enter(waiter, at),
            _ if waits => self.shared.park(waiter),
            _ => self.shared.answer_empty(waiter),
        }
    }

    /// Puts a receive that just came on its way through the log of a shard, if there is room.
    fn enter(&mut self, waiter: Waiter<T>, at: usize) {
        if self.groups[at].pending.has_room(waiter.queue, 0) {
            self.forward(waiter, at);
        } else {
            let busy = Reply::Busy("too many requests of this queue wait for the disk");
            self.shared.out.replies.push((waiter.token, busy));
        }
    }

    fn count(&mut self, token: T, queue: QueueId) {
        let reply = Reply::Counted(self.counts(queue));
        self.shared.out.replies.push((token, reply));
    }

    /// Lets answers leave that waited until the replicas here are new enough. What is said of all shards waits for the catalogue
    /// too, which may have added one.
    pub(super) fn answer_reads(&mut self) {
        // Who knows everything need not ask.
        let everything = if self.shared.knows_all { u64::MAX } else { 0 };
        let of_catalogue = self.groups[0].round().max(everything);
        let of_shards = self.round_of_shards().max(everything);
        while let Some(Refresh { token, work, otherwise }) = self.shared.refreshes.take(of_catalogue) {
            match work.filter(|(shard, _)| self.has_shard(*shard)) {
                Some((shard, work)) => self.call(token, shard, work),
                None => self.shared.out.replies.push((token, otherwise)),
            }
        }
        while let Some(read) = self.shared.reads.take(of_shards) {
            match read {
                Read::Count(token, queue) => self.count(token, queue),
                Read::Empty(waiter) => {
                    // A shard that nobody leads just now is not empty for that: the receive waits for its next leader.
                    let queue = waiter.queue;
                    match self.choose_for(&waiter).or_else(|| self.leaderless_with_messages(queue)) {
                        Some(at) => self.forward(waiter, at),
                        // There may be a new one of its name, with messages.
                        None if self.is_removed(queue) => {
                            self.shared
                                .out
                                .replies
                                .push((waiter.token, Reply::Refused(Refusal::QueueMissing)));
                        }
                        // Not before: this node may not have heard of the last receive or delete at another one.
                        None if waiter.is_short_poll && self.is_at_flight_limit(queue) => {
                            self.shared
                                .out
                                .replies
                                .push((waiter.token, Reply::Refused(Refusal::TooManyInFlight)));
                        }
                        None => self.shared.say_empty(waiter),
                    }
                }
                Read::Attempt(waiter) if self.shared.is_stopping => {
                    self.shared.out.replies.push((waiter.token, Reply::Stopping));
                }
                Read::Attempt(waiter) => self.receive(waiter),
            }
        }
        if let Some(round) = self.shared.reads.begin(of_shards) {
            self.groups[1..].iter_mut().for_each(|group| group.begin_round(round, &mut self.shared));
            self.catalogue_round = self.shared.refreshes.order();
        }
        if let Some(round) = self.shared.refreshes.begin(of_catalogue) {
            self.groups[0].begin_round(round, &mut self.shared);
        }
    }

    /// Whether answers can leave because a round ended after [`Self::answer_reads`]. That of a sole voter takes no message.
    pub(super) fn has_reads_to_answer(&self) -> bool {
        let Shared { reads, refreshes, .. } = &self.shared;
        refreshes.has_ready(self.groups[0].round())
            || !reads.is_empty() && reads.has_ready(self.round_of_shards())
    }

    fn round_of_shards(&self) -> u64 {
        if self.groups[0].round() < self.catalogue_round && !faults::is_active(Fault::NewShardsUnasked) {
            return self.shared.first_round;
        }
        let rounds = self.groups[1..].iter().map(Group::round);
        let round = if faults::is_active(Fault::ShardUnasked) { rounds.max() } else { rounds.min() };
        round.unwrap_or(u64::MAX)
    }

    /// What waits for other nodes is tried again, or its time is over.
    pub(super) fn look_after_calls(&mut self) {
        let now_ms = self.shared.world.monotonic_ms;
        let (sent, unsent) = self.shared.calls.settle_overdue(now_ms);
        for call in sent {
            if call.work.is_receive() {
                self.groups[usize::from(call.group.0)].miss_receive(now_ms);
            }
            self.shared.answer(call.caller, Reply::Unknown);
        }
        unsent.into_iter().for_each(|call| self.shared.answer(call.caller, Reply::NoLeader));
        while let Some(Refresh { token, .. }) = self.shared.refreshes.take_overdue(now_ms) {
            self.shared.out.replies.push((token, Reply::NoLeader));
        }
        while let Some(read) = self.shared.reads.take_overdue(now_ms) {
            let (Read::Count(token, _)
            | Read::Empty(Waiter { token, .. })
            | Read::Attempt(Waiter { token, .. })) = read;
            self.shared.out.replies.push((token, Reply::NoLeader));
        }
        for group in &mut self.groups {
            group.give_up_waiting(&mut self.shared);
            group.look_after_borrowers(&mut self.shared);
        }
        let due = self.shared.calls.due(now_ms);
        self.send_calls(due);
        // A message of a round may have got lost.
        if let Some(round) = self.shared.refreshes.current(self.groups[0].round()) {
            self.groups[0].begin_round(round, &mut self.shared);
        }
        if let Some(round) = self.shared.reads.current(self.round_of_shards())
            && !faults::is_active(Fault::RoundAskedOnce)
        {
            let behind = self.groups[1..].iter_mut().filter(|group| group.round() < round);
            behind.for_each(|group| group.begin_round(round, &mut self.shared));
        }
    }

    /// Counts the receives that were answered empty, on the first shard.
    pub(super) fn count_empty_receives(&mut self) {
        if self.shared.emptied.is_empty() {
            return;
        }
        let emptied = std::mem::take(&mut self.shared.emptied);
        if let Some(shard) = self.groups[1].machine.shard_mut() {
            emptied.into_iter().for_each(|queue| shard.count_empty_receive(queue));
        }
    }

    /// Puts a receive on its way through the log of a shard. One that has waited goes whatever else waits there: it has
    /// its place already.
    fn forward(&mut self, mut waiter: Waiter<T>, at: usize) {
        let queue = waiter.queue;
        // Also for one that is repeated: if its messages are deleted before it is applied, it takes new ones.
        let (max, claim) = self.claim(queue, at, waiter.max);
        let group = &mut self.groups[at];
        waiter.claim = Some((group.id, claim));
        let claimed = self.shared.claims.entry((queue, group.id)).or_default();
        claimed.receives += 1;
        claimed.messages += claim;
        self.shared.attempts.extend(waiter.attempt.map(|attempt| ((queue, attempt), group.id)));
        let message_bytes = self.shared.sizes.of(queue);
        let max_bytes = waiter.needs_bytes.max(receive_bytes(waiter.max, message_bytes));
        let command = Command::Receive {
            queue,
            max,
            max_bytes,
            visibility_ms: waiter.visibility_ms,
            attempt: waiter.attempt,
        };
        let caller = Caller::Receive(waiter);
        if group.is_serving() && !group.holds_back_receives(&self.shared) {
            group.pending.push(Operation::new(caller, command, Vec::new(), message_bytes));
        } else {
            let (group, until_ms) = (group.id, self.shared.patience_ms());
            self.place(Call { caller, group, work: Work::Shard(command, Vec::new()), until_ms });
        }
    }

    /// Answers changes of the catalogue that the shards have done, so that the next call sees them.
    pub(super) fn answer_changes(&mut self) {
        if self.shared.waiting_changes.is_empty() {
            return;
        }
        let reached = self.shard_machines().map(Shard::revision).min().unwrap_or(u64::MAX);
        let now_ms = self.shared.world.monotonic_ms;
        let is_over = |first: &mut WaitingChange<T>| first.revision <= reached || first.until_ms <= now_ms;
        while let Some(WaitingChange { revision, token, queue, .. }) =
            self.shared.waiting_changes.pop_front_if(is_over)
        {
            // The change is certain; when the shards do it is not.
            let reply = if revision <= reached { Reply::Catalogue(Ok(queue)) } else { Reply::Unknown };
            self.shared.out.replies.push((token, reply));
        }
    }

    /// Serves waiters of queues in which something may have become ready, in the order of their arrival.
    pub(super) fn wake(&mut self) {
        for waiter in std::mem::take(&mut self.shared.retries) {
            match self.choose_for(&waiter) {
                Some(at) => self.forward(waiter, at),
                None => self.shared.wait_on(waiter),
            }
        }
        if std::mem::take(&mut self.shared.leadership_changed) {
            // A shard that is led from now on may hold what they wait for.
            self.shared.woken.extend(self.shared.waiters.queues());
        }
        for queue in std::mem::take(&mut self.shared.woken) {
            while let Some(waiter) = self.shared.waiters.pop(queue) {
                let Some(at) = self.offer(&waiter) else {
                    // Its place is still free.
                    _ = self.shared.waiters.push(waiter);
                    self.dismiss_if_removed(queue);
                    break;
                };
                if !waiter.token.is_gone() {
                    self.forward(waiter, at);
                }
            }
        }
    }

    /// The shard that has something for a waiter which no other receive is about to take. A waiter that repeats a receive on its way
    /// may get none, and holds up those behind it until that one is answered.
    fn offer(&mut self, waiter: &Waiter<T>) -> Option<usize> {
        self.shard_of_attempt(waiter)
            .or_else(|| self.choose_for_receive(waiter).filter(|at| self.unclaimed(waiter.queue, *at) > 0))
    }

    /// The catalogue tells it: a shard may not know the queue yet.
    fn is_removed(&self, queue: QueueId) -> bool {
        self.groups[0].machine.catalogue().is_some_and(|catalogue| !catalogue.has(queue))
    }

    /// Nobody waits for a queue that is gone.
    fn dismiss_if_removed(&mut self, queue: QueueId) {
        if !self.is_removed(queue) {
            return;
        }
        while let Some(waiter) = self.shared.waiters.pop(queue) {
            self.shared.out.replies.push((waiter.token, Reply::Refused(Refusal::QueueMissing)));
        }
    }
}
