//! Bodies for the clients of a node that does not store them.
//!
//! When the leader applies a receive of such a node, it sends the bodies at once. So they are there about when the node applies the
//! entry itself. Only if they are not does it ask a holder.

use std::collections::BTreeMap;

use bytes::Bytes;
use cmq_engine::message::BodyRef;
use cmq_engine::outcome::Delivery;
use cmq_storage::StoreError;

use super::Group;
use crate::bodies::body;
use crate::bodies::transfer::{BodyRows, Transfer};
use crate::requests::waiters::Waiter;
use crate::shared::Shared;
use crate::{Fatal, NodeId, PeerBody, Reply, Token};

/// Milliseconds after which bodies that have not come are asked for. Twice as many pass before each repetition.
const ASK_MS: u64 = 200;

/// Who waits for bodies.
#[derive(Debug)]
enum Borrower<T> {
    /// A receive that has its messages.
    Receive(Waiter<T>, Vec<Delivery>),
    /// Somebody who only looks at them.
    Browse(T),
}

/// Those who wait for the same bodies.
#[derive(Debug)]
pub(super) struct Awaited<T> {
    borrowers: Vec<Borrower<T>>,
    ask_ms: u64,
    until_ms: u64,
}

/// All who wait, by the bodies that they wait for. The memory for answers bounds them.
pub(super) type Borrowers<T> = BTreeMap<Vec<BodyRef>, Awaited<T>>;

impl<T: Token> Group<T> {
    pub(super) fn take_transfer(
        &mut self,
        from: NodeId,
        transfer: Transfer,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        let sent = match transfer {
            Transfer::Ask(bodies) => self.answer_ask(from, &bodies, shared),
            Transfer::AskPage(range) => self.send_page(from, range, shared),
            Transfer::Rows(rows) => return self.take_rows(rows, shared),
            Transfer::Page(page) => {
                self.take_bodies(from, page, shared);
                Ok(())
            }
            Transfer::Filled(since) => {
                self.hear_filled(from, since);
                Ok(())
            }
        };
        // Who gets no answer asks again, at any holder.
        sent.or_else(|failure| self.outlast(failure, shared))
    }

    /// Answers a receive as soon as the bodies of its messages are here.
    pub(super) fn borrow(
        &mut self,
        waiter: Waiter<T>,
        deliveries: Vec<Delivery>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        let bodies = Vec::from_iter(deliveries.iter().map(|delivery| delivery.body));
        match bodies.iter().map(|body| shared.bodies.cached(self.id, *body)).collect() {
            Some(rows) => self.hand_out(waiter, deliveries, rows, shared)?,
            None => self.wait_for(bodies, Borrower::Receive(waiter, deliveries), shared),
        }
        Ok(())
    }

    /// Answers a receive with the bodies of another holder, because those here are damaged.
    pub(super) fn borrow_instead(
        &mut self,
        damage: StoreError,
        waiter: Waiter<T>,
        deliveries: Vec<Delivery>,
        shared: &mut Shared<T>,
    ) -> Result<(), Fatal> {
        // An only voter must end: nobody else is sure to have them, and they would be received in vain until they are dead letters.
        if !self.has_several_voters() {
            return Err(damage.into());
        }
        self.outlast(damage, shared)?;
        let bodies = deliveries.iter().map(|delivery| delivery.body).collect();
        self.wait_for(bodies, Borrower::Receive(waiter, deliveries), shared);
        Ok(())
    }

    /// Gets bodies from a holder, for somebody who only looks at them.
    pub(crate) fn look_up(&mut self, token: T, bodies: Vec<BodyRef>, shared: &mut Shared<T>) {
        self.tell_holder(Transfer::Ask(bodies.clone()), shared);
        self.wait_for(bodies, Borrower::Browse(token), shared);
    }

    fn wait_for(&mut self, bodies: Vec<BodyRef>, borrower: Borrower<T>, shared: &Shared<T>) {
        let (ask_ms, until_ms) = (shared.world.monotonic_ms + ASK_MS, shared.patience_ms());
        let awaited =
            self.borrowers.entry(bodies).or_insert(Awaited { borrowers: Vec::new(), ask_ms, until_ms });
        awaited.borrowers.push(borrower);
    }

    pub(crate) fn has_borrowers(&self) -> bool {
        !self.borrowers.is_empty()
    }

