//! Reads the file of a table from the disk, and compares it with the checksum in the list of tables. fjall writes that checksum, and
//! never looks at it. It also covers what no scan reads, such as filters.
//!
//! After a short write, fjall hashes some bytes twice. So in rare cases a sound table does not fit, and a mismatch must delete nothing.

use std::fs::File;
use std::io::{ErrorKind, Read};
use std::path::PathBuf;
use std::sync::Arc;

use fjall::AbstractTree;
use xxhash_rust::xxh3::Xxh3Default;

use super::super::StoreError;
use super::super::files::{read_error, uncache};
use super::super::scrub::{OnPiece, PIECE_BYTES};
use super::{Tables, damaged};

/// The file of a table. This does not keep it from being deleted.
#[derive(PartialEq)]
pub(in super::super) struct TableFile {
    path: Arc<PathBuf>,
    checksum: u128,
}

impl Tables {
    /// The files of all trees.
    pub(in super::super) fn files(&self) -> Vec<TableFile> {
        let mut files = Vec::new();
        for keyspace in &self.trees {
            let version = keyspace.tree.current_version();
            files.extend(
                version.iter_tables().map(|table| TableFile {
                    path: table.path.clone(),
                    checksum: table.checksum().into_u128(),
                }),
            );
        }
        files
    }

    /// Nothing is wrong with a table that was replaced meanwhile.
    ///
    /// # Errors
    /// When the file is missing or damaged, or cannot be read.
    pub(in super::super) fn check(&self, table: &TableFile, on_piece: OnPiece<'_>) -> Result<(), StoreError> {
        let error = match table.is_whole(on_piece) {
            Ok(true) => return Ok(()),
            Ok(false) => damaged(&table.path, "checksum mismatch in the file of a table"),
            Err(error) if error.kind() == ErrorKind::NotFound => damaged(&table.path, "the file is missing"),
            Err(error) => read_error("read a table", &table.path, &error),
        };
        if self.files().contains(table) { Err(error) } else { Ok(()) }
    }
}

impl TableFile {
    fn is_whole(&self, on_piece: OnPiece<'_>) -> std::io::Result<bool> {
        let mut file = File::open(&*self.path)?;
        uncache(&file)?;
        let (mut hash, mut piece) = (Xxh3Default::new(), vec![0; PIECE_BYTES]);
        while let read @ 1.. = file.read(&mut piece)? {
            hash.update(&piece[..read]);
            if !on_piece(read) {
                return Ok(true);
            }
        }
        // A backlog would push out of the cache what is in use.
        uncache(&file)?;
        Ok(hash.digest128() == self.checksum)
    }
}
