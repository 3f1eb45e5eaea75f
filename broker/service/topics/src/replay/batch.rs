//! One batch of a replay: the records at a cursor are read, filtered, rendered and stored.

use std::sync::Arc;

use cmq_base::long_work;
use cmq_cluster::types::ServiceError;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::QueueEntry;
use cmq_engine::head::{ATTRIBUTES_MAX, Attribute, AttributeValue};
use cmq_replication::GroupId;
use cmq_replication::leadership::pulse::CLOCK_ERROR_MS_MAX;

use super::order::{Cursor, Failure, Order, Replay};
use super::reader::{Page, Reader, Stored};
use super::replayer::Halt;
use crate::archive::record;
use crate::copy::{MessageCopy, Source};
use crate::faults::Fault;
use crate::filter::Candidate;
use crate::publish::Routed;
use crate::{CopySender, GiveUpReason, MessageKind, Publication, Subscription, Target, Topic, TopicCore};

/// How much later than its timestamp the record of a standard publish reaches the archive at most: a call and an error of the clocks.
const ARCHIVED_WITHIN_MS: u64 = 60_000;

/// The records that one replay delivers.
#[derive(Clone, Copy, Debug)]
pub(super) struct Selection<'a> {
    pub(super) core: &'a TopicCore,
    pub(super) topic: &'a Topic,
    pub(super) subscription: &'a Subscription,
    pub(super) replay: &'a Replay,
}

/// What a [`Selection`] makes of a page of the archive.
#[derive(Debug)]
pub(super) struct Selected<T> {
    pub(super) matches: Vec<T>,
    /// The records at the front of the page that lie before the end of the replay.
    pub(super) passed: usize,
    /// Whether no later record of the shard belongs to the replay.
    pub(super) is_last: bool,
}