    /// Asks for bodies that are late, or gives up on them.
    pub(crate) fn look_after_borrowers(&mut self, shared: &mut Shared<T>) {
        let now_ms = shared.world.monotonic_ms;
        let overdue = Vec::from_iter(self.borrowers.extract_if(.., |_, awaited| awaited.until_ms <= now_ms));
        for borrower in overdue.into_iter().flat_map(|(_, awaited)| awaited.borrowers) {
            if matches!(borrower, Borrower::Receive(..)) {
                self.miss_bodies(now_ms);
            }
            let (Borrower::Receive(Waiter { token, .. }, _) | Borrower::Browse(token)) = borrower;
            shared.out.replies.push((token, Reply::Unknown));
        }
        let mut late = Vec::new();
        for (bodies, awaited) in self.borrowers.iter_mut().filter(|(_, awaited)| awaited.ask_ms <= now_ms) {
            awaited.ask_ms = now_ms + 2 * ASK_MS;
            late.push(bodies.clone());
        }
        late.into_iter().for_each(|bodies| self.tell_holder(Transfer::Ask(bodies), shared));
    }

    fn tell_holder(&self, transfer: Transfer, shared: &mut Shared<T>) {
        if let Some(holder) = self.any_holder(shared) {
            shared.send(holder, self.id, PeerBody::Transfer(Box::new(transfer)));
        }
    }

    /// One of the voters that are there. Each of them is a holder, unless this replica is behind.
    pub(super) fn any_holder(&self, shared: &mut Shared<T>) -> Option<NodeId> {
        let present = shared.pulses.present(shared.world.monotonic_ms, |_| true);
        let mut voters =
            Vec::from_iter(present.filter(|node| self.raw.store().members.voters.contains(node)));
        // A node that has just started has heard no pulse yet, and one that is gone seems present for a while.
        voters.extend(self.leader_elsewhere().map(|(leader, _)| leader));
        shared.random().checked_rem(voters.len() as u64).map(|at| voters[at as usize])
    }

    fn take_rows(&mut self, rows: BodyRows, shared: &mut Shared<T>) -> Result<(), Fatal> {
        self.note_bodies(shared.world.monotonic_ms);
        let (bodies, rows): (Vec<BodyRef>, Vec<Bytes>) = rows.into_iter().unzip();
        let Some(awaited) = self.borrowers.remove(&bodies) else {
            // Most often the receive is applied here in a moment.
            let unfinished = bodies.into_iter().zip(rows).filter(|(_, row)| !row.is_empty());
            unfinished.for_each(|(body, row)| shared.bodies.insert(self.id, body, row));
            return Ok(());
        };
        for borrower in awaited.borrowers {
            match borrower {
                Borrower::Receive(waiter, deliveries) => {
                    self.hand_out(waiter, deliveries, rows.clone(), shared)?
                }
                Borrower::Browse(token) => shared.out.replies.push((token, Reply::Bodies(rows.clone()))),
            }
        }
        Ok(())
    }

    fn answer_ask(&self, to: NodeId, bodies: &[BodyRef], shared: &mut Shared<T>) -> Result<(), Fatal> {
        let newest = bodies.iter().map(|body| body.index).max().unwrap_or(0);
        if !self.may_lend(newest, shared) {
            return Ok(());
        }
        let read = |body: &BodyRef| shared.bodies.take(self.prefix(), *body, None, &*shared.store);
        let rows = bodies
            .iter()
            .map(read)
            .map(|row| row.map(Option::unwrap_or_default))
            .collect::<Result<Vec<_>, _>>()?;
        shared.note_read(rows.iter().map(Bytes::len).sum());
        self.lend(to, bodies.iter().copied().zip(rows).collect(), shared)
    }

    /// Whether this replica can say of every body up to an entry what it is, or that it is finished; and has time for it in this turn.
    pub(super) fn may_lend(&self, index: u64, shared: &Shared<T>) -> bool {
        self.is_holder() && index <= self.tail().0 && shared.may_read()
    }

    /// Sends bodies to a node that does not store them.
    pub(super) fn lend(&self, to: NodeId, rows: BodyRows, shared: &mut Shared<T>) -> Result<(), Fatal> {
        self.check_rows(&rows)?;
        shared.send(to, self.id, PeerBody::Transfer(Box::new(Transfer::Rows(rows))));
        Ok(())
    }

    pub(super) fn check_rows(&self, rows: &BodyRows) -> Result<(), StoreError> {
        rows.iter().try_for_each(|(address, row)| body::check(row, &|| self.prefix().body_name(*address)))
    }
}
