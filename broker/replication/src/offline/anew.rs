//! A group as it is written to a fresh volume.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use cmq_engine::attributes::QueueId;
use cmq_engine::browse::Seen;
use cmq_engine::chunk::{Chunk, ChunkKey};
use cmq_engine::limits::CHUNK_MESSAGES;
use cmq_engine::message::LaneId;
use cmq_engine::row::RowKey;
use cmq_engine::shard::Shard;
use cmq_storage::offline::Image;
use cmq_storage::{Store, Tree, Write};
use raft::eraftpb::HardState;

use super::{Damage, GroupImage, row_name};
use crate::log::id::LogId;
use crate::log::keys::{self, KeyPrefix};
use crate::log::{Progress, encode_hard_state};
use crate::state::machine::Machine;

/// Indexes that are left out after a loss, so that no address of a lost message is used again: more entries than the log holds.
const INDEXES_SKIPPED: u64 = 1 << 24;
/// Queue ids that are left out after a loss.
pub const QUEUE_IDS_SKIPPED: u32 = 1 << 16;
/// Epochs of each queue that are left out after a loss. Places of lost messages are used again, and no old name may lead to them.
pub const EPOCHS_SKIPPED: u32 = 1 << 16;

/// The row that says how many shards there are.
pub fn shards_row(shards: u16) -> Write {
    let row = Bytes::copy_from_slice(&shards.to_be_bytes());
    Write::Put(Tree::Meta, Bytes::from_static(keys::SHARDS), row)
}

/// The Unix milliseconds of a clock that is turned, where the volume has one.
pub fn manual_clock_ms(image: &Image) -> Option<u64> {
    let row = image.get(Tree::Meta, keys::CLOCK).ok()??;
    row[..].try_into().ok().map(u64::from_be_bytes)
}

/// The row of such a clock that shows so many Unix milliseconds.
pub fn clock_row_at(shown_ms: u64) -> Write {
    let row = Bytes::copy_from_slice(&shown_ms.to_be_bytes());
    Write::Put(Tree::Meta, Bytes::from_static(keys::CLOCK), row)
}

impl GroupImage {
    /// Takes messages out of a shard, and makes the rest of it fit together.
    pub fn give_up(&mut self, gone: &BTreeMap<(QueueId, LaneId), BTreeSet<u64>>) {
        let Machine::Shard(shard) = &mut self.machine else { return };
        for ((queue, lane), sequences) in gone {
            let sequences: Vec<u64> = sequences.iter().copied().collect();
            shard.give_up(*queue, *lane, &sequences);
        }
        shard.mend_lanes();
        let mut whole = Shard::default();
        for (key, row) in shard.export() {
            if let Err(error) = whole.restore(&key, &row) {
                self.damage_found.push(Damage { place: row_name(&key), detail: error.to_string() });
            }
        }
        whole.finish_restore();
        **shard = whole;
    }

    /// Enters in the ledgers of a shard how many messages of each queue could not be read.
    pub fn count_corrupted(&mut self, unreadable: &BTreeMap<QueueId, u64>) {
        let Machine::Shard(shard) = &mut self.machine else { return };
        unreadable.iter().for_each(|(queue, messages)| shard.count_corrupted(*queue, *messages));
    }

    /// Moves the catalogue on past everything that may have been used before a loss.
    pub fn go_on_after_loss(&mut self, newest_queue: QueueId, handle_key: [u8; 32]) {
        if let Machine::Catalogue(catalogue) = &mut self.machine {
            catalogue.go_on_after_loss(newest_queue, QUEUE_IDS_SKIPPED, handle_key);
            catalogue.skip_epochs(EPOCHS_SKIPPED);
        }
    }

