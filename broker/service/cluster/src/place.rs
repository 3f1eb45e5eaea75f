//! Where a message stands, and which delivery of it is meant, as bytes.
//!
//! ```text
//! kind u8 | shard u16 | queue u32 | epoch u32 | lane u64 | sequence u64 | generation u32
//! ```
//! Big-endian.

use bytes::{Buf, BufMut};
use cmq_engine::attributes::QueueId;
use cmq_engine::message::{DeliveryId, LaneId, QueueEpoch};
use cmq_replication::GroupId;

/// Bytes of all that.
pub(crate) const BYTES: usize = 31;

pub(crate) fn write(kind: u8, shard: GroupId, delivery: &DeliveryId) -> [u8; BYTES] {
    let mut bytes = [0; BYTES];
    let mut out = &mut bytes[..];
    out.put_u8(kind);
    out.put_u16(shard.0);
    out.put_u32(delivery.queue.queue.0);
    out.put_u32(delivery.queue.epoch);
    out.put_u64(delivery.lane.0);
    out.put_u64(delivery.sequence);
    out.put_u32(delivery.generation);
    bytes
}

/// Reads what [`write()`] wrote; None when it is of another kind.
pub(crate) fn read(kind: u8, bytes: &[u8; BYTES]) -> Option<(GroupId, DeliveryId)> {
    let mut from = &bytes[..];
    if from.get_u8() != kind {
        return None;
    }
    let shard = GroupId(from.get_u16());
    let queue = QueueEpoch { queue: QueueId(from.get_u32()), epoch: from.get_u32() };
    let (lane, sequence) = (LaneId(from.get_u64()), from.get_u64());
    Some((shard, DeliveryId { queue, lane, sequence, generation: from.get_u32() }))
}
