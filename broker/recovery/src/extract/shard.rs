//! Picks the messages of one queue out of the rows of a shard: first its state, which says what bodies are wanted, and then these.

use std::cmp::Reverse;
use std::collections::HashMap;

use cmq_admin::NewMessage;
use cmq_cluster::origin::take_origin;
use cmq_cluster::types::MessageId;
use cmq_cluster::view;
use cmq_cluster::walk::BodyPart;
use cmq_engine::browse::{MessageState, Seen};
use cmq_engine::chunk::{Chunk, ChunkKey};
use cmq_engine::head::MessageHead;
use cmq_engine::message::QueueEpoch;
use cmq_engine::row::RowKey;
use cmq_engine::shard::Shard;
use cmq_replication::GroupId;
use cmq_replication::backup::Row;
use cmq_replication::bodies::body;
use cmq_replication::log::keys::KeyPrefix;
use cmq_storage::Tree;

use super::filter::{Filter, GivenUp};
use super::messages::{Extracted, Rank, Spool};
use super::{Error, damaged};

pub(super) struct ShardReader<'a> {
    id: GroupId,
    epoch: QueueEpoch,
    filter: &'a Filter<'a>,
    /// None once the bodies have begun.
    state: Option<State>,
    /// The one whose body comes next is the last.
    wanted: Vec<Wanted>,
}

/// The shard as if it had only the one queue.
#[derive(Default)]
struct State {
    shard: Shard,
    chunks: HashMap<ChunkKey, Vec<u8>>,
}

/// What the state knows of a message.
struct Wanted {
    id: MessageId,
    rank: Rank,
    sent_ms: u64,
    due_ms: Option<u64>,
    priority: u8,
    given_up: Option<GivenUp>,
}

impl<'a> ShardReader<'a> {
    pub(super) fn new(id: GroupId, epoch: QueueEpoch, filter: &'a Filter<'a>) -> Self {
        Self { id, epoch, filter, state: Some(State::default()), wanted: Vec::new() }
    }

    pub(super) fn id(&self) -> GroupId {
        self.id
    }

    pub(super) fn take(&mut self, (tree, key, row): Row, spool: &mut Spool) -> Result<(), Error> {
        if tree != Tree::Log {
            return self.take_state(RowKey::decode(&key)?, &row);
        }
        self.survey()?;
        let prefix = KeyPrefix { group: self.id, incarnation: 0 };
        let id = KeyPrefix::body_of(&[prefix.first(), key].concat()).map(|at| MessageId::of(self.id, at));
        let Some(wanted) = self.wanted.pop_if(|wanted| Some(wanted.id) == id) else { return Ok(()) };
        let stored = body::read(row, &|| format!("the backup, message {}", wanted.id.0))?;
        self.examine(&wanted, &stored, spool)
    }

    /// Fails if a body did not come.
    pub(super) fn finish(mut self) -> Result<(), Error> {
        self.survey()?;
        let missing = |wanted: &Wanted| damaged(format!("the body of message {} is missing", wanted.id.0));
        self.wanted.last().map(missing).map_or(Ok(()), Err)
    }

    fn take_state(&mut self, key: RowKey, row: &[u8]) -> Result<(), Error> {
        let state = self.state.as_mut().ok_or_else(|| damaged("its rows are not in order".into()))?;
        match key {
            RowKey::Machine => state.shard.restore(&key, row)?,
            RowKey::Queue(epoch)
            | RowKey::Lane(epoch, _)
            | RowKey::Records(epoch, ..)
            | RowKey::Deduplication(epoch, _)
            | RowKey::DeduplicationBlock(epoch, _)
                if epoch == self.epoch =>
            {
                state.shard.restore(&key, row)?;
            }
            RowKey::Chunk(chunk) if chunk.queue == self.epoch => _ = state.chunks.insert(chunk, row.to_vec()),
            _ => {}
        }
        Ok(())
    }

    /// Turns the state into the list of wanted messages, unless that is done.
    fn survey(&mut self) -> Result<(), Error> {
        let Some(State { mut shard, chunks }) = self.state.take() else { return Ok(()) };
        shard.finish_restore();
        let (mut lane, mut rank, mut unknown) = (None, Rank::default(), 0);
        let mut visit = |seen| {
            let view = match seen {
                Seen::Message(view) => view,
                Seen::Unknown { sequences, .. } => {
                    unknown += sequences.len();
                    return;
                }
            };
            let id = MessageId::of(self.id, view.slot.body);
            if !self.filter.accepts(id, &view) {
                return;
            }
            if lane.replace(view.id.lane) != Some(view.id.lane) {
                rank = Rank::default();
            }
            rank = rank.next(id, view.slot.sent_ms);
            self.wanted.push(Wanted {
                id,
                rank,
                sent_ms: view.slot.sent_ms,
                due_ms: if let MessageState::Delayed { due_ms } = view.state { Some(due_ms) } else { None },
                priority: view.priority(),
                given_up: view.slot.dead_letter.map(|moved| (moved.source, moved.reason)),
            });
        };
        let chunk = |key: &ChunkKey| Chunk::decode(chunks.get(key)?).ok();
        shard.survey(chunk, &mut visit);
        // The shard may not have heard of an undo yet.
        shard.survey_trash(chunk, &mut visit);
        if unknown > 0 {
            return Err(damaged(format!("shard {} cannot tell where {unknown} messages are", self.id.0)));
        }
        self.wanted.sort_unstable_by_key(|wanted| Reverse(wanted.id));
        Ok(())
    }

    fn examine(&self, wanted: &Wanted, stored: &body::Message, spool: &mut Spool) -> Result<(), Error> {
        let mut head =
            if stored.head.is_empty() { MessageHead::default() } else { MessageHead::decode(&stored.head)? };
        let origin = take_origin(&mut head);
        let verdict = self.filter.examine(&stored.text, &head, wanted.given_up, origin.as_ref());
        spool.summary.partly_searched += u64::from(verdict.is_partial);
        if !verdict.is_match {
            return Ok(());
        }
        spool.summary.dead_letters += u64::from(wanted.given_up.is_some() || origin.is_some());
        let group = head.group.take().map(String::from);
        let metadata = view::metadata(head);
        let message = NewMessage {
            body: view::body(&stored.text, BodyPart::Whole),
            attributes: metadata.attributes,
            group,
            deduplication_id: None,
            delay_seconds: None,
            trace_header: metadata.trace_header,
            priority: Some(wanted.priority).filter(|priority| *priority > 0),
            tags: metadata.tags,
        };
        spool.add(
            wanted.rank,
            &Extracted { id: wanted.id.0, sent_ms: wanted.sent_ms, due_ms: wanted.due_ms, message },
        )
    }
}
