//! What brokers say to each other, as bytes.
//!
//! ```text
//! frame    length u32 | crc32c u32 | kind u8, group, fields | bodies
//! ```
//! Length and checksum are of all that follows. Bodies, which are most of the bytes, are not copied here.

use bytes::{Buf, Bytes};
use cmq_base::checksum;
use cmq_engine::catalogue::CatalogueCommand;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_engine::command::Command;
use cmq_engine::message::BodyRef;
use cmq_replication::backup::relay::{Relay, Word};
use cmq_replication::bodies::fetch::{BodyFetch, Page, Range};
use cmq_replication::integrity::tails::Report;
use cmq_replication::leadership::pulse::{DiskSpace, DiskState, Pulse, Slots};
use cmq_replication::{
    GroupId, PeerBody, PeerCall, PeerMessage, Receipt, Rejection, SnapshotAck, SnapshotId, SnapshotPage, Work,
};
use cmq_storage::Tree;
use protobuf::Message as _;
use raft::eraftpb::Message;

/// Bytes of a frame before what its length counts, and the checksum.
pub(super) const HEAD_BYTES: usize = 8;
/// Bytes of one frame at most: an entry with the largest request that a client can make.
///
/// Beyond it: the broker closes the connection.
pub const FRAME_BYTES_MAX: usize = 32 << 20;

const WHAT: &str = "a message of another broker";

/// A message as it goes onto a connection, in parts that are written one after the other.
pub(super) fn encode(message: PeerMessage) -> Vec<Bytes> {
    let mut out = Writer::default();
    let mut bodies = Vec::new();
    let group = u64::from(message.group.0);
    match message.body {
        PeerBody::Raft(mut message) => {
            out.u8(1).int(group);
            bodies.extend(message.mut_entries().iter_mut().map(|entry| std::mem::take(&mut entry.data)));
            put_raft(&mut out, &message);
        }
        PeerBody::SnapshotPage(page) => {
            let SnapshotPage { id, number, bodies: all_bodies, rows, last } = *page;
            put_id(out.u8(2).int(group), id);
            out.int(number).int(all_bodies).int(rows.len() as u64);
            for (tree, key, row) in rows {
                out.u8(u8::from(tree == Tree::State)).blob(&key);
                bodies.push(row);
            }
            out.u8(u8::from(last.is_some()));
            last.iter().for_each(|message| put_raft(&mut out, message));
        }
        PeerBody::SnapshotAck(SnapshotAck { id, receipt }) => {
            put_id(out.u8(3).int(group), id);
            match receipt {
                Receipt::Page(number) => out.u8(0).int(number),
                Receipt::Enough => out.u8(1),
                Receipt::Nothing => out.u8(2),
            };
        }
        PeerBody::Hash { index, hash } => _ = out.u8(4).int(group).int(index).int(hash),
        PeerBody::Report(report) => report.encode(out.u8(8).int(group)),
        PeerBody::Call(call) => {
            let PeerCall { term, first, settled, number, revision, work } = *call;
            out.u8(5).int(group).int(term).int(first).int(settled).int(number).int(revision);
            match work {
                Work::Catalogue(command) => command.encode(out.u8(0)),
                Work::Shard(command, own) => {
                    command.encode(out.u8(1));
                    bodies = own;
                }
            }
        }
        PeerBody::Transfer(fetch) => bodies = put_fetch(out.u8(9).int(group), *fetch),
        PeerBody::Relay(relay) => {
            out.u8(10).int(group).int(relay.id);
            match relay.word {
                Word::Begin(index) => out.u8(0).int(index),
                Word::Next(number) => out.u8(1).int(number),
                Word::Wait => out.u8(2),
                Word::End => out.u8(3),
                Word::Failed(reason) => out.u8(4).blob(reason.as_bytes()),
                Word::Block(number, block) => {
                    bodies.push(block);
                    out.u8(5).int(number)
                }
            };
        }
        PeerBody::Rejected { term, number, rejection } => {
            out.u8(6).int(group).int(term).int(number).u8(match rejection {
                Rejection::Busy => 0,
                Rejection::DiskFull => 1,
            });
        }
        PeerBody::Pulse(Pulse {
            engine,
            upgraded_ms,
            state_bytes,
            space,
            wall_ms,
            disk,
            sync_ms,
            stall_ms,
            is_clock_off,
            hears,
            lags,
            may_end,
            is_damaged,
        }) => {
            out.u8(7).int(group).int(u64::from(engine)).int(wall_ms).u8(match disk {
                DiskState::HasRoom => 0,
                DiskState::Full => 1,
                DiskState::Stuck => 2,
            });
            out.int(sync_ms).int(stall_ms).u8(u8::from(is_clock_off)).int(hears.0.into());
            out.u8(u8::from(lags)).u8(u8::from(may_end)).u8(u8::from(is_damaged));
            // Release 0.1.0 reads a pulse up to here, and ignores the rest.
            if upgraded_ms > 0 || state_bytes > 0 || space.is_some() {
                out.int(upgraded_ms).int(state_bytes as u64);
            }
            if let Some(space) = space {
                out.int(space.free_bytes).int(space.total_bytes);
            }
        }
    }
    out.int(bodies.len() as u64);
    bodies.iter().for_each(|body| _ = out.int(body.len() as u64));
    let length = out.bytes.len() + bodies.iter().map(Bytes::len).sum::<usize>();
    let crc = bodies.iter().fold(checksum::of(&out.bytes), |crc, body| checksum::append(crc, body));
    let mut head = Vec::with_capacity(HEAD_BYTES + out.bytes.len());
    head.extend_from_slice(&(length as u32).to_be_bytes());
    head.extend_from_slice(&crc.to_be_bytes());
    head.extend_from_slice(&out.bytes);
    std::iter::once(head.into()).chain(bodies).collect()
}