impl<'a> Selection<'a> {
    pub(super) fn archive(self, shard: u16) -> Reader<'a> {
        Reader { core: self.core, queue: QueueId(self.replay.archive), shard: GroupId(shard) }
    }

    /// The place at which the replay starts on a shard. The timestamps of a standard topic come from the clocks of publishers' brokers.
    pub(super) async fn start(self, shard: u16) -> Result<u64, ServiceError> {
        let error_ms = if self.subscription.is_fifo() { 0 } else { CLOCK_ERROR_MS_MAX };
        self.archive(shard).seek(self.replay.from_ms.saturating_sub(error_ms)).await
    }

    /// Calls `make` for each match, as long work of the subscriber's team.
    pub(super) async fn select<T>(
        self,
        page: &Page,
        make: impl Fn(&Stored, Routed) -> T,
    ) -> Result<Selected<T>, Failure> {
        let owner = self.subscription.tenant().ok_or(self.subscription.id);
        let select = move || {
            let mut matches = Vec::new();
            for (passed, stored) in page.messages.iter().enumerate() {
                let decode = |body| record::decode(self.topic.id, &stored.head, body).ok();
                let record = stored.body.as_ref().and_then(decode).ok_or(Failure::Corrupt)?;
                if self.ends_before(stored, &record) {
                    return Ok(Selected { matches, passed, is_last: true });
                }
                if self.has(&record) {
                    matches.push(make(stored, record));
                }
            }
            Ok(Selected { matches, passed: page.messages.len(), is_last: page.is_last })
        };
        long_work::run_if(!page.messages.is_empty(), owner, select).await
    }

    fn ends_before(self, stored: &Stored, record: &Routed) -> bool {
        let (seam, until_ms) = (self.replay.seam.as_ref(), self.replay.asked.until_ms.unwrap_or(u64::MAX));
        if self.subscription.is_fifo() {
            return until_ms < record.original.timestamp_ms || seam.is_some_and(|seam| seam.precedes(record));
        }
        let (shard, body) = stored.id.place();
        until_ms.saturating_add(ARCHIVED_WITHIN_MS) < stored.sent_ms
            || seam.is_some_and(|seam| seam.horizon.precedes(shard, body))
    }

    fn has(self, record: &Routed) -> bool {
        let span = self.replay.from_ms..=self.replay.asked.until_ms.unwrap_or(u64::MAX);
        let went_live = !self.subscription.is_fifo()
            && self.replay.seam.as_ref().is_some_and(|seam| seam.revision <= record.revision);
        let Publication { body, attributes, tags, routing_key, .. } = &record.original.message;
        span.contains(&record.original.timestamp_ms)
            && !went_live
            && (Fault::ReplayIgnoresFilter.is_active()
                || self.subscription.matches(&Candidate::new(body, attributes, tags, routing_key)))
    }

    /// Delivers the next records of a shard, at most `room` of them, and moves the cursor. Returns whether they were the last.
    pub(super) async fn deliver(
        self,
        sender: &CopySender,
        order: &Order,
        cursor: &mut Cursor,
        room: usize,
    ) -> Result<bool, Halt> {
        // Even without room it reads, so that a replay which is stalled still ends or fails.
        let page = self.archive(cursor.shard).read(cursor.next.unwrap_or(0), room.max(1)).await?;
        self.check_not_overtaken(cursor, &page).await?;
        cursor.next = page.messages.first().map(|first| first.place).or(cursor.next);
        let target = self.core.target_queue(self.subscription);
        let copy = |stored: &Stored, record: Routed| {
            let number = order.transfer_number(stored.place);
            let copy = record.original.replayed().copy_for(self.topic, self.subscription, self.core);
            let source = Some(Source::replayed(self.subscription.id, stored.id, number));
            MessageCopy { source, ..copy }.marked_for(target.as_deref())
        };
        let Selected { matches, passed, is_last } = self.select(&page, copy).await?;
        if matches.len() > room {
            return Err(Halt::Later);
        }
        if !self.store(sender, target, &matches).await {
            return Err(Halt::Refused);
        }
        match page.messages[..passed].last() {
            Some(last) => {
                (cursor.next, cursor.at_ms) = (Some(last.place + 1), cursor.at_ms.max(last.sent_ms))
            }
            None if !is_last => return Err(Halt::Later),
            None => {}
        }
        Ok(is_last)
    }

    /// Tells the two reasons apart for which a page skips places. An erase leaves the beginning of the archive where it is.
    async fn check_not_overtaken(self, cursor: &Cursor, page: &Page) -> Result<(), Halt> {
        let Some(next) = cursor.next.filter(|_| !Fault::OvertakenCompletes.is_active()) else {
            return Ok(());
        };
        let in_a_row = page.messages.iter().zip(next..).take_while(|(it, place)| it.place == *place).count();
        let may_skip = in_a_row < page.messages.len() || page.messages.is_empty();
        if may_skip
            && next + (in_a_row as u64) < self.archive(cursor.shard).front().await?
            && cursor.at_ms < self.beginning_ms().await?
        {
            return Err(Failure::Overtaken.into());
        }
        Ok(())
    }

    /// A time after every record that retention or `maxBytes` has removed from this broker's replicas, whatever its own clock shows.
    pub(super) async fn beginning_ms(self) -> Result<u64, Halt> {
        let cluster = &self.core.cluster;
        cluster.refresh().await?;
        let stamp_ms = cluster.replica.newest_stamp_ms().await.map_err(ServiceError::from)?;
        let topic = self.core.index.topic_by_id(self.topic.id);
        Ok(topic.and_then(|topic| topic.archive_beginning_ms(stamp_ms)).ok_or(Failure::NoArchive)?)
    }

    /// Returns whether all copies are stored. Those for a queue bypass the outbox, where live copies may be waiting for them.
    async fn store(
        self,
        sender: &CopySender,
        target: Option<Arc<QueueEntry>>,
        copies: &[MessageCopy],
    ) -> bool {
        let subscription = self.subscription;
        if copies.is_empty() || matches!(subscription.settings.target, Target::Http(_)) {
            return sender.store_in_outbox(subscription, copies).await.is_ok();
        }
        let Some(queue) = target.filter(|_| !subscription.settings.is_paused) else { return false };
        let class = |copy: &MessageCopy| (copy.oversize, copy.suits(subscription, &queue));
        for run in copies.chunk_by(|one, next| class(one) == class(next)) {
            let is_stored = match class(&run[0]) {
                (_, true) => sender.send_to_target(subscription, run).await.is_ok(),
                (Some(error), _) => sender.park_without_envelope(subscription, run, error).await.is_ok(),
                (None, false) => {
                    let error = self.core.report_unfit(subscription);
                    sender.give_up(subscription, run, GiveUpReason::Unfit, &error).await.is_ok()
                }
            };
            if !is_stored {
                return false;
            }
        }
        true
    }
}

impl MessageCopy {
    /// Gives a raw copy for a queue the attribute `Replayed`, unless that would make it unfit.
    fn marked_for(mut self, queue: Option<&QueueEntry>) -> Self {
        let value = AttributeValue::Text("true".into());
        let mark = Attribute { name: "Replayed".into(), data_type: "String".into(), value };
        let fits = queue.is_some_and(|queue| {
            self.size() + mark.size() <= queue.attributes.settings.max_message_bytes as usize
        });
        let attributes = &mut self.head.attributes;
        if fits
            && self.message.kind == MessageKind::Raw
            && attributes.len() < ATTRIBUTES_MAX
            && attributes.iter().all(|attribute| attribute.name != mark.name)
        {
            attributes.push(mark);
            // The MD5 of SQS is taken over attributes in the order of their names.
            attributes.sort_by(|one, other| one.name.cmp(&other.name));
        }
        self
    }
}
