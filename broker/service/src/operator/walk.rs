//! A page of a walk over the messages of a queue: shard after shard, in bounded stretches, with the bodies that are wanted.

use bytes::Bytes;
use cmq_engine::browse::{MessageView, Place};
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::head::MessageHead;
use cmq_engine::message::{BodyRef, DeliveryId, QueueEpoch};
use cmq_replication::GroupId;
use cmq_replication::browse::{Filter, LookedUp, Stretch, Walk};
use memchr::memmem;
use tokio::sync::SemaphorePermit;

use super::{
    BodyPart, CALL_LOOKS_MAX, Cursor, MessagePage, MessageQuery, OperatorError, PAGE_BODY_BYTES_MAX,
    PAGE_MESSAGES_MAX, SEARCHED_BYTES_MAX, SEARCHED_MESSAGES_MAX, SeenMessage, SortKey,
};
use crate::Service;
use crate::types::{MessageId, ServiceError};

/// Messages whose bodies are searched at a time.
const SEARCHED_AT_ONCE: usize = 64;
/// Bytes of bodies that are read at a time; one message may be larger.
const READ_AT_ONCE_BYTES: usize = 1 << 20;

impl Service {
    /// Looks at messages without taking them: one page, from where the cursor says. What is promised: a message that is in
    /// the queue, and fits the query, from the first page of a walk to the last is on exactly one of them. One that comes,
    /// goes or changes its state meanwhile may be missed.
    ///
    /// # Errors
    /// Queue missing, a cursor that does not fit it, or the broker cannot take the call now.
    pub async fn messages(&self, queue: &str, query: MessageQuery) -> Result<MessagePage, OperatorError> {
        self.catch_up().await?;
        let entry = self.find(queue).await?;
        let mut page = self.begin_page(&query)?;
        let cursor = self.fill(&entry, &query, &mut page).await?;
        let messages = page.messages.into_iter().map(|(message, _)| message).collect();
        Ok(MessagePage { messages, cursor, looked_at: page.looked_at })
    }

    /// An empty page, which holds one of the permits for walks.
    pub(super) fn begin_page<'a>(&'a self, query: &'a MessageQuery) -> Result<Page<'a>, ServiceError> {
        let permit = self.inner.walks.try_acquire();
        Ok(Page {
            _permit: permit.map_err(|_| ServiceError::Busy("as many walks over messages as may be"))?,
            limit: query.limit.clamp(1, PAGE_MESSAGES_MAX),
            part: query.body,
            contains: query.contains.as_deref().map(|text| memmem::Finder::new(text.as_bytes())),
            group: query.group.as_deref(),
            searches_heads: false,
            body_bytes: 0,
            searched: (0, 0),
            looked_at: 0,
            last_considered: None,
            messages: Vec::new(),
        })
    }

