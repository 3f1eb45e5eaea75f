//! A page of a walk over the messages of a queue: shard after shard, in bounded stretches, with the bodies that are wanted.

use std::sync::Arc;

use bytes::Bytes;
use cmq_engine::browse::{MessageView, Place};
use cmq_engine::catalogue::{QueueEntry, Role};
use cmq_engine::message::{BodyRef, DeliveryId, QueueEpoch};
use cmq_replication::GroupId;
use cmq_replication::runtime::browse::{Filter, LookedUp, Stretch, Walk};
use tokio::sync::SemaphorePermit;

use crate::ClusterCore;
use crate::reference::Cursor;
use crate::types::{MessageId, ServiceError};
use crate::walk::sieve::Picker;
use crate::walk::{
    BodyPart, CALL_LOOKS_MAX, Findings, MessageQuery, PAGE_BODY_BYTES_MAX, SeenMessage, Sieve, SortKey,
    Spent, StoredMessage, TriageError,
};

/// Messages whose bodies are searched at a time.
const SEARCHED_AT_ONCE: usize = 1_024;
/// Bytes of bodies that are read at a time; one message may be larger.
const READ_AT_ONCE_BYTES: usize = 1 << 20;
/// Messages that a page reads and sifts before its thread sleeps. The kernel lets a thread that wakes wait for milliseconds behind one
/// that runs, and each call of another queue wakes several. Such a piece takes a fraction of a millisecond.
const PIECE_MESSAGES: usize = 128;
/// Bytes of the bodies in such a piece; one message may be larger.
const PIECE_BYTES: usize = 64 << 10;

