//! Log entries: how commands and bodies are written, and how an entry is split into a header row and body rows.
//!
//! ```text
//! data    format u8 | header bytes u32 | crc32c of the header u32 | header | a length u32 for each body | bodies
//! header  stamp | engine version | number of commands | commands | number of calls | position, node, number of each call
//!         then an extension, only if it has anything:
//!         of a shard: number of dispositions | dispositions; of the catalogue: number of operations | node, number and operation of each
//! body    see [`crate::bodies::body`]
//! ```
//! A body of length 0 is one that is not needed any more: whoever still has to replay the entry will also replay the
//! command that finished the message. For a witness, the data ends with the header.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use cmq_base::checksum;
use cmq_engine::catalogue::CatalogueCommand;
use cmq_engine::codec::{DecodeError, Reader, Writer};
use cmq_engine::command::Command;
use cmq_engine::disposition::Disposition;
use cmq_engine::limits::ENTRY_BODIES_MAX;
use cmq_engine::version::ENGINE_VERSIONS;
use cmq_storage::StoreError;
use raft::eraftpb;

use crate::GroupId;
use crate::bodies::body;
use crate::requests::forwarder::CallId;
use crate::requests::operations::{OPERATIONS_MAX, Proposed};

const FORMAT: u8 = 3;
const ROW_FORMAT: u8 = 1;
/// The newest engine version whose entries can be read. Tests have one more, in which commands mean the same.
const ENGINE_VERSION_MAX: u32 = *ENGINE_VERSIONS.end() + cfg!(test) as u32;

/// What an entry asks for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Commands {
    /// Of a shard.
    Shard(Vec<Command>),
    /// Of group 0.
    Catalogue(Vec<CatalogueCommand>),
}

impl Commands {
    /// How many there are.
    pub fn len(&self) -> usize {
        match self {
            Self::Shard(commands) => commands.len(),
            Self::Catalogue(commands) => commands.len(),
        }
    }

    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// How many bodies the entry has.
    pub fn bodies(&self) -> usize {
        match self {
            Self::Shard(commands) => commands.iter().map(Command::bodies).sum(),
            Self::Catalogue(_) => 0,
        }
    }

    /// Of each body, whether it begins with a head.
    pub(crate) fn heads(&self) -> impl Iterator<Item = bool> {
        let commands = match self {
            Self::Shard(commands) => &commands[..],
            Self::Catalogue(_) => &[],
        };
        commands.iter().flat_map(|command| command.messages().iter().map(|message| message.has_head))
    }
}

/// A decoded entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The leader's stamp, Unix milliseconds.
    pub stamp_ms: u64,
    /// The version that ruled the state of the leader when it wrote this entry.
    pub engine_version: u32,
    /// The commands, in order.
    pub commands: Commands,
    /// Which commands nodes other than the leader wait for, by their positions.
    pub calls: Vec<(u32, CallId)>,
    /// Only in a shard, from engine version 4 on.
    pub(crate) dispositions: Vec<Disposition>,
    /// Only in the catalogue, from engine version 4 on.
    pub(crate) operations: Vec<Proposed>,
}

/// Which entry of which group is read, for errors.
#[derive(Clone, Copy)]
struct At {
    group: GroupId,
    index: u64,
}

impl At {
    fn place(self) -> String {
        format!("log entry {} of group {}", self.index, self.group.0)
    }

    fn damaged(self, detail: &str) -> StoreError {
        StoreError::Damaged { place: self.place(), detail: detail.into() }
    }
}

/// Writes an entry, for a group that is ruled by an engine version.
pub fn encode(
    stamp_ms: u64,
    engine_version: u32,
    commands: &Commands,
    calls: &[(u32, CallId)],
    bodies: &[Bytes],
) -> Vec<u8> {
    debug_assert_eq!(commands.bodies(), bodies.len());
    let mut header = Writer::default();
    header.int(stamp_ms).int(u64::from(engine_version));
    match commands {
        Commands::Shard(commands) => {
            header.int(commands.len() as u64);
            commands.iter().for_each(|command| command.encode(&mut header));
        }
        Commands::Catalogue(commands) => {
            header.int(commands.len() as u64);
            commands.iter().for_each(|command| command.encode(&mut header));
        }
    }
    header.int(calls.len() as u64);
    for (position, call) in calls {
        header.int(u64::from(*position)).int(call.node).int(call.number);
    }
    let body_bytes: usize = bodies.iter().map(|body| 4 + body::PREFIX + body.len()).sum();
    let mut data = Vec::with_capacity(9 + header.bytes.len() + body_bytes);
    put_header(&mut data, &header.bytes);
    for body in bodies {
        data.put_u32((body::PREFIX + body.len()) as u32);
    }
    for (body, has_head) in bodies.iter().zip(commands.heads()) {
        body::put(&mut data, has_head, body);
    }
    data
}