/// Writes all except the rows, which it gives back.
fn put_fetch(out: &mut Writer, fetch: BodyFetch) -> Vec<Bytes> {
    let (addresses, rows) = match fetch {
        BodyFetch::Ask(addresses) => {
            out.u8(0);
            (addresses, Vec::new())
        }
        BodyFetch::Rows(rows) => {
            out.u8(1);
            rows.into_iter().unzip()
        }
        BodyFetch::AskPage(Range { from, last }) => {
            out.u8(2).int(from.packed()).int(last);
            Default::default()
        }
        BodyFetch::Page(Page { range, rows, next, deleted_to }) => {
            out.u8(3)
                .int(range.from.packed())
                .int(range.last)
                .int_option(next.map(BodyRef::packed))
                .int(deleted_to);
            rows.into_iter().unzip()
        }
        BodyFetch::Filled(since) => {
            out.u8(4).int(since);
            Default::default()
        }
    };
    out.int(addresses.len() as u64);
    addresses.iter().for_each(|address| _ = out.int(address.packed()));
    rows
}

fn get_fetch(frame: &Bytes, from: &mut Reader<'_>) -> Result<BodyFetch, DecodeError> {
    let address = |from: &mut Reader<'_>| BodyRef::checked(from.int()?).ok_or(from.error());
    let range = |from: &mut Reader<'_>| Ok(Range { from: address(from)?, last: from.int()? });
    let rows = |from: &mut Reader<'_>| {
        let (addresses, rows) = (from.list(frame.len(), address)?, get_bodies(frame, from)?);
        (addresses.len() == rows.len()).then(|| addresses.into_iter().zip(rows).collect()).ok_or(from.error())
    };
    Ok(match from.u8()? {
        0 => BodyFetch::Ask(from.list(frame.len(), address)?),
        1 => BodyFetch::Rows(rows(from)?),
        2 => BodyFetch::AskPage(range(from)?),
        3 => {
            let range = range(from)?;
            let next =
                from.int_option()?.map(|next| BodyRef::checked(next).ok_or(from.error())).transpose()?;
            BodyFetch::Page(Page { range, next, deleted_to: from.int()?, rows: rows(from)? })
        }
        4 => BodyFetch::Filled(from.int()?),
        _ => return Err(from.error()),
    })
}

fn put_id(out: &mut Writer, id: SnapshotId) {
    out.int(id.index).int(id.term).int(id.attempt);
}

fn get_id(from: &mut Reader<'_>) -> Result<SnapshotId, DecodeError> {
    Ok(SnapshotId { index: from.int()?, term: from.int()?, attempt: from.int()? })
}

fn put_raft(out: &mut Writer, message: &Message) {
    let bytes = message.write_to_bytes().expect("all fields that must be set have defaults");
    out.blob(&bytes);
}

/// Length and checksum of a frame.
pub(super) fn head(mut bytes: &[u8]) -> (usize, u32) {
    (bytes.get_u32() as usize, bytes.get_u32())
}

