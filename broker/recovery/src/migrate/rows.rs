//! Translates the rows of machines and queues from format 1 to release 0.1.0. Fields that format 1 lacks are written as unused.

use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_engine::limits::REWINDS_MAX;

/// The release whose rows are written.
pub(super) const RELEASE: &str = "0.1.0";
const ENGINE_VERSION: u64 = 1;
const CATALOGUE_FORMAT: u8 = 6;
const SHARD_FORMAT: u8 = 2;

/// The attributes of a queue that the translation of its lanes depends on.
#[derive(Clone, Copy)]
pub(super) struct QueueRules {
    pub(super) visibility_timeout_ms: u64,
}

/// Begins to read a row of format 1.
pub(super) fn reader<'a>(row: &'a [u8], what: &'static str) -> Result<Reader<'a>, DecodeError> {
    Reader::with_format(row, 1, what)
}

fn copy_ints<const N: usize>(from: &mut Reader<'_>, out: &mut Writer) -> Result<[u64; N], DecodeError> {
    let mut values = [0; N];
    for value in &mut values {
        *value = from.int()?;
        out.int(*value);
    }
    Ok(values)
}

fn machine(format: u8) -> Writer {
    let mut out = Writer::with_format(format);
    out.int(ENGINE_VERSION).blob(RELEASE.as_bytes());
    out
}

/// The cluster id and the key of receipt handles.
pub(super) fn identity(catalogue_row: &[u8]) -> Result<(u128, [u8; 32]), DecodeError> {
    let mut from = reader(catalogue_row, "the row of the catalogue")?;
    let [_revision, _next_id, _stamp_ms, _hash, _complete_below] =
        [from.int()?, from.int()?, from.int()?, from.int()?, from.int()?];
    Ok((u128::from_be_bytes(from.array()?), from.array()?))
}

pub(super) fn catalogue(row: &[u8]) -> Result<Vec<u8>, DecodeError> {
    let mut out = machine(CATALOGUE_FORMAT);
    out.bytes.extend_from_slice(reader(row, "the row of the catalogue")?.rest());
    // No members, added shards, replication factor, placement or changes of members. The restore adds the shards.
    out.int(0).int(0).u8(0).int(0).int(0);
    Ok(out.bytes)
}

/// The row of a queue in the catalogue, and whether the queue exists. Otherwise the row is its tombstone.
pub(super) fn catalogue_entry(row: &[u8]) -> Result<(Vec<u8>, bool), DecodeError> {
    let (mut from, mut out) =
        (reader(row, "a queue of the catalogue")?, Writer::with_format(CATALOGUE_FORMAT));
    let (exists, revision, name) = (from.flag()?, from.int()?, from.blob()?);
    out.flag(exists).int(revision).blob(name);
    if exists {
        owner(&mut from, &mut out)?;
        let [_shards, _created_ms, _modified_ms, _epoch] = copy_ints(&mut from, &mut out)?;
        let (purged_ms, rewinds) = (from.int_option()?, from.list(REWINDS_MAX, rewind)?);
        // No rewind floor: messages below the floor of their lane are not migrated.
        out.int_option(purged_ms).int(0);
        out.list(&rewinds, |(number, start_ms), out| _ = out.int(*number).int(*start_ms));
        // No redrive, no labels.
        out.int(0).int(0);
        attributes(from, &mut out)?;
    } else {
        let [_deleted_ms] = copy_ints(&mut from, &mut out)?;
    }
    Ok((out.bytes, exists))
}

/// Format 1 stored an owner as text, such as `Queue shop/orders (cluster)`.
fn owner(from: &mut Reader<'_>, out: &mut Writer) -> Result<(), DecodeError> {
    let (text, deletion_policy) = (from.text_option()?, from.u8()?);
    out.flag(text.is_some());
    let Some(text) = text else { return Ok(()) };
    let (object, realm) = match text.strip_prefix("Queue ").and_then(|text| text.rsplit_once(' ')) {
        Some((object, "(manifests)")) => (object, 0),
        Some((object, "(cluster)")) => (object, 1),
        _ => return Err(from.error()),
    };
    let (namespace, name) = object.split_once('/').ok_or(from.error())?;
    out.u8(realm).blob(namespace.as_bytes()).blob(name.as_bytes()).u8(deletion_policy);
    Ok(())
}

/// Number and start of a rewind. Turning rewinds off took a number too, which shards remember: it becomes a rewind of nothing.
fn rewind(from: &mut Reader<'_>) -> Result<(u64, u64), DecodeError> {
    match (from.int()?, from.u8()?) {
        (number, 1) => Ok((number, from.int()?)),
        (number, 2) => Ok((number, u64::MAX)),
        _ => Err(from.error()),
    }
}

/// The attributes of a queue, which end its rows.
fn attributes(mut from: Reader<'_>, out: &mut Writer) -> Result<QueueRules, DecodeError> {
    let [kind, deduplicates_content, is_closed] = from.array()?;
    let is_paused = false;
    out.u8(kind).u8(deduplicates_content).u8(is_closed).flag(is_paused);
    let [_delay, visibility_timeout, _retention, _rewind, _polling_wait] = copy_ints(&mut from, out)?;
    let [_max_message_bytes, _max_messages, _max_in_flight, _max_delayed] = copy_ints(&mut from, out)?;
    // No limit per message group, no retry backoff.
    out.int_option(None).int_option(None).int(0);
    let dead_letter_policy = from.rest();
    out.bytes.extend_from_slice(dead_letter_policy);
    Ok(QueueRules { visibility_timeout_ms: visibility_timeout.saturating_mul(1_000) })
}

/// The row of a shard, and its time.
pub(super) fn shard(row: &[u8]) -> Result<(Vec<u8>, u64), DecodeError> {
    let (mut from, mut out) = (reader(row, "the row of a shard")?, machine(SHARD_FORMAT));
    let [_revision, stamp_ms, _hash] = copy_ints(&mut from, &mut out)?;
    Ok((out.bytes, stamp_ms))
}

/// The row of a queue on a shard. None: the queue was deleted or purged, and only waited for garbage collection.
pub(super) fn queue(row: &[u8]) -> Result<Option<(Vec<u8>, QueueRules)>, DecodeError> {
    let (mut from, mut out) = (reader(row, "a queue row")?, Writer::with_format(SHARD_FORMAT));
    let is_removed = from.flag()?;
    out.flag(is_removed);
    let [_next_lane, _next_ticket, _rewinds_done] = copy_ints(&mut from, &mut out)?;
    // No redrive.
    out.int(0);
    let rules = attributes(from, &mut out)?;
    Ok((!is_removed).then_some((out.bytes, rules)))
}