/// Writes an entry that has only dispositions. Any replica may propose it, so its stamp may be old, and is not used.
pub(crate) fn encode_dispositions(
    stamp_ms: u64,
    engine_version: u32,
    dispositions: &[Disposition],
) -> Vec<u8> {
    encode_extension(stamp_ms, engine_version, dispositions, Disposition::encode)
}

/// Writes an entry of the catalogue that has only operations.
pub(crate) fn encode_operations(stamp_ms: u64, engine_version: u32, operations: &[Proposed]) -> Vec<u8> {
    let encode = |(call, operation): &Proposed, out: &mut Writer| {
        operation.encode(out.int(call.node).int(call.number))
    };
    encode_extension(stamp_ms, engine_version, operations, encode)
}

fn encode_extension<I>(
    stamp_ms: u64,
    engine_version: u32,
    items: &[I],
    encode: impl Fn(&I, &mut Writer),
) -> Vec<u8> {
    let (mut header, mut data) = (Writer::default(), Vec::new());
    header.int(stamp_ms).int(u64::from(engine_version)).int(0).int(0).list(items, encode);
    put_header(&mut data, &header.bytes);
    data
}

fn put_header(data: &mut Vec<u8>, header: &[u8]) {
    data.put_u8(FORMAT);
    data.put_u32(header.len() as u32);
    data.put_u32(checksum::of(header));
    data.put_slice(header);
}

/// The parts of an entry's data, which share its memory.
struct Parts {
    /// Format, length, checksum and header.
    head: Bytes,
    /// Lengths of the bodies, and the bodies.
    tail: Bytes,
}

fn split(data: &Bytes, at: At) -> Result<Parts, StoreError> {
    let mut rest = data.clone();
    if rest.len() < 9 || rest.get_u8() != FORMAT {
        return Err(at.damaged("unknown entry format"));
    }
    let header_bytes = rest.get_u32() as usize;
    let crc = rest.get_u32();
    if header_bytes > rest.len() || checksum::of(&rest[..header_bytes]) != crc {
        return Err(at.damaged("checksum mismatch in an entry header"));
    }
    Ok(Parts { head: data.slice(..9 + header_bytes), tail: data.slice(9 + header_bytes..) })
}

/// Reads stamp and engine version.
fn begin_header<'a>(head: &'a [u8], at: At) -> Result<(u64, u32, Reader<'a>), StoreError> {
    let mut from = Reader::new(&head[9..], "an entry header");
    let broken = |error: DecodeError| at.damaged(&error.to_string());
    let stamp_ms = from.int().map_err(broken)?;
    let engine_version = from.int32().map_err(broken)?;
    // Its commands may be ones that cannot be read here.
    if engine_version > ENGINE_VERSION_MAX {
        // No damage: a broker that was set back to an older version must keep its data.
        let (place, version, known) = (at.place(), engine_version, ENGINE_VERSION_MAX);
        return Err(StoreError::NewerEngine { place, version, known, remedy: "the newer broker".into() });
    }
    Ok((stamp_ms, engine_version, from))
}

