//! What passes between clients and nodes.

use cmq_engine::catalogue::{CatalogueRefusal, DeletionPolicy};
use cmq_engine::outcome::Refusal;
use cmq_replication::driver::Driver;
use cmq_replication::{Input, NodeId, Reply};

use super::request::request;
use super::{Event, Phase, World};
use crate::clients::{remove_again, turn_off_rewinding};
use crate::finding::Finding;
use crate::history::{Action, KnownQueue, Operation, OperationId, QueueNumber};
use crate::plan::pick;
use crate::tally::Sight;

/// Time that a client waits for an answer beside the wait it asked for, microseconds.
const PATIENCE_US: std::ops::Range<u64> = 500_000..4_000_000;
/// Time on the way between a client and a node at most, microseconds.
const CLIENT_DELAY_US: u64 = 400;
/// Time after which a call without an answer has surely ended, microseconds.
pub(super) const ASK_AGAIN_US: u64 = 5_000_000;

impl World {
    /// A client asks for something.
    pub(super) fn client_acts(&mut self, client: usize) {
        if self.silent_until_us > self.now_us {
            let rest_us = self.rng.u64(..=self.plan.rest_us);
            return self.at(self.silent_until_us - self.now_us + rest_us, Event::Client(client));
        }
        let Some(action) = self.next_action(client) else {
            let idle_us = match self.phase {
                Phase::Drain => 20_000,
                Phase::Calm => 500_000,
                _ => 100_000,
            };
            return self.at(idle_us, Event::Client(client));
        };
        let node = self.whom();
        self.ask(Some(client), node, action);
    }

    /// What a client asks for in this phase; None: nothing for now.
    fn next_action(&mut self, client: usize) -> Option<Action> {
        match self.phase {
            Phase::Founding | Phase::Clearing | Phase::Forgetting | Phase::Closing if client > 0 => None,
            Phase::Founding => {
                self.history.queues.iter().position(|queue| queue.id.is_none()).map(Action::Create)
            }
            Phase::Clearing => remove_again(&self.history),
            Phase::Storm if self.plan.changes_members() && self.rng.u8(..100) == 0 => self.order_members(),
            Phase::Storm | Phase::Fair | Phase::Absence => {
                let order = self.order_shards().or_else(|| self.operate());
                Some(order.unwrap_or_else(|| self.clients.next(&mut self.history, self.now_us)))
            }
            Phase::Drain => self.clients.drain(&self.undrained),
            Phase::Forgetting => self
                .keeping()
                .map(|queue| turn_off_rewinding(queue, &self.history))
                .or_else(|| self.drop_trash()),
            Phase::Closing => self.finish_closing(),
            Phase::Calm => None,
        }
    }

    /// Whom a client asks: any node takes any call. What is asked for the last time goes to one that runs.
    pub(super) fn whom(&mut self) -> NodeId {
        let running = self.running();
        let is_patient = self.phase == Phase::Drain || self.plan.changes_members();
        if is_patient && !running.is_empty() {
            return *pick(&mut self.rng, &running);
        }
        self.rng.u64(1..=self.plan.replicas)
    }

    /// A queue with rewinding that was not turned off.
    pub(super) fn keeping(&self) -> Option<usize> {
        let is_off = |number: usize| {
            let mut operations = self.history.operations.iter().rev();
            let change = operations.find(|operation| {
                matches!(operation.action, Action::Change(queue, _) if queue == number)
                    && matches!(operation.reply, Some(Reply::Catalogue(Ok(_))))
            });
            change.is_some_and(|operation| {
                let is_last = operation.asked_us >= self.history.rest_us.unwrap_or(u64::MAX);
                is_last
                    && matches!(&operation.action, Action::Change(_, to) if to.settings.rewind_seconds == 0)
            })
        };
        let numbered = self.history.queues.iter().enumerate();
        let mut keeping = numbered.filter(|(number, queue)| queue.keeps_deleted() && !is_off(*number));
        keeping.next().map(|(number, _)| number)
    }

    /// Puts a call to a node; `client` waits for the answer.
    pub(super) fn ask(&mut self, client: Option<usize>, node: NodeId, action: Action) {
        let id = self.history.operations.len() as OperationId;
        self.count_deed(&action);
        self.note_removal(&action);
        let wait_us = if let Action::Receive { wait_ms, .. } = action { wait_ms * 1_000 } else { 0 };
        self.trace.mix(&[self.now_us, 6, id, node]);
        self.trace.note(self.now_us, || format!("operation {id} to node {node}: {action:?}"));
        self.history.operations.push(Operation {
            node,
            action,
            asked_us: self.now_us,
            answered_us: 0,
            reply: None,
        });
        self.waiting.extend(client.map(|client| (id, client)));
        // A call may get lost on its way; a connection of clients is good otherwise.
        if self.phase == Phase::Drain || self.rng.u16(..500) > 0 {
            let delay_us = self.rng.u64(50..=CLIENT_DELAY_US);
            self.at(delay_us, Event::Request(node, id));
        }
        let patience_us = self.rng.u64(PATIENCE_US);
        self.at(patience_us + wait_us, Event::Over(id));
    }

