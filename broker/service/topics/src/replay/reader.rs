//! Reads a hidden queue on one shard by place, which is the sequence in its only lane. It takes no lease, and writes nothing.

use bytes::Bytes;
use cmq_cluster::types::{MessageId, ServiceError};
use cmq_cluster::walk::CALL_LOOKS_MAX;
use cmq_cluster::walk::page::batches;
use cmq_engine::attributes::QueueId;
use cmq_engine::browse::{MessageView, Place, Visited};
use cmq_engine::message::DEFAULT_LANE;
use cmq_replication::GroupId;
use cmq_replication::runtime::browse::{Filter, LookedUp, Stretch, Walk};

use crate::TopicCore;

/// The part of a hidden queue that one shard has, as this broker's replica shows it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Reader<'a> {
    pub(super) core: &'a TopicCore,
    pub(super) queue: QueueId,
    pub(super) shard: GroupId,
}

/// Messages that follow each other.
#[derive(Debug)]
pub(super) struct Page {
    pub(super) messages: Vec<Stored>,
    /// Whether none follows them.
    pub(super) is_last: bool,
}

#[derive(Debug)]
pub(super) struct Stored {
    pub(super) id: MessageId,
    pub(super) place: u64,
    pub(super) sent_ms: u64,
    pub(super) head: Bytes,
    /// None: it is corrupt.
    pub(super) body: Option<Bytes>,
}

impl Reader<'_> {
    /// Up to `max` messages from a place on, of about 1 MiB together. The page ends before one that is removed while it is read.
    pub(super) async fn read(self, from: u64, max: usize) -> Result<Page, ServiceError> {
        let stretch = self.walk(from, max).await?;
        let views = batches(&stretch.found).first().copied().unwrap_or_default();
        let addresses = views.iter().map(|view| view.slot.body).collect();
        let read = self.core.cluster.node.look_up_with_heads(&stretch, addresses).await?;
        let messages = Vec::from_iter(views.iter().zip(read).map_while(|(view, (body, head))| {
            let body = match body {
                LookedUp::Found(body) => Some(body),
                LookedUp::Damaged(_) => None,
                LookedUp::Gone => return None,
            };
            let id = MessageId::of(self.shard, view.slot.body);
            Some(Stored { id, place: view.id.sequence, sent_ms: view.slot.sent_ms, head, body })
        }));
        Ok(Page { is_last: stretch.next.is_none() && messages.len() == stretch.found.len(), messages })
    }

    /// The first message at a place, or behind it.
    pub(super) async fn first(self, from: u64) -> Result<Option<MessageView>, ServiceError> {
        Ok(self.walk(from, 1).await?.found.pop())
    }

    /// The place of the oldest message, or else that of the next one to come.
    pub(super) async fn front(self) -> Result<u64, ServiceError> {
        let end = self.end().await?;
        Ok(self.first(0).await?.map_or(end, |oldest| oldest.id.sequence))
    }

    /// A place before which all messages were sent before `from_ms`, and none from there on. Stamps never fall, so it is a binary search.
    pub(super) async fn seek(self, from_ms: u64) -> Result<u64, ServiceError> {
        let (mut low, mut high) = (0, self.end().await?);
        while low < high {
            let middle = low.midpoint(high);
            match self.first(middle).await? {
                Some(view) if view.slot.sent_ms < from_ms => low = view.id.sequence + 1,
                _ => high = middle,
            }
        }
        Ok(low)
    }

    async fn end(self) -> Result<u64, ServiceError> {
        Ok(self.core.cluster.replica.lane_end(self.shard, self.queue, DEFAULT_LANE).await?)
    }

    /// It finds nothing only at the end of the lane.
    async fn walk(self, from: u64, max: usize) -> Result<Stretch, ServiceError> {
        let (Self { core, queue, shard }, mut from) = (self, Place { lane: DEFAULT_LANE, sequence: from });
        loop {
            let walk =
                Walk { shard, queue, epoch: None, from, visited: Visited::STORED, filter: Filter::default() };
            let mut stretch = core.cluster.node.browse(walk, max, CALL_LOOKS_MAX).await?;
            // A queue that is deleted must not pass for one that is read to its end.
            stretch.epoch.ok_or(ServiceError::Busy("the topic or one of its queues changed a moment ago"))?;
            stretch.found.retain(|view| view.id.lane == DEFAULT_LANE);
            stretch.next.take_if(|next| next.lane != DEFAULT_LANE);
            match stretch.next {
                Some(next) if stretch.found.is_empty() => from = next,
                _ => return Ok(stretch),
            }
        }
    }
}
