//! The rows of a fresh volume from a backup. It is of a new cluster with one broker, whatever the backup was of.

use std::io::Read;

use bytes::Bytes;
use cmq_engine::limits::{LOG_INDEX_MAX, SHARDS_MAX};
use cmq_engine::row::RowKey;
use cmq_engine::version::{ENGINE_VERSIONS, EngineVersion};
use raft::eraftpb::{ConfState, HardState};

use super::Row;
use super::format::{Beginning, Block, BlockReader};
use crate::replication::GroupId;
use crate::replication::keys::{self, KeyPrefix};
use crate::replication::log::{Progress, encode_hard_state};
use crate::replication::machine::Machine;
use crate::replication::offline::{clock_row_at, row_name, shards_row};
use crate::replication::upgrade::check_engine;
use crate::storage::{StoreError, Tree, Write};

/// Log indexes that are left out, so that no message gets an id that the old broker gave to another one after the backup: enough for
/// 50 days of 1,000 entries a second. There are 1,024 times as many.
const INDEXES_SKIPPED: u64 = 1 << 32;

/// Hands out every row that a volume needs to go on from a backup. They are of use only if all of it succeeds. `identity` is random:
/// id and handle key of the new cluster.
///
/// # Errors
/// When the backup is damaged, cut off or too new, or `put` fails.
pub fn restore(
    blocks: &mut BlockReader<impl Read>,
    identity: (u128, [u8; 32]),
    put: &mut dyn FnMut(Write) -> Result<(), StoreError>,
) -> Result<Beginning, StoreError> {
    let Block::Beginning(beginning) = blocks.next_block()? else {
        return Err(damaged("its beginning is missing"));
    };
    if !(1..=SHARDS_MAX).contains(&beginning.shards) {
        return Err(damaged("its number of shards is impossible"));
    }
    put(shards_row(beginning.shards))?;
    beginning.clock_ms.map(clock_row_at).map_or(Ok(()), &mut *put)?;
    // The catalogue comes last, for a shard never knows more of it than it has.
    let mut expected = (1..=beginning.shards).chain([GroupId::CATALOGUE.0]);
    let mut group: Option<Restored> = None;
    loop {
        match blocks.next_block()? {
            Block::Rows(rows) => {
                let group = group.as_mut().ok_or_else(|| damaged("rows are of no group"))?;
                rows.into_iter().try_for_each(|row| group.take(row, put))?;
            }
            Block::Group { id, applied } if expected.next() == Some(id.0) => {
                if let Some(before) = group.replace(Restored { id, applied, machine: Machine::new(id) }) {
                    before.finish(identity, put)?;
                }
            }
            Block::End { .. } if expected.next().is_none() => {
                if let Some(last) = group {
                    last.finish(identity, put)?;
                }
                return Ok(beginning);
            }
            Block::Beginning(_) | Block::Group { .. } | Block::End { .. } => {
                return Err(damaged("its parts are not in order"));
            }
        }
    }
}

fn damaged(detail: &str) -> StoreError {
    StoreError::Damaged { place: "the backup".to_owned(), detail: detail.to_owned() }
}

struct Restored {
    id: GroupId,
    applied: (u64, u64),
    machine: Machine,
}

impl Restored {
    fn prefix(&self) -> KeyPrefix {
        KeyPrefix { group: self.id, incarnation: 0 }
    }

    fn take(
        &mut self,
        (tree, suffix, value): Row,
        put: &mut dyn FnMut(Write) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        if tree == Tree::State {
            let key = RowKey::decode(&suffix).map_err(|error| damaged(&error.to_string()))?;
            if key == RowKey::Machine {
                // The others may be ones that cannot be read.
                let ruling = EngineVersion::of_row(&value).map_err(|error| damaged(&error.to_string()))?;
                check_engine(self.id, &ruling, &ENGINE_VERSIONS)?;
            }
            if !self.machine.needs(&key) {
                return Ok(());
            }
            self.machine.restore(&key, &value).map_err(|error| StoreError::Damaged {
                place: format!("the backup, group {}, {}", self.id.0, row_name(&key)),
                detail: error.to_string(),
            })?;
            if self.id == GroupId::CATALOGUE {
                // It changes before it is written.
                return Ok(());
            }
        }
        let key: Bytes = [&self.prefix().first()[..], &suffix[..]].concat().into();
        put(Write::Put(tree, key, value))
    }

    fn finish(
        mut self,
        (cluster_id, handle_key): (u128, [u8; 32]),
        put: &mut dyn FnMut(Write) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let prefix = self.prefix();
        if let Machine::Catalogue(catalogue) = &mut self.machine {
            catalogue.begin_elsewhere(cluster_id, handle_key);
            for (key, row) in catalogue.export() {
                put(Write::Put(Tree::State, prefix.row(&key), row.into()))?;
            }
        }
        let (index, term) = self.applied;
        let index = index.max((index + INDEXES_SKIPPED).min(LOG_INDEX_MAX / 2));
        let progress = Progress {
            incarnation: prefix.incarnation,
            clean_from: prefix.incarnation,
            applied: (index, term),
            truncated: (index, term),
            members: ConfState { voters: vec![1], ..ConfState::default() },
            ..Progress::default()
        };
        put(Write::Put(Tree::Meta, keys::progress(self.id), progress.encode()))?;
        let state = HardState { term, commit: index, ..HardState::default() };
        put(Write::Put(Tree::Meta, keys::hard_state(self.id), encode_hard_state(&state)))
    }
}