    /// Hands out every row of the group as it has to be on a fresh volume. `substitutes` are chunks that are written empty.
    pub fn write_anew(
        &mut self,
        image: &Image,
        substitutes: &[ChunkKey],
        is_lossy: bool,
        put: &mut dyn FnMut(Write),
    ) {
        let prefix = self.prefix();
        let skips_epochs = is_lossy && self.shard().is_some();
        let put = &mut |write| put(if skips_epochs { in_later_epoch(prefix, write) } else { write });
        // A broker would stop at a chunk of them that cannot be read.
        self.free_remains(image);
        if is_lossy && let Machine::Shard(shard) = &mut self.machine {
            shard.forget_catalogue();
            shard.forget_watermarks();
            shard.open_ledgers();
        }
        for (key, row) in self.machine.capture() {
            put(Write::Put(Tree::State, prefix.row(&key), row.into()));
        }
        self.put_chunks(image, substitutes, put);
        self.put_messages(image, put);
        let mut newest = self.last.0;
        image.salvage(Tree::Log, &prefix.first(), &prefix.end(), |key, _| {
            newest = newest.max(KeyPrefix::log_position(&key).map_or(0, |(index, _)| index));
        });
        let (term, vote, commit) = self.hard_state.unwrap_or((self.last.1, 0, 0));
        let index = if is_lossy { newest.max(commit) + INDEXES_SKIPPED } else { self.last.0 };
        let term = term.max(self.last.1).max(1);
        let progress = Progress {
            incarnation: self.incarnation,
            clean_from: self.incarnation,
            applied: LogId { index, term },
            truncated: LogId { index, term },
            members: self.members.clone(),
            roles: self.roles.clone(),
            ..Progress::default()
        };
        put(Write::Put(Tree::Meta, keys::progress(self.id), progress.encode()));
        let state = HardState { term, vote, commit: index, ..HardState::default() };
        put(Write::Put(Tree::Meta, keys::hard_state(self.id), encode_hard_state(&state)));
    }

    fn put_chunks(&self, image: &Image, substitutes: &[ChunkKey], put: &mut dyn FnMut(Write)) {
        let prefix = self.prefix();
        let mut put_chunk = |key: ChunkKey, row: Bytes| {
            if self.machine.needs(&RowKey::Chunk(key)) {
                put(Write::Put(Tree::State, prefix.row(&RowKey::Chunk(key)), row));
            }
        };
        image.salvage(Tree::State, &prefix.chunks(), &prefix.end(), |key, row| {
            if let Ok(RowKey::Chunk(key)) = RowKey::decode(KeyPrefix::strip(&key))
                && Chunk::decode(&row).is_ok()
            {
                put_chunk(key, row);
            }
        });
        for (key, row) in &self.closed {
            put_chunk(*key, row.clone());
        }
        for key in substitutes {
            put_chunk(*key, Chunk::empty_row(key.number * CHUNK_MESSAGES).into());
        }
    }

    /// Every message is read by itself, and so are the chunks: a scan loses what lies beside a block that cannot be read.
    fn put_messages(&self, image: &Image, put: &mut dyn FnMut(Write)) {
        let Machine::Shard(shard) = &self.machine else { return };
        let prefix = self.prefix();
        let put = RefCell::new(put);
        let put_chunk = |key: &ChunkKey| {
            let row = self.chunk_row(image, key)?;
            let chunk = Chunk::decode(&row).ok()?;
            (put.borrow_mut())(Write::Put(Tree::State, prefix.row(&RowKey::Chunk(*key)), row));
            Some(chunk)
        };
        let put_body = |seen| {
            if let Seen::Message(message) = seen
                && let Ok(Some(row)) = image.get(Tree::Log, &prefix.body(message.slot.body))
            {
                (put.borrow_mut())(Write::Put(Tree::Log, prefix.body(message.slot.body), row));
            }
        };
        shard.survey(put_chunk, put_body);
        shard.survey_trash(put_chunk, put_body);
    }
}

/// Moves a row of a shard's state to the epoch that its queue has in the catalogue after a loss.
fn in_later_epoch(prefix: KeyPrefix, write: Write) -> Write {
    let Write::Put(Tree::State, key, row) = write else { return write };
    let later = RowKey::decode(KeyPrefix::strip(&key)).map(|key| key.in_later_epoch(EPOCHS_SKIPPED));
    Write::Put(Tree::State, later.map_or(key, |later| prefix.row(&later)), row)
}
