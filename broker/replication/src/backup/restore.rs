//! The rows of a fresh volume from a backup. It is of a new cluster with one broker, whatever the backup was of.
//!
//! Older data is raised to [`LEDGER_SINCE`], so that it can get a full retention, and whatever expires is counted. The first start raises
//! it further: that changes rows which a restore hands out as they come.

use std::collections::BTreeSet;
use std::io::Read;
use std::sync::Arc;

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::catalogue::{CatalogueCommand, Growth, QueueEntry, TopicCommand};
use cmq_engine::limits::{LOG_INDEX_MAX, SHARDS_MAX};
use cmq_engine::row::RowKey;
use cmq_engine::shard::Shard;
use cmq_engine::version::{ENGINE_VERSIONS, EngineVersion, LEDGER_SINCE};
use cmq_storage::options::VALUE_BYTES_MAX;
use cmq_storage::{StoreError, Tree, Write};
use raft::eraftpb::{ConfState, HardState};

use super::Row;
use super::format::{Beginning, Block, BlockReader};
use crate::GroupId;
use crate::integrity::tails::Tail;
use crate::log::id::LogId;
use crate::log::keys::{self, KeyPrefix};
use crate::log::{Progress, encode_hard_state};
use crate::membership::upgrade::check_engine;
use crate::offline::{clock_row_at, row_name, shards_row};
use crate::state::machine::Machine;

/// Log indexes that are left out, so that no message gets an id that the old broker gave to another one after the backup: enough for
/// 50 days of 1,000 entries a second. There are 1,024 times as many. One more is left out for each millisecond of the backup's age,
/// because it may have been restored before.
const INDEXES_SKIPPED: u64 = 1 << 32;

/// The broker that begins with a backup.
#[derive(Clone, Copy, Debug)]
pub struct Successor {
    /// Id and handle key of its cluster, both random.
    pub identity: (u128, [u8; 32]),
    /// How many shards it will have if the backup has fewer, at most [`SHARDS_MAX`].
    pub shards: Option<u16>,
    /// When it begins, Unix milliseconds.
    pub now_ms: u64,
}

/// From when the messages of a backup age.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ageing {
    /// From their send. Those that are past their retention expire as soon as a broker starts.
    FromSend,
    /// From the restore, so that each gets one full retention, and the trash its full time.
    FromRestore,
}

/// What a restore has found in its backup.
#[derive(Debug)]
pub struct Report {
    /// What the backup says of itself.
    pub beginning: Beginning,
    /// The queues, hidden ones included, whose oldest message is past its retention.
    pub expired: Vec<Arc<QueueEntry>>,
}

