//! Walks the checkpoints of a volume of format 1, and writes them as a backup. Keys and message bodies have not changed since.

use std::collections::BTreeMap;
use std::io::{self, PipeWriter, Write};
use std::path::Path;

use bytes::Bytes;
use cmq_engine::chunk::ChunkKey;
use cmq_engine::message::{BodyRef, LaneId, QueueEpoch};
use cmq_engine::row::RowKey;
use cmq_replication::GroupId;
use cmq_replication::backup::Row;
use cmq_replication::backup::format::{Beginning, Block, BlockWriter};
use cmq_replication::backup::restore::Successor;
use cmq_replication::bodies::body;
use cmq_replication::log::keys::{self, KeyPrefix};
use cmq_storage::Tree;
use cmq_storage::offline::format1::{Rows, corrupt};

use super::Error;
use super::lane::{LaneBuilder, OldLane};
use super::rows::{self, QueueRules};

/// The size at which a block of the backup is written.
const BLOCK_BYTES: usize = 1 << 20;

/// What was exported.
#[derive(Default)]
pub(super) struct Totals {
    pub(super) queues: u64,
    pub(super) messages: u64,
    pub(super) rewindable: u64,
}

/// A volume whose checkpoints cover all log entries.
pub(super) struct Source {
    rows: Rows,
    catalogue: Checkpoint,
    shards: Vec<Checkpoint>,
}

#[derive(Clone, Copy)]
struct Checkpoint {
    prefix: KeyPrefix,
    /// Index and term of its last entry.
    applied: (u64, u64),
}

impl Checkpoint {
    fn read(volume: &Rows, group: GroupId) -> Result<Self, Error> {
        let row = volume.get(Tree::Meta, &keys::progress(group))?.ok_or(Error::UncleanShutdown)?;
        let mut from = rows::reader(&row, "the progress of a group")?;
        let (incarnation, _clean_from, index, term) =
            (from.int32()?, from.int32()?, from.int()?, from.int()?);
        let prefix = KeyPrefix { group, incarnation };
        match volume.scan(Tree::Log, prefix.header(index + 1), prefix.end()).next().transpose()? {
            Some(_) => Err(Error::UncleanShutdown),
            None => Ok(Self { prefix, applied: (index, term) }),
        }
    }
}

impl Source {
    pub(super) fn open(dir: &Path) -> Result<Self, Error> {
        let rows = Rows::open(dir)?;
        let catalogue = Checkpoint::read(&rows, GroupId::CATALOGUE)?;
        let count = rows.get(Tree::Meta, keys::SHARDS)?.and_then(|row| row.first_chunk().copied());
        let count = u16::from_be_bytes(count.ok_or_else(|| corrupt("the number of shards is missing"))?);
        let shards = (1..=count).map(|id| Checkpoint::read(&rows, GroupId(id))).collect::<Result<_, _>>()?;
        Ok(Self { rows, catalogue, shards })
    }

    /// The new volume keeps the cluster id, which the operator and `--cluster-id` insist on.
    pub(super) fn successor(&self) -> Result<Successor, Error> {
        let identity = rows::identity(&self.state_row(self.catalogue.prefix, RowKey::Machine)?)?;
        Ok(Successor { identity, shards: None, now_ms: 0 })
    }

    pub(super) fn export(&self, to: PipeWriter) -> Result<Totals, Error> {
        let mut backup = Backup::new(to);
        backup.block(&Block::Beginning(Beginning {
            written_by: rows::RELEASE.into(),
            made_ms: 0,
            cluster_id: self.successor()?.identity.0,
            shards: self.shards.len() as u16,
            clock_ms: None,
        }))?;
        self.shards.iter().try_for_each(|shard| self.export_shard(*shard, &mut backup))?;
        self.export_catalogue(&mut backup)?;
        Ok(backup.finish()?)
    }

    fn export_catalogue(&self, backup: &mut Backup) -> Result<(), Error> {
        let Checkpoint { prefix, applied } = self.catalogue;
        backup.block(&Block::Group { id: prefix.group, applied })?;
        for row in self.state_rows(prefix) {
            match row? {
                (RowKey::Machine, row) => backup.state(RowKey::Machine, rows::catalogue(&row)?)?,
                (key, row) => {
                    let (row, exists) = rows::catalogue_entry(&row)?;
                    backup.totals.queues += u64::from(exists);
                    backup.state(key, row)?;
                }
            }
        }
        Ok(())
    }