fn decode_header(head: &[u8], at: At) -> Result<Entry, StoreError> {
    let (stamp_ms, engine_version, mut from) = begin_header(head, at)?;
    let broken = |error: DecodeError| at.damaged(&error.to_string());
    let commands = decode_commands(&mut from, at.group == GroupId::CATALOGUE).map_err(broken)?;
    let call = |from: &mut Reader<'_>| {
        let position = from.int32()?;
        let is_there = (position as usize) < commands.len();
        let call = CallId { node: from.int()?, number: from.int()? };
        if is_there { Ok((position, call)) } else { Err(from.error()) }
    };
    let calls = from.list(commands.len(), call).map_err(broken)?;
    let proposed = |from: &mut Reader<'_>| {
        Ok((CallId { node: from.int()?, number: from.int()? }, CatalogueCommand::decode_operation(from)?))
    };
    // The extension follows, if the entry has one.
    let (mut dispositions, mut operations) = (Vec::new(), Vec::new());
    match at.group {
        _ if from.is_empty() => {}
        GroupId::CATALOGUE => operations = from.list(OPERATIONS_MAX, proposed).map_err(broken)?,
        _ => dispositions = from.list(ENTRY_BODIES_MAX, Disposition::decode).map_err(broken)?,
    }
    Ok(Entry { stamp_ms, engine_version, commands, calls, dispositions, operations })
}

fn decode_commands(from: &mut Reader<'_>, is_catalogue: bool) -> Result<Commands, DecodeError> {
    let count = from.int()?;
    let mut shard = Vec::new();
    let mut catalogue = Vec::new();
    for _ in 0..count {
        if is_catalogue {
            catalogue.push(CatalogueCommand::decode(from)?);
        } else {
            shard.push(Command::decode(from)?);
        }
    }
    let commands = if is_catalogue { Commands::Catalogue(catalogue) } else { Commands::Shard(shard) };
    // The position of a body in its entry is a part of the message's address.
    if commands.bodies() > ENTRY_BODIES_MAX {
        return Err(from.error());
    }
    Ok(commands)
}

/// Reads an entry: its commands, and its body rows in order (empty: not needed any more; none: the entry is for a witness).
///
/// # Errors
/// When the data is damaged, or written for a newer engine.
pub fn decode(data: &Bytes, group: GroupId, index: u64) -> Result<(Entry, Vec<Bytes>), StoreError> {
    let at = At { group, index };
    let parts = split(data, at)?;
    let entry = decode_header(&parts.head, at)?;
    let bodies = split_bodies(&parts.tail, at)?;
    if !bodies.is_empty() && bodies.len() != entry.commands.bodies() {
        return Err(at.damaged("its commands have another number of bodies"));
    }
    Ok((entry, bodies))
}

/// Whether an entry asks the state machine for something. Others are Raft's own: changes of members, and the first of a term.
pub fn has_commands(entry: &eraftpb::Entry) -> bool {
    entry.get_entry_type() == eraftpb::EntryType::EntryNormal && !entry.data.is_empty()
}

/// Reads an entry that changes the members.
///
/// # Errors
/// When it is damaged.
pub fn change_of_members(
    entry: &eraftpb::Entry,
    group: GroupId,
) -> Result<eraftpb::ConfChangeV2, StoreError> {
    protobuf::Message::parse_from_bytes(&entry.data).map_err(|error| StoreError::Damaged {
        place: format!("entry {} of group {}", entry.index, group.0),
        detail: format!("a change of members: {error}"),
    })
}

/// Whether an entry holds the body of a message that is not finished.
pub(crate) fn has_bodies(entry: &eraftpb::Entry, group: GroupId) -> bool {
    rows(entry, group).is_ok_and(|(_, bodies)| bodies.iter().any(|body| !body.is_empty()))
}

/// Checks the checksums of an entry.
pub(crate) fn check(entry: &eraftpb::Entry, group: GroupId) -> Result<(), StoreError> {
    if !has_commands(entry) {
        return Ok(());
    }
    let place = || At { group, index: entry.index }.place();
    bodies(&entry.data, group, entry.index)?.iter().try_for_each(|row| body::check(row, &place))
}

/// Takes the bodies out of an entry, for a witness.
pub(crate) fn strip(entry: &mut eraftpb::Entry, group: GroupId) {
    if has_commands(entry)
        && let Ok(parts) = split(&entry.data, At { group, index: entry.index })
    {
        // A slice would keep the bodies in memory, and no bound would count them.
        entry.data = Bytes::copy_from_slice(&parts.head);
    }
}

/// The body rows of an entry whose commands are known.
///
/// # Errors
/// When the data is damaged.
pub fn bodies(data: &Bytes, group: GroupId, index: u64) -> Result<Vec<Bytes>, StoreError> {
    let at = At { group, index };
    split_bodies(&split(data, at)?.tail, at)
}

