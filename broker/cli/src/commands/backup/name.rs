//! The dated name of a backup, by which `cmq-broker restore` chooses among those of a directory.
//!
//! It comes from the backup's first block, because a certificate for backups allows no other call.

use anyhow::Result;
use cmq_engine::codec::Reader;
use jiff::Timestamp;

/// Bytes at the start of a backup that hold its first block.
pub(super) const HEAD_BYTES: u64 = 1 << 10;
/// The magic text, and the length, checksum and kind of the block.
const FRAMING_BYTES: usize = b"cmq-backup\n".len() + 4 + 8 + 1;

pub(super) fn dated(head: &[u8]) -> Result<String> {
    let mut block = Reader::new(head, "the beginning of the backup");
    block.take(FRAMING_BYTES)?;
    let (_format, _written_by) = (block.int32()?, block.text()?);
    let made = Timestamp::from_millisecond(block.int()?.cast_signed())?.strftime("%Y%m%dT%H%M%S%.3fZ");
    Ok(format!("{made}-{:032x}.backup", u128::from_be_bytes(block.array()?)))
}