    /// Walks until the page is full, a bound is reached or the queue ends; answers where to go on.
    pub(super) async fn fill(
        &self,
        entry: &QueueEntry,
        query: &MessageQuery,
        page: &mut Page<'_>,
    ) -> Result<Option<Cursor>, OperatorError> {
        if query.cursor.is_some_and(|cursor| cursor.place.queue.queue != entry.id) {
            return Err(OperatorError::CursorElsewhere);
        }
        let wanted = query.id.map(MessageId::place);
        let shards = match wanted {
            Some((shard, _)) if shard.0 == 0 || shard.0 > self.shards() => return Ok(None),
            Some((shard, _)) => shard.0..=shard.0,
            None => 1..=self.shards(),
        };
        let filter = query.filter();
        let first = query.cursor.map_or(*shards.start(), |cursor| cursor.shard.0);
        for shard in shards.skip_while(|shard| *shard < first).map(GroupId) {
            let start = query.cursor.filter(|cursor| cursor.shard == shard);
            let mut next = Some(start.map_or(Place::FIRST, |cursor| Place {
                lane: cursor.place.lane,
                sequence: cursor.place.sequence,
            }));
            while let Some(from) = next {
                let walk =
                    Walk { shard, queue: entry.id, from, visited: query.visited, filter: filter.clone() };
                let stretch =
                    self.inner.node.browse(walk, page.wanted(), CALL_LOOKS_MAX - page.looked_at).await?;
                // A shard that does not have the queue yet has no messages of it.
                let epoch = stretch.epoch.unwrap_or(QueueEpoch { queue: entry.id, epoch: 0 });
                if start.is_some_and(|cursor| stretch.epoch.is_some() && cursor.place.queue != epoch) {
                    return Err(OperatorError::CursorOutdated);
                }
                page.looked_at += stretch.looked_at;
                next = stretch.next;
                let full_at = self.take(shard, &stretch, page).await?;
                let is_found = wanted.is_some() && !page.messages.is_empty();
                if is_found || wanted.is_some() && self.is_gone(&stretch, wanted).await? {
                    return Ok(None);
                }
                let is_spent = page.looked_at >= CALL_LOOKS_MAX || page.is_searched_enough();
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
    ) -> Result<bool, OperatorError> {
        let bodies = wanted.iter().map(|(_, body)| *body).collect();
        Ok(self.inner.node.look_up(stretch, bodies).await?.contains(&LookedUp::Gone))
    }

    /// Puts what a stretch found on the page; answers where to go on when the page is full.
    pub(super) async fn take(
        &self,
        shard: GroupId,
        stretch: &Stretch,
        page: &mut Page<'_>,
    ) -> Result<Option<Place>, OperatorError> {
        page.searches_heads |= page.group.is_some() && stretch.found.iter().any(|view| view.group.is_none());
        if !page.reads_bodies() {
            let seen =
                stretch.found.iter().map(|view| (SeenMessage::new(shard, view.clone(), None), Bytes::new()));
            page.last_considered = stretch.found.last().map(|view| SortKey::of(shard, view));
            page.messages.extend(seen);
            let last = stretch.found.last().filter(|_| page.messages.len() >= page.limit);
            return Ok(last.map(behind));
        }
        let mut rest = &stretch.found[..];
        while let Some(first) = rest.first() {
            let batch = &rest[..batch_len(rest)];
            rest = &rest[batch.len()..];
            let bytes: usize = batch.iter().map(|view| view.slot.bytes as usize).sum();
            if page.is_too_much(bytes) || page.is_searched_enough() {
                return Ok(Some(Place { lane: first.id.lane, sequence: first.id.sequence }));
            }
            page.searched.0 += batch.len();
            page.searched.1 += bytes;
            let bodies = batch.iter().map(|view| view.slot.body).collect();
            let looked_up = self.inner.node.look_up_with_heads(stretch, bodies).await?;
            for (view, (body, head)) in batch.iter().zip(looked_up) {
                page.last_considered = Some(SortKey::of(shard, view));
                let group = view.group.clone().or_else(|| MessageHead::decode(&head).ok()?.group);
                if page.group.is_none_or(|wanted| group.as_deref() == Some(wanted))
                    && let Some(body) = page.part_of(body)
                {
                    let head = match page.part {
                        BodyPart::None => Bytes::new(),
                        BodyPart::Prefix(_) => only_tags(&head),
                        BodyPart::Whole => head,
                    };
                    page.body_bytes += head.len();
                    page.messages
                        .push((SeenMessage::new(shard, MessageView { group, ..view.clone() }, body), head));
                    if page.messages.len() >= page.limit {
                        return Ok(Some(behind(view)));
                    }
                }
            }
        }
        Ok(None)
    }
}

impl MessageQuery {
    pub(super) fn filter(&self) -> Filter {
        Filter {
            sent_after_ms: self.sent_after_ms,
            sent_before_ms: self.sent_before_ms,
            min_receives: self.min_receives,
            body: self.id.map(|id| id.place().1),
            group: self.group.as_deref().map(Into::into),
        }
    }
}

/// A page that is being filled.
pub(super) struct Page<'a> {
    _permit: SemaphorePermit<'a>,
    limit: usize,
    part: BodyPart,
    contains: Option<memmem::Finder<'a>>,
    group: Option<&'a str>,
    /// Whether `group` shares a lane with other groups.
    searches_heads: bool,
    body_bytes: usize,
    /// Messages and bytes.
    searched: (usize, usize),
    pub(super) looked_at: usize,
    /// The last message that was put on the page, or left out for its body.
    pub(super) last_considered: Option<SortKey>,
    /// Each with its encoded head, which is whole only if the body is.
    pub(super) messages: Vec<(SeenMessage, Bytes)>,
}

impl Page<'_> {
    fn reads_bodies(&self) -> bool {
        self.part != BodyPart::None || self.searches()
    }

    fn searches(&self) -> bool {
        self.contains.is_some() || self.searches_heads
    }

    /// Messages that the next stretch may find.
    pub(super) fn wanted(&self) -> usize {
        if self.searches() { SEARCHED_AT_ONCE } else { self.limit - self.messages.len() }
    }

    fn is_searched_enough(&self) -> bool {
        self.searches() && (self.searched.0 >= SEARCHED_MESSAGES_MAX || self.searched.1 >= SEARCHED_BYTES_MAX)
    }

    /// Whether so many more bytes of bodies may not go on this page.
    fn is_too_much(&self, bytes: usize) -> bool {
        self.part == BodyPart::Whole
            && !self.messages.is_empty()
            && self.body_bytes + bytes > PAGE_BODY_BYTES_MAX
    }

    /// What the page shows of a body; None when the message does not belong on it.
    fn part_of(&mut self, body: LookedUp) -> Option<Option<LookedUp>> {
        let body = match body {
            LookedUp::Gone => return None,
            LookedUp::Damaged(_) if self.contains.is_some() => return None,
            LookedUp::Damaged(detail) => return Some(Some(LookedUp::Damaged(detail))),
            LookedUp::Found(body) => body,
        };
        if self.contains.as_ref().is_some_and(|finder| finder.find(&body).is_none()) {
            return None;
        }
        let part = match self.part {
            BodyPart::None => return Some(None),
            // A copy, so that the page does not hold the whole body.
            BodyPart::Prefix(bytes) => Bytes::copy_from_slice(&body[..bytes.min(body.len())]),
            BodyPart::Whole => body,
        };
        self.body_bytes += part.len();
        Some(Some(LookedUp::Found(part)))
    }
}

/// A head with nothing but its tags, which hold the origin of a copy. Attributes can be as large as a body.
fn only_tags(head: &[u8]) -> Bytes {
    let tags = MessageHead::decode(head).unwrap_or_default().tags;
    MessageHead { tags, ..MessageHead::default() }.encode().into()
}

/// How many messages at the front are read together.
fn batch_len(messages: &[MessageView]) -> usize {
    let mut bytes = 0;
    let fits = |view: &&MessageView| {
        bytes += view.slot.bytes as usize;
        bytes <= READ_AT_ONCE_BYTES
    };
    messages.iter().take_while(fits).count().max(1)
}

fn behind(view: &MessageView) -> Place {
    Place { lane: view.id.lane, sequence: view.id.sequence + 1 }
}

fn cursor(shard: GroupId, queue: QueueEpoch, place: Place) -> Cursor {
    Cursor { shard, place: DeliveryId { queue, lane: place.lane, sequence: place.sequence, generation: 0 } }
}
