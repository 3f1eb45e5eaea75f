//! Counts the queues and messages of a backup while its blocks pass.

use std::fmt;

use cmq_engine::catalogue::{Catalogue, Role};
use cmq_engine::row::RowKey;
use cmq_engine::shard::Shard;
use cmq_storage::Tree;

use super::format::Block;
use crate::GroupId;

/// Displayed as `2 queues and 10 stored messages, and 5 more in the trash`. Those that are kept for a rewind count too.
#[derive(Debug, Default)]
pub(super) struct Contents {
    group: Option<GroupId>,
    catalogue: Box<Catalogue>,
    bodies: u64,
    /// The part of `bodies` that is in the trash of the shards that have passed.
    trashed: u64,
    /// The passing shard, with nothing but its trash. None: there is none, or it cannot be read.
    trash: Option<Box<Shard>>,
    /// A newer broker made the backup. It can be copied all the same.
    has_unknown_rows: bool,
}

impl Contents {
    pub(super) fn add(&mut self, block: &Block) {
        match block {
            Block::Group { id, .. } => {
                if let Some(mut shard) = self.trash.take() {
                    shard.finish_restore();
                    self.trashed += shard.bodies();
                }
                self.group = Some(*id);
                self.trash = (*id != GroupId::CATALOGUE).then(Box::default);
            }
            Block::Rows(rows) if self.group == Some(GroupId::CATALOGUE) => {
                for (_, key, value) in rows {
                    let read = RowKey::decode(key).and_then(|key| self.catalogue.restore(&key, value));
                    self.has_unknown_rows |= read.is_err();
                }
            }
            Block::Rows(rows) => {
                for (tree, key, value) in rows {
                    if *tree == Tree::Log {
                        self.bodies += 1;
                    } else {
                        self.trash.take_if(|shard| {
                            RowKey::decode(key).and_then(|key| shard.restore_only_trash(&key, value)).is_err()
                        });
                    }
                }
            }
            Block::Beginning(_) | Block::End { .. } => {}
        }
    }
}

impl fmt::Display for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bound = if self.has_unknown_rows { "at least " } else { "" };
        let queues = self.catalogue.queues().filter(|entry| entry.role == Role::Queue).count();
        write!(f, "{bound}{queues} queues and {} stored messages", self.bodies.saturating_sub(self.trashed))?;
        if self.trashed > 0 {
            write!(f, ", and {} more in the trash", self.trashed)?;
        }
        Ok(())
    }
}
