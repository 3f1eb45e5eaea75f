//! Counts the queues and messages of a backup while its blocks pass.

use std::fmt;

use cmq_engine::catalogue::{Catalogue, Role};
use cmq_engine::row::RowKey;
use cmq_storage::Tree;

use super::format::Block;
use crate::GroupId;

/// Displayed as `2 queues and 10 stored messages`. Those that are kept for a rewind count too.
#[derive(Debug, Default)]
pub(super) struct Contents {
    group: Option<GroupId>,
    catalogue: Box<Catalogue>,
    bodies: u64,
    /// A newer broker made the backup. It can be copied all the same.
    has_unknown_rows: bool,
}

impl Contents {
    pub(super) fn add(&mut self, block: &Block) {
        match block {
            Block::Group { id, .. } => self.group = Some(*id),
            Block::Rows(rows) if self.group == Some(GroupId::CATALOGUE) => {
                for (_, key, value) in rows {
                    let read = RowKey::decode(key).and_then(|key| self.catalogue.restore(&key, value));
                    self.has_unknown_rows |= read.is_err();
                }
            }
            Block::Rows(rows) => {
                self.bodies += rows.iter().filter(|(tree, ..)| *tree == Tree::Log).count() as u64
            }
            Block::Beginning(_) | Block::End { .. } => {}
        }
    }
}

impl fmt::Display for Contents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bound = if self.has_unknown_rows { "at least " } else { "" };
        let queues = self.catalogue.queues().filter(|entry| entry.role == Role::Queue).count();
        write!(f, "{bound}{queues} queues and {} stored messages", self.bodies)
    }
}