/// There are as many lengths as make up the whole together with their bodies.
fn split_bodies(tail: &Bytes, at: At) -> Result<Vec<Bytes>, StoreError> {
    let (mut lengths, mut count, mut end) = (&tail[..], 0, 0);
    while end < tail.len() {
        let length = lengths.try_get_u32().map_err(|_| at.damaged("body lengths cut off"))?;
        count += 1;
        end += 4 + length as usize;
    }
    if end > tail.len() || count > ENTRY_BODIES_MAX {
        return Err(at.damaged("bodies cut off, or too many"));
    }
    let (mut lengths, mut rest) = (&tail[..], tail.slice(4 * count..));
    Ok((0..count).map(|_| rest.split_to(lengths.get_u32() as usize)).collect())
}

/// The header row of an entry, and its body rows.
///
/// # Errors
/// When the data is damaged, or written for a newer engine. The commands are not looked at.
pub fn rows(entry: &eraftpb::Entry, group: GroupId) -> Result<(Bytes, Vec<Bytes>), StoreError> {
    let (mut head, mut bodies) = (entry.data.clone(), Vec::new());
    if has_commands(entry) {
        let at = At { group, index: entry.index };
        let parts = split(&entry.data, at)?;
        begin_header(&parts.head, at)?;
        (head, bodies) = (parts.head, split_bodies(&parts.tail, at)?);
    }
    let mut row = BytesMut::with_capacity(10 + head.len());
    row.put_u8(ROW_FORMAT);
    row.put_u64(entry.term);
    row.put_u8(entry.get_entry_type() as u8);
    row.put_slice(&head);
    Ok((row.freeze(), bodies))
}

/// The term that a header row names.
///
/// # Errors
/// When the row is damaged.
pub fn term_of(row: &Bytes, group: GroupId, index: u64) -> Result<u64, StoreError> {
    if row.len() < 10 || row[0] != ROW_FORMAT {
        return Err(At { group, index }.damaged("unknown format of a header row"));
    }
    Ok((&row[1..9]).get_u64())
}

/// Puts an entry together from its rows; `body` reads the row of a position.
///
/// # Errors
/// When a row is damaged, or cannot be read.
pub fn from_rows(
    row: &Bytes,
    group: GroupId,
    index: u64,
    body: impl FnMut(u16) -> Result<Option<Bytes>, StoreError>,
) -> Result<eraftpb::Entry, StoreError> {
    let at = At { group, index };
    let mut entry = eraftpb::Entry { term: term_of(row, group, index)?, index, ..eraftpb::Entry::default() };
    let kind = match row[9] {
        0 => eraftpb::EntryType::EntryNormal,
        1 => eraftpb::EntryType::EntryConfChange,
        2 => eraftpb::EntryType::EntryConfChangeV2,
        _ => return Err(at.damaged("unknown entry type")),
    };
    entry.set_entry_type(kind);
    let head = row.slice(10..);
    if kind != eraftpb::EntryType::EntryNormal {
        entry.data = head;
    } else if !head.is_empty() {
        split(&head, at)?;
        let commands = decode_header(&head, at)?.commands;
        let bodies: Vec<Option<Bytes>> = (0..commands.bodies() as u16).map(body).collect::<Result<_, _>>()?;
        let mut data = BytesMut::from(&head[..]);
        bodies.iter().for_each(|body| data.put_u32(body.as_ref().map_or(0, Bytes::len) as u32));
        bodies.iter().flatten().for_each(|body| data.put_slice(body));
        entry.data = data.freeze();
    }
    Ok(entry)
}

#[cfg(test)]
mod tests {
    use cmq_engine::attributes::QueueId;
    use cmq_engine::command::{NewMessage, Origin};

    use super::*;

    const SHARD: GroupId = GroupId(2);
    const CALLS: [(u32, CallId); 1] = [(1, CallId { node: 3, number: u64::MAX >> 1 })];

