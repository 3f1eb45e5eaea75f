//! One incoming snapshot: its pages are put in order, restored into a new state machine, and written under a new prefix.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use bytes::Bytes;
use cmq_engine::row::RowKey;
use cmq_engine::version::EngineVersion;
use cmq_storage::{StoreError, Tree};
use raft::eraftpb::Message;

use super::{Ack, PAGES_AHEAD, Page, Receipt, SILENCE_MS, SnapshotId};
use crate::log::batch::BatchBuilder;
use crate::log::keys::KeyPrefix;
use crate::membership::upgrade::check_engine;
use crate::state::machine::Machine;
use crate::{GroupId, NodeId};

/// A snapshot on its way in.
#[derive(Debug)]
pub(super) struct Receiving {
    pub(super) id: SnapshotId,
    pub(super) from: NodeId,
    pub(super) prefix: KeyPrefix,
    pub(super) machine: Machine,
    /// Bytes of the pages whose rows were written.
    pub(super) bytes: usize,
    next_number: u64,
    /// Pages that overtook the next one.
    early: BTreeMap<u64, Page>,
    heard_ms: u64,
}

impl Receiving {
    pub(super) fn new(group: GroupId, incarnation: u32, from: NodeId, id: SnapshotId) -> Self {
        let prefix = KeyPrefix { group, incarnation };
        Self {
            id,
            from,
            prefix,
            machine: Machine::new(group),
            bytes: 0,
            next_number: 0,
            early: BTreeMap::new(),
            heard_ms: 0,
        }
    }

    /// Takes a sign by [`super::Activity`] that the sender was there.
    pub(super) fn hear(&mut self, moved_ms: u64) {
        self.heard_ms = self.heard_ms.max(moved_ms);
    }

    /// Whether nothing will come of it: the log is there already, or the sender is gone.
    pub(super) fn is_over(&self, applied: u64, now_ms: u64) -> bool {
        self.id.index <= applied || self.heard_ms + SILENCE_MS <= now_ms
    }

    /// What to say when all that was taken is durable.
    pub(super) fn ack(&self) -> Ack {
        Ack { id: self.id, receipt: self.next_number.checked_sub(1).map_or(Receipt::Nothing, Receipt::Page) }
    }

    /// Takes a page; `batch` gets the rows whose turn has come. After the last one, Raft has to decide about the message.
    pub(super) fn take(
        &mut self,
        page: Page,
        now_ms: u64,
        engines: &RangeInclusive<u32>,
        batch: &mut BatchBuilder,
    ) -> Result<Option<Message>, StoreError> {
        self.heard_ms = now_ms;
        if (self.next_number..self.next_number + PAGES_AHEAD as u64).contains(&page.number) {
            self.early.insert(page.number, page);
        }
        while let Some(page) = self.early.remove(&self.next_number) {
            self.next_number += 1;
            self.bytes += page.bytes();
            self.write(page.rows, engines, batch)?;
            if page.last.is_some() {
                self.machine.finish_restore();
                return Ok(page.last);
            }
        }
        Ok(None)
    }

    fn write(
        &mut self,
        rows: Vec<(Tree, Bytes, Bytes)>,
        engines: &RangeInclusive<u32>,
        batch: &mut BatchBuilder,
    ) -> Result<(), StoreError> {
        for (tree, suffix, value) in rows {
            if tree == Tree::State {
                let damaged = |error| StoreError::Damaged {
                    place: "a snapshot page".into(),
                    detail: format!("{error}"),
                };
                let key = RowKey::decode(&suffix).map_err(damaged)?;
                if key == RowKey::Machine {
                    let ruling = EngineVersion::of_row(&value).map_err(damaged)?;
                    check_engine(self.prefix.group, &ruling, engines)?;
                }
                if !self.machine.needs(&key) {
                    continue;
                }
                self.machine.restore(&key, &value).map_err(damaged)?;
            }
            let key = [&self.prefix.first()[..], &suffix[..]].concat();
            batch.put(tree, key.into(), value);
        }
        Ok(())
    }
}
