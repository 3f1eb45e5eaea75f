//! Routes a request to its group, and to the node that leads it.

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, CatalogueRefusal, OPERATIONS_SINCE};
use cmq_engine::command::{Command, NewMessage};
use cmq_engine::faults::{self, Fault};
use cmq_engine::outcome::{Deleted, Handled, VisibilityChange};

use super::Driver;
use crate::group::Group;
use crate::requests::barrier::{Read, Refresh};
use crate::requests::forwarder::{Call, Work};
use crate::requests::pending::ReplyTo;
use crate::requests::waiters::Waiter;
use crate::{GroupId, PeerBody, Receive, Reply, Request, Token};

impl<T: Token> Driver<T> {
    pub(super) fn request(&mut self, token: T, request: Request) {
        if self.shared.is_stopping {
            self.shared.reply(token, Reply::Stopping);
            return;
        }
        match request {
            Request::Catalogue(command) if command.is_operation() => self.operate(token, command),
            Request::Catalogue(mut command) => {
                self.adopt_new_volumes(&mut command);
                if self.leaves_majority(&command) {
                    self.call(token, GroupId::CATALOGUE, Work::Catalogue(command));
                } else {
                    let refused = Reply::Catalogue(Err(CatalogueRefusal::NoMajorityStays));
                    self.shared.reply(token, refused);
                }
            }
            Request::Send { queue, messages, bodies, home } => {
                self.send(token, queue, messages, bodies, home);
            }
            Request::Receive { ticket, receive: Receive { queue, max, wait_ms, visibility_ms, attempt } } => {
                // The clock shows whole milliseconds: one more, or a wait could end before its time.
                let deadline_ms = self.shared.now_ms() + wait_ms + u64::from(wait_ms > 0);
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
                    speculates_until_ms: None,
                    needs_bytes: 0,
                    misses: Vec::new(),
                };
                if attempt.is_none() || self.shared.topology.knows_all() {
                    self.receive(waiter);
                } else {
                    self.shared.barrier.read(Read::Attempt(waiter), self.shared.now_ms());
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
            Request::CompleteAndSend { shard, finished, stale, queue, mut message, content, body } => {
                let replica = self.groups.get(usize::from(shard.0)).and_then(|group| group.machine().shard());
                let may_propose =
                    |id: &u128| replica.is_some_and(|it| it.may_propose_id(&finished, queue, *id));
                let deduplication = message.deduplication().filter(may_propose);
                message
                    .set_deduplication(replica.and_then(|it| it.id_to_admit(&finished, &message, content)));
                if let Err(refusal) = self.charge_budget(shard, queue, std::slice::from_mut(&mut message)) {
                    return self.shared.reply(token, Reply::Refused(refusal));
                }
                message.set_deduplication(deduplication);
                let command = Command::CompleteAndSend { finished, stale, queue, message, content };
                let work = Work::Shard(command, vec![body]);
                self.work(token, shard, work, Reply::Deleted(vec![Deleted::Unknown]));
            }
            Request::Take { shard, queue, fate, messages } => {
                let unknown = Reply::Taken(vec![Handled::Missing; messages.len()]);
                self.command(token, shard, Command::Take { queue, fate, messages }, unknown);
            }
            Request::KeepTrash { shard, seconds } => {
                self.command(token, shard, Command::KeepTrash { seconds }, Reply::Handled(Handled::Missing));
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
                self.shared.barrier.read(Read::Count(token, queue), self.shared.now_ms());
            }
            Request::Bodies(shard, bodies) if self.has_shard(shard) => {
                self.groups[usize::from(shard.0)].look_up(token, bodies, &mut self.shared);
            }
            Request::Bodies(..) => self.shared.reply(token, Reply::NoLeader),
            Request::Refresh if faults::is_active(Fault::NameUnconfirmed) => {
                self.shared.reply(token, Reply::Refreshed);
            }
            Request::Refresh => {
                self.shared.barrier.refresh(
                    Refresh { token, work: None, otherwise: Reply::Refreshed },
                    self.shared.now_ms(),
                );
            }
        }
    }

    fn operate(&mut self, token: T, operation: CatalogueCommand) {
        if self.groups[0].machine().engine().number < OPERATIONS_SINCE {
            // An older member could not read the entry.
            self.shared.reply(token, Reply::Catalogue(Err(CatalogueRefusal::Missing)));
        } else if self.shared.operations.has_room() {
            self.shared.operations.add(token, operation, self.shared.now_ms());
        } else {
            self.shared.reply(token, Reply::FORWARDER_FULL);
        }
    }

    /// Has something done by a group, whoever leads it.
    pub(super) fn call(&mut self, token: T, group: GroupId, work: Work) {
        let until_ms = self.shared.deadline_ms();
        self.place(Call { caller: ReplyTo::Client(token), group, work, until_ms });
    }

    /// Puts a call on its way, here or to another node.
    pub(super) fn place(&mut self, call: Call<T>) {
        let group = &mut self.groups[usize::from(call.group.0)];
        let (is_receive, bytes, calls) =
            (call.work.is_receive(), call.work.body_bytes(), &self.shared.forwarder);
        let has_room = calls.has_room(bytes) && (group.is_in_touch() || calls.has_spare_room(bytes));
        if group.is_serving() && !(is_receive && group.holds_back_receives(&self.shared)) {
            group.take(call, &mut self.shared);
        } else if call.group != GroupId::CATALOGUE && self.shared.health.is_left_behind(self.shared.world) {
            self.shared.fail(call.caller, Reply::DiskFull);
        } else if self.would_respond_late(&call) {
            self.shared.fail(call.caller, Reply::Busy("it is behind the others"));
        } else if has_room {
            self.shared.forwarder.wait(call);
        } else {
            self.shared.fail(call.caller, Reply::FORWARDER_FULL);
        }
    }

    /// Whether the leader would store or hide messages, and this node could not say so in time. A delete does no harm if it is repeated.
    fn would_respond_late(&self, call: &Call<T>) -> bool {
        let is_receive = call.work.is_receive();
        if is_receive && self.disk_hangs() {
            return true;
        }
        let is_slow =
            self.groups[usize::from(call.group.0)].lags() || self.shared.health.fitness().is_stalling();
        (is_receive || call.work.is_send()) && is_slow && self.is_held_up()
    }

    /// Puts calls that wait to the nodes that lead now.
    pub(super) fn send_calls(&mut self, numbers: Vec<u64>) {
        let (now_ms, revision) = (self.shared.now_ms(), self.shared.topology.catalogue_revision());
        for number in numbers {
            let Some((id, is_unsent)) = self.shared.forwarder.group_of(number) else { continue };
            if !self.may_send(number, id, is_unsent) {
                continue;
            }
            let group = &mut self.groups[usize::from(id.0)];
            if group.is_serving() && is_unsent {
                let call = self.shared.forwarder.settle(number);
                call.into_iter().for_each(|call| group.take(call, &mut self.shared));
            } else if let Some(leader) = group.raft().leader_elsewhere()
                && let Some(message) =
                    self.shared.forwarder.put(number, group.raft().term(), revision, now_ms)
            {
                self.shared.send(leader, id, PeerBody::Call(Box::new(message)));
            }
        }
    }

    /// Whether a call may go to a leader now. A receive takes the memory for its answer only then: those that wait for a leader must
    /// not keep it from others. One that gets none, or whose client has left, ends here unless a leader may have it already.
    fn may_send(&mut self, number: u64, group: GroupId, is_unsent: bool) -> bool {
        let holds_back = self.groups[usize::from(group.0)].holds_back_receives(&self.shared);
        let Some((token, bytes)) = self.shared.forwarder.receiver(number) else { return true };
        let is_gone = token.is_gone();
        if is_unsent && (is_gone || !holds_back && !token.set_aside(bytes)) {
            if let Some(Call { caller: ReplyTo::Receive(waiter), .. }) = self.shared.forwarder.settle(number)
            {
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
        self.shared
            .barrier
            .refresh(Refresh { token, work: Some((shard, work)), otherwise: unknown }, self.shared.now_ms());
    }

    pub(super) fn has_shard(&self, shard: GroupId) -> bool {
        (1..=self.shared.topology.shards()).contains(&shard.0)
    }

    fn send(
        &mut self,
        token: T,
        queue: QueueId,
        mut messages: Vec<NewMessage>,
        mut bodies: Vec<Bytes>,
        home: Option<GroupId>,
    ) {
        let at = home.map_or_else(|| self.choose_for_send(), |home| usize::from(home.0));
        if !(1..self.groups.len()).contains(&at) {
            return self.shared.reply(token, Reply::NoLeader);
        }
        // A slow transfer is repeated, often with newer messages behind it. To write its bodies again would make the disk slower still.
        let shard = self.groups[at].machine().shard();
        let is_stored = |one: &&[NewMessage]| shard.is_some_and(|shard| shard.has_stored(queue, one));
        let stored = messages.chunks(1).take_while(is_stored).count();
        messages.drain(..stored);
        bodies.drain(..stored);
        if stored > 0 && messages.is_empty() {
            return self.shared.reply(token, Reply::Sent(self.groups[at].id(), Vec::new()));
        }
        let others = (1..self.groups.len()).filter(|at| home.is_none() && self.groups[*at].is_in_touch());
        let admitted = self.admit_send(queue, &messages, at, others).map(|at| self.groups[at].id());
        match admitted.and_then(|group| self.charge_budget(group, queue, &mut messages).map(|()| group)) {
            Err(refusal) => self.shared.reply(token, Reply::Refused(refusal)),
            Ok(group) => {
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
        let has_room = |group: &Group<T>| group.accepts_sends(&self.shared);
        let chosen = find(&|group| group.is_serving() && has_room(group))
            .or_else(|| find(&|group| group.is_in_touch() && has_room(group)))
            .or_else(|| find(&Group::is_serving))
            .or_else(|| find(&|group| group.raft().leader_elsewhere().is_some()));
        self.last_shard = chosen.map_or(start, |at| at - 1);
        1 + self.last_shard
    }

    /// What waits for other nodes is tried again, or its time is over.
    pub(super) fn look_after_calls(&mut self) {
        let now_ms = self.shared.now_ms();
        let (sent, unsent) = self.shared.forwarder.settle_overdue(now_ms);
        for call in sent {
            if call.work.is_receive() {
                self.groups[usize::from(call.group.0)].miss_receive(now_ms);
            }
            self.shared.fail(call.caller, Reply::Unknown);
        }
        unsent.into_iter().for_each(|call| self.shared.fail(call.caller, Reply::NoLeader));
        for (token, was_proposed) in self.shared.operations.take_overdue(now_ms) {
            self.shared.reply(token, if was_proposed { Reply::Unknown } else { Reply::NoLeader });
        }
        while let Some(token) = self.shared.barrier.take_overdue(now_ms) {
            self.shared.reply(token, Reply::NoLeader);
        }
        for group in &mut self.groups {
            group.time_out_requests(&mut self.shared);
            group.retry_remote_reads(&mut self.shared);
        }
        let due = self.shared.forwarder.due(now_ms);
        self.send_calls(due);
        self.repeat_rounds();
    }
}