/// Reads what a frame holds.
///
/// # Errors
/// When it is damaged, or from a newer broker.
pub(super) fn decode(frame: &Bytes, crc: u32) -> Result<PeerMessage, DecodeError> {
    let mut from = Reader::new(frame, WHAT);
    if checksum::of(frame) != crc {
        return Err(from.error());
    }
    let kind = from.u8()?;
    let group = GroupId(u16::try_from(from.int()?).map_err(|_| from.error())?);
    let body = match kind {
        1 => {
            let mut message = get_raft(&mut from)?;
            let mut bodies = get_bodies(frame, &mut from)?.into_iter();
            for entry in message.mut_entries().iter_mut() {
                entry.data = bodies.next().ok_or(from.error())?;
            }
            PeerBody::Raft(Box::new(message))
        }
        2 => {
            let id = get_id(&mut from)?;
            let (number, all_bodies) = (from.int()?, from.int()?);
            let keys = from.list(frame.len(), |from| {
                let tree = if from.flag()? { Tree::State } else { Tree::Log };
                Ok((tree, Bytes::copy_from_slice(from.blob()?)))
            })?;
            let last = if from.flag()? { Some(get_raft(&mut from)?) } else { None };
            let bodies = get_bodies(frame, &mut from)?;
            if bodies.len() != keys.len() {
                return Err(from.error());
            }
            let rows = keys.into_iter().zip(bodies).map(|((tree, key), row)| (tree, key, row)).collect();
            PeerBody::SnapshotPage(Box::new(SnapshotPage { id, number, bodies: all_bodies, rows, last }))
        }
        3 => {
            let id = get_id(&mut from)?;
            let receipt = match from.u8()? {
                0 => Receipt::Page(from.int()?),
                1 => Receipt::Enough,
                2 => Receipt::Nothing,
                _ => return Err(from.error()),
            };
            PeerBody::SnapshotAck(SnapshotAck { id, receipt })
        }
        4 => PeerBody::Hash { index: from.int()?, hash: from.int()? },
        5 => {
            let (term, first, settled) = (from.int()?, from.int()?, from.int()?);
            let (number, revision) = (from.int()?, from.int()?);
            let work = match from.u8()? {
                0 => Work::Catalogue(CatalogueCommand::decode(&mut from)?),
                1 => {
                    let command = Command::decode(&mut from)?;
                    let bodies = get_bodies(frame, &mut from)?;
                    if bodies.len() != command.bodies() {
                        return Err(from.error());
                    }
                    Work::Shard(command, bodies)
                }
                _ => return Err(from.error()),
            };
            PeerBody::Call(Box::new(PeerCall { term, first, settled, number, revision, work }))
        }
        6 => PeerBody::Rejected {
            term: from.int()?,
            number: from.int()?,
            rejection: match from.u8()? {
                0 => Rejection::Busy,
                1 => Rejection::DiskFull,
                _ => return Err(from.error()),
            },
        },
        7 => PeerBody::Pulse(Pulse {
            engine: from.int32()?,
            wall_ms: from.int()?,
            disk: match from.u8()? {
                0 => DiskState::HasRoom,
                1 => DiskState::Full,
                2 => DiskState::Stuck,
                _ => return Err(from.error()),
            },
            sync_ms: from.int()?,
            stall_ms: from.int()?,
            is_clock_off: from.flag()?,
            hears: Slots(from.int16()?),
            lags: from.flag()?,
            may_end: from.flag()?,
            is_damaged: from.flag()?,
            // Where the field is left out, this reads the number of bodies, which is 0.
            upgraded_ms: from.int()?,
            state_bytes: if from.is_empty() { 0 } else { from.int()? as usize },
            space: match from.rest() {
                [] | [_] => None,
                _ => Some(DiskSpace { free_bytes: from.int()?, total_bytes: from.int()? }),
            },
        }),
        8 => PeerBody::Report(Box::new(Report::decode(&mut from)?)),
        9 => PeerBody::Transfer(Box::new(get_fetch(frame, &mut from)?)),
        10 => {
            let id = from.int()?;
            let word = match from.u8()? {
                0 => Word::Begin(from.int()?),
                1 => Word::Next(from.int()?),
                2 => Word::Wait,
                3 => Word::End,
                4 => Word::Failed(from.text()?.into()),
                5 => Word::Block(from.int()?, get_bodies(frame, &mut from)?.pop().ok_or(from.error())?),
                _ => return Err(from.error()),
            };
            PeerBody::Relay(Box::new(Relay { id, word }))
        }
        _ => return Err(from.error()),
    };
    Ok(PeerMessage { group, body })
}

fn get_raft(from: &mut Reader<'_>) -> Result<Message, DecodeError> {
    Message::parse_from_bytes(from.blob()?).map_err(|_| from.error())
}

/// The bodies at the end of a frame. A small one gets memory of its own: it would keep all of the frame otherwise.
fn get_bodies(frame: &Bytes, from: &mut Reader<'_>) -> Result<Vec<Bytes>, DecodeError> {
    let lengths = from.list(frame.len(), Reader::int)?;
    let mut rest = frame.slice(frame.len() - from.rest().len()..);
    if lengths.iter().try_fold(0_u64, |sum, length| sum.checked_add(*length)) != Some(rest.len() as u64) {
        return Err(from.error());
    }
    let take = |length: &u64| {
        let body = rest.split_to(*length as usize);
        if 2 * body.len() < frame.len() { Bytes::copy_from_slice(&body) } else { body }
    };
    Ok(lengths.iter().map(take).collect())
}
