//! Names that an operator gets with a listing and gives back: of a message, and of the place where a walk goes on. They say
//! where a message stands, so that nothing has to be searched for.
//!
//! The bytes of `place.rs` in base64url without padding: 42 characters, the first of which is a letter. They are not signed: whoever reaches the
//! admin port may name any message, and what names none is answered as such.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cmq_engine::message::DeliveryId;
use cmq_replication::GroupId;

use crate::place;

/// What a reference is for: the first byte.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Message = 1,
    Cursor = 2,
}

/// Names a message, and its latest delivery when it was listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageRef {
    /// The shard that has it.
    pub shard: GroupId,
    /// Where it stands; generation 0 before its first receive.
    pub delivery: DeliveryId,
}

/// Where a walk over a queue goes on; its generation means nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cursor {
    /// The shard.
    pub shard: GroupId,
    /// The place of the next message to look at.
    pub place: DeliveryId,
}

impl MessageRef {
    /// As the API shows it.
    pub fn encode(&self) -> String {
        encode(Kind::Message, self.shard, &self.delivery)
    }

    /// Reads what [`MessageRef::encode`] wrote.
    pub fn decode(text: &str) -> Option<Self> {
        let (shard, delivery) = decode(Kind::Message, text)?;
        Some(Self { shard, delivery })
    }
}

impl Cursor {
    /// As the API shows it.
    pub fn encode(&self) -> String {
        encode(Kind::Cursor, self.shard, &self.place)
    }

    /// Reads what [`Cursor::encode`] wrote.
    pub fn decode(text: &str) -> Option<Self> {
        let (shard, place) = decode(Kind::Cursor, text)?;
        Some(Self { shard, place })
    }
}

fn encode(kind: Kind, shard: GroupId, delivery: &DeliveryId) -> String {
    URL_SAFE_NO_PAD.encode(place::write(kind as u8, shard, delivery))
}

fn decode(kind: Kind, text: &str) -> Option<(GroupId, DeliveryId)> {
    let mut bytes = [0; place::BYTES];
    let length = URL_SAFE_NO_PAD.decode_slice(text, &mut bytes).ok()?;
    if length == place::BYTES { place::read(kind as u8, &bytes) } else { None }
}

#[cfg(test)]
mod tests {
    use cmq_engine::attributes::QueueId;
    use cmq_engine::message::{LaneId, QueueEpoch};

    use super::*;

    #[test]
    fn only_the_own_kind_is_read() {
        let queue = QueueEpoch { queue: QueueId(3), epoch: 1 };
        let delivery = DeliveryId { queue, lane: LaneId(u64::MAX), sequence: 5_000_000_000, generation: 9 };
        let message = MessageRef { shard: GroupId(2), delivery };
        let cursor = Cursor { shard: GroupId(2), place: delivery };
        assert_eq!(message.encode().len(), 42);
        assert!(message.encode().starts_with(|first: char| first.is_ascii_alphabetic()));
        assert_eq!(MessageRef::decode(&message.encode()), Some(message));
        assert_eq!(Cursor::decode(&cursor.encode()), Some(cursor));
        assert_eq!(MessageRef::decode(&cursor.encode()), None);
        assert_eq!(Cursor::decode(&message.encode()), None);
        for wrong in ["", "A", "é", &message.encode()[1..], &format!("{}A", message.encode())] {
            assert_eq!(MessageRef::decode(wrong), None, "{wrong}");
        }
    }
}