impl ClusterCore {
    /// An empty page, which holds one of the permits for walks.
    pub fn begin_page(
        &self,
        query: MessageQuery,
        sieve: Option<Box<dyn Sieve>>,
    ) -> Result<Page<'_>, ServiceError> {
        Ok(Page {
            _permit: self.walk_permit()?,
            picker: Arc::new(Picker { query, sieve }),
            searches_heads: false,
            spent: Spent::default(),
            looked_at: 0,
            last_considered: None,
            messages: Vec::new(),
        })
    }

    /// Takes one of the [`WALKS_MAX`](super::WALKS_MAX) places for walks. It fails at once if all are taken.
    pub fn walk_permit(&self) -> Result<SemaphorePermit<'_>, ServiceError> {
        self.walks.try_acquire().map_err(|_| ServiceError::Busy("as many walks over messages as may be"))
    }

    /// Walks until the page is full, a bound is reached or the queue ends; answers where to go on.
    pub async fn fill(&self, entry: &QueueEntry, page: &mut Page<'_>) -> Result<Option<Cursor>, TriageError> {
        let query = page.query().clone();
        if query.cursor.is_some_and(|cursor| cursor.place.queue.queue != entry.id) {
            return Err(TriageError::CursorElsewhere);
        }
        let wanted = query.id.map(MessageId::place);
        let shards = match wanted {
            Some((shard, _)) if shard.0 == 0 || shard.0 > self.directory.shards() => return Ok(None),
            Some((shard, _)) => shard.0..=shard.0,
            None => 1..=self.directory.shards(),
        };
        let first = query.cursor.map_or(*shards.start(), |cursor| cursor.shard.0);
        for shard in shards.skip_while(|shard| *shard < first).map(GroupId) {
            let start = query.cursor.filter(|cursor| cursor.shard == shard);
            let mut next = Some(start.map_or(Place::FIRST, |cursor| Place {
                lane: cursor.place.lane,
                sequence: cursor.place.sequence,
            }));
            let whole = query.walk(entry, shard);
            while let Some(from) = next {
                let walk = Walk { from, ..whole.clone() };
                let stretch = self.node.browse(walk, page.wanted(), CALL_LOOKS_MAX - page.looked_at).await?;
                // A shard that does not have the queue yet has no messages of it.
                let epoch = stretch.epoch.unwrap_or(QueueEpoch { queue: entry.id, epoch: 0 });
                if start.is_some_and(|cursor| stretch.epoch.is_some() && cursor.place.queue != epoch) {
                    return Err(TriageError::CursorOutdated);
                }
                page.looked_at += stretch.looked_at;
                next = stretch.next;
                let full_at = self.put_on_page(shard, &stretch, page).await?;
                let is_found = wanted.is_some() && !page.messages.is_empty();
                if is_found || wanted.is_some() && self.is_gone(&stretch, wanted).await? {
                    return Ok(None);
                }
                let is_spent = page.looked_at >= CALL_LOOKS_MAX;
                if let Some(place) = full_at.or(next.filter(|_| is_spent)) {
                    return Ok(Some(cursor(shard, epoch, place)));
                }
            }
        }
        Ok(None)
    }

    /// Whether a message that was not found has no body any more: then there is no need to look further.
    async fn is_gone(
        &self,
        stretch: &Stretch,
        wanted: Option<(GroupId, BodyRef)>,
    ) -> Result<bool, TriageError> {
        let bodies = wanted.iter().map(|(_, body)| *body).collect();
        Ok(self.node.look_up(stretch, bodies).await?.contains(&LookedUp::Gone))
    }

    /// Puts what a stretch found on the page; answers where to go on when the page is full.
    pub(super) async fn put_on_page(
        &self,
        shard: GroupId,
        stretch: &Stretch,
        page: &mut Page<'_>,
    ) -> Result<Option<Place>, TriageError> {
        page.searches_heads |= stretch.found.iter().any(|view| page.query().depends_on_head(shard, view));
        if !page.reads_bodies() {
            page.messages.extend(stretch.found.iter().map(|view| {
                let seen = SeenMessage::new(shard, view.clone(), None);
                (StoredMessage { seen, head: Bytes::new() }, Findings::default())
            }));
            page.spent.picked = page.messages.len();
            return Ok(stretch.found.last().and_then(|last| page.pass(shard, last)));
        }
        for batch in split(&stretch.found, PIECE_MESSAGES, PIECE_BYTES) {
            if page.is_too_much(batch.iter().map(|view| view.slot.bytes as usize).sum()) {
                return Ok(Some(Place { lane: batch[0].id.lane, sequence: batch[0].id.sequence }));
            }
            let bodies = batch.iter().map(|view| view.slot.body).collect();
            let read = self.node.look_up_with_heads(stretch, bodies).await?;
            let (picker, before) = (page.picker.clone(), page.spent);
            let read = batch.iter().cloned().zip(read).collect();
            let sift = move || picker.sift(shard, read, before);
            let (picked, spent) = if page.picker.is_slow() {
                tokio::task::spawn_blocking(sift)
                    .await
                    .map_err(|error| ServiceError::internal(error.to_string()))?
            } else {
                sift()
            };
            page.messages.extend(picked);
            page.spent = spent;
            let considered = &batch[..spent.searched - before.searched];
            if let Some(place) = considered.last().and_then(|last| page.pass(shard, last)) {
                return Ok(Some(place));
            }
        }
        Ok(None)
    }
}

impl MessageQuery {
    /// The walk over all of one shard.
    pub(super) fn walk(&self, entry: &QueueEntry, shard: GroupId) -> Walk {
        let has_group_lanes = entry.role == Role::Queue && self.epoch.is_none() && self.visited.has_stored();
        let on_shard = |id: &MessageId| Some(id.place()).filter(|(of, _)| *of == shard).map(|(_, body)| body);
        let filter = Filter {
            sent_after_ms: self.sent_after_ms,
            sent_before_ms: self.sent_before_ms,
            min_receives: self.min_receives,
            body: self.id.map(|id| id.place().1),
            bodies: self.ids.as_ref().map(|ids| Arc::new(ids.iter().filter_map(on_shard).collect())),
            last_index: self.horizon.as_ref().filter(|_| !self.finds_late_copies).map(|it| it.index(shard)),
            group: self.group.as_deref().filter(|_| has_group_lanes).map(Into::into),
        };
        Walk { shard, queue: entry.id, epoch: self.epoch, from: Place::FIRST, visited: self.visited, filter }
    }

