//! Gets bodies to where they are needed: to a client, to a witness, or to a new holder.

use bytes::Bytes;
use cmq_engine::faults::{self, Fault};
use cmq_engine::message::BodyRef;
use cmq_engine::outcome::Delivery;
use cmq_storage::{StoreError, Tree};

use super::Group;
use crate::bodies::backfill::Task;
use crate::bodies::cold::{Asker, ColdRead, Resumed};
use crate::bodies::fetch::{BodyFetch, BodyRows, Page, Range};
use crate::bodies::local;
use crate::bodies::remote::{RemoteRead, any_holder};
use crate::requests::waiters::Waiter;
use crate::shared::Shared;
use crate::{Fatal, NodeId, PeerBody, Reply, Token};

impl<T: Token> Group<T> {
    /// Responds to a local receive as soon as the bodies of its messages are here.
    pub(super) fn deliver(
        &mut self,
        waiter: Waiter<T>,
        deliveries: Vec<Delivery>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        if !self.raft.is_holder() {
            return self.deliver_from_holder(waiter, deliveries, shared);
        }
        match self.wait_if_cold(Asker::Client(waiter, deliveries), shared) {
            Some(Asker::Client(waiter, deliveries)) => {
                self.deliver_from_here(waiter, deliveries, &[], shared)
            }
            _ => Ok(()),
        }
    }

    fn deliver_from_here(
        &mut self,
        waiter: Waiter<T>,
        deliveries: Vec<Delivery>,
        finished: &[BodyRef],
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        match self.read_delivered(&deliveries, finished, shared) {
            Ok(rows) => self.hand_out(waiter, deliveries, rows, shared),
            Err(error) => self.read_elsewhere(error, waiter, deliveries, shared),
        }
    }

    fn deliver_from_holder(
        &mut self,
        waiter: Waiter<T>,
        deliveries: Vec<Delivery>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        match deliveries.iter().map(|delivery| shared.bodies.cached(self.id, delivery.body)).collect() {
            Some(rows) => self.hand_out(waiter, deliveries, rows, shared)?,
            None => self.remote_reads.receive(waiter, deliveries, shared.now_ms()),
        }
        Ok(())
    }

    /// Returns a request whose bodies can be taken now. Any other waits for [`Self::end_read`].
    fn wait_if_cold(&mut self, asker: Asker<T>, shared: &mut Shared<T>) -> Option<Asker<T>> {
        let (prefix, applied) = (self.prefix(), self.raft.applied().index);
        self.remote_reads.cold().wait(asker, prefix, applied, &mut shared.bodies)
    }

    pub(crate) fn begin_reads(&mut self, reads: &mut Vec<ColdRead>, shared: &mut Shared<T>) {
        self.remote_reads.cold().begin(&mut shared.bodies, reads);
    }

    /// Responds to the requests that have waited for a read.
    pub(crate) fn end_read(&mut self, read: ColdRead, shared: &mut Shared<T>) -> Result<(), Fatal> {
        for Resumed { asker, prefix, finished } in self.remote_reads.cold().end(read, &mut shared.bodies) {
            // After a snapshot or a change of roles, a missing row is no sign of corruption.
            let has_rows = prefix == self.prefix() && self.raft.is_holder();
            let sent = match asker {
                Asker::Client(waiter, deliveries) => {
                    match has_rows {
                        true => self.deliver_from_here(waiter, deliveries, &finished, shared)?,
                        false => self.deliver_from_holder(waiter, deliveries, shared)?,
                    }
                    continue;
                }
                // The other node asks again.
                _ if !has_rows => continue,
                Asker::Witness(to, deliveries) => self.send_delivered(to, &deliveries, &finished, shared),
                Asker::Peer(to, bodies) => self.send_requested(to, &bodies, shared),
            };
            sent.or_else(|error| self.survive(error, shared))?;
        }
        Ok(())
    }

    /// The rows of messages that are being delivered. Those of `finished` ones are empty, even if the read was in time for them.
    fn read_delivered(
        &self,
        deliveries: &[Delivery],
        finished: &[BodyRef],
        shared: &mut Shared<T>,
    ) -> Result<Vec<Bytes>, StoreError> {
        let read = |delivery: &Delivery| {
            if finished.contains(&delivery.body) {
                shared.bodies.remove(self.id, delivery.body);
                return Ok(Bytes::new());
            }
            if faults::is_active(Fault::BodyDeletedEarly) {
                shared.batch.delete(Tree::Log, self.prefix().body(delivery.body));
            }
            local::read_delivered(delivery, &self.raft, &mut shared.bodies, &*shared.store)
        };
        deliveries.iter().map(read).collect()
    }

