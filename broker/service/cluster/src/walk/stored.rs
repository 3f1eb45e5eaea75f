//! Takes chosen messages out of a queue. Unlike a receive, that leaves the order and the receive counts of the others as they are.

use bytes::Bytes;
use cmq_admin::topics::{CopiesDone, CopyOrigin};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::head::MessageHead;
use cmq_engine::message::{DeliveryId, LaneId};
use cmq_engine::outcome::Handled;
use cmq_replication::runtime::browse::LookedUp;
use cmq_replication::{GroupId, Reply, Request};
use futures_util::future::join_all;

use crate::origin::take_origin;
use crate::reference::{Cursor, MessageRef};
use crate::types::ServiceError;
use crate::walk::{MessageQuery, SeenMessage, TOO_MANY_HOLES, TriageError};
use crate::{ClusterCore, failure};

/// A message as its queue stores it.
#[derive(Debug)]
pub struct StoredMessage {
    /// Its state, and as much of its body as was read.
    pub seen: SeenMessage,
    /// Encoded; empty unless bodies were read.
    pub head: Bytes,
}

impl StoredMessage {
    /// None: it was not read, or is corrupt.
    pub fn body(&self) -> Option<Bytes> {
        if let Some(LookedUp::Found(body)) = &self.seen.body { Some(body.clone()) } else { None }
    }

    /// The subscription that once gave it up.
    pub fn origin(&self) -> Option<CopyOrigin> {
        take_origin(&mut MessageHead::decode(&self.head).ok()?)
    }

    /// In a FIFO queue, this stands for its group.
    pub fn lane(&self) -> (GroupId, LaneId) {
        (self.seen.reference.shard, self.seen.view.id.lane)
    }

    /// Makes the next steps leave out the rest of its FIFO group, which would overtake it.
    pub fn skip_group(&self, progress: &mut CopiesDone) {
        if let Some(mut cursor) = progress.cursor.as_deref().and_then(Cursor::decode)
            && (cursor.shard, cursor.place.lane) == self.lane()
        {
            (cursor.place.lane, cursor.place.sequence) = (LaneId(cursor.place.lane.0 + 1), 0);
            progress.cursor = Some(cursor.encode());
        }
    }

    /// Its origin, if a subscription was the last to give it up.
    pub fn copy_origin(&self) -> Option<CopyOrigin> {
        self.seen.view.slot.dead_letter.is_none().then(|| self.origin())?
    }
}

impl ClusterCore {
    /// One page of a walk, and where it goes on.
    pub async fn stored_messages(
        &self,
        queue: &QueueEntry,
        query: MessageQuery,
    ) -> Result<(Vec<StoredMessage>, Option<Cursor>), TriageError> {
        let mut page = self.begin_page(query, None)?;
        let cursor = self.fill(queue, &mut page).await?;
        Ok((page.into_messages(), cursor))
    }

    /// Discards messages whatever their state, which their ledger counts as removed. Returns how many were still there.
    pub async fn discard_all(&self, messages: &[StoredMessage]) -> Result<usize, ServiceError> {
        let references = Vec::from_iter(messages.iter().map(|message| message.seen.reference));
        let remove = |MessageRef { shard, delivery }| self.remove(shard, delivery);
        let outcomes = join_all(references.into_iter().map(remove)).await;
        outcomes.into_iter().map(|handled| Ok(usize::from(handled? == Handled::Done))).sum()
    }

    /// Discards one message whatever its state, which its ledger counts as removed.
    pub async fn remove(&self, shard: GroupId, message: DeliveryId) -> Result<Handled, ServiceError> {
        match self.node.request(Request::Remove { shard, message }).await {
            Reply::Handled(handled) => Ok(handled),
            Reply::Refused(_) => Err(TOO_MANY_HOLES),
            other => Err(failure(other)),
        }
    }
}
