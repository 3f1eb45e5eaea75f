//! Messages as their queues store them.

use bytes::Bytes;
use cmq_admin::topics::CopyOrigin;
use cmq_engine::browse::{Place, Visited};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::head::MessageHead;
use cmq_engine::message::DeliveryId;
use cmq_replication::runtime::browse::{Filter, LookedUp, STEP_LOOKS_MAX, Walk};

use crate::ClusterCore;
use crate::origin::take_origin;
use crate::reference::{Cursor, MessageRef};
use crate::walk::{MessageQuery, SeenMessage, TriageError};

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

    /// What a take needs of each.
    pub fn seen(messages: &[Self]) -> Vec<SeenMessage> {
        messages.iter().map(|message| message.seen.clone()).collect()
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

    /// The message that a reference names, in its present state, without its body. It needs no permit for a walk.
    pub async fn look_at(&self, reference: MessageRef) -> Result<Option<SeenMessage>, TriageError> {
        let MessageRef { shard, delivery: id } = reference;
        let (queue, from) = (id.queue.queue, Place { lane: id.lane, sequence: id.sequence });
        let walk =
            Walk { shard, queue, epoch: None, from, visited: Visited::STORED, filter: Filter::default() };
        // If the message is gone, the walk finds its successor. A receive changes only the generation.
        let found = self.node.browse(walk, 1, STEP_LOOKS_MAX).await?.found.pop();
        let found = found.filter(|view| DeliveryId { generation: id.generation, ..view.id } == id);
        Ok(found.map(|view| SeenMessage::new(shard, view, None)))
    }
}