    /// Asks a node to create a queue, until that is answered.
    pub(super) fn create(&mut self, node: NodeId, known: KnownQueue) -> Result<QueueNumber, Finding> {
        let queue = self.history.queues.len();
        self.history.queues.push(known);
        while self.history.queues[queue].id.is_none() {
            self.ask(None, node, Action::Create(queue));
            self.run_for(ASK_AGAIN_US)?;
        }
        Ok(queue)
    }

    pub(super) fn request_arrives(&mut self, node: NodeId, id: OperationId) {
        let progress = |queue| Some(self.driver(node)?.redrive_progress(queue));
        let request = request(&self.history, self.shards, id, progress);
        // Clients reach a newcomer when it has data.
        let is_open = !self.node(node).is_new || self.node(node).driver().is_some_and(Driver::is_ready);
        if is_open && self.input(node, Input::Request(id, request)) {
            self.note_arrival(node, id);
            if let Some(process) = self.node(node).process() {
                process.pending.insert(id);
            }
        } else {
            // The connection is refused.
            self.at(CLIENT_DELAY_US, Event::Over(id));
        }
    }

    /// A node answers.
    pub(super) fn answered(&mut self, node: NodeId, id: OperationId, reply: Reply) {
        self.trace.mix(&[self.now_us, 7, id, node]);
        self.trace.mix_reply(&reply);
        self.trace.note(self.now_us, || format!("operation {id} answered: {reply:?}"));
        let delay_us = self.rng.u64(50..=CLIENT_DELAY_US);
        // Answers get lost too; what the broker said counts nevertheless.
        let is_heard = self.phase == Phase::Drain || self.rng.u16(..500) > 0;
        if is_heard {
            self.at(delay_us, Event::Over(id));
        }
        self.see(id, &reply);
        if reply == Reply::Refused(Refusal::QueueMissing) {
            self.check_missing(id);
        }
        self.note_homes(node, id, &reply);
        self.check_fresh(node, id, &reply);
        self.check_served(node, id, &reply);
        self.note_throttled(node, id, &reply);
        self.use_at_once(node, id, &reply);
        self.check_returned(node, id, &reply);
        if is_heard && let Reply::Received(received) = &reply {
            self.at(delay_us, Event::Heard(received.clone()));
        }
        let is_stopping = self.node(node).process().is_some_and(|process| process.is_stopping);
        let operation = &mut self.history.operations[id as usize];
        operation.answered_us = self.now_us;
        if is_stopping && reply == Reply::Received(Vec::new()) {
            // It ends a wait early, and does not look around for that.
            return self.tally.sight(Sight::Doubt);
        }
        match (&operation.action, &reply) {
            (Action::Send { .. }, Reply::NoLeader | Reply::Busy(_)) => {
                operation.reply = Some(reply);
                return self.tally.sight(Sight::NotDone);
            }
            (_, Reply::NoLeader | Reply::Unknown | Reply::Stopping | Reply::Busy(_)) => {
                return self.tally.sight(Sight::Doubt);
            }
            (Action::Create(queue), Reply::Catalogue(outcome)) => {
                let queue = &mut self.history.queues[*queue];
                match outcome {
                    Ok(Some(id)) => (queue.id, queue.created_us) = (Some(*id), self.now_us),
                    _ => queue.removal_asked_us = Some(self.now_us),
                }
            }
            (
                Action::Remove(queue) | Action::DeleteClosed { queue, .. },
                Reply::Catalogue(Ok(_) | Err(CatalogueRefusal::Missing)),
            ) => {
                self.history.queues[*queue].is_removed = true;
            }
            (Action::Withdraw(queue), Reply::Catalogue(outcome)) => {
                let queue = &mut self.history.queues[*queue];
                let is_gone = *outcome == Err(CatalogueRefusal::Missing) || outcome.is_ok();
                queue.is_removed |= is_gone && queue.deletion == Some(DeletionPolicy::Delete);
                queue.withdrawn_us.get_or_insert(self.now_us);
            }
            _ => {}
        }
        operation.reply = Some(reply);
        self.tally.operations += 1;
        if self.silence_at.is_some_and(|at| self.tally.operations >= at) {
            self.silence_at = None;
            self.silent_until_us = self.now_us + self.plan.silence_ms.unwrap_or(0) * 1_000;
        }
    }

    /// The client of an operation goes on.
    pub(super) fn operation_is_over(&mut self, id: OperationId) {
        let Some(client) = self.waiting.remove(&id) else { return };
        let operation = &self.history.operations[id as usize];
        let got_nothing = match &operation.reply {
            Some(Reply::Received(received)) => received.is_empty(),
            reply => *reply == Some(Reply::Refused(Refusal::TooManyInFlight)),
        };
        if let Action::Create(queue) = operation.action
            && operation.reply.is_none()
            && self.phase != Phase::Founding
        {
            // Nobody knows whether it exists: it is not used.
            self.history.queues[queue].removal_asked_us.get_or_insert(self.now_us);
        }
        let rest_us = match self.phase {
            // All clients may wait for the end of one lease, and the history keeps every call.
            Phase::Drain if got_nothing => self.rng.u64(..=10_000 * self.plan.clients as u64),
            Phase::Drain => 2_000,
            _ => self.rng.u64(..=self.plan.rest_us),
        };
        self.at(rest_us, Event::Client(client));
    }
}
