//! Work that nobody waits for: checkpoints, and freeing what is dead.

use std::mem;

use cmq_engine::chunk::Pages;
use cmq_engine::faults::{self, Fault};
use cmq_engine::limits::CHUNK_MESSAGES;
use cmq_engine::row::RowKey;
use cmq_storage::{Part, ScanLimit, Tree, Write};

use super::propose::expire_interval_ms;
use super::{Dirty, Fill, Group, Remains};
use crate::leadership::pulse::DiskState;
use crate::log::Chore;
use crate::log::keys::{self, KeyPrefix};
use crate::membership::roles::Role;
use crate::shared::Shared;
use crate::state::machine::Machine;
use crate::{Fatal, GroupId, NodeId, Token, World};

/// Rows of a dead incarnation that are deleted in one turn.
const CLEAN_ROWS: ScanLimit = ScanLimit { rows: 256, bytes: 1 << 20 };
/// How many times as many entries as usual stay for a member that is behind, where not all that it lacks does.
const LAG_FACTOR: u64 = 16;

impl<T: Token> Group<T> {
    /// Monotonic milliseconds at which something of this group is due without any input.
    pub(crate) fn next_wake_ms(&mut self, shared: &Shared<T>) -> Option<u64> {
        let now_ms = shared.world.monotonic_ms;
        // What holds checkpoints up ends by a message or an order.
        let since_ms = self.dirty.since_ms.filter(|_| self.may_checkpoint());
        let checkpoint_ms = since_ms.map(|since_ms| since_ms + shared.config.checkpoint_interval_ms);
        let mut wake_ms = checkpoint_ms.into_iter().chain(self.gathers_until(shared)).min();
        // While the lead is handed over, Raft takes no entry.
        let takes_entries = self.is_serving() && self.raw.raft.lead_transferee.is_none();
        if takes_entries && !self.lead.proposed.expire && !shared.is_stopping {
            let stamp_ms = self.stamp_ms(shared);
            let due_ms = self.machine.shard().and_then(|shard| shard.next_due_ms());
            // A clock that is turned brings the future nearer with an input.
            if let Some(due_ms) =
                due_ms.filter(|due_ms| !shared.config.is_clock_manual || *due_ms <= stamp_ms)
            {
                let pause_ms = expire_interval_ms(&shared.config);
                let at_ms = (now_ms + due_ms.saturating_sub(stamp_ms)).max(self.last_expire_ms + pause_ms);
                wake_ms = Some(wake_ms.map_or(at_ms, |wake_ms| wake_ms.min(at_ms)));
            }
        }
        let may_free = self.may_free() && self.machine.shard().is_some_and(|shard| shard.has_remains());
        if (self.may_clean(shared)
            || may_free
            || self.may_delete_spent()
            || !self.released.is_empty()
            || self.has_to_sweep(shared))
            && !shared.is_stopping
        {
            Some(wake_ms.map_or(now_ms + 1, |wake_ms| wake_ms.min(now_ms + 1)))
        } else {
            wake_ms
        }
    }

    /// Work that nobody waits for: freeing what is dead, checkpoints.
    pub(crate) fn housework(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        self.look_after_copy(shared);
        self.look_after_receiving(shared);
        // What is left is found again at the next start. Behind a slow disk, deletes would fill the next batch, and a full one
        // silences all groups.
        if !shared.is_stopping && !shared.is_writing() {
            if let Err(failure) = self.clean(shared) {
                // The others go first after the pause.
                self.remains.rotate_left(1);
                self.outlast(failure, shared)?;
            }
            self.free(shared)?;
            self.delete_spent(shared);
        }
        let is_due = self.dirty.since_ms.is_some_and(|since_ms| {
            since_ms + shared.config.checkpoint_interval_ms <= shared.world.monotonic_ms || shared.is_stopping
        });
        let is_large = self.dirty.entries >= shared.config.checkpoint_entries
            || self.dirty.bytes >= shared.config.checkpoint_bytes;
        if (is_due || is_large) && self.dirty.entries > 0 && self.may_checkpoint() {
            self.checkpoint(shared)?;
        }
        Ok(())
    }

