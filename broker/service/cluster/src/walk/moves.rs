//! The end of a move by the service: the source is deleted after its content is stored elsewhere.
//!
//! A move ends with a `Delete`, as a transfer does, because the ledgers count every `Remove` as an operator's discard.

use cmq_engine::browse::{MessageState, MessageView, Place, Visited};
use cmq_engine::command::StaleHandle;
use cmq_engine::message::DeliveryId;
use cmq_engine::outcome::{Deleted, Handled};
use cmq_replication::runtime::browse::{Filter, STEP_LOOKS_MAX, Walk};
use cmq_replication::{GroupId, Reply, Request};
use futures_util::future::join_all;

use crate::types::ServiceError;
use crate::walk::{SeenMessage, StoredMessage, TOO_MANY_HOLES, TriageError};
use crate::{ClusterCore, failure};

/// Deletes of one message whose state consumers keep changing.
const DELETE_ATTEMPTS: usize = 4;

/// What becomes of a source that a consumer has received. No move takes a delayed message, because no delete reaches one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IfInFlight {
    /// It is deleted all the same.
    Delete,
    /// It stays, if the consumer has received it since the move looked at it.
    Keep,
}

impl ClusterCore {
    /// Deletes the sources of moves, also those in flight, and returns how many this call deleted.
    pub async fn finish_moves(&self, sources: &[StoredMessage]) -> Result<usize, TriageError> {
        let finish = |at: usize| self.finish_move(&sources[at].seen, IfInFlight::Delete);
        let outcomes = join_all((0..sources.len()).map(finish)).await;
        outcomes.into_iter().map(|handled| Ok(usize::from(handled? == Handled::Done))).sum()
    }

    /// Deletes the source of one move. [`Handled::Unsuited`]: it is in flight, and stays.
    pub async fn finish_move(
        &self,
        source: &SeenMessage,
        if_in_flight: IfInFlight,
    ) -> Result<Handled, TriageError> {
        let (shard, mut view) = (source.reference.shard, source.view.clone());
        for _ in 0..DELETE_ATTEMPTS {
            match self.delete_viewed(shard, &view).await? {
                Deleted::Done => return Ok(Handled::Done),
                Deleted::Gone | Deleted::Unknown => return Ok(Handled::Missing),
                Deleted::Stale if if_in_flight == IfInFlight::Keep => break,
                Deleted::Stale => match self.view_again(shard, view.id).await? {
                    Some(current) => view = current,
                    None => return Ok(Handled::Missing),
                },
            }
        }
        Ok(Handled::Unsuited)
    }

    /// [`Deleted::Stale`]: the message has changed its state since the view.
    async fn delete_viewed(&self, shard: GroupId, view: &MessageView) -> Result<Deleted, ServiceError> {
        let is_leased = matches!(view.state, MessageState::InFlight { .. });
        let deliveries = vec![if is_leased { view.id } else { view.id.unleased() }];
        match self.node.request(Request::Delete { shard, deliveries, stale: StaleHandle::Accept }).await {
            Reply::Deleted(mut verdicts) => verdicts.pop().ok_or(ServiceError::Unknown),
            Reply::Refused(_) => Err(TOO_MANY_HOLES),
            other => Err(failure(other)),
        }
    }

    async fn view_again(&self, shard: GroupId, id: DeliveryId) -> Result<Option<MessageView>, TriageError> {
        let from = Place { lane: id.lane, sequence: id.sequence };
        let walk =
            Walk { shard, queue: id.queue.queue, from, visited: Visited::STORED, filter: Filter::default() };
        let found = self.node.browse(walk, 1, STEP_LOOKS_MAX).await?.found.pop();
        Ok(found.filter(|view| DeliveryId { generation: id.generation, ..view.id } == id))
    }
}