    /// Whether a message that the walk has found may be left out for what its head says.
    fn depends_on_head(&self, shard: GroupId, view: &MessageView) -> bool {
        self.is_of_other_group(view) || self.is_late(shard, view)
    }

    pub(super) fn is_of_other_group(&self, view: &MessageView) -> bool {
        self.group.as_deref().is_some_and(|group| view.group.as_deref() != Some(group))
    }

    pub(super) fn is_late(&self, shard: GroupId, view: &MessageView) -> bool {
        self.horizon.as_ref().is_some_and(|horizon| horizon.precedes(shard, view.slot.body))
    }
}

/// A page that is being filled.
pub struct Page<'a> {
    _permit: SemaphorePermit<'a>,
    picker: Arc<Picker>,
    /// Whether the walk has found a message that depends on its head.
    searches_heads: bool,
    /// What it has used of its limits on bodies.
    pub spent: Spent,
    /// Messages that the walk has looked at, also those that the query leaves out.
    pub looked_at: usize,
    /// The last message that was put on the page, or left out for its body.
    pub(super) last_considered: Option<SortKey>,
    /// Each with its encoded head, which is whole only if the body is.
    pub messages: Vec<(StoredMessage, Findings)>,
}

impl Page<'_> {
    /// What the page was begun with.
    pub fn query(&self) -> &MessageQuery {
        &self.picker.query
    }

    fn reads_bodies(&self) -> bool {
        self.query().body != BodyPart::None || self.searches()
    }

    /// Whether messages must be read to know if they belong on the page.
    pub fn searches(&self) -> bool {
        self.picker.searches() || self.searches_heads
    }

    /// Messages that the next stretch may find.
    pub(super) fn wanted(&self) -> usize {
        if self.searches() { SEARCHED_AT_ONCE } else { self.picker.limit() - self.messages.len() }
    }

    /// Whether so many more bytes of bodies may not go on this page.
    fn is_too_much(&self, bytes: usize) -> bool {
        self.query().body == BodyPart::Whole
            && !self.messages.is_empty()
            && self.spent.shown_bytes + bytes > PAGE_BODY_BYTES_MAX
    }

    /// Notes the last message that was considered. Returns the place behind it if the page is full.
    fn pass(&mut self, shard: GroupId, last: &MessageView) -> Option<Place> {
        self.last_considered = Some(SortKey::of(shard, last));
        self.picker.is_full(self.spent).then(|| behind(last))
    }

    /// What it holds. Its permit is free for the next walk.
    pub fn into_messages(self) -> Vec<StoredMessage> {
        self.messages.into_iter().map(|(message, _)| message).collect()
    }
}

/// Splits messages into those that are read together.
pub fn batches(messages: &[MessageView]) -> Vec<&[MessageView]> {
    split(messages, usize::MAX, READ_AT_ONCE_BYTES)
}

/// A message beyond `bytes_max` is a part by itself.
fn split(mut rest: &[MessageView], messages_max: usize, bytes_max: usize) -> Vec<&[MessageView]> {
    let next_part = || {
        let mut bytes = 0;
        let fits = |view: &&MessageView| {
            bytes += view.slot.bytes as usize;
            bytes <= bytes_max
        };
        let length = rest.iter().take(messages_max).take_while(fits).count().max(1);
        rest.split_off(..length)
    };
    std::iter::from_fn(next_part).collect()
}

fn behind(view: &MessageView) -> Place {
    Place { lane: view.id.lane, sequence: view.id.sequence + 1 }
}

fn cursor(shard: GroupId, queue: QueueEpoch, place: Place) -> Cursor {
    Cursor { shard, place: DeliveryId { queue, lane: place.lane, sequence: place.sequence, generation: 0 } }
}
