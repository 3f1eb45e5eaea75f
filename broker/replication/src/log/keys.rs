//! Keys of the rows that replication keeps: log entries, pages of the state machines, and the state of a group.
//!
//! | tree | key | value |
//! |---|---|---|
//! | log | group, incarnation, index, 0 | header row of an entry |
//! | log | group, incarnation, index, position + 1 | body row |
//! | state | group, incarnation, row key of the engine | row of the engine |
//! | meta | key of a chunk row, which begins with no letter | nothing: that row is to be deleted when no snapshot reads it |
//! | meta | `g`, group, `h` | hard state: term, vote, commit |
//! | meta | `g`, group, `p` | progress: incarnation, applied entry, truncated entry, members and their roles, bytes of the log |
//! | meta | `s` | number of shards |
//! | meta | `t` | what the clock of queues shows, where it only moves when it is turned |
//! | meta | `u` | a newer engine version, and for how many milliseconds all members knew it |
//! | meta | `w` | how far the logs of the other members have come |
//!
//! Integers are big-endian. An incarnation is one copy of a group's data on this volume: a snapshot is received into the
//! next one, and the switch is one row.

use bytes::{BufMut, Bytes, BytesMut};
use cmq_engine::limits::ENTRY_BODIES_MAX;
use cmq_engine::message::BodyRef;
use cmq_engine::row::{CHUNK_KIND, RowKey};

use crate::GroupId;

/// One copy of a group's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KeyPrefix {
    /// The group.
    pub group: GroupId,
    /// Which copy.
    pub incarnation: u32,
}

/// Key of the number of shards.
pub const SHARDS: &[u8] = b"s";

/// Key of what a clock shows that only moves when it is turned.
pub const CLOCK: &[u8] = b"t";

/// Key of how long a newer engine version is known.
pub const UPGRADE: &[u8] = b"u";

/// Key of how far the logs of the other members have come.
pub const TAILS: &[u8] = b"w";

/// Bits of a message's number that say where its body is: [`BodyRef::packed`]. The shard stands above them.
const ADDRESS_BITS: u32 = 54;

/// The number that clients know a message by.
pub fn message_number(shard: GroupId, body: BodyRef) -> u64 {
    u64::from(shard.0) << ADDRESS_BITS | body.packed()
}

/// The shard and the body that a message's number names.
pub fn message_place(number: u64) -> (GroupId, BodyRef) {
    let shard = GroupId((number >> ADDRESS_BITS) as u16);
    (shard, BodyRef::unpacked(number & ((1 << ADDRESS_BITS) - 1)))
}

/// The first key that can stand behind this one.
pub fn after(key: &[u8]) -> Bytes {
    [key, &b"\0"[..]].concat().into()
}

impl KeyPrefix {
    fn start(self, capacity: usize) -> BytesMut {
        let mut key = BytesMut::with_capacity(6 + capacity);
        key.put_u16(self.group.0);
        key.put_u32(self.incarnation);
        key
    }

    /// The header row of an entry.
    pub fn header(self, index: u64) -> Bytes {
        let mut key = self.start(10);
        key.put_u64(index);
        key.put_u16(0);
        key.freeze()
    }

    /// The row of a body.
    pub fn body(self, body: BodyRef) -> Bytes {
        let mut key = self.start(10);
        key.put_u64(body.index);
        key.put_u16(body.position + 1);
        key.freeze()
    }

    /// What errors call the row of a body.
    pub fn body_name(self, body: BodyRef) -> String {
        let BodyRef { index, position } = body;
        format!("body {position} of entry {index} of group {}", self.group.0)
    }

    /// A row of the state machine.
    pub fn row(self, key: &RowKey) -> Bytes {
        let mut bytes = Vec::with_capacity(48);
        bytes.put_u16(self.group.0);
        bytes.put_u32(self.incarnation);
        key.encode(&mut bytes);
        bytes.into()
    }

    /// The first key with this prefix in either tree.
    pub fn first(self) -> Bytes {
        self.start(0).freeze()
    }

    /// The first key behind those with this prefix, in either tree.
    pub fn end(self) -> Bytes {
        Self { incarnation: self.incarnation + 1, ..self }.first()
    }

    /// The first key of a chunk row; rows of the state machine below it are what a restore reads.
    pub fn chunks(self) -> Bytes {
        let mut key = self.start(1);
        key.put_u8(CHUNK_KIND);
        key.freeze()
    }

    /// The incarnation in a key.
    pub fn incarnation_of(key: &[u8]) -> Option<u32> {
        Some(u32::from_be_bytes(*key.get(2..)?.first_chunk()?))
    }

    /// What a key means behind its prefix.
    pub fn strip(key: &[u8]) -> &[u8] {
        &key[6.min(key.len())..]
    }

    /// The body whose row has this key of the log tree; None for a header row.
    pub fn body_of(key: &[u8]) -> Option<BodyRef> {
        let (index, position) = Self::log_position(key)?;
        Some(BodyRef { index, position: position.checked_sub(1)? })
    }

    /// The first body that can come after a key of the log tree, which may have zeros appended.
    pub fn body_after(key: &[u8]) -> Option<BodyRef> {
        let (index, rest) = Self::strip(key).split_first_chunk::<8>()?;
        // A key counts positions from 1, so its own is that of the next body.
        let (index, position) = (u64::from_be_bytes(*index), u16::from_be_bytes(*rest.first_chunk()?));
        let is_last = usize::from(position) >= ENTRY_BODIES_MAX;
        Some(if is_last { BodyRef { index: index + 1, position: 0 } } else { BodyRef { index, position } })
    }

    /// Index and position of a key of the log tree; position 0 is a header row.
    pub fn log_position(key: &[u8]) -> Option<(u64, u16)> {
        let (index, position) = Self::strip(key).split_first_chunk::<8>()?;
        Some((u64::from_be_bytes(*index), u16::from_be_bytes(position.try_into().ok()?)))
    }
}

/// Key of a group's hard state.
pub fn hard_state(group: GroupId) -> Bytes {
    meta(group, b'h')
}

/// Key of a group's progress.
pub fn progress(group: GroupId) -> Bytes {
    meta(group, b'p')
}

fn meta(group: GroupId, kind: u8) -> Bytes {
    let [high, low] = group.0.to_be_bytes();
    Bytes::copy_from_slice(&[b'g', high, low, kind])
}
