//! Old backups, without the wait.

use std::path::Path;

use cmq_replication::backup::format::{Block, BlockReader, BlockWriter};

/// Makes the backup of a manual clock so many days old, by moving the clock that it is restored with.
pub(crate) fn age(file: &Path, days: u64) {
    let bytes = std::fs::read(file).unwrap();
    let (mut reader, mut writer, mut aged) =
        (BlockReader::new(&bytes[..]), BlockWriter::default(), Vec::new());
    loop {
        let mut block = reader.next_block().unwrap();
        if let Block::Beginning(beginning) = &mut block {
            *beginning.clock_ms.as_mut().unwrap() += days * 86_400_000;
        }
        aged.extend(writer.write(&block));
        if matches!(block, Block::End { .. }) {
            return std::fs::write(file, aged).unwrap();
        }
    }
}
