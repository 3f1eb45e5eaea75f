//! The bodies on this node's disk.
//!
//! A voter has the body of every unfinished message in its log, so a holder that misses one for a receive is corrupt. An empty row is
//! different: it stands for a message that a later entry deletes.

use bytes::Bytes;
use cmq_engine::command::Command;
use cmq_engine::message::BodyRef;
use cmq_engine::outcome::Delivery;
use cmq_storage::{ScanLimit, Store, StoreError, Tree};

use super::fetch::{BodyRows, Range};
use super::{BodyCache, body};
use crate::consensus::RaftNode;
use crate::log::batch::BatchBuilder;
use crate::log::keys::KeyPrefix;
use crate::membership::roles::Role;
use crate::{Fatal, Received};

/// Rows that are scanned in one turn, to delete or to send them.
///
/// Beyond it: the rest goes into the next page.
const PAGE_ROWS: usize = 4_096;

/// The body rows of a committed entry that this replica keeps: all, or as a witness none.
pub(crate) fn keep(
    rows: Vec<Bytes>,
    commands: &[Command],
    index: u64,
    raft: &RaftNode,
    batch: &mut BatchBuilder,
) -> Result<Vec<Bytes>, Fatal> {
    if raft.role(raft.node()) == Role::Witness {
        for position in 0..rows.len() as u16 {
            batch.delete(Tree::Log, raft.log().prefix().body(BodyRef { index, position }));
        }
        return Ok(Vec::new());
    }
    if rows.is_empty() && commands.iter().any(|command| command.bodies() > 0) {
        return Err(Fatal::missing_bodies(raft.group()));
    }
    Ok(rows)
}

/// Reads the body of a message that is being delivered. A first delivery reads ahead.
pub(crate) fn read_delivered(
    delivery: &Delivery,
    raft: &RaftNode,
    cache: &mut BodyCache,
    store: &dyn Store,
) -> Result<Bytes, StoreError> {
    let prefix = raft.log().prefix();
    // The entry that is being applied may both store and deliver the message.
    let applied = raft.applied().index.max(delivery.body.index);
    let ahead = (delivery.receive_count == 1).then_some((delivery.id.queue.queue, applied));
    let row = cache.take(prefix, delivery.body, ahead, store)?;
    // A serving leader has applied every entry that could explain an empty row.
    row.filter(|row| !row.is_empty() || !raft.is_serving()).ok_or_else(|| StoreError::Damaged {
        place: prefix.body_name(delivery.body),
        detail: "the row is missing".into(),
    })
}

/// Reads the bodies that another node asks for. Those that are deleted come out empty.
pub(crate) fn read_requested(
    bodies: &[BodyRef],
    prefix: KeyPrefix,
    cache: &mut BodyCache,
    store: &dyn Store,
) -> Result<BodyRows, StoreError> {
    bodies
        .iter()
        .map(|body| Ok((*body, cache.take(prefix, *body, None, store)?.unwrap_or_default())))
        .collect()
}

/// Reads about `bytes` from the start of a range, and returns where the range continues.
pub(crate) fn read_page(
    range: Range,
    prefix: KeyPrefix,
    bytes: usize,
    store: &dyn Store,
) -> Result<(BodyRows, Option<BodyRef>), StoreError> {
    let (from, end) = (prefix.body(range.from), prefix.header(range.last + 1));
    let part = store.scan_part(Tree::Log, &from, &end, ScanLimit { rows: PAGE_ROWS, bytes })?;
    let next = part.last.map(|key| {
        KeyPrefix::body_after(&key).ok_or_else(|| StoreError::Damaged {
            place: format!("group {}", prefix.group.0),
            detail: "a key of the log is too short".into(),
        })
    });
    // Header rows lie between the bodies.
    let rows = part.rows.into_iter().filter_map(|(key, row)| Some((KeyPrefix::body_of(&key)?, row)));
    Ok((rows.collect(), next.transpose()?))
}

/// Verifies the checksums of rows that go to another node.
pub(crate) fn verify(rows: &BodyRows, prefix: KeyPrefix) -> Result<(), StoreError> {
    rows.iter().try_for_each(|(address, row)| body::check(row, &|| prefix.body_name(*address)))
}

/// Verifies the rows of a receive, and turns them into its messages.
pub(crate) fn decode(
    deliveries: &[Delivery],
    rows: Vec<Bytes>,
    prefix: KeyPrefix,
) -> Result<Vec<Received>, StoreError> {
    let mut received = Vec::with_capacity(deliveries.len());
    for (&delivery, row) in deliveries.iter().zip(rows) {
        let body::Message { head, text } = body::read(row, &|| prefix.body_name(delivery.body))?;
        received.push(Received { shard: prefix.group, delivery, head, body: text });
    }
    Ok(received)
}
