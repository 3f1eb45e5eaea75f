//! Keys of rows as the index of the log holds them: in place, for there may be a million.

use std::cmp::Ordering;

use super::options::KEY_BYTES_MAX;

/// A key, in byte order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Key {
    /// Zeros behind the key: of two keys that differ only in them, the shorter one comes first, as it should.
    bytes: [u8; KEY_BYTES_MAX],
    length: u8,
}

impl Key {
    /// None when it is longer than [`KEY_BYTES_MAX`].
    pub(super) fn new(key: &[u8]) -> Option<Self> {
        let mut bytes = [0; KEY_BYTES_MAX];
        bytes.get_mut(..key.len())?.copy_from_slice(key);
        Some(Self { bytes, length: key.len() as u8 })
    }

    pub(super) fn as_slice(&self) -> &[u8] {
        &self.bytes[..usize::from(self.length)]
    }

    /// As much as the key of a message's body has: most comparisons need no more.
    fn beginning(&self) -> u128 {
        u128::from_be_bytes(*self.bytes.first_chunk().expect("a key has room for more"))
    }
}

impl Ord for Key {
    fn cmp(&self, other: &Self) -> Ordering {
        let whole = || (self.bytes, self.length).cmp(&(other.bytes, other.length));
        self.beginning().cmp(&other.beginning()).then_with(whole)
    }
}

impl PartialOrd for Key {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_in_byte_order() {
        let keys: [&[u8]; 8] = [b"", b"\0", b"\0\0", b"\0\x01", b"a", b"a\0", &[b'b'; 16], &[b'b'; 17]];
        let sorted: Vec<Key> = keys.iter().map(|key| Key::new(key).unwrap()).collect();
        assert!(sorted.is_sorted() && sorted.iter().zip(keys).all(|(key, bytes)| key.as_slice() == bytes));
        assert!(Key::new(&[1; KEY_BYTES_MAX]).is_some());
        assert_eq!(Key::new(&[1; KEY_BYTES_MAX + 1]), None);
    }
}
