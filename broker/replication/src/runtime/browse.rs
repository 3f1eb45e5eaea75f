//! Looking at messages without taking them: steps of a walk on the driver's thread, and the rows that they need read beside
//! it. Those rows, closed chunks and committed bodies, never change: beside the driver they are found as they are, or gone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::browse::{BrowseBounds, MessageView, Place, Visited};
use cmq_engine::chunk::{Chunk, ChunkKey, Pages};
use cmq_engine::message::{BodyRef, QueueEpoch};
use cmq_engine::row::RowKey;
use cmq_storage::{Store, StoreError, Tree};

use crate::bodies::{body, many};
use crate::driver::browse::Step;
use crate::log::keys::KeyPrefix;
use crate::runtime::{NodeHandle, QueryError};
use crate::state::pages::Peeked;
use crate::{GroupId, Reply, Request};

/// Messages and lanes that one step looks at: a fraction of a millisecond on the driver's thread.
pub const STEP_LOOKS_MAX: usize = 2_048;
/// Chunks that are read between two steps.
pub const STEP_PAGES_MAX: usize = 4;
/// Bodies in one request to a holder, which reads them on its driver's thread.
const REMOTE_BODIES_MAX: usize = 100;

/// Which messages a walk stops for.
#[derive(Clone, Debug, Default)]
pub struct Filter {
    /// Sent at this stamp or later.
    pub sent_after_ms: Option<u64>,
    /// Sent before this stamp.
    pub sent_before_ms: Option<u64>,
    /// Received so often, or more.
    pub min_receives: u32,
    /// This message.
    pub body: Option<BodyRef>,
    /// These messages.
    pub bodies: Option<Arc<BTreeSet<BodyRef>>>,
    /// Stored by this entry of the log, or an earlier one.
    pub last_index: Option<u64>,
    /// Messages of this group, and those that share a lane with it. Only their heads tell them apart.
    pub group: Option<Arc<str>>,
}

impl Filter {
    /// Whether a message is one of those; its group is not looked at.
    pub(crate) fn accepts(&self, view: &MessageView) -> bool {
        self.sent_after_ms.is_none_or(|from_ms| view.slot.sent_ms >= from_ms)
            && self.sent_before_ms.is_none_or(|end_ms| view.slot.sent_ms < end_ms)
            && view.slot.receive_count >= self.min_receives
            && self.body.is_none_or(|body| view.slot.body == body)
            && self.bodies.as_ref().is_none_or(|bodies| bodies.contains(&view.slot.body))
            && self.last_index.is_none_or(|index| view.slot.body.index <= index)
    }
}

/// A walk over the messages of a queue on one shard.
#[derive(Clone, Debug)]
pub struct Walk {
    /// The shard.
    pub shard: GroupId,
    /// The queue.
    pub queue: QueueId,
    /// One of its epochs, live or in the trash. None: the live one.
    pub epoch: Option<u32>,
    /// Where to begin, or to go on.
    pub from: Place,
    /// States.
    pub visited: Visited,
    /// Everything else.
    pub filter: Filter,
}

/// What a walk found until it reached a bound or the end.
#[derive(Clone, Debug, Default)]
pub struct Stretch {
    /// The epoch of the queue; None where the shard does not have it.
    pub epoch: Option<QueueEpoch>,
    /// The messages.
    pub found: Vec<MessageView>,
    /// Where to go on; None at the end.
    pub next: Option<Place>,
    /// Messages and lanes that were looked at.
    pub looked_at: usize,
    prefix: Option<KeyPrefix>,
    witnessed: Option<u64>,
}

/// Why a walk could not go on.
#[derive(Debug, thiserror::Error)]
pub enum BrowseError {
    /// The driver could not be looked at.
    #[error(transparent)]
    Query(#[from] QueryError),
    /// This node does not store the bodies of the shard, and none that does answered.
    #[error("no broker that stores the messages answers")]
    NoHolder,
    /// A row cannot be read.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// A body that was looked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LookedUp {
    /// Here it is.
    Found(Bytes),
    /// Its message is finished meanwhile.
    Gone,
    /// The row cannot be read, and why.
    Damaged(String),
}

impl NodeHandle {
    /// Goes on with a walk until `found_max` messages are found, about `looks_max` are looked at, or the queue ends.
    ///
    /// # Errors
    /// When this node does not lead the shard, is over, or cannot read a chunk.
    pub async fn browse(
        &self,
        mut walk: Walk,
        found_max: usize,
        looks_max: usize,
    ) -> Result<Stretch, BrowseError> {
        let mut stretch = Stretch::default();
        let mut pages = Pages::default();
        // A page may be freed while it is read; the next step does not need it any more then.
        let mut missed = None;
        loop {
            let bounds = BrowseBounds {
                found_max: found_max - stretch.found.len(),
                looks_max: STEP_LOOKS_MAX.min(looks_max - stretch.looked_at),
                pages_max: STEP_PAGES_MAX,
                lane: None,
            };
            let asked = walk.clone();
            let step = self.query(move |driver| driver.browse(&asked, bounds, &pages));
            let Some(Step { browsed, prefix, witnessed, peeked }) = step.await? else { return Ok(stretch) };
            stretch.epoch = Some(browsed.epoch);
            (stretch.prefix, stretch.witnessed) = (Some(prefix), witnessed);
            stretch.next = browsed.next;
            stretch.looked_at += browsed.looked_at;
            stretch.found.extend(browsed.found);
            let is_enough = stretch.found.len() >= found_max || stretch.looked_at >= looks_max;
            let Some(next) = browsed.next.filter(|_| !is_enough) else { return Ok(stretch) };
            walk.from = next;
            if missed.is_some() && browsed.pages.first() == missed.as_ref() {
                let place = format!("{:?}", browsed.pages[0]);
                return Err(StoreError::Damaged { place, detail: "the row is missing".into() }.into());
            }
            let first = browsed.pages.first().copied();
            pages = self.volume.read(move |store| load(store, prefix, &browsed.pages, peeked)).await??;
            missed = first.filter(|key| pages.get(key).is_none());
        }
    }

