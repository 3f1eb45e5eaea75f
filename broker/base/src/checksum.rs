//! CRC-32C, the checksum of everything that goes to the disk or to another broker.

use crc_fast::{CrcAlgorithm, Digest};

/// The checksum of `bytes`.
pub fn of(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

/// The checksum of what had the checksum `before`, with `bytes` behind it.
pub fn append(before: u32, bytes: &[u8]) -> u32 {
    let mut digest = Digest::new_with_init_state(CrcAlgorithm::Crc32Iscsi, u64::from(!before));
    digest.update(bytes);
    digest.finalize() as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The library has other code for other lengths, alignments and processors. Volumes move between machines.
    #[test]
    fn it_is_crc_32c_in_one_piece_or_two() {
        assert_eq!(of(b"123456789"), 0xe306_9283);
        let bytes = Vec::from_iter((0..3_000_u32).map(|at| (at * at / 7) as u8));
        let mut state = u32::MAX;
        for (length, byte) in bytes.iter().enumerate() {
            let (first, second) = bytes[..length].split_at(length / 3);
            assert_eq!([of(&bytes[..length]), append(of(first), second)], [!state; 2], "{length} bytes");
            state =
                (0..8).fold(state ^ u32::from(*byte), |state, _| (state >> 1) ^ ((state & 1) * 0x82f6_3b78));
        }
    }
}