    /// Responds to a receive. Messages that others have finished by now have empty rows.
    fn hand_out(
        &mut self,
        waiter: Waiter<T>,
        deliveries: Vec<Delivery>,
        rows: Vec<Bytes>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        if rows.iter().all(Bytes::is_empty) {
            shared.receives.retry(waiter);
            return Ok(());
        }
        // Without the finished ones, the rest might be out of order.
        if rows.iter().any(Bytes::is_empty) || waiter.token.is_gone() {
            self.release(&deliveries, waiter.attempt);
            shared.reply(waiter.token, Reply::Unknown);
            return Ok(());
        }
        let received = match local::decode(&deliveries, rows, self.prefix()) {
            Ok(received) => received,
            Err(error) => return self.read_elsewhere(error, waiter, deliveries, shared),
        };
        if faults::is_active(Fault::SeenLeaseReleased) {
            self.release(&deliveries, waiter.attempt);
        }
        self.confirm(&deliveries);
        shared.receives.wake(waiter.queue);
        // A turn that reads many bodies takes milliseconds. Meanwhile other cores can write the first responses.
        shared.out.replies.extend(waiter.token.answer_early(Reply::Received(received)));
        Ok(())
    }

    /// Falls back to another holder, because the local bodies are corrupt.
    fn read_elsewhere(
        &mut self,
        error: StoreError,
        waiter: Waiter<T>,
        deliveries: Vec<Delivery>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        // A sole voter must stop: no other node is sure to have them, and they would be received in vain until they are dead letters.
        if !self.raft.has_several_voters() {
            return Err(error.into());
        }
        self.survive(error, shared)?;
        self.remote_reads.receive(waiter, deliveries, shared.now_ms());
        Ok(())
    }

    /// Reads bodies from a holder for a client that browses.
    pub(crate) fn look_up(&mut self, token: T, bodies: Vec<BodyRef>, shared: &mut Shared<T>) {
        self.request_bodies(bodies.clone(), shared);
        self.remote_reads.browse(token, bodies, shared.now_ms());
    }

    pub(crate) fn has_remote_reads(&self) -> bool {
        !self.remote_reads.is_empty()
    }

    /// Requests the bodies that are late, and fails the reads that are overdue.
    pub(crate) fn retry_remote_reads(&mut self, shared: &mut Shared<T>) {
        let now_ms = shared.now_ms();
        for read in self.remote_reads.take_overdue(now_ms) {
            let token = match read {
                RemoteRead::Browse(token) => token,
                RemoteRead::Receive(waiter, deliveries) => {
                    self.release(&deliveries, waiter.attempt);
                    self.lag.miss_bodies(self.raft.term(), now_ms);
                    waiter.token
                }
            };
            shared.reply(token, Reply::Unknown);
        }
        for bodies in self.remote_reads.due_requests(now_ms) {
            self.request_bodies(bodies, shared);
        }
    }

    fn request_bodies(&self, bodies: Vec<BodyRef>, shared: &mut Shared<T>) {
        if let Some(holder) =
            any_holder(&self.raft, shared.health.pulses(), shared.now_ms(), &mut shared.random)
        {
            self.send_fetch(holder, BodyFetch::Ask(bodies), shared);
        }
    }

    /// Handles a peer's message about bodies. A node that gets no response asks again, at any holder.
    pub(super) fn take_fetch(
        &mut self,
        from: NodeId,
        fetch: BodyFetch,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        let now_ms = shared.now_ms();
        match fetch {
            BodyFetch::Ask(bodies) => {
                self.serve_bodies(from, &bodies, shared).or_else(|error| self.survive(error, shared))?
            }
            BodyFetch::AskPage(range) => {
                self.serve_page(from, range, shared).or_else(|error| self.survive(error, shared))?
            }
            BodyFetch::Rows(rows) => self.take_rows(rows, shared)?,
            BodyFetch::Page(page) if self.backfill_task(shared) == Some(Task::Fetch(page.range)) => {
                self.backfill.take_page(from, page, self.raft.log_mut(), &mut shared.batch, now_ms);
            }
            BodyFetch::Page(_) => {}
            BodyFetch::Filled(since) => {
                self.membership.backfill_completed(from, since, &self.raft.log().roles)
            }
        }
        Ok(())
    }