    /// Pages of a snapshot can be read when it is durable, which is when Raft counts it as applied.
    fn can_read_pages(&self) -> bool {
        self.raw.raft.raft_log.applied == self.applied().0
    }

    /// A checkpoint deletes what a backup has yet to read. After a restart the log deletes again what was kept
    /// for a backup, as long as there was none.
    fn may_checkpoint(&self) -> bool {
        self.hold.is_none() && self.released.is_empty()
    }

    /// Freeing a deleted queue would leave a backup more to keep than it may.
    fn may_free(&self) -> bool {
        self.can_read_pages() && self.hold.is_none()
    }

    /// What waits for a batch goes on when the disk says that it is durable.
    fn may_clean(&self, shared: &Shared<T>) -> bool {
        let is_due =
            self.remains.front().is_some_and(|remains| remains.after_batch <= shared.persisted_batch);
        is_due && !self.pauses_after_damage(shared)
    }

    /// Whether a snapshot has to wait until remains are deleted. Older ones only take room, and after damage they may never go.
    pub(super) fn has_remains_in_the_way(&self) -> bool {
        self.remains.iter().any(|remains| !self.is_damaged() || remains.end > self.prefix().first())
    }

    /// Deletes some rows of other incarnations.
    fn clean(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        if self.may_clean(shared)
            && let Some(remains) = self.remains.front_mut()
        {
            let tree = remains.tree;
            let Part { rows, last } =
                shared.store.scan_part(tree, &remains.from, &remains.end, CLEAN_ROWS)?;
            match last {
                Some(last) => remains.from = keys::after(&last),
                None => _ = self.remains.pop_front(),
            }
            shared.writes.extend(rows.into_iter().map(|(key, _)| Write::Delete(tree, key)));
            if self.remains.is_empty() {
                let log = self.raw.mut_store();
                log.progress.clean_from = log.progress.incarnation;
                shared.put(Tree::Meta, keys::progress(self.id), log.progress.encode());
            }
        }
        Ok(())
    }

    /// Deletes some messages of queues that were deleted or purged.
    fn free(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let prefix = self.prefix();
        // By rows, not by steps: clients can leave a thousand empty queues behind with each entry.
        let mut rows_left = if self.may_free() { shared.config.freed_rows } else { 0 };
        while rows_left > 0
            && let Machine::Shard(shard) = &mut self.machine
            && shard.has_remains()
        {
            let (mut pages, page, marked) = (Pages::default(), shard.clean_up_page(), shard.dirty_rows());
            if let Some(key) = page {
                self.pages.load(&[key], prefix, &*shared.store, shared.page_bytes(), &mut pages)?;
            }
            let effects = shard.clean_up(&pages);
            let rows = effects.dead_bodies.len() + shard.dirty_rows() - marked;
            rows_left =
                rows_left.saturating_sub(rows.max(if page.is_some() { CHUNK_MESSAGES as usize } else { 1 }));
            self.take_effects(effects, self.applied().0, shared);
            self.dirty.add_entry(shared.world.monotonic_ms);
        }
        Ok(())
    }

    /// Rows of incarnations other than the valid one may have been left by a crash.
    pub(super) fn find_remains(&mut self) {
        let prefix = self.raw.store().prefix();
        let first = KeyPrefix { incarnation: self.raw.store().progress.clean_from, ..prefix };
        let end = KeyPrefix { group: GroupId(prefix.group.0 + 1), incarnation: 0 };
        for tree in [Tree::Log, Tree::State] {
            if first < prefix {
                self.remains.push_back(Remains {
                    tree,
                    from: first.first(),
                    end: prefix.first(),
                    after_batch: 0,
                });
            }
            self.remains.push_back(Remains { tree, from: prefix.end(), end: end.first(), after_batch: 0 });
        }
    }

    /// The entry up to which the log is cut off.
    pub(crate) fn floor(&self) -> u64 {
        self.raw.store().progress.truncated.0
    }

