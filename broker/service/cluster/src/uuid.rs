//! Numbers of messages as UUIDs, for protocols that have such.

use siphasher::sip::SipHasher24;
use uuid::Uuid;

use crate::handle::Handles;
use crate::types::MessageId;

/// Bits of a UUID that are left for the hash, beside version, variant and the number.
const HASH_BITS: u32 = 122 - 63;

/// Makes UUIDs of one cluster: those of another are different, also for messages of the same number.
#[derive(Clone, Copy)]
pub struct Uuids {
    keyed: SipHasher24,
}

impl std::fmt::Debug for Uuids {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Uuids(..)")
    }
}

impl Uuids {
    /// UUIDs share the key of receipt handles. They hash texts of another length.
    pub(crate) fn new(handles: &Handles) -> Self {
        Self { keyed: handles.hasher() }
    }

    /// Those of the cluster that has this handle key in its catalogue.
    pub fn with_key(key: &[u8; 32]) -> Self {
        Self::new(&Handles::new(key))
    }

    /// The UUID of a message, of version 8: its number in 63 bits, then a hash.
    pub fn of(&self, message: MessageId) -> String {
        let hash = self.keyed.hash(&message.0.to_be_bytes()) >> (u64::BITS - HASH_BITS);
        let custom = u128::from(message.0) << HASH_BITS | u128::from(hash);
        // Version and variant stand between them.
        let (first, second, third) = (custom >> 74, custom >> 62 & 0xfff, custom & ((1 << 62) - 1));
        let uuid = first << 80 | 8 << 76 | second << 64 | 0b10 << 62 | third;
        Uuid::from_u128(uuid).to_string()
    }
}

impl MessageId {
    /// Reads an id as a client of either protocol knows it: the number, or a UUID of [`Uuids::of`]. Its hash is not checked.
    pub fn parse(text: &str) -> Option<Self> {
        if text.bytes().all(|byte| byte.is_ascii_digit()) {
            return text.parse().ok().filter(|number| *number <= u64::MAX >> 1).map(Self);
        }
        let uuid = Uuid::try_parse(text).ok().filter(|uuid| uuid.get_version_num() == 8)?.as_u128();
        let custom = (uuid >> 80) << 74 | (uuid >> 64 & 0xfff) << 62 | uuid & ((1 << 62) - 1);
        Some(Self((custom >> HASH_BITS) as u64))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_texts_are_no_ids() {
        for text in ["", "+1", "9223372036854775808", "f47ac10b-58cc-4372-a567-0e02b2c3d479"] {
            assert_eq!(MessageId::parse(text), None, "{text}");
        }
    }

    #[test]
    fn every_number_has_its_own() {
        let uuids = Uuids { keyed: SipHasher24::new_with_key(&[7; 16]) };
        let mut seen = std::collections::HashSet::new();
        for number in [0, 1, 2, 1 << 12, 1 << 40, (1 << 63) - 1] {
            let uuid = uuids.of(MessageId(number));
            let parts: Vec<usize> = uuid.split('-').map(str::len).collect();
            assert_eq!(parts, [8, 4, 4, 4, 12], "{uuid}");
            assert_eq!((&uuid[14..15], "89ab".contains(&uuid[19..20])), ("8", true), "{uuid}");
            for text in [&uuid, &number.to_string()] {
                assert_eq!(MessageId::parse(text), Some(MessageId(number)), "{text}");
            }
            assert!(seen.insert(uuid.clone()), "{uuid}");
            let other = Uuids { keyed: SipHasher24::new_with_key(&[8; 16]) };
            assert_ne!(other.of(MessageId(number)), uuid);
        }
    }
}