    fn take_rows(&mut self, rows: BodyRows, shared: &mut Shared<T>) -> Result<(), Fatal> {
        self.lag.got_bodies(shared.now_ms());
        let (bodies, rows): (Vec<BodyRef>, Vec<Bytes>) = rows.into_iter().unzip();
        let Some(reads) = self.remote_reads.complete(&bodies) else {
            // Usually their receive is applied here in a moment.
            let unfinished = bodies.into_iter().zip(rows).filter(|(_, row)| !row.is_empty());
            unfinished.for_each(|(body, row)| shared.bodies.insert(self.id, body, row));
            return Ok(());
        };
        for read in reads {
            match read {
                RemoteRead::Receive(waiter, deliveries) => {
                    self.hand_out(waiter, deliveries, rows.clone(), shared)?
                }
                RemoteRead::Browse(token) => shared.reply(token, Reply::Bodies(rows.clone())),
            }
        }
        Ok(())
    }

    /// As leader, sends the bodies of a forwarded receive to a node that does not store them.
    pub(super) fn push_bodies(
        &mut self,
        to: NodeId,
        deliveries: &[Delivery],
        shared: &mut Shared<T>,
    ) -> Result<(), StoreError> {
        match self.wait_if_cold(Asker::Witness(to, deliveries.to_vec()), shared) {
            Some(_) => self.send_delivered(to, deliveries, &[], shared),
            None => Ok(()),
        }
    }

    fn send_delivered(
        &self,
        to: NodeId,
        deliveries: &[Delivery],
        finished: &[BodyRef],
        shared: &mut Shared<T>,
    ) -> Result<(), StoreError> {
        let rows = self.read_delivered(deliveries, finished, shared)?;
        self.send_rows(to, deliveries.iter().map(|delivery| delivery.body).zip(rows).collect(), shared)
    }

    fn serve_bodies(
        &mut self,
        to: NodeId,
        bodies: &[BodyRef],
        shared: &mut Shared<T>,
    ) -> Result<(), StoreError> {
        if !self.can_serve(bodies.iter().map(|body| body.index).max().unwrap_or(0), shared) {
            return Ok(());
        }
        match self.wait_if_cold(Asker::Peer(to, bodies.to_vec()), shared) {
            Some(_) => self.send_requested(to, bodies, shared),
            None => Ok(()),
        }
    }

    fn send_requested(
        &self,
        to: NodeId,
        bodies: &[BodyRef],
        shared: &mut Shared<T>,
    ) -> Result<(), StoreError> {
        let rows = local::read_requested(bodies, self.prefix(), &mut shared.bodies, &*shared.store)?;
        shared.read_budget.spend(rows.iter().map(|(_, row)| row.len()).sum());
        self.send_rows(to, rows, shared)
    }

    fn serve_page(&self, to: NodeId, range: Range, shared: &mut Shared<T>) -> Result<(), StoreError> {
        if !self.can_serve(range.last, shared) || self.corruption.is_paused(shared.now_ms()) {
            return Ok(());
        }
        let page_bytes = shared.config.snapshot_page_bytes;
        let deleted_to = self.deleted.index(self.deletes_issued_to(), &shared.batch);
        let (mut rows, next) = local::read_page(range, self.prefix(), page_bytes, &*shared.store)?;
        rows.retain(|(_, row)| !row.is_empty());
        shared.read_budget.spend(page_bytes);
        local::verify(&rows, self.prefix())?;
        self.send_fetch(to, BodyFetch::Page(Page { range, rows, next, deleted_to }), shared);
        Ok(())
    }

    /// Whether this replica has every unfinished body up to an entry, and time to read in this turn.
    fn can_serve(&self, index: u64, shared: &Shared<T>) -> bool {
        let durable = self.raft.durably_applied().unwrap_or_default();
        self.raft.is_holder() && index <= durable.index && !shared.read_budget.is_spent()
    }

    /// The applied index, unless deletes of bodies are deferred by a purge or by a backup.
    pub(super) fn deletes_issued_to(&self) -> Option<u64> {
        (!self.machine.has_remains() && self.backup.kept_bodies().next().is_none())
            .then(|| self.raft.applied().index)
    }

    fn send_rows(&self, to: NodeId, rows: BodyRows, shared: &mut Shared<T>) -> Result<(), StoreError> {
        local::verify(&rows, self.prefix())?;
        self.send_fetch(to, BodyFetch::Rows(rows), shared);
        Ok(())
    }

    pub(super) fn send_fetch(&self, to: NodeId, fetch: BodyFetch, shared: &mut Shared<T>) {
        shared.send(to, self.id, PeerBody::Transfer(Box::new(fetch)));
    }
}