    /// Reads the bodies of messages that a walk found, in their order.
    ///
    /// # Errors
    /// When the node is over, the disk fails, or no holder answers.
    pub async fn look_up(
        &self,
        stretch: &Stretch,
        bodies: Vec<BodyRef>,
    ) -> Result<Vec<LookedUp>, BrowseError> {
        Ok(self.look_up_with_heads(stretch, bodies).await?.into_iter().map(|(body, _)| body).collect())
    }

    /// As [`NodeHandle::look_up`], with the encoded head of each message; empty where it has none.
    ///
    /// # Errors
    /// As there.
    pub async fn look_up_with_heads(
        &self,
        stretch: &Stretch,
        bodies: Vec<BodyRef>,
    ) -> Result<Vec<(LookedUp, Bytes)>, BrowseError> {
        let Some(prefix) = stretch.prefix else { return Ok(Vec::new()) };
        if let Some(applied) = stretch.witnessed {
            // An address that a caller made up may be of no entry yet.
            let known = Vec::from_iter(bodies.iter().copied().filter(|body| body.index <= applied));
            let mut rows = BTreeMap::new();
            for asked in known.chunks(REMOTE_BODIES_MAX) {
                let Reply::Bodies(found) = self.request(Request::Bodies(prefix.group, asked.to_vec())).await
                else {
                    return Err(BrowseError::NoHolder);
                };
                rows.extend(asked.iter().copied().zip(found));
            }
            return bodies
                .into_iter()
                .map(|body| looked_up(Ok(rows.get(&body).cloned()), prefix, body))
                .collect();
        }
        let read = self.volume.read(move |store| {
            let rows = many::read(store, prefix, &bodies);
            rows.zip(&bodies).map(|(row, body)| looked_up(row, prefix, *body)).collect()
        });
        read.await?
    }
}

fn load(
    store: &dyn Store,
    prefix: KeyPrefix,
    keys: &[ChunkKey],
    peeked: Vec<(ChunkKey, Peeked)>,
) -> Result<Pages, BrowseError> {
    let mut pages = Pages::default();
    let decode = |key: &ChunkKey, row: &[u8]| {
        let chunk = Chunk::decode(row);
        chunk
            .map(Arc::new)
            .map_err(|error| StoreError::Damaged { place: format!("{key:?}"), detail: error.to_string() })
    };
    for key in keys {
        let in_memory = peeked.iter().find(|(known, _)| known == key).map(|(_, page)| page);
        let chunk = match in_memory {
            Some(Peeked::Chunk(chunk)) => chunk.clone(),
            Some(Peeked::Row(row)) => decode(key, row)?,
            None => match store.get(Tree::State, &prefix.row(&RowKey::Chunk(*key)))? {
                Some(row) => decode(key, &row)?,
                None => continue,
            },
        };
        pages.insert(*key, chunk);
    }
    Ok(pages)
}

fn looked_up(
    row: Result<Option<Bytes>, StoreError>,
    prefix: KeyPrefix,
    body: BodyRef,
) -> Result<(LookedUp, Bytes), BrowseError> {
    let read = |row| body::read(row, &|| prefix.body_name(body));
    match row.and_then(|row| row.filter(|row| !row.is_empty()).map(read).transpose()) {
        Ok(Some(message)) => Ok((LookedUp::Found(message.text), message.head)),
        Ok(None) => Ok((LookedUp::Gone, Bytes::new())),
        Err(error @ StoreError::Damaged { .. }) => Ok((LookedUp::Damaged(error.to_string()), Bytes::new())),
        Err(error) => Err(error.into()),
    }
}
