//! Receipt handles: which delivery of which message, signed, so that nobody can make one up.
//!
//! ```text
//! the 31 bytes of `place.rs` | MAC 8 bytes
//! ```
//! In base64url without padding: 52 characters of `A-Z a-z 0-9 _ -`. The MAC is SipHash-2-4, which is made for inputs as short as
//! this one.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cmq_engine::message::DeliveryId;
use cmq_replication::GroupId;
use siphasher::sip::SipHasher24;
use subtle::ConstantTimeEq;

use crate::place;

/// The first byte: the version.
const VERSION: u8 = 1;
const MAC: usize = 8;

/// Makes and checks receipt handles.
#[derive(Clone)]
pub struct Handles {
    keyed: SipHasher24,
}

impl std::fmt::Debug for Handles {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Handles(..)")
    }
}

impl Handles {
    /// Handles signed with this key of the catalogue.
    pub fn new(key: &[u8; 32]) -> Self {
        let (key, _) = key.split_first_chunk().expect("it is longer");
        Self { keyed: SipHasher24::new_with_key(key) }
    }

    pub(crate) fn hasher(&self) -> SipHasher24 {
        self.keyed
    }

    fn mac(&self, payload: &[u8]) -> [u8; MAC] {
        self.keyed.hash(payload).to_be_bytes()
    }

    /// The handle of a delivery.
    pub fn encode(&self, shard: GroupId, delivery: &DeliveryId) -> String {
        let place = place::write(VERSION, shard, delivery);
        let mut bytes = [0; place::BYTES + MAC];
        bytes[..place::BYTES].copy_from_slice(&place);
        bytes[place::BYTES..].copy_from_slice(&self.mac(&place));
        URL_SAFE_NO_PAD.encode(bytes)
    }

    /// The delivery that a handle names; None when it was not made with this key.
    pub fn decode(&self, handle: &str) -> Option<(GroupId, DeliveryId)> {
        let mut bytes = [0; place::BYTES + MAC];
        if URL_SAFE_NO_PAD.decode_slice(handle, &mut bytes).ok()? != bytes.len() {
            return None;
        }
        let (place, mac) = bytes.split_first_chunk()?;
        if bool::from(self.mac(place).ct_eq(mac)) { place::read(VERSION, place) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use cmq_engine::attributes::QueueId;
    use cmq_engine::message::{LaneId, QueueEpoch};

    use super::*;

    #[test]
    fn only_own_handles_are_read() {
        let handles = Handles::new(&[7; 32]);
        let delivery = DeliveryId {
            queue: QueueEpoch { queue: QueueId(3), epoch: 1 },
            lane: LaneId(u64::MAX),
            sequence: 5_000_000_000,
            generation: 9,
        };
        let handle = handles.encode(GroupId(2), &delivery);
        assert_eq!(handle.len(), 52);
        assert!(handle.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_'));
        assert_eq!(handles.decode(&handle), Some((GroupId(2), delivery)));
        assert_eq!(Handles::new(&[8; 32]).decode(&handle), None);
        for at in 0..handle.len() {
            let mut bent = handle.clone().into_bytes();
            bent[at] = if bent[at] == b'A' { b'B' } else { b'A' };
            assert_eq!(handles.decode(std::str::from_utf8(&bent).unwrap()), None, "character {at}");
        }
        for wrong in ["", "A", "é", &handle[1..], &format!("{handle}A"), &handle.repeat(9)] {
            assert_eq!(handles.decode(wrong), None, "{wrong}");
        }
    }
}