/// Hands out every row that a volume needs to go on from a backup. They are of use only if all of it succeeds.
///
/// # Errors
/// When the backup is damaged, cut off or too new, or `put` fails.
pub fn restore(
    blocks: &mut BlockReader<impl Read>,
    successor: Successor,
    ageing: Ageing,
    put: &mut dyn FnMut(Write) -> Result<(), StoreError>,
) -> Result<Report, StoreError> {
    let beginning = blocks.beginning()?;
    if !(1..=SHARDS_MAX).contains(&beginning.shards) {
        return Err(damaged("its number of shards is impossible"));
    }
    let shards = beginning.shards.max(successor.shards.unwrap_or_default());
    put(shards_row(shards))?;
    beginning.clock_ms.map(clock_row_at).map_or(Ok(()), &mut *put)?;
    // The catalogue comes last, for a shard never knows more of it than it has.
    let mut expected = (1..=beginning.shards).chain([GroupId::CATALOGUE.0]);
    let mut group: Option<Restored> = None;
    let skipped = INDEXES_SKIPPED + successor.now_ms.saturating_sub(beginning.made_ms).min(LOG_INDEX_MAX);
    let now_ms = beginning.clock_ms.unwrap_or(successor.now_ms);
    let (mut expired, mut newest) = (BTreeSet::new(), EngineVersion::default());
    loop {
        match blocks.next_block()? {
            Block::Rows(rows) => {
                let group = group.as_mut().ok_or_else(|| damaged("rows are of no group"))?;
                rows.into_iter().try_for_each(|row| group.take(row, put))?;
            }
            Block::Group { applied: (index, _), .. } if index > LOG_INDEX_MAX => {
                return Err(damaged("a log index is impossible"));
            }
            Block::Group { id, applied } if expected.next() == Some(id.0) => {
                if let Some(mut before) = group.replace(Restored::new(id, applied)) {
                    before.complete_shard(ageing, now_ms, put)?;
                    expired.extend(
                        before.machine.shard().into_iter().flat_map(|shard| expired_in(shard, now_ms)),
                    );
                    if before.machine.engine().number > newest.number {
                        newest = before.machine.engine().clone();
                    }
                    before.finish(skipped, put)?;
                }
            }
            Block::End { .. } if expected.next().is_none() => {
                let mut catalogue = group.expect("the catalogue was expected last");
                // The old broker may have got these after the backup, so they must not begin their logs from the start.
                for id in (beginning.shards + 1..=shards).map(GroupId) {
                    Restored::new(id, catalogue.applied).finish(skipped, put)?;
                }
                if let Some(known) = catalogue.machine.catalogue_mut()
                    && ageing == Ageing::FromRestore
                {
                    known.restart_trash(now_ms);
                }
                catalogue.put_catalogue(shards, newest, successor.identity, put)?;
                let entries = catalogue.machine.catalogue().into_iter().flat_map(|known| known.queues());
                let expired = entries.filter(|entry| expired.contains(&entry.id)).cloned().collect();
                catalogue.finish(skipped, put)?;
                return Ok(Report { beginning, expired });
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

/// Whether the oldest message of a queue is past its retention.
fn is_past_retention(shard: &Shard, id: QueueId, now_ms: u64) -> bool {
    let oldest_ms = shard.counts(id).and_then(|counts| counts.oldest_ms);
    oldest_ms.zip(shard.attributes(id)).is_some_and(|(oldest_ms, attributes)| {
        shard.retention_floor(id).expires_ms(attributes.settings.retention_seconds, oldest_ms) <= now_ms
    })
}

/// The queues of a shard whose oldest message is past its retention.
fn expired_in(shard: &Shard, now_ms: u64) -> impl Iterator<Item = QueueId> {
    shard.queues().filter(move |id| is_past_retention(shard, *id, now_ms))
}

/// Whether a row of a shard may change when its ledgers begin, or its retention starts anew.
fn has_ledger(key: &RowKey) -> bool {
    matches!(key, RowKey::Machine | RowKey::Queue(_))
}

struct Restored {
    id: GroupId,
    applied: Tail,
    machine: Machine,
}

impl Restored {
    fn new(id: GroupId, applied: Tail) -> Self {
        Self { id, applied, machine: Machine::new(id) }
    }

    fn prefix(&self) -> KeyPrefix {
        KeyPrefix { group: self.id, incarnation: 0 }
    }

    fn take(
        &mut self,
        (tree, suffix, value): Row,
        put: &mut dyn FnMut(Write) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        if value.len() > VALUE_BYTES_MAX {
            return Err(damaged("a row is too large"));
        }
        let whole_key: Bytes = [&self.prefix().first()[..], &suffix[..]].concat().into();
        if tree != Tree::State && KeyPrefix::body_of(&whole_key).is_none() {
            return Err(damaged("a body has no proper key"));
        }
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
            if self.id == GroupId::CATALOGUE || has_ledger(&key) {
                // It changes before it is written.
                return Ok(());
            }
        }
        put(Write::Put(tree, whole_key, value))
    }

    /// Indexes a shard whose rows have all been taken, and writes those that were held back.
    fn complete_shard(
        &mut self,
        ageing: Ageing,
        now_ms: u64,
        put: &mut dyn FnMut(Write) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let prefix = self.prefix();
        let shard = self.machine.shard_mut().expect("only the last group is the catalogue");
        shard.finish_restore();
        shard.raise(&EngineVersion { number: LEDGER_SINCE, program: env!("CARGO_PKG_VERSION").into() });
        if ageing == Ageing::FromRestore {
            shard.restart_retention(now_ms);
        }
        let mut rows = shard.capture().take_while(|(key, _)| has_ledger(key));
        rows.try_for_each(|(key, row)| put(Write::Put(Tree::State, prefix.row(&key), row.into())))
    }

    fn put_catalogue(
        &mut self,
        shards: u16,
        newest: EngineVersion,
        (cluster_id, handle_key): (u128, [u8; 32]),
        put: &mut dyn FnMut(Write) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let prefix = self.prefix();
        let catalogue = self.machine.catalogue_mut().expect("the last group is the catalogue");
        _ = catalogue.apply(&CatalogueCommand::Grow(Growth::to(shards)), catalogue.stamp_ms());
        if newest.number > catalogue.engine().number {
            _ = catalogue.apply(&CatalogueCommand::Raise(newest), catalogue.stamp_ms());
        }
        // Transfers would wait for the backup that has raised this barrier.
        let barrier = catalogue.queues().find(|entry| entry.is_fence()).cloned();
        if let Some(barrier) = barrier {
            let lift = TopicCommand::Delete { id: barrier.id, revision: barrier.revision, cascades: false };
            _ = catalogue.apply(&CatalogueCommand::Topic(lift), catalogue.stamp_ms());
        }
        catalogue.begin_elsewhere(cluster_id, handle_key);
        let mut rows = catalogue.export().into_iter();
        rows.try_for_each(|(key, row)| put(Write::Put(Tree::State, prefix.row(&key), row.into())))
    }

    /// Lets the log go on behind so many `skipped` indexes.
    fn finish(
        self,
        skipped: u64,
        put: &mut dyn FnMut(Write) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let (prefix, (index, term)) = (self.prefix(), self.applied);
        let index = index.max((index + skipped).min(LOG_INDEX_MAX / 2));
        let progress = Progress {
            incarnation: prefix.incarnation,
            clean_from: prefix.incarnation,
            applied: LogId { index, term },
            truncated: LogId { index, term },
            members: ConfState { voters: vec![1], ..ConfState::default() },
            ..Progress::default()
        };
        put(Write::Put(Tree::Meta, keys::progress(self.id), progress.encode()))?;
        let state = HardState { term, commit: index, ..HardState::default() };
        put(Write::Put(Tree::Meta, keys::hard_state(self.id), encode_hard_state(&state)))
    }
}

#[cfg(test)]
mod tests {
    use super::super::format::BlockWriter;
    use super::*;

    #[test]
    fn what_no_broker_writes_is_refused_although_its_checksums_are_right() {
        let body = |suffix: &[u8], bytes| (Tree::Log, Bytes::copy_from_slice(suffix), vec![0; bytes].into());
        let cases = [
            (1, body(&[1; 40], 1), "a body has no proper key"),
            (1, body(&[0; 10], 1), "a body has no proper key"),
            (1, body(&[1; 10], VALUE_BYTES_MAX + 1), "a row is too large"),
            (u64::MAX, body(&[1; 10], 1), "a log index is impossible"),
        ];
        for (index, row, expected) in cases {
            let beginning =
                Beginning { written_by: "1".into(), made_ms: 1, cluster_id: 1, shards: 1, clock_ms: None };
            let group = Block::Group { id: GroupId(1), applied: (index, 1) };
            let mut writer = BlockWriter::default();
            let blocks = [Block::Beginning(beginning), group, Block::Rows(vec![row])];
            let backup = blocks.map(|block| writer.write(&block)).concat();
            let successor = Successor { identity: (1, [7; 32]), shards: None, now_ms: 1 };
            let refused =
                restore(&mut BlockReader::new(&backup[..]), successor, Ageing::FromSend, &mut |_| Ok(()));
            let refused = refused.unwrap_err().to_string();
            assert!(refused.contains(expected), "{refused}");
        }
    }
}