    /// Takes note of the same of another node.
    pub(crate) fn hear_floor(&mut self, from: NodeId, floor: u64) {
        if self.leader() == Some(from) {
            self.leader_floor = floor;
        }
    }

    /// The entry up to which the log may be cut off. A leader keeps all that a member lacks; for one that is stuck at a snapshot, or without
    /// room on the disk, only some. Who follows may lead next, and keeps what its leader does. All of it is bounded by bytes.
    fn log_floor(&mut self, bytes_max: u64, shared: &Shared<T>) -> u64 {
        let (applied, least, spans) =
            (self.applied().0, shared.config.log_keep, &self.raw.store().progress.spans);
        let (usual, some) = (applied.saturating_sub(least), applied.saturating_sub(LAG_FACTOR * least));
        let World { monotonic_ms: now_ms, has_room, is_on_last_reserve, .. } = shared.world;
        let granted = mem::take(&mut self.snapshot_log_bytes);
        if faults::is_active(Fault::LogCutShort) {
            return usual;
        }
        if !self.leads() {
            let kept = match (has_room, is_on_last_reserve) {
                (true, _) => self.leader_floor,
                (false, false) => self.leader_floor.max(some),
                (false, true) => usual,
            };
            return spans.floor(bytes_max).max(usual.min(kept));
        }
        let mut floor = usual;
        for (node, progress) in self.raw.raft.prs().iter() {
            let snapshot = self.sending.get(node).map(|sending| sending.id.index);
            let has = snapshot.unwrap_or(progress.matched);
            let is_stuck = shared.pulses.has_disk(*node, DiskState::Stuck, now_ms);
            if !has_room || is_stuck && snapshot.is_some() {
                floor = floor.min(has.max(some));
                continue;
            }
            floor = floor.min(has);
            // Else whoever got a long snapshot would need the next at once.
            let on_top = match snapshot {
                Some(index) => spans.bytes_after(index),
                None if shared.pulses.is_present(*node, now_ms) => granted.min(spans.bytes_after(has)),
                None => 0,
            };
            self.snapshot_log_bytes = self.snapshot_log_bytes.max(on_top);
        }
        floor.max(spans.floor(bytes_max + self.snapshot_log_bytes))
    }

    /// Writes the state machine's changed rows and the entry that they are at, and truncates the log below it. All of it
    /// is one batch with whatever else the turn writes, so that a restart finds one consistent state.
    fn checkpoint(&mut self, shared: &mut Shared<T>) -> Result<(), Fatal> {
        let prefix = self.prefix();
        for (key, row) in self.machine.checkpoint() {
            match (row, &key) {
                (Some(row), _) => shared.put(Tree::State, prefix.row(&key), row.into()),
                (None, RowKey::Chunk(chunk)) => {
                    self.pages.forget(chunk);
                    self.spend_chunk(prefix.row(&key), shared);
                }
                (None, _) => shared.writes.push(Write::Delete(Tree::State, prefix.row(&key))),
            }
        }
        if shared.pulses.with_disk(DiskState::Stuck, shared.world.monotonic_ms).next().is_some() {
            // Entries in memory still have the bodies of finished messages, for which it has no room.
            self.raw.mut_store().shrink_window(0);
        }
        let bytes_max = shared.config.log_bytes / u64::from(shared.shards);
        self.raw.mut_store().measure(bytes_max);
        let floor = if shared.is_alone { self.applied().0 } else { self.log_floor(bytes_max, shared) };
        let log = self.raw.mut_store();
        log.truncate(floor, &mut shared.writes)?;
        log.progress.applied = log.applied;
        log.progress.members = log.members.clone();
        let (own, before) = (shared.config.node, mem::replace(&mut log.progress.roles, log.roles.clone()));
        if before.since(own) != log.roles.since(own) {
            log.progress.chore = (log.roles.of(own) != Role::Holder).then_some(Chore::Sweep);
            self.fill = Fill::begin(shared);
        }
        shared.put(Tree::Meta, keys::progress(self.id), log.progress.encode());
        self.dirty = Dirty::default();
        Ok(())
    }
}
