//! The state machine of a group, whichever it is.

use std::ops::RangeInclusive;

use cmq_engine::capture::Capture;
use cmq_engine::catalogue::Catalogue;
use cmq_engine::codec::DecodeError;
use cmq_engine::row::RowKey;
use cmq_engine::shard::Shard;
use cmq_engine::version::EngineVersion;
use cmq_storage::{ScanLimit, Store, StoreError, Tree};

use crate::GroupId;
use crate::log::keys::{self, KeyPrefix};
use crate::membership::upgrade::check_engine;
use crate::offline::row_name;

/// Rows of a checkpoint that are read at once at a start.
const RESTORED_AT_ONCE: ScanLimit = ScanLimit { rows: 4_096, bytes: 4 << 20 };

/// The state machine of a group.
#[derive(Debug)]
pub enum Machine {
    Catalogue(Box<Catalogue>),
    Shard(Box<Shard>),
}

impl Machine {
    pub(crate) fn new(group: GroupId) -> Self {
        if group == GroupId::CATALOGUE {
            Self::Catalogue(Box::default())
        } else {
            Self::Shard(Box::default())
        }
    }

    /// The state machine of a group as its last checkpoint has it.
    pub(crate) fn read(
        prefix: KeyPrefix,
        store: &dyn Store,
        engines: &RangeInclusive<u32>,
    ) -> Result<Self, StoreError> {
        let id = prefix.group;
        let mut machine = Self::new(id);
        let mut from = prefix.first();
        loop {
            let rows = store.scan(Tree::State, &from, &prefix.chunks(), RESTORED_AT_ONCE)?;
            let Some((last, _)) = rows.last() else { break };
            from = keys::after(last);
            for (key, row) in &rows {
                let damaged = |what: String, error: &DecodeError| StoreError::Damaged {
                    place: format!("state of group {}, {what}", id.0),
                    detail: error.to_string(),
                };
                let key = RowKey::decode(KeyPrefix::strip(key))
                    .map_err(|error| damaged("a row without a proper key".to_owned(), &error))?;
                if key == RowKey::Machine {
                    // The others may be ones that cannot be read.
                    let ruling =
                        EngineVersion::of_row(row).map_err(|error| damaged(row_name(&key), &error))?;
                    check_engine(id, &ruling, engines)?;
                }
                machine.restore(&key, row).map_err(|error| damaged(row_name(&key), &error))?;
            }
        }
        machine.finish_restore();
        Ok(machine)
    }

    /// Takes the state of a snapshot, and keeps the statistics of this process.
    pub(crate) fn replace(&mut self, mut new: Self) {
        if let (Some(new), Some(old)) = (new.shard_mut(), self.shard()) {
            new.inherit_totals(old);
        }
        *self = new;
    }

    /// Whether deleted or purged queues have yet to be freed.
    pub(crate) fn has_remains(&self) -> bool {
        self.shard().is_some_and(Shard::has_remains)
    }

    pub(crate) fn restore(&mut self, key: &RowKey, row: &[u8]) -> Result<(), DecodeError> {
        match self {
            Self::Catalogue(catalogue) => catalogue.restore(key, row),
            Self::Shard(shard) => shard.restore(key, row),
        }
    }

    /// Whether a row belongs to the state that was restored so far: a closed chunk may be one that was used up, or that
    /// is not closed yet.
    pub(crate) fn needs(&self, key: &RowKey) -> bool {
        match (self, key) {
            (Self::Shard(shard), RowKey::Chunk(key)) => shard.needs_chunk(key),
            _ => true,
        }
    }

    pub(crate) fn finish_restore(&mut self) {
        if let Self::Shard(shard) = self {
            shard.finish_restore();
        }
    }

    pub(crate) fn checkpoint(&mut self) -> Vec<(RowKey, Option<Vec<u8>>)> {
        match self {
            Self::Catalogue(catalogue) => catalogue.checkpoint(),
            Self::Shard(shard) => shard.checkpoint(),
        }
    }

    pub fn capture(&self) -> Capture {
        match self {
            Self::Catalogue(catalogue) => catalogue.export().into(),
            Self::Shard(shard) => shard.capture(),
        }
    }

    pub(crate) fn dirty_rows(&self) -> usize {
        match self {
            Self::Catalogue(catalogue) => catalogue.dirty_rows(),
            Self::Shard(shard) => shard.dirty_rows(),
        }
    }

    pub(crate) fn stamp_ms(&self) -> u64 {
        match self {
            Self::Catalogue(catalogue) => catalogue.stamp_ms(),
            Self::Shard(shard) => shard.stamp_ms(),
        }
    }

    pub fn engine(&self) -> &EngineVersion {
        match self {
            Self::Catalogue(catalogue) => catalogue.engine(),
            Self::Shard(shard) => shard.engine(),
        }
    }

    pub(crate) fn hash(&self) -> u64 {
        match self {
            Self::Catalogue(catalogue) => catalogue.hash(),
            Self::Shard(shard) => shard.hash(),
        }
    }

    pub(crate) fn shard(&self) -> Option<&Shard> {
        match self {
            Self::Shard(shard) => Some(shard),
            Self::Catalogue(_) => None,
        }
    }

    pub fn shard_mut(&mut self) -> Option<&mut Shard> {
        match self {
            Self::Shard(shard) => Some(shard),
            Self::Catalogue(_) => None,
        }
    }

    pub fn catalogue(&self) -> Option<&Catalogue> {
        match self {
            Self::Catalogue(catalogue) => Some(catalogue),
            Self::Shard(_) => None,
        }
    }

    pub fn catalogue_mut(&mut self) -> Option<&mut Catalogue> {
        match self {
            Self::Catalogue(catalogue) => Some(catalogue),
            Self::Shard(_) => None,
        }
    }
}