    fn send(count: usize) -> (Commands, Vec<Bytes>) {
        let message = NewMessage {
            bytes: 3,
            delay_ms: None,
            group: None,
            has_head: false,
            origin: Origin::Client { priority: 0, deduplication: None },
        };
        let command = Command::Send { queue: QueueId(7), messages: vec![message; count] };
        let bodies = (0..count).map(|n| Bytes::from(format!("m{n}"))).collect();
        (Commands::Shard(vec![Command::Expire, command]), bodies)
    }

    #[test]
    fn an_entry_survives_its_rows() {
        let (commands, bodies) = send(3);
        let data = encode(42, 1, &commands, &CALLS, &bodies);
        let entry = eraftpb::Entry { term: 9, index: 5, data: data.into(), ..Default::default() };
        let (header, body_rows) = rows(&entry, SHARD).unwrap();
        assert_eq!(term_of(&header, SHARD, 5).unwrap(), 9);
        let again = from_rows(&header, SHARD, 5, |at| Ok(body_rows.get(usize::from(at)).cloned())).unwrap();
        assert_eq!(again, entry);
        let (decoded, rows) = decode(&again.data, SHARD, 5).unwrap();
        assert_eq!(
            decoded,
            Entry {
                stamp_ms: 42,
                engine_version: 1,
                commands,
                calls: CALLS.to_vec(),
                dispositions: Vec::new(),
                operations: Vec::new()
            }
        );
        for (row, body) in rows.iter().zip(&bodies) {
            assert_eq!(body::read(row.clone(), &String::new).unwrap().text, body);
        }
    }

    #[test]
    fn a_body_that_is_gone_reads_as_empty() {
        let (commands, bodies) = send(2);
        let entry = eraftpb::Entry {
            index: 5,
            data: encode(1, 1, &commands, &[], &bodies).into(),
            ..Default::default()
        };
        let (header, body_rows) = rows(&entry, SHARD).unwrap();
        let again = from_rows(&header, SHARD, 5, |at| Ok((at == 1).then(|| body_rows[1].clone()))).unwrap();
        let (_, rows) = decode(&again.data, SHARD, 5).unwrap();
        assert!(rows[0].is_empty());
        assert_eq!(body::read(rows[1].clone(), &String::new).unwrap().text, bodies[1]);
    }

    #[test]
    fn an_entry_has_as_many_bodies_as_there_are_positions() {
        let send = |count| {
            let (Commands::Shard(mut commands), bodies) = send(count) else { panic!("of a shard") };
            commands.push(commands[1].clone());
            let bodies = [&bodies[..], &bodies[..]].concat();
            let data: Bytes = encode(1, 1, &Commands::Shard(commands), &[], &bodies).into();
            decode(&data, SHARD, 1).map(|(_, rows)| rows.len())
        };
        assert_eq!(send(ENTRY_BODIES_MAX / 2).unwrap(), ENTRY_BODIES_MAX);
        assert!(matches!(send(ENTRY_BODIES_MAX / 2 + 1), Err(StoreError::Damaged { .. })));
    }

    #[test]
    fn an_entry_of_a_newer_engine_is_refused_unread() {
        let mut header = Writer::default();
        header.int(1).int(u64::from(ENGINE_VERSION_MAX) + 1).bytes.extend_from_slice(&[1, 0xff]);
        let mut data = Vec::new();
        put_header(&mut data, &header.bytes);
        let error = decode(&data.into(), SHARD, 1).unwrap_err();
        assert!(!error.is_damage(), "the broker keeps its data");
        let error = error.to_string();
        assert!(error.contains("log entry 1 of group 2"), "{error}");
        assert!(error.ends_with(": use the newer broker"), "{error}");
    }

    #[test]
    fn every_flipped_bit_is_found() {
        let (commands, bodies) = send(2);
        let data = encode(1, 1, &commands, &[], &bodies);
        for bit in 0..data.len() * 8 {
            let mut flipped = data.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let intact = decode(&flipped.into(), SHARD, 1)
                .and_then(|(entry, rows)| {
                    rows.iter()
                        .map(|row| body::read(row.clone(), &String::new).map(|message| message.text))
                        .collect::<Result<Vec<_>, _>>()
                        .map(|b| (entry, b))
                })
                .is_ok_and(|(entry, found)| entry.commands == commands && found == bodies);
            assert!(!intact, "bit {bit}");
        }
    }
}