    fn export_shard(
        &self,
        Checkpoint { prefix, applied }: Checkpoint,
        backup: &mut Backup,
    ) -> Result<(), Error> {
        backup.block(&Block::Group { id: prefix.group, applied })?;
        let mut stamp_ms = 0;
        // None: the queue was deleted or purged.
        let mut queues = BTreeMap::<QueueEpoch, Option<QueueRules>>::new();
        for row in self.state_rows(prefix) {
            let (key, row) = row?;
            let rules_of =
                |queue| queues.get(&queue).copied().ok_or_else(|| corrupt(format!("{key:?} has no queue")));
            match key {
                RowKey::Machine => {
                    let translated;
                    (translated, stamp_ms) = rows::shard(&row)?;
                    backup.state(key, translated)?;
                }
                RowKey::Queue(queue) => {
                    let (translated, rules) = rows::queue(&row)?.unzip();
                    translated.map_or(Ok(()), |row| backup.state(key, row))?;
                    queues.insert(queue, rules);
                }
                RowKey::Lane(queue, lane) => {
                    if let Some((rules, old)) = rules_of(queue)?.zip(OldLane::decode(&row)?) {
                        self.export_lane(prefix, (queue, lane), old, rules, stamp_ms, backup)?;
                    }
                }
                // Exported with their lane.
                RowKey::Records(..) => {}
                // No protocol could send to a FIFO queue, so there are no deduplication ids.
                _ => return Err(corrupt(format!("{key:?} is no row of format 1")).into()),
            }
        }
        Ok(())
    }

    fn export_lane(
        &self,
        prefix: KeyPrefix,
        (queue, lane): (QueueEpoch, LaneId),
        mut old: OldLane,
        rules: QueueRules,
        stamp_ms: u64,
        backup: &mut Backup,
    ) -> Result<(), Error> {
        let [first, end] = [0, u64::MAX].map(|chunk| prefix.row(&RowKey::Records(queue, lane, chunk)));
        for row in self.rows.scan(Tree::State, first, end) {
            old.decode_records(&row?.1)?;
        }
        let mut new = LaneBuilder::new(&old, rules, stamp_ms);
        let chunk_row = |number| self.state_row(prefix, RowKey::Chunk(ChunkKey { queue, lane, number }));
        old.for_each_message(chunk_row, |message| {
            match old.is_rewind_history() {
                true => backup.totals.rewindable += 1,
                false => backup.totals.messages += 1,
            }
            new.push(message);
            self.export_body(prefix, message.body(), backup)
        })?;
        Ok(new.finish(queue, lane).into_iter().try_for_each(|(key, row)| backup.state(key, row))?)
    }

    fn export_body(&self, prefix: KeyPrefix, address: BodyRef, backup: &mut Backup) -> Result<(), Error> {
        let (key, name) = (prefix.body(address), || prefix.body_name(address));
        let row = self.rows.get(Tree::Log, &key)?.ok_or_else(|| corrupt(format!("{} is missing", name())))?;
        body::read(row.clone(), &name)?;
        Ok(backup.row((Tree::Log, key.slice_ref(KeyPrefix::strip(&key)), row))?)
    }

    /// All rows of a state machine except closed chunks. A queue comes before its lanes.
    fn state_rows(&self, prefix: KeyPrefix) -> impl Iterator<Item = Result<(RowKey, Bytes), Error>> {
        self.rows.scan(Tree::State, prefix.first(), prefix.chunks()).map(|row| {
            let (key, value) = row?;
            Ok((RowKey::decode(KeyPrefix::strip(&key))?, value))
        })
    }

    fn state_row(&self, prefix: KeyPrefix, key: RowKey) -> Result<Bytes, Error> {
        let row = self.rows.get(Tree::State, &prefix.row(&key))?;
        Ok(row.ok_or_else(|| corrupt(format!("group {} lacks the row {key:?}", prefix.group.0)))?)
    }
}

/// Batches rows into the blocks of a backup.
struct Backup {
    to: PipeWriter,
    blocks: BlockWriter,
    pending: Vec<Row>,
    pending_bytes: usize,
    totals: Totals,
}

impl Backup {
    fn new(to: PipeWriter) -> Self {
        Self {
            to,
            blocks: BlockWriter::default(),
            pending: Vec::new(),
            pending_bytes: 0,
            totals: Totals::default(),
        }
    }

    fn state(&mut self, key: RowKey, row: Vec<u8>) -> io::Result<()> {
        let mut encoded = Vec::new();
        key.encode(&mut encoded);
        self.row((Tree::State, encoded.into(), row.into()))
    }

    fn row(&mut self, (tree, key, value): Row) -> io::Result<()> {
        self.pending_bytes += key.len() + value.len();
        self.pending.push((tree, key, value));
        if self.pending_bytes >= BLOCK_BYTES { self.flush() } else { Ok(()) }
    }

    fn block(&mut self, block: &Block) -> io::Result<()> {
        self.flush()?;
        self.to.write_all(&self.blocks.write(block))
    }

    fn flush(&mut self) -> io::Result<()> {
        if self.pending.is_empty() {
            return Ok(());
        }
        self.pending_bytes = 0;
        self.to.write_all(&self.blocks.write(&Block::Rows(std::mem::take(&mut self.pending))))
    }

    fn finish(mut self) -> io::Result<Totals> {
        self.flush()?;
        self.to.write_all(&self.blocks.end())?;
        Ok(self.totals)
    }
}
