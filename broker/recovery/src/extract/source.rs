//! A backup that can be read more than once, wherever it is.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::Path;

use cmq_replication::GroupId;
use cmq_replication::backup::Row;
use cmq_replication::backup::format::{Beginning, Block, BlockReader};

use super::Error;
use crate::backup::encryption::Identities;
use crate::backup::place;

pub(super) struct Source {
    /// Of one backup, also if a folder gets a newer one meanwhile.
    address: String,
    /// What a pipe gave, still encrypted.
    copy: Option<File>,
    identities: Identities,
    instance_metadata: bool,
}

impl Source {
    pub(super) fn find(
        from: &str,
        decrypt_with: Option<&Path>,
        instance_metadata: bool,
    ) -> Result<Self, Error> {
        let identities = Identities::read(decrypt_with).map_err(|error| Error::Open(error.to_string()))?;
        let (mut file, address) = open(from, instance_metadata)?;
        let is_pipe = from == "-" || std::fs::metadata(from).is_ok_and(|it| !it.is_file() && !it.is_dir());
        let copy = || {
            let mut copy = tempfile::tempfile()?;
            io::copy(&mut file, &mut copy).map(|_| copy)
        };
        let copy = is_pipe.then(copy).transpose().map_err(Error::Scratch)?;
        Ok(Self { address, copy, identities, instance_metadata })
    }

    pub(super) fn address(&self) -> &str {
        &self.address
    }

    /// Gives `take` each row with its group. They are of use only if all of it succeeds.
    pub(super) fn read(
        &self,
        expected: Option<&Beginning>,
        progress: &dyn Fn(u64),
        mut take: impl FnMut(GroupId, Row) -> Result<(), Error>,
    ) -> Result<Beginning, Error> {
        let plain = self.identities.reader(self.reopen()?).map_err(|error| Error::Open(error.to_string()))?;
        let mut blocks = BlockReader::new(plain);
        let beginning = blocks.beginning()?;
        if expected.is_some_and(|expected| *expected != beginning) {
            return Err(Error::Replaced);
        }
        let mut group = None;
        loop {
            match (blocks.next_block()?, group) {
                (Block::Group { id, .. }, _) => group = Some(id),
                (Block::Rows(rows), Some(group)) => rows.into_iter().try_for_each(|row| take(group, row))?,
                (Block::End { .. }, Some(GroupId::CATALOGUE)) => return Ok(beginning),
                _ => return Err(super::damaged("its parts are not in order".into())),
            }
            progress(blocks.bytes());
        }
    }

    fn reopen(&self) -> Result<Box<dyn Read>, Error> {
        let Some(copy) = &self.copy else { return Ok(open(&self.address, self.instance_metadata)?.0) };
        let mut copy = copy.try_clone().map_err(Error::Scratch)?;
        copy.rewind().map_err(Error::Scratch)?;
        Ok(Box::new(copy))
    }
}

fn open(from: &str, instance_metadata: bool) -> Result<(Box<dyn Read>, String), Error> {
    place::open(from, instance_metadata)
        .map_err(|error| Error::Open(format!("cannot open the backup: {error}")))
}
