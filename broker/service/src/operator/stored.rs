//! Takes chosen messages out of a queue. Unlike a receive, that leaves the order and the receive counts of the others as they are.

use bytes::Bytes;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::outcome::Handled;
use cmq_replication::browse::LookedUp;
use cmq_replication::{Reply, Request};
use futures_util::future::join_all;

use super::{Cursor, MessageQuery, MessageRef, OperatorError, SeenMessage, TOO_MANY_HOLES};
use crate::types::ServiceError;
use crate::{Service, failure};

/// A message as its queue stores it.
#[derive(Debug)]
pub(crate) struct StoredMessage {
    pub(crate) seen: SeenMessage,
    /// Encoded; empty unless bodies were read.
    pub(crate) head: Bytes,
}

impl StoredMessage {
    /// None: it was not read, or is corrupt.
    pub(crate) fn body(&self) -> Option<Bytes> {
        if let Some(LookedUp::Found(body)) = &self.seen.body { Some(body.clone()) } else { None }
    }
}

impl Service {
    /// One page of a walk, and where it goes on.
    pub(crate) async fn stored_messages(
        &self,
        queue: &QueueEntry,
        query: &MessageQuery,
    ) -> Result<(Vec<StoredMessage>, Option<Cursor>), OperatorError> {
        let mut page = self.begin_page(query)?;
        let cursor = self.fill(queue, query, &mut page).await?;
        Ok((page.messages.into_iter().map(|(seen, head)| StoredMessage { seen, head }).collect(), cursor))
    }

    /// Deletes messages whatever their state, and returns how many were still there.
    pub(crate) async fn remove_all(&self, messages: &[StoredMessage]) -> Result<usize, ServiceError> {
        let remove = |MessageRef { shard, delivery }| {
            self.inner.node.request(Request::Remove { shard, message: delivery })
        };
        let references = Vec::from_iter(messages.iter().map(|message| message.seen.reference));
        let removed =
            join_all(references.into_iter().map(remove)).await.into_iter().map(|reply| match reply {
                Reply::Handled(handled) => Ok(usize::from(handled == Handled::Done)),
                Reply::Refused(_) => Err(TOO_MANY_HOLES),
                other => Err(failure(other)),
            });
        removed.sum()
    }
}
