//! Diagnostics that bypass the log: the reports of the trace, and gossip between nodes.
//!
//! Gossip travels as a [`Relay`] block of the catalogue, which no backup borrows. Older releases ignore a block that they have not asked
//! for. All gossip has the same block number, so a busy link keeps one large message, and drops the next as a repetition.

use std::sync::Arc;

use bytes::Bytes;

use super::inbox::Inbox;
use super::{NodeHandle, Token};
use crate::backup::relay::{Relay, Word};
use crate::driver::Driver;
use crate::trace::Report;
use crate::{GroupId, NodeId, PeerBody, PeerMessage};

/// Takes the diagnostics of a node. It must not block.
pub trait Observer: Send + Sync {
    /// The reports of a turn, on the driver's thread. Only receives may have had their replies before.
    fn trace(&self, reports: Vec<Report>);

    /// What another node gave to [`NodeHandle::gossip`].
    fn hear(&self, from: NodeId, gossip: Bytes);
}

impl NodeHandle {
    /// Starts the trace. The first observer stays.
    pub fn observe(&self, observer: Arc<dyn Observer>) {
        _ = self.inbox.observer.set(observer);
    }

    /// Sends bytes to the observers of other nodes, once. They may get lost.
    pub async fn gossip(&self, to: Vec<NodeId>, gossip: Bytes) {
        let message = move || {
            let relay = Relay { id: 0, word: Word::Block(0, gossip.clone()) };
            PeerMessage { group: GroupId::CATALOGUE, body: PeerBody::Relay(Box::new(relay)) }
        };
        _ = self.order(move |driver| to.into_iter().for_each(|node| driver.tell(node, message()))).await;
    }

    pub(super) fn hear_gossip(&self, from: NodeId, relay: Relay) {
        if let (Some(observer), Word::Block(_, gossip)) = (self.inbox.observer.get(), relay.word) {
            observer.hear(from, gossip);
        }
    }
}

impl Inbox {
    /// Runs a turn, and hands its reports to the observer.
    pub(super) fn observed<T>(
        &self,
        driver: &mut Driver<Token>,
        turn: impl FnOnce(&mut Driver<Token>) -> T,
    ) -> T {
        let Some(observer) = self.observer.get() else { return turn(driver) };
        driver.start_trace(|entry| entry.labels.is_traced());
        let (output, reports) = (turn(driver), driver.take_trace());
        if !reports.is_empty() {
            observer.trace(reports);
        }
        output
    }
}
