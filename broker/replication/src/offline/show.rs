//! What inspections show of a group.

use std::sync::Arc;

use cmq_engine::catalogue::{Catalogue, CatalogueCommand, QueueEntry};
use cmq_engine::message::BodyRef;
use cmq_engine::shard::Shard;
use cmq_storage::offline::Image;
use cmq_storage::{Store, StoreError, Tree};

use super::GroupImage;
use crate::log::entry;
use crate::log::keys::{KeyPrefix, message_number};

impl GroupImage {
    /// The catalogue's queues; none of a shard.
    pub fn queues(&self) -> impl Iterator<Item = &Arc<QueueEntry>> {
        self.machine.catalogue().into_iter().flat_map(Catalogue::queues)
    }

    /// Identity of the cluster; None before it was founded, and of a shard.
    pub fn cluster_id(&self) -> Option<u128> {
        self.machine.catalogue().map(Catalogue::cluster_id).filter(|id| *id != 0)
    }

    /// The shard; None of the catalogue.
    pub fn shard(&self) -> Option<&Shard> {
        self.machine.shard()
    }

    /// Stamp of the newest entry.
    pub fn stamp_ms(&self) -> u64 {
        self.machine.stamp_ms()
    }

    /// The engine version that rules its state.
    pub fn engine_version(&self) -> u32 {
        self.machine.engine().number
    }

    /// The number that clients know a message by.
    pub fn message_id(&self, body: BodyRef) -> String {
        message_number(self.id, body).to_string()
    }

    /// Entries from an index on, as far as header rows are there: term and content, which Raft's own entries do not
    /// have.
    pub fn entries(&self, image: &Image, from: u64, limit: usize) -> Vec<(u64, EntryRead)> {
        let prefix = self.prefix();
        let mut found = Vec::new();
        image.salvage(Tree::Log, &prefix.header(from), &prefix.end(), |key, row| {
            let Some((index, 0)) = KeyPrefix::log_position(&key) else { return };
            if found.len() >= limit {
                return;
            }
            let read = entry::from_rows(&row, self.id, index, |_| Ok(None)).and_then(|read| {
                let decoded = match entry::has_commands(&read) {
                    true => Some(entry::decode(&read.data, self.id, index)?.0),
                    false => None,
                };
                Ok((read.term, decoded))
            });
            found.push((index, read));
        });
        found
    }

    /// The operations of an entry of the catalogue. None where the entry is unreadable.
    pub fn operations(&self, image: &Image, index: u64) -> Vec<CatalogueCommand> {
        let read = || {
            let row = image.get(Tree::Log, &self.prefix().header(index)).ok()??;
            let read =
                entry::from_rows(&row, self.id, index, |_| Ok(None)).ok().filter(entry::has_commands)?;
            Some(entry::decode(&read.data, self.id, index).ok()?.0.operations)
        };
        read().into_iter().flatten().map(|(_, operation)| operation).collect()
    }
}

/// Term and content of an entry, or why it cannot be read.
pub type EntryRead = Result<(u64, Option<entry::Entry>), StoreError>;
